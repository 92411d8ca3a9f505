//! Dry run of one message through a workflow's graph, evaluated exactly as the dispatcher would.

mod operators;

use std::collections::BTreeMap;

use hermod_model::operations::MessagePreview;
use hermod_sdk::{ConfigProblems, Message, Text};
use serde_json::Value;

use super::{
    keys::TESTS,
    preview::{PreviewGraph, compile_preview},
    workflow_tests::answers,
};
use crate::{
    graph::{EvaluationOutput, GraphInput, GraphObserver, SinkSet, stateful_kind},
    primitives::clock,
};
use operators::OperatorArrival;

/// Maximum number of steps and outputs combined. A graph can visit a step once per copy of the
/// message (I9).
const EVENTS_MAX: usize = 4_000;

/// Maximum payload bytes passed to steps, which is about one second of work (I9).
const WORK_BYTES_MAX: usize = 64 << 20;

/// Maximum bytes of message previews to keep (I9).
const PREVIEW_BYTES_MAX: usize = 8 << 20;

/// The path of a message through a graph.
#[derive(Clone, Debug, Default)]
pub struct DryRunTrace {
    /// Every step invocation, in order.
    pub steps: Vec<DryRunStep>,
    /// IDs of the sinks that the message reached.
    pub sinks: Vec<Text>,
    /// Whether the trace was cut short.
    pub more: bool,
}

/// One invocation of a step.
#[derive(Clone, Debug)]
pub struct DryRunStep {
    /// ID of the step.
    pub node: Text,
    /// Type of the step.
    pub kind: &'static str,
    /// JSON pointer to the step, `/workflow/nodes/…`.
    pub pointer: String,
    /// The input message.
    pub input: MessagePreview,
    /// The emitted messages, once for each edge taken.
    pub outputs: Vec<DryRunOutput>,
    /// Why the step failed on the message.
    pub failure: Option<String>,
}

/// A message emitted by a step.
#[derive(Clone, Debug)]
pub struct DryRunOutput {
    /// The edge that the message takes, or `None` if its path ends here.
    pub edge: Option<Text>,
    /// The branch, if the step has several.
    pub branch: Option<&'static str>,
    /// The message.
    pub message: MessagePreview,
}

/// Validates a message against the workflow's schema and traces it through the `nodes` and `edges`.
/// Sources and sinks need not exist, and steps that do not lead to a sink yet are evaluated too.
/// A stateful step emits what it would if the message were its only input, and a join pairs it
/// with a copy of itself. Nothing is written.
///
/// # Errors
/// Returns all validation errors of the graph, with pointers under `/workflow/…`.
pub fn trace(workflow: &Value, mut message: Message) -> Result<DryRunTrace, ConfigProblems> {
    if message.ingest_time_ms == 0 {
        message.ingest_time_ms = clock::now_ms();
    }
    let preview_graph = compile_preview(workflow)?;
    let mut recorder = DryRunRecorder {
        preview_graph: &preview_graph,
        trace: DryRunTrace::default(),
        current_step: 0,
        arrivals: BTreeMap::new(),
        events: 0,
        work_bytes: 0,
        preview_budget: PREVIEW_BYTES_MAX,
    };
    // Treat all terminal steps as one sink.
    let (sinks, mut out) = (SinkSet::all(1), EvaluationOutput::default());
    let graph = &preview_graph.graph;
    // No lookups are performed; their results come from the workflow's tests.
    let tests = workflow.get(TESTS).and_then(Value::as_array);
    let responses = tests.into_iter().flatten();
    let responses = responses.filter_map(|test| test.get("answers")?.as_object());
    out.lookups = answers::lookup_results(responses, graph);
    graph.enter(GraphInput::decoded(message), sinks, &mut out, &mut recorder);
    recorder.run_operators(sinks, &mut out);
    Ok(DryRunTrace {
        more: recorder.trace.more || out.is_unfinished(),
        ..recorder.trace
    })
}

