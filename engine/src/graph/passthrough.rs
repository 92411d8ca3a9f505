//! Fast path for the most common graph, which sends messages unchanged to one sink or stateful
//! operator.

use hermod_sdk::{Message, TransformOutputs};

use super::{
    CompiledGraph, CompiledStep, GraphObserver, SinkSet, step::StepAction, topology::StepTopology,
};

/// The route through such a graph. Messages take it without being moved from step to step.
pub(super) struct PassthroughRoute {
    edge: usize,
    /// Index of the sink step.
    to: usize,
    sink: usize,
}

impl PassthroughRoute {
    pub(super) fn find(
        steps: &[CompiledStep],
        topology: &[StepTopology],
        sources: &[usize],
    ) -> Option<Self> {
        let [source] = *sources else { return None };
        let [edge] = &topology[source].edges[..] else {
            return None;
        };
        let sink = match (&steps[source].action, &steps[edge.to].action) {
            (StepAction::Source(None), StepAction::Sink(sink, None)) => (*sink)?,
            (StepAction::Source(None), StepAction::Stateful(stateful))
                if !stateful.distinguishes_inputs =>
            {
                stateful.sink?
            }
            _ => return None,
        };

        edge.is_on_branch(TransformOutputs::DEFAULT)
            .then_some(Self {
                edge: edge.index,
                to: edge.to,
                sink,
            })
    }
}

impl CompiledGraph {
    /// Returns the sink that receives this message unchanged, if the graph does nothing else with
    /// it. That sink need not be in `only`.
    pub(crate) fn passthrough_sink(
        &self,
        message: &Message,
        only: SinkSet,
        observer: &mut impl GraphObserver,
    ) -> Option<usize> {
        let passthrough = self
            .passthrough
            .as_ref()
            .filter(|_| self.schema_gate.is_none())?;
        if message.resume_point().is_some() || message.unreadable().is_some() {
            return None;
        }
        observer.on_input(self.sources[0], message);
        observer.on_output(TransformOutputs::DEFAULT, message);
        if only.contains(passthrough.sink) {
            observer.on_edge(passthrough.edge, passthrough.to, message);
            observer.on_input(passthrough.to, message);
        }
        Some(passthrough.sink)
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Text;
    use serde_json::{Value, json};

    use super::super::{EvaluationOutput, GraphTarget};
    use super::*;
    use crate::graph::GraphInput;

    /// Records all observer events in order.
    #[derive(Debug, Default, PartialEq)]
    struct RecordedEvents(Vec<String>);

    impl GraphObserver for RecordedEvents {
        fn on_input(&mut self, step: usize, message: &Message) {
            self.0.push(format!("{} comes to {step}", message.id));
        }

        fn on_error(&mut self, step: usize, _: &str) {
            self.0.push(format!("{step} fails"));
        }

        fn on_output(&mut self, branch: &'static str, message: &Message) {
            self.0.push(format!("{} leaves {branch}", message.id));
        }

        fn on_edge(&mut self, edge: usize, to: usize, message: &Message) {
            self.0.push(format!("{} takes {edge} to {to}", message.id));
        }
    }

    fn graph(sinks: &[Value], edges: &[Value]) -> CompiledGraph {
        let source = json!({"id": "in", "type": "source", "ref_id": "in"});
        let nodes: Vec<&Value> = sinks.iter().chain([&source]).collect();
        let document = serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap();
        let names = ["a", "b", "total"].map(Text::from);
        let compiled = CompiledGraph::compile(&document, GraphTarget::Sinks(&names));
        compiled.unwrap_or_else(|problems| panic!("{problems}"))
    }

    fn sink(id: &str) -> Value {
        json!({"id": id, "type": "sink", "ref_id": id})
    }

    fn edge(to: &str) -> Value {
        json!({"source_id": "in", "target_id": to})
    }

    #[test]
    fn fast_path_matches_general_path_and_its_events() {
        let operator = json!({"id": "total", "type": "count", "config": {"to": "n"}});
        let onward = json!({"source_id": "total", "target_id": "a"});
        let message = Message::new("m", "{}");

        for (graph, target) in [
            (graph(&[sink("a"), sink("b")], &[edge("b")]), 1),
            (graph(&[sink("a"), operator], &[edge("total"), onward]), 2),
        ] {
            for only in [SinkSet::all(3), SinkSet::all(1)] {
                let mut fast = RecordedEvents::default();
                assert_eq!(
                    graph.passthrough_sink(&message, only, &mut fast),
                    Some(target)
                );

                let mut general = RecordedEvents::default();
                let mut out = EvaluationOutput::default();
                graph.enter(
                    GraphInput::raw(message.clone()),
                    only,
                    &mut out,
                    &mut general,
                );
                assert_eq!(fast, general);
                assert_eq!(out.filtered, 0);
                for (sink, messages) in out.by_sink.iter().enumerate() {
                    assert!(messages.iter().eq((sink == target).then_some(&message)));
                }
            }
        }
    }

    #[test]
    fn i13_unreadable_message_becomes_replayable_dead_letter() {
        let (graph, all) = (graph(&[sink("a")], &[edge("a")]), SinkSet::all(1));
        let message = Message::new("m", "{}").with_unreadable("not UTF-8");
        let (mut events, mut out) = (RecordedEvents::default(), EvaluationOutput::default());
        assert_eq!(graph.passthrough_sink(&message, all, &mut events), None);
        graph.enter(GraphInput::raw(message), all, &mut out, &mut events);
        let failure = out.failures.pop().unwrap();
        assert_eq!(failure.reason, "not UTF-8");
        assert!(out.by_sink.iter().all(Vec::is_empty));
        graph.enter(GraphInput::raw(failure.message), all, &mut out, &mut events);
        assert_eq!(out.by_sink[0].len(), 1);
    }

    #[test]
    fn fast_path_is_not_used_when_graph_does_more() {
        let message = Message::new("m", "{}");
        let mut events = RecordedEvents::default();
        let mut passes = |graph: &CompiledGraph, only| {
            graph
                .passthrough_sink(&message, only, &mut events)
                .is_some()
        };
        let mut encoding = sink("a");
        encoding["config"] = json!({"encode": {"format": "json"}});
        let fork = [edge("a"), edge("b")];
        assert!(!passes(
            &graph(&[sink("a"), sink("b")], &fork),
            SinkSet::all(2)
        ));
        assert!(!passes(&graph(&[encoding], &[edge("a")]), SinkSet::all(2)));
        let linear = graph(&[sink("a")], &[edge("a")]);
        assert!(passes(&linear, SinkSet::all(1)));
        assert_eq!(events.0.len(), 4);
    }
}
