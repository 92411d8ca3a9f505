//! Converts a Go Hermod workflow into a workflow document.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::{
    connector_set::ImportedConnectors, graph_builder::ImportedGraph, input::LegacyWorkflow,
    metadata, remarks::ImportRemarks, step::RATE_LIMIT, topology, validation,
};
use crate::plan::ConnectorCatalog;

/// An imported document and the origin of its parts.
pub(super) struct ImportedDocument {
    pub(super) bundle: Value,
    /// JSON pointers to the original steps, sources and sinks.
    pub(super) nodes: Vec<String>,
    pub(super) sources: Vec<String>,
    pub(super) sinks: Vec<String>,
    /// JSON pointer to the original workflow.
    pub(super) pointer: String,
}

/// Converts a workflow and validates the resulting document.
pub(super) fn workflow(
    found: &LegacyWorkflow<'_>,
    catalog: &ConnectorCatalog,
    remarks: &mut ImportRemarks,
) -> Value {
    let at = found.pointer.as_str();
    let metadata = metadata::read(found, remarks);
    let mut connectors = ImportedConnectors::new(found, remarks);
    let (steps, links) = topology::read(found, &mut connectors, &metadata, remarks);
    let mut graph = ImportedGraph::new(steps, &links, remarks);
    let limits = extract_rate_limits(&mut graph, at, remarks);
    let nodes = graph.nodes.iter().enumerate();
    let starts = nodes.filter(|(_, node)| node.step.kind == "source");
    let mut included: BTreeSet<usize> = starts
        .flat_map(|(start, _)| graph.reachable(start, None))
        .collect();
    if included.is_empty() {
        included = (0..graph.nodes.len())
            .filter(|nth| !is_bypassed(&graph, *nth))
            .collect();
    }
    let document = build_document(&metadata, &graph, &included, &connectors, &limits, at);
    validation::validate_document(&document, catalog, remarks);
    document.bundle
}

fn is_bypassed(graph: &ImportedGraph, node: usize) -> bool {
    matches!(graph.nodes[node].step.kind.as_str(), "" | RATE_LIMIT)
}

/// Returns the rate limit of each sink in messages per second, and removes the rate limit steps.
fn extract_rate_limits(
    graph: &mut ImportedGraph,
    at: &str,
    remarks: &mut ImportRemarks,
) -> BTreeMap<String, u64> {
    let (mut limits, count) = (BTreeMap::new(), graph.nodes.len());
    for limit in (0..count)
        .filter(|nth| graph.nodes[*nth].step.kind == RATE_LIMIT)
        .collect::<Vec<_>>()
    {
        let rate = graph.nodes[limit].step.config["rate"]
            .as_u64()
            .unwrap_or(100);
        let starts = (0..count).filter(|nth| graph.nodes[*nth].step.kind == "source");
        let bypassing: BTreeSet<usize> = starts
            .flat_map(|start| graph.reachable(start, Some(limit)))
            .collect();
        for nth in graph.reachable(limit, None) {
            let created = &graph.nodes[nth].step;
            if created.kind != "sink" {
                continue;
            }
            if bypassing.contains(&nth) {
                let message = format!(
                    "sink `{}` has no rate limit, because some of its messages bypass the limit \
                     step; set `rate_limit` next to its `config`",
                    created.ref_id
                );
                remarks.left_out(at, message);
                continue;
            }
            let lowest = limits.entry(created.ref_id.clone()).or_insert(rate);
            *lowest = rate.min(*lowest);
        }
    }
    graph.bypass(RATE_LIMIT);
    limits
}

/// Returns the sinks that a workflow writes to, including the members of sink groups.
fn referenced_sinks<'a>(
    named: BTreeSet<&'a str>,
    metadata: &'a Map<String, Value>,
    connectors: &'a ImportedConnectors,
) -> BTreeSet<&'a str> {
    let mut sink_ids = named;
    sink_ids.extend(metadata.get("dead_letter_sink_id").and_then(Value::as_str));
    let mut pending: Vec<&str> = sink_ids.iter().copied().collect();
    while let Some(id) = pending.pop() {
        let config = connectors.sinks.get(id).map(|(sink, _)| &sink["config"]);
        for key in ["primary_id", "fallback_ids", "sink_ids"] {
            let members: Vec<&str> = match config.map(|config| &config[key]) {
                Some(Value::String(ids)) => ids.split(',').map(str::trim).collect(),
                Some(Value::Array(ids)) => ids.iter().filter_map(Value::as_str).collect(),
                _ => Vec::new(),
            };
            pending.extend(members.into_iter().filter(|id| sink_ids.insert(id)));
        }
    }
    sink_ids
}

/// Builds a document from a subset of the steps and the sources and sinks that they reference.
fn build_document(
    metadata: &Map<String, Value>,
    graph: &ImportedGraph,
    included: &BTreeSet<usize>,
    connectors: &ImportedConnectors,
    limits: &BTreeMap<String, u64>,
    at: &str,
) -> ImportedDocument {
    let created = || included.iter().map(|nth| &graph.nodes[*nth].step);
    let named = |kind: &str| -> BTreeSet<&str> {
        let nodes = created().filter(|created| created.kind == kind);
        nodes.map(|created| created.ref_id.as_str()).collect()
    };
    let read = named("source");
    let read = connectors
        .sources
        .iter()
        .filter(|(id, _)| read.contains(id.as_str()));
    let read = read.map(|(_, (source, pointer))| (source.clone(), pointer.clone()));
    let lookups: BTreeSet<&str> = created()
        .filter_map(|created| created.config.get("source")?.as_str())
        .collect();
    let lookups = connectors
        .lookups
        .generated
        .iter()
        .filter(|source| source["id"].as_str().is_some_and(|id| lookups.contains(id)));
    let (sources, source_pointers): (Vec<Value>, _) = read
        .chain(lookups.map(|source| (source.clone(), at.to_owned())))
        .unzip();
    let written = referenced_sinks(named("sink"), metadata, connectors);
    let written = connectors
        .sinks
        .iter()
        .filter(|(id, _)| written.contains(id.as_str()));
    let written = written.map(|(id, (sink, pointer))| {
        let mut sink = sink.clone();
        if let Some(limit) = limits.get(id) {
            sink["rate_limit"] = (*limit).into();
        }
        (sink, pointer.clone())
    });
    let (sinks, sink_pointers): (Vec<Value>, _) = written.unzip();
    let (nodes, edges) = graph.document(included);
    let mut workflow = metadata.clone();
    workflow.insert("nodes".to_owned(), nodes.into());
    workflow.insert("edges".to_owned(), edges.into());
    ImportedDocument {
        bundle: json!({"workflow": workflow, "sources": sources, "sinks": sinks}),
        nodes: included
            .iter()
            .map(|nth| graph.nodes[*nth].pointer.clone())
            .collect(),
        sources: source_pointers,
        sinks: sink_pointers,
        pointer: at.to_owned(),
    }
}
