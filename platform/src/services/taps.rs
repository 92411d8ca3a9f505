//! Live taps on locally running workflows. A viewer may connect to any node, which polls this one
//! twice a second. Viewers that stop polling expire after a few seconds.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_api::platform::{
    MessageView, PlatformError, PlatformErrorKind, TapPollResponse, TapQuery, TappedMessage,
};
use hermod_engine::{LiveTap, SampledEdgeMessage, TapError, Workflow, WorkflowRunState};
use tokio::time::Instant;

use crate::{
    base::{
        error::{conflict, not_running},
        mutex::lock,
    },
    context::PlatformContext,
};

/// A viewer expires after this long without a poll.
const VIEWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of viewers per node (I9). Each buffers at most 256 KiB.
const VIEWERS_MAX: usize = 64;

struct TapViewer {
    epoch: u64,
    tap: LiveTap,
    last_poll: Instant,
}

/// This node's viewers, by their self-assigned IDs.
#[derive(Default)]
pub(crate) struct TapViewerRegistry {
    viewers: Mutex<HashMap<String, TapViewer>>,
}

impl TapViewerRegistry {
    /// Returns a viewer's new samples. The first poll opens the tap.
    pub(crate) fn poll(
        self: &Arc<Self>,
        context: &PlatformContext,
        workflow: &str,
        query: &TapQuery,
    ) -> Result<TapPollResponse, PlatformError> {
        let running = context.engine.workflow(workflow).filter(is_running);
        let running = running.ok_or_else(not_running)?;
        let epoch = running.epoch();
        if query.epoch.is_some_and(|expected| expected != epoch) {
            let message = format!("the workflow was restarted on node `{}`", context.name);
            return Err(conflict(message));
        }
        let mut viewers = lock(&self.viewers);
        let viewer = match viewers.get_mut(&query.viewer) {
            Some(viewer) if viewer.epoch == epoch => viewer,
            _ if query.epoch.is_some() => {
                return Err(conflict(
                    "the tap expired because it was not polled for too long",
                ));
            }
            _ => {
                if viewers.len() >= VIEWERS_MAX {
                    return Err(api_error(TapError::TooMany));
                }
                let tap = running.tap(&query.edge, query.contains.as_deref());
                let viewer = TapViewer {
                    epoch,
                    tap: tap.map_err(api_error)?,
                    last_poll: Instant::now(),
                };
                self.spawn_expiry(context, query.viewer.clone());
                viewers.entry(query.viewer.clone()).or_insert(viewer)
            }
        };
        viewer.last_poll = Instant::now();
        let sample = viewer.tap.take();
        drop(viewers);
        let messages = sample.messages.iter().map(|sampled| to_api(epoch, sampled));
        let contains = query.contains.as_deref().unwrap_or_default();
        Ok(TapPollResponse {
            epoch,
            // I10: masked values must not be discoverable through search either.
            messages: messages
                .filter(|tapped| tapped.message.contains(contains))
                .collect(),
            seen: sample.seen,
            dropped: sample.dropped,
        })
    }

    /// Spawns a task that removes a viewer once it stops polling.
    fn spawn_expiry(self: &Arc<Self>, context: &PlatformContext, viewer: String) {
        let (taps, stop) = (Arc::clone(self), context.tasks.cancelled().clone());
        context.tasks.spawn("tap", async move {
            while let Some(deadline) = taps.deadline_or_expire(&viewer) {
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = tokio::time::sleep_until(deadline) => {}
                }
            }
        });
    }

    /// Returns a viewer's expiry time, or removes the viewer if it has passed.
    fn deadline_or_expire(&self, viewer: &str) -> Option<Instant> {
        let mut viewers = lock(&self.viewers);
        let deadline = viewers.get(viewer)?.last_poll + VIEWER_TIMEOUT;
        if deadline > Instant::now() {
            return Some(deadline);
        }
        viewers.remove(viewer);
        None
    }
}

pub(crate) fn is_running(workflow: &Workflow) -> bool {
    match workflow.status().state {
        WorkflowRunState::Probing | WorkflowRunState::Running | WorkflowRunState::Draining => true,
        WorkflowRunState::Stopped | WorkflowRunState::Completed | WorkflowRunState::Failed => false,
    }
}

fn to_api(epoch: u64, sampled: &SampledEdgeMessage) -> TappedMessage {
    TappedMessage {
        seq: sampled.number,
        number: sampled.seq,
        epoch,
        at_ms: u64::try_from(sampled.time_ms).unwrap_or(0),
        message: MessageView::of(&sampled.message).masked(),
        entered: sampled
            .entered
            .as_ref()
            .map(|original| MessageView::of(original).masked()),
    }
}

fn api_error(error: TapError) -> PlatformError {
    let kind = match error {
        TapError::NoEdge => PlatformErrorKind::Missing,
        TapError::Ended | TapError::TooMany => PlatformErrorKind::Conflict,
    };
    PlatformError::new(kind, error.to_string())
}
