//! The workflow version and the sinks under which messages were accepted.

use std::collections::BTreeSet;

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use crate::{
    graph::stateful_kind,
    plan::{ExecutionPlan, GraphDocument},
};

/// One or more consecutive runs of a workflow version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RunRecord {
    /// Sequence number of the first message.
    pub(crate) from: u64,
    pub(crate) version: Option<u64>,
    pub(crate) sinks: Vec<RunSink>,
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
    pub(super) fn new(plan: &ExecutionPlan, from: u64) -> Self {
        let sinks = plan.sinks.iter().map(|sink| RunSink {
            id: sink.id.clone(),
            feeds: stateful_kind(sink.kind).map(|_| sinks_after(&plan.graph, &sink.id)),
        });
        Self {
            from,
            version: None,
            sinks: sinks.collect(),
        }
    }
}

fn sinks_after(graph: &GraphDocument, step: &str) -> Vec<Text> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![step];
    while let Some(step) = pending.pop() {
        for edge in &graph.edges {
            if edge.source_id == step && reached.insert(edge.target_id.as_str()) {
                pending.push(edge.target_id.as_str());
            }
        }
    }

    graph
        .nodes
        .iter()
        .filter(|node| node.kind == "sink" && reached.contains(node.id.as_str()))
        .map(|node| node.ref_id.as_str().into())
        .collect()
}
