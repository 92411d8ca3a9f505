//! The graph that most workflows have: it leads messages to one sink, as they are.

use hermod_sdk::{Message, Outputs};

use super::{Graph, Node, SinkSet, Witness, node::Action, structure::Place};

/// The way through such a graph. Messages take it without being moved from node to node.
pub(super) struct Pipe {
    edge: usize,
    /// The node of the sink.
    to: usize,
    sink: usize,
}

impl Pipe {
    pub(super) fn find(nodes: &[Node], places: &[Place], sources: &[usize]) -> Option<Self> {
        let [source] = *sources else { return None };
        let [edge] = &places[source].edges[..] else {
            return None;
        };
        match (&nodes[source].action, &nodes[edge.to].action) {
            (Action::Source(None), Action::Sink(Some(sink), None))
                if edge.is_along(Outputs::DEFAULT) =>
            {
                Some(Self {
                    edge: edge.at,
                    to: edge.to,
                    sink: *sink,
                })
            }
            _ => None,
        }
    }
}

impl Graph {
    /// Returns the sink that gets this very message, if the graph does nothing but lead there.
    pub(crate) fn pass(
        &self,
        message: &Message,
        only: SinkSet,
        witness: &mut impl Witness,
    ) -> Option<usize> {
        let pipe = self.pipe.as_ref().filter(|_| self.gate.is_none())?;
        if !only.contains(pipe.sink) || message.outlet().is_some() || message.unreadable().is_some()
        {
            return None;
        }
        witness.comes(self.sources[0], message);
        witness.leaves(Outputs::DEFAULT, message);
        witness.takes(pipe.edge, pipe.to, message);
        witness.comes(pipe.to, message);
        Some(pipe.sink)
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Text;
    use serde_json::{Value, json};

    use super::super::{Evaluated, Goal};
    use super::*;

    /// All that a witness is told, in its order.
    #[derive(Debug, Default, PartialEq)]
    struct Told(Vec<String>);

    impl Witness for Told {
        fn comes(&mut self, node: usize, message: &Message) {
            self.0.push(format!("{} comes to {node}", message.id));
        }

        fn fails(&mut self, node: usize, _: &str) {
            self.0.push(format!("{node} fails"));
        }

        fn leaves(&mut self, branch: &'static str, message: &Message) {
            self.0.push(format!("{} leaves {branch}", message.id));
        }

        fn takes(&mut self, edge: usize, to: usize, message: &Message) {
            self.0.push(format!("{} takes {edge} to {to}", message.id));
        }
    }

    fn graph(sinks: &[Value], edges: &[Value]) -> Graph {
        let source = json!({"id": "in", "type": "source", "ref_id": "in"});
        let nodes: Vec<&Value> = sinks.iter().chain([&source]).collect();
        let document = serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap();
        let names = ["a", "b"].map(Text::from);
        let compiled = Graph::compile(&document, Goal::Sinks(&names));
        compiled.unwrap_or_else(|problems| panic!("{problems}"))
    }

    fn sink(id: &str) -> Value {
        json!({"id": id, "type": "sink", "ref_id": id})
    }

    fn edge(to: &str) -> Value {
        json!({"source_id": "in", "target_id": to})
    }

    #[test]
    fn the_short_way_leads_where_the_long_one_does_and_is_told_the_same() {
        let graph = graph(&[sink("a"), sink("b")], &[edge("b")]);
        let (message, all) = (Message::new("m", "{}"), SinkSet::all(2));
        let (mut short, mut long) = (Told::default(), Told::default());
        assert_eq!(graph.pass(&message, all, &mut short), Some(1));
        let mut out = Evaluated::default();
        graph.enter((message.clone(), true), all, &mut out, &mut long);
        assert_eq!((&out.to[0], &out.to[1]), (&vec![], &vec![message]));
        assert_eq!(short, long);
    }

    #[test]
    fn i13_an_unreadable_message_is_a_dead_letter_that_can_be_replayed() {
        let (graph, all) = (graph(&[sink("a")], &[edge("a")]), SinkSet::all(1));
        let message = Message::new("m", "{}").with_unreadable("not UTF-8");
        let (mut told, mut out) = (Told::default(), Evaluated::default());
        assert_eq!(graph.pass(&message, all, &mut told), None);
        graph.enter((message, true), all, &mut out, &mut told);
        let letter = out.failures.pop().unwrap();
        assert_eq!(letter.reason, "not UTF-8");
        assert!(out.to.iter().all(Vec::is_empty));
        graph.enter((letter.message, true), all, &mut out, &mut told);
        assert_eq!(out.to[0].len(), 1);
    }

    #[test]
    fn where_more_is_to_do_there_is_no_short_way() {
        let message = Message::new("m", "{}");
        let mut told = Told::default();
        let mut passes = |graph: &Graph, only| graph.pass(&message, only, &mut told).is_some();
        let mut encoding = sink("a");
        encoding["config"] = json!({"encode": {"format": "json"}});
        let fork = [edge("a"), edge("b")];
        assert!(!passes(
            &graph(&[sink("a"), sink("b")], &fork),
            SinkSet::all(2)
        ));
        assert!(!passes(&graph(&[encoding], &[edge("a")]), SinkSet::all(2)));
        // Who asks for another sink gets nothing by it.
        let straight = graph(&[sink("a")], &[edge("a")]);
        assert!(!passes(&straight, SinkSet::default()));
        assert!(passes(&straight, SinkSet::all(1)));
        assert_eq!(told.0.len(), 4);
    }
}
