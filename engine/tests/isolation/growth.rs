//! Steps that turn small messages into large ones.

use std::time::Duration;

use hermod_engine::GraphDocument;
use hermod_sdk::Message;
use serde_json::json;

use crate::kit::{
    MemorySink, MemorySource, WriteAction, edge, engine, node, open_log, plan, pull_source,
    sink_plan, wait_until,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: evaluates a large output"]
async fn i9_batch_with_large_output_is_evaluated_in_chunks_and_delivered_once() {
    const COUNT: usize = 100;
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let payload = json!({"a": "a".repeat(2_000)}).to_string();
    let messages = (0..COUNT).map(|id| Message::new(id.to_string(), payload.clone()));
    let source = MemorySource::new(messages).finite();
    let sink = MemorySink::new().with_responder(|_| WriteAction::Retry);
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let program = r#".x = replace(string!(.a), "a", string!(.a))"#;
    plan.graph = GraphDocument {
        nodes: vec![
            node("source", "source", "in", json!({})),
            node("grow", "mapping", "", json!({"vrl": program})),
            node("to-out", "sink", "out", json!({})),
        ],
        edges: vec![edge("source", "grow", ""), edge("grow", "to-out", "")],
    };
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    let evaluated = || workflow.counts().nodes[2].processed;
    wait_until("the sink lags", || workflow.status().sinks[0].lagging).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert!(evaluated() < COUNT as u64, "{}", evaluated());

    sink.set_responder(|_| WriteAction::Write);
    workflow.ended().await;
    let expected: Vec<_> = (0..COUNT).map(|id| id.to_string()).collect();
    assert_eq!(sink.ids(), expected);
    assert_eq!(evaluated(), COUNT as u64);
}
