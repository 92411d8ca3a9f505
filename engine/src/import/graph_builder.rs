//! Assembles the imported graph by replacing each step with its fragment and reconnecting the
//! edges.

use std::collections::{BTreeSet, HashSet};

use serde_json::{Map, Value, json};

use super::{
    fragment::{ERROR, FragmentStep, GraphFragment, NOOP},
    remarks::ImportRemarks,
};
use crate::graph::UNFINISHED;

/// Vertical spacing on the canvas between the steps of one fragment.
const VERTICAL_SPACING: f64 = 80.0;

/// A Go Hermod step and the fragment that replaces it.
pub(super) struct ConvertedStep {
    pub(super) id: String,
    pub(super) pointer: String,
    /// Canvas coordinates, if given.
    pub(super) coordinates: Option<(f64, f64)>,
    pub(super) fragment: GraphFragment,
}

/// An edge between two Go Hermod steps.
pub(super) struct LegacyWorkflowEdge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) label: String,
    pub(super) pointer: String,
}

/// A step of the imported graph.
pub(super) struct ImportedStep {
    pub(super) id: String,
    pub(super) pointer: String,
    pub(super) step: FragmentStep,
    coordinates: Option<(f64, f64)>,
}

/// The imported graph.
pub(super) struct ImportedGraph {
    pub(super) nodes: Vec<ImportedStep>,
    /// Labeled edges, without duplicates.
    edges: BTreeSet<(usize, String, usize)>,
}

impl ImportedGraph {
    pub(super) fn new(
        steps: Vec<ConvertedStep>,
        legacy_edges: &[LegacyWorkflowEdge],
        remarks: &mut ImportRemarks,
    ) -> Self {
        let mut used_ids: HashSet<String> = steps.iter().map(|step| step.id.clone()).collect();
        let (mut nodes, mut edges) = (Vec::new(), BTreeSet::new());
        let mut offsets = Vec::new();
        let mut fragments = Vec::new();
        for step in steps {
            let offset = nodes.len();
            for (index, fragment_step) in step.fragment.nodes.iter().enumerate() {
                let id = if index == 0 {
                    step.id.clone()
                } else {
                    unique_id(&step.id, index + 1, &mut used_ids)
                };
                nodes.push(ImportedStep {
                    id,
                    pointer: step.pointer.clone(),
                    step: fragment_step.clone(),
                    coordinates: step
                        .coordinates
                        .map(|(x, y)| (x, y + VERTICAL_SPACING * index as f64)),
                });
            }
            let inner_edges = step.fragment.edges.iter();
            edges.extend(
                inner_edges.map(|(from, label, to)| (offset + from, label.clone(), offset + to)),
            );
            offsets.push(offset);
            fragments.push(step.fragment);
        }
        for edge in legacy_edges {
            let (fragment, offset) = (&fragments[edge.from], offsets[edge.from]);
            let outputs = resolve_outputs(fragment, edge, remarks);
            edges.extend(
                outputs
                    .into_iter()
                    .map(|(node, label)| (offset + node, label, offsets[edge.to])),
            );
        }
        let mut graph = Self { nodes, edges };
        graph.bypass(NOOP);
        graph
    }

    /// Removes all steps of type `kind`, connecting their predecessors to their successors.
    pub(super) fn bypass(&mut self, kind: &str) {
        for (index, node) in self.nodes.iter().enumerate() {
            if node.step.kind != kind {
                continue;
            }
            let (incident, others): (BTreeSet<_>, BTreeSet<_>) = std::mem::take(&mut self.edges)
                .into_iter()
                .partition(|(from, _, to)| *from == index || *to == index);
            self.edges = others;
            let successors: Vec<usize> = incident
                .iter()
                .filter(|(from, ..)| *from == index)
                .map(|(.., to)| *to)
                .collect();
            for (from, label, _) in incident.iter().filter(|(from, ..)| *from != index) {
                self.edges
                    .extend(successors.iter().map(|to| (*from, label.clone(), *to)));
            }
        }
    }

