//! Dead letters count against their workflow's quota.

use std::time::{Duration, Instant};

use hermod_engine::{AcknowledgmentLevel, BufferPlan, SubmitError, Workflow};
use hermod_sdk::Message;
use hermod_testkit::WAIT_TIMEOUT;
use hermod_wal::{Log, LogOptions};

use crate::kit::{
    MemorySink, MemorySource, RING, WriteAction, engine, open_log, plan, pull_source, push_source,
    sink_plan, wait_until,
};

fn message(id: usize, bytes: usize) -> Message {
    Message::new(id.to_string(), vec![b'x'; bytes])
}

async fn push(workflow: &Workflow, message: Message) -> Result<(), SubmitError> {
    workflow.ingress().unwrap().submit(vec![message]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_dead_letters_apply_backpressure_across_restarts_until_replayed() {
    let dir = tempfile::tempdir().unwrap();
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    plan.buffer = BufferPlan::File {
        bytes_max: Some(20_000),
    };
    let log = open_log(dir.path());
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    let mut accepted = 0;
    while push(&workflow, message(accepted, 3000)).await.is_ok() {
        accepted += 1;
        assert!(accepted < 7, "the quota was never reached");
        let is_trimmed = || {
            log.streams()
                .iter()
                .all(|stream| !stream.name.starts_with("buf/") || stream.bytes == 0)
        };
        wait_until("the buffer is trimmed", is_trimmed).await;
    }
    workflow.drain(Duration::from_secs(30)).await;
    log.close().unwrap();

    let engine = engine(Some(&open_log(dir.path())));
    let workflow = engine.start(plan).await.unwrap();
    let result = push(&workflow, message(accepted, 3000)).await;
    assert!(matches!(result, Err(SubmitError::Full { .. })));
    let reason = workflow.status().source.trouble.unwrap().reason;
    assert!(
        reason.contains("replay or discard dead letters"),
        "{reason}"
    );

    sink.set_responder(|_| WriteAction::Write);
    let seqs: Vec<_> = (0..accepted as u64).collect();
    workflow.replay(&seqs).await.unwrap();
    wait_until("all are delivered", || sink.count() == accepted).await;
    wait_until("space is available", || {
        workflow.status().source.trouble.is_none()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_ring_buffer_dead_letters_stop_at_default_quota_and_can_be_replayed() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = LogOptions::new(dir.path());
    options.quota_bytes = Some(8 << 20);
    let engine = engine(Some(&Log::open(options).unwrap()));
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let source = MemorySource::new((0..100).map(|id| message(id, 100_000)));
    let mut over_quota = plan("bad", pull_source(&source), vec![sink_plan("out", &sink)]);
    over_quota.buffer = RING;
    over_quota.sinks[0].delivery.batch.messages = 1;
    let over_quota = engine.start(over_quota).await.unwrap();
    let is_at_quota = || {
        over_quota
            .status()
            .reason
            .is_some_and(|reason| reason.contains("quota"))
    };
    wait_until("the workflow reaches its quota", is_at_quota).await;

    let sinks = vec![sink_plan("out", &MemorySink::new())];
    let mut healthy = plan("good", push_source(), sinks);
    healthy.acknowledge = AcknowledgmentLevel::Durable;
    let healthy = engine.start(healthy).await.unwrap();
    push(&healthy, message(0, 100_000)).await.unwrap();

    sink.set_responder(|_| WriteAction::Write);
    let dlq = over_quota.dead_letters().unwrap();
    let started = Instant::now();
    while sink.count() < 100 {
        assert!(
            started.elapsed() < WAIT_TIMEOUT,
            "{:?}",
            over_quota.status()
        );
        over_quota.replay(&[dlq.bounds().0]).await.unwrap();
    }
    assert_eq!(dlq.count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_closed_dead_letters_behind_an_open_one_do_not_block_the_source() {
    let dir = tempfile::tempdir().unwrap();
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    plan.buffer = BufferPlan::File {
        bytes_max: Some(20_000),
    };
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let workflow = engine.start(plan).await.unwrap();
    let dlq = workflow.dead_letters().unwrap();
    let stream = log.find_stream("dlq/w").unwrap();

    push(&workflow, message(0, 100)).await.unwrap();
    for seq in 1..=3 {
        push(&workflow, message(seq as usize, 12_000))
            .await
            .unwrap();
        wait_until("it is a dead letter", || dlq.count() == 2).await;
        dlq.discard(&[seq]).await.unwrap();
        wait_until("its space is freed", || {
            log.quota_usage(stream).unwrap().used_bytes < 1000
        })
        .await;
    }

    assert_eq!(engine.workflows_with_local_dead_letters(), ["w"]);
    sink.set_responder(|_| WriteAction::Write);
    workflow.replay(&[0]).await.unwrap();
    wait_until("the oldest is delivered", || sink.count() == 1).await;
    assert_eq!(dlq.count(), 0);
}
