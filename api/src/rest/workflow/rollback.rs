//! Rolls a workflow back to an earlier version, with its sources, sinks and connections.
//!
//! The version is compared with what is stored now, not with the latest version, so a rollback also
//! undoes a change that the history lacks. Everything is saved in one transaction.

mod part;
mod secrets;

use std::sync::Arc;

use hermod_model::resources::{EditPlan, EditRequest, RolledBackWorkflow, WithDocument};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    internal::{SnapshotKind, connection_of, snapshot_connectors, version_connectors},
    registry::{ConnectorWrite, RegistryError, WorkflowVersionRecord, WorkflowWrite},
};
use serde_json::{Map, Value};

use self::part::RollbackPart;
use super::{
    buffer::ensure_order_is_kept,
    checks::{bundle_findings, reject_errors},
    edit::{PlannedEdit, requested_orders},
    load_view,
    version::{part_label, part_name},
};
use crate::{
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    platform::{EndpointClaim, secret_pointers::join_pointer},
    rest::{
        context::ApiContext,
        dependents,
        dto::{NotRestored, NotRestoredReason, RollbackPreview, RollbackReport, RollbackRequest},
        endpoints,
        error::{error_at, precondition_failed},
        request::{ApiRequest, ApiResponse},
        resources,
    },
};

pub(crate) async fn preview(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let options = RollbackRequest {
        shared: true,
        ..RollbackRequest::default()
    };
    let plan = RollbackPlan::load(&context, &request, &options).await?;
    let version = plan.record.version;
    let mut edit = plan.plan_edit(&context, &request, &options).await?;
    if !request.query_flag("with_refusal") {
        edit = edit.accepted()?;
    }
    let mut preview = RollbackPreview {
        backlog: edit.plan.backlog.clone(),
        plan: edit.plan,
        changes: Vec::new(),
        not_restored: plan.unrecorded,
    };

    for part in plan.parts.iter().filter(|part| part.differs()) {
        match part.obstacle(&options) {
            Some(obstacle) => preview.not_restored.push(obstacle),
            None => preview
                .changes
                .push(part.change(&context, &request, version)),
        }
    }
    Ok(ApiResponse::json(&preview))
}

pub(crate) async fn roll_back(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let mut options = request
        .body::<Option<RollbackRequest>>()?
        .unwrap_or_default();
    options.secrets.retain(|_, secret| !secret.is_empty());

    let plan = RollbackPlan::load(&context, &request, &options).await?;
    let edit = plan
        .plan_edit(&context, &request, &options)
        .await?
        .accepted()?;
    ensure_unchanged(&context, &request).await?;

    let (parts, mut report) = plan.select(&options);
    let mut errors = plan.unknown_names(&options);
    errors.extend(missing_secrets(&parts, &options, report.to));
    reject_errors(errors)?;

    let connectors = prepare_writes(&context, &request, &parts, &options).await?;
    let document = plan.record.document.clone();
    let _claim = validate_and_claim(&context, &request, &document, &connectors).await?;

    report.backlog.clone_from(&edit.plan.backlog);
    report.plan.clone_from(&edit.plan);

    let mut audit = request
        .audit(AuditKind::WorkflowRollback)
        .with("to", report.to);
    if !report.not_restored.is_empty() {
        audit = audit.with("not_restored", skipped_names(&report));
    }
    let write = WorkflowWrite {
        document,
        expect: request.precondition(),
        message: version_message(&report),
        // Keep the author's draft, whose changes are not part of the old version.
        ends_draft: false,
        audit,
    };
    edit.save(&context, id, write, connectors)
        .await
        .map_err(precondition_failed)?;

    let (WithDocument { document, view }, entity) = load_view(&context, &request, id).await?;
    let view = RolledBackWorkflow {
        workflow: view,
        rollback: Some(report),
    };
    Ok(ApiResponse::json(&WithDocument { document, view }).etag(entity.version))
}

