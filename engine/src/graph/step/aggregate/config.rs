//! Configuration of the `aggregate` step.

use hermod_sdk::{ConfigProblems, ConnectorConfig};
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::accumulator::{AggregateFunction, AggregationSpec};

/// Maximum number of windows that one message can belong to (I9).
const WINDOWS_MAX: u64 = 1_000;

/// Configuration for the `aggregate` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(in crate::graph::step) struct AggregateConfig {
    /// Paths of the fields to group by. If unset, all messages form one group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) by: Vec<String>,
    /// The aggregations to compute for each group.
    #[schemars(length(min = 1, max = 100))]
    pub(super) compute: Vec<AggregationSpec>,
    /// The window length. For example, `1m` creates one window per minute, aligned to the start of
    /// the minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) size: Option<u64>,
    /// The interval between window starts. Defaults to `size` (tumbling windows). A shorter
    /// interval creates sliding windows, so that a message belongs to several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) step: Option<u64>,
    /// Shifts the start of every window. Windows are counted from January 1, 1970, a Thursday, so
    /// `size: 7d` with `offset: 4d` creates weeks that start on Monday.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) offset: Option<u64>,
    /// The inactivity gap for session windows, used instead of `size`. A group's window ends when
    /// it receives no message for this long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) gap: Option<u64>,
    /// Path of the field that holds the event time. If unset, the event time from the source is
    /// used, or else the ingest time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) time: Option<String>,
    /// The time zone that windows are aligned to, such as `Europe/Berlin`. It also applies to event
    /// times without an offset. Defaults to UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) time_zone: Option<String>,
    /// Allowed lateness: how long a window stays open after its end for out-of-order events.
    /// Defaults to 10 seconds or, for a source that is read once, to the end of that source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) wait: Option<u64>,
    /// How long the input may be idle before the system clock closes windows. With `0s`, windows
    /// stay open until a later message arrives.
    #[serde(default = "default_idle")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    pub(super) idle: u64,
}

fn default_idle() -> u64 {
    30_000
}

impl ConnectorConfig for AggregateConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        match (self.size, self.gap) {
            (None, None) => problems.add(
                "/size",
                "is missing. Set it to a window length such as `1m`, or set `gap`",
            ),
            (Some(_), Some(_)) => {
                problems.add(
                    "/gap",
                    "cannot be combined with `size`. Set only one of them",
                );
            }
            _ => {}
        }
        if let (Some(size), Some(step)) = (self.size, self.step)
            && size / step > WINDOWS_MAX
        {
            problems.add(
                "/step",
                format!(
                    "is too small: each message would belong to more than {WINDOWS_MAX} windows"
                ),
            );
        }
        if self.gap.is_some() && self.offset.is_some() {
            problems.add("/offset", "has no effect on session windows. Remove it");
        }
        if let Some(name) = &self.time_zone
            && TimeZone::get(name).is_err()
        {
            problems.add(
                "/time_zone",
                "is not a time zone name such as `Europe/Berlin`",
            );
        }
        for (index, aggregation) in self.compute.iter().enumerate() {
            if aggregation.field.is_none() && aggregation.function != AggregateFunction::Count {
                problems.add(format!("/compute/{index}/field"), "is missing");
            }
        }
    }

    fn example() -> Value {
        json!({
            "by": ["country"],
            "size": "1m",
            "compute": [
                {"function": "count", "to": "orders"},
                {"function": "sum", "field": "total", "to": "total"}]
        })
    }
}
