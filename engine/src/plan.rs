//! The plan of a workflow: its source, sinks, graph and settings, in the form that the engine runs.
//!
//! The engine runs an [`ExecutionPlan`]. Its public API takes and returns a [`WorkflowPlan`], which
//! [`released`] converts.
//!
//! [`validation`](crate::validation) builds plans from definitions. The reader for one object of a
//! definition ([`DocumentSection`]) and its [`ValidationReport`] are here because steps also use
//! them, to parse their own configuration.

mod execution;
mod feedback;
mod graph;
mod key_settings;
mod lane_key;
mod lanes;
mod options;
mod ordering_key;
mod released;
mod released_keys;
mod report;
mod retry;
mod section;
mod unknown_keys;

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConfigProblem, SinkEntry, SinkFactory, SourceEntry, SourceOpener, Text};
use serde::{Deserialize, Serialize};

pub(crate) use execution::{ExecutionPlan, LookupFactory, LookupSource};
pub(crate) use graph::DECODE;
pub use graph::{EdgeDocument, GraphDocument, StepDocument};
pub use hermod_sdk::nearest;
pub use key_settings::have_same_key;
pub(crate) use key_settings::{
    AcceptedWith, KeySettings, SourceKey, StoredHeaders, UnknownKey, stored_headers,
};
pub(crate) use lane_key::{LaneKey, LaneRoute};
pub(crate) use lanes::{LANES_MAX, LanePlan, lanes_unsupported_reason};
pub(crate) use options::{
    BufferLocation, IdempotencyPlan, RetentionPlan, SafetyChecks, SinkOptions, VerificationPlan,
    WorkflowOptions,
};
pub(crate) use ordering_key::{KEYLESS, OrderingKey};
pub(crate) use released::encoded_option_keys;
pub(crate) use report::ValidationReport;
pub(crate) use section::{
    DocumentSection, UnparsedKeys, check_label, escape, is_empty, rename_key, text_of,
};
pub(crate) use unknown_keys::find_unknown_keys;

/// The connectors available to workflow definitions.
#[derive(Clone, Copy)]
pub struct ConnectorCatalog {
    /// Source types.
    pub sources: &'static [SourceEntry],
    /// Sink types.
    pub sinks: &'static [SinkEntry],
}

/// A validated workflow definition.
pub struct ValidatedWorkflow {
    /// The plan to run.
    pub plan: WorkflowPlan,
    /// Warnings for the user.
    pub warnings: Vec<ConfigProblem>,
}

/// When a message is acknowledged to its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AcknowledgmentLevel {
    /// After every sink has confirmed it or it is durably dead-lettered.
    Delivered,
    /// After it is durable on this node's disk.
    Durable,
}

impl AcknowledgmentLevel {
    /// Returns the name used in workflow definitions.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Delivered => "delivered",
            Self::Durable => "durable",
        }
    }
}

/// The buffer configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BufferPlan {
    /// An in-memory ring. Supports only acknowledgment level `delivered`.
    Ring {
        /// Maximum number of messages.
        messages: usize,
        /// Maximum size in bytes.
        bytes: usize,
    },
    /// A stream in the write-ahead log.
    File {
        /// Maximum backlog size in bytes. If unset, only the log's own limit applies.
        bytes_max: Option<u64>,
    },
}

/// A validated workflow, ready to run.
#[derive(Clone)]
pub struct WorkflowPlan {
    /// Workflow ID. Also names the workflow's streams in the log.
    pub id: Text,
    /// Display name.
    pub name: Text,
    /// Whether a node starts the workflow automatically.
    pub active: bool,
    /// When a message is acknowledged to the source.
    pub acknowledge: AcknowledgmentLevel,
    /// The buffer configuration.
    pub buffer: BufferPlan,
    /// The source to read from.
    pub source: SourcePlan,
    /// The sinks to write to.
    pub sinks: Vec<SinkPlan>,
    /// The steps between the source and the sinks.
    pub graph: GraphDocument,
}

/// A validated source.
// Applications construct this struct and the next two, so a new field would be a breaking change.
// New settings go in `ExecutionPlan`.
#[derive(Clone)]
pub struct SourcePlan {
    /// Source ID.
    pub id: Text,
    /// ID of its step in the graph.
    pub node: Text,
    /// Source type.
    pub kind: &'static str,
    /// Opens the source.
    pub opener: SourceOpener,
    /// Whether the source can be re-read from a position.
    pub rereadable: bool,
}

