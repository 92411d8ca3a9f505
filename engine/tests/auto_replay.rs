//! Tests of automatic dead-letter replay and its per-key ordering.

use std::{collections::BTreeMap, time::Duration};

use hermod_engine::{OnOutage, Workflow, WorkflowPlan};
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, WriteAction, engine, node, open_log, plan, pull_source, sink_plan,
    wait_until,
};

/// Builds a workflow from `source` to `sink` with `prioritize_dlq` enabled.
fn prioritized_plan(source: &MemorySource, sink: &MemorySink) -> WorkflowPlan {
    let mut plan = plan("w", pull_source(source), vec![sink_plan("out", sink)]);
    plan.graph.nodes[0] = node("source", "source", "in", json!({"prioritize_dlq": true}));
    plan
}

/// Returns a sink that can accept a message after rejecting an earlier one with a different key.
fn partial_sink() -> MemorySink {
    MemorySink::new().with_spec(|spec| spec.partial = true)
}

/// Builds messages with IDs like `a1`, keyed by their first character.
fn rows(ids: &[&str]) -> Vec<Message> {
    ids.iter()
        .map(|id| Message::new(*id, "{}").with_key(id[..1].to_owned()))
        .collect()
}

fn reject_id(sink: &MemorySink, rejected_id: &'static str) {
    sink.set_responder(move |message| {
        if *message.id == *rejected_id {
            WriteAction::Reject
        } else {
            WriteAction::Write
        }
    });
}

