//! Tests of a workflow's state after a restart.

use std::time::Duration;

use hermod_engine::{AcknowledgmentLevel, StartError, WorkflowRunState};
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, RING, direct_graph, edge, engine, node, numbered_messages, open_log,
    plan, pull_source, push_source, sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn i1_acknowledged_messages_are_delivered_after_abort() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let down = MemorySink::new();
    down.set_down(true);
    let mut first = plan("w", push_source(), vec![sink_plan("out", &down)]);
    first.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(&log)).start(first.clone()).await.unwrap();
    workflow
        .ingress()
        .unwrap()
        .submit(numbered_messages(100))
        .await
        .unwrap();
    workflow.abort();
    workflow.ended().await;
    log.close().unwrap();
    drop((workflow, log));

    let log = open_log(dir.path());
    let sink = MemorySink::new();
    first.sinks = vec![sink_plan("out", &sink)];
    let workflow = engine(Some(&log)).start(first).await.unwrap();
    wait_until("all are delivered", || sink.count() == 100).await;
    let expected: Vec<String> = (0..100).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i5_each_start_increases_epoch_in_committed_offsets() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let mut epochs = Vec::new();
    for round in 0..3 {
        let sink = MemorySink::new();
        let workflow = engine
            .start(plan("w", push_source(), vec![sink_plan("out", &sink)]))
            .await
            .unwrap();
        wait_until("the workflow is running", || {
            workflow.status().state == WorkflowRunState::Running
        })
        .await;
        let message = Message::new(round.to_string(), "{}");
        workflow
            .ingress()
            .unwrap()
            .submit(vec![message])
            .await
            .unwrap();
        let offset = sink.state.offsets.lock().unwrap()[0].clone();
        assert_eq!(offset.epoch, workflow.status().epoch);
        assert_eq!(
            (offset.first, offset.last),
            (round, round),
            "offsets continue across restarts"
        );
        epochs.push(offset.epoch);
        workflow.drain(Duration::from_mins(1)).await;
    }
    assert!(epochs.is_sorted_by(|a, b| a < b), "{epochs:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rereadable_source_resumes_after_stored_position() {
    for ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let engine = engine(Some(&log));
        let source = MemorySource::new(numbered_messages(50));
        let sink = MemorySink::new();
        for round in 1..=3 {
            let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
            if ring {
                plan.buffer = RING;
            }
            let workflow = engine.start(plan).await.unwrap();
            wait_until("all are acknowledged", || {
                source.acknowledged() == 50 * round
            })
            .await;
            workflow.drain(Duration::from_mins(1)).await;
            source.add(numbered_messages(50));
        }
        let opens: Vec<String> = source
            .events()
            .into_iter()
            .filter(|event| event.starts_with("open"))
            .collect();
        assert_eq!(opens, ["open 0", "open 50", "open 100"]);
        assert_eq!(sink.count(), 150);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_sink_with_backlog_needs_confirmation_and_new_sink_starts_at_end() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (kept, removed) = (MemorySink::new(), MemorySink::new());
    removed.set_down(true);
    let sinks = vec![sink_plan("kept", &kept), sink_plan("gone", &removed)];
    let mut first = plan("w", push_source(), sinks);
    first.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(&log)).start(first.clone()).await.unwrap();
    workflow
        .ingress()
        .unwrap()
        .submit(numbered_messages(7))
        .await
        .unwrap();
    wait_until("one sink gets all", || {
        kept.count() == 7 && workflow.status().sinks[0].backlog == 0
    })
    .await;
    workflow.drain(Duration::from_millis(100)).await;

    let new = MemorySink::new();
    let mut second = first;
    second.sinks = vec![sink_plan("kept", &kept), sink_plan("new", &new)];
    second.graph = direct_graph(&["kept", "new"]);
    let error = engine(Some(&log))
        .start(second.clone())
        .await
        .err()
        .expect("the start is rejected");
    assert!(
        matches!(&error, StartError::RemovedSink { sink, backlog: 7 } if sink == "gone"),
        "{error}"
    );
    let options = hermod_engine::EngineOptions {
        log: Some(log.clone()),
        drop_removed_sinks: vec!["gone".into()],
        ..hermod_engine::EngineOptions::default()
    };
    let workflow = hermod_engine::Engine::new(options)
        .start(second)
        .await
        .unwrap();
    workflow
        .ingress()
        .unwrap()
        .submit(vec![Message::new("later", "{}")])
        .await
        .unwrap();
    wait_until("both have the later one", || {
        kept.count() == 8 && new.count() == 1
    })
    .await;
    assert_eq!(new.ids(), ["later"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backlog_is_evaluated_with_graph_version_in_effect_at_ingest() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    sink.set_down(true);
    let plan_for_version = |version: u64| {
        let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
        plan.acknowledge = AcknowledgmentLevel::Durable;
        plan.graph.nodes.push(node(
            "mark",
            "mapping",
            "",
            json!({"fields": {"v": version}}),
        ));
        plan.graph.edges = vec![edge("source", "mark", ""), edge("mark", "to-out", "")];
        plan
    };
    for version in 1..=3 {
        let workflow = engine(Some(&log))
            .start(plan_for_version(version))
            .await
            .unwrap();
        let ingress = workflow.ingress().unwrap();
        ingress
            .submit(vec![Message::new(version.to_string(), "{}")])
            .await
            .unwrap();
        workflow.drain(Duration::from_millis(50)).await;
    }
    sink.set_down(false);
    let workflow = engine(Some(&log)).start(plan_for_version(4)).await.unwrap();
    workflow
        .ingress()
        .unwrap()
        .submit(vec![Message::new("4", "{}")])
        .await
        .unwrap();
    wait_until("all are delivered", || sink.count() == 4).await;
    let written = sink.state.written.lock().unwrap();
    let payloads: Vec<_> = written
        .iter()
        .map(|message| message.payload.bytes())
        .collect();
    assert_eq!(
        payloads,
        [r#"{"v":1}"#, r#"{"v":2}"#, r#"{"v":3}"#, r#"{"v":4}"#]
    );
}
