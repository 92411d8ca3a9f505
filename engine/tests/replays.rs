//! Tests of dead-letter replay: edited payloads, provenance, and no loss or duplication.

use std::time::Duration;

use hermod_engine::{
    AcknowledgmentLevel, DeadLetterError, Engine, FencedBufferOutcome, ReplayOf, StartError,
    Workflow, WorkflowOutcome, WorkflowPlan, WorkflowRunState,
};
use hermod_sdk::Message;
use hermod_wal::Log;

use crate::{
    kit::{
        MemorySink, MemorySource, RING, WriteAction, engine, numbered_messages, open_log, plan,
        pull_source, push_source, sink_plan, wait_until,
    },
    ownership::{MemoryCheckpointStore, temp_log},
};

/// Starts workflow `w` and creates dead letters 0 to `count` - 1 for its sink `out`.
async fn start_with_dead_letters(engine: &Engine, plan: WorkflowPlan, count: usize) -> Workflow {
    let workflow = engine.start(plan).await.unwrap();
    wait_until("the workflow is running", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    let ingress = workflow.ingress().unwrap();
    ingress.submit(numbered_messages(count)).await.unwrap();
    wait_until("all are dead letters", || {
        workflow.status().dead_letters == Some(count as u64)
    })
    .await;
    workflow
}

/// Drains a workflow so that its cursors are checkpointed. Otherwise the last settled messages
/// would be redelivered.
async fn stop(workflow: &Workflow) {
    workflow.drain(Duration::from_secs(30)).await;
    workflow.ended().await;
}

fn rejecting_workflow() -> (MemorySink, WorkflowPlan) {
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    (sink, plan)
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_replay_records_its_predecessor_and_total_attempts() {
    for ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let (_sink, mut plan) = rejecting_workflow();
        if ring {
            (plan.buffer, plan.acknowledge) = (RING, AcknowledgmentLevel::Delivered);
        }
        let workflow = start_with_dead_letters(&engine(Some(&log)), plan, 1).await;
        let dlq = workflow.dead_letters().unwrap();
        let first = dlq.get(0).unwrap();
        assert_eq!(first.replay_of, None);
        for seq in 0..3 {
            let before = dlq.get(seq).unwrap();
            workflow.replay(&[seq]).await.unwrap();
            wait_until("the replay fails again", || dlq.get(seq + 1).is_ok()).await;
            let successor = dlq.get(seq + 1).unwrap();
            let attempts = 3 * (u32::try_from(seq).unwrap() + 1);
            let first_ms = Some(first.time_ms);
            let previous = ReplayOf {
                seq,
                attempts,
                first_ms,
            };
            assert_eq!(successor.replay_of, Some(previous));
            assert_eq!(successor.first_ms(), first.time_ms);
            assert_eq!(successor.total_attempts(), attempts + 3);
            assert_eq!(
                (successor.attempts, &successor.message),
                (3, &before.message)
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_can_replace_payload_and_keeps_other_fields() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (sink, plan) = rejecting_workflow();
    let workflow = start_with_dead_letters(&engine(Some(&log)), plan.clone(), 2).await;
    sink.set_responder(|_| WriteAction::Write);
    let before = workflow.dead_letters().unwrap().get(0).unwrap().message;
    let payload = r#"{"n": 9007199254740993.10, "n": 1}"#;
    workflow.replay_as(0, payload.into()).await.unwrap();
    wait_until("the replayed message is delivered", || sink.count() == 1).await;
    let written = sink.state.written.lock().unwrap()[0].clone();
    assert_eq!(written.payload.bytes(), payload);
    let with_original_payload = Message {
        payload: before.payload.clone(),
        ..written
    };
    assert_eq!(with_original_payload, before);

    stop(&workflow).await;
    let engine = engine(Some(&log));
    let offline_dlq = engine.dead_letters("w").unwrap();
    offline_dlq
        .replay_offline_as(1, "offline".into())
        .await
        .unwrap();
    let _workflow = engine.start(plan).await.unwrap();
    wait_until("the offline replay is delivered", || sink.count() == 2).await;
    let written = sink.state.written.lock().unwrap()[1].clone();
    assert_eq!(written.payload.bytes(), "offline");
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_concurrent_replays_of_one_dead_letter_succeed_once() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let (sink, plan) = rejecting_workflow();
    let workflow = start_with_dead_letters(&engine, plan.clone(), 20).await;
    stop(&workflow).await;
    engine.forget("w");
    let tasks = (0..8).map(|_| {
        let engine = engine.clone();
        tokio::spawn(async move {
            let mut replayed = 0;
            for seq in 0..20 {
                let dlq = engine.dead_letters("w").unwrap();
                replayed += dlq.replay_offline(&[seq]).await.unwrap_or(0);
            }
            replayed
        })
    });
    let tasks: Vec<_> = tasks.collect();
    let mut replayed = 0;
    for task in tasks {
        replayed += task.await.unwrap();
    }
    assert_eq!(replayed, 20);
    sink.set_responder(|_| WriteAction::Write);
    let workflow = engine.start(plan).await.unwrap();
    wait_until("the buffer is empty", || workflow.status().buffered == 0).await;
    let mut ids: Vec<u64> = sink.ids().iter().map(|id| id.parse().unwrap()).collect();
    ids.sort_unstable();
    assert_eq!(ids, (0..20).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_replay_on_non_owner_node_is_drained_locally() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let (sink, plan) = rejecting_workflow();
    let workflow = start_with_dead_letters(&engine, plan.clone(), 6).await;
    stop(&workflow).await;
    engine.forget("w");
    sink.set_responder(|_| WriteAction::Write);

    let dlq = engine.dead_letters("w").unwrap().elsewhere();
    dlq.replay_offline(&[0, 1]).await.unwrap();
    dlq.replay_offline(&[2]).await.unwrap();
    let orphaned = || {
        let backlogs = engine.backlogs().into_iter();
        let backlogs: Vec<_> = backlogs
            .filter(hermod_engine::BufferBacklog::is_orphaned)
            .collect();
        assert_eq!(backlogs.len(), 1, "one buffer holds them all");
        backlogs[0].clone()
    };
    assert_eq!(orphaned().messages(), 3);
    let scope = orphaned().scope;
    let drain = || engine.drain_orphaned(plan.clone(), &scope, 500);
    assert_eq!(
        drain().await.unwrap().ended().await,
        WorkflowOutcome::Completed
    );
    engine.forget(&scope);
    assert_eq!(sink.ids(), ["0", "1", "2"]);

    // A replay that arrives before the drained buffer is removed prevents its removal.
    dlq.replay_offline(&[3]).await.unwrap();
    assert!(!engine.discard_drained(&scope).await.unwrap());
    assert_eq!(
        drain().await.unwrap().ended().await,
        WorkflowOutcome::Completed
    );
    engine.forget(&scope);
    assert!(engine.discard_drained(&scope).await.unwrap());
    assert_eq!(sink.ids(), ["0", "1", "2", "3"]);
    assert_eq!(dlq.count(), 2);

    // Draining with a plan that lacks the sink fails instead of dropping messages.
    dlq.replay_offline(&[4]).await.unwrap();
    let other = sink_plan("other", &sink);
    let plan_without_sink = super::kit::plan("w", push_source(), vec![other]);
    let result = engine
        .drain_orphaned(plan_without_sink, &orphaned().scope, 600)
        .await;
    assert!(matches!(
        result,
        Err(StartError::RemovedSink { backlog: 1, .. })
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_fenced_buffer_at_level_delivered_keeps_only_replays() {
    let ((_dir, log), store): ((_, Log), _) = (temp_log(), MemoryCheckpointStore::default());
    let engine = engine(Some(&log));
    let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
    let source = MemorySource::new(numbered_messages(1));
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let starting = engine.start_owned(plan.clone(), store.ownership(100, 100));
    let workflow = starting.await.unwrap();
    wait_until("a dead letter", || {
        workflow.status().dead_letters == Some(1)
    })
    .await;
    sink.set_down(true);
    source.add(numbered_messages(5).into_iter().skip(1));
    wait_until("more is buffered", || workflow.status().next == 5).await;
    workflow.replay(&[0]).await.unwrap();
    workflow.abort();
    workflow.ended().await;
    engine.forget("w");

    let orphaned = engine.retire_if_fenced("w", "s1", 200).await.unwrap();
    let FencedBufferOutcome::Stranded(backlog) = orphaned else {
        panic!("{orphaned:?}");
    };
    sink.set_down(false);
    sink.set_responder(|_| WriteAction::Write);
    let drain = engine.drain_orphaned(plan, &backlog.scope, 300).await;
    assert_eq!(drain.unwrap().ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.ids(), ["0"], "the rest is still in the source");
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_replay_to_removed_sink_is_rejected_and_stays_open() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let engine = engine(Some(&log));
    let (sink, plan) = rejecting_workflow();
    let workflow = start_with_dead_letters(&engine, plan, 1).await;
    workflow.drain(Duration::from_mins(1)).await;
    engine.forget("w");
    let mut other_plan = super::kit::plan("w", push_source(), vec![sink_plan("other", &sink)]);
    other_plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine.start(other_plan).await.unwrap();
    let assert_no_sink = |result| {
        let names_sink =
            matches!(&result, Err(DeadLetterError::NoSink { seq: 0, sink }) if *sink == "out");
        assert!(names_sink, "{result:?}");
    };
    assert_no_sink(workflow.replay(&[0]).await);
    workflow.drain(Duration::from_mins(1)).await;
    engine.forget("w");
    let dlq = engine.dead_letters("w").unwrap();
    assert_no_sink(dlq.replay_offline(&[0]).await);
    assert_eq!(dlq.count(), 1);
}
