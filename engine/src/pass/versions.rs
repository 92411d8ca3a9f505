//! The versions of a workflow's graph: a backlog is evaluated under the one that accepted it.

use std::sync::Arc;

use super::reauthenticating::ReauthenticatingLookups;
use crate::{
    document::SinkPlan,
    graph::Graph,
    tally::{Counts, EdgeCount, NodeCount, Tally},
};

/// A graph, with what this run has counted under it.
pub(crate) struct Version {
    /// The first message that was accepted under it.
    from: u64,
    pub(crate) graph: Arc<Graph>,
    /// Whether its messages may have to wait for answers from elsewhere.
    pub(crate) asks: bool,
    pub(crate) tally: Tally,
}

/// All versions that a run may need.
#[derive(Clone)]
pub(crate) struct Versions(Arc<[Arc<Version>]>);

impl Versions {
    /// Takes versions in ascending order of their first number.
    pub(crate) fn new(versions: Vec<(u64, Arc<Graph>)>) -> Self {
        let version = |(from, graph): (u64, Arc<Graph>)| {
            let tally = Tally::of(&graph);
            let asks = graph.asks();
            Arc::new(Version {
                from,
                graph,
                asks,
                tally,
            })
        };
        Self(versions.into_iter().map(version).collect())
    }

    /// Tells nodes that look something up who can be asked.
    pub(crate) fn connect(&self, asked: &[SinkPlan]) {
        let asked = asked.iter().map(|plan| SinkPlan {
            factory: Arc::new(ReauthenticatingLookups(plan.factory.clone())),
            ..plan.clone()
        });
        let asked: Vec<_> = asked.collect();
        for version in &*self.0 {
            version.graph.connect(&asked);
        }
    }

    /// Returns the version under which a message was accepted.
    pub(crate) fn of(&self, seq: u64) -> Option<&Arc<Version>> {
        let after = self.0.partition_point(|version| version.from <= seq);
        self.0.get(after.saturating_sub(1))
    }

    /// Returns whether more is done with some message than to lead it to sinks.
    pub(super) fn may_take_long(&self) -> bool {
        let mut versions = self.0.iter();
        versions.any(|version| version.graph.may_take_long())
    }

    /// Returns whether any version does work that belongs on a compute thread.
    pub(super) fn computes(&self) -> bool {
        self.0.iter().any(|version| version.graph.computes())
    }

    /// Returns the version under which messages are accepted now.
    pub(crate) fn present(&self) -> Option<&Arc<Version>> {
        self.0.last()
    }

    /// Returns what was counted at the nodes and edges of the present version, messages of older ones included.
    pub(crate) fn counts(&self) -> Counts {
        let Some(present) = self.present() else {
            return Counts::default();
        };
        let node = |id| NodeCount {
            id,
            ..NodeCount::default()
        };
        let nodes = present.graph.nodes().iter();
        let edges = present.graph.edges().iter();
        let mut counts = Counts {
            nodes: nodes.map(|info| node(info.id.clone())).collect(),
            edges: edges
                .map(|id| EdgeCount {
                    id: id.clone(),
                    passed: 0,
                })
                .collect(),
        };
        for version in &*self.0 {
            version.tally.add_to(&version.graph, &mut counts);
        }
        counts
    }
}
