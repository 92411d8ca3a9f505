//! Handlers for workers, the cluster and on-disk backlogs.

use std::sync::Arc;

use hermod_storage::{
    ObjectKind, StoreObject,
    registry::{RegistryEntity, WorkerRecord},
};
use serde_json::Value;

use super::{
    ApiContext,
    dto::{
        BacklogListResponse, ClusterView, DeclareLostRequest, RegisterWorkerRequest, UnpagedList,
        WorkerView,
    },
    error::precondition_failed,
    request::{ApiRequest, ApiResponse, etag},
    workflow::WorkflowViewContext,
};
use crate::{clock::rfc3339_ms, http::problem::HttpProblem};

fn view(
    shared: &ApiContext,
    context: &WorkflowViewContext,
    object: &StoreObject,
    worker: WorkerRecord,
) -> WorkerView {
    let now_ms = shared.registry.store().now_ms();
    let alive = worker.is_alive(now_ms);
    let workflow_count = worker
        .node
        .as_deref()
        .map_or(0, |node| context.lease_count(node));
    WorkerView {
        name: if worker.name.is_empty() {
            worker.id.clone()
        } else {
            worker.name
        },
        id: worker.id,
        node: worker.node,
        alive,
        seen_at: worker.seen_ms.map(|seen| rfc3339_ms(seen as i64)),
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
    let context = WorkflowViewContext::owners(&shared).await?;
    let workers = shared.registry.workers().await?.into_iter();
    let data = workers
        .map(|(object, worker)| view(&shared, &context, &object, worker))
        .collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

async fn load_view(
    shared: &ApiContext,
    id: &str,
) -> Result<(WorkerView, RegistryEntity), HttpProblem> {
    let entity = shared.registry.get(ObjectKind::Worker, id).await?;
    let context = WorkflowViewContext::owners(shared).await?;
    let workers = shared.registry.workers().await?;
    let found = workers.into_iter().find(|(_, worker)| worker.id == id);
    let Some((object, worker)) = found else {
        return Err(super::error::not_found("there is no such worker"));
    };
    Ok((view(shared, &context, &object, worker), entity))
}

pub(crate) async fn worker(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (view, entity) = load_view(&shared, call.id()).await?;
    Ok(ApiResponse::json(&view).etag(entity.version))
}

pub(crate) async fn register(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut request: RegisterWorkerRequest = call.body()?;
    request.name.get_or_insert_with(|| request.id.clone());
    let id = request.id.clone();
    let fields = match serde_json::to_value(&request) {
        Ok(Value::Object(fields)) => fields,
        _ => serde_json::Map::new(),
    };
    let audit = call.audit("worker.register");
    shared
        .registry
        .report_worker(&id, &fields, Some(&audit))
        .await?;
    let (view, entity) = load_view(&shared, &id).await?;
    Ok(ApiResponse::created(&view).etag(entity.version))
}

pub(crate) async fn drain(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_draining(shared, call, true).await
}

pub(crate) async fn resume(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    set_draining(shared, call, false).await
}

async fn set_draining(
    shared: Arc<ApiContext>,
    call: ApiRequest,
    draining: bool,
) -> Result<ApiResponse, HttpProblem> {
    let audit = call.audit(if draining {
        "worker.drain"
    } else {
        "worker.resume"
    });
    shared
        .registry
        .drain_worker(call.id(), draining, &audit)
        .await?;
    worker(shared, call).await
}

pub(crate) async fn remove_worker(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let audit = call.audit("worker.delete");
    let deleted = shared
        .registry
        .delete_worker(call.id(), call.precondition(), &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn cluster(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let cluster = shared.platform.cluster.overview().await?;
    Ok(ApiResponse::json(&ClusterView {
        outlook: Some(cluster.fault_tolerance()),
        advice: cluster.advice(),
        quorum_lost: Some(cluster.is_quorum_lost()),
        cluster,
    }))
}

pub(crate) async fn remove_node(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let node = call.path_param("name");
    // Write the audit entry first, so that no action goes unrecorded.
    let entry = call.audit("cluster.remove").draft_of("node", node);
    shared.registry.record(entry).await?;
    shared.platform.cluster.remove_node(node).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn transfer_leader(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let node = call.path_param("name");
    let entry = call.audit("cluster.transfer_leader").draft_of("node", node);
    shared.registry.record(entry).await?;
    shared.platform.cluster.transfer_leader(node).await?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn backlogs(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let data = shared.platform.cluster.backlogs().await?;
    Ok(ApiResponse::json(&BacklogListResponse { data }))
}

pub(crate) async fn declare_lost(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: DeclareLostRequest = call.body()?;
    let audit = call
        .audit("backlog.declare_lost")
        .with("workflow", request.workflow.as_str())
        .with("reason", request.reason.as_str());
    let entry = audit.draft_of("stream", &request.stream);
    shared
        .platform
        .cluster
        .declare_lost(&request.workflow, &request.stream, entry)
        .await?;
    Ok(ApiResponse::no_content())
}
