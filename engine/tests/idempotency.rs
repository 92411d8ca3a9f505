//! Tests that a repeated push request has no second effect, and that no other request is dropped.

use std::{io, ops::Range, time::Duration};

use hermod_engine::{AcknowledgmentLevel, Ingress, SubmitError, Workflow, WorkflowRunState};
use hermod_sdk::Message;
use hermod_wal::{
    Log, LogOptions, LogReadLimit, ReadVisibility, Seq,
    disk::{SimDisk, SimDiskFault, SimFaultPlan},
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::kit::{MemorySink, engine, plan, push_source, sink_plan, wait_until};

fn options() -> LogOptions {
    let mut options = LogOptions::new("/log");
    options.segment_bytes = 128 << 10;
    options.reserve_bytes = 128 << 10;
    options
}

fn open(disk: &SimDisk) -> Log {
    disk.open_log(options()).unwrap()
}

async fn start_at(
    level: AcknowledgmentLevel,
    log: &Log,
    sink: &MemorySink,
    settings: Value,
) -> (Workflow, Ingress) {
    let mut plan = plan("w", push_source(), vec![sink_plan("out", sink)]);
    plan.acknowledge = level;
    let source = &mut plan.graph.nodes[0].config;
    source.insert("idempotency".to_owned(), settings);
    let workflow = engine(Some(log)).start(plan).await.unwrap();
    let is_running = || workflow.state() == WorkflowRunState::Running;
    wait_until("the workflow is running", is_running).await;
    let ingress = workflow.ingress().unwrap();
    (workflow, ingress)
}

async fn start(log: &Log, settings: Value) -> (Workflow, Ingress) {
    let sink = MemorySink::new();
    start_at(AcknowledgmentLevel::Durable, log, &sink, settings).await
}

async fn stop(workflow: Workflow) {
    workflow.abort();
    workflow.ended().await;
}

fn request(key: &str, body: &str) -> Vec<Message> {
    vec![Message::new(key.to_owned(), body.to_owned())]
}

/// Submits one request per number, up to 200 at a time.
async fn submit_all(ingress: &Ingress, numbers: Range<u64>) {
    let mut requests = JoinSet::new();
    for number in numbers {
        let ingress = ingress.clone();
        requests.spawn(async move { ingress.submit(request(&number.to_string(), "{}")).await });
        if requests.len() == 200 {
            requests.join_next().await.unwrap().unwrap().unwrap();
        }
    }
    for result in requests.join_all().await {
        result.unwrap();
    }
}

/// Returns the number of messages ever stored.
fn stored(workflow: &Workflow) -> u64 {
    workflow.status().next
}

fn key_bytes(log: &Log) -> u64 {
    let streams = log.streams().into_iter();
    let streams = streams.filter(|stream| stream.name.starts_with("idem"));
    streams.map(|stream| stream.bytes).sum()
}

async fn assert_pending<T: std::fmt::Debug>(request: &mut (impl Future<Output = T> + Unpin)) {
    let early = tokio::time::timeout(Duration::from_millis(100), request).await;
    assert!(early.is_err(), "answered early: {early:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_same_key_with_the_same_content_is_a_repeat() {
    let (workflow, ingress) = start(&open(&SimDisk::new(1)), json!({})).await;
    let with_metadata = |name: &'static str, value: &'static str| {
        let mut messages = request("a", "1");
        messages[0].metadata.set(name, value);
        messages
    };
    let mut traced = request("a", "1");
    traced[0].set_header("traceparent", "another attempt");
    for (messages, expected) in [
        (request("a", "1"), 1),
        (request("a", "2"), 2),
        (request("b", "1"), 3),
        (request("a", "1"), 3),
        (request("a", "2"), 3),
        (traced, 3),
        (with_metadata("content_type", "text/plain"), 3),
        (with_metadata("query", "tenant=7"), 4),
        (request("", "1"), 5),
        (request("", "1"), 6),
    ] {
        ingress.submit(messages).await.unwrap();
        assert_eq!(stored(&workflow), expected);
    }
    assert_eq!(workflow.idempotency().unwrap().keys, 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_ids_and_disabled_workflows_store_no_keys() {
    for (settings, key) in [(json!({}), ""), (json!({"enabled": false}), "a")] {
        let log = open(&SimDisk::new(1));
        let (workflow, ingress) = start(&log, settings).await;
        for _ in 0..2 {
            let mut messages = request(key, "1");
            ingress.stamp(&mut messages);
            ingress.submit(messages).await.unwrap();
        }
        assert_eq!(stored(&workflow), 2);
        assert_eq!(log.find_stream("idem/w"), None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn body_field_takes_precedence_and_becomes_the_id() {
    let (log, sink) = (open(&SimDisk::new(1)), MemorySink::new());
    let settings = json!({"id_field": "event.id"});
    let (_workflow, ingress) =
        start_at(AcknowledgmentLevel::Delivered, &log, &sink, settings).await;
    for (key, body) in [
        ("", r#"{"event": {"id": "e-1"}}"#),
        ("attempt-2", r#"{"event": {"id": "e-1"}}"#),
        ("", r#"{"event": {"id": 123456789012345678901234}}"#),
        ("header", "not JSON"),
        ("header", "not JSON"),
        ("", r#"{"event": {"id": "a\nb"}}"#),
    ] {
        ingress.submit(request(key, body)).await.unwrap();
    }
    let hashed = "7e18f737311b2dc3b2f269dd78396b03";
    assert_eq!(
        sink.ids(),
        ["e-1", "123456789012345678901234", "header", hashed]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_key_has_the_documented_format() {
    let log = open(&SimDisk::new(1));
    let (_workflow, ingress) = start(&log, json!({})).await;
    ingress.submit(request("a", "1")).await.unwrap();
    let limit = LogReadLimit {
        records: 2,
        bytes: 100,
    };
    let stream = log.find_stream("idem/w").unwrap();
    let records = log.read(stream, Seq(0), limit, ReadVisibility::Durable);
    let record = &records.unwrap()[0].payload;
    assert_eq!((record.len(), record[0]), (25, 1));
    let fingerprint: u128 = 0xf1dd_2726_2886_30b9_0968_1dc1_d85a_2dd9;
    assert_eq!(record[1..17], fingerprint.to_le_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_repeat_waits_for_the_sync_of_an_abandoned_first_request() {
    let disk = SimDisk::new(1);
    let (workflow, ingress) = start(&open(&disk), json!({})).await;
    ingress.submit(request("warm-up", "")).await.unwrap();
    disk.hold_syncs(true);
    let mut first = Box::pin(ingress.submit(request("a", "1")));
    assert_pending(&mut first).await;
    drop(first);
    let mut repeat = Box::pin(ingress.submit(request("a", "1")));
    assert_pending(&mut repeat).await;
    disk.hold_syncs(false);
    repeat.await.unwrap();
    assert_eq!(stored(&workflow), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_repeat_at_level_delivered_waits_for_the_sink_also_after_a_restart() {
    let (log, sink) = (open(&SimDisk::new(1)), MemorySink::new());
    let start = || start_at(AcknowledgmentLevel::Delivered, &log, &sink, json!({}));
    let (workflow, ingress) = start().await;
    ingress.submit(request("done", "1")).await.unwrap();
    sink.set_paused(true);
    let mut first = Box::pin(ingress.submit(request("a", "1")));
    assert_pending(&mut first).await;
    drop(first);
    assert_pending(&mut Box::pin(ingress.submit(request("a", "1")))).await;
    ingress.submit(request("done", "1")).await.unwrap();
    stop(workflow).await;

    let (workflow, ingress) = start().await;
    let mut repeat = Box::pin(ingress.submit(request("a", "1")));
    assert_pending(&mut repeat).await;
    sink.set_paused(false);
    repeat.await.unwrap();
    assert!(sink.ids().contains(&"a".to_owned()));
    assert_eq!(stored(&workflow), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn i7_failed_request_leaves_no_key() {
    let disk = SimDisk::new(1);
    let (workflow, ingress) = start(&open(&disk), json!({})).await;
    // Let the log write its idle marker, which would otherwise use up the fault.
    wait_until("the log is idle", || {
        let before = disk.counts();
        std::thread::sleep(Duration::from_millis(300));
        disk.counts() == before
    })
    .await;
    disk.set_faults(SimFaultPlan {
        sync: Some(SimDiskFault::next(1, io::ErrorKind::Other)),
        ..SimFaultPlan::default()
    });
    let failed = ingress.submit(request("a", "1")).await;
    assert_eq!(failed, Err(SubmitError::Unknown));
    assert_eq!(stored(&workflow), 0);
    ingress.submit(request("a", "1")).await.unwrap();
    assert_eq!(stored(&workflow), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_retries_after_power_loss_at_any_point_store_each_request_once() {
    let (disk, settings) = (SimDisk::new(1), json!({"max_keys": 128}));
    let log = open(&disk);
    let (workflow, ingress) = start(&log, settings.clone()).await;
    disk.record();
    for round in 0..5 {
        submit_all(&ingress, round * 16..(round + 1) * 16).await;
        let runs = || {
            log.register("idem-manifest/w")
                .map_or(0, |list| list.len() / 20)
        };
        wait_until("a run is written", || runs() as u64 > round).await;
    }
    let snapshots = disk.recorded();
    stop(workflow).await;
    assert!(snapshots.len() > 30);
    for (seed, snapshot) in (0..).zip(snapshots) {
        let (workflow, ingress) = start(&open(&snapshot.crash(seed)), settings.clone()).await;
        submit_all(&ingress, 0..100).await;
        assert_eq!(stored(&workflow), 100, "snapshot {seed}");
        stop(workflow).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_oldest_keys_are_evicted_and_the_effective_window_is_reported() {
    let (log, settings) = (open(&SimDisk::new(1)), json!({"max_keys": 4000}));
    let day = Duration::from_hours(24);
    let (workflow, ingress) = start(&log, settings.clone()).await;
    submit_all(&ingress, 0..3000).await;
    assert_eq!(workflow.idempotency().unwrap().effective_window, day);
    submit_all(&ingress, 3000..8000).await;
    let keys = || workflow.idempotency().unwrap().keys;
    wait_until("keys are evicted", || keys() < 5500).await;
    stop(workflow).await;

    let (workflow, ingress) = start(&log, settings).await;
    // Concurrent requests are not stored in numerical order, hence the margin.
    submit_all(&ingress, 4400..8000).await;
    assert_eq!(stored(&workflow), 8000);
    let status = workflow.idempotency().unwrap();
    assert!(status.keys >= 4000, "{status:?}");
    assert!(status.effective_window < Duration::from_hours(1));
    submit_all(&ingress, 0..100).await;
    assert_eq!(stored(&workflow), 8100);
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_expired_keys_leave_memory_and_the_log() {
    let log = open(&SimDisk::new(1));
    let (workflow, ingress) = start(&log, json!({"window_ms": 300, "max_keys": 800})).await;
    submit_all(&ingress, 0..250).await;
    wait_until("all keys are removed", || {
        workflow.idempotency().unwrap().keys == 0 && key_bytes(&log) == 0
    })
    .await;
    submit_all(&ingress, 0..250).await;
    assert_eq!(stored(&workflow), 500);
}

#[tokio::test(flavor = "multi_thread")]
async fn i8_keys_do_not_fill_a_small_log() {
    let mut options = options();
    options.quota_bytes = Some(3 << 20);
    let log = SimDisk::new(1).open_log(options).unwrap();
    let (workflow, ingress) = start(&log, json!({})).await;
    // Without eviction, the keys would take 1.2 MB, which is all that the log allows its streams.
    for round in 0..50 {
        submit_all(&ingress, round * 1000..(round + 1) * 1000).await;
        let buffer = || {
            log.streams()
                .into_iter()
                .find(|s| s.name.starts_with("buf/"))
        };
        wait_until("the buffer is trimmed", || buffer().unwrap().bytes == 0).await;
        // Eviction runs in the background, and a producer that outruns it gets backpressure.
        wait_until("keys are evicted", || key_bytes(&log) < 800_000).await;
    }
    let status = workflow.idempotency().unwrap();
    assert!(status.effective_window < Duration::from_hours(1));
    submit_all(&ingress, 45_000..50_000).await;
    assert_eq!(stored(&workflow), 50_000);
}
