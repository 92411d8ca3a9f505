//! The compiled workflow graph, which determines the sinks a message reaches and how it is
//! transformed.

mod branch;
mod evaluation;
mod images;
mod lineage;
mod lookups;
mod matcher;
mod numeral;
pub(crate) mod operator;
mod operator_inputs;
mod passthrough;
mod position;
mod predicate;
mod reach;
pub(crate) mod routes;
mod schema_gate;
mod script;
mod selection;
mod sink_set;
mod step;
mod succession;
mod timestamp;
mod topology;
mod value;

use std::{collections::HashSet, sync::Arc};

use hermod_formats::{Decoder, Encoder};
use hermod_sdk::{ConfigProblem, ConfigProblems, Message, Text};

use crate::plan::{
    EdgeDocument, GraphDocument, LookupSource, SafetyChecks, StepDocument, ValidationReport,
};
use branch::ERROR;
use operator::StatefulStep;
use passthrough::PassthroughRoute;
use schema_gate::SchemaGate;
use step::{CompiledStep, StepAction};
use topology::{CompiledEdge, StepTopology};

pub(crate) use evaluation::{
    EvaluationOutput, FailureCause, GraphInput, GraphObserver, StepFailure, Unobserved,
};
pub(crate) use lineage::DIVERGED_REASON;
pub(crate) use lookups::{LookupObserver, LookupResults, MissingLookupKey};
pub(crate) use position::EvaluationPosition;
pub(crate) use schema_gate::{SCHEMA, STOP_REASON, SchemaDriftPolicy};
pub(crate) use selection::ON_ROW_EXIT;
pub(crate) use sink_set::SinkSet;
pub(crate) use step::{
    ENCODE, GO_FUNCTIONS, LookupStep, UNFINISHED, forget_expired, is_step_type, lookup_query,
    stateful_kind,
};
pub use step::{StepTypeInfo, node_types, transformation_type};
pub(crate) use succession::{
    BacklogObstacle, backlog_obstacle, sinks_after, step_moved_before, stranded_lookup,
};
pub(crate) use timestamp::{read_timestamp, timestamp_at};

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
    step_infos: Vec<StepInfo>,
    edges: Vec<Text>,
    steps: Vec<CompiledStep>,
    topology: Vec<StepTopology>,
    /// Entry steps. Messages enter at the first one by default.
    sources: Vec<usize>,
    /// Sinks downstream of a step that can fail. The original message must be kept for them.
    fallible_sinks: SinkSet,
    /// Sinks that keep copies of tables, in a graph with steps that choose rows.
    row_sinks: SinkSet,
    /// The schema that messages are validated against on entry.
    schema_gate: Option<Arc<SchemaGate>>,
    /// The only path through the graph, if it is linear.
    passthrough: Option<PassthroughRoute>,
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
        target: GraphTarget<'_>,
    ) -> Result<Self, ConfigProblems> {
        let mut report = ValidationReport::default();
        let graph = compile(document, target, &mut report);
        match graph {
            Some(graph) if report.problems.is_empty() => Ok(graph),
            _ => Err(report.problems),
        }
    }

    /// Applies the workflow's current checks, which are not versioned with its backlog.
    pub(crate) fn with_checks(mut self, checks: SafetyChecks) -> Self {
        if checks == SafetyChecks::Strict {
            for step in &mut self.steps {
                if let StepAction::Transform(transform) = &mut step.action {
                    transform.require_old_row();
                }
            }
        }
        self
    }

    /// Declares the sinks that keep copies of tables. They learn of rows that leave a step's branch.
    pub(crate) fn set_row_sinks(&mut self, sinks: impl Iterator<Item = usize>) {
        if self.steps.iter().any(|step| step.selection.is_some()) {
            sinks.for_each(|sink| self.row_sinks.insert(sink));
        }
    }

    /// Adopts the schema and the lookups' rate limits of another version, so that fixing them also
    /// helps the messages that are already buffered.
    pub(crate) fn adopt_settings(&mut self, other: &Self) {
        self.schema_gate.clone_from(&other.schema_gate);

        for (step, info) in self.steps.iter_mut().zip(&self.step_infos) {
            let index = other
                .step_infos
                .iter()
                .position(|other| other.id == info.id);
            if let StepAction::Lookup(lookup) = &mut step.action
                && let Some(current) = index.and_then(|index| other.lookup(index))
            {
                lookup.rate_limit = current.rate_limit;
            }
        }
    }

    /// Returns the steps in definition order.
    pub(crate) fn steps(&self) -> &[StepInfo] {
        &self.step_infos
    }

    /// Returns the number of places at which a step reads more than a row's values.
    pub(crate) fn volatile_reads(&self, id: &str) -> usize {
        let index = self.step_infos.iter().position(|info| info.id == id);
        match index.map(|index| &self.steps[index].action) {
            Some(StepAction::Transform(step) | StepAction::Reshape(step, _)) => {
                step.volatile_reads()
            }
            _ => 0,
        }
    }

    /// Returns the edge IDs in definition order. An edge without an ID is named after its
    /// endpoints.
    pub(crate) fn edges(&self) -> &[Text] {
        &self.edges
    }

    /// Returns whether the graph has the step and branch at which a message enters.
    pub(crate) fn has_entry_for(&self, message: &Message) -> bool {
        self.entry_point(message).is_some()
    }

    /// Returns the ID of the source's step at which a message enters, unless it enters at another step.
    pub(crate) fn source_of(&self, message: &Message) -> Option<&str> {
        match self.entry_point(message) {
            Some((index, None)) => Some(&self.step_infos[index].id),
            _ => None,
        }
    }

    /// Returns whether a message enters behind the step that has put it into the buffer.
    pub(crate) fn is_step_output(&self, message: &Message) -> bool {
        matches!(self.entry_point(message), Some((_, Some(_))))
    }

    /// Returns the decoder for a message at its entry point.
    pub(crate) fn decoder_of(&self, message: &Message) -> Option<&dyn Decoder> {
        match self.entry_point(message) {
            Some((index, None)) => self.decoder_at(index),
            _ => None,
        }
    }

    /// Returns whether a step needs the message's original payload parsed as JSON.
    pub(crate) fn reads_json(&self, message: &Message) -> bool {
        let entry = self.entry_point(message);
        entry.is_some_and(|(index, _)| {
            self.topology[index].reads_payload && self.decoder_at(index).is_none()
        })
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
        let operators = order.filter_map(|index| {
            let StepAction::Stateful(stateful) = &self.steps[index].action else {
                return None;
            };
            let branches = self.topology[index]
                .edges
                .iter()
                .map(|edge| edge.branch.into());
            let operator = StatefulStep {
                step_id: self.step_infos[index].id.clone(),
                kind: self.step_infos[index].kind,
                logic: stateful.operator.clone(),
                output_labels: branches.collect(),
                inputs: self.operator_inputs(index, stateful.distinguishes_inputs),
            };
            Some((stateful.sink?, operator))
        });
        operators.collect()
    }

    /// Returns the encoders of the given sinks.
    pub(crate) fn encoders(&self, only: SinkSet) -> impl Iterator<Item = &dyn Encoder> {
        self.steps
            .iter()
            .filter_map(move |step| match &step.action {
                StepAction::Sink(Some(sink), encoder) if only.contains(*sink) => encoder.as_deref(),
                _ => None,
            })
    }

    /// Returns whether the graph has lookup steps, which may make messages wait.
    pub(crate) fn has_lookups(&self) -> bool {
        self.steps
            .iter()
            .any(|step| matches!(step.action, StepAction::Lookup(_)))
    }

    /// Returns the step at an index if it is a lookup.
    pub(crate) fn lookup(&self, step: usize) -> Option<&LookupStep> {
        match &self.steps.get(step)?.action {
            StepAction::Lookup(lookup) => Some(lookup),
            _ => None,
        }
    }

    /// Connects lookup steps to their sources. No connection is opened yet.
    pub(crate) fn connect(&self, lookup_sources: &[LookupSource]) {
        for step in 0..self.steps.len() {
            if let Some(lookup) = self.lookup(step) {
                lookup.connect(lookup_sources);
            }
        }
    }

    /// Returns whether the graph does more than route messages to sinks.
    pub(crate) fn may_take_long(&self) -> bool {
        !self.fallible_sinks.is_empty()
    }

    /// Returns whether any step, decoder, encoder or schema processes messages.
    pub(crate) fn computes(&self) -> bool {
        let decodes = |source: &usize| self.decoder_at(*source).is_some();
        self.may_take_long() || self.schema_gate.is_some() || self.sources.iter().any(decodes)
    }

    /// Returns whether the order in which messages are evaluated shows outside the graph's output.
    pub(crate) fn has_ordered_effects(&self) -> bool {
        let mut kinds = self.steps.iter().map(|step| step.kind);
        self.has_lookups() || kinds.any(|kind| matches!(kind, "log" | "lua"))
    }

    /// Returns whether evaluating a message again gives the same output, and does nothing else.
    pub(crate) fn is_reproducible(&self) -> bool {
        let is_volatile = |step: &CompiledStep| match &step.action {
            StepAction::Transform(step) | StepAction::Reshape(step, _) => step.volatile_reads() > 0,
            // A registry's schema may change.
            StepAction::Sink(_, encoder) => encoder.is_some(),
            _ => false,
        };
        !self.has_ordered_effects()
            && self.schema_gate.is_none()
            && !self.steps.iter().any(is_volatile)
    }

    /// Returns whether messages enter at a step.
    pub(crate) fn is_source(&self, step: usize) -> bool {
        self.sources.contains(&step)
    }

    /// Returns the sinks downstream of a step.
    pub(crate) fn downstream_sinks(&self, step: usize) -> SinkSet {
        self.topology
            .get(step)
            .map_or_else(SinkSet::default, |step_topology| step_topology.downstream)
    }

    /// Returns the sinks that a message can reach from where it enters.
    pub(crate) fn sinks_ahead_of(&self, message: &Message) -> SinkSet {
        match self.entry_point(message) {
            None => SinkSet::default(),
            Some((source, None)) => self.downstream_sinks(source),
            Some((step, Some(branch))) => self.topology[step]
                .edges
                .iter()
                .filter(|edge| edge.branch == branch)
                .map(|edge| self.downstream_sinks(edge.to))
                .fold(SinkSet::default(), SinkSet::union),
        }
    }

    /// Returns whether each step is reachable.
    pub(crate) fn reachable(&self) -> Vec<bool> {
        topology::reachable(&self.topology, &self.sources)
    }
}

