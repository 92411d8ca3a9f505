//! What saving a version of a workflow does to the messages that it has accepted.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionEffect, BacklogEffect};

/// What a user wants to become of the backlog.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EditRequest {
    /// Whether it gets the new steps.
    pub applies_to_backlog: bool,
    /// Whether the version is an earlier one.
    pub is_rollback: bool,
    /// The orders for the sinks that the version lacks.
    pub sink_orders: Vec<SinkOrder>,
}

/// What becomes of the backlog of a removed sink or stateful step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SinkOrder {
    /// Its ID.
    pub sink: String,
    /// The new sink that takes the backlog over. Without one, it is discarded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
}

/// An order that was saved with a version. Each buffer follows it once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedSinkOrder {
    /// A later order has a higher one.
    pub id: u64,
    /// The version of the workflow.
    pub version: u64,
    /// The order.
    pub order: SinkOrder,
}

/// What saving a version would do.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct EditPlan {
    /// Whether the node with the workflow's buffer has made the plan. Otherwise nothing is known, and
    /// a save is accepted.
    pub checked: bool,
    /// Why the version cannot be saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// What becomes of the sinks that are added, removed or renamed.
    pub effects: Vec<ActionEffect>,
    /// The removed sinks and stateful steps whose messages have to be discarded or handed over.
    pub removed_sinks: Vec<RemovedSink>,
    /// The new sinks, each of which can take over the backlog of a removed one.
    pub added_sinks: Vec<String>,
    /// Absent if no undelivered message has other steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<BacklogEffect>,
}

impl EditPlan {
    /// Returns whether the version adds, removes or renames a sink or stateful step.
    pub fn concerns(&self, sink: &str) -> bool {
        let mut effects = self.effects.iter();
        effects.any(|effect| effect.sink.as_deref() == Some(sink))
    }
}

/// A sink or stateful step that is removed although messages wait for it.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct RemovedSink {
    /// Its ID.
    pub id: String,
    /// How many messages it has.
    pub messages: u64,
}

/// A saved version that does not run, because it could not start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingVersion {
    /// Its number.
    pub version: u64,
    /// Why it could not start.
    pub reason: String,
}
