//! Sink parallelism: the number of lanes, and the key that preserves order across them.

use std::ops::RangeInclusive;

use super::{connector::DeclaredConnector, edition::Edition};
use crate::plan::{
    DocumentSection, LANES_MAX, LaneKey, LanePlan, SinkPlan, ValidationReport,
    lanes_unsupported_reason,
};
use crate::primitives::request_pool::REQUESTS_MAX;

const LANES: &str = "lanes";
const SHARD_KEY: &str = "shard_key";

/// Default number of lanes if the workflow has a `shard_key`: enough to hide most of the round-trip
/// latency with few connections.
const LANES_DEFAULT: u64 = 4;

/// Valid number of lanes. Only an adaptive pool may have more than [`LANES_MAX`].
pub(super) const COUNT_RANGE: RangeInclusive<u64> = 1..=(REQUESTS_MAX as u64);

/// Go Hermod's setting for a shard key in the message metadata.
const SHARD_KEY_META: &str = "shard_key_meta";

/// Workflow-level lane settings.
#[derive(Default)]
pub(super) struct ShardingSettings {
    key: Option<LaneKey>,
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
        let message = format!("conflicts with `{SHARD_KEY}`. Set only one of them");
        report.error(section.pointer_to(SHARD_KEY_META), message);
    }
    let metadata_key = metadata_key.map(|name| format!("@metadata.{name}"));
    let text = key.map(str::to_owned).or(metadata_key);
    let key = text.and_then(|text| match LaneKey::parse(&text) {
        Ok(key) => Some(key),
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
    /// Returns a sink's lanes if it has more than one, or reports why it cannot have them.
    pub(super) fn lanes_of(
        &self,
        sink: &DeclaredConnector<SinkPlan>,
        edition: Edition,
        report: &mut ValidationReport,
    ) -> Option<LanePlan> {
        let plan = sink.plan.as_ref()?;
        let is_queue = plan.factory.queue().is_some();
        let is_pooled =
            is_queue || (edition.delivers_per_key() && plan.factory.terms().requests.is_some());
        let (key, default) = match &self.key {
            _ if is_pooled && !plan.delivery.ordered => {
                (Some(LaneKey::Unordered), REQUESTS_MAX as u64)
            }
            key if is_pooled => (key.clone().or(Some(LaneKey::Key)), REQUESTS_MAX as u64),
            Some(key) => (Some(key.clone()), LANES_DEFAULT),
            None => (None, 1),
        };
        let count = sink
            .settings
            .lanes
            .or(self.count.filter(|_| !is_queue))
            .unwrap_or(default);
        if count <= 1 {
            return None;
        }

        let pointer = match (sink.settings.lanes, self.count) {
            (Some(_), _) => format!("{}/{LANES}", sink.pointer),
            (None, Some(_)) => format!("/workflow/{LANES}"),
            (None, None) => format!("/workflow/{SHARD_KEY}"),
        };
        if count > LANES_MAX as u64 && !is_pooled {
            let message = format!(
                "must be between 1 and {LANES_MAX}, except for an `http` sink since edition 2"
            );
            report.error(pointer, message);
            return None;
        }
        let Some(key) = &key else {
            let message = format!(
                "multiple lanes require a `{SHARD_KEY}` on the workflow; order is preserved per key value"
            );
            report.error(pointer, message);
            return None;
        };
        if let Some(reason) = ineligible_reason(plan, key, !sink.settings.format.is_empty()) {
            let id = &sink.id;
            let message = format!(
                "sink `{id}` cannot have {count} lanes: {reason}. Set `{LANES}: 1` next to its `config`"
            );
            report.error(pointer, message);
            return None;
        }

        Some(LanePlan {
            count: count as usize,
            key: key.clone(),
        })
    }
}

fn ineligible_reason(plan: &SinkPlan, key: &LaneKey, is_encoded: bool) -> Option<&'static str> {
    let is_key_unreadable = is_encoded && key.is_in_payload();
    let reason =
        "its payloads are encoded in another format, from which the `shard_key` cannot be read";
    lanes_unsupported_reason(&*plan.factory).or(is_key_unreadable.then_some(reason))
}
