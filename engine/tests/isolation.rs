//! Fault isolation (I13): panics, crashes, quotas, rejected messages and rejected credentials.

mod crashes;
mod growth;
mod quotas;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use async_trait::async_trait;
use hermod_engine::{OnOutage, RetryPlan, SourcePlan, WorkflowOutcome, WorkflowRunState};
use hermod_sdk::{
    Batch, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, Position, PositionError,
    ReadLimit, ReadOutcome, Sink, SinkContext, SinkFactory, SinkWriteResult, Source, SourceContext,
    SourceFactory, SourceOpener,
};

use crate::kit::{
    MemorySink, MemorySource, OpenFuture, WriteAction, engine, numbered_messages, open_log, plan,
    pull_source, sink_plan, wait_until,
};

/// A source that panics in one of its methods.
#[derive(Clone)]
struct PanickingSource(&'static str);

impl PanickingSource {
    fn enter(&self, method: &str) {
        assert!(self.0 != method, "a bug");
    }
}

#[async_trait]
impl Source for PanickingSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.enter("read");
        Ok(ReadOutcome::End)
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.enter("close");
        Ok(())
    }
}

impl SourceFactory for PanickingSource {
    fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
        self.enter("open");
        let source: Box<dyn Source> = Box::new(self.clone());
        Box::pin(async { Ok(source) })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        self.enter("probe");
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }
}

fn assert_panicked(outcome: &WorkflowOutcome, component: &str) {
    let WorkflowOutcome::Failed { error } = outcome else {
        panic!("{outcome:?}");
    };
    assert!(error.contains(&format!("{component} panicked")), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_source_panic_fails_its_workflow() {
    for (method, component) in [
        ("probe", "the source reader task"),
        ("open", "source `in`"),
        ("read", "source `in`"),
        ("close", "stopping the workflow"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine(Some(&open_log(dir.path())));
        let source = SourcePlan {
            opener: SourceOpener::Pull(Arc::new(PanickingSource(method))),
            ..pull_source(&MemorySource::default())
        };
        let plan = plan("w", source, vec![sink_plan("out", &MemorySink::new())]);
        let workflow = engine.start(plan).await.unwrap();
        assert_panicked(&workflow.ended().await, component);
        let failures = "hermod_engine_workflow_failures_total{workflow_id=\"w\"} 1";
        assert!(engine.metrics_text().contains(failures));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_sink_panic_fails_only_its_workflow_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let engine = engine(Some(&open_log(dir.path())));
    let start = |id, source: &MemorySource, sink: &MemorySink| {
        engine.start(plan(id, pull_source(source), vec![sink_plan("out", sink)]))
    };
    let other = start("other", &MemorySource::default(), &MemorySink::new());
    let other = other.await.unwrap();
    let source = MemorySource::new(numbered_messages(3)).finite();
    let buggy = MemorySink::new().with_responder(|_| panic!("a bug"));
    let workflow = start("w", &source, &buggy).await.unwrap();
    assert_panicked(&workflow.ended().await, "sink `out`");
    wait_until("the other one is running", || {
        other.state() == WorkflowRunState::Running
    })
    .await;

    let fixed = MemorySink::new();
    let workflow = start("w", &source, &fixed).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(fixed.ids(), ["0", "1", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_message_is_retried_only_if_configured_and_not_counted_as_processed() {
    for (max_retries, attempts) in [(RetryPlan::UNSET, 1), (3, 4)] {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine(Some(&open_log(dir.path())));
        let sink = MemorySink::new().with_responder(|message| match &*message.id {
            "1" => WriteAction::Reject,
            _ => WriteAction::Write,
        });
        let source = MemorySource::new(numbered_messages(3)).finite();
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        plan.sinks[0].delivery.retry.max_retries = max_retries;
        let workflow = engine.start(plan).await.unwrap();
        assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
        let dead_letter = workflow.dead_letters().unwrap().get(0).unwrap();
        assert_eq!(dead_letter.attempts, attempts);
        let processed = "messages_processed_total{source_id=\"in\",workflow_id=\"w\"} 2\n";
        assert!(engine.metrics_text().contains(processed));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn short_outage_is_retried_without_max_retries() {
    let dir = tempfile::tempdir().unwrap();
    let sink = MemorySink::new();
    let outage = [ErrorKind::Unavailable; 3];
    sink.state.failures.lock().unwrap().extend(outage);
    let source = MemorySource::new(numbered_messages(1)).finite();
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.sinks[0].delivery.retry.max_retries = RetryPlan::UNSET;
    plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let engine = engine(Some(&open_log(dir.path())));
    let workflow = engine.start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.ids(), ["0"]);
}

/// A sink whose credentials are rejected on the first write and again on the first reopen.
#[derive(Clone)]
struct RotatedSecretSink {
    target: MemorySink,
    opened: Arc<AtomicUsize>,
}

fn auth_error<T>() -> Result<T, ConnectorError> {
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, "401"))
}

#[async_trait]
impl Sink for RotatedSecretSink {
    async fn write(&mut self, _: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        auth_error()
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        auth_error()
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.target.state.events.lock().unwrap().push("close old");
        auth_error()
    }
}

impl SinkFactory for RotatedSecretSink {
    fn spec(&self) -> ConnectorSpec {
        self.target.spec()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.target.repeats()
    }

    fn open(&self, cx: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        let stale_sink: Box<dyn Sink> = Box::new(self.clone());
        match self.opened.fetch_add(1, SeqCst) {
            0 => Box::pin(async { Ok(stale_sink) }),
            1 => Box::pin(async { auth_error() }),
            _ => self.target.open(cx),
        }
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        self.target.probe()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_is_reopened_after_authentication_failure() {
    let target = MemorySink::new();
    let source = MemorySource::new(numbered_messages(3)).finite();
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &target)]);
    plan.buffer = crate::kit::RING;
    plan.sinks[0].factory = Arc::new(RotatedSecretSink {
        target: target.clone(),
        opened: Arc::default(),
    });
    let workflow = engine(None).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(target.ids(), ["0", "1", "2"]);
    let events = target.state.events.lock().unwrap().clone();
    assert_eq!(events, ["close old", "flush", "close"]);
}
