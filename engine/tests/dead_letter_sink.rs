//! Tests of the dead-letter sink: mirroring dead letters, removing closed ones, and taking over
//! those of lost nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use hermod_engine::{Workflow, WorkflowPlan};
use hermod_sdk::{Message, SinkCapabilities};
use serde_json::{Value, json};

use crate::kit::{
    MemorySink, MemorySource, WriteAction, engine, node, numbered_messages, open_log, plan,
    pull_source, sink_plan, wait_until,
};

struct DeadLetterSinkFixture {
    source: MemorySource,
    sink: MemorySink,
    dlq_sink: MemorySink,
}

impl DeadLetterSinkFixture {
    fn new(messages: usize) -> Self {
        let messages = numbered_messages(messages).into_iter();
        let keyed = messages.map(|message| {
            let key = message.id.to_string();
            message.with_key(key)
        });
        Self {
            source: MemorySource::new(keyed),
            sink: MemorySink::new().with_responder(|_| WriteAction::Reject),
            dlq_sink: MemorySink::new(),
        }
    }

    fn plan(&self) -> WorkflowPlan {
        let mut plan = plan(
            "w",
            pull_source(&self.source),
            vec![sink_plan("out", &self.sink)],
        );
        let config = json!({"dead_letter_sink_id": "letters", "prioritize_dlq": true});
        plan.graph.nodes[0] = node("source", "source", "in", config);
        plan.sinks.push(sink_plan("letters", &self.dlq_sink));
        plan
    }

    /// Returns the states of all dead letters that are not closed. The latest record for each one
    /// wins.
    fn states(&self) -> Vec<String> {
        let mut latest = BTreeMap::new();
        for payload in self.dlq_sink.payloads() {
            let document: Value = serde_json::from_slice(&payload).unwrap();
            let dead_letter_id = format!("{}/{}", document["node"], document["number"]);
            let state = document["state"].as_str().unwrap();
            if state == "closed" {
                latest.remove(&dead_letter_id);
            } else {
                latest.insert(dead_letter_id, state.to_owned());
            }
        }
        latest.into_values().collect()
    }
}

