//! Stops a node's components in order, each within a time limit.

use std::time::Duration;

use hermod_api::ErrorCode;
use hermod_host::{
    data_log,
    error::ProcessExit,
    node::{SERVER_TIMEOUT, ShutdownDeadline},
    process::signals::SignalListener,
};

use super::PlatformNode;
use crate::scheduler::rotation;

/// How long the metadata store may take to transfer leadership and close.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long closing the log may take, so that a disk that hangs does not keep the node alive.
const LOG_TIMEOUT: Duration = Duration::from_secs(20);

/// How long handing over the buffer groups may take, and closing their replicas.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(3);

impl PlatformNode {
    /// Stops the worker and leaves the load balancer's rotation, once the buffer groups can do
    /// without this node.
    async fn stop_workflows(&self, deadline: &ShutdownDeadline) {
        let context = &self.context;
        // The last third is left for stopping the workflows and handing them over.
        let limit = (context.drain_deadline() - tokio::time::Instant::now()) * 2 / 3;
        if !limit.is_zero() && !self.tasks.cancelled().is_cancelled() {
            context.cluster_buffer.wait_until_dispensable(limit).await;
        }
        let push_workflows = rotation::push_workflows(context);
        self.stop_worker.cancel();
        let backend = &self.backend;
        let stop_server = &self.stop_server;
        let leave = rotation::leave(context, push_workflows, backend, stop_server, deadline);
        tokio::join!(leave, self.worker_tasks.ended());
    }

    /// Shuts down in a fixed order: ingest and workflows, then leases, the server, the store and
    /// the log.
    pub(super) async fn shut_down(
        self,
        deadline: &ShutdownDeadline,
        signals: &mut SignalListener,
    ) -> ProcessExit {
        let forced = tokio::select! {
            () = self.stop_workflows(deadline) => None,
            // The worker reports each step to the store, which may be unreachable.
            () = deadline.worker_deadline() => {
                tracing::warn!("timed out waiting for the worker to stop; its leases will expire");
                self.worker_tasks.cancel();
                None
            }
            signal = signals.next() => {
                tracing::error!(code = ErrorCode::Forced.text(), signal = signal.name(), "shutdown forced by a second signal");
                for workflow in self.context.engine.workflows() {
                    workflow.abort();
                }
                self.worker_tasks.cancel();
                Some(signal.number())
            }
        };
        let has_left_rotation = forced.is_none() && self.stop_server.is_cancelled();
        let marked_down = tokio::time::sleep(deadline.remaining(rotation::MARK_DOWN_TIME));
        self.stop_worker.cancel();
        self.backend.stop();
        let buffer = &self.context.cluster_buffer;
        let handover =
            tokio::time::timeout(deadline.remaining(HANDOVER_TIMEOUT), buffer.hand_over_all());
        if forced.is_none() && handover.await.is_err() {
            tracing::warn!(
                "timed out handing over the buffer groups; the other nodes will elect new leaders"
            );
        }
        self.tasks.cancel();
        if tokio::time::timeout(deadline.remaining(SERVER_TIMEOUT), self.tasks.ended())
            .await
            .is_err()
        {
            tracing::warn!("aborted requests that were still in flight");
        }
        if tokio::time::timeout(deadline.remaining(HANDOVER_TIMEOUT), buffer.close())
            .await
            .is_err()
        {
            tracing::warn!("timed out closing the cluster buffer");
        }
        let limit = deadline.remaining(STORE_TIMEOUT);
        if tokio::time::timeout(limit, self.context.metadata.close())
            .await
            .is_err()
        {
            tracing::warn!("timed out closing the metadata store");
        }
        let closing = data_log::close(self.context.log.clone());
        if tokio::time::timeout(LOG_TIMEOUT, closing).await.is_err() {
            tracing::warn!("timed out closing the log; the next start recovers it");
        }
        if has_left_rotation {
            marked_down.await;
        }
        drop(self.directory);
        forced.map_or(ProcessExit::Success, ProcessExit::Forced)
    }
}
