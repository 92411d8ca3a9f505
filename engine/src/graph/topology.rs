//! Graph topology: edges, topological order, and what lies downstream of each step.

use std::collections::HashMap;

use super::{
    GraphTarget, SinkSet,
    branch::ERROR,
    step::{CompiledStep, StepAction},
};
use crate::plan::{EdgeDocument, GraphDocument, ValidationReport};

/// Maximum number of steps in a graph (I9). A hundred are already hard to read.
const STEPS_MAX: usize = 1_000;

/// Maximum number of edges in a graph (I9).
const EDGES_MAX: usize = 4_000;

/// Maximum number of copies that a graph may make of one message (I9). Each fork that rejoins
/// doubles the count, so a few dozen steps could otherwise exhaust memory.
const COPIES_MAX: u64 = 1_024;

/// An outgoing edge of a step.
pub(super) struct CompiledEdge {
    pub(super) branch: &'static str,
    /// Index of the target step.
    pub(super) to: usize,
    /// Index of the edge in the definition.
    pub(super) index: usize,
}

impl CompiledEdge {
    /// Returns whether the edge belongs to a branch.
    pub(super) fn is_on_branch(&self, branch: &str) -> bool {
        self.branch == branch
    }
}

/// A step's connections in the graph.
#[derive(Default)]
pub(super) struct StepTopology {
    /// Outgoing edges.
    pub(super) edges: Vec<CompiledEdge>,
    /// Sinks downstream of the step.
    pub(super) downstream: SinkSet,
    /// Whether this step or a downstream one needs the payload parsed as JSON.
    pub(super) reads_payload: bool,
    /// Whether the `error` branch is connected.
    pub(super) has_error_edge: bool,
    copies: u64,
}

/// Rejects a graph that is too large to analyze.
pub(super) fn check_size(document: &GraphDocument, report: &mut ValidationReport) {
    for (pointer, what, count, max) in [
        ("/nodes", "steps", document.nodes.len(), STEPS_MAX),
        ("/edges", "edges", document.edges.len(), EDGES_MAX),
    ] {
        if count > max {
            report.error(
                pointer,
                format!("the workflow has {count} {what}, but the maximum is {max}"),
            );
        }
    }
}

/// Connects the steps by their edges. A `None` step failed to parse.
pub(super) fn connect(
    document: &GraphDocument,
    nodes: &[Option<CompiledStep>],
    report: &mut ValidationReport,
) -> Vec<StepTopology> {
    let mut topology: Vec<StepTopology> = nodes.iter().map(|_| StepTopology::default()).collect();
    let mut index: HashMap<&str, usize> = HashMap::new();
    for (at, node) in document.nodes.iter().enumerate() {
        if index.insert(&node.id, at).is_some() {
            report.error(
                format!("/nodes/{at}/id"),
                format!("step `{}` is defined more than once", node.id),
            );
        }
    }
    let mut seen: HashMap<&str, usize> = HashMap::new();
    for (at, edge) in document.edges.iter().enumerate() {
        if !edge.id.is_empty() && seen.insert(&edge.id, at).is_some() {
            report.error(
                format!("/edges/{at}/id"),
                format!("edge `{}` is defined more than once", edge.id),
            );
        }
        let mut end = |id: &str, key: &str| {
            let found = index.get(id).copied();
            if found.is_none() {
                report.error(
                    format!("/edges/{at}/{key}"),
                    format!("step `{id}` does not exist"),
                );
            }
            found
        };
        let (from, to) = (
            end(&edge.source_id, "source_id"),
            end(&edge.target_id, "target_id"),
        );
        let (Some(from), Some(to)) = (from, to) else {
            continue;
        };
        if let Some(CompiledStep {
            action: StepAction::Source(_),
            ..
        }) = nodes[to]
        {
            report.error(
                format!("/edges/{at}/target_id"),
                "a source cannot have incoming edges",
            );
            continue;
        }
        let Some(node) = &nodes[from] else { continue };
        let Some(branch) = branch(node, edge, at, report) else {
            continue;
        };
        let existing = &mut topology[from].edges;
        if existing
            .iter()
            .any(|edge| (edge.branch, edge.to) == (branch, to))
        {
            let message = format!(
                "duplicate edge from `{}` to `{}`; each message would be written twice",
                edge.source_id, edge.target_id
            );
            report.error(format!("/edges/{at}"), message);
            continue;
        }
        existing.push(CompiledEdge {
            branch,
            to,
            index: at,
        });
    }
    topology
}

/// Returns the branch that an edge belongs to, from its label or else its handle.
fn branch(
    node: &CompiledStep,
    edge: &EdgeDocument,
    at: usize,
    report: &mut ValidationReport,
) -> Option<&'static str> {
    let given = edge.branch();
    let from = &edge.source_id;
    if let Some(found) = node.branches.find(given).filter(|_| !given.is_empty()) {
        return Some(found);
    }
    if given == ERROR && node.action.can_fail() {
        return Some(ERROR);
    }
    let (key, message) = match node.branches.keys() {
        [] => (
            "source_id",
            format!("step `{from}` is a sink and cannot have outgoing edges"),
        ),
        [one] if !node.branches.are_labeled() => {
            // A handle may just be the editor's anchor point for the line, unless it names a
            // branch.
            let is_explicit = !edge.label.is_empty() || matches!(given, "true" | "false");
            if !is_explicit {
                return Some(one);
            }
            let kind = node.kind;
            (
                "config/label",
                format!(
                    "a `{kind}` step has no branches, so `{given}` is invalid; remove the \
                     label, or branch with a `condition` step"
                ),
            )
        }
        _ => {
            let existing = node.branches.labels().join("`, `");
            let available = format!("step `{from}` has the branches `{existing}`");
            (
                "config/label",
                if given.is_empty() {
                    format!("the label is missing; {available}")
                } else {
                    format!("{available}, not `{given}`")
                },
            )
        }
    };
    report.error(format!("/edges/{at}/{key}"), message);
    None
}

