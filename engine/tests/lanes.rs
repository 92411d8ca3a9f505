//! Tests of parallel sink writers: per-key order, a gapless cursor, and redelivery after a crash.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use hermod_engine::WorkflowPlan;
use hermod_engine::{
    EngineOptions,
    internal::{EngineLimits, GatedFormat, allow_formats, engine_with_limits},
};
use hermod_sdk::{
    DeliveryGuarantee, ErrorKind, Message, SinkCapabilities, TableEvent, TableEventKind,
};
use rand::{RngExt, SeedableRng, rngs::StdRng};

use crate::kit::{
    MemorySink, MemorySource, WriteAction, engine, numbered_messages, open_log, plan, pull_source,
    sink_plan, wait_until,
};

/// The most unsettled messages that a sink holds.
const WINDOW: usize = 16_384;

/// Returns a sink that supports parallel writers and reports an outcome per message.
fn sink() -> MemorySink {
    MemorySink::new()
        .with_capabilities(SinkCapabilities::new().with_parallel_lanes())
        .with_spec(|spec| spec.partial = true)
}

/// Builds a workflow whose sink step is configured with `lanes` and `shard_key`.
fn sharded_plan(source: &MemorySource, sink: &MemorySink, key: &str, lanes: u64) -> WorkflowPlan {
    let mut plan = plan("w", pull_source(source), vec![sink_plan("out", sink)]);
    let mut nodes = plan.graph.nodes.iter_mut();
    let node = nodes.find(|node| node.kind == "sink").unwrap();
    node.config.insert("lanes".to_owned(), lanes.into());
    node.config.insert("shard_key".to_owned(), key.into());
    plan
}

/// Generates messages with keys chosen at random from `keys` distinct values.
fn keyed_messages(rng: &mut StdRng, count: usize, keys: usize) -> Vec<Message> {
    let keyed = numbered_messages(count).into_iter().map(|message| {
        let key = rng.random_range(0..keys);
        let payload = format!("{{\"customer\":{{\"id\":{key}}}}}");
        Message::new(message.id, payload).with_key(format!("k{key}"))
    });
    keyed.collect()
}

