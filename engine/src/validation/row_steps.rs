//! Applies the steps between a source and a sink to rows, outside a running workflow, to find out
//! what a copy should contain.

use std::collections::HashSet;

use hermod_sdk::{Message, StepOutput, Text};
use serde_json::Value;

use crate::{
    graph::{
        CompiledGraph, ENCODE, EvaluationOutput, GraphInput, GraphTarget, SCHEMA, SinkSet,
        Unobserved, stateful_kind,
    },
    plan::{DECODE, EdgeDocument, GraphDocument, StepDocument, WorkflowPlan},
};

/// The stateless steps between one source and one sink. Nothing is written, logged or looked up.
pub struct RowSteps {
    graph: CompiledGraph,
    source_step: Text,
    output: EvaluationOutput,
    is_passthrough: bool,
    looked_up: Vec<String>,
    volatile_reads: usize,
}

impl RowSteps {
    /// Compiles the steps from the step `source_step` to the sink with the ID `sink`. Returns
    /// `None` if no path connects them.
    ///
    /// # Errors
    /// Says which step makes the sink's rows depend on more than the source's rows.
    pub fn new(plan: &WorkflowPlan, source_step: &str, sink: &str) -> Result<Option<Self>, String> {
        let path = steps_between(&plan.graph, source_step, sink);
        if path.is_empty() {
            return Ok(None);
        }
        let mut document = plan.graph.clone();
        let mut looked_up = Vec::new();
        let mut is_passthrough = !document
            .nodes
            .iter()
            .any(|step| step.kind == "source" && step.config.contains_key(SCHEMA));
        for step in &path {
            let (id, kind) = (&step.id, step.kind.as_str());
            match kind {
                "source" | "sink" => {
                    let has_format = |key: &&str| step.config.contains_key(*key);
                    is_passthrough &= ![DECODE, ENCODE].iter().any(has_format);
                }
                "log" => bypass(&mut document, id),
                "lookup" => {
                    looked_up.push(looked_up_field(&plan.graph, step)?);
                    bypass(&mut document, id);
                }
                _ if stateful_kind(kind).is_some() || matches!(kind, "approve" | "sample") => {
                    return Err(format!(
                        "the output of step `{id}` (`{kind}`) cannot be derived from a single row"
                    ));
                }
                _ => is_passthrough = false,
            }
        }

        let sinks = [Text::from(sink)];
        let graph = CompiledGraph::compile(&document, GraphTarget::Sinks(&sinks))
            .map_err(|problems| format!("cannot compile the steps: {problems}"))?;
        let volatile_reads = path.iter().map(|step| graph.volatile_reads(&step.id)).sum();
        Ok(Some(Self {
            graph,
            source_step: source_step.into(),
            output: EvaluationOutput::default(),
            is_passthrough,
            looked_up,
            volatile_reads,
        }))
    }

    /// Returns whether every row reaches the sink unchanged, except for the looked-up fields.
    pub fn is_passthrough(&self) -> bool {
        self.is_passthrough
    }

    /// Returns the top-level fields that lookups write, which [`apply`](Self::apply) leaves alone.
    pub fn looked_up_fields(&self) -> &[String] {
        &self.looked_up
    }

    /// Returns the number of places at which the compiled steps read the clock.
    pub fn volatile_reads(&self) -> usize {
        self.volatile_reads
    }

    /// Returns the messages that the sink receives for a message, or `None` if a step fails on it.
    pub fn apply(&mut self, mut message: Message) -> Option<Vec<Message>> {
        message.set_resume_point(Some(StepOutput::new(self.source_step.clone(), "")));
        self.output.clear();
        let input = GraphInput::raw(message);
        self.graph
            .enter(input, SinkSet::all(1), &mut self.output, &mut Unobserved);
        let messages = self.output.by_sink.first_mut().map(std::mem::take);
        self.output
            .failures
            .is_empty()
            .then(|| messages.unwrap_or_default())
    }
}

/// Returns the steps that lie on a path from a source step to a sink, including both.
fn steps_between<'a>(graph: &'a GraphDocument, source: &str, sink: &str) -> Vec<&'a StepDocument> {
    let steps = || graph.nodes.iter();
    let starts = steps().filter(|step| step.id == source);
    let downstream = reachable(graph, starts, |edge| (&edge.source_id, &edge.target_id));
    let ends = steps().filter(|step| step.kind == "sink" && step.ref_id == sink);
    let upstream = reachable(graph, ends, |edge| (&edge.target_id, &edge.source_id));
    let is_between =
        |step: &&StepDocument| downstream.contains(&step.id) && upstream.contains(&step.id);
    steps().filter(is_between).collect()
}

/// Returns the IDs of the steps that edges lead to from `starts`, in the given direction.
fn reachable<'a>(
    graph: &'a GraphDocument,
    starts: impl Iterator<Item = &'a StepDocument>,
    direction: fn(&EdgeDocument) -> (&String, &String),
) -> HashSet<&'a String> {
    let mut pending: Vec<&String> = starts.map(|step| &step.id).collect();
    let mut reached = HashSet::new();
    while let Some(step) = pending.pop() {
        if reached.insert(step) {
            let edges = graph.edges.iter().map(direction);
            pending.extend(edges.filter(|(from, _)| *from == step).map(|(_, to)| to));
        }
    }
    reached
}

/// Returns the top-level field that a lookup writes, provided that no step can depend on it.
fn looked_up_field(graph: &GraphDocument, lookup: &StepDocument) -> Result<String, String> {
    let ignores_result = |edge: &EdgeDocument| {
        let next = graph.nodes.iter().find(|step| step.id == edge.target_id);
        let is_harmless = |step: &StepDocument| matches!(&*step.kind, "sink" | "lookup");
        edge.branch().is_empty() && next.is_some_and(is_harmless)
    };
    let mut edges = graph
        .edges
        .iter()
        .filter(|edge| edge.source_id == lookup.id);
    let path = lookup.config.get("to").and_then(Value::as_str);
    let mut names = path.unwrap_or_default().split(['.', '/', '[']);
    match names.find(|name| !name.is_empty()) {
        Some(field) if edges.all(ignores_result) => Ok(field.trim_matches('"').to_owned()),
        _ => Err(format!(
            "later steps or branches depend on the result of lookup `{}`, which may have changed \
             since a row was written",
            lookup.id
        )),
    }
}

/// Connects the inputs of a step directly to the steps on its default branch, and removes it.
fn bypass(graph: &mut GraphDocument, step: &str) {
    graph.nodes.retain(|node| node.id != step);
    let outputs = graph.edges.extract_if(.., |edge| edge.source_id == step);
    let outputs: Vec<_> = outputs.filter(|edge| edge.branch().is_empty()).collect();
    let inputs = graph.edges.extract_if(.., |edge| edge.target_id == step);
    let inputs: Vec<_> = inputs.collect();
    for input in &inputs {
        graph
            .edges
            .extend(outputs.iter().map(|output| EdgeDocument {
                id: String::new(),
                target_id: output.target_id.clone(),
                ..input.clone()
            }));
    }
}
