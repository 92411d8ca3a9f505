//! I4 and sink isolation: ordering, batching, lag, retries and payload fidelity.

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use hermod_engine::{AcknowledgmentLevel, OnOutage, OnSlowSink, WorkflowRunState};
use hermod_sdk::{CommittedOffset, DeliveryGuarantee, ErrorKind, Message, Position};
use serde_json::json;

use crate::kit::{
    IndexPosition, MemorySink, MemorySource, RING, WriteAction, edge, engine, node,
    numbered_messages, open_log, plan, pull_source, push_source, sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
async fn i4_per_key_order_survives_retries_and_failed_batches() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let messages = numbered_messages(5000)
        .into_iter()
        .map(|message| message.with_key("one"));
    let source = MemorySource::new(messages).finite();
    let sink = MemorySink::new();
    sink.state.failures.lock().unwrap().extend([
        ErrorKind::Unavailable,
        ErrorKind::Throttled,
        ErrorKind::ACTION_REQUIRED,
    ]);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    let expected: Vec<String> = (0..5000).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn status_names_a_misconfigured_sink_until_it_recovers() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::new(numbered_messages(1)).finite();
    let sink = MemorySink::new();
    sink.state
        .failures
        .lock()
        .unwrap()
        .extend([ErrorKind::ACTION_REQUIRED; 1000]);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the sink is misconfigured", || {
        workflow.sink_error_kinds() == [Some("misconfigured")]
    })
    .await;
    sink.state.failures.lock().unwrap().clear();
    workflow.ended().await;
    assert_eq!(workflow.sink_error_kinds(), [None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn workflows_sharing_log_are_isolated() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let mut sinks = Vec::new();
    for id in ["a", "b"] {
        let messages = (0..500).map(|n| Message::new(format!("{id}{n}"), "{}"));
        let source = MemorySource::new(messages).finite();
        let sink = MemorySink::new();
        let plan = plan(id, pull_source(&source), vec![sink_plan("out", &sink)]);
        sinks.push((id, engine.start(plan).await.unwrap(), sink));
    }
    for (id, workflow, sink) in sinks {
        workflow.ended().await;
        let expected: Vec<String> = (0..500).map(|n| format!("{id}{n}")).collect();
        assert_eq!(sink.ids(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_sink_lags_alone_and_catches_up_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (fast, dead) = (MemorySink::new(), MemorySink::new());
    dead.set_down(true);
    let sinks = vec![sink_plan("quick", &fast), sink_plan("dead", &dead)];
    let mut plan = plan("w", push_source(), sinks);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let ingress = workflow.ingress().unwrap();
    for chunk in numbered_messages(20_000).chunks(500) {
        ingress.submit(chunk.to_vec()).await.unwrap();
    }
    wait_until("the healthy sink catches up", || fast.count() == 20_000).await;
    wait_until("the other one fails", || {
        workflow.status().sinks[1].trouble.is_some()
    })
    .await;
    let status = workflow.status();
    assert!(status.sinks[1].lagging, "{status:?}");
    let problem = status.sinks[1].trouble.as_ref().expect("a sink error");
    assert!(problem.reason.contains("gone"), "{problem:?}");
    assert!(
        problem.failures > 0 && problem.since_ms <= problem.latest_ms,
        "{problem:?}"
    );
    assert!(status.source.newest_ms.is_some() && status.source.trouble.is_none());
    assert_eq!(status.buffered, 20_000);
    dead.set_down(false);
    wait_until("the dead sink has caught up", || dead.count() == 20_000).await;
    wait_until("the sink is no longer lagging", || {
        !workflow.status().sinks[1].lagging
    })
    .await;
    ingress
        .submit(vec![Message::new("last", "{}")])
        .await
        .unwrap();
    wait_until("both get the last message", || {
        fast.count() == 20_001 && dead.count() == 20_001
    })
    .await;
    assert_eq!(dead.ids(), fast.ids());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_sink_lags_after_a_second_without_progress_and_catches_up_in_order() {
    const COUNT: usize = 40_000;
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let messages = numbered_messages(COUNT);
    let expected: Vec<_> = messages
        .iter()
        .map(|message| message.id.to_string())
        .collect();
    let source = MemorySource::new(messages).finite();
    let sink = MemorySink::new();
    sink.set_paused(true);

    let started = std::time::Instant::now();
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the sink lags", || workflow.status().sinks[0].lagging).await;
    assert!(started.elapsed() >= Duration::from_secs(1));

    sink.set_paused(false);
    workflow.ended().await;
    assert_eq!(sink.ids(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn blocking_sink_slows_others_and_loses_nothing() {
    let (fast, slow) = (MemorySink::new(), MemorySink::new());
    slow.set_paused(true);
    let mut sinks = vec![sink_plan("quick", &fast), sink_plan("slow", &slow)];
    for sink in &mut sinks {
        sink.delivery.on_slow_sink = OnSlowSink::Block;
    }
    let source = MemorySource::new(numbered_messages(20_000)).finite();
    let mut plan = plan("w", pull_source(&source), sinks);
    plan.buffer = RING;
    let workflow = engine(None).start(plan).await.unwrap();
    wait_until("something is written", || fast.count() > 0).await;
    assert!(fast.count() < 20_000);
    slow.set_paused(false);
    workflow.ended().await;
    assert_eq!((fast.count(), slow.count()), (20_000, 20_000));
    assert_eq!(fast.ids(), slow.ids());
}

#[tokio::test(flavor = "multi_thread")]
async fn preserves_numbers_binary_and_text_payloads() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let payloads: Vec<Bytes> = vec![
        Bytes::from_static(
            br#"{"big":9007199254740993,"dec":0.10,"huge":123456789012345678901234567890.50}"#,
        ),
        Bytes::from((0..=255).collect::<Vec<u8>>()),
        Bytes::from_static(&[0u8; 16]),
        Bytes::from_static("{\"t\":\"\u{1F600} \\u0000 \\n\",\"n\":null}".as_bytes()),
        Bytes::new(),
    ];
    let messages = payloads.iter().enumerate().map(|(n, payload)| {
        let mut message =
            Message::new(n.to_string(), payload.clone()).with_key(vec![0xff, n as u8]);
        message.before = Some(payload.clone());
        message
    });
    let (source, untouched) = (MemorySource::new(messages).finite(), MemorySink::new());
    let changed = MemorySink::new();
    let sinks = vec![
        sink_plan("plain", &untouched),
        sink_plan("changed", &changed),
    ];
    let mut plan = plan("w", pull_source(&source), sinks);
    let condition = json!({"field": "big", "operator": "=", "value": "9007199254740993"});
    let set = json!({"fields": {"seen": true, "copy": "source.huge"}});
    plan.graph
        .nodes
        .push(node("big", "condition", "", condition));
    plan.graph.nodes.push(node("mark", "mapping", "", set));
    plan.graph.edges = vec![
        edge("source", "to-plain", ""),
        edge("source", "big", ""),
        edge("big", "mark", "true"),
        edge("mark", "to-changed", ""),
    ];
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    let written = untouched.state.written.lock().unwrap();
    assert_eq!(written.len(), payloads.len());
    for (message, payload) in written.iter().zip(&payloads) {
        assert_eq!(message.payload.bytes(), payload);
        assert_eq!(message.before.as_ref(), Some(payload));
    }
    let changed = changed.state.written.lock().unwrap();
    let expected = r#"{"big":9007199254740993,"dec":0.10,"huge":123456789012345678901234567890.50,"seen":true,"copy":123456789012345678901234567890.50}"#;
    assert_eq!(changed[0].payload.bytes(), expected);
    // A non-JSON payload cannot be compared, so it is dead-lettered on that path, byte for byte.
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    let dead_payloads: Vec<_> = dead_letters
        .iter()
        .map(|dead_letter| dead_letter.message.payload.bytes())
        .collect();
    assert_eq!(
        dead_payloads,
        [
            payloads[1].clone(),
            payloads[2].clone(),
            payloads[4].clone()
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_batch_is_bisected_to_isolate_bad_message() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(64)).finite(),
        MemorySink::new(),
    );
    // The first six batches are rejected (sizes 64, 32, 16, 8, 4, 2). Message 0 is then isolated
    // and rejected 3 times.
    sink.state
        .failures
        .lock()
        .unwrap()
        .extend([ErrorKind::Rejected; 9]);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    let dead_letters = workflow.dead_letters().unwrap().list(0, 10).unwrap();
    let dead_ids: Vec<&str> = dead_letters
        .iter()
        .map(|dead_letter| &*dead_letter.message.id)
        .collect();
    assert_eq!(dead_ids, ["0"]);
    let expected: Vec<String> = (1..64).map(|n| n.to_string()).collect();
    assert_eq!(sink.ids(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_sink_with_partial_results_gets_one_message_per_key_per_batch() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let messages = numbered_messages(60)
        .into_iter()
        .enumerate()
        .map(|(n, message)| message.with_key(format!("k{}", n % 3)));
    let source = MemorySource::new(messages).finite();
    let mut attempts = std::collections::HashMap::new();
    let sink = MemorySink::new()
        .with_spec(|spec| spec.partial = true)
        .with_responder(move |message| {
            let attempt = attempts.entry(message.id.clone()).or_insert(0);
            *attempt += 1;
            // Some messages fail with a retryable error on their first attempt.
            if *attempt == 1 && message.id.len() % 2 == 1 {
                WriteAction::Retry
            } else {
                WriteAction::Write
            }
        });
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    engine(Some(&log)).start(plan).await.unwrap().ended().await;
    assert!(
        sink.state
            .batches
            .lock()
            .unwrap()
            .iter()
            .all(|size| *size <= 3)
    );
    for key in 0..3 {
        let numbers: Vec<usize> = sink.ids().iter().map(|id| id.parse().unwrap()).collect();
        let for_key: Vec<usize> = numbers.into_iter().filter(|n| n % 3 == key).collect();
        assert_eq!(for_key.len(), 20);
        assert!(for_key.is_sorted(), "{for_key:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn outage_dead_letters_only_when_configured() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(3)).finite(),
        MemorySink::new(),
    );
    sink.set_down(true);
    let mut sinks = vec![sink_plan("out", &sink)];
    sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let workflow = engine(Some(&log))
        .start(plan("w", pull_source(&source), sinks))
        .await
        .unwrap();
    workflow.ended().await;
    assert_eq!(workflow.status().dead_letters, Some(3));
    assert_eq!(source.acknowledged(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_probe_is_reported_and_retried() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, sink) = (
        MemorySource::new(numbered_messages(3)).finite(),
        MemorySink::new(),
    );
    sink.state.probe_fails.store(true, Ordering::SeqCst);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the failure is shown", || {
        workflow
            .status()
            .reason
            .is_some_and(|reason| reason.contains("probe fails"))
    })
    .await;
    assert_eq!(workflow.status().state, WorkflowRunState::Probing);
    assert!(source.events().is_empty(), "opened before the probe passed");
    sink.state.probe_fails.store(false, Ordering::SeqCst);
    workflow.ended().await;
    assert_eq!(sink.count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_unreachable_at_startup_blocks_no_other_sink() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let source = MemorySource::new(numbered_messages(3000));
    let (healthy, down) = (MemorySink::new(), MemorySink::new());
    down.state.probe_fails.store(true, Ordering::SeqCst);
    let sinks = vec![sink_plan("away", &down), sink_plan("well", &healthy)];
    let engine = engine(Some(&log));
    let workflow = engine
        .start(plan("w", pull_source(&source), sinks.clone()))
        .await
        .unwrap();
    wait_until("the healthy sink has everything", || {
        healthy.count() == 3000 && workflow.status().sinks[1].backlog == 0
    })
    .await;
    wait_until("the other one fails", || {
        workflow.status().sinks[0].trouble.is_some()
    })
    .await;
    let status = workflow.status();
    assert_eq!(status.state, WorkflowRunState::Running);
    let problem = status.sinks[0].trouble.as_ref().expect("a sink error");
    assert!(problem.reason.contains("probe fails"), "{problem:?}");
    assert_eq!(status.sinks[0].backlog, 3000);
    assert_eq!(down.count(), 0);
    // Stopping does not wait for the unreachable sink, and loses nothing.
    workflow.drain(Duration::from_mins(10)).await;
    assert_eq!(workflow.status().state, WorkflowRunState::Stopped);
    down.state.probe_fails.store(false, Ordering::SeqCst);
    let workflow = engine
        .start(plan("w", pull_source(&source), sinks))
        .await
        .unwrap();
    wait_until("the other one has caught up", || down.count() == 3000).await;
    wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
    assert_eq!(healthy.count(), 3000);
}

#[tokio::test(flavor = "multi_thread")]
async fn skips_messages_already_committed_by_transactional_sink() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let source = MemorySource::new(numbered_messages(5));
    let sink = MemorySink::new().with_spec(|spec| spec.repeats = DeliveryGuarantee::Transactional);
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.buffer = RING;
    let workflow = engine.start(plan.clone()).await.unwrap();
    wait_until("all are acknowledged", || source.acknowledged() == 5).await;
    workflow.drain(Duration::from_mins(1)).await;
    let offset = sink.state.offsets.lock().unwrap().last().cloned().unwrap();
    let generation = offset
        .position
        .expect("the offset includes the position")
        .generation();

    // The sink committed up to 8 before a crash, but the stored checkpoint is at 5.
    source.add(numbered_messages(10).into_iter().skip(5));
    let committed_offset = |generation, stream: &str| CommittedOffset {
        stream: stream.to_owned().into(),
        epoch: offset.epoch,
        last: 7,
        position: Some(Position::encode(generation, &IndexPosition(8))),
    };
    *sink.state.committed.lock().unwrap() = vec![
        committed_offset(generation, "gone"),
        committed_offset(7, "other"),
    ];
    let workflow = engine.start(plan).await.unwrap();
    wait_until("all are acknowledged", || source.acknowledged() == 10).await;
    workflow.drain(Duration::from_mins(1)).await;
    assert_eq!(sink.ids(), ["0", "1", "2", "3", "4", "8", "9"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_blocked_by_rejection_are_not_dead_lettered_as_outage() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (source, mut blocked) = (MemorySource::new(numbered_messages(5)).finite(), 0);
    // Like a transactional sink, this one writes nothing after a message that it rejects.
    let sink = MemorySink::new().with_responder(move |message| {
        if &*message.id == "0" {
            blocked = 4;
            return WriteAction::Reject;
        }
        if blocked > 0 {
            blocked -= 1;
            return WriteAction::Retry;
        }
        WriteAction::Write
    });
    let mut sinks = vec![sink_plan("out", &sink)];
    sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let plan = plan("w", pull_source(&source), sinks);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    assert_eq!(sink.ids(), ["1", "2", "3", "4"]);
    assert_eq!(workflow.status().dead_letters, Some(1));
}
