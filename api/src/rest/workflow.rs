//! Handlers for workflows: documents, versions, starting and stopping, and status.

mod checks;
pub(super) mod redact;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_sdk::SourceCommand;
use hermod_storage::{
    Lease, ObjectKind, ObjectPrecondition, ReadConsistency,
    registry::{
        DRAINING, RegistryEntity, WORKER_TTL_MS, WorkerRecord, WorkflowVersionRecord,
        WorkflowWrite, workflow_id_from_lease, workflow_lease_name,
    },
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use self::redact::redact_for_caller;
use super::{
    ApiContext,
    connection::{add_metadata, ensure_same_id, new_id},
    dto::{UnpagedList, ValidationResponse, WorkflowVersionView},
    endpoints,
    error::{conflict, not_found, precondition_failed},
    filter::list_filtered,
    request::{ApiRequest, ApiResponse},
    resources,
    secret::mask_sealed,
};
use crate::{
    clock::rfc3339_ms, diagnostic::DocumentDiagnostic, http::problem::HttpProblem,
    platform::extended::ExtendedWorkflowStatus,
};
use checks::{
    claim_endpoints, endpoint_conflicts, findings, reject_errors, stored_findings,
    validate_and_claim,
};

/// Fields that the API adds to responses and ignores in requests.
const READ_ONLY_FIELDS: [&str; 11] = [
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
    names: HashMap<String, String>,
    statuses: HashMap<String, ExtendedWorkflowStatus>,
    now_ms: u64,
}

impl WorkflowViewContext {
    /// Loads the owners of all workflows, without their statuses.
    pub(crate) async fn owners(shared: &ApiContext) -> Result<Self, HttpProblem> {
        let leases = shared
            .registry
            .store()
            .leases(ReadConsistency::Local)
            .await?;
        Self::new(shared, leases, Vec::new()).await
    }

    /// Loads owners and statuses for the given workflows only, so that the cost of a page does not
    /// depend on the total number of workflows.
    async fn for_workflows(shared: &ApiContext, workflows: &[&str]) -> Result<Self, HttpProblem> {
        let names: Vec<_> = workflows
            .iter()
            .map(|id| workflow_lease_name(id).into())
            .collect();
        let store = shared.registry.store();
        let leases = store.leases_named(&names, ReadConsistency::Local).await?;
        let statuses = shared.platform.workflows.statuses_of(workflows).await;
        Self::new(shared, leases, statuses).await
    }

    async fn new(
        shared: &ApiContext,
        leases: Vec<Lease>,
        statuses: Vec<ExtendedWorkflowStatus>,
    ) -> Result<Self, HttpProblem> {
        let by_workflow = leases.into_iter().filter_map(|lease| {
            let id = workflow_id_from_lease(&lease.name)?.to_owned();
            Some((id, lease))
        });
        let workers = shared.registry.workers().await?.into_iter();
        let node_names = workers.filter_map(|(_, worker)| {
            let name = if worker.name.is_empty() {
                worker.id
            } else {
                worker.name
            };
            Some((worker.node?, name))
        });
        Ok(Self {
            leases: by_workflow.collect(),
            names: node_names.collect(),
            statuses: statuses
                .into_iter()
                .map(|status| (status.workflow.clone(), status))
                .collect(),
            now_ms: shared.registry.store().now_ms(),
        })
    }

    /// Redacts the statuses according to the caller's role.
    fn redact_for(&mut self, call: &ApiRequest) {
        if !redact::may_see_payloads(call) {
            self.statuses.values_mut().for_each(redact::Redact::redact);
        }
    }

    /// Returns the API representation of a workflow.
    pub(crate) fn view(&self, entity: &RegistryEntity) -> Map<String, Value> {
        let mut document = entity.document.clone();
        document.values_mut().for_each(mask_sealed);
        document.insert("id".to_owned(), (*entity.id).into());
        for name in ["owner_id", "owner", "lease_until", "epoch", "status"] {
            document.remove(name);
        }
        if let Some(lease) = self.leases.get(&*entity.id) {
            document.insert("epoch".to_owned(), lease.epoch.into());
            if let Some(owner) = lease.live_owner(self.now_ms) {
                let until = rfc3339_ms(lease.until_ms as i64);
                document.insert("owner_id".to_owned(), owner.to_string().into());
                document.insert("lease_until".to_owned(), until.into());
                if let Some(name) = self.names.get(&format!("{:016x}", owner.node)) {
                    document.insert("owner".to_owned(), name.as_str().into());
                }
            }
        }
        if let Some(Ok(status)) = self.statuses.get(&*entity.id).map(serde_json::to_value) {
            document.insert("status".to_owned(), status);
        }
        add_metadata(&mut document, entity);
        document
    }

    /// Returns how many leases a node holds.
    pub(crate) fn lease_count(&self, node: &str) -> usize {
        let Ok(node) = u64::from_str_radix(node, 16) else {
            return 0;
        };
        let held = self.leases.values().filter(|lease| {
            let owner = lease.live_owner(self.now_ms);
            owner.is_some_and(|owner| owner.node == node)
        });
        held.count()
    }
}

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let page = list_filtered(&shared, ObjectKind::Workflow, &call).await?;
    let ids: Vec<_> = page.data.iter().map(|entity| &*entity.id).collect();
    let mut context = WorkflowViewContext::for_workflows(&shared, &ids).await?;
    context.redact_for(&call);
    Ok(ApiResponse::json(&page.map(|entity| context.view(&entity))))
}