struct DryRunRecorder<'a> {
    preview_graph: &'a PreviewGraph,
    trace: DryRunTrace,
    /// Index of the step that is currently emitting.
    current_step: usize,
    /// The input of each stateful step, by step index.
    arrivals: BTreeMap<usize, Vec<OperatorArrival>>,
    events: usize,
    work_bytes: usize,
    preview_budget: usize,
}

impl DryRunRecorder<'_> {
    /// Runs the stateful steps in topological order, and traces their output.
    fn run_operators(&mut self, sinks: SinkSet, out: &mut EvaluationOutput) {
        let PreviewGraph {
            graph, document, ..
        } = self.preview_graph;
        for (_, operator) in graph.stateful_operators() {
            let step = graph
                .steps()
                .iter()
                .position(|info| info.id == operator.step_id);
            let traced = self
                .trace
                .steps
                .iter()
                .position(|step| step.node == operator.step_id);
            let (Some(step), Some(traced)) = (step, traced) else {
                continue;
            };

            let arrivals = self.arrivals.remove(&step).unwrap_or_default();
            let emitted = operators::simulate(&operator, &document.nodes[step].config, arrivals)
                .unwrap_or_else(|error| {
                    self.trace.steps[traced].failure = Some(error.reason);
                    Vec::new()
                });
            for message in emitted {
                if !self.should_continue() {
                    self.trace.more = true;
                    return;
                }
                self.current_step = traced;
                graph.enter(GraphInput::decoded(message), sinks, out, self);
            }
        }
    }

    fn preview(&mut self, message: &Message) -> MessagePreview {
        self.events += 1;
        let preview =
            MessagePreview::of(message, MessagePreview::BYTES_MAX.min(self.preview_budget));
        self.preview_budget = self.preview_budget.saturating_sub(preview.message.size());
        preview
    }

    fn add_output(&mut self, edge: Option<Text>, branch: Option<&'static str>, message: &Message) {
        let output = DryRunOutput {
            edge,
            branch,
            message: self.preview(message),
        };
        self.trace.steps[self.current_step].outputs.push(output);
    }
}

impl GraphObserver for DryRunRecorder<'_> {
    fn on_input(&mut self, step: usize, message: &Message) {
        self.work_bytes += message.payload.size();
        let info = &self.preview_graph.graph.steps()[step];
        if stateful_kind(info.kind).is_some() {
            self.arrivals
                .entry(step)
                .or_default()
                .push(OperatorArrival {
                    from: self.trace.steps[self.current_step].node.clone(),
                    message: message.clone(),
                });
        } else if info.sink.is_some() {
            let id = &self.preview_graph.references[step];
            if !id.is_empty() && !self.trace.sinks.contains(id) {
                self.trace.sinks.push(id.clone());
            }
        } else {
            // Only non-sink steps become current, because sinks are visited between the outputs of
            // the preceding step.
            self.current_step = self.trace.steps.len();
        }
        let input = self.preview(message);
        self.trace.steps.push(DryRunStep {
            node: info.id.clone(),
            kind: info.kind,
            pointer: format!(
                "/workflow/nodes/{}",
                self.preview_graph.original_indexes[step]
            ),
            input,
            outputs: Vec::new(),
            failure: None,
        });
    }

    fn on_error(&mut self, _: usize, reason: &str) {
        self.trace.steps[self.current_step].failure = Some(reason.to_owned());
    }

    fn on_output(&mut self, branch: &'static str, message: &Message) {
        self.add_output(None, (!branch.is_empty()).then_some(branch), message);
    }

    fn on_edge(&mut self, edge: usize, _: usize, message: &Message) {
        let edge = Some(self.preview_graph.graph.edges()[edge].clone());
        let Some(last) = self.trace.steps[self.current_step].outputs.last_mut() else {
            return;
        };
        if last.edge.is_none() {
            last.edge = edge;
            return;
        }
        let branch = last.branch;
        self.add_output(edge, branch, message);
    }

    fn should_continue(&self) -> bool {
        self.events < EVENTS_MAX && self.work_bytes < WORK_BYTES_MAX
    }
}
