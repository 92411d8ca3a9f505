//! The options of a workflow and of its sinks.

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use super::{KeySettings, LanePlan, StoredHeaders};

/// Options that apply to a whole workflow.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(crate) struct WorkflowOptions {
    pub(crate) buffer_location: BufferLocation,
    /// The sink that receives a copy of each open dead letter.
    pub(crate) dead_letter_sink: Option<Text>,
    /// Whether open dead letters are replayed at each start, before the source is read.
    pub(crate) prioritizes_dead_letters: bool,
    /// Whether a message that is too large for the log stops the workflow, instead of becoming a
    /// dead letter.
    pub(crate) stops_at_oversized: bool,
    /// Whether a source that can be read again is acknowledged from the cluster buffer by default.
    pub(crate) replicates_source: bool,
    /// Whether a failing key holds up as few others as possible, as in edition 3.
    pub(crate) isolates_keys: bool,
    pub(crate) key_settings: KeySettings,
    /// The headers that the sources store with each message, in edition 3.
    pub(crate) stored_headers: StoredHeaders,
    /// How many tables have a status, if not the default.
    pub(crate) max_tables: Option<usize>,
    pub(crate) checks: SafetyChecks,
    pub(crate) retention: Option<RetentionPlan>,
    pub(crate) idempotency: IdempotencyPlan,
    pub(crate) verification: Option<VerificationPlan>,
}

impl WorkflowOptions {
    /// Returns whether dead letters are replayed automatically after an outage.
    pub(crate) fn replays_automatically(&self) -> bool {
        self.prioritizes_dead_letters || self.dead_letter_sink.is_some()
    }
}

/// What happens to a condition that lacks the old row, and to a write that might start a loop.
/// Strict checks also order an event without a key against all others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SafetyChecks {
    /// They go ahead, with a warning.
    #[default]
    Lenient,
    /// They fail.
    Strict,
}

/// Where a workflow's buffer is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum BufferLocation {
    /// On the node that runs the workflow.
    #[default]
    Local,
    /// Replicated across the nodes of the cluster.
    Cluster,
    /// On the NATS or Kafka server of a sink.
    Remote { sink: Text, replicas: Option<u8> },
}

impl BufferLocation {
    /// Returns the ID of the sink whose server hosts the buffer.
    pub(crate) fn remote_sink(&self) -> Option<&str> {
        match self {
            Self::Remote { sink, .. } => Some(sink),
            Self::Local | Self::Cluster => None,
        }
    }

    pub(crate) fn is_remote(&self) -> bool {
        self.remote_sink().is_some()
    }

    /// Returns whether the buffer survives the loss of the node that runs the workflow.
    pub(crate) fn is_replicated(&self) -> bool {
        *self != Self::Local
    }
}

/// How long messages stay in the log after every sink has received them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RetentionPlan {
    /// Retention period, in milliseconds.
    #[serde(rename = "for_ms")]
    pub(crate) duration_ms: u64,
    /// Maximum retained size, in bytes.
    pub(crate) bytes: u64,
}

impl RetentionPlan {
    /// Defaults for whichever limit is not set.
    pub(crate) const DEFAULT: Self = Self {
        duration_ms: 86_400_000,
        bytes: 1 << 30,
    };
}

/// How long, and for how many requests, a workflow recognizes repeated push requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct IdempotencyPlan {
    pub(crate) enabled: bool,
    /// How long a key is kept, in milliseconds.
    pub(crate) window_ms: u64,
    /// Number of keys beyond which the oldest are evicted.
    pub(crate) max_keys: u64,
    /// Path of the body field that holds the key.
    pub(crate) id_field: Option<String>,
}

impl Default for IdempotencyPlan {
    fn default() -> Self {
        Self {
            enabled: true,
            window_ms: 86_400_000,
            max_keys: 10_000_000,
            id_field: None,
        }
    }
}

/// When and how a workflow's tables are verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VerificationPlan {
    /// A cron expression.
    pub(crate) schedule: String,
    /// The IANA name of the schedule's time zone.
    pub(crate) timezone: String,
    pub(crate) repair: bool,
    pub(crate) rows_per_second: u64,
}

/// Options of one sink, in addition to its [`DeliveryPlan`](super::DeliveryPlan).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SinkOptions {
    /// Whether the sink skips table-level events that it cannot apply. Otherwise the workflow stops,
    /// because the target would diverge from the source.
    pub(crate) ignores_table_events: bool,
    /// Maximum number of messages per second.
    pub(crate) rate_limit: Option<u64>,
    /// Set if the sink has more than one lane.
    pub(crate) lanes: Option<LanePlan>,
    /// How long a message may fail while others succeed. Without it, there is no limit.
    pub(crate) dead_letter_after_ms: Option<u64>,
    /// Set if the sink heals a target that has gone back: how old a loss may be for that to need no decision.
    pub(crate) heal_within_ms: Option<u64>,
}
