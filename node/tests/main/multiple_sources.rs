//! Workflows with multiple sources.

use std::fs;

use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines},
    http::post,
    process::{NodeProcess, run, wait_for},
};

#[test]
fn joins_rows_from_two_file_sources() {
    let file = |id: &str, name: &str| json!({"id": id, "type": "file", "config": {"local_path": name, "format": "ndjson", "mode": "once"}});
    let directory = directory_with(&json!({
        "workflow": {
            "id": "orders",
            "nodes": [
                {"id": "orders", "type": "source", "ref_id": "o"},
                {"id": "payments", "type": "source", "ref_id": "p"},
                {"id": "both", "type": "join", "config": {
                    "left": "orders", "right": "payments", "on": ["id"], "to": "payment",
                    "within": "1h", "kind": "left", "time": "at"}},
                {"id": "out", "type": "sink", "ref_id": "file"}],
            "edges": [
                {"source_id": "orders", "target_id": "both"},
                {"source_id": "payments", "target_id": "both"},
                {"source_id": "both", "target_id": "out"}]},
        "sources": [file("o", "orders.ndjson"), file("p", "payments.ndjson")],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}]
    }));
    let row = |id: u32| format!("{{\"id\":{id},\"at\":\"2026-01-01T12:00:0{id}Z\"}}\n");
    fs::write(
        directory.path().join("orders.ndjson"),
        [1, 2, 3].map(row).concat(),
    )
    .unwrap();
    fs::write(
        directory.path().join("payments.ndjson"),
        [3, 1, 4].map(row).concat(),
    )
    .unwrap();
    let output = run(directory.path(), &["run", "w.json", "--port=0"]);
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let out = fs::read_to_string(directory.path().join("out.ndjson")).unwrap();
    let rows = out
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut rows: Vec<_> = rows
        .map(|row| (row["id"].to_string(), row["payment"]["id"].to_string()))
        .collect();
    rows.sort();
    let expected = [("1", "1"), ("2", "null"), ("3", "3")];
    assert_eq!(
        rows,
        expected.map(|(order, payment)| (order.to_owned(), payment.to_owned()))
    );
}

#[test]
fn collects_push_and_pull_sources_across_kill() {
    let webhook = |id: &str| json!({"id": id, "type": "webhook", "config": {"path": id}});
    let directory = directory_with(&json!({
        "workflow": {
            "id": "orders",
            "nodes": [
                {"id": "orders", "type": "source", "ref_id": "orders"},
                {"id": "stock", "type": "source", "ref_id": "stock"},
                {"id": "payments", "type": "source", "ref_id": "payments"},
                {"id": "all", "type": "collect", "config": {"by": ["id"], "size": 3, "within": "1h", "merge": true}},
                {"id": "out", "type": "sink", "ref_id": "file"}],
            "edges": [
                {"source_id": "orders", "target_id": "all"},
                {"source_id": "stock", "target_id": "all"},
                {"source_id": "payments", "target_id": "all"},
                {"source_id": "all", "target_id": "out"}]},
        "sources": [
            webhook("orders"),
            {"id": "stock", "type": "file", "config": {"local_path": "stock.ndjson", "format": "ndjson"}},
            webhook("payments")],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}]
    }));
    fs::write(
        directory.path().join("stock.ndjson"),
        "{\"id\":1,\"left\":7}\n{\"id\":2,\"left\":0}\n",
    )
    .unwrap();
    let mut node = NodeProcess::run(directory.path(), "w.json");
    for body in ["{\"id\":2,\"total\":5.5}", "{\"id\":1,\"total\":9}"] {
        assert_eq!(post(node.address, "orders", body.as_bytes()).status, 200);
    }
    node.kill();
    let node = NodeProcess::run(directory.path(), "w.json");
    assert_eq!(
        post(node.address, "payments", b"{\"id\":2,\"paid\":true}").status,
        200
    );
    let out = directory.path().join("out.ndjson");
    let merged = wait_for("the order", || lines(&out).into_iter().next());
    let merged: Value = serde_json::from_str(&merged).unwrap();
    assert_eq!(
        merged,
        json!({"id": 2, "total": 5.5, "left": 0, "paid": true})
    );
    node.stop();
    assert_eq!(lines(&out).len(), 1);
}

#[test]
fn rejects_two_sources_with_same_path() {
    let webhook = |id: &str| json!({"id": id, "type": "webhook", "config": {"path": "in"}});
    let directory = directory_with(&json!({
        "workflow": {
            "id": "w",
            "nodes": [
                {"id": "a", "type": "source", "ref_id": "a"},
                {"id": "b", "type": "source", "ref_id": "b"},
                {"id": "out", "type": "sink", "ref_id": "out"}],
            "edges": [
                {"source_id": "a", "target_id": "out"},
                {"source_id": "b", "target_id": "out"}]},
        "sources": [webhook("a"), webhook("b")],
        "sinks": [{"id": "out", "type": "stdout"}]
    }));
    let rejected = run(directory.path(), &["validate", "w.json"]);
    let printed =
        String::from_utf8_lossy(&rejected.stderr) + String::from_utf8_lossy(&rejected.stdout);
    assert!(printed.contains("has the same path as `a`"), "{printed}");
}
