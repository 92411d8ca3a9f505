//! Handlers for workers, the cluster and on-disk backlogs.

use std::{sync::Arc, time::Duration};

use hermod_model::operations::{NodeRemoval, NodeState, NodeStatus, UnreplicatedData};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKind, StoreObject,
    registry::{AuditAction, RegistryEntity, WorkerRecord},
};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    context::ApiContext,
    dto::{
        BacklogListResponse, DeclareLostRequest, RegisterWorkerRequest, UnpagedList, WorkerView,
    },
    error::precondition_failed,
    etag::etag,
    request::{ApiRequest, ApiResponse},
    workflow::WorkflowViewContext,
};
use crate::{clock::rfc3339_ms, http::problem::HttpProblem, platform::PlatformError};

/// How long a response waits for the audit entry about its outcome.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(2);

fn view(
    shared: &ApiContext,
    view_context: &WorkflowViewContext,
    nodes: &[NodeStatus],
    object: &StoreObject,
    worker: WorkerRecord,
) -> WorkerView {
    let now_ms = shared.registry.store().now_ms();
    // The worker of a node that was removed from the cluster is not listed.
    let state = nodes
        .iter()
        .find(|node| node.worker.as_ref() == Some(&worker.id))
        .map(|node| node.state)
        .or((!nodes.is_empty()).then_some(NodeState::Unreachable));
    let alive = worker.is_alive(now_ms) && state != Some(NodeState::Unreachable);
    let workflow_count = worker
        .node
        .as_deref()
        .map_or(0, |node| view_context.lease_count(node));
    WorkerView {
        name: if worker.name.is_empty() {
            worker.id.clone()
        } else {
            worker.name
        },
        id: worker.id,
        node: worker.node,
        alive,
        state,
        seen_at: worker.seen_ms.map(|seen_ms| rfc3339_ms(seen_ms as i64)),
        draining: worker.draining,
        workflows: workflow_count,
        details: worker.more,
        etag: etag(object.version),
    }
}

pub(crate) async fn workers(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let view_context = WorkflowViewContext::owners(&shared).await?;
    let workers = shared.registry.workers().await?.into_iter();
    let nodes = shared.platform.cluster.nodes().await;
    let data = workers
        .map(|(object, worker)| view(&shared, &view_context, &nodes, &object, worker))
        .collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

async fn load_view(
    shared: &ApiContext,
    id: &str,
) -> Result<(WorkerView, RegistryEntity), HttpProblem> {
    let entity = shared.registry.get(ObjectKind::Worker, id).await?;
    let view_context = WorkflowViewContext::owners(shared).await?;
    let workers = shared.registry.workers().await?;
    let entry = workers.into_iter().find(|(_, worker)| worker.id == id);
    let Some((object, worker)) = entry else {
        return Err(super::error::not_found("there is no such worker"));
    };
    let nodes = shared.platform.cluster.nodes().await;
    Ok((view(shared, &view_context, &nodes, &object, worker), entity))
}

pub(crate) async fn worker(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (view, entity) = load_view(&context, request.id()).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(crate) async fn register(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut body: RegisterWorkerRequest = call.body()?;
    body.name.get_or_insert_with(|| body.id.clone());
    let id = body.id.clone();
    let fields = match serde_json::to_value(&body) {
        Ok(Value::Object(fields)) => fields,
        _ => serde_json::Map::new(),
    };
    let audit = call.audit(AuditKind::WorkerRegister);
    context
        .registry
        .report_worker(&id, &fields, Some(&audit))
        .await?;
    let (view, entity) = load_view(&context, &id).await?;
    Ok(ApiResponse::created(&view).etag(entity.version))
}

pub(crate) async fn drain(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_draining(context, request, true).await
}

pub(crate) async fn resume(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_draining(context, request, false).await
}

async fn set_draining(
    context: Arc<ApiContext>,
    request: ApiRequest,
    draining: bool,
) -> Result<ApiResponse, HttpProblem> {
    let audit = request.audit(if draining {
        AuditKind::WorkerDrain
    } else {
        AuditKind::WorkerResume
    });
    context
        .registry
        .drain_worker(request.id(), draining, &audit)
        .await?;
    worker(context, request).await
}

pub(crate) async fn remove_worker(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let audit = request.audit(AuditKind::WorkerDelete);
    let deleted = context
        .registry
        .delete_worker(request.id(), request.precondition(), &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn cluster(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let status = context.platform.cluster.cluster_status().await?;
    Ok(ApiResponse::json(&status))
}

pub(crate) async fn buffer_groups(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let data = context.platform.cluster.buffer_groups().await?;
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn stalled_workflows(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let data = context.platform.cluster.stalled_workflows().await;
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn remove_node(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    remove_member(&context, &request).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn remove_node_with_report(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    Ok(ApiResponse::json(&remove_member(&context, &request).await?))
}

async fn remove_member(
    context: &ApiContext,
    request: &ApiRequest,
) -> Result<NodeRemoval, HttpProblem> {
    let node = request.path_param("name");
    let is_forced = request.query_flag("force");

    let mut audit = request.audit(AuditKind::ClusterRemove);
    if is_forced {
        audit = audit.with("force", true);
    }
    let removal = context.platform.cluster.remove_member(node, is_forced);
    let lost = change_membership(context, audit.clone(), node, removal).await?;

    if !lost.is_empty() {
        let audit = audit.with("lost", UnreplicatedData::describe(&lost));
        record_outcome(context, &audit, node).await;
    }
    Ok(NodeRemoval { lost })
}

/// Audits a change before it is made, so that none goes unrecorded, and again if it fails.
async fn change_membership<T>(
    context: &ApiContext,
    audit: AuditAction,
    node: &str,
    change: impl Future<Output = Result<T, PlatformError>>,
) -> Result<T, HttpProblem> {
    let entry = audit.draft_of("node", node);
    context.registry.record(entry).await?;

    let changed = change.await;
    if let Err(error) = &changed {
        record_outcome(context, &audit.with("failed", error.message.as_str()), node).await;
    }
    Ok(changed?)
}

/// This can fail although the change was made: a node that has removed itself cannot write.
async fn record_outcome(context: &ApiContext, audit: &AuditAction, node: &str) {
    let recorded = context.registry.record(audit.draft_of("node", node));
    if !matches!(timeout(OUTCOME_TIMEOUT, recorded).await, Ok(Ok(_))) {
        tracing::warn!(node, "cannot audit the outcome of a change of membership");
    }
}

pub(crate) async fn promote_node(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let node = request.path_param("name");
    let audit = request.audit(AuditKind::ClusterPromote);
    let promotion = context.platform.cluster.promote_node(node);
    change_membership(&context, audit, node, promotion).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn transfer_leader(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let node = request.path_param("name");
    let audit = request.audit(AuditKind::ClusterTransferLeader);
    let transfer = context.platform.cluster.transfer_leader(node);
    change_membership(&context, audit, node, transfer).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn backlogs(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let data = context.platform.cluster.backlogs().await?;
    Ok(ApiResponse::json(&BacklogListResponse { data }))
}

pub(crate) async fn declare_lost(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: DeclareLostRequest = call.body()?;
    let audit = call
        .audit(AuditKind::BacklogDeclareLost)
        .with("workflow", body.workflow.as_str())
        .with("reason", body.reason.as_str());
    let entry = audit.draft_of("stream", &body.stream);
    context
        .platform
        .cluster
        .declare_lost(&body.workflow, &body.stream, entry)
        .await?;
    Ok(ApiResponse::no_content())
}
