//! Parses the steps and edges of a definition, and validates the graph that they form.

mod structure;

use hermod_model::document::StepRef;
use hermod_sdk::{LookupQuery, Text};
use serde_json::{Map, Value};

use super::{
    connector::DeclaredConnector,
    keys,
    notes::{self, GraphWithoutNotes},
};
use crate::{
    graph::{self, CompiledGraph, ENCODE, GraphTarget, SCHEMA},
    plan::{
        DECODE, DocumentSection, EdgeDocument, GraphDocument, StepDocument, ValidationReport,
        check_label, encoded_option_keys,
    },
};

/// A workflow graph that has been parsed but not yet validated.
pub(super) struct DraftGraph {
    parsed: GraphWithoutNotes,
    /// The ID of each step in the definition, even if the step could not be parsed.
    step_ids: Vec<Option<String>>,
}

/// Parses a workflow's `nodes` and `edges`.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<DraftGraph> {
    read_with(section, step_with_reference, report)
}

/// Parses the `nodes` and `edges` of a workflow whose sources and sinks may not be defined yet.
pub(super) fn read_for_preview(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<DraftGraph> {
    read_with(section, read_step, report)
}

fn read_with(
    section: &mut DocumentSection<'_>,
    read_step: fn(&mut DocumentSection<'_>, &mut ValidationReport) -> Option<StepDocument>,
    report: &mut ValidationReport,
) -> Option<DraftGraph> {
    let nodes = section.list("nodes", read_step, report);
    let edges = section.list("edges", read_edge, report);
    let step_ids = section
        .value("nodes")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .map(|step| StepRef::from(step).id().map(str::to_owned))
        .collect();
    Some(DraftGraph {
        parsed: GraphWithoutNotes::new(nodes?, edges?, report),
        step_ids,
    })
}

impl DraftGraph {
    /// Copies each connector's format into the steps that refer to it, so
    /// that a backlog is decoded and encoded with the settings it was accepted under.
    pub(super) fn set_formats<T>(&mut self, kind: &str, declared: &[DeclaredConnector<T>]) {
        let nodes = self.parsed.nodes.iter_mut().flatten();
        for node in nodes.filter(|node| node.kind == kind) {
            let connector = declared.iter().find(|declared| declared.id == node.ref_id);
            node.config.extend(
                connector
                    .into_iter()
                    .flat_map(|connector| connector.settings.format.clone()),
            );
        }
    }

    /// Stores the workflow's schema in the first source step.
    pub(super) fn set_schema(&mut self, schema: Option<Value>) {
        let mut nodes = self.parsed.nodes.iter_mut().flatten();
        if let Some(node) = nodes.find(|node| node.kind == "source") {
            node.config
                .extend(schema.map(|schema| (SCHEMA.to_owned(), schema)));
        }
    }

    /// Returns the successfully parsed steps.
    pub(super) fn steps(&self) -> impl Iterator<Item = &StepDocument> {
        self.parsed.nodes.iter().flatten()
    }

    /// Returns the successfully parsed steps of a type, with their index in the definition.
    pub(super) fn steps_of_kind<'a>(
        &'a self,
        kind: &'a str,
    ) -> impl Iterator<Item = (usize, &'a StepDocument)> {
        let nodes = self.parsed.nodes.iter().enumerate();
        nodes.filter_map(move |(index, node)| {
            let node = node.as_ref().filter(|node| node.kind == kind)?;
            Some((self.parsed.original_index(index), node))
        })
    }

    /// Returns the queries against lookup sources: the step's index in the definition, the source
    /// ID, and the query.
    pub(super) fn lookup_queries(&self) -> impl Iterator<Item = (usize, String, LookupQuery)> {
        let nodes = self.parsed.nodes.iter().enumerate();
        nodes.filter_map(|(index, node)| {
            let (source, query) = graph::lookup_query(node.as_ref()?)?;
            Some((self.parsed.original_index(index), source, query))
        })
    }

    /// Records the unknown keys of all steps, whether or not the graph compiles.
    pub(super) fn find_unknown_keys(&self, report: &mut ValidationReport) {
        for (index, node) in self.parsed.nodes.iter().enumerate() {
            let pointer = format!("/workflow/nodes/{}", self.parsed.original_index(index));
            let unknown = node.iter().flat_map(|node| node.unknown_keys(&pointer));
            report.unknown_keys.extend(unknown);
        }
    }

    /// Validates the steps and the graph that they form.
    pub(super) fn check(
        &self,
        sinks: &[Text],
        report: &mut ValidationReport,
    ) -> Option<GraphDocument> {
        let target = GraphTarget::Sinks(sinks);
        let Some((document, compiled)) = self.compile(target, report) else {
            structure::check(self, target, report);
            return None;
        };

        self.parsed.warn(graph::warnings(&document, target), report);
        check_reachability(&document, &compiled, &self.parsed, report);
        Some(graph::normalize(&document))
    }

    /// Maps a step's index in the compiled graph to its index in the definition.
    pub(super) fn original_index(&self, node: usize) -> usize {
        self.parsed.original_index(node)
    }

    /// Compiles the graph, reporting every error.
    pub(super) fn compile(
        &self,
        target: GraphTarget<'_>,
        report: &mut ValidationReport,
    ) -> Option<(GraphDocument, CompiledGraph)> {
        let filtered = &self.parsed;
        let all_nodes: Option<Vec<_>> = filtered.nodes.iter().cloned().collect();
        let edges: Option<Vec<_>> = filtered.edges.iter().cloned().collect();
        let (Some(nodes), Some(edges)) = (all_nodes, edges) else {
            filtered.report(&graph::check_steps(&filtered.nodes, target), report);
            return None;
        };
        let document = GraphDocument { nodes, edges };
        match CompiledGraph::compile(&document, target) {
            Ok(compiled) => Some((document, compiled)),
            Err(problems) => {
                filtered.report(&problems, report);
                None
            }
        }
    }
}

/// Reports unreachable steps and dead ends.
fn check_reachability(
    document: &GraphDocument,
    compiled: &CompiledGraph,
    filtered: &GraphWithoutNotes,
    report: &mut ValidationReport,
) {
    let nodes = document.nodes.iter().zip(compiled.reachable());
    for (index, (node, is_reachable)) in nodes.enumerate() {
        let pointer = format!("/workflow/nodes/{}", filtered.original_index(index));
        let (id, kind) = (&node.id, node.kind.as_str());
        match (is_reachable, kind) {
            (false, "sink") => {
                let message =
                    format!("sink step `{id}` is unreachable, so it delivers nothing to its sink");
                report.error(pointer, message);
            }
            (false, _) => report.warn(
                pointer,
                format!("step `{id}` is unreachable and has no effect"),
            ),
            (true, "source") if compiled.downstream_sinks(index).is_empty() => {
                report.error(
                    pointer,
                    "no sink can be reached from this step, so nothing is delivered",
                );
            }
            (true, "source" | "sink") => {}
            (true, _) if compiled.downstream_sinks(index).is_empty() => {
                report.warn(
                    pointer,
                    format!("step `{id}` does not lead to a sink, so its messages are dropped"),
                );
            }
            (true, _) => {}
        }
    }
}

/// Parses a step, requiring `ref_id` on source and sink steps.
fn step_with_reference(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<StepDocument> {
    let node = read_step(section, report);
    let mut text = |key| {
        section
            .value(key)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    if let (kind @ ("source" | "sink"), "") = (text("type"), text("ref_id")) {
        let message =
            format!("`ref_id` is missing. Set it to the ID of the {kind} that this step refers to");
        report.error(section.pointer_to("ref_id"), message);
    }
    node
}

fn read_step(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<StepDocument> {
    if section.value("type").and_then(Value::as_str) == Some(notes::KIND) {
        // Notes are dropped, so their content is not validated.
        let id = section.text("id", report).unwrap_or_default();
        return Some(StepDocument {
            id: id.to_owned(),
            kind: notes::KIND.to_owned(),
            ref_id: String::new(),
            config: Map::new(),
        });
    }
    let id = section.required("id", report);
    if let Some(id) = id {
        check_label(id, &section.pointer_to("id"), report);
    }
    let kind = section.required("type", report);
    let ref_id = section.text("ref_id", report).unwrap_or_default();
    let mut config = section.map("config", report);
    if let (Some(kind), Some(config)) = (kind, &mut config) {
        reject_misplaced_settings(kind, config, &section.pointer_to("config"), report);
    }
    section.check_unread_keys(&keys::NODE, report);
    Some(StepDocument {
        id: id?.to_owned(),
        kind: kind?.to_owned(),
        ref_id: ref_id.to_owned(),
        config: config?,
    })
}

/// Removes and reports the settings of a connector or the workflow in a source or sink step.
fn reject_misplaced_settings(
    kind: &str,
    config: &mut Map<String, Value>,
    pointer: &str,
    report: &mut ValidationReport,
) {
    let graph_keys: &[&str] = match kind {
        "source" => &[DECODE, SCHEMA],
        "sink" => &[ENCODE],
        _ => return,
    };

    for key in graph_keys.iter().chain(encoded_option_keys(kind)) {
        if config.shift_remove(*key).is_none() {
            continue;
        }
        let location = match *key {
            DECODE | "on_oversized" => "next to the source's `config`",
            ENCODE | "on_table_event" | "on_target_loss" | "heal_within" | "rate_limit"
            | "lanes" => "next to the sink's `config`",
            _ => "at the workflow level",
        };
        report.error(
            format!("{pointer}/{key}"),
            format!("belongs {location}, not in the step"),
        );
    }
}

fn read_edge(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<EdgeDocument> {
    let id = section.text("id", report).unwrap_or_default();
    check_label(id, &section.pointer_to("id"), report);
    let source_id = section.required("source_id", report);
    let target_id = section.required("target_id", report);
    let edge_label = section.text("label", report).unwrap_or_default();
    let handle = section.text("source_handle", report).unwrap_or_default();
    let mut config_label = "";
    if let Some(mut config) = section.section("config", report) {
        config_label = config.text("label", report).unwrap_or_default();
        config.check_unread_keys(&keys::EDGE_CONFIG, report);
    }
    if !edge_label.is_empty() && !config_label.is_empty() && edge_label != config_label {
        let message = format!("conflicts with `label`, which is `{edge_label}`");
        report.error(format!("{}/label", section.pointer_to("config")), message);
    }
    section.check_unread_keys(&keys::EDGE, report);
    Some(EdgeDocument {
        id: id.to_owned(),
        source_id: source_id?.to_owned(),
        target_id: target_id?.to_owned(),
        label: if edge_label.is_empty() {
            config_label
        } else {
            edge_label
        }
        .to_owned(),
        source_handle: handle.to_owned(),
    })
}
