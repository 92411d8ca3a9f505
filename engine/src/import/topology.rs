//! Reads the steps and edges of a Go Hermod workflow.

use std::collections::{BTreeMap, BTreeSet};

use hermod_model::document::StepRef;
use serde_json::{Map, Value};

use super::{
    connector_set::ImportedConnectors,
    context::ImportContext,
    fan_in,
    fragment::GraphFragment,
    graph_builder::{ConvertedStep, LegacyWorkflowEdge},
    input::LegacyWorkflow,
    node::{LegacyStep, node},
    remarks::ImportRemarks,
};

const CONVERGENCE_REMARK: &str = "copies of a message converge at this step. Go Hermod forwards one copy, or none if a branch \
 drops its copy; now every copy is forwarded. Put the steps of these branches in sequence, or \
 remove this step if you want every copy";

/// Returns the first non-empty string found under any of `keys`.
fn text<'a>(value: &'a Value, keys: &[&str]) -> &'a str {
    let strings = keys.iter().filter_map(|key| value[*key].as_str());
    strings
        .map(str::trim)
        .find(|text| !text.is_empty())
        .unwrap_or_default()
}

/// Maximum number of steps or edges to process: several times the limit for a workflow (I9).
const GRAPH_ELEMENTS_MAX: usize = 8_000;

/// An unconverted step and its index in `nodes`.
struct RawLegacyStep<'a> {
    id: String,
    index: usize,
    value: &'a Value,
}

/// Returns the raw steps and edges, or empty slices if there are too many.
fn raw_graph<'a>(
    legacy: &LegacyWorkflow<'a>,
    remarks: &mut ImportRemarks,
) -> (&'a [Value], &'a [Value]) {
    let list = |key: &str| {
        legacy
            .workflow
            .get(key)
            .and_then(Value::as_array)
            .map_or(&[][..], Vec::as_slice)
    };
    let (nodes, edges) = (list("nodes"), list("edges"));
    if nodes.len().max(edges.len()) > GRAPH_ELEMENTS_MAX {
        let message = format!(
            "the workflow has {} steps and {} edges; the import limit is {GRAPH_ELEMENTS_MAX} of each",
            nodes.len(),
            edges.len()
        );
        remarks.left_out(&legacy.pointer, message);
        return (&[], &[]);
    }
    if nodes.is_empty() {
        remarks.left_out(&legacy.pointer, "the workflow is empty: it has no `nodes`");
    }
    (nodes, edges)
}

/// Returns the converted steps and the edges between them.
pub(super) fn read(
    legacy: &LegacyWorkflow<'_>,
    connectors: &mut ImportedConnectors,
    metadata: &Map<String, Value>,
    remarks: &mut ImportRemarks,
) -> (Vec<ConvertedStep>, Vec<LegacyWorkflowEdge>) {
    let (nodes, edges) = raw_graph(legacy, remarks);
    let (annotations, step_nodes): (Vec<_>, Vec<_>) = nodes
        .iter()
        .enumerate()
        .partition(|(_, node)| StepRef::from(*node).kind() == "note");
    let originals = step_nodes.into_iter().map(|(index, value)| RawLegacyStep {
        id: match StepRef::from(value).id_value() {
            Value::String(id) if !id.is_empty() => id.clone(),
            Value::Number(id) => id.to_string(),
            _ => format!("node-{}", index + 1),
        },
        index,
        value,
    });
    let originals: Vec<_> = originals.collect();
    let annotations: BTreeSet<&str> = annotations
        .iter()
        .map(|(_, note)| text(note, &["id"]))
        .collect();
    let legacy_edges = read_edges(edges, &originals, &annotations, &legacy.pointer, remarks);
    let with_successors: BTreeSet<usize> = legacy_edges.iter().map(|edge| edge.from).collect();
    let workflow = metadata["id"].as_str().unwrap_or_default();
    let steps = originals.iter().enumerate();
    let steps = steps.map(|(index, original)| {
        convert_step(
            original,
            with_successors.contains(&index),
            workflow,
            &legacy.pointer,
            connectors,
            remarks,
        )
    });
    let mut steps: Vec<ConvertedStep> = steps.collect();
    // The labels on an unfinished step's outgoing edges are its branches.
    let forks = steps
        .iter()
        .map(|step| step.fragment.is_fork() || step.fragment.is_unfinished());
    let forks: Vec<bool> = forks.collect();
    for at in fan_in::convergence_points(steps.len(), &legacy_edges, &forks) {
        let step = &mut steps[at];
        if !step.fragment.is_unfinished() {
            remarks.left_out(&step.pointer, CONVERGENCE_REMARK);
            let fragment = std::mem::take(&mut step.fragment);
            step.fragment =
                GraphFragment::unfinished(CONVERGENCE_REMARK, &Map::new()).then(fragment);
        }
    }
    (steps, legacy_edges)
}