/// A validated sink.
#[derive(Clone)]
pub struct SinkPlan {
    /// Sink ID.
    pub id: Text,
    /// Sink type.
    pub kind: &'static str,
    /// Opens the sink.
    pub factory: Arc<dyn SinkFactory>,
    /// Delivery settings.
    pub delivery: DeliveryPlan,
}

/// Returns whether a sink keeps the latest state of each row, rather than a log of changes.
pub(crate) fn stores_rows(sink: &dyn SinkFactory) -> bool {
    !sink.terms().appends && sink.repeats() >= hermod_sdk::DeliveryGuarantee::Idempotent
}

/// Returns whether a sink mirrors tables, and must therefore learn of rows that leave a step's branch.
pub(crate) fn follows_row_exits(terms: &hermod_sdk::SinkCapabilities) -> bool {
    terms.replaces_rows || terms.keeps_history || terms.truncates_before_snapshot
}

impl WorkflowPlan {
    /// Returns the push sources.
    pub fn pushed(&self) -> Vec<SourceOpener> {
        let inputs = self.source.push_inputs().into_iter();
        inputs.map(|(_, opener)| opener).collect()
    }
}

impl SourcePlan {
    /// Returns the push sources, each with the step at which its messages enter the graph. `None`
    /// means the default entry point.
    pub(crate) fn push_inputs(&self) -> Vec<(Option<Text>, SourceOpener)> {
        match &self.opener {
            SourceOpener::Push { .. } => vec![(None, self.opener.clone())],
            SourceOpener::Pull(merged) => {
                let pushed = merged.pushed().into_iter();
                pushed.map(|(node, opener)| (Some(node), opener)).collect()
            }
        }
    }
}

/// Delivery settings for a sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryPlan {
    /// Batch limits.
    pub batch: BatchPlan,
    /// Retry policy for failed writes.
    pub retry: RetryPlan,
    /// Behavior during a sink outage.
    pub on_outage: OnOutage,
    /// Behavior when the sink is slower than the others.
    pub on_slow_sink: OnSlowSink,
    /// Whether to preserve order when the sink can accept part of a batch.
    pub ordered: bool,
}

/// Batch limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchPlan {
    /// Maximum number of messages.
    pub messages: usize,
    /// Maximum size in bytes. A single message may exceed it.
    pub bytes: usize,
    /// Maximum time to wait for a batch to fill, in milliseconds. 0 sends whatever is available.
    pub wait_ms: u64,
}

/// Retry policy for failed writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetryPlan {
    /// Number of retries before a rejected message becomes a dead letter.
    pub max_retries: u32,
    /// Initial retry delay, in milliseconds. Doubles with each retry.
    pub interval_ms: u64,
    /// Maximum retry delay, in milliseconds.
    pub interval_ms_max: u64,
}

/// Behavior during a sink outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnOutage {
    /// Messages wait in the buffer indefinitely.
    Wait,
    /// Messages become dead letters after `max_retries`.
    DeadLetter,
}

/// Behavior when a sink is slower than the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnSlowSink {
    /// The sink catches up from the log at its own pace.
    Lag,
    /// The other sinks wait for it.
    Block,
}

impl Default for DeliveryPlan {
    fn default() -> Self {
        Self {
            batch: BatchPlan {
                messages: 500,
                bytes: 1 << 20,
                wait_ms: 0,
            },
            retry: RetryPlan {
                max_retries: RetryPlan::UNSET,
                interval_ms: 100,
                interval_ms_max: 30_000,
            },
            on_outage: OnOutage::Wait,
            on_slow_sink: OnSlowSink::Lag,
            ordered: true,
        }
    }
}

impl BufferPlan {
    /// A file buffer without a size limit of its own.
    pub const FILE: Self = Self::File { bytes_max: None };

    /// A ring buffer with the default limits.
    pub const RING: Self = Self::Ring {
        messages: 1024,
        bytes: 64 << 20,
    };
}

impl RetryPlan {
    /// Returns the initial retry delay.
    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.interval_ms)
    }

    /// Returns the maximum retry delay.
    pub fn interval_max(&self) -> Duration {
        Duration::from_millis(self.interval_ms_max)
    }
}
