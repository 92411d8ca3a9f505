//! The fingerprint of a workflow's keys as release 0.5.0 stored it.

use hermod_sdk::fingerprint;
use serde_json::Value;

use super::{DECODE, ExecutionPlan, LaneKey};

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

impl ExecutionPlan {
    /// It covers the source's settings and, if one step names the key field, all that change messages.
    pub(crate) fn released_key_fingerprint(&self) -> u64 {
        let shard_key = self
            .sink_options
            .values()
            .filter_map(|options| Some(&options.lanes.as_ref()?.key))
            .find(|key| **key != LaneKey::Unordered);
        let (field, settings) = match shard_key {
            Some(LaneKey::Payload(name) | LaneKey::Metadata(name)) => (name.as_str(), 0),
            Some(LaneKey::Id) => ("id", 0),
            _ => ("key", self.options.key_settings.fingerprint),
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