fn compile(
    document: &GraphDocument,
    target: GraphTarget<'_>,
    report: &mut ValidationReport,
) -> Option<CompiledGraph> {
    if let GraphTarget::Sinks(sinks) = target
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
    let steps = read_steps(document, target, report);
    let sources: Vec<usize> = (0..steps.len())
        .filter(|index| document.nodes[*index].kind == "source")
        .collect();
    if sources.is_empty() {
        report.error("/nodes", "the workflow has no step of type `source`");
    }
    let mut topology = topology::connect(document, &steps, report);
    let mut steps: Vec<CompiledStep> = steps.into_iter().collect::<Option<_>>()?;
    assign_operator_indexes(document, &mut steps, target, report);
    let source = *sources.first()?;
    topology::analyze(document, &steps, target, &mut topology, &sources, report);
    let infos = document.nodes.iter().zip(&steps);
    let infos = infos.map(|(document, step)| StepInfo {
        id: document.id.as_str().into(),
        kind: step.kind,
        sink: match step.action {
            StepAction::Sink(sink, _) => sink,
            StepAction::Stateful(ref stateful) => stateful.sink,
            _ => None,
        },
    });
    let infos = infos.collect();
    let gate = SchemaGate::from_config(&document.nodes[source].config);
    let gate = gate.unwrap_or_else(|error| {
        report.error(format!("/nodes/{source}/config/{SCHEMA}"), error);
        None
    });
    let fallible = steps.iter().zip(&topology).filter(|(step, _)| {
        step.action.can_fail() || matches!(step.action, StepAction::Sink(_, Some(_)))
    });
    let fallible = fallible.fold(SinkSet::default(), |acc, (_, step_topology)| {
        acc.union(step_topology.downstream)
    });
    Some(CompiledGraph {
        step_infos: infos,
        edges: document.edges.iter().map(edge_id).collect(),
        schema_gate: gate.map(Arc::new),
        passthrough: PassthroughRoute::find(&steps, &topology, &sources),
        steps,
        topology,
        sources,
        fallible_sinks: fallible,
        row_sinks: SinkSet::default(),
    })
}

