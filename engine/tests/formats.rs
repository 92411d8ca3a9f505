//! Tests of decoding at the source and encoding at sinks.

use std::time::Duration;

use hermod_engine::{
    AcknowledgmentLevel, DeadLetter, DeadLetterOrigin, Engine, Workflow, WorkflowPlan,
    WorkflowRunState,
};
use hermod_sdk::{Message, Operation};
use serde_json::{Value, json};

use crate::kit::{
    MemorySink, WriteAction, edge, engine, node, open_log, plan, push_source, sink_plan, wait_until,
};

/// Sets how the source decodes incoming messages.
fn set_decode(plan: &mut WorkflowPlan, settings: Value) {
    let node = plan.graph.nodes.iter_mut();
    let node = node.into_iter().find(|node| node.kind == "source").unwrap();
    node.config.insert("decode".to_owned(), settings);
}

/// Sets how messages are encoded for a sink.
fn set_encode(plan: &mut WorkflowPlan, sink: &str, settings: Value) {
    let node = plan.graph.nodes.iter_mut();
    let node = node.into_iter().find(|node| node.ref_id == sink).unwrap();
    node.config.insert("encode".to_owned(), settings);
}

fn push_plan(sinks: &[(&str, &MemorySink)]) -> WorkflowPlan {
    let sinks = sinks.iter().map(|(id, sink)| sink_plan(id, sink));
    let mut plan = plan("w", push_source(), sinks.collect());
    plan.acknowledge = AcknowledgmentLevel::Durable;
    plan
}

async fn start_running(engine: &Engine, plan: WorkflowPlan) -> Workflow {
    let workflow = engine.start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    workflow
}

async fn submit(workflow: &Workflow, id: &'static str, body: impl Into<hermod_sdk::Payload>) {
    let ingress = workflow.ingress().unwrap();
    ingress.submit(vec![Message::new(id, body)]).await.unwrap();
}

/// Returns the IDs and payloads that a sink has written, in order.
fn written(sink: &MemorySink) -> Vec<(String, String)> {
    let written = sink.state.written.lock().unwrap();
    let entries = written.iter().map(|message| {
        let payload = String::from_utf8(message.payload.bytes().to_vec()).unwrap();
        (message.id.to_string(), payload)
    });
    entries.collect()
}

fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    let pairs = expected.iter();
    pairs
        .map(|(id, text)| ((*id).to_owned(), (*text).to_owned()))
        .collect()
}

