//! Test fixtures for stateful operators.

use hermod_sdk::{Message, SourceBoundedness, Text};
use serde_json::{Value, json};

use crate::graph::{
    CompiledGraph, GraphTarget,
    operator::{OperatorSimulator, StatefulStep},
};

/// An operator in a graph with one source per input and one sink.
pub(super) struct OperatorFixture(StatefulStep);

pub(super) fn message(id: &str, payload: &str) -> Message {
    Message::new(id.to_owned(), payload.to_owned())
}

impl OperatorFixture {
    /// Sets up an operator with the given optional branches connected.
    pub(super) fn new(kind: &str, config: &Value, branches: &[&str]) -> Self {
        let sources = match kind {
            "join" => vec![config["left"].clone(), config["right"].clone()],
            _ => vec![json!("in")],
        };
        let mut edges: Vec<_> = sources
            .iter()
            .map(|id| json!({"source_id": id, "target_id": "node"}))
            .collect();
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
        let nodes: Vec<_> = sources
            .iter()
            .map(|id| json!({"id": id, "type": "source", "ref_id": id}))
            .chain([json!({"id": "node", "type": kind, "config": config})])
            .chain(sinks)
            .collect();
        let document = serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap();
        let names = [Text::from("out")];
        let graph = CompiledGraph::compile(&document, GraphTarget::Sinks(&names));
        let graph = graph.unwrap_or_else(|problems| panic!("{problems}"));
        let (_, operator) = graph.stateful_operators().remove(0);
        Self(operator)
    }

    pub(super) fn with_boundedness(mut self, boundedness: SourceBoundedness) -> Self {
        for input in &mut self.0.inputs {
            input.boundedness = boundedness;
        }
        self
    }

    pub(super) fn with_finished_inputs(mut self) -> Self {
        for input in &mut self.0.inputs {
            input.is_finished = true;
        }
        self
    }

    /// Switches a running operator to this fixture's configuration, keeping its state.
    pub(super) fn reconfigure<'a>(&'a self, simulator: &mut OperatorSimulator<'a>) {
        simulator.reconfigure(&self.0);
    }

    pub(super) fn start(&self, now_ms: i64) -> OperatorSimulator<'_> {
        OperatorSimulator::new(&self.0, now_ms)
    }
}
