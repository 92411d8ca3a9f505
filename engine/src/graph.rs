//! A workflow's graph, compiled: which sinks a message reaches, and as what.

mod branch;
mod evaluation;
mod facts;
mod gate;
mod images;
mod instant;
mod judge;
mod node;
mod numeral;
mod pipe;
mod predicate;
mod script;
mod sink_set;
mod structure;

use std::{collections::HashSet, sync::Arc};

use hermod_formats::{Decoder, Encoder};
use hermod_sdk::{Message, Problem, Problems, Text};

use crate::{
    document::{EdgeDocument, GraphDocument, NodeDocument, Report, SinkPlan},
    memory::Resident,
};
use branch::ERROR;
pub(crate) use evaluation::{Evaluated, Failure, FailureCause, Witness};
pub(crate) use facts::Facts;
use gate::Gate;
pub(crate) use gate::{Drift, SCHEMA, STOPS};
pub(crate) use instant::instant;
use node::{Action, Node};
pub(crate) use node::{DECODE, ENCODE, FUNCTIONS, Lookup, UNFINISHED, asked, kind_that_remembers};
pub use node::{NodeTypeInfo, node_types};
use pipe::Pipe;
pub(crate) use sink_set::SinkSet;
use structure::{Edge, Place};

/// A node as metrics and people see it.
#[derive(Clone, Debug)]
pub(crate) struct NodeInfo {
    /// Id of the node.
    pub(crate) id: Text,
    /// Type of the node.
    pub(crate) kind: &'static str,
    /// The sink that it stands for, by its index in the plan.
    pub(crate) sink: Option<usize>,
}

/// Where a way has to lead, so that messages take it.
#[derive(Clone, Copy)]
pub(crate) enum Goal<'a> {
    /// To one of these sinks; nodes of others lead nowhere.
    Sinks(&'a [Text]),
    /// Anywhere: whatever leads no further counts as the one sink that there is.
    Anywhere,
}

impl Goal<'_> {
    /// Returns which sink a node of type `sink` stands for.
    fn sink(self, id: &str) -> Option<usize> {
        match self {
            Self::Sinks(sinks) => sinks.iter().position(|sink| **sink == *id),
            Self::Anywhere => Some(0),
        }
    }

    /// Returns which sink a node stands for that is none, by the edges that leave it.
    fn loose_end(self, edges: &[Edge]) -> Option<usize> {
        (matches!(self, Self::Anywhere) && edges.is_empty()).then_some(0)
    }
}

/// A compiled graph; immutable, shared by everything that evaluates it.
pub(crate) struct Graph {
    infos: Vec<NodeInfo>,
    edges: Vec<Text>,
    nodes: Vec<Node>,
    places: Vec<Place>,
    /// Where messages enter; those that do not say otherwise at the first.
    sources: Vec<usize>,
    /// Sinks on the way to which a node can fail, so that the message as it came must be kept.
    fallible: SinkSet,
    /// What messages are held against before they enter.
    gate: Option<Arc<Gate>>,
    /// The way through, where there is but one.
    pipe: Option<Pipe>,
}

impl Graph {
    /// Compiles a graph.
    ///
    /// It refuses only what cannot be evaluated, so that a stored graph under which a backlog was accepted
    /// goes on to compile.
    ///
    /// # Errors
    /// Every problem at once, with pointers below the workflow: `/nodes/…`, `/edges/…`.
    pub(crate) fn compile(document: &GraphDocument, goal: Goal<'_>) -> Result<Self, Problems> {
        let mut report = Report::default();
        let graph = compile(document, goal, &mut report);
        match graph {
            Some(graph) if report.problems.is_empty() => Ok(graph),
            _ => Err(report.problems),
        }
    }

    /// Holds messages against the schema of another version: what waits is judged by the one that holds now, so that a schema can be
    /// mended under what does not fit it.
    pub(crate) fn judge_as(&mut self, other: &Self) {
        self.gate.clone_from(&other.gate);
    }

    /// Returns the nodes, in the order of the document.
    pub(crate) fn nodes(&self) -> &[NodeInfo] {
        &self.infos
    }

    /// Returns the ids of the edges, in the order of the document; those without one are named after their ends.
    pub(crate) fn edges(&self) -> &[Text] {
        &self.edges
    }

    /// Returns what decodes a message as it enters.
    pub(crate) fn decoder_of(&self, message: &Message) -> Option<&dyn Decoder> {
        match self.way_in(message) {
            Some((at, None)) => self.decoder_at(at),
            _ => None,
        }
    }

