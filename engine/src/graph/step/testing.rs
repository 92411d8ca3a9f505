//! Test fixtures for stateful operators.

use hermod_sdk::{Message, Text};
use serde_json::{Value, json};

use crate::graph::{
    CompiledGraph, GraphTarget,
    operator::{OperatorSimulator, StatefulStep},
};

/// An operator in a graph with one source and one sink.
pub(super) struct OperatorFixture(StatefulStep);

pub(super) fn message(id: &str, payload: &str) -> Message {
    Message::new(id.to_owned(), payload.to_owned())
}

impl OperatorFixture {
    /// Sets up an operator with the given optional branches connected.
    pub(super) fn new(kind: &str, config: &Value, branches: &[&str]) -> Self {
        let mut edges = vec![json!({"source_id": "in", "target_id": "node"})];
        for branch in branches.iter().chain(&[""]) {
            let mut edge = json!({"source_id": "node", "target_id": format!("out{branch}")});
            if !branch.is_empty() {
                edge["config"] = json!({"label": branch});
            }
            edges.push(edge);
        }
        let sinks = branches
            .iter()
            .chain(&[""])
            .map(|branch| json!({"id": format!("out{branch}"), "type": "sink", "ref_id": "out"}));
        let nodes = [
            json!({"id": "in", "type": "source", "ref_id": "in"}),
            json!({"id": "node", "type": kind, "config": config}),
        ];
        let nodes: Vec<_> = nodes.into_iter().chain(sinks).collect();
        let document = serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap();
        let names = [Text::from("out")];
        let graph = CompiledGraph::compile(&document, GraphTarget::Sinks(&names));
        let graph = graph.unwrap_or_else(|problems| panic!("{problems}"));
        let (_, operator) = graph.stateful_operators().remove(0);
        Self(operator)
    }

    /// Switches a running operator to this fixture's configuration, keeping its state.
    pub(super) fn reconfigure<'a>(&'a self, simulator: &mut OperatorSimulator<'a>) {
        simulator.reconfigure(&self.0);
    }

    pub(super) fn start(&self, now_ms: i64) -> OperatorSimulator<'_> {
        OperatorSimulator::new(&self.0, now_ms)
    }
}
