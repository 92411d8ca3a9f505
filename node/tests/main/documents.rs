//! Workflow documents for tests, and functions that inspect their sinks' output.

use std::{
    collections::BTreeSet,
    fs::{self, File, OpenOptions},
    path::Path,
};

use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};

/// Returns a workflow from the webhook `in` to the file `out.ndjson`, with acknowledgment level
/// `durable`.
pub(crate) fn webhook_to_file() -> Value {
    json!({
        "workflow": {
            "id": "orders",
            "acknowledge": "durable",
            "max_retries": 0,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "hook"},
                {"id": "out", "type": "sink", "ref_id": "file"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "hook", "type": "webhook", "config": {"path": "in"}}],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}],
    })
}

/// Returns a workflow from a generator to the file `out.ndjson`.
pub(crate) fn generator_to_file(count: u64) -> Value {
    let mut document = webhook_to_file();
    document["workflow"]["acknowledge"] = json!("delivered");
    document["sources"] = json!([{"id": "hook", "type": "generator", "config": {"count": count, "rate": 0, "seed": 7}}]);
    document
}

pub(crate) fn write(directory: &Path, name: &str, document: &Value) {
    fs::write(directory.join(name), document.to_string()).unwrap();
}

/// Creates a temporary directory containing `document` as `w.json`.
pub(crate) fn directory_with(document: &Value) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), "w.json", document);
    directory
}

/// Returns the complete lines that a file sink has written.
pub(crate) fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    let complete = text.rfind('\n').map_or("", |end| &text[..end]);
    complete.lines().map(str::to_owned).collect()
}

/// Returns the entries of `expected` that are missing from a file sink's output.
pub(crate) fn missing(file: &Path, expected: &BTreeSet<String>) -> Vec<String> {
    let delivered: BTreeSet<_> = lines(file).into_iter().collect();
    expected.difference(&delivered).cloned().collect()
}

/// Simulates a sink outage by locking the output file. The sink cannot write until the returned
/// file is dropped.
pub(crate) fn lock_sink_file(file: &Path) -> File {
    let locked = OpenOptions::new()
        .create(true)
        .append(true)
        .open(file)
        .unwrap();
    flock(&locked, FlockOperation::LockExclusive).unwrap();
    locked
}
