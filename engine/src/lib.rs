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
//!
//! # Source layout
//!
//! Each module uses only those listed before it.
//!
//! | Module | Contents |
//! |---|---|
//! | `primitives` | Time, backoff, tasks, compute threads and panics |
//! | `storage` | The handle to the log, and the names and formats of what it stores |
//! | `plan` | A workflow in the form that the engine runs |
//! | `graph` | The compiled graph, its steps and their evaluation |
//! | `tables` | The state of each table and its copies |
//! | `observe` | Status, metrics, counters, spans and live taps |
//! | `buffer` | Ring, file and remote buffers, sink progress, checkpoints and retention |
//! | `dead_letter` | The dead-letter queue, replay and quarantine |
//! | `ingest` | The source reader and the ingress for pushed messages |
//! | `delivery` | The dispatcher and the sink writers |
//! | `state` | Running stateful operators, and savepoints |
//! | `validation` | From a definition to a plan; dry runs and workflow tests |
//! | `runtime` | The engine, takeover, and the pipeline of each workflow |
//! | `import` | The converter for Go Hermod exports |
//! | `compat` | Former names of public items |

mod buffer;
mod compat;
mod dead_letter;
mod delivery;
mod graph;
mod import;
mod ingest;
mod observe;
mod plan;
mod primitives;
mod runtime;
mod state;
mod storage;
mod tables;
mod validation;

pub use buffer::migration::{MigrationError, MigrationSource, WorkflowManifest};
pub use buffer::orphaned::{BufferBacklog, FencedBufferOutcome};
pub use buffer::ownership::{OwnerFenced, PositionReplica, WorkflowOwnership};
pub use buffer::remote::record::RemoteBufferRecord;
#[doc(hidden)]
pub use compat::*;
pub use dead_letter::DeadLetterChunk;
pub use dead_letter::correction::DeadLetterCorrection;
pub use dead_letter::{
    DeadLetter, DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState, NewerRowPolicy,
};
pub use delivery::OBJECT_SINK_KIND;
pub use graph::{StepTypeInfo, node_types};
pub use hermod_model::operations::MessagePreview;
pub use hermod_model::operations::{
    DivergenceCause, DivergenceRemedy, TableDivergence, TableSchemaChange, TableStatus,
    TableSummary, TableVerification, VerificationVerdict,
};
pub use import::{ImportOutcome, ImportRemark, ImportRemarkKind, import};
pub use ingest::idempotency::{IdempotencyStatus, resend::ResendCheck};
pub use ingest::ingress::{Ingress, SubmitError};
pub use observe::counters::{EdgeCount, GraphCounts, LastError, StepCount};
pub use observe::fault::{Fault, OngoingFault, WorkflowFaults};
pub use observe::flow::{BreakerState, QueueDepth, SinkFlow};
pub use observe::lag::{Bottleneck, BottleneckKind, WorkflowLag};
pub use observe::metrics::EngineMetrics;
pub use observe::operators::OperatorStatus;
pub use observe::spans::{MessageSpan, SpanKind, SpanRecorder};
pub use observe::status::{
    OngoingError, SinkStatus, SourceStatus, WorkflowRunState, WorkflowRunStatus,
};
pub use observe::tap::{LiveTap, SampledEdgeMessage, TapError, TapSample};
pub use plan::{
    AcknowledgmentLevel, BatchPlan, BufferPlan, ConnectorCatalog, DeliveryPlan, EdgeDocument,
    GraphDocument, OnOutage, OnSlowSink, RetryPlan, SinkPlan, SourcePlan, StepDocument,
    ValidatedWorkflow, WorkflowPlan, nearest,
};
pub use primitives::tasks::TaskGroup;
pub use runtime::{
    browse::{BrowseFilter, BrowsePage, BufferedMessage, ResendRequest, browse},
    cluster_log::{ClusterLog, ClusterReleaseError},
    engine::Engine,
    options::EngineOptions,
    pipeline::{DrainOutcome, Workflow, WorkflowOutcome},
    takeover::StartError,
    totals::WorkflowTotals,
};
pub use state::has_local_state;
pub use storage::epoch::ran_before_defaults;
pub use storage::log::LogError;
pub use storage::wire::WireError;
pub use storage::{envelope::ReplayOf, row_records::decode_buffered_message};
pub use tables::decode_table_statuses;
pub use tables::timeline::{TableTimelineEntry, TableTimelineKind};
pub use validation::check;
pub use validation::{DryRunOutput, DryRunStep, DryRunTrace, trace};
pub use validation::{RowSteps, VerificationSchedule};
pub use validation::{TestOutcome, WorkflowTestResults, run_tests};

