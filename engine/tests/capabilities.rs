//! Tests of optional connector capabilities: partitions, transactions, position-only batches,
//! deferred confirmation, table events and row schemas.

mod multi_source;
mod newer_rows;
mod overtaking;
mod tables;

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, atomic::Ordering},
    time::Duration,
};

use async_trait::async_trait;
use hermod_engine::{BreakerState, SourcePlan, WorkflowOutcome, WorkflowPlan};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Message, Position, PositionError, ReadLimit,
    ReadOutcome, RowMetadata, RowSchema, SinkCapabilities, Source, SourceBatch, SourceCapabilities,
    SourceCommand, SourceContext, SourceFactory, SourceGauge, SourceOpener, SourceReport,
    TableEvent, TableEventKind, UnflushedLimits,
};
use serde_json::json;
use tokio::sync::Notify;

use crate::kit::{
    IndexPosition, MemorySink, MemorySource, OpenFuture, WriteAction, engine, numbered_messages,
    open_log, plan, pull_source, sink_plan, wait_until,
};

/// A source that returns a scripted sequence of batches.
#[derive(Clone, Default)]
pub(crate) struct ScriptedSource {
    reads: Arc<Mutex<VecDeque<SourceBatch>>>,
    opened: Arc<Mutex<Vec<Option<Position>>>>,
    acknowledged: Arc<Mutex<Vec<Position>>>,
    commands: Arc<Mutex<Vec<SourceCommand>>>,
    batch_added: Arc<Notify>,
    transactions: bool,
}

impl ScriptedSource {
    pub(crate) fn new(reads: impl IntoIterator<Item = SourceBatch>) -> Self {
        let script = Self::default();
        script.reads.lock().unwrap().extend(reads);
        script
    }

    /// Appends a batch to the script.
    fn push(&self, read: SourceBatch) {
        self.reads.lock().unwrap().push_back(read);
        self.batch_added.notify_one();
    }

    pub(crate) fn plan(&self) -> SourcePlan {
        SourcePlan {
            id: "in".into(),
            node: "source".into(),
            kind: "script",
            opener: SourceOpener::Pull(Arc::new(self.clone())),
            rereadable: true,
        }
    }

    pub(crate) fn acknowledged(&self) -> Option<Position> {
        self.acknowledged.lock().unwrap().last().cloned()
    }
}

#[async_trait]
impl Source for ScriptedSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            let next = self.reads.lock().unwrap().pop_front();
            if let Some(batch) = next {
                return Ok(ReadOutcome::Batch(batch));
            }
            self.batch_added.notified().await;
        }
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.acknowledged.lock().unwrap().push(position.clone());
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        let command_count = self.commands.lock().unwrap().len();
        report
            .gauges
            .push(SourceGauge::new("asked", command_count as f64));
        report
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        self.commands.lock().unwrap().push(command);
        Ok(())
    }
}

impl SourceFactory for ScriptedSource {
    fn open(
        &self,
        position: Option<Position>,
        _: SourceContext,
    ) -> OpenFuture<'_, Box<dyn Source>> {
        self.opened.lock().unwrap().push(position);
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
        if self.transactions {
            SourceCapabilities::unknown().with_transactions()
        } else {
            SourceCapabilities::unknown()
        }
    }
}

fn position_at(index: u64) -> Position {
    Position::encode(1, &IndexPosition(index))
}

fn partition_position(part: &'static str, index: u64) -> Position {
    Position::for_part(1, part, &IndexPosition(index)).unwrap()
}

fn source_batch(messages: Vec<Message>, position: Position) -> SourceBatch {
    SourceBatch { messages, position }
}

fn scripted_plan(source: &ScriptedSource, sink: &MemorySink) -> WorkflowPlan {
    plan("w", source.plan(), vec![sink_plan("out", sink)])
}

