//! Faults stay local (I13): panics, crashes, quotas, rejected messages and refused credentials.

mod crashes;
mod growth;
mod quotas;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use async_trait::async_trait;
use hermod_engine::{Ended, OnOutage, RetryPlan, SourcePlan, State};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Position, PositionError, Read, ReadLimit, Repeats, Sink,
    SinkContext, SinkFactory, Source, SourceContext, SourceFactory, SourceOpener, Spec, Written,
};

use crate::kit::{
    Answer, MemorySink, MemorySource, Opening, engine, numbered, open_log, plan, pull_source,
    sink_plan, until,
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
    async fn read(&mut self, _: ReadLimit) -> Result<Read, ConnectorError> {
        self.enter("read");
        Ok(Read::End)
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
    fn open(&self, _: Option<Position>, _: SourceContext) -> Opening<'_, Box<dyn Source>> {
        self.enter("open");
        let source: Box<dyn Source> = Box::new(self.clone());
        Box::pin(async { Ok(source) })
    }

    fn probe(&self) -> Opening<'_, ()> {
        self.enter("probe");
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }
}

fn assert_panicked(ended: &Ended, component: &str) {
    let Ended::Failed { error } = ended else {
        panic!("{ended:?}");
    };
    assert!(error.contains(&format!("{component} panicked")), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_a_panic_anywhere_in_a_source_fails_its_workflow() {
    for (method, component) in [
        ("probe", "the intake task"),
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
async fn i13_a_panic_in_a_sink_fails_its_workflow_only_and_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let engine = engine(Some(&open_log(dir.path())));
    let start = |id, source: &MemorySource, sink: &MemorySink| {
        engine.start(plan(id, pull_source(source), vec![sink_plan("out", sink)]))
    };
    let other = start("other", &MemorySource::default(), &MemorySink::new());
    let other = other.await.unwrap();
    let source = MemorySource::of(numbered(3)).ending();
    let buggy = MemorySink::new().judging(|_| panic!("a bug"));
    let workflow = start("w", &source, &buggy).await.unwrap();
    assert_panicked(&workflow.ended().await, "sink `out`");
    until("the other runs", || other.state() == State::Running).await;

    let fixed = MemorySink::new();
    let workflow = start("w", &source, &fixed).await.unwrap();
    assert_eq!(workflow.ended().await, Ended::Completed);
    assert_eq!(fixed.ids(), ["0", "1", "2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_message_is_retried_only_on_request_and_is_not_counted_as_processed() {
    for (max_retries, attempts) in [(RetryPlan::UNSET, 1), (3, 4)] {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine(Some(&open_log(dir.path())));
        let sink = MemorySink::new().judging(|message| match &*message.id {
            "1" => Answer::Reject,
            _ => Answer::Write,
        });
        let source = MemorySource::of(numbered(3)).ending();
        let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
        plan.sinks[0].delivery.retry.max_retries = max_retries;
        let workflow = engine.start(plan).await.unwrap();
        assert_eq!(workflow.ended().await, Ended::Completed);
        let letter = workflow.dead_letters().unwrap().get(0).unwrap();
        assert_eq!(letter.attempts, attempts);
        let processed = "messages_processed_total{source_id=\"in\",workflow_id=\"w\"} 2\n";
        assert!(engine.metrics_text().contains(processed));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_outage_is_retried_even_if_max_retries_is_not_set() {
    let dir = tempfile::tempdir().unwrap();
    let sink = MemorySink::new();
    let outage = [ErrorKind::Unavailable; 3];
    sink.state.failures.lock().unwrap().extend(outage);
    let source = MemorySource::of(numbered(1)).ending();
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    plan.sinks[0].delivery.retry.max_retries = RetryPlan::UNSET;
    plan.sinks[0].delivery.on_outage = OnOutage::DeadLetter;
    let engine = engine(Some(&open_log(dir.path())));
    let workflow = engine.start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, Ended::Completed);
    assert_eq!(sink.ids(), ["0"]);
}

/// A sink whose credentials are refused in the first write, and then in the first reopening.
#[derive(Clone)]
struct RotatedSecret {
    target: MemorySink,
    opened: Arc<AtomicUsize>,
}

fn refused<T>() -> Result<T, ConnectorError> {
    Err(ConnectorError::new(ErrorKind::Auth, "401"))
}

#[async_trait]
impl Sink for RotatedSecret {
    async fn write(&mut self, _: &Batch) -> Result<Written, ConnectorError> {
        refused()
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        refused()
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.target.state.events.lock().unwrap().push("close old");
        refused()
    }
}

impl SinkFactory for RotatedSecret {
    fn spec(&self) -> Spec {
        self.target.spec()
    }

    fn repeats(&self) -> Repeats {
        self.target.repeats()
    }

    fn open(&self, cx: SinkContext) -> Opening<'_, Box<dyn Sink>> {
        let old: Box<dyn Sink> = Box::new(self.clone());
        match self.opened.fetch_add(1, SeqCst) {
            0 => Box::pin(async { Ok(old) }),
            1 => Box::pin(async { refused() }),
            _ => self.target.open(cx),
        }
    }

    fn probe(&self) -> Opening<'_, ()> {
        self.target.probe()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_is_closed_and_reopened_after_an_authentication_failure() {
    let target = MemorySink::new();
    let source = MemorySource::of(numbered(3)).ending();
    let mut plan = plan("w", pull_source(&source), vec![sink_plan("out", &target)]);
    plan.buffer = crate::kit::RING;
    plan.sinks[0].factory = Arc::new(RotatedSecret {
        target: target.clone(),
        opened: Arc::default(),
    });
    let workflow = engine(None).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, Ended::Completed);
    assert_eq!(target.ids(), ["0", "1", "2"]);
    let events = target.state.events.lock().unwrap().clone();
    assert_eq!(events, ["close old", "flush", "close"]);
}