async fn stop(workflow: &Workflow) {
    workflow.drain(Duration::from_secs(30)).await;
    workflow.ended().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_dead_letters_precede_new_messages_and_block_their_key() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(rows(&["a1", "b1", "a2", "b2"])),
        partial_sink(),
    );
    reject_id(&sink, "a1");
    let workflow = engine(Some(&log))
        .start(prioritized_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("both for key a are in the DLQ", || {
        workflow.status().dead_letters == Some(2)
    })
    .await;
    wait_until("all are acknowledged", || workflow.status().buffered == 0).await;
    assert_eq!(sink.ids(), ["b1", "b2"]);
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    let ids_and_kinds: Vec<_> = dead_letters
        .iter()
        .map(|dead_letter| (&*dead_letter.message.id, &*dead_letter.kind))
        .collect();
    assert_eq!(ids_and_kinds, [("a1", "rejected"), ("a2", "waits")]);
    assert_eq!(
        dead_letters[1].reason,
        "waiting for dead letter 0, which has the same key"
    );
    stop(&workflow).await;

    reject_id(&sink, "");
    source.add(rows(&["a3", "c1"]));
    let workflow = engine(Some(&log))
        .start(prioritized_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("all are written", || sink.count() == 6).await;
    assert_eq!(sink.ids(), ["b1", "b2", "a1", "a2", "a3", "c1"]);
    wait_until("all are closed", || {
        workflow.status().dead_letters == Some(0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_blocked_messages_follow_once_first_is_replayed_manually() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(rows(&["a1", "a2", "b1", "a3"])),
        partial_sink(),
    );
    reject_id(&sink, "a1");
    let workflow = engine(Some(&log))
        .start(prioritized_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("all for key a are in the DLQ", || {
        workflow.status().dead_letters == Some(3)
    })
    .await;
    reject_id(&sink, "");
    workflow.replay(&[0]).await.unwrap();
    wait_until("all are written", || sink.count() == 4).await;
    assert_eq!(sink.ids(), ["b1", "a1", "a2", "a3"]);
    source.add(rows(&["a4"]));
    wait_until("the key is unblocked", || sink.count() == 5).await;
    wait_until("all are closed", || {
        workflow.status().dead_letters == Some(0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_outage_dead_letters_are_replayed_in_order_after_recovery() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(rows(&["a1"])), partial_sink());
    let mut plan = prioritized_plan(&source, &sink);
    plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the first message is written", || sink.count() == 1).await;
    sink.set_down(true);
    source.add(rows(&["a2", "b1", "a3"]));
    wait_until("all are dead letters", || {
        workflow.status().dead_letters == Some(3)
    })
    .await;
    sink.set_down(false);
    source.add(rows(&["c1", "a4"]));
    wait_until("all are written", || sink.count() == 6).await;
    let ids = sink.ids();
    let key_a_ids: Vec<_> = ids.iter().filter(|id| id.starts_with('a')).collect();
    assert_eq!(key_a_ids, ["a1", "a2", "a3", "a4"]);
    wait_until("nothing is pending", || {
        workflow.status().dead_letters == Some(0)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn outage_ends_even_if_all_new_messages_are_blocked_by_dead_letters() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(rows(&["a1"])), partial_sink());
    let mut plan = prioritized_plan(&source, &sink);
    plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    plan.sinks[0].delivery.retry.max_retries = 0;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the first message is written", || sink.count() == 1).await;
    sink.set_down(true);
    source.add(rows(&["a2", "a3"]));
    wait_until("all are dead letters", || {
        workflow.status().dead_letters == Some(2)
    })
    .await;
    sink.set_down(false);
    source.add(rows(&["a4"]));
    wait_until("all are written", || sink.count() == 4).await;
    assert_eq!(sink.ids(), ["a1", "a2", "a3", "a4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn outage_dead_letters_are_replayed_at_startup_if_sink_recovered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(rows(&["a1"])), partial_sink());
    let mut plan = prioritized_plan(&source, &sink);
    let dlq_sink = partial_sink();
    plan.graph.nodes[0] = node(
        "source",
        "source",
        "in",
        json!({"dead_letter_sink_id": "letters"}),
    );
    plan.sinks.push(sink_plan("letters", &dlq_sink));
    plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    wait_until("the first message is written", || sink.count() == 1).await;
    sink.set_down(true);
    source.add(rows(&["a2"]));
    wait_until("the message is dead-lettered", || {
        workflow.status().dead_letters == Some(1)
    })
    .await;
    stop(&workflow).await;
    sink.set_down(false);
    let _workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the dead letter is replayed", || sink.count() == 2).await;
}

/// Each key ends with its latest value, regardless of rejections and restarts.
#[tokio::test(flavor = "multi_thread")]
async fn i4_each_key_ends_with_latest_value_despite_rejections() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::default(), partial_sink());
    let mut expected = BTreeMap::new();
    for round in 0..12_u64 {
        let mut state = round + 1;
        sink.set_responder(move |_| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            match (state >> 33) % 4 {
                0 => WriteAction::Reject,
                _ => WriteAction::Write,
            }
        });
        let workflow = engine(Some(&log))
            .start(prioritized_plan(&source, &sink))
            .await
            .unwrap();
        let rows = (0..200_u64).map(|n| {
            let (key, value) = ((n * 7 + round) % 13, round * 1000 + n);
            expected.insert(key.to_string(), value.to_string());
            Message::new(value.to_string(), "{}").with_key(key.to_string())
        });
        let end = source.acknowledged() + 200;
        source.add(rows);
        wait_until("all are acknowledged", || source.acknowledged() == end).await;
        stop(&workflow).await;
    }
    sink.set_responder(|_| WriteAction::Write);
    let workflow = engine(Some(&log))
        .start(prioritized_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("nothing is pending", || {
        let status = workflow.status();
        status.dead_letters == Some(0) && status.buffered == 0
    })
    .await;
    let mut actual = BTreeMap::new();
    for message in sink.state.written.lock().unwrap().iter() {
        let key = message.key.clone().unwrap();
        let key = String::from_utf8(key.to_vec()).unwrap();
        let value: u64 = message.id.parse().unwrap();
        let before = actual.insert(key, value);
        assert!(
            before.is_none_or(|before| before <= value),
            "{before:?} was written before {value}"
        );
    }
    let actual: BTreeMap<_, _> = actual
        .into_iter()
        .map(|(key, value)| (key, value.to_string()))
        .collect();
    assert_eq!(actual, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_restarts_with_a_backlog_neither_reorder_nor_repeat_a_key() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(rows(&["a1"])), partial_sink());
    let start = async || {
        let mut plan = prioritized_plan(&source, &sink);
        plan.acknowledge = hermod_engine::AcknowledgmentLevel::Durable;
        engine(Some(&log)).start(plan).await.unwrap()
    };
    reject_id(&sink, "a1");
    let mut workflow = start().await;
    wait_until("the dead letter", || {
        workflow.status().dead_letters == Some(1)
    })
    .await;
    wait_until("an empty backlog", || workflow.status().buffered == 0).await;
    // From now on, a batch is checked against the dead letters but never written.
    sink.set_paused(true);
    for ids in [["b1", "a2"], ["b2", "a3"], ["b3", "a4"]] {
        let last = ids[1];
        source.add(rows(&ids));
        wait_until("the messages to be buffered", || {
            let filter = hermod_engine::BrowseFilter {
                contains: Some(last.to_owned()),
                limit: 1,
                ..Default::default()
            };
            !hermod_engine::browse(&log, "w", &filter)
                .unwrap()
                .messages
                .is_empty()
        })
        .await;
        workflow.abort();
        workflow.ended().await;
        if last == "a4" {
            reject_id(&sink, "");
            sink.set_paused(false);
        }
        workflow = start().await;
    }
    wait_until("everything to be delivered", || {
        let status = workflow.status();
        sink.count() >= 7 && status.buffered == 0 && status.dead_letters == Some(0)
    })
    .await;
    let mut ids = sink.ids();
    ids.retain(|id| id.starts_with('a'));
    assert_eq!(ids, ["a1", "a2", "a3", "a4"]);
}
