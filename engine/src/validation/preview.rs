//! Compiles the graph and schema of a workflow that is still being edited.

use hermod_sdk::{ConfigProblems, Text};
use serde_json::Value;

use super::{edition::Edition, graph, schema};
use crate::{
    graph::{CompiledGraph, GraphTarget},
    plan::{DocumentSection, GraphDocument, ValidationReport},
};

/// A graph whose sources and sinks need not exist.
pub(crate) struct PreviewGraph {
    pub(crate) graph: CompiledGraph,
    pub(crate) document: GraphDocument,
    /// For each step, the source or sink it refers to. May be empty.
    pub(crate) references: Vec<Text>,
    /// For each step, its index in the definition.
    pub(crate) original_indexes: Vec<usize>,
}

/// Parses only a workflow's `nodes`, `edges`, edition and schema. Referenced schemas must be in its
/// `schemas`.
///
/// # Errors
/// Returns all problems at once, with pointers under `/workflow/…`.
pub(crate) fn compile_preview(workflow: &Value) -> Result<PreviewGraph, ConfigProblems> {
    let mut report = ValidationReport::default();
    match read(workflow, &mut report) {
        Some(preview) if report.problems.is_empty() => Ok(preview),
        _ => Err(report.problems),
    }
}

fn read(workflow: &Value, report: &mut ValidationReport) -> Option<PreviewGraph> {
    let mut section = DocumentSection::new(workflow, "/workflow", report)?;
    let mut draft = graph::read_for_preview(&mut section, report)?;
    let schemas = schema::read_bundled(&mut section, report);
    draft.set_schema(schema::read(&mut section, &schemas, report));
    let (document, graph) = draft.compile(GraphTarget::Anywhere, report)?;
    let edition = Edition::of(workflow).unwrap_or(Edition::LATEST);
    let nodes = document.nodes.iter();
    Some(PreviewGraph {
        graph: graph.with_checks(edition.checks()),
        original_indexes: (0..nodes.len())
            .map(|index| draft.original_index(index))
            .collect(),
        references: nodes.map(|node| node.ref_id.as_str().into()).collect(),
        document,
    })
}