/// Reads the edges. Edges attached to notes are dropped along with the notes.
fn read_edges(
    edges: &[Value],
    originals: &[RawLegacyStep<'_>],
    notes: &BTreeSet<&str>,
    base_pointer: &str,
    remarks: &mut ImportRemarks,
) -> Vec<LegacyWorkflowEdge> {
    let steps = originals
        .iter()
        .enumerate()
        .map(|(index, original)| (original.id.as_str(), index));
    let steps: BTreeMap<&str, usize> = steps.collect();
    let mut legacy_edges = Vec::new();
    for (edge_index, edge) in edges.iter().enumerate() {
        let pointer = format!("{base_pointer}/edges/{edge_index}");
        let endpoints = [
            text(edge, &["source_id", "sourceId", "source"]),
            text(edge, &["target_id", "targetId", "target"]),
        ];
        let [Some(from), Some(to)] = endpoints.map(|end| steps.get(end).copied()) else {
            if !endpoints.iter().any(|end| notes.contains(end)) {
                let message = format!(
                    "the edge from `{}` to `{}` references a step that does not exist",
                    endpoints[0], endpoints[1]
                );
                remarks.left_out(&pointer, message);
            }
            continue;
        };
        let config_label = text(&edge["config"], &["label"]);
        let label = if config_label.is_empty() {
            text(edge, &["label", "source_handle", "sourceHandle"])
        } else {
            config_label
        };
        legacy_edges.push(LegacyWorkflowEdge {
            from,
            to,
            label: label.to_owned(),
            pointer,
        });
    }
    legacy_edges
}

/// Converts one step.
fn convert_step(
    original: &RawLegacyStep<'_>,
    has_successors: bool,
    workflow: &str,
    base_pointer: &str,
    connectors: &mut ImportedConnectors,
    remarks: &mut ImportRemarks,
) -> ConvertedStep {
    let (id, value) = (original.id.as_str(), original.value);
    let pointer = format!("{base_pointer}/nodes/{}", original.index);
    let empty = Map::new();
    let stated_config = StepRef::from(value).config();
    let config = stated_config.as_object().unwrap_or(&empty);
    let kind = text(value, &["type"]);
    let top_level_ref = text(value, &["ref_id", "refId"]);
    let ref_id = match if top_level_ref.is_empty() {
        text(stated_config, &["ref_id"])
    } else {
        top_level_ref
    } {
        // Templates use these values for a source or sink that has yet to be created.
        "" | "new" => id,
        explicit => explicit,
    };
    if matches!(kind, "source" | "sink") {
        connectors.add_inline(kind, ref_id, config, &pointer, remarks);
    }
    let mut context = ImportContext {
        workflow,
        node: id,
        pointer: pointer.clone(),
        remarks,
        lookups: &mut connectors.lookups,
    };
    let legacy = LegacyStep {
        kind,
        ref_id,
        config,
        has_successors,
    };
    let mut fragment = node(&legacy, &mut context);
    if let Some(label) = config
        .get("label")
        .filter(|label| label.is_string() && **label != "")
    {
        fragment.nodes[0]
            .config
            .entry("label")
            .or_insert_with(|| label.clone());
    }
    ConvertedStep {
        id: id.to_owned(),
        pointer,
        coordinates: value["x"].as_f64().zip(value["y"].as_f64()),
        fragment,
    }
}
