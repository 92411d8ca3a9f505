//! Handlers for workflows: documents, versions, starting and stopping, and status.

pub(super) mod buffer;
pub(super) mod checks;
pub(super) mod edit;
pub(super) mod edition;
pub(super) mod effects;
mod health;
pub(super) mod list;
pub(super) mod redact;
pub(super) mod rollback;
pub(super) mod source_control;
pub(super) mod version;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_model::document::{BundleRef, WorkflowRef};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    Lease, ObjectKind, ObjectPrecondition, ReadConsistency,
    internal::rebase_precondition,
    registry::{
        DRAINING, RegistryEntity, WORKER_TTL_MS, WorkerRecord, WorkflowWrite,
        workflow_id_from_lease, workflow_lease_name,
    },
};
use serde_json::{Map, Value};

use self::redact::redact_for_caller;
use super::{
    connection::{ensure_same_id, metadata, new_id},
    context::ApiContext,
    dto::{DeletionObstacles, ValidationResponse, WithDocument, WorkflowStatusView, WorkflowView},
    endpoints,
    error::{conflict, not_found, precondition_failed},
    named_connection::definition,
    request::{ApiRequest, ApiResponse},
    resources,
    secret::mask_sealed,
};
use crate::{
    clock::rfc3339_ms, diagnostic::DocumentDiagnostic, http::problem::HttpProblem,
    platform::extended::ExtendedWorkflowStatus,
};
use buffer::BufferPlacement;
use checks::{
    claim_endpoints, endpoint_conflicts, findings, reject_errors, stored_findings,
    validate_and_claim,
};

/// Fields that the API adds to responses and ignores in requests.
const READ_ONLY_FIELDS: [&str; 14] = [
    "backlog",
    "plan",
    "rollback",
    "etag",
    "created_at",
    "changed_at",
    "changed_by",
    "owner_id",
    "owner",
    "lease_until",
    "epoch",
    "status",
    "version",
    DRAINING,
];

/// How long a delete request waits for the workflow to stop, and how often it checks.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The leases and statuses that are merged into workflow documents for display.
pub(crate) struct WorkflowViewContext {
    leases: HashMap<String, Lease>,
    node_names: HashMap<String, String>,
    statuses: HashMap<String, ExtendedWorkflowStatus>,
    /// The placement of each workflow that has a status.
    placements: HashMap<String, BufferPlacement>,
    now_ms: u64,
    hides_url_paths: bool,
}

impl WorkflowViewContext {
    /// Loads the owners of all workflows, without their statuses.
    pub(crate) async fn owners(context: &ApiContext) -> Result<Self, HttpProblem> {
        let leases = hermod_storage::internal::workflow_leases(&context.registry).await?;
        Self::new(context, leases, Vec::new()).await
    }

    /// Loads owners and statuses for the given workflows only, so that the cost of a page does not
    /// depend on the total number of workflows.
    async fn for_workflows(context: &ApiContext, workflows: &[&str]) -> Result<Self, HttpProblem> {
        let lease_names: Vec<_> = workflows
            .iter()
            .map(|id| workflow_lease_name(id).into())
            .collect();
        let store = context.registry.store();
        let leases = store
            .leases_named(&lease_names, ReadConsistency::Local)
            .await?;
        let statuses = context.platform.workflows.statuses_of(workflows).await;
        Self::new(context, leases, statuses).await
    }

    async fn new(
        context: &ApiContext,
        leases: Vec<Lease>,
        statuses: Vec<ExtendedWorkflowStatus>,
    ) -> Result<Self, HttpProblem> {
        let by_workflow = leases.into_iter().filter_map(|lease| {
            let id = workflow_id_from_lease(&lease.name)?.to_owned();
            Some((id, lease))
        });
        let workers = context.registry.workers().await?.into_iter();
        let node_names = workers.filter_map(|(_, worker)| {
            let name = if worker.name.is_empty() {
                worker.id
            } else {
                worker.name
            };
            Some((worker.node?, name))
        });
        let on_one_disk = context.platform.workflows.with_unreplicated_data().await;
        let mut placements = HashMap::new();
        for ExtendedWorkflowStatus { workflow, .. } in &statuses {
            let placement = BufferPlacement::read(context, workflow, &on_one_disk).await;
            placements.insert(workflow.clone(), placement);
        }
        Ok(Self {
            hides_url_paths: false,
            placements,
            leases: by_workflow.collect(),
            node_names: node_names.collect(),
            statuses: statuses
                .into_iter()
                .map(|status| (status.workflow.clone(), status))
                .collect(),
            now_ms: context.registry.store().now_ms(),
        })
    }

