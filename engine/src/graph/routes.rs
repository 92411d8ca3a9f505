//! Tells whether two versions of a graph choose the same messages for a sink.

use std::collections::{BTreeMap, HashMap};

use hermod_sdk::Text;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::stateful_kind;
use crate::plan::{GraphDocument, StepDocument};

/// The [route](routes) of a sink that gets every message.
pub(crate) const EVERY_MESSAGE: u64 = 0;

/// The types of steps that pass on each message, unless they fail.
const PASSING_STEPS: [&str; 5] = ["convert", "drop_fields", "log", "mask", "rename"];

/// Hashes the steps before each sink, stateful step and `approve` step, by its ID.
pub(crate) fn upstream_digests(graph: &GraphDocument) -> BTreeMap<Text, u64> {
    let mut known = HashMap::new();
    let mut digests = BTreeMap::<Text, u64>::new();
    for step in &graph.nodes {
        if let Some(id) = destination_id(step) {
            // Several steps may write to one sink.
            let sum = digests.entry(id.to_owned().into()).or_default();
            *sum = sum.wrapping_add(digest(graph, step, &mut known));
        }
    }
    digests
}

/// Like [`upstream_digests`], but the steps do not count where every message passes them.
pub(crate) fn routes(graph: &GraphDocument) -> BTreeMap<Text, u64> {
    let mut routes = upstream_digests(graph);
    let sources = graph.nodes.iter().filter(|step| step.kind == "source");
    let mut pending: Vec<&StepDocument> = sources.collect();
    if pending.len() > 1 {
        return routes;
    }

    while let Some(from) = pending.pop() {
        let followers = graph
            .edges
            .iter()
            .filter(|edge| edge.source_id == from.id && edge.branch().is_empty())
            .filter_map(|edge| graph.nodes.iter().find(|step| step.id == edge.target_id));
        for step in followers {
            if let Some(id) = destination_id(step) {
                routes.insert(id.to_owned().into(), EVERY_MESSAGE);
            } else if PASSING_STEPS.contains(&step.kind.as_str())
                && !step.config.contains_key("on_error")
            {
                pending.push(step);
            }
        }
    }
    routes
}

fn destination_id(step: &StepDocument) -> Option<&str> {
    match step.kind.as_str() {
        "sink" => Some(&step.ref_id),
        kind if kind == "approve" || stateful_kind(kind).is_some() => Some(&step.id),
        _ => None,
    }
}

/// Hashes a step and all that lead to it. Step IDs do not count, because generated ones shift, and
/// neither does a source's configuration, which holds options of the workflow.
fn digest<'a>(
    graph: &'a GraphDocument,
    step: &'a StepDocument,
    known: &mut HashMap<&'a str, u64>,
) -> u64 {
    if step.kind == "source" {
        return 0;
    }
    if let Some(digest) = known.get(step.id.as_str()) {
        return *digest;
    }

    // Ends the recursion, even in a cycle.
    known.insert(&step.id, 0);
    let mut inputs = Vec::new();
    for edge in graph.edges.iter().filter(|edge| edge.target_id == step.id) {
        if let Some(input) = graph.nodes.iter().find(|node| node.id == edge.source_id) {
            inputs.push((digest(graph, input, known), edge.branch()));
        }
    }
    inputs.sort_unstable();

    let hash = Sha256::digest(json!([step.kind, step.config, inputs]).to_string());
    let digest = hash.first_chunk().copied().map_or(0, u64::from_le_bytes);
    known.insert(&step.id, digest);
    digest
}
