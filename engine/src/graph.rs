//! The compiled workflow graph, which determines the sinks a message reaches and how it is
//! transformed.

mod branch;
mod evaluation;
mod images;
mod lookups;
mod matcher;
mod numeral;
pub(crate) mod operator;
mod passthrough;
mod predicate;
mod schema_gate;
mod script;
mod sink_set;
mod step;
mod timestamp;
mod topology;

use std::{collections::HashSet, sync::Arc};

use hermod_formats::{Decoder, Encoder};
use hermod_sdk::{ConfigProblem, ConfigProblems, Message, Text};

use crate::plan::{
    EdgeDocument, GraphDocument, SinkPlan, StepDocument, ValidationReport, extra_settings::SCHEMA,
};
use branch::ERROR;
use operator::StatefulStep;
use passthrough::PassthroughRoute;
use schema_gate::SchemaGate;
use step::{CompiledStep, StepAction};
use topology::{CompiledEdge, StepTopology};

pub(crate) use evaluation::{
    EvaluationOutput, FailureCause, GraphInput, GraphObserver, StepFailure,
};
pub(crate) use lookups::LookupResults;
pub(crate) use schema_gate::{STOP_REASON, SchemaDriftPolicy};
pub(crate) use sink_set::SinkSet;
pub(crate) use step::{
    DECODE, ENCODE, GO_FUNCTIONS, LookupStep, UNFINISHED, lookup_query, stateful_kind,
};
pub use step::{StepTypeInfo, node_types};
pub(crate) use timestamp::parse_timestamp;

/// A step's identity, for metrics and display.
#[derive(Clone, Debug)]
pub(crate) struct StepInfo {
    /// Step ID.
    pub(crate) id: Text,
    /// Step type.
    pub(crate) kind: &'static str,
    /// Plan index of the sink that the step refers to.
    pub(crate) sink: Option<usize>,
}

/// Defines where a path must lead for messages to take it.
#[derive(Clone, Copy)]
pub(crate) enum GraphTarget<'a> {
    /// To one of these sinks. Steps for other sinks are dead ends.
    Sinks(&'a [Text]),
    /// Anywhere: every terminal step counts as one implicit sink.
    Anywhere,
}

impl GraphTarget<'_> {
    /// Returns the index of the sink that a `sink` step refers to.
    fn sink(self, id: &str) -> Option<usize> {
        match self {
            Self::Sinks(sinks) => sinks.iter().position(|sink| **sink == *id),
            Self::Anywhere => Some(0),
        }
    }

    /// Returns the implicit sink of a non-sink step without outgoing edges, if there is one.
    fn implicit_sink(self, edges: &[CompiledEdge]) -> Option<usize> {
        (matches!(self, Self::Anywhere) && edges.is_empty()).then_some(0)
    }
}

/// A compiled graph. Immutable and shared by all evaluators.
pub(crate) struct CompiledGraph {
    infos: Vec<StepInfo>,
    edges: Vec<Text>,
    steps: Vec<CompiledStep>,
    topology: Vec<StepTopology>,
    /// Entry steps. Messages enter at the first one by default.
    sources: Vec<usize>,
    /// Sinks downstream of a step that can fail. The original message must be kept for them.
    fallible: SinkSet,
    /// The schema that messages are validated against on entry.
    gate: Option<Arc<SchemaGate>>,
    /// The only path through the graph, if it is linear.
    pipe: Option<PassthroughRoute>,
}

impl CompiledGraph {
    /// Compiles a graph.
    ///
    /// Rejects only graphs that cannot be evaluated, so that a stored graph under which a backlog
    /// was accepted keeps compiling.
    ///
    /// # Errors
    /// Returns all problems at once, with pointers relative to the workflow: `/nodes/…`,
    /// `/edges/…`.
    pub(crate) fn compile(
        document: &GraphDocument,
        goal: GraphTarget<'_>,
    ) -> Result<Self, ConfigProblems> {
        let mut report = ValidationReport::default();
        let graph = compile(document, goal, &mut report);
        match graph {
            Some(graph) if report.problems.is_empty() => Ok(graph),
            _ => Err(report.problems),
        }
    }

    /// Adopts the schema of another version. A backlog is validated against the current schema, so
    /// that fixing the schema also unblocks messages that are already buffered.
    pub(crate) fn adopt_schema(&mut self, other: &Self) {
        self.gate.clone_from(&other.gate);
    }

    /// Returns the steps in definition order.
    pub(crate) fn steps(&self) -> &[StepInfo] {
        &self.infos
    }

    /// Returns the edge IDs in definition order. An edge without an ID is named after its
    /// endpoints.
    pub(crate) fn edges(&self) -> &[Text] {
        &self.edges
    }

    /// Returns the decoder for a message at its entry point.
    pub(crate) fn decoder_of(&self, message: &Message) -> Option<&dyn Decoder> {
        match self.entry_point(message) {
            Some((at, None)) => self.decoder_at(at),
            _ => None,
        }
    }

