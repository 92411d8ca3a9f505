//! The reference model: predicts which messages each sink receives and which are dead-lettered.

use std::collections::{BTreeSet, VecDeque};

use super::{
    graph::{ErrorPolicy, ModelGraph, ModelStepKind},
    json::ModelJson,
    stateful, stateless,
};

/// A message in flight.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ModelMessage {
    pub(super) id: String,
    pub(super) key: String,
    /// Original payload.
    pub(super) text: String,
    /// Parsed payload, or `None` if it is not JSON.
    pub(super) json: Option<ModelJson>,
    /// Whether a step has rewritten the payload.
    pub(super) is_changed: bool,
    /// Number of times the source had ended before this message.
    pub(super) round: usize,
}

impl ModelMessage {
    /// Returns a copy of the message with a rewritten payload.
    pub(super) fn with_json(&self, json: ModelJson) -> Self {
        Self {
            json: Some(json),
            is_changed: true,
            ..self.clone()
        }
    }

    /// Returns the payload that a sink receives.
    pub(super) fn payload(&self) -> String {
        match &self.json {
            Some(json) if self.is_changed => json.to_string(),
            _ => self.text.clone(),
        }
    }
}

/// A message that has reached a terminal step: a sink or a stateful operator.
#[derive(Clone, Debug)]
pub(super) struct ExpectedArrival {
    pub(super) message: ModelMessage,
    /// Step that the message came from.
    pub(super) from: usize,
    /// Input that the message derives from: the source or stateful operator that emitted it, and
    /// its index in that output.
    pub(super) origin: (usize, usize),
}

/// A message that is expected to be dead-lettered.
#[derive(Clone, Debug)]
pub(super) struct ExpectedDeadLetter {
    pub(super) message: ModelMessage,
    /// Terminal step that the message would have reached.
    pub(super) terminal: usize,
}

/// Predicted outcome of a run, by terminal step.
#[derive(Debug, Default)]
pub(super) struct ExpectedOutput {
    pub(super) arrivals: Vec<Vec<ExpectedArrival>>,
    pub(super) dead_letters: Vec<ExpectedDeadLetter>,
    /// Messages awaiting approval, each with the step after which it resumes.
    pub(super) awaiting_approval: Vec<(usize, ModelMessage)>,
}

impl ExpectedOutput {
    /// Creates an empty prediction for a graph.
    pub(super) fn new(graph: &ModelGraph) -> Self {
        Self {
            arrivals: vec![Vec::new(); graph.nodes.len()],
            dead_letters: Vec::new(),
            awaiting_approval: Vec::new(),
        }
    }
}

impl ModelGraph {
    /// Returns the terminal steps that are reachable from a step.
    fn reachable_terminals(&self, step: usize) -> BTreeSet<usize> {
        if self.nodes[step].kind.is_terminal() {
            return BTreeSet::from([step]);
        }
        let edges = self.edges.iter().filter(|edge| edge.from == step);
        edges
            .flat_map(|edge| self.reachable_terminals(edge.to))
            .collect()
    }

    /// Returns whether any path leads from one step to another.
    pub(super) fn leads_to(&self, from: usize, to: usize) -> bool {
        let mut edges = self.edges.iter().filter(|edge| edge.from == from);
        edges.any(|edge| edge.to == to || self.leads_to(edge.to, to))
    }

    /// Propagates a message from one of a step's output branches.
    pub(super) fn propagate(
        &self,
        (step, branch): (usize, &str),
        message: &ModelMessage,
        origin: (usize, usize),
        expected: &mut ExpectedOutput,
    ) {
        let mut queue = VecDeque::from([(step, branch.to_owned(), message.clone())]);
        let mut failed = BTreeSet::new();
        while let Some((from, branch, current)) = queue.pop_front() {
            let edges = self.edges.iter();
            let mut next_steps = Vec::new();
            for edge in edges.filter(|edge| edge.from == from && edge.branch == branch) {
                if self.nodes[edge.to].kind.is_terminal() {
                    let message = current.clone();
                    expected.arrivals[edge.to].push(ExpectedArrival {
                        message,
                        from,
                        origin,
                    });
                } else {
                    next_steps.push(edge.to);
                }
            }
            for step in next_steps {
                if matches!(self.nodes[step].kind, ModelStepKind::Approve) {
                    let dead_letter = |terminal| ExpectedDeadLetter {
                        message: current.clone(),
                        terminal,
                    };
                    expected
                        .dead_letters
                        .extend(self.reachable_terminals(step).into_iter().map(dead_letter));
                    expected.awaiting_approval.push((step, current.clone()));
                    continue;
                }
                match stateless::apply(&self.nodes[step].kind, &current) {
                    Some(outputs) => {
                        let outputs = outputs
                            .into_iter()
                            .map(|(branch, message)| (step, branch.to_owned(), message));
                        queue.extend(outputs);
                    }
                    None if self.has_branch(step, "error") => {
                        queue.push_back((step, "error".to_owned(), current.clone()));
                    }
                    None => match self.nodes[step].on_error {
                        ErrorPolicy::Fail => failed.extend(self.reachable_terminals(step)),
                        ErrorPolicy::Continue => {
                            queue.push_back((step, String::new(), current.clone()));
                        }
                        ErrorPolicy::Drop => {}
                    },
                }
            }
        }
        // A single dead letter covers all outputs of a message that a sink missed.
        let dead_letters = failed.into_iter().map(|terminal| ExpectedDeadLetter {
            message: message.clone(),
            terminal,
        });
        expected.dead_letters.extend(dead_letters);
    }

    fn has_branch(&self, step: usize, branch: &str) -> bool {
        let mut edges = self.edges.iter();
        edges.any(|edge| edge.from == step && edge.branch == branch)
    }

    /// Predicts the outcome for all messages of a source that has ended. Each message is paired
    /// with the graph under which it was ingested.
    pub(super) fn predict<'a>(
        &self,
        messages: impl Iterator<Item = (&'a ModelMessage, &'a Self)>,
    ) -> ExpectedOutput {
        let mut expected = ExpectedOutput::new(self);
        for (step, (message, graph)) in messages.enumerate() {
            graph.propagate((0, ""), message, (0, step), &mut expected);
        }
        for (step, node) in self.nodes.iter().enumerate() {
            if !node.kind.is_stateful() {
                continue;
            }
            let inputs = std::mem::take(&mut expected.arrivals[step]);
            let (outputs, rejected) = stateful::run(&node.kind, &node.id, inputs);
            for (index, (branch, message)) in outputs.into_iter().enumerate() {
                if branch == "late" && !self.has_branch(step, branch) {
                    expected.dead_letters.push(ExpectedDeadLetter {
                        message,
                        terminal: step,
                    });
                } else {
                    self.propagate((step, branch), &message, (step, index), &mut expected);
                }
            }
            let rejected = rejected.into_iter().map(|message| ExpectedDeadLetter {
                message,
                terminal: step,
            });
            expected.dead_letters.extend(rejected);
        }
        expected
    }

    /// Returns the index and ID of every sink.
    pub(super) fn sinks(&self) -> impl Iterator<Item = (usize, &str)> {
        let nodes = self.nodes.iter().enumerate();
        let sinks = nodes.filter(|(_, node)| matches!(node.kind, ModelStepKind::Sink));
        sinks.map(|(index, node)| (index, &*node.id))
    }
}