    /// Returns the steps reachable from `start`, including itself. `without` excludes a step and
    /// everything reachable only through it.
    pub(super) fn reachable(&self, start: usize, without: Option<usize>) -> BTreeSet<usize> {
        let (mut visited, mut pending) = (BTreeSet::from([start]), vec![start]);
        while let Some(index) = pending.pop() {
            if without == Some(index) {
                visited.remove(&index);
                continue;
            }
            let next = self
                .edges
                .range((index, String::new(), 0)..(index + 1, String::new(), 0));
            pending.extend(next.map(|(.., to)| *to).filter(|to| visited.insert(*to)));
        }
        visited
    }

    /// Returns the document's `nodes` and `edges` for a subset of the steps.
    pub(super) fn document(&self, included: &BTreeSet<usize>) -> (Vec<Value>, Vec<Value>) {
        let nodes = included.iter().map(|index| {
            let node = &self.nodes[*index];
            let mut object = Map::new();
            object.insert("id".to_owned(), node.id.as_str().into());
            object.insert("type".to_owned(), node.step.kind.as_str().into());
            if !node.step.ref_id.is_empty() {
                object.insert("ref_id".to_owned(), node.step.ref_id.as_str().into());
            }
            if !node.step.config.is_empty() {
                object.insert("config".to_owned(), Value::Object(node.step.config.clone()));
            }
            if let Some((x, y)) = node.coordinates {
                object.insert("x".to_owned(), json!(x.round() as i64));
                object.insert("y".to_owned(), json!(y.round() as i64));
            }
            Value::Object(object)
        });
        let edges = self
            .edges
            .iter()
            .filter(|(from, _, to)| included.contains(from) && included.contains(to));
        let edges = edges.map(|(from, label, to)| {
            let mut edge =
                json!({"source_id": self.nodes[*from].id, "target_id": self.nodes[*to].id});
            if !label.is_empty() {
                edge["label"] = label.as_str().into();
            }
            edge
        });
        (nodes.collect(), edges.collect())
    }
}

/// Returns an ID that no other step uses.
fn unique_id(id: &str, first_suffix: usize, used_ids: &mut HashSet<String>) -> String {
    let mut suffix = first_suffix;
    loop {
        let candidate = format!("{id}-{suffix}");
        if used_ids.insert(candidate.clone()) {
            return candidate;
        }
        suffix += 1;
    }
}

/// Resolves an edge to the fragment's steps that it leaves from, with the label to use for each.
fn resolve_outputs(
    fragment: &GraphFragment,
    edge: &LegacyWorkflowEdge,
    remarks: &mut ImportRemarks,
) -> Vec<(usize, String)> {
    let label = edge.label.as_str();
    let has_output = |name: &str| {
        fragment
            .outputs
            .iter()
            .any(|output| output.legacy_label.as_deref() == Some(name))
    };
    if label == ERROR && !has_output(ERROR) && !fragment.is_unfinished() {
        remarks.differs(
            &edge.pointer,
            "messages that fail in a step now take its `error` edge; Go Hermod never sent \
             failed messages along that edge, and sent other messages instead",
        );
        return fragment
            .fallible_steps()
            .into_iter()
            .map(|node| (node, ERROR.to_owned()))
            .collect();
    }
    let is_exact = has_output(label);
    let matching = fragment
        .outputs
        .iter()
        .filter(|output| match output.legacy_label.as_deref() {
            Some(legacy) if label.is_empty() => !output.is_side_output && !legacy.is_empty(),
            Some(legacy) => legacy == label,
            None => !is_exact,
        });
    let resolved = matching.map(|output| {
        // Keep the label, so that the user who completes the step can see its branches.
        let is_unfinished = fragment.nodes[output.node].kind == UNFINISHED;
        (
            output.node,
            if is_unfinished {
                label.to_owned()
            } else {
                output.label.clone()
            },
        )
    });
    let resolved: Vec<_> = resolved.collect();
    if resolved.is_empty() && !fragment.outputs.is_empty() {
        let branches: Vec<_> = fragment
            .outputs
            .iter()
            .filter_map(|output| output.legacy_label.as_deref())
            .collect();
        remarks.left_out(
            &edge.pointer,
            format!(
                "the edge is omitted because no message takes the label `{label}`, in Go Hermod \
                 either; the branches are `{}`",
                branches.join("`, `")
            ),
        );
    }
    resolved
}
