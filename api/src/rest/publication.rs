//! Validates and publishes a draft: a workflow, with the sources and sinks that it adds or changes.
//!
//! An entry in the draft's `sources` or `sinks` that has an `etag` changes that version of a saved
//! one. An entry without is new, and its ID is provisional. Entries that no step uses are ignored.

use std::sync::Arc;

use hermod_model::document::{ConnectorRef, WorkflowRef};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition,
    internal::is_unchanged_since,
    registry::{ConnectorWrite, RegistryError},
};
use serde_json::{Map, Value};

use super::{
    connection::{self, direction_name, ensure_same_id, new_id},
    connector_kind::{CONNECTION_LISTS, object_kind},
    context::ApiContext,
    dependents::{self, ChangedConnection},
    draft::StoredDraft,
    dto::{DraftBody, PublishPreview},
    endpoints,
    error::{conflict, invalid_at, precondition_failed},
    etag::etag,
    request::{ApiRequest, ApiResponse},
    resources, secret,
    workflow::{
        self,
        checks::{bundle_findings, reject_errors},
        edit::{PlannedEdit, requested_orders},
    },
};
use crate::{
    diagnostic::DocumentDiagnostic, http::problem::HttpProblem, platform::ConnectorDirection,
};

/// How many numbered IDs are tried for a new source or sink (I9).
const ID_ATTEMPTS_MAX: usize = 1000;

/// Leaves room for the connector type and a number in an ID of 100 characters.
const ID_PREFIX_CHARS_MAX: usize = 70;

pub(crate) async fn validate(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: DraftBody = request.body()?;
    let diagnostics = match Publication::prepare(&context, &request, body.document).await {
        Ok(publication) => {
            let mut diagnostics = publication.findings();
            for mut taken in endpoints::conflicts(&context, &publication.bundle).await {
                taken.pointer = publication.locate_endpoint(&taken.pointer);
                diagnostics.push(taken);
            }
            diagnostics
        }
        Err(problem) => problem.into_prefixed_errors("")?,
    };
    Ok(workflow::validation_response(diagnostics))
}

pub(crate) async fn publish(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: DraftBody = request.body()?;
    if body.base_version.is_some() {
        ensure_same_id(&body.document, request.id())?;
    }

    let publication = Publication::prepare(&context, &request, body.document).await?;
    let id = publication.id.clone();
    let edit = publication.save(body.base_version).await?;
    edit.respond(&context, &request, &id).await
}

pub(crate) async fn preview(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: DraftBody = request.body()?;
    let publication = Publication::prepare(&context, &request, body.document).await?;
    let orders = requested_orders(&request)?;
    let edit = PlannedEdit::new(&context, request.id(), &publication.bundle, orders).await;
    Ok(ApiResponse::json(&PublishPreview {
        backlog: edit.plan.backlog.clone(),
        plan: edit.plan,
    }))
}

/// The writes that publishing a draft would make.
struct Publication<'a> {
    context: &'a ApiContext,
    request: &'a ApiRequest,
    /// The workflow's ID, which for a new workflow can differ from the draft's.
    id: String,
    workflow: Map<String, Value>,
    /// The valid sources and sinks, each with its pointer in the draft.
    connectors: Vec<(String, ConnectorWrite)>,
    /// The errors of the invalid ones.
    errors: Vec<DocumentDiagnostic>,
    /// Pointers to the references to invalid ones, which need no error of their own.
    invalid_references: Vec<String>,
    bundle: Value,
}

impl<'a> Publication<'a> {
    async fn prepare(
        context: &'a ApiContext,
        request: &'a ApiRequest,
        document: Map<String, Value>,
    ) -> Result<Self, HttpProblem> {
        let mut workflow = workflow::strip_read_only(document.clone());
        workflow.retain(|key, _| {
            !["sources", "sinks", "connections", "active"].contains(&key.as_str())
        });
        workflow.entry("id").or_insert_with(|| request.id().into());
        resources::authorize_workflow(context, request, &workflow, "").await?;

        let id = new_id(&workflow)?;
        workflow::edition::keep_stored(context, &id, &mut workflow).await?;

        let mut publication = Self {
            context,
            request,
            id,
            workflow,
            connectors: Vec::new(),
            errors: Vec::new(),
            invalid_references: Vec::new(),
            bundle: Value::Null,
        };
        let document = Value::Object(document);
        let stored = StoredDraft::load(context, request, request.id()).await?;
        for (list, direction) in CONNECTION_LISTS {
            publication
                .add_list(&document, &stored, list, direction)
                .await?;
        }

        let changes = publication.changes();
        let bundle = dependents::bundle_with(context, &publication.workflow, &changes).await?;
        publication.bundle = bundle;
        context.platform.cluster.wait_for_new_members().await;
        Ok(publication)
    }

