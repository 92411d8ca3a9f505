//! Tests that a sink outage opens the circuit breaker, is probed with small batches, and loses
//! nothing.

use hermod_engine::{BreakerState, OnOutage, SinkFlow};
use hermod_sdk::ErrorKind;

use crate::kit::{
    MemorySink, MemorySource, WriteAction, engine, numbered_messages, open_log, plan, pull_source,
    sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn i3_outage_opens_circuit_breaker_and_small_batch_closes_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(1000)).finite(),
        MemorySink::new(),
    );
    sink.set_down(true);
    let mut sinks = vec![sink_plan("out", &sink)];
    sinks[0].delivery.retry.interval_ms_max = 200;
    let engine = engine(Some(&log));
    let plan = plan("w", pull_source(&source), sinks);
    let workflow = engine.start(plan).await.unwrap();
    let state = |flows: Vec<SinkFlow>| (flows[0].breaker, flows[0].batch_messages);
    wait_until("the sink is paused", || {
        state(workflow.flows()) == (BreakerState::Open, 10)
    })
    .await;
    assert_eq!(workflow.status().dead_letters, Some(0));
    sink.set_down(false);
    workflow.ended().await;
    assert_eq!(workflow.status().dead_letters, Some(0));
    let expected: Vec<String> = (0..1000).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    // The failed batch had 100 messages. Batch sizes grow again after the outage.
    let batches = sink.state.batches.lock().unwrap().clone();
    assert_eq!(batches[0], 10);
    assert!(batches.iter().any(|size| *size > 10), "{batches:?}");
    assert_eq!(workflow.flows()[0].breaker, BreakerState::Closed);
    let text = engine.metrics_text();
    let metric = |name: &str| {
        let line = format!("hermod_engine_{name}{{sink_id=\"out\",workflow_id=\"w\"}} ");
        let mut lines = text.lines();
        lines.find_map(|text| text.strip_prefix(&line)?.parse::<usize>().ok())
    };
    assert_eq!(metric("sink_breaker"), Some(0));
    assert_eq!(
        metric("sink_batch_messages"),
        Some(workflow.flows()[0].batch_messages)
    );
    engine.forget("w");
    let text = engine.metrics_text();
    let gauges = ["sink_breaker", "buffered_messages", "dead_letters_open"];
    for gauge in gauges {
        assert!(
            !text.contains(&format!("hermod_engine_{gauge}{{")),
            "stale gauge {gauge}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn outage_dead_letters_full_batches_without_shrinking_them() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(1000)).finite(),
        MemorySink::new(),
    );
    sink.set_down(true);
    let mut sinks = vec![sink_plan("out", &sink)];
    sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    // A huge backoff limit: the test would hang if delivery waited for it between batches.
    sinks[0].delivery.retry.interval_ms_max = 3_600_000;
    let plan = plan("w", pull_source(&source), sinks);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    assert_eq!(workflow.status().dead_letters, Some(1000));
    assert_eq!(workflow.flows()[0].batch_messages, 100);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_batch_reduces_size_of_following_batches() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(300)).finite(),
        MemorySink::new(),
    );
    let failures = [ErrorKind::Rejected];
    sink.state.failures.lock().unwrap().extend(failures);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    let expected: Vec<String> = (0..300).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    let batches = sink.state.batches.lock().unwrap().clone();
    assert!(batches[..3].iter().all(|size| *size <= 55), "{batches:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_trial_neither_closes_nor_reopens_the_circuit_breaker() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::new(numbered_messages(1));
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    sink.set_down(true);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let breaker = || workflow.flows()[0].breaker;
    wait_until("the breaker opens", || breaker() != BreakerState::Closed).await;

    sink.set_down(false);
    wait_until("the trial is settled", || workflow.status().buffered == 0).await;
    assert_eq!(breaker(), BreakerState::HalfOpen);

    sink.set_responder(|_| WriteAction::Write);
    source.add(numbered_messages(1));
    drop(source.finite());
    workflow.ended().await;
    assert_eq!(breaker(), BreakerState::Closed);
}
