//! The losses of each sink's target (I17). They are stored with the tables, so they survive a failover.

use std::ops::Range;

use hermod_model::operations::{TargetLoss, TargetLossState};
use serde::{Deserialize, Serialize};

use crate::primitives::clock;

/// How long the status shows a loss that is healed or accepted.
const SHOWN_MS: u64 = 24 * 60 * 60 * 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct SinkLosses {
    pub(super) latest: Option<LostMessages>,
    /// The open mark of a workflow without tables. A later loss that is healed leaves it in place.
    pub(super) marked: Option<TargetLoss>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) commits: Option<TargetCommits>,
}

/// How far a target has committed each of a workflow's buffers. A buffer checks only its own offset, so
/// this reveals the loss of a former owner's messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TargetCommits {
    /// A fingerprint of the target.
    pub(crate) target: u64,
    pub(crate) stream: String,
    /// The sequence number after the offset of `stream`.
    pub(crate) own: u64,
    /// The sum of that for all other streams.
    pub(crate) others: u64,
    /// Whether the workflow has had another buffer, which may still be delivered.
    pub(crate) has_moved: bool,
}

impl TargetCommits {
    /// Returns whether the same target has gone back in a buffer that is no longer the current one.
    pub(super) fn lacks(&self, earlier: &Self, has_gone_back: bool) -> bool {
        if self.stream == earlier.stream {
            // A former owner that is still delivering has continued beyond what was lost.
            self.others < earlier.others || (has_gone_back && self.others > earlier.others)
        } else {
            self.own + self.others < earlier.own + earlier.others
        }
    }
}

/// A loss, with where its messages are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LostMessages {
    pub(crate) stream: String,
    pub(crate) seqs: Range<u64>,
    pub(crate) loss: TargetLoss,
}

/// A node that has yet to finish with a former buffer of a workflow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedOwner {
    /// Its ID in the store.
    pub node: u64,
    /// The buffer's name.
    pub stream: String,
    /// Whether it has crashed as the owner, rather than handed the workflow over.
    pub has_crashed: bool,
    /// When a next owner began to wait, in milliseconds since the Unix epoch.
    pub noticed_ms: u64,
}

/// What has become of an awaited node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeFate {
    /// It may still finish.
    Missing,
    /// It has delivered what the buffer had, and reported its commits.
    Finished,
    /// It has been removed or replaced, or its backlog has been declared lost.
    Removed,
}

/// A change in the state of a target's loss, for the timeline.
#[derive(Clone, Debug)]
pub struct TargetLossEvent {
    /// When it happened, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The sink's ID.
    pub sink: String,
    /// The loss in its new state.
    pub loss: TargetLoss,
}

impl SinkLosses {
    pub(super) fn shown(&self) -> Option<TargetLoss> {
        let latest = self.latest.as_ref().map(|latest| latest.loss);
        let age_ms = |loss: &TargetLoss| now_ms().saturating_sub(loss.since_ms);
        latest
            .filter(|loss| {
                matches!(
                    loss.state,
                    TargetLossState::Waiting | TargetLossState::Healing
                )
            })
            .or(self.marked)
            .or(latest.filter(|loss| age_ms(loss) < SHOWN_MS))
    }
}

pub(super) fn now_ms() -> u64 {
    clock::now_ms().cast_unsigned()
}
