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
        // `memcmp` can take 100 ns for empty strings, whose pointers are not mapped.
        self.branch.len() == branch.len() && (branch.is_empty() || self.branch == branch)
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
    for (pointer, noun, count, max) in [
        ("/nodes", "steps", document.nodes.len(), STEPS_MAX),
        ("/edges", "edges", document.edges.len(), EDGES_MAX),
    ] {
        if count > max {
            report.error(
                pointer,
                format!("the workflow has {count} {noun}, but the maximum is {max}"),
            );
        }
    }
}

/// Connects the steps by their edges. A `None` step failed to parse.
pub(super) fn connect(
    document: &GraphDocument,
    steps: &[Option<CompiledStep>],
    report: &mut ValidationReport,
) -> Vec<StepTopology> {
    let mut topology: Vec<StepTopology> = steps.iter().map(|_| StepTopology::default()).collect();
    let mut index_by_id: HashMap<&str, usize> = HashMap::new();
    for (position, step) in document.nodes.iter().enumerate() {
        if index_by_id.insert(&step.id, position).is_some() {
            report.error(
                format!("/nodes/{position}/id"),
                format!("step `{}` is defined more than once", step.id),
            );
        }
    }
    let mut edge_ids: HashMap<&str, usize> = HashMap::new();
    for (position, edge) in document.edges.iter().enumerate() {
        if !edge.id.is_empty() && edge_ids.insert(&edge.id, position).is_some() {
            report.error(
                format!("/edges/{position}/id"),
                format!("edge `{}` is defined more than once", edge.id),
            );
        }
        let mut resolve = |id: &str, key: &str| {
            let step_index = index_by_id.get(id).copied();
            if step_index.is_none() {
                report.error(
                    format!("/edges/{position}/{key}"),
                    format!("step `{id}` does not exist"),
                );
            }
            step_index
        };
        let (from, to) = (
            resolve(&edge.source_id, "source_id"),
            resolve(&edge.target_id, "target_id"),
        );
        let (Some(from), Some(to)) = (from, to) else {
            continue;
        };
        if let Some(CompiledStep {
            action: StepAction::Source(_),
            ..
        }) = steps[to]
        {
            report.error(
                format!("/edges/{position}/target_id"),
                "a source cannot have incoming edges",
            );
            continue;
        }
        let Some(step) = &steps[from] else { continue };
        let Some(branch) = branch(step, edge, position, report) else {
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
            report.error(format!("/edges/{position}"), message);
            continue;
        }
        existing.push(CompiledEdge {
            branch,
            to,
            index: position,
        });
    }
    topology
}

/// Returns the branch that an edge belongs to, from its label or else its handle.
fn branch(
    step: &CompiledStep,
    edge: &EdgeDocument,
    edge_index: usize,
    report: &mut ValidationReport,
) -> Option<&'static str> {
    let label = edge.branch();
    let from = &edge.source_id;
    if let Some(branch_key) = step.branches.find(label).filter(|_| !label.is_empty()) {
        return Some(branch_key);
    }
    if label == ERROR && step.action.can_fail() {
        return Some(ERROR);
    }
    let (key, message) = match step.branches.keys() {
        [] => (
            "source_id",
            format!("step `{from}` is a sink and cannot have outgoing edges"),
        ),
        [only_branch] if !step.branches.are_labeled() => {
            // A handle may just be the editor's anchor point for the line, unless it names a
            // branch.
            let is_explicit = !edge.label.is_empty() || matches!(label, "true" | "false");
            if !is_explicit {
                return Some(only_branch);
            }
            let kind = step.kind;
            (
                "config/label",
                format!(
                    "a `{kind}` step has no branches, so `{label}` is invalid. Remove the \
                     label, or branch with a `condition` step"
                ),
            )
        }
        _ => {
            let labels = step.branches.labels().join("`, `");
            let available = format!("step `{from}` has the branches `{labels}`");
            (
                "config/label",
                if label.is_empty() {
                    format!("the label is missing; {available}")
                } else {
                    format!("{available}, not `{label}`")
                },
            )
        }
    };
    report.error(format!("/edges/{edge_index}/{key}"), message);
    None
}

