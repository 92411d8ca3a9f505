//! Tests that the replay of a dead letter never silently overwrites a later change of its row.

use hermod_engine::DivergenceCause;
use hermod_sdk::{Column, ColumnKind, DeliveryGuarantee, Operation, RowMetadata, RowSchema};

use super::{
    tables::{causes, crash, reject},
    *,
};

fn change(id: &str, key: &'static str, unchanged: &[u16]) -> Message {
    let columns = ["id", "note"].map(|name| Column::new(name, ColumnKind::Text));
    let row = RowMetadata::new(RowSchema::new(columns.into())).with_unchanged(unchanged.to_vec());
    let message = Message::new(id, "{}").with_key(key).with_table("orders");
    message.with_operation(Operation::Update).with_row(row)
}

fn sink(replaces_rows: bool) -> MemorySink {
    let mut capabilities = SinkCapabilities::new();
    capabilities.replaces_rows = replaces_rows;
    capabilities.keeps_history = !replaces_rows;
    let sink = MemorySink::new().with_capabilities(capabilities);
    let sink = sink.with_spec(|spec| spec.repeats = DeliveryGuarantee::Idempotent);
    sink.with_responder(reject("bad"))
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_later_change_supersedes_a_dead_letter_or_makes_its_replay_mark_the_table() {
    let cases = [
        (change("new", "1", &[]), true, None),
        (change("new", "1", &[1]), true, Some(true)),
        (change("new", "1", &[]), false, Some(true)),
        (change("new", "2", &[]), true, Some(false)),
    ];
    for (later, replaces_rows, is_marked) in cases {
        for restarts in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let (log, sink) = (open_log(dir.path()), sink(replaces_rows));
            let mut messages = vec![change("bad", "1", &[]), later.clone()];
            if restarts {
                let first = source_batch(vec![messages.remove(0)], position_at(1));
                let plan = scripted_plan(&ScriptedSource::new([first]), &sink);
                let workflow = engine(Some(&log)).start(plan).await.unwrap();
                wait_until("it is counted", || causes(&workflow).len() == 1).await;
                workflow.drain(Duration::from_mins(1)).await;
            }
            let source = ScriptedSource::new([source_batch(messages, position_at(2))]);
            let plan = scripted_plan(&source, &sink);
            let workflow = engine(Some(&log)).start(plan).await.unwrap();
            let is_acknowledged = || source.acknowledged() == Some(position_at(2));
            wait_until("it is written", || {
                is_acknowledged() && sink.ids() == ["new"]
            })
            .await;
            let queue = workflow.dead_letters().unwrap();
            assert_eq!(queue.count(), u64::from(is_marked.is_some()));
            if is_marked.is_some() {
                sink.set_responder(|_| WriteAction::Write);
                workflow.replay(&[queue.bounds().0]).await.unwrap();
                wait_until("it is replayed", || sink.ids() == ["new", "bad"]).await;

                let replayed = sink.state.written.lock().unwrap()[1].clone();
                assert_eq!(replayed.metadata.get("overtaken").is_some(), !replaces_rows);
            }
            let has_mark = causes(&workflow).contains(&DivergenceCause::Replay);
            assert_eq!(has_mark, is_marked == Some(true), "{later:?} {restarts}");
            crash(workflow).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_replay_behind_a_later_change_in_the_backlog_marks_the_table() {
    let dir = tempfile::tempdir().unwrap();
    let (log, sink) = (open_log(dir.path()), sink(true));
    let source = ScriptedSource::new([source_batch(vec![change("bad", "1", &[])], position_at(1))]);
    let first = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("it is counted", || causes(&first).len() == 1).await;
    first.drain(Duration::from_mins(1)).await;

    sink.set_responder(|_| WriteAction::Write);
    let outage = std::iter::repeat_n(ErrorKind::Unavailable, 10_000);
    sink.state.failures.lock().unwrap().extend(outage);
    let (other, later) = (change("other", "2", &[]), change("new", "1", &[]));
    let source = ScriptedSource::new([
        source_batch(vec![other], position_at(2)),
        source_batch(vec![later], position_at(3)),
    ]);
    let mut plan = scripted_plan(&source, &sink);
    plan.sinks[0].delivery.batch.messages = 1;
    let second = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("both are buffered", || second.status().buffered == 2).await;
    let seq = second.dead_letters().unwrap().bounds().0;
    second.replay(&[seq]).await.unwrap();
    sink.state.failures.lock().unwrap().clear();
    wait_until("all are written", || sink.ids().len() == 3).await;
    assert!(causes(&second).contains(&DivergenceCause::Replay));
    crash(second).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_through_a_ring_buffer_does_not_wait_for_itself() {
    let dir = tempfile::tempdir().unwrap();
    let (log, sink) = (open_log(dir.path()), sink(true));
    let rejected = vec![change("bad", "1", &[]), change("bad", "2", &[])];
    let source = ScriptedSource::new([source_batch(rejected, position_at(1))]);
    let mut plan = scripted_plan(&source, &sink);
    plan.buffer = crate::kit::RING;
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let queue = workflow.dead_letters().unwrap();
    wait_until("both are dead letters", || queue.count() == 2).await;
    sink.set_responder(|_| WriteAction::Write);
    let first = queue.bounds().0;
    let seqs = [first, first + 1];
    let replay = tokio::time::timeout(Duration::from_mins(1), workflow.replay(&seqs));
    replay.await.unwrap().unwrap();
    assert_eq!(sink.ids(), ["bad", "bad"]);
    crash(workflow).await;
}