/// Computes what lies downstream of each step, and rejects cycles and excessive fan-out.
pub(super) fn analyze(
    document: &GraphDocument,
    nodes: &[CompiledStep],
    goal: GraphTarget<'_>,
    topology: &mut [StepTopology],
    sources: &[usize],
    report: &mut ValidationReport,
) {
    let order = match topological_order(topology) {
        Ok(order) => order,
        Err(cycle) => {
            let names: Vec<&str> = cycle
                .iter()
                .map(|at| document.nodes[*at].id.as_str())
                .collect();
            let path = names.join("` → `");
            let message = format!("steps form a cycle: `{path}` → `{}`", names[0]);
            report.error(format!("/nodes/{}", cycle[0]), message);
            return;
        }
    };
    for at in order.into_iter().rev() {
        let node = &nodes[at];
        let (mut downstream, mut reads_payload) = (SinkSet::default(), node.reads_payload);
        let end = match node.action {
            StepAction::Sink(sink, _) => sink,
            StepAction::Stateful(ref memory) => memory.sink,
            _ => goal.implicit_sink(&topology[at].edges),
        };
        // A message takes one branch of a step, and every edge of that branch.
        let mut copies = u64::from(end.is_some());
        let optional = node.branches.optional().iter().chain(&[ERROR]);
        for label in node.branches.keys().iter().chain(optional) {
            let branch_edges = topology[at]
                .edges
                .iter()
                .filter(|edge| edge.branch == *label);
            let sum = branch_edges.fold(0, |sum: u64, edge| {
                sum.saturating_add(topology[edge.to].copies)
            });
            copies = copies.max(sum);
        }
        if let Some(sink) = end {
            downstream.insert(sink);
        }
        if let StepAction::Stateful(_) = node.action {
            // An operator's output starts a new path, so its fan-out is counted separately.
            check_copies(copies, report);
            let links = &mut topology[at];
            (links.downstream, links.reads_payload, links.copies) = (downstream, true, 1);
            continue;
        }
        for edge in &topology[at].edges {
            downstream = downstream.union(topology[edge.to].downstream);
            reads_payload |= topology[edge.to].reads_payload;
        }
        let links = &mut topology[at];
        links.has_error_edge = links.edges.iter().any(|edge| edge.branch == ERROR);
        (links.downstream, links.reads_payload, links.copies) = (downstream, reads_payload, copies);
    }
    for source in sources {
        check_copies(topology[*source].copies, report);
    }
}

fn check_copies(copies: u64, report: &mut ValidationReport) {
    if copies > COPIES_MAX {
        let message = format!(
            "the paths in this graph could deliver {copies} copies of one message to the sinks, \
             but the maximum is {COPIES_MAX}"
        );
        report.error("/edges", message);
    }
}

/// Returns the steps in topological order, or else the steps of a cycle in order.
///
/// Source: Kahn, Topological sorting of large networks, 1962.
pub(super) fn topological_order(topology: &[StepTopology]) -> Result<Vec<usize>, Vec<usize>> {
    let mut in_degree = vec![0_usize; topology.len()];
    for edge in topology.iter().flat_map(|links| &links.edges) {
        in_degree[edge.to] += 1;
    }
    let mut order: Vec<usize> = (0..topology.len())
        .filter(|at| in_degree[*at] == 0)
        .collect();
    let mut next = 0;
    while let Some(at) = order.get(next).copied() {
        next += 1;
        for edge in &topology[at].edges {
            in_degree[edge.to] -= 1;
            if in_degree[edge.to] == 0 {
                order.push(edge.to);
            }
        }
    }
    if order.len() == topology.len() {
        return Ok(order);
    }
    Err(find_cycle(topology, &in_degree))
}

/// Finds a cycle among the steps with a nonzero in-degree. Each has a predecessor in that set, so
/// walking backward must revisit a step.
fn find_cycle(topology: &[StepTopology], in_degree: &[usize]) -> Vec<usize> {
    let is_remaining = |at: &usize| in_degree[*at] > 0;
    let mut path: Vec<usize> = (0..topology.len()).find(is_remaining).into_iter().collect();
    while let Some(at) = path.last().copied() {
        let leads_here = |from: &usize| topology[*from].edges.iter().any(|edge| edge.to == at);
        let Some(before) = (0..topology.len()).filter(is_remaining).find(leads_here) else {
            break;
        };
        if let Some(start) = path.iter().position(|visited| *visited == before) {
            path.drain(..start);
            break;
        }
        path.push(before);
    }
    path.reverse();
    path
}

/// Returns whether each step is reachable from a source.
pub(super) fn reachable(topology: &[StepTopology], sources: &[usize]) -> Vec<bool> {
    let mut is_reachable = vec![false; topology.len()];
    let mut stack = sources.to_vec();
    while let Some(at) = stack.pop() {
        if std::mem::replace(&mut is_reachable[at], true) {
            continue;
        }
        stack.extend(topology[at].edges.iter().map(|edge| edge.to));
    }
    is_reachable
}