    /// Redacts the statuses according to the caller's role.
    fn redact_for(&mut self, request: &ApiRequest) {
        if !redact::may_see_payloads(request) {
            self.hides_url_paths = true;
            self.statuses.values_mut().for_each(redact::Redact::redact);
        }
    }

    /// Returns the API representation of a workflow.
    pub(crate) fn view(&self, entity: &RegistryEntity) -> WithDocument<WorkflowView> {
        let mut document = entity.document.clone();
        document.values_mut().for_each(mask_sealed);
        if self.hides_url_paths {
            super::url_paths::hide_in_workflow(&mut document);
        }
        document.insert("id".to_owned(), (*entity.id).into());
        for name in ["owner_id", "owner", "lease_until", "epoch", "status"] {
            document.remove(name);
        }

        let lease = self.leases.get(&*entity.id);
        let owner = lease.and_then(|lease| lease.live_owner(self.now_ms));
        let status = self.statuses.get(&*entity.id).map(|status| {
            let placement = self
                .placements
                .get(&*entity.id)
                .copied()
                .unwrap_or_default();
            status_view(entity, status.clone(), placement, self.now_ms)
        });

        let stored = WorkflowRef::from(&document);
        let view = WorkflowView {
            id: entity.id.to_string(),
            name: stored.name().map(str::to_owned),
            active: stored.is_active(),
            draining: entity.is(DRAINING).then_some(true),
            version: stored.version().unwrap_or_default(),
            changed_by: stored.changed_by().map(str::to_owned),
            epoch: lease.map(|lease| lease.epoch),
            owner_id: owner.map(std::string::ToString::to_string),
            lease_until: owner
                .and(lease)
                .map(|lease| rfc3339_ms(lease.until_ms as i64)),
            owner: owner
                .and_then(|owner| self.node_names.get(&format!("{:016x}", owner.node)))
                .cloned(),
            status,
            metadata: metadata(entity),
            backlog: None,
            plan: None,
        };
        WithDocument { document, view }
    }

    /// Returns how many leases a node holds.
    pub(crate) fn lease_count(&self, node: &str) -> usize {
        let Ok(node) = u64::from_str_radix(node, 16) else {
            return 0;
        };
        let held_leases = self.leases.values().filter(|lease| {
            let owner = lease.live_owner(self.now_ms);
            owner.is_some_and(|owner| owner.node == node)
        });
        held_leases.count()
    }
}