    /// Returns whether a node needs the payload of a message as JSON, as it came.
    pub(crate) fn reads_json(&self, message: &Message) -> bool {
        let way = self.way_in(message);
        way.is_some_and(|(at, _)| self.places[at].reads_payload && self.decoder_at(at).is_none())
    }

    fn decoder_at(&self, source: usize) -> Option<&dyn Decoder> {
        match &self.nodes[source].action {
            Action::Source(decoder) => decoder.as_deref(),
            _ => None,
        }
    }

    /// Returns the nodes that remember, each before those that it leads to, with their indexes among the sinks.
    pub(crate) fn residents(&self) -> Vec<(usize, Resident)> {
        let order = structure::order(&self.places)
            .unwrap_or_default()
            .into_iter();
        let found = order.filter_map(|at| {
            let Action::Memory(memory) = &self.nodes[at].action else {
                return None;
            };
            let ways = self.places[at].edges.iter().map(|edge| edge.branch.into());
            let resident = Resident {
                node: self.infos[at].id.clone(),
                kind: self.infos[at].kind,
                work: memory.work.clone(),
                ways: ways.collect(),
            };
            Some((memory.sink?, resident))
        });
        found.collect()
    }

    /// Returns what encodes messages for some sinks.
    pub(crate) fn encoders(&self, only: SinkSet) -> impl Iterator<Item = &dyn Encoder> {
        self.nodes
            .iter()
            .filter_map(move |node| match &node.action {
                Action::Sink(Some(sink), encoder) if only.contains(*sink) => encoder.as_deref(),
                _ => None,
            })
    }

    /// Returns whether messages may have to wait for answers from elsewhere.
    pub(crate) fn asks(&self) -> bool {
        self.nodes
            .iter()
            .any(|node| matches!(node.action, Action::Lookup(_)))
    }

    /// Returns the node at an index, if it looks something up.
    pub(crate) fn lookup(&self, node: usize) -> Option<&Lookup> {
        match &self.nodes.get(node)?.action {
            Action::Lookup(lookup) => Some(lookup),
            _ => None,
        }
    }

    /// Tells nodes that look something up who can be asked. Nothing is opened.
    pub(crate) fn connect(&self, facts: &[SinkPlan]) {
        for node in 0..self.nodes.len() {
            if let Some(lookup) = self.lookup(node) {
                lookup.connect(facts);
            }
        }
    }

    /// Returns whether more is done than to lead messages to sinks.
    pub(crate) fn may_take_long(&self) -> bool {
        !self.fallible.is_empty()
    }

    /// Returns whether any step, decoder, encoder or schema works on messages.
    pub(crate) fn computes(&self) -> bool {
        let decodes = |source: &usize| self.decoder_at(*source).is_some();
        self.may_take_long() || self.gate.is_some() || self.sources.iter().any(decodes)
    }

    /// Returns whether messages enter at a node.
    pub(crate) fn is_source(&self, node: usize) -> bool {
        self.sources.contains(&node)
    }

    /// Returns the sinks that the node at an index leads to.
    pub(crate) fn sinks_below(&self, node: usize) -> SinkSet {
        self.places
            .get(node)
            .map_or_else(SinkSet::default, |place| place.below)
    }

    /// Returns for each node whether a message can come to it.
    pub(crate) fn reached(&self) -> Vec<bool> {
        structure::reached(&self.places, &self.sources)
    }
}