async fn wait_for_dead_letter(workflow: &Workflow, seq: u64) -> DeadLetter {
    let dlq = workflow.dead_letters().unwrap();
    wait_until("the dead letter is stored", || dlq.get(seq).is_ok()).await;
    dlq.get(seq).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_row_is_fixed_and_replayed_without_blocking_others() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let mut plan = push_plan(&[("out", &sink)]);
    set_decode(&mut plan, json!({"format": "csv"}));
    let workflow = start_running(&engine(Some(&log)), plan).await;
    submit(&workflow, "a", "id;name\n1;Ann\n2;Ben;Bo\n3;Cyd\n").await;
    submit(&workflow, "b", "id;name\n4;Dan\n").await;
    wait_until("the others are delivered", || sink.count() == 3).await;
    let others = [
        ("a/0", r#"{"id":"1","name":"Ann"}"#),
        ("a/2", r#"{"id":"3","name":"Cyd"}"#),
        ("b", r#"{"id":"4","name":"Dan"}"#),
    ];
    assert_eq!(written(&sink), pairs(&others));
    let dead_letter = wait_for_dead_letter(&workflow, 0).await;
    assert_eq!(dead_letter.origin, DeadLetterOrigin::Node("source".into()));
    assert_eq!(
        dead_letter.reason,
        "line 3: the row has 3 fields, but there are 2 columns"
    );
    assert_eq!(&*dead_letter.message.id, "a/1");
    let payload = br#"{"id":"2","name":"Ben","column_3":"Bo"}"#;
    assert_eq!(*dead_letter.message.payload.bytes(), payload[..]);
    let fixed = r#"{"id":"2","name":"Ben;Bo"}"#;
    workflow.replay_as(0, fixed.into()).await.unwrap();
    wait_until("the fixed row is delivered", || sink.count() == 4).await;
    assert_eq!(written(&sink)[3], pairs(&[("a/1", fixed)])[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_more_malformed_rows_than_fit_in_one_log_batch() {
    let dir = tempfile::tempdir().unwrap();
    // This log has 1 MiB segments.
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let mut plan = push_plan(&[("out", &sink)]);
    set_decode(&mut plan, json!({"format": "csv"}));
    let workflow = start_running(&engine(Some(&log)), plan).await;
    // Every decoded row repeats the column names.
    let (name, rows) = (
        "name".repeat(250),
        "1;Ann\n1;Ann\n1;Ann;too much\n".repeat(2000),
    );
    let body = format!("id;{name}\n{rows}");
    submit(&workflow, "a", body).await;
    wait_until("all are dead letters", || {
        workflow.status().dead_letters == Some(2000)
    })
    .await;
    wait_until("the others are delivered", || sink.count() == 4000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undecodable_body_is_kept_verbatim_and_decoded_after_fix() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let mut plan = push_plan(&[("out", &sink)]);
    set_decode(&mut plan, json!({"format": "json", "list": "orders"}));
    let workflow = start_running(&engine(Some(&log)), plan).await;
    let body = r#"{"orders": [{"n": 1.10}, {"n": 2},]}"#;
    submit(&workflow, "a", body).await;
    let dead_letter = wait_for_dead_letter(&workflow, 0).await;
    assert_eq!(
        (&*dead_letter.kind, &*dead_letter.message.id),
        ("decode", "a")
    );
    assert_eq!(*dead_letter.message.payload.bytes(), *body.as_bytes());
    let fixed = r#"{"orders": [{"n": 1.10}, {"n": 2}]}"#;
    workflow.replay_as(0, fixed.into()).await.unwrap();
    wait_until("both are delivered", || sink.count() == 2).await;
    let expected = [("a/0", r#"{"n":1.10}"#), ("a/1", r#"{"n":2}"#)];
    assert_eq!(written(&sink), pairs(&expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn backlog_uses_format_settings_in_effect_at_ingest() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    sink.set_down(true);
    let mut before = push_plan(&[("out", &sink)]);
    set_decode(&mut before, json!({"format": "csv", "has_header": false}));
    set_encode(
        &mut before,
        "out",
        json!({"format": "csv", "columns": ["column_2", "column_1"]}),
    );
    let engine = engine(Some(&log));
    let workflow = start_running(&engine, before).await;
    submit(&workflow, "a", "1,x\n2,y\n").await;
    workflow.drain(Duration::ZERO).await;
    workflow.ended().await;

    let mut after = push_plan(&[("out", &sink)]);
    set_decode(&mut after, json!({"format": "text", "field": "line"}));
    let workflow = start_running(&engine, after).await;
    submit(&workflow, "b", "1,x\n").await;
    sink.set_down(false);
    wait_until("all are delivered", || sink.count() == 3).await;
    let expected = [("a/0", "x,1"), ("a/1", "y,2"), ("b", r#"{"line":"1,x"}"#)];
    assert_eq!(written(&sink), pairs(&expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn encoding_failure_dead_letters_only_for_that_sink() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (table, archive) = (MemorySink::new(), MemorySink::new());
    let mut plan = push_plan(&[("table", &table), ("archive", &archive)]);
    set_encode(
        &mut plan,
        "table",
        json!({"format": "csv", "columns": ["n", "text"]}),
    );
    let workflow = start_running(&engine(Some(&log)), plan).await;
    submit(&workflow, "a", "no JSON").await;
    submit(&workflow, "b", r#"{"text": "=1+1, \"x\"", "n": 0.10}"#).await;
    wait_until("both sinks continue", || {
        archive.count() == 2 && table.count() == 1
    })
    .await;
    assert_eq!(written(&table), pairs(&[("b", r#"0.10,"'=1+1, ""x""""#)]));
    let dead_letter = wait_for_dead_letter(&workflow, 0).await;
    assert_eq!(
        dead_letter.origin,
        DeadLetterOrigin::Node("to-table".into())
    );
    assert_eq!(dead_letter.sinks, ["table"]);
    workflow.replay_as(0, r#"{"n":1}"#.into()).await.unwrap();
    wait_until("the fixed row is delivered", || table.count() == 2).await;
    assert_eq!(written(&table)[1], pairs(&[("a", "1,")])[0]);
    assert_eq!(archive.count(), 2, "not resent to archive");
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_rejected_by_step_or_sink_are_dead_lettered_individually() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new().with_responder(|message| match &*message.id {
        "a/7" => WriteAction::Reject,
        _ => WriteAction::Write,
    });
    let mut plan = push_plan(&[("out", &sink)]);
    let mapping = json!({"fields": {"seen": true}});
    plan.graph.nodes.push(node("map", "mapping", "", mapping));
    plan.graph.edges = vec![edge("source", "map", ""), edge("map", "to-out", "")];
    set_decode(&mut plan, json!({"format": "text"}));
    let workflow = start_running(&engine(Some(&log)), plan).await;
    // More rows than fit in one batch of this sink.
    let lines = (0..250).map(|n| match n {
        3 => "no JSON\n".to_owned(),
        _ => format!("{{\"n\":{n}}}\n"),
    });
    submit(&workflow, "a", lines.collect::<String>()).await;
    wait_until("the others are delivered", || sink.count() == 248).await;
    let mut ids = Vec::new();
    for seq in 0..2 {
        ids.push(
            wait_for_dead_letter(&workflow, seq)
                .await
                .message
                .id
                .to_string(),
        );
    }
    assert_eq!(ids, ["a/3", "a/7"]);
    sink.set_responder(|_| WriteAction::Write);
    workflow.replay_as(0, r#"{"n":3}"#.into()).await.unwrap();
    workflow.replay(&[1]).await.unwrap();
    wait_until("all are delivered", || sink.count() == 250).await;
    let last = [
        ("a/3", r#"{"n":3,"seen":true}"#),
        ("a/7", r#"{"n":7,"seen":true}"#),
    ];
    assert_eq!(written(&sink)[248..], pairs(&last));
}

#[tokio::test(flavor = "multi_thread")]
async fn deletes_get_payload_only_if_format_defines_one() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (changes, bare) = (MemorySink::new(), MemorySink::new());
    let mut plan = push_plan(&[("changes", &changes), ("bare", &bare)]);
    set_encode(&mut plan, "changes", json!({"format": "debezium"}));
    set_encode(&mut plan, "bare", json!({"format": "json"}));
    let workflow = start_running(&engine(Some(&log)), plan).await;
    let delete = Message::new("a", hermod_sdk::Payload::absent()).with_operation(Operation::Delete);
    let ingress = workflow.ingress().unwrap();
    ingress.submit(vec![delete]).await.unwrap();
    wait_until("both sinks receive the delete", || {
        changes.count() + bare.count() == 2
    })
    .await;
    assert!(written(&changes)[0].1.contains(r#""op":"d""#));
    let plain_messages = bare.state.written.lock().unwrap();
    assert!(plain_messages[0].payload.is_absent());
}