async fn stop(workflow: &Workflow) {
    workflow.drain(Duration::from_secs(30)).await;
    workflow.ended().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mirrors_exactly_the_open_dead_letters() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let fixture = DeadLetterSinkFixture::new(3);
    let workflow = engine(Some(&log)).start(fixture.plan()).await.unwrap();
    wait_until("the dead letters are mirrored", || {
        fixture.dlq_sink.rows().len() == 3
    })
    .await;
    let rows = fixture.dlq_sink.rows();
    let (id, payload) = rows.first_key_value().unwrap();
    let document: Value = serde_json::from_slice(payload).unwrap();
    assert_eq!(document["message"]["payload"], json!({"n": 0}));
    assert_eq!(document["reason"], "scripted rejection");
    assert_eq!(
        *id,
        format!("w/{}/{:020}", document["node"].as_str().unwrap(), 0)
    );
    wait_until("all are acknowledged", || {
        fixture.source.acknowledged() == 3
    })
    .await;

    let dlq = workflow.dead_letters().unwrap();
    dlq.discard(&[1]).await.unwrap();
    wait_until("the discarded one is gone", || {
        fixture.dlq_sink.rows().len() == 2
    })
    .await;
    fixture.sink.set_responder(|_| WriteAction::Write);
    workflow.replay(&[0, 2]).await.unwrap();
    wait_until("all are gone", || fixture.dlq_sink.rows().is_empty()).await;
    // The copy is removed once the replayed message is durable in the buffer, which is before the
    // sink writes it.
    wait_until("both are written", || fixture.sink.ids().len() == 2).await;
    assert_eq!(fixture.sink.ids(), ["0", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_dead_letters_outlast_sink_outage_and_are_mirrored_on_drain() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let fixture = DeadLetterSinkFixture::new(3);
    fixture.dlq_sink.set_down(true);
    let workflow = engine(Some(&log)).start(fixture.plan()).await.unwrap();
    wait_until("the status reports the outage", || {
        let reason = workflow.status().reason.unwrap_or_default();
        reason.starts_with("dead-letter sink `letters`: the other side is gone")
    })
    .await;
    wait_until("all messages are dead-lettered", || {
        workflow.status().dead_letters == Some(3)
    })
    .await;
    fixture.dlq_sink.set_down(false);
    stop(&workflow).await;
    assert_eq!(fixture.states(), ["open"; 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_takes_over_and_replays_more_dead_letters_than_fit_in_one_write() {
    let (first_dir, second_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let fixture = DeadLetterSinkFixture::new(0);
    let large = "x".repeat(100_000);
    let rows = (0..40).map(|n| Message::new(n.to_string(), large.clone()).with_key(n.to_string()));
    fixture.source.add(rows);
    // The test log accepts less than 1 MB per append.
    let logs = [open_log(first_dir.path()), open_log(second_dir.path())];
    for log in &logs {
        let workflow = engine(Some(log)).start(fixture.plan()).await.unwrap();
        wait_until("all messages are dead-lettered", || {
            workflow.status().dead_letters >= Some(40)
        })
        .await;
        stop(&workflow).await;
    }
    fixture.sink.set_responder(|_| WriteAction::Write);
    let workflow = engine(Some(&logs[1])).start(fixture.plan()).await.unwrap();
    wait_until("all are written", || {
        let status = workflow.status();
        status.dead_letters == Some(0) && status.buffered == 0
    })
    .await;
    let ids: BTreeSet<String> = fixture.sink.ids().into_iter().collect();
    assert_eq!(ids.len(), 40);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_lost_node_dead_letters_precede_new_messages() {
    assert_takeover_precedes_new_messages(SinkCapabilities::new()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_lost_node_dead_letters_are_recovered_from_append_only_sink() {
    assert_takeover_precedes_new_messages(SinkCapabilities::new().appending()).await;
}

async fn assert_takeover_precedes_new_messages(capabilities: SinkCapabilities) {
    let (first_dir, second_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut fixture = DeadLetterSinkFixture::new(300);
    fixture.dlq_sink = fixture.dlq_sink.with_capabilities(capabilities);
    let log = open_log(first_dir.path());
    let workflow = engine(Some(&log)).start(fixture.plan()).await.unwrap();
    wait_until("the dead letters are mirrored", || {
        fixture.states().len() == 300
    })
    .await;
    stop(&workflow).await;

    // The second node starts with an empty disk and reads its source from the beginning.
    fixture.sink.set_responder(|_| WriteAction::Write);
    let new_source = MemorySource::new([Message::new("new", "{}").with_key("new")]);
    let second_node = DeadLetterSinkFixture {
        source: new_source,
        sink: fixture.sink.clone(),
        dlq_sink: fixture.dlq_sink.clone(),
    };
    let second_log = open_log(second_dir.path());
    let workflow = engine(Some(&second_log))
        .start(second_node.plan())
        .await
        .unwrap();
    wait_until("all are written", || fixture.sink.count() == 301).await;
    let ids = fixture.sink.ids();
    let expected = (0..300).map(|n| n.to_string()).chain(["new".to_owned()]);
    assert_eq!(ids, expected.collect::<Vec<_>>());
    wait_until("the local copies are gone", || {
        fixture.states() == ["taken"; 300]
    })
    .await;
    stop(&workflow).await;

    // When the first node returns, it releases the dead letters that were taken over and writes
    // nothing twice.
    let workflow = engine(Some(&log)).start(fixture.plan()).await.unwrap();
    wait_until("the DLQ is empty", || {
        workflow.status().dead_letters == Some(0)
    })
    .await;
    wait_until("no copy is left", || fixture.states().is_empty()).await;
    assert_eq!(fixture.sink.count(), 301);
}