/// A version, compared with what is stored.
struct RollbackPlan {
    record: WorkflowVersionRecord,
    parts: Vec<RollbackPart>,
    /// What the workflow uses, if the version holds no copies.
    unrecorded: Vec<NotRestored>,
}

impl RollbackPlan {
    async fn load(
        context: &ApiContext,
        request: &ApiRequest,
        options: &RollbackRequest,
    ) -> Result<Self, HttpProblem> {
        let registry = &context.registry;
        let number = request.path_number("version")?;
        let mut plan = Self {
            record: registry.version(request.id(), number).await?,
            parts: Vec::new(),
            unrecorded: Vec::new(),
        };

        let Some(mut snapshots) = version_connectors(registry, request.id(), number).await? else {
            for current in snapshot_connectors(registry, &plan.record.document, &[]).await? {
                plan.unrecorded.push(NotRestored {
                    name: part_name(&current),
                    reason: NotRestoredReason::NotRecorded,
                    message: format!(
                        "{}: version {number} holds no copy of it, because the version was saved \
                         by an earlier release or is too large",
                        part_label(&current)
                    ),
                });
            }
            return Ok(plan);
        };

        // A connection decides where the secrets of its sources and sinks go, so it comes first.
        snapshots.sort_by_key(|snapshot| snapshot.kind != SnapshotKind::Connection);
        let mut moved: Vec<ObjectKey> = Vec::new();
        for snapshot in snapshots {
            let connection_moves =
                connection_of(&snapshot.document).is_some_and(|key| moved.contains(&key));
            let part = RollbackPart::load(context, request, snapshot, connection_moves).await?;
            if part.comparison.changes_address && part.obstacle(options).is_none() {
                moved.push(part.target.key());
            }
            plan.parts.push(part);
        }
        Ok(plan)
    }

    /// Returns the parts to write, and the report for when they are written.
    fn select(&self, options: &RollbackRequest) -> (Vec<&RollbackPart>, RollbackReport) {
        let version = self.record.version;
        let mut selected = Vec::new();
        let mut report = RollbackReport {
            to: version,
            backlog: None,
            plan: EditPlan::default(),
            restored: Vec::new(),
            not_restored: self.unrecorded.clone(),
        };

        for part in &self.parts {
            if part.needs_write(options) {
                if let Some(obstacle) = part.obstacle(options) {
                    report.not_restored.push(obstacle);
                    continue;
                }
                report.restored.push(part_name(&part.target));
                selected.push(part);
            }
            report
                .not_restored
                .extend(part.kept_secrets(options, version));
        }
        (selected, report)
    }

    async fn plan_edit(
        &self,
        context: &ApiContext,
        request: &ApiRequest,
        options: &RollbackRequest,
    ) -> Result<PlannedEdit, HttpProblem> {
        let (parts, _) = self.select(options);
        let keys: Vec<ObjectKey> = parts.iter().map(|part| part.target.key()).collect();
        let changes: Vec<_> = keys
            .iter()
            .zip(parts.iter().map(|part| &part.target.document))
            .collect();
        let bundle = dependents::bundle_with(context, &self.record.document, &changes).await?;

        let mut orders = EditRequest {
            is_rollback: true,
            ..requested_orders(request)?
        };
        orders.applies_to_backlog |= options.apply_to_backlog;
        Ok(PlannedEdit::new(context, request.id(), &bundle, orders).await)
    }

    /// Finds misspelled names, which would otherwise restore what was meant to be kept.
    fn unknown_names(&self, options: &RollbackRequest) -> Vec<DocumentDiagnostic> {
        let version = self.record.version;
        let mut errors = Vec::new();

        for (index, name) in options.keep.iter().enumerate() {
            let is_known = self
                .parts
                .iter()
                .any(|part| part_name(&part.target) == *name)
                || self.unrecorded.iter().any(|part| part.name == *name);
            if !is_known {
                let message = format!(
                    "version {version} has no `{name}`. Write `source/ID`, `sink/ID` or \
                     `connection/ID`"
                );
                errors.push(error_at(format!("/keep/{index}"), message));
            }
        }

        for name in options.secrets.keys() {
            let mut secrets = self.parts.iter().flat_map(|part| &part.comparison.secrets);
            if !secrets.any(|secret| secret.name == *name) {
                let message = format!("version {version} has no such secret");
                errors.push(error_at(join_pointer("/secrets", name), message));
            }
        }
        errors
    }
}

