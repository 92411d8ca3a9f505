//! Tests of dead-letter durability, listing, replay and discard.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use hermod_engine::{
    AcknowledgmentLevel, DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState,
    WorkflowRunState,
};
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, RING, WriteAction, direct_graph, edge, engine, node, open_log, plan, push_source,
    sink_plan, wait_until,
};

fn rejecting_sink(id: &'static str) -> (MemorySink, Arc<AtomicBool>) {
    let rejects = Arc::new(AtomicBool::new(true));
    let flag = rejects.clone();
    let sink = MemorySink::new().with_responder(move |message| {
        if &*message.id == id && flag.load(Ordering::SeqCst) {
            WriteAction::Reject
        } else {
            WriteAction::Write
        }
    });
    (sink, rejects)
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_message_keeps_its_reason_and_replays_only_to_rejecting_sink() {
    for ring in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let (sink, rejects) = rejecting_sink("bad");
        let other = MemorySink::new();
        let sinks = vec![sink_plan("strict", &sink), sink_plan("other", &other)];
        let mut plan = plan("w", push_source(), sinks);
        if ring {
            plan.buffer = RING;
        }
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        wait_until("the workflow is running", || {
            workflow.status().state == WorkflowRunState::Running
        })
        .await;
        let ingress = workflow.ingress().unwrap();
        for id in ["a", "bad", "c"] {
            ingress.submit(vec![Message::new(id, "{}")]).await.unwrap();
        }
        let dlq = workflow.dead_letters().unwrap();
        let dead_letter = dlq.get(0).unwrap();
        assert_eq!(dead_letter.reason, "scripted rejection");
        assert_eq!(dead_letter.origin, DeadLetterOrigin::Sink("strict".into()));
        assert_eq!(
            (dead_letter.attempts, dead_letter.state),
            (3, DeadLetterState::Open)
        );
        assert_eq!(sink.ids(), ["a", "c"]);
        rejects.store(false, Ordering::SeqCst);
        assert_eq!(workflow.replay(&[0]).await.unwrap(), 1);
        wait_until("the sink receives the replayed message", || {
            sink.count() == 3
        })
        .await;
        assert_eq!(sink.ids(), ["a", "c", "bad"]);
        assert_eq!(
            other.ids(),
            ["a", "bad", "c"],
            "the other sink must not get it again"
        );
        assert_eq!(dlq.count(), 0);
        let error = workflow.replay(&[0]).await.unwrap_err();
        let is_closed_or_missing = matches!(
            error,
            DeadLetterError::Closed { .. } | DeadLetterError::Missing { .. }
        );
        assert!(is_closed_or_missing, "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_step_dead_letters_only_for_its_downstream_sinks() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (mapped, untouched) = (MemorySink::new(), MemorySink::new());
    let sinks = vec![sink_plan("mapped", &mapped), sink_plan("plain", &untouched)];
    let mut plan = plan("w", push_source(), sinks);
    plan.acknowledge = AcknowledgmentLevel::Durable;
    plan.graph = direct_graph(&["mapped", "plain"]);
    plan.graph
        .nodes
        .push(node("set", "mapping", "", json!({"fields": {"x": 1}})));
    plan.graph.edges = vec![
        edge("source", "set", ""),
        edge("set", "to-mapped", ""),
        edge("source", "to-plain", ""),
    ];
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let ingress = workflow.ingress().unwrap();
    ingress
        .submit(vec![Message::new("1", "not json"), Message::new("2", "{}")])
        .await
        .unwrap();
    wait_until("both are delivered", || {
        untouched.count() == 2 && mapped.count() == 1
    })
    .await;
    wait_until("the dead letter is stored", || {
        workflow.status().dead_letters == Some(1)
    })
    .await;
    let dead_letter = workflow.dead_letters().unwrap().get(0).unwrap();
    assert_eq!(dead_letter.origin, DeadLetterOrigin::Node("set".into()));
    assert_eq!(dead_letter.sinks, ["mapped"]);
    assert_eq!(dead_letter.message.payload.bytes(), "not json");
    assert_eq!(mapped.ids(), ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_letters_survive_restart_and_can_be_discarded_or_replayed_offline() {
    let dir = tempfile::tempdir().unwrap();
    {
        let log = open_log(dir.path());
        let sink = MemorySink::new().with_responder(|_| WriteAction::Reject);
        let plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        wait_until("the workflow is running", || {
            workflow.status().state == WorkflowRunState::Running
        })
        .await;
        let ingress = workflow.ingress().unwrap();
        for id in ["a", "b", "c"] {
            ingress.submit(vec![Message::new(id, "{}")]).await.unwrap();
        }
        workflow.abort();
        workflow.ended().await;
        log.close().unwrap();
    }
    {
        let log = open_log(dir.path());
        assert_eq!(DeadLetterQueue::workflows(&log), ["w"]);
        let dlq = DeadLetterQueue::open(&log, "w").unwrap();
        assert_eq!(dlq.count(), 3);
        assert_eq!(dlq.discard(&[1]).await.unwrap(), 1);
        assert_eq!(dlq.get(1).unwrap().state, DeadLetterState::Discarded);
        assert_eq!(dlq.replay_offline(&[0]).await.unwrap(), 1);
        assert!(
            dlq.discard(&[0]).await.is_err(),
            "the dead letter was already replayed"
        );
        assert!(dlq.get(9).is_err());
        assert_eq!(dlq.bounds().0, 2, "the resolved prefix is trimmed");
        log.close().unwrap();
    }
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let plan = plan("w", push_source(), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the replayed one arrives", || sink.count() == 1).await;
    assert_eq!(sink.ids(), ["a"]);
    assert_eq!(workflow.status().dead_letters, Some(1));
}