/// Assigns sink indexes to stateful operators: the index in the plan, or else the next free one.
fn assign_operator_indexes(
    document: &GraphDocument,
    steps: &mut [CompiledStep],
    target: GraphTarget<'_>,
    report: &mut ValidationReport,
) {
    let sinks = match target {
        GraphTarget::Sinks(sinks) => sinks,
        GraphTarget::Anywhere => &[],
    };
    let mut next = sinks.len();
    for (index, step) in steps.iter_mut().enumerate() {
        let StepAction::Stateful(stateful) = &mut step.action else {
            continue;
        };
        let id = &*document.nodes[index].id;
        let existing = sinks.iter().position(|sink| **sink == *id);
        stateful.sink = Some(match target {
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
    target: GraphTarget<'_>,
    report: &mut ValidationReport,
) -> Vec<Option<CompiledStep>> {
    let steps = document.nodes.iter().enumerate();
    steps
        .map(|(index, step)| step::read(step, target, &format!("/nodes/{index}"), report))
        .collect()
}

/// Returns the warnings for the steps of a graph that compiles.
pub(crate) fn warnings(document: &GraphDocument, target: GraphTarget<'_>) -> Vec<ConfigProblem> {
    let mut report = ValidationReport::default();
    read_steps(document, target, &mut report);
    report.warnings
}

/// Validates each step individually. `None` elements have already been rejected.
pub(crate) fn check_steps(
    steps: &[Option<StepDocument>],
    target: GraphTarget<'_>,
) -> ConfigProblems {
    let mut report = ValidationReport::default();
    for (index, document) in steps.iter().enumerate() {
        if let Some(document) = document {
            step::read(document, target, &format!("/nodes/{index}"), &mut report);
        }
    }
    report.problems
}

/// Returns the canonical, stored form of a graph, without settings that do not affect data.
pub(crate) fn normalize(document: &GraphDocument) -> GraphDocument {
    let steps = read_steps(
        document,
        GraphTarget::Sinks(&[]),
        &mut ValidationReport::default(),
    );
    let pairs = || document.nodes.iter().zip(&steps);
    let branching: HashSet<&str> = pairs()
        .filter(|(_, step)| {
            step.as_ref()
                .is_some_and(|step| step.branches.are_labeled())
        })
        .map(|(document, _)| document.id.as_str())
        .collect();
    let optional = pairs().filter_map(|(document, step)| Some((document, step.as_ref()?)));
    let optional = optional.flat_map(|(document, step)| {
        let labels = step.branches.optional().iter();
        labels.map(|label| (document.id.as_str(), *label))
    });
    let optional: HashSet<(&str, &str)> = optional.collect();
    let edges = document.edges.iter().map(|edge| {
        let is_labeled = edge.branch() == ERROR
            || branching.contains(edge.source_id.as_str())
            || optional.contains(&(edge.source_id.as_str(), edge.branch()));
        let label = if is_labeled {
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
    let steps = pairs().map(|(document, step)| match step {
        Some(step) => step.normalize(document),
        None => document.clone(),
    });
    GraphDocument {
        nodes: steps.collect(),
        edges: edges.collect(),
    }
}

#[cfg(test)]
mod tests;
