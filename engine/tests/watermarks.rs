//! Tests how sources and partitions hold back the watermark of a running operator.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_engine::{OperatorStatus, StartError, Workflow, WorkflowOutcome, WorkflowPlan};
use hermod_sdk::{
    ConnectorError, Message, Position, PositionError, ReadLimit, ReadOutcome, Source, SourceBatch,
    SourceCapabilities, SourceContext, SourceFactory,
};
use hermod_wal::{Log, LogOptions};
use serde_json::{Value, json};
use tokio::sync::{Mutex, mpsc};

use crate::kit::{
    IndexPosition, MemorySink, MemorySource, OpenFuture, edge, engine, node, open_log,
    operator_plan, wait_until,
};

/// Noon UTC on 2025-01-01, in Unix milliseconds.
const NOON: i64 = 1_735_732_800_000;

fn event(minute: i64) -> Message {
    let payload = json!({"k": minute, "at": NOON + minute * 60_000});
    Message::new(minute.to_string(), payload.to_string())
}

fn count_by_minute() -> Value {
    json!({"size": "1m", "time": "at", "idle": "0s", "compute": [{"function": "count", "to": "n"}]})
}

fn status(workflow: &Workflow) -> OperatorStatus {
    workflow.operators().pop().flatten().unwrap_or_default()
}

