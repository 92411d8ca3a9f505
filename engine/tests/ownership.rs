//! Tests of how a workflow's owner resumes, checkpoints and hands over under a lease.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_engine::{
    AcknowledgmentLevel, FencedBufferOutcome, OwnerFenced, PositionReplica, StartError,
    WorkflowOutcome, WorkflowOwnership, WorkflowRunState,
};
use hermod_sdk::{Message, Position, SourceBatch};
use hermod_wal::Log;
use serde_json::json;

use crate::{
    capabilities::ScriptedSource,
    kit::{
        self, IndexPosition, MemorySink, MemorySource, RING, edge, engine, numbered_messages,
        open_log, plan, pull_source, push_source, sink_plan, wait_until,
    },
};

/// An in-memory stand-in for a workflow's checkpoint in the metadata store, shared by all its
/// owners.
#[derive(Clone, Default)]
pub(crate) struct MemoryCheckpointStore {
    checkpoint: Arc<Mutex<(Option<Position>, Option<Bytes>)>>,
    tables: Arc<Mutex<Option<Bytes>>>,
    is_down: Arc<AtomicBool>,
    is_fenced: Arc<AtomicBool>,
    is_overdue: Arc<AtomicBool>,
    lease_checks: Arc<AtomicUsize>,
}

#[async_trait]
impl PositionReplica for MemoryCheckpointStore {
    async fn keep(&self, position: &Position) -> Result<(), OwnerFenced> {
        self.put(position, None).await
    }

    async fn keep_with(
        &self,
        position: &Position,
        operator_state: &Bytes,
    ) -> Result<(), OwnerFenced> {
        self.put(position, Some(operator_state)).await
    }

    fn is_lease_valid(&self) -> bool {
        self.lease_checks.fetch_add(1, Ordering::SeqCst);
        !self.is_overdue.load(Ordering::SeqCst)
    }

    fn remembered(&self) -> Option<Bytes> {
        self.checkpoint.lock().unwrap().1.clone()
    }

    async fn keep_tables(&self, status: &Bytes) -> Result<(), OwnerFenced> {
        *self.tables.lock().unwrap() = Some(status.clone());
        Ok(())
    }

    fn tables(&self) -> Option<Bytes> {
        self.tables.lock().unwrap().clone()
    }
}

