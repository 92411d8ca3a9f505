//! Tests that the outcome of a message is true or unknown.

use std::time::Duration;

use hermod_engine::internal::{DeliveryOutcome, run_outcomes};
use hermod_sdk::{DeliveryGuarantee, SinkCapabilities, UnflushedLimits};

use crate::kit::{
    MemorySink, MemorySource, engine, numbered_messages, open_log, plan, pull_source, sink_plan,
    wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn messages_skipped_just_before_a_crash_are_not_reported_as_delivered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::new(numbered_messages(3));
    let sink = MemorySink::new().with_spec(|spec| spec.repeats = DeliveryGuarantee::Transactional);
    let plan_with = |sink| {
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", sink)]);
        plan.acknowledge = hermod_engine::AcknowledgmentLevel::Durable;
        plan
    };

    // The cursor waits for a flush, so the crash precedes the checkpoint that has the skip.
    let never = UnflushedLimits::new(usize::MAX, 3_600_000);
    let unflushed = sink
        .clone()
        .with_capabilities(SinkCapabilities::new().with_deferred_confirmation(never));
    let first = engine(Some(&log));
    first.pause_sinks("w", ["out".to_owned()].into());
    let crashed = first.start(plan_with(&unflushed)).await.unwrap();
    wait_until("the writer has the messages", || {
        let status = crashed.status();
        status.buffered == 3 && status.sinks[0].oldest_ms.is_some()
    })
    .await;
    crashed.skip_sink("out", 2);
    wait_until("the skip is applied", || {
        let outcomes = run_outcomes(&crashed, crashed.epoch(), &[1]);
        outcomes[0].sinks[0].outcome == DeliveryOutcome::Skipped
    })
    .await;
    first.pause_sinks("w", [].into());
    wait_until("the last message is written", || sink.count() == 1).await;
    crashed.abort();
    crashed.ended().await;
    assert_eq!(sink.ids(), ["2"]);

    // The next run continues the skip.
    let workflow = engine(Some(&log)).start(plan_with(&sink)).await.unwrap();
    wait_until("the backlog is gone", || workflow.status().buffered == 0).await;

    let outcomes: Vec<_> = run_outcomes(&workflow, crashed.epoch(), &[0, 1, 2])
        .iter()
        .map(|message| message.sinks[0].outcome)
        .collect();
    assert_eq!(
        outcomes,
        [
            DeliveryOutcome::Skipped,
            DeliveryOutcome::Skipped,
            DeliveryOutcome::Delivered
        ]
    );
    workflow.drain(Duration::from_mins(1)).await;
}