async fn wait_until_processed(workflow: &Workflow, messages: u64) {
    wait_until("the operator has the messages", || {
        workflow.delivered()[1] == messages
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_source_holds_the_watermark_until_it_ends() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let sources = [
        MemorySource::new([0, 9, 1].map(event)),
        MemorySource::default(),
    ];
    let plan = operator_plan(&sources, "aggregate", &count_by_minute(), &sink);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();

    wait_until_processed(&workflow, 3).await;
    wait_until("the late event is counted", || {
        status(&workflow).late_events == 1
    })
    .await;
    assert_eq!(status(&workflow).watermark_ms, None);

    drop(sources[1].clone().finite());
    wait_until("the watermark follows the other source", || {
        status(&workflow).watermark_ms == Some(NOON + 9 * 60_000)
    })
    .await;
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_source_that_runs_ahead_is_paused_until_the_other_catches_up() {
    let dir = tempfile::tempdir().unwrap();
    let log = Log::open(LogOptions::new(dir.path())).unwrap();
    let sink = MemorySink::new();
    let large = (0..33).map(|minute| Message {
        key: Some(vec![0; 1 << 20].into()),
        ..event(minute)
    });
    let sources = [MemorySource::new(large), MemorySource::default()];
    sources[0]
        .state
        .batch_size
        .store(3, std::sync::atomic::Ordering::SeqCst);
    let config = json!({
        "left": "s0", "right": "s1", "on": ["k"], "to": "right", "time": "at", "within": "1m",
        "idle": "0s"
    });
    let workflow = engine(Some(&log))
        .start(operator_plan(&sources, "join", &config, &sink))
        .await
        .unwrap();
    wait_until_processed(&workflow, 33).await;
    wait_until("the state is large", || {
        status(&workflow).state_bytes > 32 << 20
    })
    .await;
    wait_until("all are acknowledged", || sources[0].acknowledged() == 33).await;

    // The first of these ends the read that was already waiting.
    for minute in 0..3 {
        sources[1].add([event(minute - 10)]);
        wait_until_processed(&workflow, 34 + minute as u64).await;
        sources[0].add([event(100 + minute)]);
    }
    assert_eq!(sources[0].acknowledged(), 33);

    sources[1].add([event(100)]);
    drop(sources.map(MemorySource::finite));
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.ids(), ["100/100"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_step_with_open_windows_is_not_removed_silently() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sources = [MemorySource::new([event(0)])];
    let mut plan = operator_plan(
        &sources,
        "aggregate",
        &count_by_minute(),
        &MemorySink::new(),
    );
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    wait_until_processed(&workflow, 1).await;
    workflow.drain(Duration::from_mins(1)).await;

    plan.graph.nodes.retain(|step| step.id != "operator");
    plan.graph.edges = vec![edge("s0", "to-out", "")];
    let started = engine(Some(&log)).start(plan).await;
    assert!(matches!(
        started,
        Err(StartError::RemovedSink { backlog: 1, .. })
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_partition_holds_the_watermark() {
    for source_count in [1, 2] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let sink = MemorySink::new();
        let (mut senders, sources): (Vec<_>, Vec<_>) = (0..source_count)
            .map(|_| PartitionedSource::channel())
            .unzip();
        // A second source ends at once.
        senders.truncate(1);
        let plan = operator_plan(&sources, "aggregate", &count_by_minute(), &sink);
        let workflow = engine(Some(&log)).start(plan).await.unwrap();

        senders[0].send(("b", Vec::new())).unwrap();
        senders[0]
            .send(("a", (0..10).map(event).collect()))
            .unwrap();
        wait_until_processed(&workflow, 10).await;
        assert_eq!(status(&workflow).watermark_ms, None);

        senders[0].send(("b", (0..5).map(event).collect())).unwrap();
        wait_until("the watermark follows the slower partition", || {
            status(&workflow).watermark_ms == Some(NOON + 4 * 60_000)
        })
        .await;
        assert_eq!(status(&workflow).late_events, 0);
        workflow.drain(Duration::from_mins(1)).await;
    }
}

/// Inserts a step before the sink.
fn append_step(plan: &mut WorkflowPlan, kind: &str, config: Value) {
    for edge in &mut plan.graph.edges {
        if edge.target_id == "to-out" {
            edge.target_id = kind.into();
        }
    }
    plan.graph.nodes.push(node(kind, kind, "", config));
    plan.graph.edges.push(edge(kind, "to-out", ""));
}

async fn wait_for_watermark(workflow: &Workflow, since_noon_ms: i64) {
    wait_until("the last operator has the watermark", || {
        status(workflow).watermark_ms == Some(NOON + since_noon_ms)
    })
    .await;
    assert_eq!(status(workflow).late_events, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_a_join_holds_are_not_late_downstream() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let sources = [
        MemorySource::new((0..=20).map(event)),
        MemorySource::new([event(20)]),
    ];
    let config = json!({
        "left": "s0", "right": "s1", "on": ["k"], "to": "right", "time": "at", "within": "5m",
        "wait": "1m", "idle": "0s", "kind": "left"
    });
    let mut plan = operator_plan(&sources, "join", &config, &sink);
    append_step(&mut plan, "aggregate", count_by_minute());
    let workflow = engine(Some(&log)).start(plan).await.unwrap();

    wait_for_watermark(&workflow, 14 * 60_000).await;

    drop(sources.map(MemorySource::finite));
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.count(), 21);
}

#[tokio::test(flavor = "multi_thread")]
async fn sources_and_partitions_hold_the_watermark_through_relays() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let (first, first_source) = PartitionedSource::channel();
    let (second, second_source) = PartitionedSource::channel();
    let mut plan = operator_plan(
        &[first_source, second_source],
        "deduplicate",
        &json!({}),
        &MemorySink::new(),
    );
    append_step(&mut plan, "count", json!({"to": "n"}));
    append_step(&mut plan, "wait", json!({"for": "50ms"}));
    append_step(&mut plan, "collect", json!({"merge": true}));
    append_step(&mut plan, "aggregate", count_by_minute());
    let workflow = engine(Some(&log)).start(plan).await.unwrap();

    first.send(("a", (20..30).map(event).collect())).unwrap();
    first.send(("b", (10..20).map(event).collect())).unwrap();
    wait_until("the aggregate has the messages", || {
        workflow.delivered()[5] == 20
    })
    .await;
    assert_eq!(status(&workflow).watermark_ms, None);

    second.send(("a", (0..10).map(event).collect())).unwrap();
    wait_for_watermark(&workflow, 9 * 60_000).await;

    drop(second);
    wait_for_watermark(&workflow, 19 * 60_000).await;
    workflow.drain(Duration::from_mins(1)).await;
}

type PartitionBatch = (&'static str, Vec<Message>);

/// A source that, like Kafka's, gives each message a position only on request.
#[derive(Clone)]
struct PartitionedSource {
    batches: Arc<Mutex<mpsc::UnboundedReceiver<PartitionBatch>>>,
    marks_each: bool,
}

impl PartitionedSource {
    fn channel() -> (mpsc::UnboundedSender<PartitionBatch>, Self) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (
            sender,
            Self {
                batches: Arc::new(Mutex::new(receiver)),
                marks_each: false,
            },
        )
    }
}

impl SourceFactory for PartitionedSource {
    fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
        let source: Box<dyn Source> = Box::new(self.clone());
        Box::pin(async { Ok(source) })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.covers::<IndexPosition>(other)
    }

    fn terms(&self) -> SourceCapabilities {
        SourceCapabilities::unknown().with_partitions()
    }
}

#[async_trait]
impl Source for PartitionedSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let Some((partition, mut messages)) = self.batches.lock().await.recv().await else {
            return Ok(ReadOutcome::End);
        };
        let position = Position::for_part(1, partition, &IndexPosition(0)).unwrap();
        for message in &mut messages {
            message.position = self.marks_each.then(|| position.clone());
        }
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.marks_each = enabled;
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}