impl MemoryCheckpointStore {
    async fn put(
        &self,
        position: &Position,
        operator_state: Option<&Bytes>,
    ) -> Result<(), OwnerFenced> {
        while self.is_down.load(Ordering::SeqCst) {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        if self.is_fenced.load(Ordering::SeqCst) {
            let reason = "a newer owner has it".to_owned();
            return Err(OwnerFenced { reason });
        }
        *self.checkpoint.lock().unwrap() = (Some(position.clone()), operator_state.cloned());
        Ok(())
    }

    fn index(&self) -> Option<u64> {
        let position = self.checkpoint.lock().unwrap().0.clone()?;
        Some(position.decode::<IndexPosition>().unwrap().0)
    }

    pub(crate) fn ownership(&self, epoch: u64, owner_since_epoch: u64) -> WorkflowOwnership {
        WorkflowOwnership {
            store: "s1".into(),
            epoch,
            since: owner_since_epoch,
            position: self.checkpoint.lock().unwrap().0.clone(),
            generation: 7,
            replica: Arc::new(self.clone()),
        }
    }
}

pub(crate) fn temp_log() -> (tempfile::TempDir, Log) {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    (dir, log)
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_source_is_acknowledged_only_after_store_has_position() {
    for level in [AcknowledgmentLevel::Delivered, AcknowledgmentLevel::Durable] {
        let (_dir, log) = temp_log();
        let (source, sink, store) = (
            MemorySource::new(numbered_messages(50)),
            MemorySink::new(),
            MemoryCheckpointStore::default(),
        );
        store.is_down.store(true, Ordering::SeqCst);
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        plan.acknowledge = level;
        let workflow = engine(Some(&log))
            .start_owned(plan, store.ownership(100, 100))
            .await
            .unwrap();
        wait_until("all are delivered", || sink.count() == 50).await;
        wait_until("the cursor is in the log", || {
            workflow.status().buffered == 0
        })
        .await;
        assert_eq!(source.acknowledged(), 0, "{level:?}");
        store.is_down.store(false, Ordering::SeqCst);
        wait_until("the source is acknowledged", || source.acknowledged() == 50).await;
        assert_eq!(store.index(), Some(50));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_owner_resumes_from_stored_position_in_same_generation() {
    for ring in [false, true] {
        let (store, sink) = (MemoryCheckpointStore::default(), MemorySink::new());
        let source = MemorySource::new(numbered_messages(20));
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        if ring {
            plan.buffer = RING;
        }
        let (_first_dir, first) = temp_log();
        let workflow = engine(Some(&first))
            .start_owned(plan.clone(), store.ownership(100, 100))
            .await
            .unwrap();
        wait_until("the last position is stored", || store.index() == Some(20)).await;
        workflow.abort();
        workflow.ended().await;

        source.add(numbered_messages(40).into_iter().skip(20));
        let (_second_dir, second) = temp_log();
        let workflow = engine(Some(&second))
            .start_owned(plan, store.ownership(200, 200))
            .await
            .unwrap();
        wait_until("the rest arrives", || sink.count() == 40).await;
        assert_eq!(workflow.status().epoch, 200);
        assert_eq!(
            sink.ids(),
            (0..40).map(|n| n.to_string()).collect::<Vec<_>>()
        );
        let offsets = sink.state.offsets.lock().unwrap();
        let generations: Vec<u64> = offsets
            .iter()
            .filter_map(|offset| Some(offset.position.as_ref()?.generation()))
            .collect();
        assert!(
            generations.iter().all(|generation| *generation == 7),
            "{generations:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i5_fenced_checkpoint_fails_workflow() {
    let (_dir, log) = temp_log();
    let (source, sink, store) = (
        MemorySource::new(numbered_messages(5)),
        MemorySink::new(),
        MemoryCheckpointStore::default(),
    );
    store.is_fenced.store(true, Ordering::SeqCst);
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log))
        .start_owned(plan, store.ownership(100, 100))
        .await
        .unwrap();
    let outcome = workflow.ended().await;
    assert!(matches!(outcome, WorkflowOutcome::Failed { error } if error.contains("newer owner")));
    assert_eq!(source.acknowledged(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn i5_rejects_stale_epoch() {
    let (_dir, log) = temp_log();
    let store = MemoryCheckpointStore::default();
    let engine = engine(Some(&log));
    let plan = |sink: &MemorySink| plan("w", push_source(), vec![sink_plan("out", sink)]);
    let sink = MemorySink::new();
    let workflow = engine
        .start_owned(plan(&sink), store.ownership(100, 100))
        .await
        .unwrap();
    workflow.drain(Duration::from_mins(1)).await;
    for epoch in [99, 100] {
        let result = engine
            .start_owned(plan(&sink), store.ownership(epoch, 50))
            .await;
        assert!(matches!(result, Err(StartError::Stale { latest: 100, .. })));
    }
}

/// Leaves a backlog of `count` messages at level `durable` in the log of a node that is about to be
/// fenced.
async fn leave_backlog(log: &Log, store: &MemoryCheckpointStore, count: usize) {
    let down = MemorySink::new();
    down.set_down(true);
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &down)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine(Some(log))
        .start_owned(plan, store.ownership(100, 100))
        .await
        .unwrap();
    let ingress = workflow.ingress().unwrap();
    ingress.submit(numbered_messages(count)).await.unwrap();
    workflow.abort();
    workflow.ended().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_fenced_durable_buffer_is_orphaned_and_drained_alongside_new_one() {
    let ((_dir, log), store) = (temp_log(), MemoryCheckpointStore::default());
    leave_backlog(&log, &store, 30).await;
    // Another node owned the workflow in the meantime. This node now takes it over again.
    let (engine, sink) = (engine(Some(&log)), MemorySink::new());
    let mut plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let workflow = engine
        .start_owned(plan.clone(), store.ownership(300, 300))
        .await
        .unwrap();
    let ingress = workflow.ingress().unwrap();
    ingress
        .submit(numbered_messages(35).into_iter().skip(30).collect())
        .await
        .unwrap();
    wait_until("new messages arrive", || sink.count() == 5).await;
    let orphaned: Vec<_> = engine
        .backlogs()
        .into_iter()
        .filter(hermod_engine::BufferBacklog::is_orphaned)
        .collect();
    assert_eq!(orphaned.len(), 1);
    assert_eq!((orphaned[0].messages(), orphaned[0].epoch), (30, 100));
    assert_eq!(orphaned[0].workflow, "w");

    let drain = engine
        .drain_orphaned(plan, &orphaned[0].scope, 400)
        .await
        .unwrap();
    assert_eq!(drain.ended().await, WorkflowOutcome::Completed);
    let mut drained = sink.ids().split_off(5);
    drained.truncate(30);
    assert_eq!(drained, (0..30).map(|n| n.to_string()).collect::<Vec<_>>());
    assert_eq!(workflow.status().state, WorkflowRunState::Running);
    engine.discard_orphaned(&orphaned[0].scope).await.unwrap();
    assert_eq!(engine.backlogs().len(), 1, "only the buffer in use is left");
    assert_eq!(engine.workflows().len(), 1, "a drain is not a workflow");
}

#[tokio::test(flavor = "multi_thread")]
async fn former_owner_orphans_its_buffer() {
    let ((dir, log), store) = (temp_log(), MemoryCheckpointStore::default());
    leave_backlog(&log, &store, 3).await;
    let engine = engine(Some(&log));
    let unchanged = engine.retire_if_fenced("w", "s1", 100).await.unwrap();
    assert_eq!(
        unchanged,
        FencedBufferOutcome::Nothing,
        "the owner has not been fenced"
    );
    let outcome = engine.retire_if_fenced("w", "s1", 150).await.unwrap();
    assert!(matches!(&outcome, FencedBufferOutcome::Stranded(backlog) if backlog.messages() == 3));
    drop(engine);
    log.close().unwrap();
    drop(log);
    // The orphaned backlog is recorded in the log, so a new process finds it too.
    let log = open_log(dir.path());
    let engine = crate::kit::engine(Some(&log));
    let backlogs = engine.backlogs();
    assert_eq!(backlogs.len(), 1);
    assert!(backlogs[0].is_orphaned());
    let sink = MemorySink::new();
    let plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    let drain = engine.drain_orphaned(plan, &backlogs[0].scope, 160).await;
    assert_eq!(drain.unwrap().ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn fenced_buffer_at_level_delivered_is_discarded_and_reread() {
    let ((_dir, log), store) = (temp_log(), MemoryCheckpointStore::default());
    let (source, down) = (MemorySource::new(numbered_messages(10)), MemorySink::new());
    down.set_down(true);
    let first = plan("w", pull_source(&source), vec![sink_plan("out", &down)]);
    let engine = engine(Some(&log));
    let workflow = engine
        .start_owned(first, store.ownership(100, 100))
        .await
        .unwrap();
    wait_until("all are buffered", || workflow.status().next == 10).await;
    workflow.abort();
    workflow.ended().await;
    // The other node reached position 4.
    store.checkpoint.lock().unwrap().0 = Some(Position::encode(7, &IndexPosition(4)));
    let sink = MemorySink::new();
    let second = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let _workflow = engine
        .start_owned(second, store.ownership(300, 300))
        .await
        .unwrap();
    wait_until("the rest arrives", || sink.count() == 6).await;
    assert_eq!(sink.ids(), ["4", "5", "6", "7", "8", "9"]);
    assert_eq!(engine.backlogs().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_state_is_checkpointed_with_position_unless_too_large() {
    let (_dir, log) = temp_log();
    let (store, sink) = (MemoryCheckpointStore::default(), MemorySink::new());
    let source = MemorySource::new(numbered_messages(3));
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let wait = kit::node("later", "wait", "", json!({"for": "1h"}));
    plan.graph.nodes.push(wait);
    plan.graph.edges = vec![edge("source", "later", ""), edge("later", "to-out", "")];
    let workflow = engine(Some(&log))
        .start_owned(plan.clone(), store.ownership(100, 100))
        .await
        .unwrap();
    wait_until("the state is stored", || store.remembered().is_some()).await;
    wait_until("the source is acknowledged", || source.acknowledged() == 3).await;
    assert_eq!(store.index(), Some(3));

    // Random text compresses poorly.
    let noise = |id: &str| {
        let chars = std::iter::repeat_with(|| char::from(rand::random_range(b'a'..=b'z')));
        let noise: String = chars.take(300_000).collect();
        Message::new(id, json!({"noise": noise}).to_string())
    };
    source.add([noise("one"), noise("two")]);
    wait_until("the store has the position", || store.index() == Some(5)).await;
    assert_eq!(store.remembered(), None);
    workflow.abort();
    workflow.ended().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn checkpoint_keeps_positions_of_partitions_idle_since_restart() {
    let (_dir, log) = temp_log();
    let (store, sink) = (MemoryCheckpointStore::default(), MemorySink::new());
    for (epoch, part) in [(100, "a"), (200, "b")] {
        let position = Position::for_part(1, part, &IndexPosition(epoch)).unwrap();
        let mut message = Message::new(part, "{}");
        message.position = Some(position.clone());
        let source = ScriptedSource::new([SourceBatch {
            messages: vec![message],
            position,
        }]);
        let plan = plan("w", source.plan(), vec![sink_plan("out", &sink)]);
        let workflow = engine(Some(&log))
            .start_owned(plan, store.ownership(epoch, 100))
            .await
            .unwrap();
        wait_until("the source is acknowledged", || {
            source.acknowledged().is_some()
        })
        .await;
        workflow.drain(Duration::from_mins(1)).await;
    }
    let position = store.ownership(300, 300).position.unwrap();
    let parts: Vec<_> = position.parts().map(ToString::to_string).collect();
    assert_eq!(parts, ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i1_retry_is_stored_again_after_its_fenced_backlog_is_discarded() {
    let ((_dir, log), store) = (temp_log(), MemoryCheckpointStore::default());
    let (engine, sink) = (engine(Some(&log)), MemorySink::new());
    let start = async |epoch| {
        let plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
        let started = engine.start_owned(plan, store.ownership(epoch, epoch));
        let workflow = started.await.unwrap();
        let is_running = || workflow.state() == WorkflowRunState::Running;
        wait_until("the workflow is running", is_running).await;
        workflow
    };
    let workflow = start(100).await;
    sink.set_paused(true);
    let ingress = workflow.ingress().unwrap();
    let (first, ()) = tokio::join!(ingress.submit(numbered_messages(1)), async {
        let is_stored = || engine.backlogs()[0].messages() == 1;
        wait_until("the message is durable", is_stored).await;
        workflow.abort();
    });
    first.unwrap_err();
    workflow.ended().await;
    sink.set_paused(false);
    let workflow = start(300).await;
    let ingress = workflow.ingress().unwrap();
    ingress.submit(numbered_messages(1)).await.unwrap();
    assert_eq!(workflow.status().next, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn i5_no_write_starts_while_the_lease_is_overdue() {
    let (_dir, log) = temp_log();
    let source = MemorySource::new(numbered_messages(5));
    let sink = MemorySink::new();
    let store = MemoryCheckpointStore::default();
    store.is_overdue.store(true, Ordering::SeqCst);

    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let _workflow = engine(Some(&log))
        .start_owned(plan, store.ownership(100, 100))
        .await
        .unwrap();
    wait_until("the writer waits", || {
        store.lease_checks.load(Ordering::SeqCst) > 2
    })
    .await;
    assert_eq!(sink.count(), 0);

    store.is_overdue.store(false, Ordering::SeqCst);
    wait_until("all are delivered", || sink.count() == 5).await;
}
