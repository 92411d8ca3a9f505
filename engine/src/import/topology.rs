//! Reads the steps and edges of a Go Hermod workflow.

use std::collections::{BTreeMap, BTreeSet};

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
    let found = keys.iter().filter_map(|key| value[*key].as_str());
    found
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
    found: &LegacyWorkflow<'a>,
    remarks: &mut ImportRemarks,
) -> (&'a [Value], &'a [Value]) {
    let list = |key: &str| {
        found
            .workflow
            .get(key)
            .and_then(Value::as_array)
            .map_or(&[][..], Vec::as_slice)
    };
    let (drawn, edges) = (list("nodes"), list("edges"));
    if drawn.len().max(edges.len()) > GRAPH_ELEMENTS_MAX {
        let message = format!(
            "the workflow has {} steps and {} edges; the import limit is {GRAPH_ELEMENTS_MAX} of each",
            drawn.len(),
            edges.len()
        );
        remarks.left_out(&found.pointer, message);
        return (&[], &[]);
    }
    if drawn.is_empty() {
        remarks.left_out(&found.pointer, "the workflow is empty: it has no `nodes`");
    }
    (drawn, edges)
}

/// Returns the converted steps and the edges between them.
pub(super) fn read(
    found: &LegacyWorkflow<'_>,
    ends: &mut ImportedConnectors,
    head: &Map<String, Value>,
    remarks: &mut ImportRemarks,
) -> (Vec<ConvertedStep>, Vec<LegacyWorkflowEdge>) {
    let (drawn, edges) = raw_graph(found, remarks);
    let (notes, others): (Vec<_>, Vec<_>) = drawn
        .iter()
        .enumerate()
        .partition(|(_, node)| node["type"] == "note");
    let originals = others.into_iter().map(|(nth, value)| RawLegacyStep {
        id: match &value["id"] {
            Value::String(id) if !id.is_empty() => id.clone(),
            Value::Number(id) => id.to_string(),
            _ => format!("node-{}", nth + 1),
        },
        index: nth,
        value,
    });
    let originals: Vec<_> = originals.collect();
    let notes: BTreeSet<&str> = notes.iter().map(|(_, note)| text(note, &["id"])).collect();
    let links = read_edges(edges, &originals, &notes, &found.pointer, remarks);
    let with_successors: BTreeSet<usize> = links.iter().map(|link| link.from).collect();
    let workflow = head["id"].as_str().unwrap_or_default();
    let steps = originals.iter().enumerate();
    let steps = steps.map(|(nth, original)| {
        convert_step(
            original,
            with_successors.contains(&nth),
            workflow,
            &found.pointer,
            ends,
            remarks,
        )
    });
    let mut steps: Vec<ConvertedStep> = steps.collect();
    // The labels on an unfinished step's outgoing edges are its branches.
    let forks = steps
        .iter()
        .map(|step| step.fragment.is_fork() || step.fragment.is_unfinished());
    let forks: Vec<bool> = forks.collect();
    for at in fan_in::convergence_points(steps.len(), &links, &forks) {
        let step = &mut steps[at];
        if !step.fragment.is_unfinished() {
            remarks.left_out(&step.pointer, CONVERGENCE_REMARK);
            let fragment = std::mem::take(&mut step.fragment);
            step.fragment =
                GraphFragment::unfinished(CONVERGENCE_REMARK, &Map::new()).then(fragment);
        }
    }
    (steps, links)
}

/// Reads the edges. Edges attached to notes are dropped along with the notes.
fn read_edges(
    edges: &[Value],
    originals: &[RawLegacyStep<'_>],
    notes: &BTreeSet<&str>,
    at: &str,
    remarks: &mut ImportRemarks,
) -> Vec<LegacyWorkflowEdge> {
    let steps = originals
        .iter()
        .enumerate()
        .map(|(place, original)| (original.id.as_str(), place));
    let steps: BTreeMap<&str, usize> = steps.collect();
    let mut links = Vec::new();
    for (nth, edge) in edges.iter().enumerate() {
        let pointer = format!("{at}/edges/{nth}");
        let ends = [
            text(edge, &["source_id", "sourceId", "source"]),
            text(edge, &["target_id", "targetId", "target"]),
        ];
        let [Some(from), Some(to)] = ends.map(|end| steps.get(end).copied()) else {
            if !ends.iter().any(|end| notes.contains(end)) {
                let message = format!(
                    "the edge from `{}` to `{}` references a step that does not exist",
                    ends[0], ends[1]
                );
                remarks.left_out(&pointer, message);
            }
            continue;
        };
        let own = text(&edge["config"], &["label"]);
        let label = if own.is_empty() {
            text(edge, &["label", "source_handle", "sourceHandle"])
        } else {
            own
        };
        links.push(LegacyWorkflowEdge {
            from,
            to,
            label: label.to_owned(),
            pointer,
        });
    }
    links
}

/// Converts one step.
fn convert_step(
    original: &RawLegacyStep<'_>,
    leads_on: bool,
    workflow: &str,
    at: &str,
    ends: &mut ImportedConnectors,
    remarks: &mut ImportRemarks,
) -> ConvertedStep {
    let (id, value) = (original.id.as_str(), original.value);
    let pointer = format!("{at}/nodes/{}", original.index);
    let empty = Map::new();
    let config = value["config"].as_object().unwrap_or(&empty);
    let kind = text(value, &["type"]);
    let own = text(value, &["ref_id", "refId"]);
    let ref_id = match if own.is_empty() {
        text(&value["config"], &["ref_id"])
    } else {
        own
    } {
        // Templates use these values for a source or sink that has yet to be created.
        "" | "new" => id,
        named => named,
    };
    if matches!(kind, "source" | "sink") {
        ends.add_inline(kind, ref_id, config, &pointer, remarks);
    }
    let mut context = ImportContext {
        workflow,
        node: id,
        pointer: pointer.clone(),
        remarks,
        lookups: &mut ends.lookups,
    };
    let legacy = LegacyStep {
        kind,
        ref_id,
        config,
        has_successors: leads_on,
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