    /// Prepares the draft's sources or its sinks, and points the steps at their final IDs.
    async fn add_list(
        &mut self,
        document: &Value,
        stored: &StoredDraft,
        list: &str,
        direction: ConnectorDirection,
    ) -> Result<(), HttpProblem> {
        let items = document[list].as_array().map_or(&[][..], Vec::as_slice);
        for (index, item) in items.iter().enumerate() {
            let id = ConnectorRef::from(item).id_value();
            let steps = steps_using(document, direction, id.unwrap_or(&Value::Null));
            if steps.is_empty()
                || items[..index]
                    .iter()
                    .any(|other| ConnectorRef::from(other).id_value() == id)
            {
                continue;
            }

            let pointer = format!("/{list}/{index}");
            match self.prepare_connector(item, stored, list, direction).await {
                Ok(write) => {
                    for step in steps {
                        self.workflow["nodes"][step]["ref_id"] = (*write.key.id).into();
                    }
                    self.connectors.push((pointer, write));
                }
                Err(problem) => {
                    self.errors.extend(problem.into_prefixed_errors(&pointer)?);
                    self.invalid_references
                        .extend(steps.iter().map(|step| format!("/nodes/{step}/ref_id")));
                }
            }
        }
        Ok(())
    }

    async fn prepare_connector(
        &self,
        item: &Value,
        stored: &StoredDraft,
        list: &str,
        direction: ConnectorDirection,
    ) -> Result<ConnectorWrite, HttpProblem> {
        let Self {
            context, request, ..
        } = *self;
        // Sources and sinks have the same request schema.
        reject_errors(context.validators.check("createSink", item))?;

        let kind = object_kind(direction);
        let stated = ConnectorRef::from(item);
        let base = stated.etag();
        let key = match base {
            Some(_) => ObjectKey::new(kind, stated.id().unwrap_or_default()),
            None => self.free_key(kind, stated.kind()).await?,
        };
        request.caller()?.scopes.authorize_object("change", &key)?;
        let saved = context.registry.latest(kind, &key.id).await?;
        if saved.as_ref().map(|saved| etag(saved.version)).as_deref() != base {
            let noun = direction_name(direction);
            return Err(invalid_at(
                "",
                format!(
                    "{noun} `{}` was changed or deleted after this draft began to edit it",
                    key.id
                ),
            ));
        }

        let mut document = item.as_object().cloned().unwrap_or_default();
        stored
            .secrets(context, list, direction)
            .restore(&mut document)?;
        let previous = saved.as_ref().map(|saved| &saved.document);
        let document = connection::prepare(
            context,
            request,
            direction,
            &key.id,
            document,
            previous,
            &[],
        )
        .await?;

        let connectors = &*context.platform.connectors;
        let mut audit = request.audit(match (direction, previous) {
            (ConnectorDirection::Source, None) => AuditKind::SourceCreate,
            (ConnectorDirection::Source, Some(_)) => AuditKind::SourceUpdate,
            (ConnectorDirection::Sink, None) => AuditKind::SinkCreate,
            (ConnectorDirection::Sink, Some(_)) => AuditKind::SinkUpdate,
        });
        if let Some(previous) = previous {
            audit = audit.with("before", secret::masked(connectors, direction, previous));
        }
        Ok(ConnectorWrite {
            key,
            expect: saved.map_or(ObjectPrecondition::Absent, |saved| {
                ObjectPrecondition::Version(saved.version)
            }),
            audit: audit.with("after", secret::masked(connectors, direction, &document)),
            document,
        })
    }

    /// Returns the first free key of `WORKFLOW-TYPE`, `WORKFLOW-TYPE-2` and so on.
    async fn free_key(
        &self,
        kind: ObjectKind,
        connector_type: &str,
    ) -> Result<ObjectKey, HttpProblem> {
        let prefix: String = self.id.chars().take(ID_PREFIX_CHARS_MAX).collect();
        for number in 1..=ID_ATTEMPTS_MAX {
            let id = match number {
                1 => format!("{prefix}-{connector_type}"),
                _ => format!("{prefix}-{connector_type}-{number}"),
            };
            let key = ObjectKey::new(kind, id.as_str());
            let is_taken = self.connectors.iter().any(|(_, write)| write.key == key);
            if !is_taken && self.context.registry.latest(kind, &id).await?.is_none() {
                return Ok(key);
            }
        }
        Err(conflict(format!(
            "too many IDs start with `{prefix}-{connector_type}`. Delete unused sources and sinks"
        )))
    }

