//! Says which of a sink's messages must stay in order, for delivery, parking and replay (I4).

use hermod_sdk::{Message, Operation, SinkFactory, SinkOrdering, fingerprint};
use serde_json::Value;

use super::{DECODE, ExecutionPlan, LaneKey, LaneRoute, SafetyChecks, SinkPlan};

/// The types of steps that leave a message's fields as they are.
const READ_ONLY_STEPS: [&str; 8] = [
    "condition",
    "filter",
    "log",
    "route",
    "sample",
    "sink",
    "source",
    "validate",
];

#[derive(Clone)]
pub(crate) struct OrderingKey {
    pub(crate) lanes: LaneKey,
    lanes_fingerprint: u64,
    /// What the target itself identifies a document by.
    target: SinkOrdering,
    /// Whether the target is a service, rather than a store.
    is_service: bool,
    checks: SafetyChecks,
}

impl ExecutionPlan {
    /// Returns a fingerprint of the settings and steps that may give messages their ordering key, or 0
    /// if there are none. What a script does cannot be known, so if one step names the key field,
    /// every step that changes messages counts.
    pub(crate) fn key_fingerprint(&self) -> u64 {
        let shard_key = self
            .sink_options
            .values()
            .filter_map(|options| Some(&options.lanes.as_ref()?.key))
            .find(|key| **key != LaneKey::Unordered);
        let (field, settings) = match shard_key {
            Some(LaneKey::Payload(name) | LaneKey::Metadata(name)) => (name.as_str(), 0),
            Some(LaneKey::Id) => ("id", 0),
            _ => ("key", self.options.key_settings),
        };
        let first_word = words(field).next().unwrap_or(field);

        let mut configs: Vec<_> = self
            .graph
            .nodes
            .iter()
            .filter(|step| !READ_ONLY_STEPS.contains(&step.kind.as_str()))
            .map(|step| Value::from(step.config.clone()))
            .collect();
        if !configs.iter().any(|config| mentions(config, first_word)) {
            configs.clear();
        }
        // A decoder makes fields without naming them.
        if matches!(shard_key, Some(LaneKey::Payload(_))) {
            configs.extend(
                self.graph
                    .nodes
                    .iter()
                    .filter_map(|step| step.config.get(DECODE).cloned()),
            );
        }

        configs.iter_mut().for_each(Value::sort_all_objects);
        configs
            .iter()
            .map(|config| fingerprint(config.to_string().as_bytes()))
            .fold(settings, u64::wrapping_add)
    }

    pub(crate) fn ordering_key(&self, sink: &SinkPlan) -> OrderingKey {
        let terms = sink.factory.terms();
        let lanes = self
            .lanes_of(sink)
            .map_or(LaneKey::Total, |lanes| lanes.key);
        OrderingKey {
            lanes_fingerprint: fingerprint(lanes.to_string().as_bytes()),
            lanes,
            target: terms.order,
            is_service: terms.requests.is_some(),
            checks: self.options.checks,
        }
    }
}

impl OrderingKey {
    #[cfg(test)]
    pub(crate) fn of_store(target: SinkOrdering) -> Self {
        Self {
            lanes: LaneKey::Total,
            lanes_fingerprint: 0,
            target,
            is_service: false,
            checks: SafetyChecks::Lenient,
        }
    }

    /// Identifies how keys are computed, given the fingerprint of the settings and steps. Keys of
    /// different definitions cannot be compared.
    pub(crate) fn definition(&self, key_settings: u64) -> u64 {
        match self.lanes {
            LaneKey::Total | LaneKey::Unordered => self.lanes_fingerprint,
            _ => self.lanes_fingerprint ^ key_settings,
        }
    }

    /// Returns whether an event lacks the message key by which others are ordered. The rows of a table
    /// without a key are different: they have nothing to do with those of other tables.
    pub(crate) fn is_missing(&self, message: &Message) -> bool {
        self.checks == SafetyChecks::Strict
            && self.lanes == LaneKey::Key
            && message.key.is_none()
            && message.operation == Operation::Event
    }

    /// Returns the messages that a message is delivered in order with.
    pub(crate) fn route(&self, message: &Message, sink: &dyn SinkFactory) -> LaneRoute {
        match self.lanes.route(message) {
            // A `shard_key` is the user's own answer to what must stay in order.
            LaneRoute::Key(_) if self.lanes == LaneKey::Key && !sink.is_ordered_by_key(message) => {
                LaneRoute::Keyless
            }
            route => route,
        }
    }

    /// Returns what a record of a queue must not share with another of its batch, if the sink can
    /// accept a later record without an earlier one. A store only cares about each document's order.
    pub(crate) fn conflict(&self, message: &Message, queue: u64) -> Option<u64> {
        match (self.target, &message.key) {
            (SinkOrdering::Nothing, _) => None,
            (SinkOrdering::Id, _) => Some(fingerprint(message.id.as_bytes())),
            (_, Some(key)) if !self.is_service => Some(fingerprint(key)),
            _ => Some(queue),
        }
    }

    /// Returns the hash by which later messages wait behind a dead letter, if they must.
    pub(crate) fn replay_queue(&self, message: &Message) -> Option<u64> {
        match self.target {
            SinkOrdering::Key => {}
            SinkOrdering::Id => return Some(fingerprint(message.id.as_bytes())),
            _ => return None,
        }

        let own_key = message.key.as_ref().map(|key| {
            let parts = [
                message.database.as_bytes(),
                message.schema.as_bytes(),
                message.table.as_bytes(),
                key,
            ];
            fingerprint(
                parts
                    .map(|part| fingerprint(part).to_le_bytes())
                    .as_flattened(),
            )
        });
        let shard_key = match self.lanes.route(message) {
            LaneRoute::Key(hash) if !matches!(self.lanes, LaneKey::Key | LaneKey::Id) => Some(hash),
            _ => None,
        };

        // A row or document keeps its own key when its shard key changes, or a delete lacks it.
        if self.is_service && message.operation == Operation::Event {
            shard_key.or(own_key)
        } else {
            own_key.or(shard_key)
        }
    }
}

fn mentions(config: &Value, word: &str) -> bool {
    let is_in = |text: &str| words(text).any(|other| other == word);
    match config {
        Value::String(text) => is_in(text),
        Value::Array(items) => items.iter().any(|item| mentions(item, word)),
        Value::Object(fields) => fields
            .iter()
            .any(|(name, value)| is_in(name) || mentions(value, word)),
        _ => false,
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
}
