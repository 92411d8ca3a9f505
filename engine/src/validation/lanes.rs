//! Sink parallelism: the number of lanes, and the key that preserves order across them.

use std::ops::RangeInclusive;

use hermod_sdk::Text;
use serde_json::Value;

use super::graph::DraftGraph;
use crate::{
    graph::ENCODE,
    plan::{
        DocumentSection, LANES_MAX, LaneKey, SinkPlan, ValidationReport,
        extra_settings::{LANES, SHARD_KEY},
        lanes_unsupported_reason,
    },
};

/// Default number of lanes if the workflow has a `shard_key`: enough to hide most of the round-trip
/// latency with few connections.
const LANES_DEFAULT: u64 = 4;

/// Valid number of lanes.
pub(super) const COUNT_RANGE: RangeInclusive<u64> = 1..=(LANES_MAX as u64);

/// Go Hermod's setting for a shard key in the message metadata.
const SHARD_KEY_META: &str = "shard_key_meta";

/// Workflow-level lane settings.
#[derive(Default)]
pub(super) struct ShardingSettings {
    key: Option<(String, LaneKey)>,
    count: Option<u64>,
}

/// Parses the workflow-level lane settings.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> ShardingSettings {
    let key = section.text(SHARD_KEY, report);
    let metadata_key = section.text(SHARD_KEY_META, report);
    if key.is_some() && metadata_key.is_some() {
        let message = format!("conflicts with `{SHARD_KEY}`; set only one of them");
        report.error(section.pointer_to(SHARD_KEY_META), message);
    }
    let metadata_key = metadata_key.map(|name| format!("@metadata.{name}"));
    let text = key.map(str::to_owned).or(metadata_key);
    let key = text.and_then(|text| match LaneKey::parse(&text) {
        Ok(key) => Some((text, key)),
        Err(message) => {
            report.error(section.pointer_to(SHARD_KEY), message);
            None
        }
    });
    ShardingSettings {
        count: section.number(LANES, COUNT_RANGE, report),
        key,
    }
}

impl ShardingSettings {
    /// Stores each sink's lane count in its steps, or reports why the sink cannot have lanes. The
    /// second list maps sink IDs to their JSON pointers.
    pub(super) fn apply(
        &self,
        draft: &mut DraftGraph,
        plans: &[SinkPlan],
        pointers: &[(String, String)],
        report: &mut ValidationReport,
    ) {
        for plan in plans {
            let (mut sink_count, mut is_encoded) = (None, false);
            draft.update_sink_steps(&plan.id, |config| {
                sink_count = config
                    .shift_remove(LANES)
                    .and_then(|sink_count| sink_count.as_u64());
                is_encoded = config.contains_key(ENCODE);
            });
            let default = if self.key.is_some() { LANES_DEFAULT } else { 1 };
            let count = sink_count.or(self.count).unwrap_or(default);
            if count <= 1 {
                continue;
            }
            let mut pointers = pointers.iter();
            let sink_pointer = pointers.find(|(id, _)| **id == *plan.id);
            let pointer = match (sink_pointer, sink_count, self.count) {
                (Some((_, sink_pointer)), Some(_), _) => format!("{sink_pointer}/{LANES}"),
                (_, _, Some(_)) => format!("/workflow/{LANES}"),
                _ => format!("/workflow/{SHARD_KEY}"),
            };
            let Some((text, key)) = &self.key else {
                let message = format!(
                    "multiple lanes require a `{SHARD_KEY}` on the workflow; order is preserved per key value"
                );
                report.error(pointer, message);
                continue;
            };
            if let Some(reason) = ineligible_reason(plan, key, is_encoded) {
                let id: &Text = &plan.id;
                let message = format!(
                    "sink `{id}` cannot have {count} lanes: {reason}; set `{LANES}: 1` next to its `config`"
                );
                report.error(pointer, message);
                continue;
            }
            draft.update_sink_steps(&plan.id, |config| {
                config.insert(LANES.to_owned(), count.into());
                config.insert(SHARD_KEY.to_owned(), Value::from(text.as_str()));
            });
        }
    }
}

fn ineligible_reason(plan: &SinkPlan, key: &LaneKey, is_encoded: bool) -> Option<&'static str> {
    let is_key_unreadable = is_encoded && key.is_in_payload();
    let reason =
        "its payloads are encoded in another format, from which the `shard_key` cannot be read";
    lanes_unsupported_reason(&*plan.factory).or(is_key_unreadable.then_some(reason))
}