fn compile(document: &GraphDocument, goal: Goal<'_>, report: &mut Report) -> Option<Graph> {
    if let Goal::Sinks(sinks) = goal
        && sinks.len() > SinkSet::MAX
    {
        let message = format!(
            "{} sinks; a workflow has at most {}",
            sinks.len(),
            SinkSet::MAX
        );
        report.refuse("/nodes", message);
    }
    structure::check_size(document, report);
    if !report.problems.is_empty() {
        return None;
    }
    let nodes = read_nodes(document, goal, report);
    let sources: Vec<usize> = (0..nodes.len())
        .filter(|at| document.nodes[*at].kind == "source")
        .collect();
    if sources.is_empty() {
        report.refuse("/nodes", "there is no node of type `source`");
    }
    let mut places = structure::join(document, &nodes, report);
    let mut nodes: Vec<Node> = nodes.into_iter().collect::<Option<_>>()?;
    place_memories(document, &mut nodes, goal, report);
    let source = *sources.first()?;
    structure::settle(document, (&nodes, goal), &mut places, &sources, report);
    let infos = document.nodes.iter().zip(&nodes);
    let infos = infos.map(|(document, node)| NodeInfo {
        id: document.id.as_str().into(),
        kind: node.kind,
        sink: match node.action {
            Action::Sink(sink, _) => sink,
            Action::Memory(ref memory) => memory.sink,
            _ => None,
        },
    });
    let infos = infos.collect();
    let gate = Gate::of(&document.nodes[source].config);
    let gate = gate.unwrap_or_else(|flaw| {
        report.refuse(format!("/nodes/{source}/config/{SCHEMA}"), flaw);
        None
    });
    let fallible = nodes.iter().zip(&places).filter(|(node, _)| {
        node.action.can_fail() || matches!(node.action, Action::Sink(_, Some(_)))
    });
    let fallible = fallible.fold(SinkSet::default(), |all, (_, place)| all.or(place.below));
    Some(Graph {
        infos,
        edges: document.edges.iter().map(edge_id).collect(),
        gate: gate.map(Arc::new),
        pipe: Pipe::find(&nodes, &places, &sources),
        nodes,
        places,
        sources,
        fallible,
    })
}

/// Gives nodes that remember their places among the sinks: those that the plan has, or behind them.
fn place_memories(
    document: &GraphDocument,
    nodes: &mut [Node],
    goal: Goal<'_>,
    report: &mut Report,
) {
    let sinks = match goal {
        Goal::Sinks(sinks) => sinks,
        Goal::Anywhere => &[],
    };
    let mut next = sinks.len();
    for (at, node) in nodes.iter_mut().enumerate() {
        let Action::Memory(memory) = &mut node.action else {
            continue;
        };
        let id = &*document.nodes[at].id;
        let known = sinks.iter().position(|sink| **sink == *id);
        memory.sink = Some(match goal {
            Goal::Anywhere => 0,
            Goal::Sinks(_) => known.unwrap_or(next),
        });
        next += usize::from(known.is_none());
    }
    if next > SinkSet::MAX {
        let message = format!(
            "{next} sinks and nodes that remember; a workflow has at most {}",
            SinkSet::MAX
        );
        report.refuse("/nodes", message);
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

/// Reads every node; `None` stands for one that could not be read.
fn read_nodes(document: &GraphDocument, goal: Goal<'_>, report: &mut Report) -> Vec<Option<Node>> {
    let nodes = document.nodes.iter().enumerate();
    nodes
        .map(|(at, node)| node::read(node, goal, &format!("/nodes/{at}"), report))
        .collect()
}

/// Returns what people should know of the nodes of a graph that compiles.
pub(crate) fn warnings(document: &GraphDocument, goal: Goal<'_>) -> Vec<Problem> {
    let mut report = Report::default();
    read_nodes(document, goal, &mut report);
    report.warnings
}

/// Checks nodes each by itself; `None` stands for one that was refused already.
pub(crate) fn check_nodes(nodes: &[Option<NodeDocument>], goal: Goal<'_>) -> Problems {
    let mut report = Report::default();
    for (at, document) in nodes.iter().enumerate() {
        if let Some(document) = document {
            node::read(document, goal, &format!("/nodes/{at}"), &mut report);
        }
    }
    report.problems
}

/// Returns a graph as it is stored: without what has no effect on data, in the one spelling of each thing.
pub(crate) fn normal(document: &GraphDocument) -> GraphDocument {
    let nodes = read_nodes(document, Goal::Sinks(&[]), &mut Report::default());
    let pairs = || document.nodes.iter().zip(&nodes);
    let branching: HashSet<&str> = pairs()
        .filter(|(_, node)| {
            node.as_ref()
                .is_some_and(|node| node.branches.are_labelled())
        })
        .map(|(document, _)| document.id.as_str())
        .collect();
    let beside = pairs().filter_map(|(document, node)| Some((document, node.as_ref()?)));
    let beside = beside.flat_map(|(document, node)| {
        let labels = node.branches.beside().iter();
        labels.map(|label| (document.id.as_str(), *label))
    });
    let beside: HashSet<(&str, &str)> = beside.collect();
    let edges = document.edges.iter().map(|edge| {
        let is_labelled = edge.branch() == ERROR
            || branching.contains(edge.source_id.as_str())
            || beside.contains(&(edge.source_id.as_str(), edge.branch()));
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
        Some(node) => node.normal(document),
        None => document.clone(),
    });
    GraphDocument {
        nodes: nodes.collect(),
        edges: edges.collect(),
    }
}

#[cfg(test)]
mod tests;
