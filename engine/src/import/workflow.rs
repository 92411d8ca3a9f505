//! Converts a Go Hermod workflow into a workflow document.

use std::collections::{BTreeMap, BTreeSet};

use hermod_model::document::ConnectorRef;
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
    legacy: &LegacyWorkflow<'_>,
    catalog: &ConnectorCatalog,
    remarks: &mut ImportRemarks,
) -> Value {
    let workflow_pointer = legacy.pointer.as_str();
    let metadata = metadata::read(legacy, remarks);
    let mut connectors = ImportedConnectors::new(legacy, remarks);
    let (steps, edges) = topology::read(legacy, &mut connectors, &metadata, remarks);
    let mut graph = ImportedGraph::new(steps, &edges, remarks);
    let limits = extract_rate_limits(&mut graph, workflow_pointer, remarks);
    let nodes = graph.nodes.iter().enumerate();
    let sources = nodes.filter(|(_, node)| node.step.kind == "source");
    let mut included: BTreeSet<usize> = sources
        .flat_map(|(source, _)| graph.reachable(source, None))
        .collect();
    if included.is_empty() {
        included = (0..graph.nodes.len())
            .filter(|index| !is_bypassed(&graph, *index))
            .collect();
    }
    let document = build_document(
        &metadata,
        &graph,
        &included,
        &connectors,
        &limits,
        workflow_pointer,
    );
    validation::validate_document(&document, catalog, remarks);
    document.bundle
}

fn is_bypassed(graph: &ImportedGraph, node: usize) -> bool {
    matches!(graph.nodes[node].step.kind.as_str(), "" | RATE_LIMIT)
}

/// Returns the rate limit of each sink in messages per second, and removes the rate limit steps.
fn extract_rate_limits(
    graph: &mut ImportedGraph,
    workflow_pointer: &str,
    remarks: &mut ImportRemarks,
) -> BTreeMap<String, u64> {
    let (mut limits, count) = (BTreeMap::new(), graph.nodes.len());
    for limit in (0..count)
        .filter(|index| graph.nodes[*index].step.kind == RATE_LIMIT)
        .collect::<Vec<_>>()
    {
        let rate = graph.nodes[limit].step.config["rate"]
            .as_u64()
            .unwrap_or(100);
        let sources = (0..count).filter(|index| graph.nodes[*index].step.kind == "source");
        let bypassing: BTreeSet<usize> = sources
            .flat_map(|source| graph.reachable(source, Some(limit)))
            .collect();
        for index in graph.reachable(limit, None) {
            let step = &graph.nodes[index].step;
            if step.kind != "sink" {
                continue;
            }
            if bypassing.contains(&index) {
                let message = format!(
                    "sink `{}` has no rate limit, because some of its messages bypass the limit \
                     step. Set `rate_limit` next to its `config`",
                    step.ref_id
                );
                remarks.left_out(workflow_pointer, message);
                continue;
            }
            let lowest = limits.entry(step.ref_id.clone()).or_insert(rate);
            *lowest = rate.min(*lowest);
        }
    }
    graph.bypass(RATE_LIMIT);
    limits
}

/// Returns the sinks that a workflow writes to, including the members of sink groups.
fn referenced_sinks<'a>(
    direct_ids: BTreeSet<&'a str>,
    metadata: &'a Map<String, Value>,
    connectors: &'a ImportedConnectors,
) -> BTreeSet<&'a str> {
    let mut sink_ids = direct_ids;
    sink_ids.extend(metadata.get("dead_letter_sink_id").and_then(Value::as_str));
    let mut pending: Vec<&str> = sink_ids.iter().copied().collect();
    while let Some(id) = pending.pop() {
        let config = connectors
            .sinks
            .get(id)
            .map(|(sink, _)| ConnectorRef::from(sink).config());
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
    workflow_pointer: &str,
) -> ImportedDocument {
    let step = || included.iter().map(|index| &graph.nodes[*index].step);
    let ref_ids = |kind: &str| -> BTreeSet<&str> {
        let nodes = step().filter(|step| step.kind == kind);
        nodes.map(|step| step.ref_id.as_str()).collect()
    };
    let used_sources = ref_ids("source");
    let used_sources = connectors
        .sources
        .iter()
        .filter(|(id, _)| used_sources.contains(id.as_str()));
    let used_sources = used_sources.map(|(_, (source, pointer))| (source.clone(), pointer.clone()));
    let lookups: BTreeSet<&str> = step()
        .filter_map(|step| step.config.get("source")?.as_str())
        .collect();
    let lookups = connectors.lookups.generated.iter().filter(|source| {
        ConnectorRef::from(*source)
            .id()
            .is_some_and(|id| lookups.contains(id))
    });
    let (sources, source_pointers): (Vec<Value>, _) = used_sources
        .chain(lookups.map(|source| (source.clone(), workflow_pointer.to_owned())))
        .unzip();
    let used_sinks = referenced_sinks(ref_ids("sink"), metadata, connectors);
    let used_sinks = connectors
        .sinks
        .iter()
        .filter(|(id, _)| used_sinks.contains(id.as_str()));
    let used_sinks = used_sinks.map(|(id, (sink, pointer))| {
        let mut sink = sink.clone();
        if let Some(limit) = limits.get(id) {
            sink["rate_limit"] = (*limit).into();
        }
        (sink, pointer.clone())
    });
    let (sinks, sink_pointers): (Vec<Value>, _) = used_sinks.unzip();
    let (nodes, edges) = graph.document(included);
    let mut workflow = metadata.clone();
    workflow.insert("nodes".to_owned(), nodes.into());
    workflow.insert("edges".to_owned(), edges.into());
    ImportedDocument {
        bundle: json!({"workflow": workflow, "sources": sources, "sinks": sinks}),
        nodes: included
            .iter()
            .map(|index| graph.nodes[*index].pointer.clone())
            .collect(),
        sources: source_pointers,
        sinks: sink_pointers,
        pointer: workflow_pointer.to_owned(),
    }
}
