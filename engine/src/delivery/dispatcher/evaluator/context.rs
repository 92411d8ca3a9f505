//! What the evaluators of a workflow share.

use std::sync::{Arc, OnceLock};

use hermod_formats::Decoder;
use hermod_sdk::Text;

use crate::{
    buffer::{BufferEntry, progress::DeliveryProgress},
    dead_letter::{DeadLetterQueue, crash_guard::CrashWatch},
    delivery::{
        FlowControl,
        dispatcher::{
            GraphVersion, GraphVersions, Rerouting, TransactionalSources, failures::UnreadableMarks,
        },
    },
    graph::SinkSet,
    observe::{
        activity::StepActivity, metrics::EngineMetrics, status::WorkflowStatusReporter,
        tap::TapRegistry,
    },
    primitives::compute::ComputePool,
    storage::envelope::ReplayTarget,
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
    /// What rehearsals count instead. Nobody reads it, and it is costly to create.
    pub(crate) rehearsal_metrics: Arc<OnceLock<EngineMetrics>>,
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
    /// Returns whether an entry enters the graph as raw input, and for which sinks. Returns `None`
    /// if it bypasses the graph.
    pub(crate) fn route(&self, entry: &BufferEntry, sinks: SinkSet) -> Option<(bool, SinkSet)> {
        match entry.replay.as_ref().map(|replay| &replay.target) {
            Some(ReplayTarget::Sinks(_)) => None,
            Some(ReplayTarget::Graph(names)) => Some((false, self.select_sinks(names, sinks))),
            Some(ReplayTarget::Decoder(names)) => Some((true, self.select_sinks(names, sinks))),
            None => (!self.only_replays).then_some((true, sinks)),
        }
    }

    pub(super) fn select_sinks(&self, names: &[Text], sinks: SinkSet) -> SinkSet {
        sinks.filter(|sink| names.contains(&self.sinks[sink]))
    }

    /// Returns the entry's decoder, if it has one and enters the graph as raw input.
    pub(super) fn decoder<'a>(
        &self,
        entry: &BufferEntry,
        version: &'a GraphVersion,
    ) -> Option<&'a dyn Decoder> {
        let decoder = version.graph.decoder_of(&entry.message)?;
        let (is_raw, _) = self.route(entry, SinkSet::default())?;
        is_raw.then_some(decoder)
    }

    /// Returns those of some sinks that have not settled a message ahead of their cursors.
    pub(crate) fn unsettled(&self, seq: u64, sinks: SinkSet) -> SinkSet {
        sinks.filter(|sink| !self.progress.with_settled(sink, |done| done.contains(seq)))
    }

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
            metrics: self
                .rehearsal_metrics
                .get_or_init(EngineMetrics::new)
                .clone(),
            ..self.out_of_turn()
        }
    }
}
