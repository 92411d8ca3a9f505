//! The workflow version and the sinks under which messages were accepted.

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use super::upstream::UpstreamSteps;
use crate::{
    graph::{sinks_after, stateful_kind},
    plan::ExecutionPlan,
};

/// One or more consecutive runs of a workflow version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RunRecord {
    /// Sequence number of the first message.
    pub(crate) from: u64,
    pub(crate) version: Option<u64>,
    pub(crate) sinks: Vec<RunSink>,
    /// Empty in all but the latest run.
    #[serde(default, skip_serializing_if = "UpstreamSteps::is_empty")]
    pub(crate) upstream: UpstreamSteps,
}

/// A sink, or a stateful step, which has a cursor like a sink.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunSink {
    pub(crate) id: Text,
    /// For a stateful step, the sinks that its output can reach.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) feeds: Option<Vec<Text>>,
}

impl RunRecord {
    pub(super) fn new(plan: &ExecutionPlan, from: u64, upstream: UpstreamSteps) -> Self {
        let sinks = plan.sinks.iter().map(|sink| RunSink {
            id: sink.id.clone(),
            feeds: stateful_kind(sink.kind).map(|_| {
                let sinks = sinks_after(&plan.graph, &sink.id).into_iter();
                sinks.map(|sink| sink.to_owned().into()).collect()
            }),
        });
        Self {
            from,
            version: None,
            sinks: sinks.collect(),
            upstream,
        }
    }

    /// Returns whether each sink is among `ids`, or follows a stateful step that is.
    pub(crate) fn is_covered_by(&self, ids: &[Text]) -> bool {
        let fed: Vec<_> = self
            .sinks
            .iter()
            .filter(|step| ids.contains(&step.id))
            .flat_map(|step| step.feeds.iter().flatten())
            .collect();
        self.sinks
            .iter()
            .filter(|sink| sink.feeds.is_none())
            .all(|sink| ids.contains(&sink.id) || fed.contains(&&sink.id))
    }
}
