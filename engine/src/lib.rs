//! Hermod's engine: everything between a source and its sinks.
//!
//! One workflow is one pipeline: *intake* reads a source (or takes pushed messages) and puts batches into
//! a *buffer* (a ring in memory, or a stream of the data log), the *pass* evaluates the workflow's graph
//! once for all sinks that keep up, and one *delivery* per sink writes batches in log order, retries, and
//! moves its own cursor. What cannot be delivered becomes a *dead letter*, a record of the same log.
//!
//! What this crate is not: it knows no connector, no configuration file, no HTTP and no metadata store.

mod backoff;
mod browse;
mod buffer;
mod checkpoint;
mod clock;
mod closed;
mod compute;
mod correction;
mod crash_guard;
mod dead_letter;
mod delivery;
mod desk;
mod document;
mod engine;
mod envelope;
mod epoch;
mod glimpse;
mod graph;
mod import;
mod ingress;
mod intake;
mod journal;
mod keep;
mod keys;
mod log;
mod memory;
mod metrics;
mod options;
mod oversized;
mod ownership;
mod panics;
mod pass;
mod pipeline;
mod probes;
mod progress;
mod redrive;
mod savepoint;
mod seek;
mod several;
mod shapes;
mod shortage;
mod source_position;
mod spans;
mod stamp;
mod status;
mod stop;
mod stranded;
mod tally;
mod tap;
mod tasks;
mod tenure;
mod totals;
mod trace;
mod trial;
mod wire;

pub use browse::{Again, Buffered, Found, Wanted, browse};
pub use correction::Correction;
pub use dead_letter::{DeadLetter, DeadLetterError, DeadLetters, Fate, Origin};
pub use delivery::{BreakerState, OBJECT_SINK_KIND, SinkFlow};
pub use document::{
    BatchPlan, BufferPlan, Catalog, Checked, DeliveryPlan, EdgeDocument, GraphDocument, Level,
    NodeDocument, OnOutage, OnSlowSink, RetryPlan, SinkPlan, SourcePlan, WorkflowPlan, check,
    nearest,
};
pub use engine::{Drained, Ended, Engine, Workflow};
pub use envelope::{ReplayOf, buffered};
pub use epoch::ran_before_defaults;
pub use glimpse::Glimpse;
pub use graph::{NodeTypeInfo, node_types};
pub use import::{Imported, Remark, RemarkKind, import};
pub use ingress::{Ingress, SubmitError};
pub use log::LogError;
pub use memory::remembers_here;
pub use metrics::Metrics;
pub use options::EngineOptions;
pub use ownership::{Overtaken, Ownership, Replica};
pub use spans::{Span, SpanKind, Spans};
pub use status::{SinkStatus, SourceStatus, State, Status, Trouble};
pub use stranded::{Backlog, SetAside};
pub use tally::{Counts, EdgeCount, LastError, NodeCount};
pub use tap::{Sample, Seen, Tap, TapError};
pub use tasks::Tasks;
pub use tenure::StartError;
pub use totals::Totals;
pub use trace::{Output, Step, Trace, trace};
pub use trial::{TestOutcome, Tests, run_tests};
pub use wire::WireError;
