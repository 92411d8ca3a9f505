//! Everything that exists only for programs written against released versions: former names of
//! public items, hidden from the documentation. New code does not use this module.

#[doc(hidden)]
pub use crate::{
    AcknowledgmentLevel as Level, DeadLetterQueue as DeadLetters, DrainOutcome as Drained,
    EngineMetrics as Metrics, ReadOutcome as Read, RecordOutcome as Outcome,
    RunningEngine as Running, SinkWriteResult as Written, WorkflowOutcome as Ended,
    WorkflowRunState as State, WorkflowRunStatus as Status,
};