/// Computes what lies downstream of each step, and rejects cycles and excessive fan-out.
pub(super) fn analyze(
    document: &GraphDocument,
    steps: &[CompiledStep],
    target: GraphTarget<'_>,
    topology: &mut [StepTopology],
    sources: &[usize],
    report: &mut ValidationReport,
) {
    let order = match topological_order(topology) {
        Ok(order) => order,
        Err(cycle) => {
            let names: Vec<&str> = cycle
                .iter()
                .map(|index| document.nodes[*index].id.as_str())
                .collect();
            let path = names.join("` → `");
            let message = format!("steps form a cycle: `{path}` → `{}`", names[0]);
            report.error(format!("/nodes/{}", cycle[0]), message);
            return;
        }
    };
    for index in order.into_iter().rev() {
        let step = &steps[index];
        let (mut downstream, mut reads_payload) = (SinkSet::default(), step.reads_payload);
        let terminal_sink = match step.action {
            StepAction::Sink(sink, _) => sink,
            StepAction::Stateful(ref stateful) => stateful.sink,
            _ => target.implicit_sink(&topology[index].edges),
        };
        // A message takes one branch of a step, and every edge of that branch.
        let mut copies = u64::from(terminal_sink.is_some());
        let optional = step.branches.optional().iter().chain(&[ERROR]);
        for label in step.branches.keys().iter().chain(optional) {
            let branch_edges = topology[index]
                .edges
                .iter()
                .filter(|edge| edge.branch == *label);
            let sum = branch_edges.fold(0, |sum: u64, edge| {
                sum.saturating_add(topology[edge.to].copies)
            });
            copies = copies.max(sum);
        }
        if let Some(sink) = terminal_sink {
            downstream.insert(sink);
        }
        if let StepAction::Stateful(_) = step.action {
            // An operator's output starts a new path, so its fan-out is counted separately.
            check_copies(copies, report);
            let entry = &mut topology[index];
            (entry.downstream, entry.reads_payload, entry.copies) = (downstream, true, 1);
            continue;
        }
        for edge in &topology[index].edges {
            downstream = downstream.union(topology[edge.to].downstream);
            reads_payload |= topology[edge.to].reads_payload;
        }
        let entry = &mut topology[index];
        entry.has_error_edge = entry.edges.iter().any(|edge| edge.branch == ERROR);
        (entry.downstream, entry.reads_payload, entry.copies) = (downstream, reads_payload, copies);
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
    for edge in topology.iter().flat_map(|step| &step.edges) {
        in_degree[edge.to] += 1;
    }
    let mut order: Vec<usize> = (0..topology.len())
        .filter(|index| in_degree[*index] == 0)
        .collect();
    let mut next = 0;
    while let Some(index) = order.get(next).copied() {
        next += 1;
        for edge in &topology[index].edges {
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
    let is_remaining = |index: &usize| in_degree[*index] > 0;
    let mut path: Vec<usize> = (0..topology.len()).find(is_remaining).into_iter().collect();
    while let Some(index) = path.last().copied() {
        let is_predecessor =
            |from: &usize| topology[*from].edges.iter().any(|edge| edge.to == index);
        let Some(predecessor) = (0..topology.len())
            .filter(is_remaining)
            .find(is_predecessor)
        else {
            break;
        };
        if let Some(start) = path.iter().position(|visited| *visited == predecessor) {
            path.drain(..start);
            break;
        }
        path.push(predecessor);
    }
    path.reverse();
    path
}

/// Returns whether each step is reachable from a source.
pub(super) fn reachable(topology: &[StepTopology], sources: &[usize]) -> Vec<bool> {
    let mut is_reachable = vec![false; topology.len()];
    let mut stack = sources.to_vec();
    while let Some(index) = stack.pop() {
        if std::mem::replace(&mut is_reachable[index], true) {
            continue;
        }
        stack.extend(topology[index].edges.iter().map(|edge| edge.to));
    }
    is_reachable
}
