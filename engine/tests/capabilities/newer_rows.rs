//! Tests that a replay or a resend keeps a newer row whose key only the target knows.

use hermod_engine::{
    DeadLetter, DeadLetterState, EngineOptions, NewerRowPolicy, ResendRequest, Workflow,
    internal::{EngineLimits, engine_with_limits},
};

use super::{
    tables::{crash, reject},
    *,
};

fn event(id: &'static str, row: &'static str) -> Message {
    let mut message = Message::new(id, id);
    message.metadata.set("target_row", row);
    message
}

fn open(workflow: &Workflow) -> Vec<DeadLetter> {
    let mut dead_letters = workflow.dead_letters().unwrap().list(0, 100).unwrap();
    dead_letters.retain(|dead_letter| dead_letter.state == DeadLetterState::Open);
    dead_letters
}

async fn start(
    log: &hermod_wal::Log,
    sink: &MemorySink,
    is_ring: bool,
    first: u64,
    messages: Vec<Message>,
) -> Workflow {
    let batches = (first..)
        .zip(messages)
        .map(|(at, message)| source_batch(vec![message], position_at(at)));
    let mut plan = scripted_plan(&ScriptedSource::new(batches), sink);
    plan.sinks[0].delivery.batch.messages = 1;
    if is_ring {
        plan.buffer = crate::kit::RING;
    }
    engine(Some(log)).start(plan).await.unwrap()
}

async fn wait_for_refusal(workflow: &Workflow) {
    wait_until(
        "the replay is refused",
        || matches!(&open(workflow)[..], [only] if only.kind == "overtaken"),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_replay_after_a_restart_overwrites_a_newer_row_only_on_request() {
    for is_ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let sink = MemorySink::new().with_responder(reject("old"));
        let messages = vec![event("old", "1"), event("old", "2"), event("new", "1")];
        let first = start(&log, &sink, is_ring, 1, messages).await;
        wait_until("the newer row is written", || sink.ids() == ["new"]).await;
        first.drain(Duration::from_mins(1)).await;

        sink.set_responder(|_| WriteAction::Write);
        let second = start(&log, &sink, is_ring, 4, Vec::new()).await;
        for _ in 0..2 {
            let seqs: Vec<_> = open(&second).iter().map(|one| one.seq).collect();
            second.replay(&seqs).await.unwrap();
            wait_for_refusal(&second).await;
        }
        assert_eq!(sink.ids(), ["new", "old"]);

        let refused = [(open(&second)[0].seq, None)];
        second
            .replay_with_policy(&refused, NewerRowPolicy::Overwrite)
            .await
            .unwrap();
        wait_until("it is overwritten", || sink.ids().len() == 3).await;
        assert_eq!(
            sink.state.written.lock().unwrap()[2].metadata,
            event("old", "1").metadata
        );
        crash(second).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_dead_letters_of_one_row_are_written_only_in_their_order() {
    for is_reversed in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
        let workflow = start(
            &log,
            &sink,
            false,
            1,
            vec![event("old", "1"), event("new", "1")],
        )
        .await;
        wait_until("both are rejected", || open(&workflow).len() == 2).await;

        sink.set_responder(|_| WriteAction::Write);
        if is_reversed {
            workflow.replay(&[1, 0]).await.unwrap();
            wait_for_refusal(&workflow).await;
            assert_eq!(sink.ids(), ["new"]);
        } else {
            workflow.replay(&[0, 1]).await.unwrap();
            wait_until("both are written", || sink.ids() == ["old", "new"]).await;
        }
        crash(workflow).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_replay_behind_a_newer_row_in_the_backlog_is_refused_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new().with_responder(reject("old"));
    let first = start(&log, &sink, false, 1, vec![event("old", "1")]).await;
    wait_until("it is rejected", || open(&first).len() == 1).await;
    first.drain(Duration::from_mins(1)).await;

    sink.set_responder(|_| WriteAction::Retry);
    let second = start(
        &log,
        &sink,
        false,
        2,
        vec![event("other", "2"), event("new", "1")],
    )
    .await;
    wait_until("both are buffered", || second.status().buffered == 2).await;
    second.replay(&[0]).await.unwrap();
    crash(second).await;

    sink.set_responder(|_| WriteAction::Write);
    let third = start(&log, &sink, false, 4, Vec::new()).await;
    wait_for_refusal(&third).await;
    assert_eq!(sink.ids(), ["other", "new"]);
    crash(third).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_later_row_of_the_same_batch_overtakes_a_rejected_one() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new().with_responder(reject("old"));
    let messages = vec![event("old", "1"), event("new", "1")];
    let source = ScriptedSource::new([source_batch(messages, position_at(1))]);
    let workflow = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("both are settled", || {
        open(&workflow).len() == 1 && sink.ids() == ["new"]
    })
    .await;

    sink.set_responder(|_| WriteAction::Write);
    workflow.replay(&[0]).await.unwrap();
    wait_for_refusal(&workflow).await;
    assert_eq!(sink.ids(), ["new"]);
    crash(workflow).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_resend_spares_newer_rows_even_beyond_its_limit() {
    for (resend_rows, resent) in [(2, &["only"][..]), (1, &[])] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let messages = vec![
            event("old", "1"),
            event("only", "2"),
            event("other", "3"),
            event("new", "1"),
        ];
        let sink = MemorySink::new();
        let mut plan = scripted_plan(
            &ScriptedSource::new([source_batch(messages, position_at(1))]),
            &sink,
        );

        // This sink keeps the messages in the buffer.
        let stalled = MemorySink::new();
        stalled.set_down(true);
        plan.sinks = vec![sink_plan("rows", &sink), sink_plan("stalled", &stalled)];
        plan.graph = crate::kit::direct_graph(&["rows", "stalled"]);
        let options = EngineOptions {
            log: Some(log.clone()),
            ..EngineOptions::default()
        };
        let engine = engine_with_limits(
            options,
            EngineLimits {
                resend_rows,
                ..EngineLimits::default()
            },
        );
        let workflow = engine.start(plan).await.unwrap();
        wait_until("all are written", || sink.count() == 4).await;

        let request = ResendRequest {
            seqs: (0, 2),
            contains: None,
            sinks: vec!["rows".into()],
        };
        workflow.resend(&log, &request, |_, _| true).await.unwrap();
        wait_until("both are settled", || {
            sink.count() + open(&workflow).len() == 6
        })
        .await;

        assert_eq!(sink.ids()[4..], *resent);
        assert!(
            open(&workflow)
                .iter()
                .all(|letter| letter.kind == "overtaken")
        );
        crash(workflow).await;
    }
}
