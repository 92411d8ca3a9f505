//! Tests of one source's transactions interleaved with messages from other sources.

use hermod_engine::WorkflowRunState;
use hermod_sdk::StepOutput;
use hermod_wal::{LogOptions, disk::SimDisk};

use super::*;
use crate::kit::{edge, node, push_source};

/// A pull source merged with a push source.
struct PullWithWebhookFactory(ScriptedSource);

impl SourceFactory for PullWithWebhookFactory {
    fn open(
        &self,
        position: Option<Position>,
        cx: SourceContext,
    ) -> OpenFuture<'_, Box<dyn Source>> {
        self.0.open(position, cx)
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        self.0.probe()
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        self.0.covers(position, other)
    }

    fn terms(&self) -> SourceCapabilities {
        self.0.terms()
    }

    fn members(&self) -> Vec<(hermod_sdk::Text, Arc<dyn SourceFactory>)> {
        vec![("in".into(), Arc::new(self.0.clone()))]
    }

    fn pushed(&self) -> Vec<(hermod_sdk::Text, SourceOpener)> {
        vec![("hook".into(), push_source().opener)]
    }
}

/// Tags messages with their source step, as a merged source does.
fn tag_with_source(mut messages: Vec<Message>) -> Vec<Message> {
    for message in &mut messages {
        message.set_resume_point(Some(StepOutput::new("source", "")));
    }
    messages
}

fn plan_with_webhook(source: &ScriptedSource, sink: &MemorySink) -> WorkflowPlan {
    let merged = SourcePlan {
        opener: SourceOpener::Pull(Arc::new(PullWithWebhookFactory(source.clone()))),
        ..source.plan()
    };
    let mut plan = plan("w", merged, vec![sink_plan("out", sink)]);
    let hook = node("hook", "source", "hook", json!({}));
    plan.graph.nodes.push(hook);
    plan.graph.edges.push(edge("hook", "to-out", ""));
    plan
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_stays_in_one_batch_despite_concurrent_pushes() {
    // A slow sync on a real disk would make the open transaction count as stalled.
    let mut options = LogOptions::new("/log");
    options.segment_bytes = 1 << 20;
    options.reserve_bytes = 1 << 20;
    let log = SimDisk::new(1).open_log(options).unwrap();
    let sink = MemorySink::new();
    let mut first = tag_with_source(transaction(0, 250));
    let rest = first.split_off(120);
    let source = ScriptedSource {
        transactions: true,
        ..ScriptedSource::new([source_batch(first, position_at(0))])
    };
    let workflow = engine(Some(&log))
        .start(plan_with_webhook(&source, &sink))
        .await
        .unwrap();
    wait_until("the workflow accepts pushes", || {
        workflow.status().state == WorkflowRunState::Running
    })
    .await;
    wait_until("the first part is read", || workflow.status().next == 120).await;
    let push = |from: usize, count: usize| {
        let ingress = workflow.ingresses()[0].clone();
        let message = |n: usize| Message::new(format!("pushed-{n}"), "{}");
        let messages = (from..from + count).map(message).collect();
        // The push is acknowledged only once the sink has written the messages.
        tokio::spawn(async move { ingress.submit(messages).await.unwrap() })
    };
    let pushed = push(0, 5);
    wait_until("the push is ingested", || workflow.status().next == 125).await;
    assert_eq!(sink.count(), 0, "the transaction is still open");
    source.push(source_batch(rest, position_at(250)));
    pushed.await.unwrap();
    assert_eq!(sink.count(), 255);
    let batches = || sink.state.batches.lock().unwrap().clone();
    assert_eq!(batches(), [255]);

    // Pushed messages are not part of a transaction, so the batch limit of 100 applies.
    sink.set_paused(true);
    let pushed = push(5, 350);
    wait_until("the push is ingested", || workflow.status().next == 605).await;
    sink.set_paused(false);
    pushed.await.unwrap();
    assert!(batches()[1..].iter().all(|count| *count <= 100));

    // A stalled transaction does not block other sources for long.
    let mut incomplete = tag_with_source(transaction(300, 30));
    incomplete.truncate(20);
    source.push(source_batch(incomplete, position_at(250)));
    wait_until("reading has started", || workflow.status().next == 625).await;
    push(355, 1).await.unwrap();
    assert_eq!(sink.count(), 626);
    workflow.drain(Duration::from_mins(1)).await;
}