/// Returns the written message numbers, grouped by key, in write order.
fn written_by_key(sink: &MemorySink) -> BTreeMap<String, Vec<usize>> {
    let mut keys: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for message in sink.state.written.lock().unwrap().iter() {
        let key = String::from_utf8(message.key.clone().unwrap().to_vec()).unwrap();
        keys.entry(key)
            .or_default()
            .push(message.id.parse().unwrap());
    }
    keys
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_per_key_order_survives_slow_and_failing_lanes() {
    for (seed, key) in [(1, "key"), (2, "customer.id"), (3, "key")] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let mut rng = StdRng::seed_from_u64(seed);
        let source = MemorySource::new(keyed_messages(&mut rng, 3000, 40)).finite();
        let sink = sink();
        let failures = (0..30).map(|_| match rng.random_range(0..3) {
            0 => ErrorKind::Rejected,
            1 => ErrorKind::Throttled,
            _ => ErrorKind::Unavailable,
        });
        sink.state.failures.lock().unwrap().extend(failures);
        sink.set_responder(move |_| match rng.random_range(0..100) {
            0 => WriteAction::Reject,
            1..4 => WriteAction::Retry,
            _ => WriteAction::Write,
        });
        let plan = sharded_plan(&source, &sink, key, 7);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        workflow.ended().await;
        let status = workflow.status();
        assert_eq!(source.acknowledged(), 3000, "seed {seed}: {status:?}");
        let dead_lettered = status.dead_letters.unwrap() as usize;
        assert_eq!(sink.count() + dead_lettered, 3000, "seed {seed}");
        for (key, numbers) in written_by_key(&sink) {
            assert!(numbers.is_sorted(), "seed {seed}, {key}: {numbers:?}");
        }
        // Each lane has its own writer, which flushes and closes its sink on shutdown.
        let events = sink.state.events.lock().unwrap().clone();
        assert_eq!(events.iter().filter(|event| **event == "close").count(), 7);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_crash_redelivers_messages_past_cursor_and_loses_nothing() {
    for seed in [10, 11] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let mut rng = StdRng::seed_from_u64(seed);
        let messages = keyed_messages(&mut rng, 5000, 50);
        let stuck = messages[rng.random_range(0..1000)].key.clone();
        let first_stuck = messages.iter().position(|message| message.key == stuck);
        let (source, sink) = (MemorySource::new(messages.clone()), sink());
        let stuck_key = stuck.clone();
        sink.set_responder(move |message| {
            if message.key == stuck_key {
                WriteAction::Retry
            } else {
                WriteAction::Write
            }
        });
        let plan = sharded_plan(&source, &sink, "key", 4);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        let is_not_stuck = |message: &&Message| message.key != stuck;
        let other_count = messages.iter().filter(is_not_stuck).count();
        wait_until("the other keys are written", || sink.count() == other_count).await;
        let next = workflow.status().sinks[0].next as usize;
        assert!(next <= first_stuck.unwrap(), "seed {seed}: {next}");
        assert!(source.acknowledged() as usize <= first_stuck.unwrap());
        workflow.abort();
        workflow.ended().await;
        log.close().unwrap();
        drop((workflow, log));

        let log = open_log(dir.path());
        let before = written_by_key(&sink);
        sink.state.written.lock().unwrap().clear();
        sink.set_responder(|_| WriteAction::Write);
        // Changing the number of lanes does not affect the guarantee.
        let plan = sharded_plan(&source, &sink, "key", 3);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        wait_until("all are acknowledged", || source.acknowledged() == 5000).await;
        let mut seen: BTreeSet<usize> = before.values().flatten().copied().collect();
        for (key, after) in written_by_key(&sink) {
            let before = before.get(&key).cloned().unwrap_or_default();
            assert!(
                before.is_sorted() && after.is_sorted(),
                "seed {seed}, {key}"
            );
            seen.extend(after);
        }
        assert_eq!(seen.len(), 5000, "seed {seed}");
        workflow.abort();
        workflow.ended().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_stuck_key_that_cannot_be_parked_blocks_others_once_it_fills_the_window() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let messages = numbered_messages(40_000).into_iter().enumerate();
    let messages = messages
        .map(|(n, message)| message.with_key(format!("k{}", if n % 2 == 0 { 0 } else { n % 194 })));
    let source = MemorySource::new(messages).finite();
    let (sink, is_stuck) = (sink(), Arc::new(AtomicBool::new(true)));
    let highest = Arc::new(AtomicUsize::new(0));
    let (shared_is_stuck, shared_highest) = (is_stuck.clone(), highest.clone());
    sink.set_responder(move |message| {
        let n: usize = message.id.parse().unwrap();
        if shared_is_stuck.load(Ordering::SeqCst) {
            if n == 0 {
                return WriteAction::Retry;
            }
            shared_highest.fetch_max(n, Ordering::SeqCst);
        }
        WriteAction::Write
    });
    let plan = sharded_plan(&source, &sink, "key", 8);
    let options = EngineOptions {
        log: Some(log.clone()),
        ..EngineOptions::default()
    };
    let limits = EngineLimits {
        lookahead_records: WINDOW,
        ..EngineLimits::default()
    };
    let engine = engine_with_limits(options, limits);
    allow_formats(&engine, |format| format != GatedFormat::Parking);
    let workflow = engine.start(plan).await.unwrap();
    wait_until("the status names the key", || {
        let bottleneck = workflow.flows().remove(0).bottleneck.unwrap_or_default();
        bottleneck.contains("key `k0` is failing; reading is paused")
    })
    .await;
    assert_eq!(workflow.status().sinks[0].next, 0);
    assert!(workflow.status().sinks[0].trouble.is_some());
    is_stuck.store(false, Ordering::SeqCst);
    workflow.ended().await;
    assert_eq!(highest.load(Ordering::SeqCst), 2 * WINDOW - 3);
    assert_eq!(sink.count(), 40_000);
    assert!(
        written_by_key(&sink)
            .values()
            .all(|numbers| numbers.is_sorted())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_table_event_is_barrier_across_all_lanes() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let mut rng = StdRng::seed_from_u64(20);
    let mut messages = keyed_messages(&mut rng, 1000, 30);
    for index in [900, 401, 400, 0] {
        let event = TableEvent::truncate(false, false);
        messages.insert(index, Message::of_table(format!("t{index}"), event));
    }
    let expected_ids: Vec<String> = messages
        .iter()
        .map(|message| message.id.to_string())
        .collect();
    let source = MemorySource::new(messages).finite();
    let capabilities = SinkCapabilities::new().supporting(&[TableEventKind::Truncate]);
    let sink = sink().with_capabilities(capabilities.with_parallel_lanes());
    sink.set_responder(move |_| match rng.random_range(0..10) {
        0 => WriteAction::Retry,
        _ => WriteAction::Write,
    });
    let plan = sharded_plan(&source, &sink, "key", 5);
    engine(Some(&log)).start(plan).await.unwrap().ended().await;
    let ids = sink.ids();
    let parts = |ids: &[String]| -> Vec<BTreeSet<String>> {
        let parts = ids.split(|id| id.starts_with('t'));
        parts.map(|part| part.iter().cloned().collect()).collect()
    };
    assert_eq!(parts(&ids), parts(&expected_ids));
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_without_shard_key_share_one_lane_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (MemorySource::new(numbered_messages(2000)).finite(), sink());
    let plan = sharded_plan(&source, &sink, "customer.id", 4);
    engine(Some(&log)).start(plan).await.unwrap().ended().await;
    let expected: Vec<String> = (0..2000).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_without_lane_support_gets_single_writer() {
    for sink in [
        sink().with_spec(|spec| spec.repeats = DeliveryGuarantee::Transactional),
        sink().with_capabilities(SinkCapabilities::new()),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let source = MemorySource::new(numbered_messages(100)).finite();
        let plan = sharded_plan(&source, &sink, "@id", 4);
        engine(Some(&log)).start(plan).await.unwrap().ended().await;
        let events = sink.state.events.lock().unwrap().clone();
        assert_eq!((sink.count(), events), (100, vec!["flush", "close"]));
    }
}