/// Fails if the workflow is not the one that the caller has reviewed. Saving checks that too, but
/// only after the errors that a stale review would cause.
async fn ensure_unchanged(context: &ApiContext, request: &ApiRequest) -> Result<(), HttpProblem> {
    let id = request.id();
    let current = context.registry.latest(ObjectKind::Workflow, id).await?;
    let found = current.map(|current| current.version);
    if found.map(ObjectPrecondition::Version) == Some(request.precondition()) {
        return Ok(());
    }

    let key = ObjectKey::new(ObjectKind::Workflow, id);
    Err(precondition_failed(RegistryError::Conflict { key, found }))
}

fn missing_secrets(
    parts: &[&RollbackPart],
    options: &RollbackRequest,
    version: u64,
) -> Vec<DocumentDiagnostic> {
    let mut errors = Vec::new();
    for part in parts {
        let secrets = part.comparison.secrets.iter();
        for secret in secrets.filter_map(|secret| secret.view(version)) {
            if secret.required && !options.secrets.contains_key(&secret.name) {
                let message = format!(
                    "enter the secret `{}` of {} again: {}",
                    secret.option,
                    part_label(&part.target),
                    secret.reason
                );
                errors.push(error_at(join_pointer("/secrets", &secret.name), message));
            }
        }
    }
    errors
}

async fn prepare_writes(
    context: &ApiContext,
    request: &ApiRequest,
    parts: &[&RollbackPart],
    options: &RollbackRequest,
) -> Result<Vec<ConnectorWrite>, HttpProblem> {
    let mut writes = Vec::new();
    let mut errors = Vec::new();
    for part in parts {
        match part.write(context, request, &options.secrets).await {
            Ok(write) => writes.push(write),
            // The request does not contain the document, so name it instead of pointing into it.
            Err(problem) => {
                for error in problem.into_prefixed_errors("")? {
                    let message = format!("{}: {}", part_label(&part.target), error.message);
                    errors.push(error_at(String::new(), message));
                }
            }
        }
    }

    reject_errors(errors)?;
    Ok(writes)
}

/// Validates the workflow as it will be, and the others that share its parts. Hold the returned
/// claim until it is saved.
async fn validate_and_claim(
    context: &ApiContext,
    request: &ApiRequest,
    document: &Map<String, Value>,
    connectors: &[ConnectorWrite],
) -> Result<EndpointClaim, HttpProblem> {
    resources::authorize_workflow(context, request, document, "").await?;

    let mut changes = Vec::new();
    for write in connectors {
        changes.push((&write.key, &write.document));
    }
    let bundle = dependents::bundle_with(context, document, &changes).await?;
    context.platform.cluster.wait_for_new_members().await;
    reject_errors(bundle_findings(context, document, &bundle, |_| None))?;
    ensure_order_is_kept(context, document).await?;
    dependents::check_change(context, request, &changes, Some(request.id())).await?;

    let relocate = |pointer: &str| endpoints::step_pointer(&bundle, pointer);
    endpoints::claim(context, &bundle, relocate).await
}

fn version_message(report: &RollbackReport) -> String {
    let message = format!("rolled back to version {}", report.to);
    if report.not_restored.is_empty() {
        return message;
    }
    format!("{message}, except {}", skipped_names(report))
}

fn skipped_names(report: &RollbackReport) -> String {
    let names: Vec<&str> = report
        .not_restored
        .iter()
        .map(|item| item.name.as_str())
        .collect();
    names.join(", ")
}
