//! Removes Go Hermod editor notes, which are annotations that carry no messages.

use std::collections::HashSet;

use hermod_sdk::{ConfigProblem, ConfigProblems};

use crate::plan::{EdgeDocument, StepDocument, ValidationReport};

/// The step type of a note.
pub(super) const KIND: &str = "note";

/// Steps and edges with notes removed, and their original indexes in the definition.
#[derive(Default)]
pub(super) struct GraphWithoutNotes {
    pub(super) nodes: Vec<Option<StepDocument>>,
    pub(super) edges: Vec<Option<EdgeDocument>>,
    node_indexes: Vec<usize>,
    edge_indexes: Vec<usize>,
}

impl GraphWithoutNotes {
    /// Removes notes and their edges, with a warning for each.
    pub(super) fn new(
        nodes: Vec<Option<StepDocument>>,
        edges: Vec<Option<EdgeDocument>>,
        report: &mut ValidationReport,
    ) -> Self {
        let is_note = |node: &Option<StepDocument>| node.as_ref().is_some_and(|n| n.kind == KIND);
        let ids = |want_notes: bool| -> HashSet<String> {
            let matching = nodes.iter().filter(|node| is_note(node) == want_notes);
            matching.flatten().map(|node| node.id.clone()).collect()
        };
        let (mut note_ids, step_ids) = (ids(true), ids(false));
        // If a step shares a note's ID, the edges belong to the step.
        note_ids.retain(|id| !id.is_empty() && !step_ids.contains(id));
        let mut graph = Self::default();
        for (index, node) in nodes.into_iter().enumerate() {
            if let Some(note) = node.as_ref().filter(|node| node.kind == KIND) {
                let message = format!("note `{}` is only an annotation and is ignored", note.id);
                report.warn(format!("/workflow/nodes/{index}"), message);
                continue;
            }
            graph.nodes.push(node);
            graph.node_indexes.push(index);
        }
        for (index, edge) in edges.into_iter().enumerate() {
            let endpoints = edge.as_ref().map(|edge| [&edge.source_id, &edge.target_id]);
            let note = endpoints
                .into_iter()
                .flatten()
                .find(|end| note_ids.contains(*end));
            if let Some(note) = note {
                let message = format!("this edge is attached to note `{note}` and is ignored");
                report.warn(format!("/workflow/edges/{index}"), message);
                continue;
            }
            graph.edges.push(edge);
            graph.edge_indexes.push(index);
        }
        graph
    }

    /// Returns a step's original index in the definition.
    pub(super) fn original_index(&self, node: usize) -> usize {
        self.node_indexes.get(node).copied().unwrap_or(node)
    }

    /// Reports graph errors, mapping their pointers back to the definition that includes notes.
    pub(super) fn report(&self, problems: &ConfigProblems, report: &mut ValidationReport) {
        for problem in problems {
            report.error(self.pointer(problem), problem.message.clone());
        }
    }

    /// Reports graph warnings, mapping their pointers in the same way.
    pub(super) fn warn(&self, warnings: Vec<ConfigProblem>, report: &mut ValidationReport) {
        for warning in warnings {
            report.warn(self.pointer(&warning), warning.message);
        }
    }

    fn pointer(&self, problem: &ConfigProblem) -> String {
        let remapped = self.remap_pointer(&problem.pointer);
        format!("/workflow{}", remapped.as_ref().unwrap_or(&problem.pointer))
    }

    fn remap_pointer(&self, pointer: &str) -> Option<String> {
        let mut segments = pointer.splitn(4, '/').skip(1);
        let (list, index) = (segments.next()?, segments.next()?);
        let indexes = match list {
            "nodes" => &self.node_indexes,
            "edges" => &self.edge_indexes,
            _ => return None,
        };
        let original = indexes.get(index.parse::<usize>().ok()?)?;
        let rest = segments
            .next()
            .map_or_else(String::new, |rest| format!("/{rest}"));
        Some(format!("/{list}/{original}{rest}"))
    }
}
