//! Tests of messages that violate their workflow's schema.

use hermod_engine::{
    AcknowledgmentLevel, Workflow, WorkflowOutcome, WorkflowPlan, WorkflowRunState, trace,
};
use hermod_sdk::{Message, Operation};
use serde_json::{Value, json};

use crate::kit::{MemorySink, engine, open_log, plan, push_source, sink_plan, wait_until};

fn schema(total: &str, drift: &str) -> Value {
    let fields = json!([{"name": "total", "type": total}]);
    let text = json!({"type": "record", "name": "Order", "fields": fields}).to_string();
    json!({"type": "avro", "schema": text, "name": "order", "version": 3, "drift": drift})
}

fn plan_with_schema(sinks: &[(&str, &MemorySink)], schema: Value) -> WorkflowPlan {
    let sinks = sinks.iter().map(|(id, sink)| sink_plan(id, sink));
    let mut plan = plan("w", push_source(), sinks.collect());
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let mut nodes = plan.graph.nodes.iter_mut();
    let source = nodes.find(|node| node.kind == "source").unwrap();
    source.config.insert("schema".to_owned(), schema);
    plan
}

async fn submit(workflow: &Workflow, messages: &[(&str, &'static str)]) {
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let messages = messages.iter().map(|(id, body)| Message::new(*id, *body));
    let ingress = workflow.ingress().unwrap();
    ingress.submit(messages.collect()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn schema_violation_is_dead_lettered_once_and_others_are_delivered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (first, second) = (MemorySink::new(), MemorySink::new());
    let plan = plan_with_schema(
        &[("a", &first), ("b", &second)],
        schema("double", "dead_letter"),
    );
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    submit(
        &workflow,
        &[
            ("1", r#"{"total": 1.50}"#),
            ("2", r#"{"total": "secret"}"#),
            ("3", "no JSON"),
            ("4", r#"{"total": 4}"#),
        ],
    )
    .await;
    wait_until("the others are delivered", || {
        first.count() == 2 && second.count() == 2
    })
    .await;
    assert_eq!(first.ids(), ["1", "4"]);
    let dlq = workflow.dead_letters().unwrap();
    wait_until("two are dead letters", || {
        workflow.status().dead_letters == Some(2)
    })
    .await;
    let dead_letter = dlq.get(0).unwrap();
    assert_eq!(
        dead_letter.reason,
        "does not match schema `order`, version 3: `/total` must be a number, but is a string"
    );
    assert_eq!(dead_letter.sinks, ["a", "b"]);
    assert!(
        dlq.get(1)
            .unwrap()
            .reason
            .ends_with("the message is not JSON")
    );
    // A replayed message that still violates the schema is dead-lettered again.
    workflow.replay(&[0]).await.unwrap();
    wait_until("the message is back in the DLQ", || dlq.get(2).is_ok()).await;
    workflow
        .replay_as(2, r#"{"total": 2}"#.into())
        .await
        .unwrap();
    wait_until("the fixed message is delivered", || {
        first.count() == 3 && second.count() == 3
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn halt_stops_before_violation_until_schema_is_fixed() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let engine = engine(Some(&log));
    let plan = plan_with_schema(&[("a", &sink)], schema("int", "halt"));
    let workflow = engine.start(plan).await.unwrap();
    submit(
        &workflow,
        &[
            ("1", r#"{"total":1}"#),
            ("2", r#"{"total":2.5}"#),
            ("3", r#"{"total":3}"#),
        ],
    )
    .await;
    let WorkflowOutcome::Failed { error } = workflow.ended().await else {
        panic!("expected a failure");
    };
    assert!(
        error.contains("message `2`") && error.contains("`/total`"),
        "{error}"
    );
    assert_eq!(sink.ids(), ["1"], "earlier messages are written");
    let plan = plan_with_schema(&[("a", &sink)], schema("double", "halt"));
    let workflow = engine.start(plan).await.unwrap();
    wait_until("all are delivered", || sink.count() == 3).await;
    assert_eq!(sink.ids(), ["1", "2", "3"]);
    assert_eq!(workflow.status().dead_letters, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn accept_annotates_violation_and_keeps_payload() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let plan = plan_with_schema(&[("a", &sink)], schema("int", "accept"));
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    submit(
        &workflow,
        &[("1", r#"{"total":1}"#), ("2", r#"{ "total": 2.50 }"#)],
    )
    .await;
    wait_until("both are delivered", || sink.count() == 2).await;
    let written = sink.state.written.lock().unwrap().clone();
    let violations = written.iter().map(|message| {
        message
            .metadata
            .get("schema_misfit")
            .map(|violation| &**violation)
    });
    assert_eq!(
        violations.collect::<Vec<_>>(),
        [None, Some("`/total` is not a 32-bit integer")]
    );
    assert_eq!(written[1].payload.bytes(), r#"{ "total": 2.50 }"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn deletes_skip_schema_validation() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let plan = plan_with_schema(&[("a", &sink)], schema("int", "dead_letter"));
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let delete = Message::new("1", r#"{"id":1}"#).with_operation(Operation::Delete);
    workflow
        .ingress()
        .unwrap()
        .submit(vec![delete])
        .await
        .unwrap();
    wait_until("the delete is delivered", || sink.count() == 1).await;
}

#[test]
fn trace_reports_schema_violation() {
    let workflow = json!({
        "schema": "registry:order", "schema_type": "avro",
        "schemas": [{"name": "order", "type": "avro", "schema": "\"int\""}],
        "nodes": [{"id": "in", "type": "source"}, {"id": "out", "type": "sink"}],
        "edges": [{"source_id": "in", "target_id": "out"}],
    });
    let trace = trace(&workflow, Message::new("m", "\"text\""))
        .unwrap_or_else(|problems| panic!("{problems}"));
    let failure = trace.steps[0].failure.as_deref();
    assert_eq!(
        failure,
        Some("does not match schema `order`: the message must be an integer, but is a string")
    );
    assert_eq!(trace.steps.len(), 1);
}