#[tokio::test(flavor = "multi_thread")]
async fn i2_position_only_batch_is_acknowledged_after_earlier_messages_are_delivered() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    sink.set_paused(true);
    let source = ScriptedSource::new([
        source_batch(numbered_messages(2), position_at(2)),
        source_batch(Vec::new(), position_at(50)),
    ]);
    let workflow = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("both reads are consumed", || {
        source.reads.lock().unwrap().is_empty()
    })
    .await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(source.acknowledged(), None);
    sink.set_paused(false);
    wait_until("the position is acknowledged", || {
        source.acknowledged() == Some(position_at(50))
    })
    .await;
    assert_eq!(sink.ids(), ["0", "1"]);
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_partition_resumes_from_its_own_position() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let mut messages = numbered_messages(3);
    let positions = [
        partition_position("a/0", 1),
        partition_position("a/1", 7),
        partition_position("a/0", 2),
    ];
    for (message, position) in messages.iter_mut().zip(&positions) {
        message.position = Some(position.clone());
    }
    let source = ScriptedSource::new([
        source_batch(messages, partition_position("a/0", 2)),
        source_batch(numbered_messages(1), partition_position("gone", 9)),
        source_batch(Vec::new(), Position::part_tombstone(1, "gone")),
    ]);
    let plan = scripted_plan(&source, &sink);
    let first = engine(Some(&log)).start(plan.clone()).await.unwrap();
    let settled = || {
        source
            .acknowledged()
            .and_then(|position| position.settled())
    };
    wait_until("all batches are read", || {
        source.reads.lock().unwrap().is_empty()
    })
    .await;
    wait_until("all parts are acknowledged", || {
        settled().is_some_and(|position| {
            position.part("a/1").is_some() && position.part("gone").is_none()
        })
    })
    .await;
    first.drain(Duration::from_mins(1)).await;

    let second = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the source is reopened", || {
        source.opened.lock().unwrap().len() == 2
    })
    .await;
    let position = source.opened.lock().unwrap()[1].clone().unwrap();
    let mut expected = partition_position("a/0", 2);
    expected.merge(&partition_position("a/1", 7));
    assert_eq!(position, expected);
    second.drain(Duration::from_mins(1)).await;
}

