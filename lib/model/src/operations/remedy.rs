//! The actions that end a workflow's failures.

use hermod_sdk::GapRemedy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An action that ends a failure. Each needs an Editor, and has a preview of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Remedy {
    /// Starts the source at the present, with a new snapshot of all tables.
    Snapshot,
    /// Lets the source go on behind its gap, and marks any tables as diverged.
    AcceptGap,
    /// Delivers again what a sink's target has lost.
    Heal,
    /// Lets a sink go on without what its target has lost.
    AcceptLoss,
    /// Sends the message that blocks a sink to the dead-letter queue.
    Unblock,
    /// An action of a later release.
    #[serde(other)]
    Other,
}

impl From<GapRemedy> for Remedy {
    fn from(remedy: GapRemedy) -> Self {
        match remedy {
            GapRemedy::Snapshot => Self::Snapshot,
            GapRemedy::Accept => Self::AcceptGap,
        }
    }
}

/// What a user has asked of a failed workflow's source, for its next start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "order", rename_all = "snake_case")]
pub enum SourceOrder {
    /// A snapshot of all tables, while their changes keep streaming.
    Snapshot,
    /// The way out of a gap.
    SkipGap {
        /// The ID of the source that has it.
        source: String,
        /// How that goes on.
        remedy: GapRemedy,
    },
}
