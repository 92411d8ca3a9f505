//! Versions of a workflow's graph. A backlog is evaluated with the version that was active when it
//! was accepted.

use std::sync::Arc;

use super::reauthenticating::ReauthenticatingLookups;
use crate::{
    buffer::checkpoint::HandoverTerms,
    graph::CompiledGraph,
    observe::counters::{EdgeCount, GraphCounters, GraphCounts, StepCount},
    plan::LookupSource,
};

/// A graph version and its counters for this run.
pub(crate) struct GraphVersion {
    /// Sequence number of the first message accepted under this version.
    pub(crate) from: u64,
    pub(crate) graph: Arc<CompiledGraph>,
    /// Whether evaluation may have to wait for external lookups.
    pub(crate) has_lookups: bool,
    pub(crate) is_reproducible: bool,
    pub(crate) counters: GraphCounters,
}

/// All graph versions that a run may need.
#[derive(Clone)]
pub(crate) struct GraphVersions {
    all: Arc<[Arc<GraphVersion>]>,
    /// The end of the last version whose steps the current ones cannot replace.
    pub(crate) locked_until: u64,
    pub(crate) handover: Option<HandoverTerms>,
}

impl GraphVersions {
    /// Where the versions begin that only the messages of next owners have.
    pub(crate) const NEXT_OWNER: u64 = 1 << 63;

    /// Creates the set from versions in ascending order of their first sequence number.
    pub(crate) fn new(versions: Vec<(u64, Arc<CompiledGraph>)>) -> Self {
        let version = |(from, graph): (u64, Arc<CompiledGraph>)| {
            let counters = GraphCounters::new(&graph);
            let has_lookups = graph.has_lookups();
            Arc::new(GraphVersion {
                from,
                is_reproducible: graph.is_reproducible(),
                graph,
                has_lookups,
                counters,
            })
        };
        Self {
            all: versions.into_iter().map(version).collect(),
            locked_until: 0,
            handover: None,
        }
    }

    /// Returns the same graphs with counters of their own.
    pub(super) fn uncounted(&self) -> Self {
        let graphs = self.all.iter();
        Self::new(graphs.map(|it| (it.from, it.graph.clone())).collect())
    }

    /// Connects lookup steps to their sources.
    pub(crate) fn connect(&self, lookup_sources: &[LookupSource]) {
        let lookup_sources = lookup_sources.iter().map(|plan| LookupSource {
            factory: Arc::new(ReauthenticatingLookups(plan.factory.clone())),
            ..plan.clone()
        });
        let lookup_sources: Vec<_> = lookup_sources.collect();
        for version in &*self.all {
            version.graph.connect(&lookup_sources);
        }
    }

    /// Returns the version under which a message was accepted.
    pub(crate) fn for_seq(&self, seq: u64) -> Option<&Arc<GraphVersion>> {
        self.since(seq).first()
    }

    /// Returns the version under which a message was accepted, and all later ones.
    pub(crate) fn since(&self, seq: u64) -> &[Arc<GraphVersion>] {
        let count = self.all.partition_point(|version| version.from <= seq);
        &self.all[count.saturating_sub(1)..]
    }

    /// Returns whether all messages of this buffer have the key that they would have under any of its versions.
    pub(crate) fn have_same_keys(&self) -> bool {
        (self.handover.as_ref()).is_some_and(|terms| terms.input_keys.is_some())
    }

    /// Returns whether any version does more than route messages to sinks.
    pub(super) fn may_take_long(&self) -> bool {
        let mut versions = self.all.iter();
        versions.any(|version| version.graph.may_take_long())
    }

    /// Returns whether any version does work that belongs on a compute thread.
    pub(super) fn computes(&self) -> bool {
        self.all.iter().any(|version| version.graph.computes())
    }

    /// Returns whether every version sends messages from sources straight to sinks, unread.
    pub(crate) fn are_direct(&self) -> bool {
        let mut steps = self.all.iter().flat_map(|version| version.graph.steps());
        !self.computes() && steps.all(|step| matches!(step.kind, "source" | "sink"))
    }

    /// Returns the version under which new messages are accepted.
    pub(crate) fn current(&self) -> Option<&Arc<GraphVersion>> {
        self.for_seq(Self::NEXT_OWNER - 1)
    }

    /// Returns the counts for the steps and edges of the current version, including messages
    /// evaluated under older versions.
    pub(crate) fn counts(&self) -> GraphCounts {
        let Some(current) = self.current() else {
            return GraphCounts::default();
        };
        let step_count = |id| StepCount {
            id,
            ..StepCount::default()
        };
        let steps = current.graph.steps().iter();
        let edges = current.graph.edges().iter();
        let mut counts = GraphCounts {
            nodes: steps.map(|info| step_count(info.id.clone())).collect(),
            edges: edges
                .map(|id| EdgeCount {
                    id: id.clone(),
                    passed: 0,
                })
                .collect(),
        };
        for version in &*self.all {
            version.counters.add_to(&version.graph, &mut counts);
        }
        counts
    }
}
