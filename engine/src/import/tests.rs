//! Tests that an imported workflow processes messages as the Go Hermod would.

mod connectors;
mod input_formats;
mod lookups;
mod reshaping;
mod step_types;
mod transformations;

use serde_json::{Value, json};

use super::{ImportOutcome, ImportRemarkKind, import};
use crate::{check, run_tests, validation::tests::CATALOG};

/// Builds an export that chains the given steps between the source `in` and the sink `out`.
fn export(nodes: &[Value]) -> Value {
    let mut all_nodes = vec![json!({"id": "in", "type": "source", "ref_id": "src"})];
    all_nodes.extend(nodes.iter().cloned());
    all_nodes.push(json!({"id": "out", "type": "sink", "ref_id": "out"}));
    let ids: Vec<_> = all_nodes.iter().map(|node| node["id"].clone()).collect();
    let edges = ids.windows(2).enumerate().map(|(index, pair)| {
        json!({"id": format!("e{index}"), "source_id": pair[0], "target_id": pair[1], "source_handle": "", "config": {}})
    });
    json!({
        "workflow": {"id": "w", "name": "W", "active": true, "nodes": all_nodes, "edges": edges.collect::<Value>()},
        "sources": [{"id": "src", "name": "Source", "type": "file", "config": {"path": "a"}}],
        "sinks": [{"id": "out", "name": "Out", "type": "file", "config": {"path": "b"}}]})
}

fn node(kind: &str, config: &Value) -> Value {
    json!({"id": "n", "type": kind, "config": config, "x": 10, "y": 20})
}

/// Builds a `transformation` step in the Go Hermod's format.
fn step(kind: &str, config: &Value) -> Value {
    let mut config = config.clone();
    config["transType"] = kind.into();
    node("transformation", &config)
}

fn run_import(input: &Value) -> ImportOutcome {
    import(input, &CATALOG)
}

/// Returns the remarks of one kind, formatted as `pointer: message`.
fn remark_messages(imported: &ImportOutcome, kind: ImportRemarkKind) -> Vec<String> {
    let remarks = imported.remarks.iter().filter(|remark| remark.kind == kind);
    remarks
        .map(|remark| format!("{}: {}", remark.pointer, remark.message))
        .collect()
}

/// Runs messages through an imported workflow and asserts that its sinks receive the expected
/// output.
#[track_caller]
fn run(export: &Value, payloads: &[Value], expected: &Value) -> ImportOutcome {
    let imported = run_import(export);
    assert_eq!(
        remark_messages(&imported, ImportRemarkKind::LeftOut),
        [""; 0],
        "{:#}",
        imported.documents[0]
    );
    let mut bundle = imported.documents[0].clone();
    let checked =
        check(&bundle, &CATALOG).unwrap_or_else(|problems| panic!("{problems}\n{bundle:#}"));
    let messages: Vec<_> = payloads
        .iter()
        .enumerate()
        .map(|(index, payload)| json!({"id": format!("m{index}"), "payload": payload}))
        .collect();
    let mut test = json!({"name": "t", "expect": expected});
    test["messages"] = messages.into();
    bundle["workflow"]["tests"] = json!([test]);
    let tests = run_tests(bundle["workflow"].as_object().unwrap(), &checked.plan);
    let tests = tests.unwrap_or_else(|problems| panic!("{problems}"));
    assert_eq!(
        tests.outcomes[0].failures, [""; 0],
        "{:#}",
        bundle["workflow"]["nodes"]
    );
    imported
}

/// Runs one message through one step and asserts its output.
#[track_caller]
fn assert_output(node: &Value, payload: &Value, expected: &Value) -> ImportOutcome {
    run(
        &export(std::slice::from_ref(node)),
        std::slice::from_ref(payload),
        &json!({"out": [expected]}),
    )
}

/// Asserts that the step drops the message without an error.
#[track_caller]
fn assert_drops(node: &Value, payload: &Value) {
    run(
        &export(std::slice::from_ref(node)),
        std::slice::from_ref(payload),
        &json!({"out": []}),
    );
}

/// Asserts that a step is imported as a placeholder to finish by hand, which makes the workflow
/// invalid until then. Returns the remark.
#[track_caller]
fn assert_unfinished(node: &Value) -> String {
    let imported = run_import(&export(std::slice::from_ref(node)));
    let messages = remark_messages(&imported, ImportRemarkKind::LeftOut);
    assert_eq!(messages.len(), 1, "{messages:?}");
    let document = &imported.documents[0];
    assert!(
        document["workflow"]["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .any(|node| node["type"] == "unfinished"),
        "{document:#}"
    );
    let error = check(document, &CATALOG)
        .err()
        .expect("must be rejected")
        .to_string();
    assert!(error.contains("is unfinished"), "{error}");
    messages[0].clone()
}
