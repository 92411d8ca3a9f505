//! Configuration of the `join` step.

use hermod_sdk::ConnectorConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The join type, which determines what happens to unmatched messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Kind")]
pub(super) enum JoinKind {
    /// Drop unmatched messages.
    #[default]
    Inner,
    /// Emit unmatched messages from the left side.
    Left,
    /// Emit unmatched messages from both sides.
    Outer,
}

/// Configuration for the `join` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(in crate::graph::step) struct JoinConfig {
    /// ID of the upstream step that provides the left side.
    #[schemars(length(min = 1))]
    pub(super) left: String,
    /// ID of the upstream step that provides the right side.
    #[schemars(length(min = 1))]
    pub(super) right: String,
    /// Paths of the fields to join on.
    #[schemars(length(min = 1))]
    pub(super) on: Vec<String>,
    /// Paths of the join fields on the right side, in the same order, if they differ from `on`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) right_on: Vec<String>,
    /// Path in the left payload at which the right payload is inserted.
    #[schemars(length(min = 1))]
    pub(super) to: String,
    /// The maximum difference in event time between two joined messages.
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) within: u64,
    /// The join type. `inner` drops unmatched messages, `left` emits those from the left side, and
    /// `outer` emits those from both sides.
    #[serde(default)]
    pub(super) kind: JoinKind,
    /// Path of the field that holds the event time. If unset, the event time from the source is
    /// used, or else the ingest time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) time: Option<String>,
    /// Allowed lateness: how much longer to wait for matches that arrive out of order.
    /// Defaults to 10 seconds or, for a source that is read once, to the end of that source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) wait: Option<u64>,
    /// How long the input may be idle before time advances with the system clock. A side that is
    /// idle for this long no longer holds back the join.
    #[serde(default = "default_idle")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) idle: u64,
}

fn default_idle() -> u64 {
    30_000
}

impl ConnectorConfig for JoinConfig {
    fn check(&self, problems: &mut hermod_sdk::ConfigProblems) {
        if self.left == self.right {
            problems.add("/right", "must differ from `left`");
        }
        if !self.right_on.is_empty() && self.right_on.len() != self.on.len() {
            let message = format!(
                "has {} paths, but `on` has {}",
                self.right_on.len(),
                self.on.len()
            );
            problems.add("/right_on", message);
        }
    }

    fn example() -> Value {
        json!({
            "left": "orders", "right": "payments",
            "on": ["order_id"], "to": "payment", "within": "1h", "kind": "left"
        })
    }
}
