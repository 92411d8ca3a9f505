//! Input validation: unknown keys, messages that expand when decoded, and the error details visible
//! to a Viewer.

mod expansion;
mod unknown_keys;
mod viewer;

use serde_json::{Value, json};

use crate::documents::webhook_to_file;

/// Returns a workflow `id` that runs from the webhook `id` through `steps`, in order, to the file
/// `ID.ndjson`.
fn workflow_with_steps(id: &str, steps: &[(&str, Value)]) -> Value {
    let mut bundle = webhook_to_file();
    let (source, sink) = (format!("{id}-in"), format!("{id}-out"));
    let mut nodes = vec![json!({"id": "in", "type": "source", "ref_id": source})];
    for (index, (kind, config)) in steps.iter().enumerate() {
        nodes.push(json!({"id": format!("step{index}"), "type": kind, "config": config}));
    }
    nodes.push(json!({"id": "out", "type": "sink", "ref_id": sink}));
    let edge = |pair: &[Value]| json!({"source_id": pair[0]["id"], "target_id": pair[1]["id"]});
    bundle["workflow"]["id"] = id.into();
    bundle["workflow"]["edges"] = nodes.windows(2).map(edge).collect();
    bundle["workflow"]["nodes"] = nodes.into();
    bundle["sources"] = json!([{"id": source, "type": "webhook", "config": {"path": id}}]);
    bundle["sinks"] =
        json!([{"id": sink, "type": "file", "config": {"filename": format!("{id}.ndjson")}}]);
    bundle
}
