//! Tests that stateful operators count each message exactly once, despite crashes and retries.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use hermod_engine::{AcknowledgmentLevel, GraphDocument, WorkflowOutcome, WorkflowPlan};
use hermod_sdk::Message;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::{Value, json};

use crate::kit::{
    MemorySink, MemorySource, edge, engine, node, open_log, plan, pull_source, push_source,
    sink_plan, wait_until,
};

/// Noon UTC on 2026-01-01, in Unix milliseconds.
const NOON: i64 = 1_767_268_800_000;

fn stateful_plan(sink: &MemorySink, kind: &str, config: &Value) -> WorkflowPlan {
    let mut plan = plan("w", push_source(), vec![sink_plan("out", sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    plan.graph = GraphDocument {
        nodes: vec![
            node("source", "source", "in", json!({})),
            node("memory", kind, "", config.clone()),
            node("to-out", "sink", "out", json!({})),
        ],
        edges: vec![edge("source", "memory", ""), edge("memory", "to-out", "")],
    };
    plan
}

/// Returns the written payloads by message ID, asserting that redeliveries are identical.
fn results(sink: &MemorySink) -> BTreeMap<String, Value> {
    let mut by_id = BTreeMap::new();
    for message in sink.state.written.lock().unwrap().iter() {
        let value: Value = serde_json::from_slice(&message.payload.bytes()).unwrap();
        let before = by_id.insert(message.id.to_string(), value.clone());
        assert!(
            before.is_none_or(|before| before == value),
            "{}",
            message.id
        );
    }
    by_id
}

#[tokio::test(flavor = "multi_thread")]
async fn window_counts_each_message_once_across_repeated_crashes() {
    let config = json!({
        "by": ["key"], "time": "at", "size": "10s", "wait": "0s", "idle": "0s",
        "compute": [{"function": "count", "to": "count"}, {"function": "sum", "field": "n", "to": "sum"}]
    });
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let mut rng = StdRng::seed_from_u64(7);
    let mut expected: BTreeMap<(i64, u64), (u64, u64)> = BTreeMap::new();
    let mut next = 0_u64;
    for _ in 0..12 {
        let log = open_log(dir.path());
        let workflow = engine(Some(&log))
            .start(stateful_plan(&sink, "aggregate", &config))
            .await
            .unwrap();
        for _ in 0..rng.random_range(1..20) {
            let messages = (0..rng.random_range(1..50)).map(|_| {
                next += 1;
                let (at, key) = (NOON + next as i64 * 100, next % 3);
                let counts = expected.entry((at / 10_000, key)).or_default();
                *counts = (counts.0 + 1, counts.1 + next);
                Message::new(
                    next.to_string(),
                    json!({"at": at, "key": key, "n": next}).to_string(),
                )
            });
            let messages = messages.collect();
            workflow.ingress().unwrap().submit(messages).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..30))).await;
        workflow.abort();
        workflow.ended().await;
        drop(workflow);
        log.close().unwrap();
    }
    let log = open_log(dir.path());
    let workflow = engine(Some(&log))
        .start(stateful_plan(&sink, "aggregate", &config))
        .await
        .unwrap();
    let last = json!({"at": NOON + 86_000_000, "key": 0, "n": 0}).to_string();
    let last = vec![Message::new("last", last)];
    // This event time is a day after the others, but still before the system clock.
    workflow.ingress().unwrap().submit(last).await.unwrap();
    wait_until("all windows are emitted", || {
        results(&sink).len() == expected.len()
    })
    .await;
    let actual: BTreeSet<_> = results(&sink)
        .into_values()
        .map(|value| value.to_string())
        .collect();
    let result = |((window, key), (count, sum)): ((i64, u64), (u64, u64))| {
        let time = |at: i64| {
            jiff::Timestamp::from_millisecond(at * 10_000)
                .unwrap()
                .to_string()
        };
        let (start, end) = (time(window), time(window + 1));
        json!({"key": key, "window_start": start, "window_end": end, "count": count, "sum": sum})
            .to_string()
    };
    assert_eq!(actual, expected.into_iter().map(result).collect());
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redelivered_message_is_not_its_own_duplicate() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    sink.set_down(true);
    let message = |id: &str| Message::new(id.to_owned(), r#"{"order":7}"#);
    let config = json!({"by": ["order"]});
    for round in 0..3 {
        let log = open_log(dir.path());
        let workflow = engine(Some(&log))
            .start(stateful_plan(&sink, "deduplicate", &config))
            .await
            .unwrap();
        let ingress = workflow.ingress().unwrap();
        ingress
            .submit(vec![message(&format!("{round}"))])
            .await
            .unwrap();
        let is_failing = || workflow.status().sinks[0].trouble.is_some();
        wait_until("a write was attempted", || round > 0 || is_failing()).await;
        if round == 2 {
            sink.set_down(false);
            wait_until("the message is written", || sink.count() > 0).await;
            wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
        }
        workflow.abort();
        workflow.ended().await;
        drop(workflow);
        log.close().unwrap();
    }
    assert_eq!(sink.ids(), ["0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_message_rejected_by_operator_is_dead_lettered_and_replayable() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let log = open_log(dir.path());
    let config = json!({"field": "n", "to": "sum"});
    let workflow = engine(Some(&log))
        .start(stateful_plan(&sink, "count", &config))
        .await
        .unwrap();
    let payloads = [r#"{"n":1}"#, r#"{"n":[]}"#, r#"{"n":2}"#];
    let messages = payloads.iter().enumerate();
    let messages = messages.map(|(id, payload)| Message::new(id.to_string(), *payload));
    workflow
        .ingress()
        .unwrap()
        .submit(messages.collect())
        .await
        .unwrap();
    wait_until("two are written", || sink.count() == 2).await;
    let dlq = workflow.dead_letters().unwrap();
    wait_until("the dead letter is stored", || dlq.count() == 1).await;
    let dead_letter = dlq.list(0, 10).unwrap().remove(0);
    assert_eq!(dead_letter.reason, "`n` is not a number");
    workflow
        .replay_as(dead_letter.seq, r#"{"n":3}"#.into())
        .await
        .unwrap();
    wait_until("the replayed message is written", || sink.count() == 3).await;
    let sums: Vec<_> = results(&sink)
        .into_values()
        .map(|value| value["sum"].to_string())
        .collect();
    assert_eq!(sums, ["1", "6", "3"]);
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn approved_message_resumes_after_approve_step() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let log = open_log(dir.path());
    let mut plan = stateful_plan(&sink, "approve", &json!({"question": "Right?"}));
    // Steps upstream of the approval do not run again.
    plan.graph
        .nodes
        .push(node("number", "count", "", json!({"to": "nth"})));
    plan.graph.edges = vec![
        edge("source", "number", ""),
        edge("number", "memory", ""),
        edge("memory", "to-out", ""),
    ];
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let messages = (1..=3)
        .map(|id| Message::new(id.to_string(), "{}"))
        .collect();
    workflow.ingress().unwrap().submit(messages).await.unwrap();
    let dlq = workflow.dead_letters().unwrap();
    wait_until("all are in the DLQ", || dlq.count() == 3).await;
    let pending = dlq.list(0, 10).unwrap();
    assert_eq!(
        (&*pending[0].kind, &*pending[0].reason),
        ("approval", "waiting for approval: Right?")
    );
    dlq.discard(&[pending[0].seq]).await.unwrap();
    workflow.replay(&[pending[2].seq]).await.unwrap();
    wait_until("delivery continues", || sink.count() == 1).await;
    assert_eq!(sink.payloads(), [r#"{"nth":3}"#]);
    workflow.drain(Duration::from_mins(1)).await;
}

/// Builds a stateful workflow with a finite source.
fn finite_plan(
    source: &MemorySource,
    sink: &MemorySink,
    kind: &str,
    config: &Value,
) -> WorkflowPlan {
    WorkflowPlan {
        source: pull_source(source),
        ..stateful_plan(sink, kind, config)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn open_window_is_emitted_when_source_ends_right_after_restart() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let log = open_log(dir.path());
    let payload = json!({"at": NOON}).to_string();
    let source = MemorySource::new([Message::new("1", payload)]);
    let config = json!({
        "time": "at", "size": "10s", "idle": "0s", "compute": [{"function": "count", "to": "count"}]
    });
    let plan = finite_plan(&source, &sink, "aggregate", &config);
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    wait_until("the step receives the message", || {
        source.acknowledged() == 1
    })
    .await;
    wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
    workflow.abort();
    workflow.ended().await;
    drop(source.finite());
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn workflow_completes_only_after_operators_emit_held_messages() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let log = open_log(dir.path());
    let source = MemorySource::new([Message::new("1", "{}")]).finite();
    let plan = finite_plan(&source, &sink, "wait", &json!({"for": "300ms"}));
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.ids(), ["1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_collect_emits_list_before_it_outgrows_log_limit() {
    let (dir, sink) = (tempfile::tempdir().unwrap(), MemorySink::new());
    let options = hermod_wal::LogOptions {
        segment_bytes: 16 << 20,
        ..hermod_wal::LogOptions::new(dir.path())
    };
    let log = hermod_wal::Log::open(options).unwrap();
    let config = json!({"size": 14, "within": "1d", "to": "all"});
    let workflow = engine(Some(&log))
        .start(stateful_plan(&sink, "collect", &config))
        .await
        .unwrap();
    let text = "x".repeat(1 << 20);
    for id in 0..14 {
        let message = Message::new(id.to_string(), json!({"id": id, "text": text}).to_string());
        workflow
            .ingress()
            .unwrap()
            .submit(vec![message])
            .await
            .unwrap();
    }
    wait_until("two arrays are written", || sink.count() == 2).await;
    let lengths = results(&sink).into_values();
    let lengths = lengths.map(|value| value["all"].as_array().unwrap().len());
    // The remaining messages wait for more to arrive.
    assert_eq!(lengths.collect::<Vec<_>>(), [5, 5]);
    assert_eq!(workflow.dead_letters().unwrap().bounds(), (0, 0));
    workflow.drain(Duration::from_mins(1)).await;
}