    fn changes(&self) -> Vec<ChangedConnection<'_>> {
        self.connectors
            .iter()
            .map(|(_, write)| (&write.key, &write.document))
            .collect()
    }

    /// Returns all errors and warnings, with pointers into the draft.
    fn findings(&self) -> Vec<DocumentDiagnostic> {
        let mut findings = bundle_findings(self.context, &self.workflow, &self.bundle, |pointer| {
            self.locate(pointer)
        });
        findings.retain(|finding| !self.invalid_references.contains(&finding.pointer));
        findings.extend_from_slice(&self.errors);
        findings
    }

    /// Maps a pointer into the bundle to the same place in one of the draft's sources and sinks.
    fn locate(&self, pointer: &str) -> Option<String> {
        let mut segments = pointer.split('/').skip(1);
        let list = format!("/{}/", segments.next()?);
        let item = format!("{list}{}", segments.next()?);
        let id = ConnectorRef::from(self.bundle.pointer(&item)?).id()?;

        let (drafted, _) = self
            .connectors
            .iter()
            .find(|(drafted, write)| drafted.starts_with(&list) && &*write.key.id == id)?;
        Some(pointer.replacen(&item, drafted, 1))
    }

    fn locate_endpoint(&self, pointer: &str) -> String {
        self.locate(pointer)
            .unwrap_or_else(|| endpoints::step_pointer(&self.bundle, pointer))
    }

    /// Saves everything in one transaction, unless the workflow has moved on from `base_version`.
    async fn save(self, base_version: Option<u64>) -> Result<PlannedEdit, HttpProblem> {
        let context = self.context;
        let precondition = self.precondition(base_version).await?;
        reject_errors(self.findings())?;
        let document = Value::Object(self.workflow.clone());
        reject_errors(context.validators.check("createWorkflow", &document))?;
        workflow::buffer::ensure_order_is_kept(context, &self.workflow).await?;
        dependents::check_change(
            context,
            self.request,
            &self.changes(),
            Some(self.id.as_str()),
        )
        .await?;
        let relocate = |pointer: &str| self.locate_endpoint(pointer);
        let _claim = endpoints::claim(context, &self.bundle, relocate).await?;

        let action = base_version.map_or(AuditKind::WorkflowCreate, |_| AuditKind::WorkflowUpdate);
        let write = workflow::workflow_write(self.request, self.workflow, precondition, action);
        let connectors: Vec<_> = self
            .connectors
            .into_iter()
            .map(|(_, write)| write)
            .collect();
        let edit =
            PlannedEdit::for_write(context, self.request, &self.id, &write, &connectors).await?;
        edit.save(context, &self.id, write, connectors)
            .await
            .map_err(precondition_failed)?;
        Ok(edit)
    }

    async fn precondition(
        &self,
        base_version: Option<u64>,
    ) -> Result<ObjectPrecondition, HttpProblem> {
        let id = self.id.as_str();
        let current = self
            .context
            .registry
            .latest(ObjectKind::Workflow, id)
            .await?;
        match (current, base_version) {
            (None, None) => Ok(ObjectPrecondition::Absent),
            (Some(_), None) => Err(conflict(format!("workflow `{id}` already exists"))),
            (Some(current), Some(base))
                if is_unchanged_since(&self.context.registry, &current, base).await? =>
            {
                Ok(ObjectPrecondition::Version(current.version))
            }
            (current, Some(_)) => Err(precondition_failed(RegistryError::Conflict {
                key: ObjectKey::new(ObjectKind::Workflow, id),
                found: current.map(|current| current.version),
            })),
        }
    }
}

/// Returns the indexes of the steps that use a source or sink.
fn steps_using(document: &Value, direction: ConnectorDirection, id: &Value) -> Vec<usize> {
    WorkflowRef::from(document)
        .steps()
        .enumerate()
        .filter(|(_, step)| {
            step.kind() == direction_name(direction) && !id.is_null() && step.ref_id_value() == id
        })
        .map(|(index, _)| index)
        .collect()
}
