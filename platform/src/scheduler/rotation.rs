//! Takes a stopping node out of its load balancer's rotation without failing a request.
//!
//! A balancer may cut the requests in flight on a node that fails its health check. So the node
//! stays ready while it hands its push sources over and holds their requests. Once their next owners
//! are running, it reports that it is not ready and closes its listeners, and its last requests
//! finish before the balancer reacts. Balancers retry refused connections on another node. One that
//! can drain a server is told at the start, so that it has no requests here by then.

use std::time::Duration;

use hermod_engine::Workflow;
use hermod_host::node::{ServerBackend, ShutdownDeadline};
use hermod_storage::{ObjectKind, registry::RegistryError};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::{
    base::{
        assignment::{self, ShardingStrategy},
        worker_record,
    },
    context::PlatformContext,
};

/// How long the node stays ready while its push sources move.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How long a balancer that checks twice a second gets to notice that the node is draining.
const DRAIN_NOTICE: Duration = Duration::from_millis(600);

/// How long the process outlives its listeners. A balancer then marks it down before it can restart,
/// instead of cutting requests that its successor has accepted while it was not ready yet.
pub(crate) const MARK_DOWN_TIME: Duration = Duration::from_millis(1100);

/// Time between reporting that the node is not ready and closing its listeners.
const NOT_READY_TIME: Duration = Duration::from_millis(100);

/// How long requests are held after that report. The server aborts them after five seconds.
const LAST_HOLD_TIME: Duration = Duration::from_secs(4);

/// Timeout for listing the workers, in case the store is unreachable.
const STORE_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns whether a worker on another node is accepting workflows.
pub(super) async fn has_other_workers(context: &PlatformContext) -> bool {
    let Ok(Ok(workers)) = timeout(STORE_TIMEOUT, context.registry().workers()).await else {
        return false;
    };
    let now_ms = context.store().now_ms();
    let mut others = workers
        .iter()
        .filter(|(_, worker)| worker.id != context.guid);
    others.any(|(_, worker)| worker_record::is_live(worker, now_ms, context.ttl))
}

/// Returns the running workflows that have a push source.
pub(crate) fn push_workflows(context: &PlatformContext) -> Vec<Workflow> {
    let mut workflows = context.engine.workflows();
    workflows.retain(|workflow| {
        workflow
            .ingresses()
            .iter()
            .any(|ingress| !ingress.is_closed())
    });
    workflows
}

/// Returns whether another node is expected to start a workflow, and has not reported that yet.
/// Until it has, this node would have to hold the workflow's requests.
async fn is_moving(context: &PlatformContext, workflow: &Workflow) -> Result<bool, RegistryError> {
    let (registry, id) = (context.registry(), workflow.id());
    let status = registry.find(ObjectKind::Status, id).await?;
    let has_moved = status.is_some_and(|status| {
        let epoch = status
            .document
            .get("epoch")
            .and_then(serde_json::Value::as_u64);
        // A status without an epoch reports a failed start.
        status.text("node") != Some(&*context.name)
            && epoch.is_none_or(|epoch| epoch > workflow.epoch())
    });
    let entity = registry.find(ObjectKind::Workflow, id).await?;
    let Some(entity) = entity.filter(|entity| entity.is("active") && !has_moved) else {
        return Ok(false);
    };
    if workflow.plan().uses_cluster_buffer() {
        return Ok(true);
    }
    let bundle = registry.bundle_of(&entity.document).await?;
    Ok(context.sharding == ShardingStrategy::Live
        && !hermod_engine::has_local_state(&entity.document)
        && matches!(assignment::bundle_pin(&bundle), Ok(None)))
}

/// Leaves the rotation, while the worker is stopping its workflows. If no other node could take
/// them, this one reports at once that it is not ready, and keeps listening until it exits.
pub(crate) async fn leave(
    context: &PlatformContext,
    push_workflows: Vec<Workflow>,
    backend: &ServerBackend,
    stop_server: &CancellationToken,
    deadline: &ShutdownDeadline,
) {
    if !has_other_workers(context).await {
        return backend.stop();
    }
    backend.announce_leaving();
    let notice = sleep(deadline.remaining(DRAIN_NOTICE));
    let close = async {
        let handed_over = async {
            for workflow in &push_workflows {
                while is_moving(context, workflow).await.unwrap_or(false)
                    && context.store().health().writable
                    && has_other_workers(context).await
                {
                    sleep(POLL_INTERVAL).await;
                }
            }
            while !backend.is_only_forwarding() {
                sleep(POLL_INTERVAL).await;
            }
        };
        if timeout(deadline.remaining(HANDOVER_TIMEOUT), handed_over)
            .await
            .is_err()
        {
            tracing::warn!(
                "closing the listeners although some push sources have no other owner yet"
            );
        }
        notice.await;
        backend.stop_and_hold_for(LAST_HOLD_TIME);
        sleep(NOT_READY_TIME).await;
        stop_server.cancel();
    };
    // Each group moves as soon as its own workflows have stopped.
    tokio::join!(context.cluster_buffer.hand_over_all(), close);
}