/// Items that are public only for Hermod's other crates. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::buffer::former_offsets::{FormerOffset, OffsetFinding};
    pub use crate::buffer::orphaned::orphan_scope;
    pub use crate::buffer::ownership::BacklogKeys;
    pub use crate::buffer::tombstone::{WorkflowDeletion, WorkflowTombstone};
    pub use crate::dead_letter::replay_tally::{AutomaticReplay, ReplayTrigger};
    pub use crate::delivery::ServiceEvidence;
    pub use crate::delivery::queue_calls::{
        QueueError, QueueRequest, QueueResponse, ReceiptError, ReceiptUpdate, ReceiveOptions,
        ReceivedMessage, VISIBILITY_MAX,
    };
    pub use crate::graph::transformation_type;
    pub use crate::plan::have_same_key;
    pub use crate::primitives::gates::GatedFormat;
    pub use crate::primitives::limits::EngineLimits;
    pub use crate::runtime::engine::deletion::{
        apply_deletion, begin_incarnation, discard_workflow_data,
    };
    pub use crate::runtime::engine::edits::{
        ProposedEdit, SavedOrders, defer_orders, gap_in, give_orders, give_source_order,
        halt_if_superseded, plan_edit, source_order_followed,
    };
    pub use crate::runtime::engine::erasure::{ErasureTrimmer, WorkflowDefinitions};
    pub use crate::runtime::engine::repeat::{EarlierRuns, RepeatScope, start_over};
    pub use crate::runtime::engine::salvage::{RecordDigest, SurvivingLog, salvage};
    pub use crate::runtime::engine::take_automatic_replays;
    pub use crate::runtime::engine::unreplicated::{being_drained, unreplicated_data};
    pub use crate::runtime::engine::{allow_formats, engine_with_limits, linger_after_failures};
    pub use crate::runtime::outcomes::{run_outcomes, set_run_version, stored_outcomes};
    pub use crate::runtime::pipeline::{
        cutover::{
            CutoverError, advance_sequences, copies_alike, finish_copy, wait_for_cutover,
            wait_for_sources,
        },
        tables::{has_unsaved_marks, is_reading_snapshot},
        targets::{LossDecisionError, decide_target_loss, take_loss_events, target_loss},
    };
    pub use crate::runtime::resend_job::{
        ResendJobError, cancel_resend_job, resend_job, run_resend_job, start_resend_job,
    };
    pub use crate::runtime::takeover::handover::OtherOwners;
    pub use crate::storage::epoch::{DEFAULTS_VERSION, defaults_version};
    pub use crate::tables::losses::{AwaitedOwner, NodeFate};
    pub use crate::tables::{ended::EndedTables, losses::TargetLossEvent};
    pub use crate::validation::connection::{apply_connection, check_connection};
    pub use crate::validation::connector::reads_local_input;
    pub use crate::validation::edition::{Edition, UnknownEdition, defaults::EditionChange};
    pub use crate::validation::queue::{WEAK_SECRET, is_weak_secret};
    pub use crate::validation::short_form::{
        ExpandedWorkflow, NotLinear, PointerMap, expand_connections, expand_despite_errors,
        expand_short_form, is_short_form, to_short_form,
    };
    pub use crate::validation::{document_schema, workflow_schema};
    pub use hermod_model::control::SalvageReport;
    pub use hermod_model::operations::{
        ResendJob, ResendJobRequest, ResendJobState,
        outcome::{DeliveryOutcome, MessageOutcome, SinkOutcome},
    };
}
