//! The worker's per-workflow state: running, failed or in transition.

use std::{collections::HashMap, time::Duration};

use hermod_api::platform::extended::ExtendedWorkflowStatus;
use hermod_engine::{
    AcknowledgmentLevel, DrainOutcome, Workflow, WorkflowOutcome, WorkflowRunState,
};
use hermod_model::resources::PendingVersion;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{desired::DesiredWorkflow, fallback::StartedVersion};
use crate::{
    context::PlatformContext,
    scheduler::{rotation, status},
};

/// Timeout for a workflow that stops once everything is delivered. Effectively unlimited.
const DRAIN_TIMEOUT: Duration = Duration::from_hours(24 * 365);

/// A workflow running on this node.
pub(super) struct OwnedWorkflow {
    pub(super) workflow: Workflow,
    pub(super) desired: DesiredWorkflow,
    /// The version that runs, and the latest one if that could not start.
    pub(super) started: StartedVersion,
    pub(super) pending: Option<PendingVersion>,
    /// The version to fall back to, until the worker has noted it.
    pub(super) former: Option<StartedVersion>,
    /// Where its buffer ended when it started.
    pub(super) first_seq: u64,
    pub(super) epoch: u64,
    pub(super) lost: CancellationToken,
    /// Whether it has stopped ingesting, and ends once everything is delivered.
    pub(super) is_draining: bool,
}

impl OwnedWorkflow {
    /// Returns whether the latest version has been running or has accepted a message. An earlier one must not
    /// take over from then on, because its sinks would get what was meant for others.
    pub(super) fn has_succeeded(&self) -> bool {
        self.pending.is_none()
            && (self.workflow.state() == WorkflowRunState::Running
                || self.workflow.status().next > self.first_seq)
    }

    /// Stops ingesting. The workflow ends once everything is delivered.
    pub(super) fn drain(&mut self, context: &PlatformContext) {
        if std::mem::replace(&mut self.is_draining, true) {
            return;
        }
        let workflow = self.workflow.clone();
        tracing::info!(
            workflow = %workflow.id(),
            "draining workflow; it stops once all messages are delivered"
        );
        context.tasks.spawn("workflow drain", async move {
            workflow.drain(DRAIN_TIMEOUT).await;
        });
    }

    /// Ends a drain after `delay` if senders are waiting and another worker can accept their
    /// messages. Otherwise never returns.
    pub(super) async fn yield_to_successor(
        &self,
        context: &PlatformContext,
        delay: Duration,
    ) -> DrainOutcome {
        tokio::time::sleep(delay).await;
        // At level `delivered`, the backlog consists of requests that are still in flight.
        let should_yield = self.desired.is_movable
            && !self.workflow.ingresses().is_empty()
            && self.workflow.plan().acknowledge == AcknowledgmentLevel::Durable
            && rotation::has_other_workers(context).await;
        if !should_yield {
            std::future::pending::<()>().await;
        }
        self.workflow.drain(Duration::ZERO).await
    }
}

/// A workflow that could not be started or has failed.
pub(super) struct FailedWorkflow {
    pub(super) desired: DesiredWorkflow,
    pub(super) attempts: u32,
    pub(super) retry_at: Instant,
}

/// Notification that a workflow ended on its own: its ID, the epoch under which it ran, and the
/// outcome.
pub(super) type WorkflowExit = (String, u64, WorkflowOutcome);

/// The outcome of a worker task.
pub(super) enum WorkerTaskOutcome {
    Started(String, Box<OwnedWorkflow>),
    /// Another node holds the lease.
    LeaseUnavailable(String),
    NotStarted(String, Box<DesiredWorkflow>, String),
    Stopped(String),
}

/// Returns the final status of an ended workflow, including its backlog and blocking errors.
pub(super) fn final_status(
    context: &PlatformContext,
    workflow: &Workflow,
) -> Box<ExtendedWorkflowStatus> {
    Box::new(status::from_engine(
        workflow,
        &context.name,
        context.store().now_ms(),
    ))
}

/// Waits until any running workflow loses its lease.
pub(super) async fn any_lost(running: &HashMap<String, OwnedWorkflow>) {
    let mut waits: futures_util::stream::FuturesUnordered<_> = running
        .values()
        .map(|workflow| workflow.lost.cancelled())
        .collect();
    if futures_util::StreamExt::next(&mut waits).await.is_none() {
        std::future::pending::<()>().await;
    }
}
