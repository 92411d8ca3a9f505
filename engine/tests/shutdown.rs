//! Tests of the shutdown order: stop ingest, drain, flush, checkpoint, acknowledge, close.

use std::time::Duration;

use hermod_engine::{AcknowledgmentLevel, SubmitError, WorkflowOutcome, WorkflowRunState};
use hermod_sdk::Message;

use crate::kit::{
    MemorySink, MemorySource, RING, engine, numbered_messages, open_log, plan, pull_source,
    push_source, sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn drain_delivers_everything_read_and_acknowledges_before_close() {
    for ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let (source, sink) = (MemorySource::new(numbered_messages(440)), MemorySink::new());
        sink.set_paused(true);
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        if ring {
            plan.buffer = RING;
        }
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        wait_until("everything is read", || workflow.status().next == 440).await;
        let draining = workflow.clone();
        let drain = tokio::task::spawn(async move { draining.drain(Duration::from_mins(1)).await });
        wait_until("the workflow is draining", || {
            workflow.status().state == WorkflowRunState::Draining
        })
        .await;
        sink.set_paused(false);
        assert_eq!(drain.await.unwrap().undelivered, 0);
        assert_eq!(workflow.ended().await, WorkflowOutcome::Stopped);
        assert_eq!(sink.count(), 440);
        assert_eq!(*sink.state.events.lock().unwrap(), ["flush", "close"]);
        let events = source.events();
        assert_eq!(events.last().map(String::as_str), Some("close"));
        assert_eq!(events[events.len() - 2], "acknowledge 440", "{events:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn drain_stops_at_deadline_and_reports_undelivered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    sink.set_down(true);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let ingress = workflow.ingress().unwrap();
    ingress.submit(numbered_messages(10)).await.unwrap();
    let drained = workflow.drain(Duration::from_millis(200)).await;
    assert_eq!(drained.undelivered, 10);
    let error = ingress
        .submit(vec![Message::new("late", "")])
        .await
        .unwrap_err();
    let is_closed = matches!(
        error,
        SubmitError::Draining | SubmitError::NotRunning { .. }
    );
    assert!(is_closed, "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn finite_source_completes_workflow_after_last_delivery() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(1000)).finite(),
        MemorySink::new(),
    );
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!((sink.count(), source.acknowledged()), (1000, 1000));
}

#[tokio::test(flavor = "multi_thread")]
async fn abort_stops_immediately_even_if_sink_hangs() {
    let sink = MemorySink::new();
    sink.set_paused(true);
    let source = MemorySource::new(numbered_messages(10));
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.buffer = RING;
    let workflow = engine(None).start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    workflow.abort();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Stopped);
    assert_eq!(source.acknowledged(), 0);
}