async fn load_view(
    shared: &ApiContext,
    call: &ApiRequest,
    id: &str,
) -> Result<(Map<String, Value>, RegistryEntity), HttpProblem> {
    let entity = shared.registry.get(ObjectKind::Workflow, id).await?;
    let mut context = WorkflowViewContext::for_workflows(shared, &[id]).await?;
    context.redact_for(call);
    Ok((context.view(&entity), entity))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (view, entity) = load_view(&shared, &call, call.id()).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

/// Removes the read-only fields that the API adds.
pub(crate) fn strip_read_only(mut document: Map<String, Value>) -> Map<String, Value> {
    for name in READ_ONLY_FIELDS {
        document.remove(name);
    }
    document
}

fn draft(
    call: &ApiRequest,
    document: Map<String, Value>,
    expect: ObjectPrecondition,
    action: &'static str,
) -> WorkflowWrite {
    WorkflowWrite {
        document,
        expect,
        message: call.query_param("message").unwrap_or_default().to_owned(),
        ends_draft: true,
        audit: call.audit(action),
    }
}

pub(crate) async fn create(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut document = strip_read_only(call.take_object());
    let id = new_id(&document)?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = validate_and_claim(&shared, &call, &document).await?;
    if document.get("active") == Some(&Value::Bool(true)) {
        ensure_worker_available(&shared).await?;
    }
    let draft = draft(
        &call,
        document,
        ObjectPrecondition::Absent,
        "workflow.create",
    );
    shared.registry.save_workflow(&id, draft).await?;
    let (view, entity) = load_view(&shared, &call, &id).await?;
    Ok(ApiResponse::created(&view).etag(entity.version))
}

pub(crate) async fn update(
    shared: Arc<ApiContext>,
    mut call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = call.id().to_owned();
    shared.registry.get(ObjectKind::Workflow, &id).await?;
    let mut document = strip_read_only(call.take_object());
    ensure_same_id(&document, &id)?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = validate_and_claim(&shared, &call, &document).await?;
    let draft = draft(&call, document, call.precondition(), "workflow.update");
    shared
        .registry
        .save_workflow(&id, draft)
        .await
        .map_err(precondition_failed)?;
    let (view, entity) = load_view(&shared, &call, &id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(crate) async fn delete(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = call.id();
    let entity = shared.registry.get(ObjectKind::Workflow, id).await?;
    if !entity.is("active") {
        if !wait_until_stopped(&shared, id).await? {
            return Err(conflict(format!(
                "workflow `{id}` is still stopping; try again shortly"
            )));
        }
        if !call.query_flag("discard") {
            ensure_no_backlog(&shared, id).await?;
        }
    }
    let audit = call
        .audit("workflow.delete")
        .with("discard", call.query_flag("discard"));
    let deleted = shared
        .registry
        .delete_workflow(id, call.precondition(), &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    // A new workflow with the same ID must not inherit the paused sinks.
    super::sink_control::clear_paused(&shared, id, &audit).await;
    Ok(ApiResponse::no_content())
}

/// Returns whether no node is running a workflow, waiting briefly if it is still stopping.
async fn wait_until_stopped(shared: &ApiContext, id: &str) -> Result<bool, HttpProblem> {
    let store = shared.registry.store();
    let (name, since) = (workflow_lease_name(id), Instant::now());
    loop {
        let lease = store.lease(&name, ReadConsistency::Local).await?;
        let is_held = lease.is_some_and(|lease| lease.live_owner(store.now_ms()).is_some());
        if !is_held || since.elapsed() >= STOP_TIMEOUT {
            return Ok(!is_held);
        }
        tokio::time::sleep(STOP_POLL_INTERVAL).await;
    }
}

/// Fails if a workflow still has buffered messages or dead letters.
async fn ensure_no_backlog(shared: &ApiContext, id: &str) -> Result<(), HttpProblem> {
    let Some(status) = shared.platform.workflows.status(id).await? else {
        return Ok(());
    };
    let (buffered, dead_letters) = (
        status.buffered.unwrap_or(0),
        status.dead_letters.unwrap_or(0),
    );
    if buffered == 0 && dead_letters == 0 {
        return Ok(());
    }
    Err(conflict(format!(
        "workflow `{id}` still has {buffered} buffered messages and {dead_letters} dead \
         letters; use `discard=true` to delete it anyway"
    )))
}

/// Fails if no node is available to run workflows.
async fn ensure_worker_available(shared: &ApiContext) -> Result<(), HttpProblem> {
    if shared.platform.cluster.node().runs_workflows {
        return Ok(());
    }
    let now_ms = shared.registry.store().now_ms();
    let workers = shared.registry.workers().await?;
    let is_available = |worker: &WorkerRecord| worker.accepts_workflows(now_ms, WORKER_TTL_MS);
    if workers.iter().any(|(_, worker)| is_available(worker)) {
        return Ok(());
    }
    Err(conflict(
        "no worker is available; start one with `--mode=worker`, or start this node with `--mode=standalone`",
    ))
}

pub(crate) async fn start(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = call.id();
    let mut document = shared
        .registry
        .get(ObjectKind::Workflow, id)
        .await?
        .document;
    document.insert("active".to_owned(), true.into());
    reject_errors(stored_findings(&shared, &document).await?)?;
    let _claim = claim_endpoints(&shared, &document).await?;
    ensure_worker_available(&shared).await?;
    let audit = call.audit("workflow.start");
    shared.registry.set_active(id, true, &audit).await?;
    let (view, entity) = load_view(&shared, &call, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(crate) async fn stop(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let id = call.id();
    if call.query_flag("drain") {
        let audit = call.audit("workflow.drain");
        shared.registry.drain_workflow(id, &audit).await?;
    } else {
        let audit = call.audit("workflow.stop");
        shared.registry.set_active(id, false, &audit).await?;
    }
    let (view, entity) = load_view(&shared, &call, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

fn validation_response(problems: Vec<DocumentDiagnostic>) -> ApiResponse {
    ApiResponse::json(&ValidationResponse {
        valid: problems.iter().all(|problem| problem.warning),
        problems,
    })
}

pub(crate) async fn validate_saved(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let entity = shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let mut problems = stored_findings(&shared, &entity.document).await?;
    problems.extend(endpoint_conflicts(&shared, &entity.document).await?);
    Ok(validation_response(problems))
}

/// Validates a bundle. If it contains only a workflow, the saved sources and sinks are used.
pub(crate) async fn validate(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    // Authorize first, because validation resolves the references in step configurations.
    let violations = resources::bundle_violations(&shared, &call, &call.body).await?;
    if !violations.is_empty() {
        return Ok(validation_response(violations));
    }
    let is_workflow_only = call.body.get("sources").is_none() && call.body.get("sinks").is_none();
    let Some(Value::Object(workflow)) = call.body.get("workflow").filter(|_| is_workflow_only)
    else {
        let mut bundle = call.body;
        if let Some(Value::Object(workflow)) = bundle.get("workflow")
            && bundle.get("schemas").is_none()
        {
            let schemas = shared.registry.schemas_of(workflow).await?;
            bundle["schemas"] = schemas.into();
        }
        let mut problems = shared.platform.workflows.validate(&bundle);
        problems.extend(endpoints::conflicts(&shared, &bundle).await);
        return Ok(validation_response(problems));
    };
    let workflow = strip_read_only(workflow.clone());
    let mut problems = findings(&shared, &workflow).await?;
    problems.extend(endpoint_conflicts(&shared, &workflow).await?);
    for problem in &mut problems {
        problem.pointer.insert_str(0, "/workflow");
    }
    Ok(validation_response(problems))
}

pub(crate) async fn status(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    match shared.platform.workflows.status(call.id()).await? {
        Some(status) => Ok(ApiResponse::json(&redact_for_caller(&call, status))),
        None => Err(not_found("the workflow has not run yet")),
    }
}

/// A request to re-snapshot tables.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotRequest {
    /// The tables, as `schema.table`. If empty, all of the source's tables are included.
    #[serde(default)]
    tables: Vec<String>,
}

pub(crate) async fn snapshot(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let SnapshotRequest { tables } = call.body()?;
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let audit = call
        .audit("workflow.snapshot")
        .with("tables", tables.join(", "));
    let command = SourceCommand::snapshot(tables.into_iter().map(Into::into).collect());
    shared
        .registry
        .record(audit.draft_of("workflow", call.id()))
        .await?;
    shared
        .platform
        .workflows
        .command_source(call.id(), command)
        .await?;
    Ok(ApiResponse::no_content())
}

fn version_view(version: WorkflowVersionRecord, with_document: bool) -> WorkflowVersionView {
    let mut document = version.document;
    document.values_mut().for_each(mask_sealed);
    WorkflowVersionView {
        version: version.version,
        author: version.author,
        message: version.message,
        saved_at: rfc3339_ms(version.time_ms as i64),
        document: with_document.then_some(document),
    }
}

pub(crate) async fn versions(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    shared.registry.get(ObjectKind::Workflow, call.id()).await?;
    let versions = shared.registry.versions(call.id()).await?.into_iter();
    let data = versions
        .map(|version| version_view(version, false))
        .collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn version(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let number = call.path_number("version")?;
    let version = shared.registry.version(call.id(), number).await?;
    Ok(ApiResponse::json(&version_view(version, true)))
}

pub(crate) async fn rollback(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (id, number) = (call.id(), call.path_number("version")?);
    let version = shared.registry.version(id, number).await?;
    let _claim = validate_and_claim(&shared, &call, &version.document).await?;
    let draft = WorkflowWrite {
        document: version.document,
        expect: call.precondition(),
        message: format!("rolled back to version {number}"),
        // Keep the author's draft, whose changes are not part of the old version.
        ends_draft: false,
        audit: call.audit("workflow.rollback").with("to", number),
    };
    shared
        .registry
        .save_workflow(id, draft)
        .await
        .map_err(precondition_failed)?;
    let (view, entity) = load_view(&shared, &call, id).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}
