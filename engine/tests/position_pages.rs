//! A position with pages is stored only when every member of the cluster can read it.

use std::{sync::atomic::Ordering, time::Duration};

use hermod_engine::{
    AcknowledgmentLevel,
    internal::{GatedFormat, allow_formats},
};
use hermod_sdk::{Message, Payload};
use hermod_wal::{Log, LogOptions};

use crate::kit::{MemorySink, MemorySource, engine, plan, pull_source, sink_plan, wait_until};

#[tokio::test(flavor = "multi_thread")]
async fn i14_source_waits_visibly_for_an_older_member_and_then_continues() {
    let directory = tempfile::tempdir().unwrap();
    let mut options = LogOptions::new(directory.path());
    options.segment_bytes = 8 << 20;
    let log = Log::open(options).unwrap();
    let engine = engine(Some(&log));
    allow_formats(&engine, |format| format != GatedFormat::PositionPages);

    let source = MemorySource::new([Message::new("before", Payload::absent())]);
    let sink = MemorySink::new();
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("a", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine.start(plan).await.unwrap();
    wait_until("a position without pages passes", || {
        source.acknowledged() == 1
    })
    .await;

    source.state.has_pages.store(true, Ordering::SeqCst);
    source.add([Message::new("paged", Payload::absent())]);
    wait_until("the status names the cause", || {
        workflow
            .status()
            .reason
            .is_some_and(|reason| reason.contains("older member"))
    })
    .await;
    assert_eq!(source.acknowledged(), 1);

    allow_formats(&engine, |_| true);
    wait_until("the batch is delivered", || sink.count() == 2).await;
    assert_eq!(workflow.status().reason, None);
    workflow.drain(Duration::from_mins(1)).await;
    assert_eq!(sink.ids(), ["before", "paged"]);
}
