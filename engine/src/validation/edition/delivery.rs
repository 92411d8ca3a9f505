//! The delivery defaults that depend on the edition.

use std::time::Duration;

use hermod_model::document::{ConnectorRef, WorkflowRef};
use serde_json::Value;

use super::{Edition, defaults::EditionChange};
use crate::{primitives::request_pool::REQUESTS_MAX, validation::healing};

/// Long enough to deploy a fix to the service, and short enough that the key's backlog stays small.
const DEAD_LETTER_AFTER: Duration = Duration::from_hours(1);

impl Edition {
    /// Returns the default of a sink's `dead_letter_after`.
    pub(in crate::validation) fn dead_letter_after_ms(self) -> Option<u64> {
        self.delivers_per_key()
            .then_some(DEAD_LETTER_AFTER.as_millis() as u64)
    }

    /// Returns the delivery settings of a workflow's sink that the latest edition would change.
    pub fn delivery_changes(
        self,
        workflow: WorkflowRef<'_>,
        sink: ConnectorRef<'_>,
    ) -> Vec<EditionChange> {
        let is_set = |value: &Value| !value.is_null() && value != "";
        let is_sharded = is_set(workflow.shard_key()) || is_set(workflow.shard_key_meta());
        let is_pooled = sink.kind() == "http";
        let lanes = [sink.lanes(), workflow.lanes()]
            .into_iter()
            .find(|lanes| is_set(lanes));
        let is_serial = lanes.is_some_and(|lanes| *lanes == 1 || *lanes == "1");
        if self.delivers_per_key() || is_serial || !(is_pooled || is_sharded) {
            return Vec::from_iter(healing::edition_change(self, sink));
        }

        let mut changes = Vec::from_iter(healing::edition_change(self, sink));
        let mut add = |key: &str, value: Value, effect: &str| {
            changes.push(EditionChange {
                key: key.to_owned(),
                value,
                effect: Some(effect.to_owned()),
                is_creation_default: false,
            });
        };
        let count = lanes.cloned().unwrap_or(REQUESTS_MAX.into());
        if is_pooled && *sink.ordered() == false {
            add(
                "lanes",
                count,
                "with `ordered: false`, messages are sent concurrently and in any order",
            );
        } else if is_pooled && lanes.is_none() {
            add(
                "lanes",
                count,
                "messages with different keys are sent concurrently, and only each key's order is kept",
            );
        }
        if !is_set(sink.dead_letter_after()) {
            add(
                "dead_letter_after",
                "1h".into(),
                "a message that fails for this long while others succeed becomes a dead letter",
            );
        }
        changes
    }
}
