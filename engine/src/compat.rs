//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

mod methods;

#[doc(hidden)]
pub use crate::{
    AcknowledgmentLevel as Level, BrowseFilter as Wanted, BrowsePage as Found,
    BufferBacklog as Backlog, BufferedMessage as Buffered, ConnectorCatalog as Catalog,
    DeadLetterCorrection as Correction, DeadLetterOrigin as Origin, DeadLetterQueue as DeadLetters,
    DeadLetterState as Fate, DrainOutcome as Drained, DryRunOutput as Output, DryRunStep as Step,
    DryRunTrace as Trace, EngineMetrics as Metrics, FencedBufferOutcome as SetAside,
    GraphCounts as Counts, ImportOutcome as Imported, ImportRemark as Remark,
    ImportRemarkKind as RemarkKind, LiveTap as Tap, MessagePreview as Glimpse, MessageSpan as Span,
    OngoingError as Trouble, OwnerFenced as Overtaken, PositionReplica as Replica,
    ResendRequest as Again, SampledEdgeMessage as Seen, SpanRecorder as Spans,
    StepCount as NodeCount, StepDocument as NodeDocument, StepTypeInfo as NodeTypeInfo,
    TapSample as Sample, TaskGroup as Tasks, ValidatedWorkflow as Checked,
    WorkflowOutcome as Ended, WorkflowOwnership as Ownership, WorkflowRunState as State,
    WorkflowRunStatus as Status, WorkflowTestResults as Tests, WorkflowTotals as Totals,
    decode_buffered_message as buffered, has_local_state as remembers_here,
};