    /// Returns whether a step needs the message's original payload parsed as JSON.
    pub(crate) fn reads_json(&self, message: &Message) -> bool {
        let entry = self.entry_point(message);
        entry
            .is_some_and(|(at, _)| self.topology[at].reads_payload && self.decoder_at(at).is_none())
    }

    fn decoder_at(&self, source: usize) -> Option<&dyn Decoder> {
        match &self.steps[source].action {
            StepAction::Source(decoder) => decoder.as_deref(),
            _ => None,
        }
    }

    /// Returns the stateful operators in topological order, with their indexes among the sinks.
    pub(crate) fn stateful_operators(&self) -> Vec<(usize, StatefulStep)> {
        let order = topology::topological_order(&self.topology)
            .unwrap_or_default()
            .into_iter();
        let operators = order.filter_map(|at| {
            let StepAction::Stateful(memory) = &self.steps[at].action else {
                return None;
            };
            let branches = self.topology[at]
                .edges
                .iter()
                .map(|edge| edge.branch.into());
            let operator = StatefulStep {
                node: self.infos[at].id.clone(),
                kind: self.infos[at].kind,
                logic: memory.operator.clone(),
                output_labels: branches.collect(),
            };
            Some((memory.sink?, operator))
        });
        operators.collect()
    }

    /// Returns the encoders of the given sinks.
    pub(crate) fn encoders(&self, only: SinkSet) -> impl Iterator<Item = &dyn Encoder> {
        self.steps
            .iter()
            .filter_map(move |node| match &node.action {
                StepAction::Sink(Some(sink), encoder) if only.contains(*sink) => encoder.as_deref(),
                _ => None,
            })
    }

    /// Returns whether the graph has lookup steps, which may make messages wait.
    pub(crate) fn has_lookups(&self) -> bool {
        self.steps
            .iter()
            .any(|node| matches!(node.action, StepAction::Lookup(_)))
    }

    /// Returns the step at an index if it is a lookup.
    pub(crate) fn lookup(&self, node: usize) -> Option<&LookupStep> {
        match &self.steps.get(node)?.action {
            StepAction::Lookup(lookup) => Some(lookup),
            _ => None,
        }
    }

    /// Connects lookup steps to their sources. No connection is opened yet.
    pub(crate) fn connect(&self, lookup_sources: &[SinkPlan]) {
        for node in 0..self.steps.len() {
            if let Some(lookup) = self.lookup(node) {
                lookup.connect(lookup_sources);
            }
        }
    }

    /// Returns whether the graph does more than route messages to sinks.
    pub(crate) fn may_take_long(&self) -> bool {
        !self.fallible.is_empty()
    }

    /// Returns whether any step, decoder, encoder or schema processes messages.
    pub(crate) fn computes(&self) -> bool {
        let decodes = |source: &usize| self.decoder_at(*source).is_some();
        self.may_take_long() || self.gate.is_some() || self.sources.iter().any(decodes)
    }

    /// Returns whether messages enter at a step.
    pub(crate) fn is_source(&self, node: usize) -> bool {
        self.sources.contains(&node)
    }

    /// Returns the sinks downstream of a step.
    pub(crate) fn downstream_sinks(&self, node: usize) -> SinkSet {
        self.topology
            .get(node)
            .map_or_else(SinkSet::default, |links| links.downstream)
    }

    /// Returns whether each step is reachable.
    pub(crate) fn reachable(&self) -> Vec<bool> {
        topology::reachable(&self.topology, &self.sources)
    }
}

fn compile(
    document: &GraphDocument,
    goal: GraphTarget<'_>,
    report: &mut ValidationReport,
) -> Option<CompiledGraph> {
    if let GraphTarget::Sinks(sinks) = goal
        && sinks.len() > SinkSet::MAX
    {
        let message = format!(
            "the workflow has {} sinks, but the maximum is {}",
            sinks.len(),
            SinkSet::MAX
        );
        report.error("/nodes", message);
    }
    topology::check_size(document, report);
    if !report.problems.is_empty() {
        return None;
    }
    let nodes = read_steps(document, goal, report);
    let sources: Vec<usize> = (0..nodes.len())
        .filter(|at| document.nodes[*at].kind == "source")
        .collect();
    if sources.is_empty() {
        report.error("/nodes", "the workflow has no step of type `source`");
    }
    let mut topology = topology::connect(document, &nodes, report);
    let mut nodes: Vec<CompiledStep> = nodes.into_iter().collect::<Option<_>>()?;
    assign_operator_indexes(document, &mut nodes, goal, report);
    let source = *sources.first()?;
    topology::analyze(document, &nodes, goal, &mut topology, &sources, report);
    let infos = document.nodes.iter().zip(&nodes);
    let infos = infos.map(|(document, node)| StepInfo {
        id: document.id.as_str().into(),
        kind: node.kind,
        sink: match node.action {
            StepAction::Sink(sink, _) => sink,
            StepAction::Stateful(ref memory) => memory.sink,
            _ => None,
        },
    });
    let infos = infos.collect();
    let gate = SchemaGate::from_config(&document.nodes[source].config);
    let gate = gate.unwrap_or_else(|error| {
        report.error(format!("/nodes/{source}/config/{SCHEMA}"), error);
        None
    });
    let fallible = nodes.iter().zip(&topology).filter(|(node, _)| {
        node.action.can_fail() || matches!(node.action, StepAction::Sink(_, Some(_)))
    });
    let fallible = fallible.fold(SinkSet::default(), |all, (_, links)| {
        all.union(links.downstream)
    });
    Some(CompiledGraph {
        infos,
        edges: document.edges.iter().map(edge_id).collect(),
        gate: gate.map(Arc::new),
        pipe: PassthroughRoute::find(&nodes, &topology, &sources),
        steps: nodes,
        topology,
        sources,
        fallible,
    })
}

