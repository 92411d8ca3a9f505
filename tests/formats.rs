//! Tests formats with real connectors: posted CSV is written to a file as JSON.

use std::{fs, path::Path, time::Duration};

use hermod_connectors::{SINKS, SOURCES};
use hermod_engine::{ConnectorCatalog, Engine, EngineOptions, Workflow, WorkflowRunState, check};
use hermod_sdk::{PushRequest, testkit::server::wait_for_async};
use hermod_wal::{Log, LogOptions};
use serde_json::{Value, json};

const CATALOG: ConnectorCatalog = ConnectorCatalog {
    sources: SOURCES,
    sinks: SINKS,
};

/// Returns a workflow that writes webhook messages to a file, one per line.
fn bundle(file: &Path, decode: &Value) -> Value {
    json!({
        "workflow": {
            "id": "orders",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "hook"},
                {"id": "out", "type": "sink", "ref_id": "lines"},
            ],
            "edges": [{"source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "hook", "type": "webhook", "config": {"path": "orders"}, "decode": decode}],
        "sinks": [{
            "id": "lines", "type": "file", "config": {"filename": file},
            "encode": {"format": "json_lines"}, "retry": {"interval": "1ms", "interval_max": "10ms"},
        }],
    })
}

/// Ingests a request body the way the node does.
async fn post(workflow: &Workflow, body: &'static [u8]) {
    let ingress = workflow.ingress().unwrap();
    let request = PushRequest {
        method: &http::Method::POST,
        path: "orders",
        query: "",
        headers: &http::HeaderMap::new(),
    };
    let mut messages = ingress.source().accept(&request, body.into()).unwrap();
    ingress.stamp(&mut messages);
    ingress.submit(messages).await.unwrap();
}

fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn posted_rows_are_written_as_json_and_backlog_keeps_its_decode_settings() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("later").join("orders.ndjson");
    let log = Log::open(LogOptions::new(directory.path().join("log"))).unwrap();
    let engine = Engine::new(EngineOptions {
        log: Some(log),
        ..EngineOptions::default()
    });
    // A file occupies the directory's path, so every message stays in the backlog.
    fs::write(directory.path().join("later"), "").unwrap();
    let start = async |decode: Value| {
        let plan =
            check(&bundle(&file, &decode), &CATALOG).map_err(|problems| problems.to_string());
        let workflow = engine.start(plan.unwrap().plan).await.unwrap();
        wait_for_async("ingress is ready", async || workflow.ingress().is_some()).await;
        workflow
    };
    let workflow = start(json!({"format": "csv"})).await;
    post(&workflow, b"id;total\n1;0,10\n2;5\n3;7;8\n4;\"9;9\"\n").await;
    workflow.drain(Duration::ZERO).await;
    workflow.ended().await;

    let workflow = start(json!({"format": "json", "list": "orders"})).await;
    post(&workflow, br#"{"orders": [{"id": 5,  "total": 1.10}]}"#).await;
    fs::remove_file(directory.path().join("later")).unwrap();
    fs::create_dir_all(directory.path().join("later")).unwrap();
    wait_for_async("all are written", async || lines(&file).len() == 4).await;
    assert_eq!(
        lines(&file),
        [
            r#"{"id":"1","total":"0,10"}"#,
            r#"{"id":"2","total":"5"}"#,
            r#"{"id":"4","total":"9;9"}"#,
            r#"{"id":5,"total":1.10}"#,
        ]
    );
    wait_for_async("the workflow is running", async || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    // Each run that finds the invalid row in the backlog dead-letters it.
    assert!(!dead_letters.is_empty());
    for dead_letter in dead_letters {
        let payload = dead_letter.message.payload.bytes();
        assert_eq!(*payload, br#"{"id":"3","total":"7","column_3":"8"}"#[..]);
    }
}
