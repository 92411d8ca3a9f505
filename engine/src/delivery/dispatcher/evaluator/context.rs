//! What the evaluators of a workflow share.

use std::sync::Arc;

use hermod_sdk::Text;

use crate::{
    buffer::progress::DeliveryProgress,
    dead_letter::{DeadLetterQueue, crash_guard::CrashWatch},
    delivery::{
        FlowControl,
        dispatcher::{
            GraphVersion, GraphVersions, Rerouting, TransactionalSources, failures::UnreadableMarks,
        },
    },
    observe::{
        activity::StepActivity, metrics::EngineMetrics, status::WorkflowStatusReporter,
        tap::TapRegistry,
    },
    primitives::compute::ComputePool,
};

#[derive(Clone)]
pub(crate) struct EvaluatorContext {
    pub(crate) versions: GraphVersions,
    /// Whether to skip everything except replayed dead letters, because the source still has the
    /// other messages.
    pub(crate) only_replays: bool,
    /// Whether the output goes to the sinks' writers.
    pub(crate) is_in_turn: bool,
    /// Whether an operator can make a dead letter of a message that waits at a step.
    pub(crate) may_evict: bool,
    pub(crate) rerouting: Arc<Rerouting>,
    pub(crate) transactions: TransactionalSources,
    pub(crate) sinks: Arc<[Text]>,
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    pub(crate) workflow: Text,
    pub(crate) source: Text,
    pub(crate) activity: StepActivity,
    pub(crate) flows: Arc<[Arc<FlowControl>]>,
    pub(crate) taps: Arc<TapRegistry>,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) compute: Arc<ComputePool>,
    pub(crate) crash_watch: Option<CrashWatch>,
    pub(crate) unreadable_marks: Arc<tokio::sync::Mutex<UnreadableMarks>>,
}

impl EvaluatorContext {
    /// Returns a context for evaluating messages again, whatever the cursors have settled.
    pub(crate) fn out_of_turn(&self) -> Self {
        Self {
            progress: Arc::new(DeliveryProgress::new(&vec![0; self.sinks.len()], None)),
            is_in_turn: false,
            taps: Arc::default(),
            crash_watch: None,
            unreadable_marks: Arc::default(),
            ..self.clone()
        }
    }

    /// Returns a context that shows what another version would make of messages.
    pub(crate) fn as_if(&self, version: &GraphVersion) -> Self {
        Self {
            may_evict: false,
            ..self.with_versions(&GraphVersions::new(vec![(0, version.graph.clone())]))
        }
    }

    /// The same for several versions. Nothing is counted.
    pub(crate) fn with_versions(&self, versions: &GraphVersions) -> Self {
        Self {
            versions: versions.uncounted(),
            metrics: EngineMetrics::new(),
            ..self.out_of_turn()
        }
    }
}