/// Assigns sink indexes to stateful operators: the index in the plan, or else the next free one.
fn assign_operator_indexes(
    document: &GraphDocument,
    nodes: &mut [CompiledStep],
    goal: GraphTarget<'_>,
    report: &mut ValidationReport,
) {
    let sinks = match goal {
        GraphTarget::Sinks(sinks) => sinks,
        GraphTarget::Anywhere => &[],
    };
    let mut next = sinks.len();
    for (at, node) in nodes.iter_mut().enumerate() {
        let StepAction::Stateful(memory) = &mut node.action else {
            continue;
        };
        let id = &*document.nodes[at].id;
        let existing = sinks.iter().position(|sink| **sink == *id);
        memory.sink = Some(match goal {
            GraphTarget::Anywhere => 0,
            GraphTarget::Sinks(_) => existing.unwrap_or(next),
        });
        next += usize::from(existing.is_none());
    }
    if next > SinkSet::MAX {
        let message = format!(
            "the workflow has {next} sinks and stateful operators, but the maximum is {}",
            SinkSet::MAX
        );
        report.error("/nodes", message);
    }
}

fn edge_id(edge: &EdgeDocument) -> Text {
    let (from, to) = (&edge.source_id, &edge.target_id);
    match (&*edge.id, edge.branch()) {
        ("", "") => format!("{from}-{to}").into(),
        ("", branch) => format!("{from}-{branch}-{to}").into(),
        (id, _) => id.into(),
    }
}

/// Parses every step. An element is `None` if the step is invalid.
fn read_steps(
    document: &GraphDocument,
    goal: GraphTarget<'_>,
    report: &mut ValidationReport,
) -> Vec<Option<CompiledStep>> {
    let nodes = document.nodes.iter().enumerate();
    nodes
        .map(|(at, node)| step::read(node, goal, &format!("/nodes/{at}"), report))
        .collect()
}

/// Returns the warnings for the steps of a graph that compiles.
pub(crate) fn warnings(document: &GraphDocument, goal: GraphTarget<'_>) -> Vec<ConfigProblem> {
    let mut report = ValidationReport::default();
    read_steps(document, goal, &mut report);
    report.warnings
}

/// Validates each step individually. `None` elements have already been rejected.
pub(crate) fn check_steps(nodes: &[Option<StepDocument>], goal: GraphTarget<'_>) -> ConfigProblems {
    let mut report = ValidationReport::default();
    for (at, document) in nodes.iter().enumerate() {
        if let Some(document) = document {
            step::read(document, goal, &format!("/nodes/{at}"), &mut report);
        }
    }
    report.problems
}

/// Returns the canonical, stored form of a graph, without settings that do not affect data.
pub(crate) fn normalize(document: &GraphDocument) -> GraphDocument {
    let nodes = read_steps(
        document,
        GraphTarget::Sinks(&[]),
        &mut ValidationReport::default(),
    );
    let pairs = || document.nodes.iter().zip(&nodes);
    let branching: HashSet<&str> = pairs()
        .filter(|(_, node)| {
            node.as_ref()
                .is_some_and(|node| node.branches.are_labeled())
        })
        .map(|(document, _)| document.id.as_str())
        .collect();
    let optional = pairs().filter_map(|(document, node)| Some((document, node.as_ref()?)));
    let optional = optional.flat_map(|(document, node)| {
        let labels = node.branches.optional().iter();
        labels.map(|label| (document.id.as_str(), *label))
    });
    let optional: HashSet<(&str, &str)> = optional.collect();
    let edges = document.edges.iter().map(|edge| {
        let is_labelled = edge.branch() == ERROR
            || branching.contains(edge.source_id.as_str())
            || optional.contains(&(edge.source_id.as_str(), edge.branch()));
        let label = if is_labelled {
            edge.branch().to_owned()
        } else {
            String::new()
        };
        EdgeDocument {
            label,
            source_handle: String::new(),
            ..edge.clone()
        }
    });
    let nodes = pairs().map(|(document, node)| match node {
        Some(node) => node.normalize(document),
        None => document.clone(),
    });
    GraphDocument {
        nodes: nodes.collect(),
        edges: edges.collect(),
    }
}

#[cfg(test)]
mod tests;
