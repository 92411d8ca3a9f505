//! Tests of per-step and per-edge counters, and of live taps.

use hermod_engine::{
    AcknowledgmentLevel, GraphCounts, GraphDocument, LiveTap, TapError, Workflow, WorkflowPlan,
};
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, WriteAction, edge, engine, node, numbered_messages, open_log, plan,
    pull_source, push_source, sink_plan, wait_until,
};

/// Returns the message counts per step and per edge, in document order.
fn step_and_edge_counts(counts: &GraphCounts) -> (Vec<u64>, Vec<u64>) {
    let nodes = counts.nodes.iter().map(|node| node.processed);
    let edges = counts.edges.iter().map(|edge| edge.passed);
    (nodes.collect(), edges.collect())
}

/// Builds a graph with a condition whose branches rejoin at one sink. One branch also feeds a
/// second sink.
fn diamond_graph() -> GraphDocument {
    let small = json!({"field": "n", "operator": "<", "value": 30});
    GraphDocument {
        nodes: vec![
            node("source", "source", "in", json!({})),
            node("small", "condition", "", small),
            node("mark", "mapping", "", json!({"fields": {"small": true}})),
            node("to-out", "sink", "out", json!({})),
            node("to-other", "sink", "other", json!({})),
        ],
        edges: vec![
            edge("source", "small", ""),
            edge("small", "mark", "true"),
            edge("small", "to-out", "false"),
            edge("mark", "to-out", ""),
            edge("mark", "to-other", ""),
        ],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counts_each_edge_through_branches_and_merges() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let mut messages = numbered_messages(100);
    messages.push(Message::new("bad", "no JSON"));
    let source = MemorySource::new(messages).finite();
    let out = MemorySink::new().with_responder(|message| match &*message.id {
        "7" => WriteAction::Reject,
        _ => WriteAction::Write,
    });
    let other = MemorySink::new();
    let sinks = vec![sink_plan("out", &out), sink_plan("other", &other)];
    let mut plan = plan("w", pull_source(&source), sinks);
    plan.graph = diamond_graph();
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    workflow.ended().await;
    let counts = workflow.counts();
    let expected = (vec![101, 101, 30, 100, 30], vec![101, 30, 70, 30, 30]);
    assert_eq!(step_and_edge_counts(&counts), expected);
    assert_eq!(&*counts.edges[1].id, "small-mark-true");
    let errors: Vec<_> = counts.nodes.iter().map(|node| node.errors).collect();
    assert_eq!(errors, [0, 1, 0, 1, 0]);
    let reason = |index: usize| counts.nodes[index].last_error.clone().unwrap().reason;
    assert_eq!(reason(1), "payload is not JSON (line 1, column 2)");
    assert_eq!(reason(3), "scripted rejection");
}

/// Builds a plan with two sinks downstream of one step.
fn shared_step_plan(sinks: [(&str, &MemorySink); 2]) -> WorkflowPlan {
    let plans = sinks.map(|(id, sink)| sink_plan(id, sink));
    let mut plan = plan("w", push_source(), plans.into());
    plan.acknowledge = AcknowledgmentLevel::Durable;
    let has_n = json!({"field": "n", "operator": "exists"});
    plan.graph.nodes.push(node("known", "filter", "", has_n));
    plan.graph.edges = vec![
        edge("source", "known", ""),
        edge("known", "to-a", ""),
        edge("known", "to-b", ""),
    ];
    plan
}

async fn submit(workflow: &Workflow, messages: &[Message]) {
    let ingress = workflow.ingress().unwrap();
    for chunk in messages.chunks(500) {
        ingress.submit(chunk.to_vec()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backlog_keeps_its_order_and_fails_once_per_sink_when_a_sink_detaches() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let mut messages = numbered_messages(60_000);
    let mut expected = Vec::new();
    for (index, message) in messages.iter_mut().enumerate() {
        match index % 1000 {
            0 => message.payload = "no JSON".into(),
            1 => message.payload = "{}".into(),
            _ => expected.push(message.id.to_string()),
        }
    }
    let steady = MemorySink::new();
    let stalled = MemorySink::new();
    stalled.set_paused(true);
    let mut plan = shared_step_plan([("a", &steady), ("b", &stalled)]);
    plan.source = pull_source(&MemorySource::new(messages).finite());

    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the sink lags", || workflow.status().sinks[1].lagging).await;
    stalled.set_paused(false);
    workflow.ended().await;

    assert_eq!(steady.ids(), expected);
    assert_eq!(stalled.ids(), expected);
    let (_, edges) = step_and_edge_counts(&workflow.counts());
    assert_eq!(edges[0], 60_000);

    let queue = workflow.dead_letters().unwrap();
    let missed_deliveries: usize = (0..workflow.status().dead_letters.unwrap())
        .map(|id| queue.get(id).unwrap().sinks.len())
        .sum();
    assert_eq!(missed_deliveries, 2 * 60);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_read_by_lagging_sinks_are_counted_once() {
    for both_down in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let (a, b) = (MemorySink::new(), MemorySink::new());
        a.set_down(both_down);
        b.set_down(true);
        let plan = shared_step_plan([("a", &a), ("b", &b)]);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();
        submit(&workflow, &numbered_messages(20_000)).await;
        wait_until("failing sinks lag", || {
            let sinks = workflow.status().sinks;
            sinks[1].lagging && (sinks[0].lagging || !both_down)
        })
        .await;
        a.set_down(false);
        b.set_down(false);
        wait_until("both sinks catch up", || {
            a.count() == 20_000 && b.count() == 20_000
        })
        .await;
        assert_eq!(
            step_and_edge_counts(&workflow.counts()),
            (vec![20_000; 4], vec![20_000; 3])
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_tap_counts_drops_without_blocking_delivery() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (a, b) = (MemorySink::new(), MemorySink::new());
    let plan = shared_step_plan([("a", &a), ("b", &b)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let tap = workflow.tap("known-to-a-", None).unwrap();
    let messages = numbered_messages(5_000);
    submit(&workflow, &messages).await;
    wait_until("the sinks catch up", || {
        a.count() == 5_000 && b.count() == 5_000
    })
    .await;
    let sample = tap.take();
    let ids: Vec<_> = sample.messages.iter().map(|tapped| tapped.number).collect();
    assert_eq!(ids, [1, 2, 3, 4, 5]);
    assert_eq!(
        sample.messages[4].message.message.payload.bytes(),
        "{\"n\":4}"
    );
    assert_eq!((sample.seen, sample.dropped), (5_000, 4_995));

    // Draining the tap frees its capacity.
    submit(&workflow, &messages[..1]).await;
    wait_until("one more arrives", || a.count() == 5_001).await;
    let sample = tap.take();
    assert_eq!(sample.messages[0].number, 5_001);
    assert_eq!((sample.seen, sample.dropped), (5_001, 4_995));
}

#[tokio::test(flavor = "multi_thread")]
async fn tap_filters_by_text_and_truncates_large_payloads() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (a, b) = (MemorySink::new(), MemorySink::new());
    let plan = shared_step_plan([("a", &a), ("b", &b)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let tap = workflow.tap("known-to-a-", Some("\"n\":77}")).unwrap();
    let long_tap = workflow.tap("source-known-", Some("long")).unwrap();
    submit(&workflow, &numbered_messages(100)).await;
    let payload = format!("{{\"n\":1,\"text\":\"{}\"}}", "x".repeat(1 << 19));
    submit(&workflow, &[Message::new("long", payload.clone())]).await;
    wait_until("all are delivered", || a.count() == 101).await;
    let take_previews = |tap: &LiveTap| {
        let messages = tap.take().messages.into_iter();
        let messages = messages.map(|tapped| (tapped.number, tapped.message));
        messages.collect::<Vec<_>>()
    };
    let previews = take_previews(&tap);
    assert_eq!((previews.len(), previews[0].0), (1, 78));
    let previews = take_previews(&long_tap);
    let (message, truncated_bytes) = (&previews[0].1.message, previews[0].1.left_out);
    let prefix = message.payload.bytes();
    assert!(prefix.len() <= 64 << 10 && payload.as_bytes().starts_with(&prefix));
    assert_eq!(prefix.len() + truncated_bytes, payload.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn tapped_message_has_sequence_number_and_original_form() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (a, b) = (MemorySink::new(), MemorySink::new());
    let mut plan = shared_step_plan([("a", &a), ("b", &b)]);
    let fields = json!({"fields": {"sign": "here"}});
    plan.graph.nodes.push(node("signed", "mapping", "", fields));
    plan.graph.edges[1] = edge("known", "signed", "");
    plan.graph.edges.push(edge("signed", "to-a", ""));
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let taps = ["known-signed-", "signed-to-a-"].map(|edge| workflow.tap(edge, None).unwrap());
    submit(&workflow, &numbered_messages(3)).await;
    wait_until("all are delivered", || a.count() == 3).await;
    let last = workflow.status().next - 1;
    let [before, after] = taps.map(|tap| tap.take().messages.remove(2));
    assert_eq!((before.seq, after.seq), (last, last));
    assert!(before.entered.is_none());
    let original = after.entered.unwrap().message;
    assert_eq!(original, before.message.message);
    assert_ne!(original, after.message.message);
}

#[tokio::test(flavor = "multi_thread")]
async fn taps_are_limited_in_number_and_need_existing_edge() {
    let sink = MemorySink::new();
    let source = MemorySource::new(numbered_messages(1));
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.buffer = crate::kit::RING;
    let workflow = engine(None).start(plan).await.unwrap();
    let tap = |edge| workflow.tap(edge, None);
    assert_eq!(tap("nowhere").err(), Some(TapError::NoEdge));
    let mut taps: Vec<_> = (0..8).map(|_| tap("source-to-out-").unwrap()).collect();
    assert_eq!(tap("source-to-out-").err(), Some(TapError::TooMany));
    taps.pop();
    taps.push(tap("source-to-out-").unwrap());
    workflow.drain(std::time::Duration::from_mins(1)).await;
    taps.clear();
    assert_eq!(tap("source-to-out-").err(), Some(TapError::Ended));
}