async fn load_view(
    shared: &ApiContext,
    request: &ApiRequest,
    id: &str,
) -> Result<(WithDocument<WorkflowView>, RegistryEntity), HttpProblem> {
    let entity = shared.registry.get(ObjectKind::Workflow, id).await?;
    let mut view_context = WorkflowViewContext::for_workflows(shared, &[id]).await?;
    view_context.redact_for(request);
    Ok((view_context.view(&entity), entity))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (view, entity) = load_view(&context, &request, request.id()).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

/// Removes the read-only fields that the API adds.
pub(crate) fn strip_read_only(mut document: Map<String, Value>) -> Map<String, Value> {
    for name in READ_ONLY_FIELDS {
        document.remove(name);
    }
    document
}

pub(super) fn workflow_write(
    request: &ApiRequest,
    document: Map<String, Value>,
    precondition: ObjectPrecondition,
    action: AuditKind,
) -> WorkflowWrite {
    WorkflowWrite {
        document,
        expect: precondition,
        message: request
            .query_param("message")
            .unwrap_or_default()
            .to_owned(),
        ends_draft: true,
        audit: request.audit(action),
    }
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut document = strip_read_only(request.take_object());
    let id = new_id(&document)?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = validate_and_claim(&context, &request, &document).await?;
    if WorkflowRef::from(&document).is_active() {
        ensure_worker_available(&context).await?;
    }
    let write = workflow_write(
        &request,
        document,
        ObjectPrecondition::Absent,
        AuditKind::WorkflowCreate,
    );
    let edit = edit::PlannedEdit::for_write(&context, &request, &id, &write, &[]).await?;
    edit.save(&context, &id, write, Vec::new()).await?;
    let (view, entity) = load_view(&context, &request, &id).await?;
    Ok(ApiResponse::created(&view).etag(entity.version))
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    mut request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id().to_owned();
    context.workflow(&id).await?;
    let mut document = strip_read_only(request.take_object());
    ensure_same_id(&document, &id)?;
    edition::keep_stored(&context, &id, &mut document).await?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = validate_and_claim(&context, &request, &document).await?;
    let precondition = rebase_precondition(&context.registry, &id, request.precondition()).await?;
    let write = workflow_write(&request, document, precondition, AuditKind::WorkflowUpdate);
    let edit = edit::PlannedEdit::for_write(&context, &request, &id, &write, &[]).await?;
    edit.save(&context, &id, write, Vec::new())
        .await
        .map_err(precondition_failed)?;
    edit.respond(&context, &request, &id).await
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let entity = context.workflow(id).await?;
    if !entity.is("active") {
        if !wait_until_stopped(&context, id).await? {
            return Err(conflict(format!(
                "workflow `{id}` is still stopping. Try again shortly"
            )));
        }
        if !request.query_flag("discard") {
            ensure_no_backlog(&context, id).await?;
        }
    }

    let workflows = &context.platform.workflows;
    let discard = request.query_flag("discard");
    let audit = request
        .audit(AuditKind::WorkflowDelete)
        .with("discard", discard);
    let tombstone = workflows.prepare_deletion(id, discard).await?;
    let precondition = rebase_precondition(&context.registry, id, request.precondition()).await?;
    context
        .registry
        .delete_workflow_with(id, precondition, &audit, tombstone)
        .await
        .map_err(precondition_failed)?;

    // A new workflow with the same ID must not inherit the paused sinks.
    super::sink_control::clear_paused(&context, id, &audit).await;
    remove_verification(&context, id).await;
    if let Err(error) = workflows.remove_data(id, discard).await {
        tracing::warn!(workflow = id, %error, "cannot remove the data of a deleted workflow yet");
    }
    Ok(ApiResponse::no_content())
}

/// Returns whether no node is running a workflow, waiting briefly if it is still stopping.
async fn wait_until_stopped(context: &ApiContext, id: &str) -> Result<bool, HttpProblem> {
    let store = context.registry.store();
    let (lease_name, started) = (workflow_lease_name(id), Instant::now());
    loop {
        let lease = store.lease(&lease_name, ReadConsistency::Local).await?;
        let is_held = lease.is_some_and(|lease| lease.live_owner(store.now_ms()).is_some());
        if !is_held || started.elapsed() >= STOP_TIMEOUT {
            return Ok(!is_held);
        }
        tokio::time::sleep(STOP_POLL_INTERVAL).await;
    }
}

/// Fails if a workflow still has buffered messages or dead letters.
async fn ensure_no_backlog(context: &ApiContext, id: &str) -> Result<(), HttpProblem> {
    let Some(status) = context.platform.workflows.status(id).await? else {
        return Ok(());
    };
    let held = status.sinks.iter().filter_map(|sink| sink.more.held);
    let buffered = status.buffered.unwrap_or(0) + held.sum::<u64>();
    // The status does not count the dead letters on former owners.
    let on_all_nodes = context.platform.dead_letters.dead_letter_groups(Some(id));
    let dead_letters = on_all_nodes.await.map_or(0, |groups| groups.total);
    let dead_letters = dead_letters.max(status.dead_letters.unwrap_or(0));
    if buffered == 0 && dead_letters == 0 {
        return Ok(());
    }
    Err(conflict(format!(
        "workflow `{id}` still has {buffered} buffered messages and {dead_letters} dead \
         letters. Use `discard=true` to delete it anyway"
    ))
    .obstacles(&DeletionObstacles {
        active: false,
        buffered: Some(buffered),
        dead_letters: Some(dead_letters),
    }))
}

/// Fails if no node is available to run workflows.
pub(super) async fn ensure_worker_available(context: &ApiContext) -> Result<(), HttpProblem> {
    if context.platform.cluster.node().runs_workflows {
        return Ok(());
    }
    let now_ms = context.registry.store().now_ms();
    let workers = context.registry.workers().await?;
    let is_available = |worker: &WorkerRecord| worker.accepts_workflows(now_ms, WORKER_TTL_MS);
    if workers.iter().any(|(_, worker)| is_available(worker)) {
        return Ok(());
    }
    Err(conflict(
        "no worker is available. Start one with `--mode=worker`, or start this node with `--mode=standalone`",
    ))
}

pub(crate) async fn start(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    let mut document = context.workflow(id).await?.document;
    document.insert("active".to_owned(), true.into());
    reject_errors(stored_findings(&context, &document).await?)?;
    let _claim = claim_endpoints(&context, &document).await?;
    ensure_worker_available(&context).await?;
    let audit = request.audit(AuditKind::WorkflowStart);
    context.registry.set_active(id, true, &audit).await?;
    let (view, entity) = load_view(&context, &request, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(crate) async fn stop(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = request.id();
    if request.query_flag("drain") {
        let audit = request.audit(AuditKind::WorkflowDrain);
        context.registry.drain_workflow(id, &audit).await?;
    } else {
        let audit = request.audit(AuditKind::WorkflowStop);
        context.registry.set_active(id, false, &audit).await?;
    }
    let (view, entity) = load_view(&context, &request, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(super) fn validation_response(diagnostics: Vec<DocumentDiagnostic>) -> ApiResponse {
    ApiResponse::json(&ValidationResponse::new(diagnostics))
}

pub(crate) async fn validate_saved(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let entity = context.workflow(request.id()).await?;
    let mut diagnostics = stored_findings(&context, &entity.document).await?;
    diagnostics.extend(endpoint_conflicts(&context, &entity.document).await?);

    let bundle = context.registry.bundle_of(&entity.document).await?;
    let group = context.platform.workflows.buffer_group(request.id()).await;
    Ok(ApiResponse::json(&ValidationResponse {
        edition_changes: edition::describe_changes(&context, &bundle, group.is_some()),
        ..ValidationResponse::new(diagnostics)
    }))
}

/// Validates a bundle. If it contains only a workflow, the saved sources and sinks are used.
pub(crate) async fn validate(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(validation_response(diagnose(&context, request).await?))
}

/// Returns the errors and warnings of the bundle in a request.
pub(super) async fn diagnose(
    context: &ApiContext,
    mut request: ApiRequest,
) -> Result<Vec<DocumentDiagnostic>, HttpProblem> {
    if let Err(problem) = edition::move_into_workflow(&mut request.body) {
        return problem.into_prefixed_errors("");
    }

    // Authorize first, because validation resolves the references in step configurations.
    let violations = resources::bundle_violations(context, &request, &request.body).await?;
    if !violations.is_empty() {
        return Ok(violations);
    }
    let stated = BundleRef::from(&request.body);
    let is_workflow_only = stated.sources_section().is_none() && stated.sinks_section().is_none();
    let Some(workflow) = stated.workflow().members().filter(|_| is_workflow_only) else {
        let section = stated.connections_section();
        let named = match definition::prepare_bundled(context, &request, section).await {
            Ok(named) => named,
            Err(problem) => return problem.into_prefixed_errors(""),
        };
        let mut bundle = request.body;
        BundleRef::set_connections(&mut bundle, named.documents);
        super::dependents::add_saved_parts(context, &mut bundle).await?;
        hermod_storage::internal::attach_connections(&context.registry, &mut bundle).await?;

        let complete = BundleRef::from(&bundle);
        if let Some(workflow) = complete.workflow().members()
            && complete.schemas_section().is_none()
        {
            let schemas = context.registry.schemas_of(workflow).await?;
            bundle["schemas"] = schemas.into();
        }
        context.platform.cluster.wait_for_new_members().await;
        let mut diagnostics = context.platform.workflows.validate(&bundle);
        diagnostics.extend(endpoints::conflicts(context, &bundle).await);
        return Ok(diagnostics);
    };
    let workflow = strip_read_only(workflow.clone());
    let mut diagnostics = findings(context, &workflow).await?;
    diagnostics.extend(endpoint_conflicts(context, &workflow).await?);
    for diagnostic in &mut diagnostics {
        diagnostic.pointer.insert_str(0, "/workflow");
    }
    Ok(diagnostics)
}

pub(crate) async fn status(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (id, workflows) = (request.id(), &context.platform.workflows);
    let entity = context.workflow(id).await?;
    let Some(status) = workflows.status(id).await? else {
        return Err(not_found("the workflow has not run yet"));
    };
    let on_one_disk = workflows.with_unreplicated_data().await;
    let placement = BufferPlacement::read(&context, id, &on_one_disk).await;
    let now_ms = context.registry.store().now_ms();
    Ok(ApiResponse::json(&status_view(
        &entity,
        redact_for_caller(&request, status),
        placement,
        now_ms,
    )))
}

fn status_view(
    workflow: &RegistryEntity,
    status: ExtendedWorkflowStatus,
    placement: BufferPlacement,
    now_ms: u64,
) -> WorkflowStatusView {
    WorkflowStatusView {
        buffer: Some(buffer::in_use(&workflow.document, &status, placement)),
        health: Some(
            health::WorkflowHealth::of(workflow.is("active"), Some(&status), now_ms)
                .as_str()
                .to_owned(),
        ),
        behind: Some(status.is_behind()),
        status,
    }
}

/// Removes the verification of a deleted workflow, which holds some of its rows.
async fn remove_verification(context: &ApiContext, workflow: &str) {
    let transaction = crate::platform::verification::remove(workflow);
    if let Err(error) = context.registry.commit(transaction).await {
        tracing::warn!(workflow, %error, "cannot remove the verification of a deleted workflow");
    }
}
