//! Hermod's engine: everything between a source and its sinks.
//!
//! Each workflow runs as one pipeline. The *source reader* reads a source (or accepts pushed
//! messages) and appends batches to a *buffer*, either an in-memory ring or a stream in the
//! write-ahead log (WAL). The *dispatcher* evaluates the workflow graph once for all sinks that are
//! caught up. One *sink writer* per sink writes batches in log order, retries failures, and
//! advances its own cursor. A message that cannot be delivered becomes a *dead letter*, which is
//! stored in the same log.
//!
//! This crate does not depend on any connector, the configuration file, HTTP or the metadata store.

mod backoff;
mod browse;
mod buffer;
mod checkpoint;
mod clock;
mod compat;
mod compute;
mod correction;
mod counters;
mod crash_guard;
mod dead_letter;
mod delivery;
mod dispatcher;
mod document;
mod engine;
mod envelope;
mod epoch;
mod graph;
mod import;
mod ingress;
mod keys;
mod log;
mod merged_source;
mod metrics;
mod options;
mod orphaned;
mod oversized;
mod ownership;
mod panics;
mod pipeline;
mod preview;
mod probes;
mod progress;
mod remote_buffer;
mod replay;
mod retention;
mod row_schemas;
mod savepoint;
mod seek;
mod shortage;
mod sink_watermark;
mod source_mailbox;
mod source_position;
mod source_reader;
mod spans;
mod stamp;
mod stateful;
mod status;
mod stop;
mod takeover;
mod tap;
mod tasks;
mod totals;
mod trace;
mod wire;
mod workflow_tests;

pub use browse::{BrowseFilter, BrowsePage, BufferedMessage, ResendRequest, browse};
#[doc(hidden)]
pub use compat::*;
pub use correction::DeadLetterCorrection;
pub use counters::{EdgeCount, GraphCounts, LastError, StepCount};
pub use dead_letter::{
    DeadLetter, DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState,
};
pub use delivery::{BreakerState, OBJECT_SINK_KIND, SinkFlow};
pub use document::{
    AcknowledgmentLevel, BatchPlan, BufferPlan, ConnectorCatalog, DeliveryPlan, EdgeDocument,
    GraphDocument, OnOutage, OnSlowSink, RetryPlan, SinkPlan, SourcePlan, StepDocument,
    ValidatedWorkflow, WorkflowPlan, check, nearest,
};
pub use engine::{DrainOutcome, Engine, Workflow, WorkflowOutcome};
pub use envelope::{ReplayOf, decode_buffered_message};
pub use epoch::ran_before_defaults;
pub use graph::{StepTypeInfo, node_types};
pub use import::{ImportOutcome, ImportRemark, ImportRemarkKind, import};
pub use ingress::{Ingress, SubmitError};
pub use log::LogError;
pub use metrics::EngineMetrics;
pub use options::EngineOptions;
pub use orphaned::{BufferBacklog, FencedBufferOutcome};
pub use ownership::{OwnerFenced, PositionReplica, WorkflowOwnership};
pub use preview::MessagePreview;
pub use spans::{MessageSpan, SpanKind, SpanRecorder};
pub use stateful::has_local_state;
pub use status::{OngoingError, SinkStatus, SourceStatus, WorkflowRunState, WorkflowRunStatus};
pub use takeover::StartError;
pub use tap::{LiveTap, SampledEdgeMessage, TapError, TapSample};
pub use tasks::TaskGroup;
pub use totals::WorkflowTotals;
pub use trace::{DryRunOutput, DryRunStep, DryRunTrace, trace};
pub use wire::WireError;
pub use workflow_tests::{TestOutcome, WorkflowTestResults, run_tests};