/// Builds the messages of a transaction, in which only the last one has a position.
fn transaction(from: usize, count: usize) -> Vec<Message> {
    let mut messages = numbered_messages(from + count).split_off(from);
    messages.last_mut().unwrap().position = Some(position_at((from + count) as u64));
    messages
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_rows_do_not_wait_for_the_end_of_the_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (log, sink) = (open_log(dir.path()), MemorySink::new());
    let rows = numbered_messages(250).into_iter();
    let rows = rows.map(|row| row.with_operation(hermod_sdk::Operation::Snapshot));
    let source = ScriptedSource {
        transactions: true,
        ..ScriptedSource::new([source_batch(rows.collect(), position_at(250))])
    };
    let plan = scripted_plan(&source, &sink);
    let _workflow = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("all are written", || sink.count() == 250).await;
    let batches = sink.state.batches.lock().unwrap().clone();
    assert!(batches.iter().all(|count| *count <= 100), "{batches:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_is_written_in_one_batch() {
    for is_down in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let log = open_log(dir.path());
        let sink = MemorySink::new();
        // After an outage, the sink is probed with a small batch, but never with a partial
        // transaction.
        sink.set_down(is_down);
        sink.set_paused(!is_down);
        // The batch limit is 100 messages. The second transaction exceeds it and spans two reads.
        let mut first_read = transaction(0, 60);
        let mut split = transaction(60, 250);
        let rest = split.split_off(100);
        first_read.extend(split);
        let source = ScriptedSource {
            transactions: true,
            ..ScriptedSource::new([
                source_batch(first_read, position_at(60)),
                source_batch(rest, position_at(310)),
                source_batch(transaction(310, 30), position_at(340)),
            ])
        };
        let workflow = engine(Some(&log))
            .start(scripted_plan(&source, &sink))
            .await
            .unwrap();
        wait_until("all are read", || workflow.status().next == 340).await;
        wait_until("a write is attempted", || {
            !is_down || workflow.flows()[0].breaker != BreakerState::Closed
        })
        .await;
        sink.set_down(false);
        sink.set_paused(false);
        wait_until("all are written", || sink.count() == 340).await;
        let batches = sink.state.batches.lock().unwrap().clone();
        let mut batch_ends = Vec::new();
        batches.iter().fold(0, |sum, count| {
            batch_ends.push(sum + count);
            sum + count
        });
        assert!(
            batch_ends.iter().all(|end| [60, 310, 340].contains(end)),
            "{batches:?}"
        );
        wait_until("the last position is acknowledged", || {
            source.acknowledged() == Some(position_at(340))
        })
        .await;
        workflow.drain(Duration::from_mins(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_deferred_confirmation_waits_for_flush_and_redelivers_after_failure() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let deferred =
        SinkCapabilities::new().with_deferred_confirmation(UnflushedLimits::new(1 << 20, 200));
    let sink = MemorySink::new().with_capabilities(deferred);
    let source = ScriptedSource::new([source_batch(numbered_messages(5), position_at(5))]);
    let workflow = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("its flush confirms them", || {
        // Read in this order, so that a flush in between cannot look like an early acknowledgment.
        let acknowledged = source.acknowledged();
        let is_flushed = sink.state.events.lock().unwrap().contains(&"flush");
        assert!(is_flushed || acknowledged.is_none());
        acknowledged == Some(position_at(5))
    })
    .await;
    assert_eq!(sink.count(), 5);

    // The sink accepts two messages and fails the next write, which loses both.
    source.reads.lock().unwrap().push_back(source_batch(
        numbered_messages(7).split_off(5),
        position_at(7),
    ));
    wait_until("the sink accepts more", || sink.count() == 7).await;
    sink.state
        .failures
        .lock()
        .unwrap()
        .push_back(ErrorKind::Unavailable);
    source.reads.lock().unwrap().push_back(source_batch(
        numbered_messages(8).split_off(7),
        position_at(8),
    ));
    wait_until("all are acknowledged", || {
        source.acknowledged() == Some(position_at(8))
    })
    .await;
    let ids = sink.ids();
    assert_eq!(ids[ids.len() - 3..], ["5", "6", "7"], "{ids:?}");
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_partially_accepted_batch_is_redelivered_when_sink_loses_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let deferred =
        SinkCapabilities::new().with_deferred_confirmation(UnflushedLimits::new(1 << 20, 50));
    let sink = MemorySink::new().with_capabilities(deferred);
    let (state, mut should_fail) = (sink.state.clone(), true);
    sink.set_responder(move |message| {
        if &*message.id == "2" && std::mem::take(&mut should_fail) {
            // The sink accepts the others, asks to retry this one, and is down by the retry.
            state
                .failures
                .lock()
                .unwrap()
                .push_back(ErrorKind::Unavailable);
            return WriteAction::Retry;
        }
        WriteAction::Write
    });
    let source = ScriptedSource::new([source_batch(numbered_messages(3), position_at(3))]);
    let workflow = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("all are acknowledged", || {
        source.acknowledged() == Some(position_at(3))
    })
    .await;
    assert_eq!(sink.ids(), ["0", "1", "0", "1", "2"]);
    workflow.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_failed_final_flush_redelivers_before_completion() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let deferred =
        SinkCapabilities::new().with_deferred_confirmation(UnflushedLimits::new(1 << 20, 60_000));
    let sink = MemorySink::new().with_capabilities(deferred);
    sink.state.flush_fails.store(true, Ordering::SeqCst);
    let source = MemorySource::new(numbered_messages(2)).finite();
    let plan = plan("w", pull_source(&source), vec![sink_plan("out", &sink)]);
    let workflow = engine(Some(&log)).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(sink.ids(), ["0", "1", "0", "1"]);
    assert_eq!(source.acknowledged(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_oversized_row_is_dead_lettered_and_source_continues() {
    let dir = tempfile::tempdir().unwrap();
    // This log has 1 MiB segments.
    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let mut messages = numbered_messages(3);
    let large = Message::new("1", vec![b'x'; 2 << 20]).with_table("orders");
    messages[1] = large.with_key("42");
    let source = ScriptedSource::new([
        source_batch(messages.clone(), position_at(3)),
        source_batch(numbered_messages(1), position_at(4)),
    ]);
    let plan = scripted_plan(&source, &sink);
    let workflow = engine(Some(&log)).start(plan.clone()).await.unwrap();
    wait_until("reading resumes after the oversized row", || {
        source.acknowledged() == Some(position_at(4))
    })
    .await;
    assert_eq!(sink.ids(), ["0", "2", "0"]);
    let dead_letter = workflow.dead_letters().unwrap().get(0).unwrap();
    assert!(
        dead_letter
            .reason
            .starts_with("a row of `orders` with key `42` is 2"),
        "{}",
        dead_letter.reason
    );
    assert!(dead_letter.is_lost(), "there is nothing to replay");
    wait_until("the warning is shown", || {
        workflow.source_report().warning.is_some()
    })
    .await;
    workflow.drain(Duration::from_mins(1)).await;

    let source = ScriptedSource::new([source_batch(messages, position_at(3))]);
    let mut stopping_plan = WorkflowPlan {
        id: "stops".into(),
        ..plan
    };
    stopping_plan.source = source.plan();
    set_step_option(&mut stopping_plan, "source", ("on_oversized", "stop"));
    let WorkflowOutcome::Failed { error } = engine(Some(&log))
        .start(stopping_plan)
        .await
        .unwrap()
        .ended()
        .await
    else {
        panic!("expected a failure");
    };
    assert!(
        error.contains("a row of `orders`") && error.contains("`on_oversized: dead_letter`"),
        "{error}"
    );
}

/// Sets an option on the source or sink step that a workflow document would put next to the
/// connector's `config`.
fn set_step_option(plan: &mut WorkflowPlan, kind: &str, (key, value): (&str, &str)) {
    let mut nodes = plan.graph.nodes.iter_mut();
    let node = nodes.find(|node| node.kind == kind).unwrap();
    node.config.insert(key.to_owned(), value.into());
}

fn truncate() -> Message {
    Message::of_table("t", TableEvent::truncate(false, false)).with_table("orders")
}

#[tokio::test(flavor = "multi_thread")]
async fn truncate_stops_workflow_if_sink_does_not_support_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let script = || {
        ScriptedSource::new([
            source_batch(numbered_messages(1), position_at(1)),
            source_batch(vec![truncate()], position_at(2)),
        ])
    };
    let (source, sink) = (script(), MemorySink::new());
    let stopping = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    let WorkflowOutcome::Failed { error } = stopping.ended().await else {
        panic!("expected a failure");
    };
    assert_eq!(sink.ids(), ["0"], "earlier messages are written");
    assert!(
        error.contains("truncate of `orders`") && error.contains("on_table_event: ignore"),
        "{error}"
    );

    let (source, sink) = (script(), MemorySink::new());
    let mut plan = scripted_plan(&source, &sink);
    plan.id = "ignores".into();
    set_step_option(&mut plan, "sink", ("on_table_event", "ignore"));
    let ignoring = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the truncate is skipped", || {
        source.acknowledged() == Some(position_at(2))
    })
    .await;
    assert_eq!(sink.ids(), ["0"]);
    ignoring.drain(Duration::from_mins(1)).await;

    let truncating = SinkCapabilities::new().supporting(&[TableEventKind::Truncate]);
    let (source, sink) = (script(), MemorySink::new().with_capabilities(truncating));
    let mut plan = scripted_plan(&source, &sink);
    plan.id = "follows".into();
    // Steps that inspect rows pass table events through.
    plan.graph.nodes.push(crate::kit::node(
        "big",
        "filter",
        "",
        json!({"field": "n", "operator": ">=", "value": 0}),
    ));
    plan.graph.edges = vec![
        crate::kit::edge("source", "big", ""),
        crate::kit::edge("big", "to-out", ""),
    ];
    let truncating = engine(Some(&log)).start(plan).await.unwrap();
    wait_until("the sink receives the truncate", || sink.count() == 2).await;
    assert_eq!(
        sink.state.written.lock().unwrap()[1]
            .table_event()
            .map(TableEvent::kind),
        Some(TableEventKind::Truncate)
    );
    truncating.drain(Duration::from_mins(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i3_row_schemas_are_buffered_with_their_rows() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_log(dir.path());
    let down = MemorySink::new();
    down.set_down(true);
    // Larger than a single log register can hold.
    let columns =
        (0..1600).map(|n| Column::new(format!("column_{n:04}_with_a_long_name"), ColumnKind::Json));
    let row_schema = RowSchema::new(columns.collect());
    let row = RowMetadata::new(row_schema)
        .with_unchanged([3, 1599])
        .with_json_nulls([7]);
    let mut messages = numbered_messages(3);
    messages[0] = messages[0]
        .clone()
        .with_row(row.clone())
        .with_header("raw", vec![0xff]);
    messages[2] = messages[2].clone().with_row(row);
    let source = ScriptedSource::new([source_batch(messages.clone(), position_at(3))]);
    let first = engine(Some(&log))
        .start(scripted_plan(&source, &down))
        .await
        .unwrap();
    wait_until("the rows are read", || first.status().next == 3).await;
    first.abort();
    first.ended().await;
    log.close().unwrap();
    drop((first, log));

    let log = open_log(dir.path());
    let sink = MemorySink::new();
    let second = engine(Some(&log))
        .start(scripted_plan(&source, &sink))
        .await
        .unwrap();
    wait_until("the rows are delivered", || sink.count() == 3).await;
    let written = sink.state.written.lock().unwrap().clone();
    for (written, message) in written.iter().zip(&messages) {
        assert_eq!(written.row(), message.row());
        assert_eq!(written.headers(), message.headers());
    }
    second.drain(Duration::from_mins(1)).await;
}

/// A source whose reads take a minute and start over if they are canceled.
#[derive(Clone, Default)]
struct SlowSource(Arc<Mutex<usize>>);

#[async_trait]
impl Source for SlowSource {
    async fn read(&mut self, _: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        *self.0.lock().unwrap() += 1;
        tokio::time::sleep(Duration::from_mins(1)).await;
        Ok(ReadOutcome::End)
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

impl SourceFactory for SlowSource {
    fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
        let source: Box<dyn Source> = Box::new(self.clone());
        Box::pin(async { Ok(source) })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn covers(&self, _: &Position, _: &Position) -> Result<bool, PositionError> {
        Ok(false)
    }
}

#[tokio::test(start_paused = true)]
async fn long_read_is_not_interrupted_if_source_reports_nothing() {
    let (source, sink) = (SlowSource::default(), MemorySink::new());
    let mut plan = scripted_plan(&ScriptedSource::default(), &sink);
    plan.source.opener = SourceOpener::Pull(Arc::new(source.clone()));
    plan.buffer = crate::kit::RING;
    let workflow = engine(None).start(plan).await.unwrap();
    assert_eq!(workflow.ended().await, WorkflowOutcome::Completed);
    assert_eq!(*source.0.lock().unwrap(), 1, "each read was started once");
}

#[tokio::test(flavor = "multi_thread")]
async fn running_source_accepts_commands_and_reports_status() {
    let (source, sink) = (ScriptedSource::default(), MemorySink::new());
    let mut plan = scripted_plan(&source, &sink);
    plan.buffer = crate::kit::RING;
    let workflow = engine(None).start(plan).await.unwrap();
    let command = SourceCommand::snapshot(vec!["public.orders".into()]);
    workflow.command_source(command.clone()).await.unwrap();
    assert_eq!(source.commands.lock().unwrap().first(), Some(&command));
    wait_until("the gauge is shown", || {
        workflow.source_report().gauges == [SourceGauge::new("asked", 1.0)]
    })
    .await;
    workflow.drain(Duration::from_mins(1)).await;
    let error = workflow.command_source(command).await.unwrap_err();
    assert_eq!(error.to_string(), "the source is not running");
}

#[tokio::test(flavor = "multi_thread")]
async fn push_source_rejects_commands() {
    let mut plan = scripted_plan(&ScriptedSource::default(), &MemorySink::new());
    plan.source = crate::kit::push_source();
    plan.buffer = crate::kit::RING;
    let workflow = engine(None).start(plan).await.unwrap();
    let request = workflow.command_source(SourceCommand::snapshot(Vec::new()));
    let error = request.await.unwrap_err();
    assert_eq!(error.to_string(), "the source is not running");
}
