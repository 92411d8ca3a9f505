//! I1, I2, I3: when sources and push clients are acknowledged.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use hermod_engine::{AcknowledgmentLevel, SubmitError, WorkflowOutcome, WorkflowRunState};
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, RING, WriteAction, direct_graph, edge, engine, node,
    numbered_messages, open_log, plan, pull_source, push_source, sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn i3_acknowledgment_never_passes_undelivered_message() {
    for ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let stuck = Arc::new(AtomicBool::new(true));
        let is_stuck = stuck.clone();
        let sink = MemorySink::new().with_responder(move |message| {
            if &*message.id == "5" && is_stuck.load(Ordering::SeqCst) {
                WriteAction::Retry
            } else {
                WriteAction::Write
            }
        });
        let source = MemorySource::new(numbered_messages(50));
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        if ring {
            plan.buffer = RING;
        }
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        wait_until("the others are written", || sink.count() >= 49).await;
        assert!(
            source.acknowledged() <= 5,
            "acknowledged {}",
            source.acknowledged()
        );
        stuck.store(false, Ordering::SeqCst);
        wait_until("all are acknowledged", || source.acknowledged() == 50).await;
        let acknowledged = source.state.acknowledged.lock().unwrap().clone();
        assert!(acknowledged.is_sorted(), "{acknowledged:?}");
        workflow.drain(std::time::Duration::from_secs(30)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_filtered_messages_are_acknowledged_not_dead_lettered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(numbered_messages(100)), MemorySink::new());
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let condition = json!({"conditions": [{"field": "n", "operator": ">", "value": "1000"}]});
    plan.graph = direct_graph(&["out"]);
    plan.graph.nodes.push(node("keep", "filter", "", condition));
    plan.graph.edges = vec![edge("source", "keep", ""), edge("keep", "to-out", "")];
    let engine = engine(Some(&log));
    let workflow = engine.start(plan).await.unwrap();
    wait_until("all are acknowledged", || source.acknowledged() == 100).await;
    assert_eq!(sink.count(), 0);
    assert_eq!(workflow.status().dead_letters, Some(0));
    let text = engine.metrics().text();
    let expected_metric = "hermod_engine_messages_filtered_total{workflow_id=\"w\"} 100";
    assert!(text.contains(expected_metric), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_nothing_is_acknowledged_without_dead_letter_queue() {
    let source = MemorySource::new(numbered_messages(20));
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.buffer = RING;
    let workflow = engine(None).start(plan).await.unwrap();
    let WorkflowOutcome::Failed { error } = workflow.ended().await else {
        panic!("must fail")
    };
    assert!(error.contains("no log to store dead letters in"), "{error}");
    assert_eq!(source.acknowledged(), 0);
    assert_eq!(workflow.status().state, WorkflowRunState::Failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_sink_outage_blocks_delivered_push_but_not_durable_push() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let sink = MemorySink::new();
    sink.set_down(true);
    let mut durable = plan("durable", push_source(), vec![sink_plan("out", &sink)]);
    durable.acknowledge = AcknowledgmentLevel::Durable;
    let delivered = plan("delivered", push_source(), vec![sink_plan("out", &sink)]);
    let durable = engine.start(durable).await.unwrap().ingress().unwrap();
    let delivered = engine.start(delivered).await.unwrap();
    wait_until("the workflow is running", || {
        delivered.status().state == WorkflowRunState::Running
    })
    .await;
    let delivered = delivered.ingress().unwrap();
    durable.submit(vec![Message::new("a", "1")]).await.unwrap();
    let mut pending_push = Box::pin(delivered.submit(vec![Message::new("b", "2")]));
    let early_result =
        tokio::time::timeout(std::time::Duration::from_millis(100), &mut pending_push).await;
    assert!(
        early_result.is_err(),
        "acknowledged before delivery: {early_result:?}"
    );
    sink.set_down(false);
    pending_push.await.unwrap();
    assert!(sink.ids().contains(&"b".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_ring_buffer_acknowledges_only_after_sink_confirms() {
    let sink = MemorySink::new();
    sink.set_paused(true);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.buffer = RING;
    let workflow = engine(None).start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let ingress = workflow.ingress().unwrap();
    let mut pending_push = Box::pin(ingress.submit(vec![Message::new("a", "1")]));
    let early_result =
        tokio::time::timeout(std::time::Duration::from_millis(100), &mut pending_push).await;
    assert!(early_result.is_err());
    sink.set_paused(false);
    pending_push.await.unwrap();
    assert_eq!(sink.ids(), ["a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_full_ring_buffer_rejects_pushes_with_retry_hint() {
    let sink = MemorySink::new();
    sink.set_paused(true);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.buffer = hermod_engine::BufferPlan::Ring {
        messages: 2,
        bytes: 1 << 20,
    };
    let workflow = engine(None).start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let ingress = workflow.ingress().unwrap();
    let task_ingress = ingress.clone();
    let first_push = tokio::task::spawn(async move {
        task_ingress
            .submit(vec![Message::new("a", ""), Message::new("b", "")])
            .await
    });
    wait_until("the ring is full", || workflow.status().buffered == 2).await;
    let error = ingress
        .submit(vec![Message::new("c", "")])
        .await
        .unwrap_err();
    assert!(matches!(error, SubmitError::Full { .. }), "{error:?}");
    sink.set_paused(false);
    first_push.await.unwrap().unwrap();
    assert_eq!(sink.ids(), ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_source_position_is_acknowledged_only_once_durable() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(numbered_messages(30)), MemorySink::new());
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.buffer = RING;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("all are acknowledged", || source.acknowledged() == 30).await;
    workflow.abort();
    workflow.ended().await;
    log.close().unwrap();
    drop((workflow, log));
    let log = open_log(dir.path());
    let stored = log.register("position/w/in").expect("position is stored");
    let stored = hermod_sdk::Position::from_bytes(&stored).unwrap();
    assert_eq!(stored.decode::<crate::kit::IndexPosition>().unwrap().0, 30);
}

#[tokio::test(flavor = "multi_thread")]
async fn i8_full_backlog_rejects_pushes_without_affecting_other_workflows() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let (stuck, healthy) = (MemorySink::new(), MemorySink::new());
    stuck.set_paused(true);
    let mut limited = plan("limited", push_source(), vec![sink_plan("out", &stuck)]);
    limited.buffer = hermod_engine::BufferPlan::File {
        bytes_max: Some(4000),
    };
    limited.acknowledge = AcknowledgmentLevel::Durable;
    let mut unlimited = plan("free", push_source(), vec![sink_plan("out", &healthy)]);
    unlimited.acknowledge = AcknowledgmentLevel::Durable;
    let (limited, unlimited) = (
        engine.start(limited).await.unwrap(),
        engine.start(unlimited).await.unwrap(),
    );
    for workflow in [&limited, &unlimited] {
        wait_until("the workflow is running", || {
            workflow.status().state == WorkflowRunState::Running
        })
        .await;
    }
    let message = |id: &str| vec![Message::new(id, "x".repeat(1500))];
    let ingress = limited.ingress().unwrap();
    ingress.submit(message("a")).await.unwrap();
    ingress.submit(message("b")).await.unwrap();
    let error = ingress.submit(message("c")).await.unwrap_err();
    assert!(matches!(error, SubmitError::Full { .. }), "{error:?}");
    // The rejection is reported in the status even though a smaller message would still fit.
    let reported_reason = || {
        limited
            .status()
            .source
            .trouble
            .map(|problem| problem.reason)
    };
    let reason = reported_reason().expect("the rejection is reported");
    assert!(reason.contains("rejecting senders"), "{reason}");
    unlimited
        .ingress()
        .unwrap()
        .submit(message("d"))
        .await
        .unwrap();
    stuck.set_paused(false);
    wait_until("the backlog is delivered", || stuck.ids() == ["a", "b"]).await;
    let stream = log
        .streams()
        .into_iter()
        .find(|stream| stream.name.starts_with("buf/limited"));
    let stream = stream.unwrap().id;
    wait_until("the buffer is trimmed", || {
        log.bounds(stream).unwrap().first.0 == 2
    })
    .await;
    wait_until("the rejection is cleared", || reported_reason().is_none()).await;
    ingress.submit(message("e")).await.unwrap();
}
