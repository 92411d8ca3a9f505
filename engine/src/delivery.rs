//! Delivers buffered messages to sinks.
//!
//! The [`dispatcher`] evaluates the graph and feeds each sink, after [`probes`] has tested the
//! connections. The other modules form the writer of one sink: batching in log order, retries,
//! bisection, dead letters and the sink cursor. [`tables`] wraps it for database tables.

mod batch_size;
mod batcher;
mod block_queue;
mod block_stream;
mod block_writer;
mod breaker;
mod committed;
mod controls;
mod dead_letters;
pub(crate) mod dispatcher;
mod duplicates;
mod flow;
mod input;
mod lane_progress;
mod lanes;
mod open;
mod order;
mod parked;
mod pending_batch;
pub(crate) mod probes;
mod quarantine;
mod rate_limit;
mod read_ahead;
mod reauthenticating;
mod shutdown;
mod stop_conditions;
mod tables;
mod unconfirmed;
mod writer;

use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError,
    atomic::{AtomicBool, Ordering},
};

use hermod_sdk::{
    BatchToken, ConnectorError, ErrorPolicy, Position, Sink, SinkContext, SinkHost, SinkRecord,
    SourceFactory, Text,
};
use prometheus::{Histogram, IntCounter};
use tokio::time::Instant;

use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress, table_store::TableStore},
    dead_letter::{DeadLetterQueue, coordinator::ReplayCoordinator, crash_guard::CrashWatch},
    observe::{
        metrics::EngineMetrics,
        status::{SinkLane, WorkflowStatusReporter},
    },
    plan::{DeliveryPlan, SinkPlan},
    primitives::{backoff::Backoff, retry_log::RetryLog, stop::StopReason},
    storage::source_position,
};
use batcher::{DeliveryAction, SinkBatcher};
use committed::CommittedFilter;
use dispatcher::SinkFeed;
use lanes::WriterCursor;
use pending_batch::PendingBatch;
use rate_limit::SinkRateLimiter;
use tables::SinkTables;
use unconfirmed::UnconfirmedWrites;
use writer::{BatchRetryState, BatchWriteEnd};

pub(crate) use flow::FlowControl;
pub(crate) use lanes::FeedConsumer;
pub use reauthenticating::OBJECT_SINK_KIND;
pub(crate) use shutdown::SinkShutdown;

/// Everything a sink writer needs besides its feed.
pub(crate) struct DeliverySetup {
    pub(crate) index: usize,
    /// The workflow ID, or the scope of the orphaned buffer being drained.
    pub(crate) scope: Text,
    pub(crate) plan: SinkPlan,
    pub(crate) context: SinkContext,
    pub(crate) host: SinkHost,
    /// ID of the workflow's source.
    pub(crate) source: Text,
    pub(crate) progress: Arc<DeliveryProgress>,
    /// The buffer that messages are read from.
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    pub(crate) replay_coordinator: Arc<ReplayCoordinator>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    /// Compares source positions. Set if the source is re-readable and the acknowledgment level is
    /// `delivered`.
    pub(crate) position_comparer: Option<Arc<dyn SourceFactory>>,
    /// Whether the sink skips table-level events that it cannot apply.
    pub(crate) ignores_table_events: bool,
    /// Maximum number of messages per second.
    pub(crate) rate_limit: Option<u64>,
    /// Signals when to stop waiting for the sink.
    pub(crate) shutdown: SinkShutdown,
    pub(crate) flow: Arc<FlowControl>,
    pub(crate) crash_watch: Option<CrashWatch>,
    pub(crate) tables: Arc<TableStore>,
}

/// The task that writes to one sink, or to one of its lanes. Clones share the sink's state.
#[derive(Clone)]
pub(crate) struct SinkDelivery {
    index: usize,
    lane: usize,
    cursor: WriterCursor,
    source: Text,
    workflow: Text,
    id: Text,
    plan: DeliveryPlan,
    context: SinkContext,
    host: SinkHost,
    factory: Arc<dyn hermod_sdk::SinkFactory>,
    progress: Arc<DeliveryProgress>,
    buffer: WorkflowBuffer,
    dead_letters: Option<DeadLetterQueue>,
    /// `None` with a ring buffer.
    parked: Option<Arc<parked::ParkedRecords>>,
    replay_coordinator: Arc<ReplayCoordinator>,
    /// Whether the last request to the sink failed.
    is_unreachable: Arc<AtomicBool>,
    retry_log: Arc<RetryLog>,
    status: WorkflowStatusReporter,
    metrics: EngineMetrics,
    writes: IntCounter,
    write_errors: IntCounter,
    skipped: IntCounter,
    duplicates: duplicates::DuplicateTally,
    errors: IntCounter,
    duration: Histogram,
    position_comparer: Option<Arc<dyn SourceFactory>>,
    ignores_table_events: bool,
    rate_limiter: Option<Arc<SinkRateLimiter>>,
    /// The sink's last position in each partition, if the source is partitioned.
    partition_positions: Arc<Mutex<Option<Position>>>,
    shutdown: SinkShutdown,
    flow: Arc<FlowControl>,
    crash_watch: Option<CrashWatch>,
    tables: SinkTables,
}

impl SinkDelivery {
    pub(crate) fn new(setup: DeliverySetup) -> Self {
        let tables = SinkTables::new(&setup);
        let DeliverySetup {
            index,
            scope,
            plan,
            context,
            host,
            source,
            progress,
            buffer,
            dead_letters,
            replay_coordinator,
            status,
            metrics,
            position_comparer,
            ignores_table_events,
            rate_limit,
            shutdown,
            flow,
            crash_watch,
            ..
        } = setup;
        let labels = [&*context.workflow, &*plan.id];
        let stage_labels = [labels[0], &*source, "sink"];
        let rate_limiter = rate_limit.map(|limit| {
            let wait_counter = metrics.rate_limit_waits.with_label_values(&labels);
            Arc::new(SinkRateLimiter::new(limit, wait_counter))
        });
        Self {
            index,
            lane: 0,
            parked: order::load_parked(&buffer, &scope, &plan.id),
            cursor: WriterCursor::Whole,
            writes: metrics.sink_writes.with_label_values(&labels),
            write_errors: metrics.sink_write_errors.with_label_values(&labels),
            skipped: metrics.sink_skipped.with_label_values(&labels),
            duplicates: duplicates::DuplicateTally::new(
                metrics.sink_duplicates.with_label_values(&labels),
            ),
            errors: metrics.errors.with_label_values(&stage_labels),
            duration: metrics.duration.with_label_values(&[labels[0]]),
            workflow: context.workflow.clone(),
            source,
            id: plan.id,
            plan: plan.delivery,
            context,
            host,
            factory: plan.factory,
            progress,
            buffer,
            dead_letters,
            replay_coordinator,
            is_unreachable: Arc::default(),
            retry_log: Arc::default(),
            status,
            metrics,
            position_comparer,
            ignores_table_events,
            rate_limiter,
            partition_positions: Arc::default(),
            shutdown,
            flow,
            crash_watch,
            tables,
        }
    }

    /// Extends the offset's source position to all partitions: a sink stores one position, but each
    /// batch advances only some partitions.
    fn fill_partitions(&self, token: &mut BatchToken) {
        if let Some(position) = token
            .position
            .as_mut()
            .filter(|position| !position.is_unpartitioned())
        {
            let mut merged = self.partition_positions().clone();
            source_position::merge(&mut merged, position);
            *position = merged.unwrap_or_else(|| position.clone());
        }
    }

    fn partition_positions(&self) -> MutexGuard<'_, Option<Position>> {
        self.partition_positions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn count_duplicates(&self, sink: &mut dyn Sink, written: &[SinkRecord]) {
        let ids = sink.take_duplicates();
        self.duplicates.record(&self.workflow, &self.id, &ids);
        duplicates::record_outcomes(self.progress.outcomes(), &self.id, &ids, written);
    }

    /// Counts a failed write.
    fn count_failure(&self) {
        self.write_errors.inc();
        self.errors.inc();
    }

    /// Writes until the feed ends, then flushes and closes the sink.
    pub(crate) async fn run(self, feed: SinkFeed) -> Result<(), StopReason> {
        let capabilities = self.factory.terms();
        let partial = self.factory.spec().partial;
        let mut batcher = SinkBatcher::new(feed, &self.plan, partial, capabilities);
        let mut unconfirmed = UnconfirmedWrites::new(capabilities.confirms_later, self.backoff());
        loop {
            let Some(mut sink) = self.open().await? else {
                return Ok(());
            };
            self.reconcile_offset(&mut *sink).await?;
            if self
                .write_all(&mut *sink, &mut batcher, &mut unconfirmed)
                .await?
                && self.finish(&mut *sink, &mut unconfirmed).await?
            {
                return Ok(());
            }
            // Redeliver whatever the sink accepted but never confirmed.
            drop(unconfirmed.take_mark());
            drop(sink.close().await);
            let cursors = self.progress.cursors();
            batcher.restart(cursors.get(self.index).copied().unwrap_or_default());
        }
    }

    /// Merges the per-partition source positions that the sink has committed into those it tracks.
    fn merge_committed_partitions(&self, sink: &dyn Sink) {
        let offsets = sink.committed().iter();
        for position in offsets.filter_map(|offset| offset.position.as_ref()) {
            if !position.is_unpartitioned() {
                source_position::merge(&mut self.partition_positions(), position);
            }
        }
    }

    /// Writes until the feed ends. Returns false if the sink lost accepted messages and must be
    /// reopened.
    async fn write_all(
        &self,
        sink: &mut dyn Sink,
        batcher: &mut SinkBatcher,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let mut committed =
            CommittedFilter::new(sink, &*self.factory, self.position_comparer.clone());
        self.merge_committed_partitions(sink);
        let mut window = block_stream::BlockWindow::default();
        let mut skipped = 0;
        loop {
            batcher.resize(self.flow.batch_messages());
            let Some(action) = batcher.next(unconfirmed.deadline()).await? else {
                return Ok(true);
            };
            let (mut records, boundary, transactions) = match action {
                DeliveryAction::Write(records, boundary, transactions) => {
                    (records, boundary, transactions)
                }
                DeliveryAction::Lost(_) | DeliveryAction::Flush
                    if unconfirmed.has_pending() && !self.flush(sink, unconfirmed).await? =>
                {
                    return Ok(false);
                }
                DeliveryAction::Lost(lost) => {
                    self.skip_lost(&lost).await?;
                    continue;
                }
                DeliveryAction::Flush => continue,
                DeliveryAction::Block(first) => {
                    self.offer_blocks(sink, *first, batcher, &committed, &mut window)
                        .await?;
                    continue;
                }
            };
            let stop_reason = self.cut_at_stop(&mut records);
            self.tables.screen(&mut records).await?;
            if let Some(stop_reason) = stop_reason {
                // Write everything before the event, then stop, so that an operator can repair the
                // target from that point.
                let boundary = pending_batch::boundary_after(&records);
                let is_written = records.is_empty()
                    || self
                        .deliver(
                            sink,
                            PendingBatch::new(committed.skip(records), boundary),
                            unconfirmed,
                        )
                        .await?;
                if is_written && self.finish(sink, unconfirmed).await? {
                    return Err(stop_reason);
                }
                return Ok(false);
            }
            let total = records.len();
            let records = committed.skip(records);
            skipped += total - records.len();
            if skipped > 0 && !records.is_empty() {
                tracing::info!(
                    workflow = %self.workflow, sink = %self.id, messages = skipped,
                    "skipped messages already committed to the sink"
                );
                skipped = 0;
            }
            if !self
                .deliver(
                    sink,
                    PendingBatch::new(records, boundary).with_transactions(transactions),
                    unconfirmed,
                )
                .await?
            {
                return Ok(false);
            }
        }
    }

    /// Flushes a sink with deferred confirmation. Returns false if the flush failed and accepted
    /// messages may be lost.
    async fn flush(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let started = Instant::now();
        let flushed = sink.flush().await;
        self.count_duplicates(sink, &[]);
        match flushed {
            Ok(()) => {
                unconfirmed.backoff.reset();
                // I3: the cursor advances only after confirmation.
                if let Some(mark) = unconfirmed.take_mark() {
                    self.advance(mark);
                }
                Ok(true)
            }
            Err(error) => {
                self.back_off(&error, "flush", started, &mut unconfirmed.backoff)
                    .await?;
                Ok(false)
            }
        }
    }

    /// Delivers a batch and advances the cursor past it. Returns false if the sink lost previously
    /// accepted messages.
    async fn deliver(
        &self,
        sink: &mut dyn Sink,
        batch: PendingBatch,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let mut stack = self.isolate(batch);
        let mut attempts = BatchRetryState::new(self.backoff());
        let mut is_first_rejection = true;
        while let Some(batch) = stack.pop() {
            let bytes = batch.bytes();
            let end = self.write_batch(sink, batch, &mut attempts, unconfirmed.has_pending());
            match end.await? {
                // I3: every message in the batch is confirmed or fsynced as a dead letter.
                BatchWriteEnd::Done(mark) => {
                    if let Some(position) = mark
                        .position
                        .as_ref()
                        .filter(|candidate| !candidate.is_unpartitioned())
                    {
                        source_position::merge(&mut self.partition_positions(), position);
                    }
                    if let Some(mark) = unconfirmed.record(mark, bytes) {
                        self.advance(mark);
                    }
                    if unconfirmed.is_due() && !self.flush(sink, unconfirmed).await? {
                        return Ok(false);
                    }
                }
                BatchWriteEnd::Lost => return Ok(false),
                BatchWriteEnd::Rejected(batch) => {
                    // One bad message causes many halves to be rejected, so only the first
                    // rejection affects the batch size.
                    if std::mem::take(&mut is_first_rejection) {
                        self.flow.record_rejection(batch.len());
                    }
                    // The whole batch was rejected: bisect it, in order, until the bad message is
                    // isolated.
                    let (first, second) = batch.bisect();
                    stack.push(second);
                    stack.push(first);
                }
                BatchWriteEnd::Split(first, rest) => {
                    stack.push(rest);
                    stack.push(first);
                    continue;
                }
            }
            attempts = BatchRetryState::new(self.backoff());
        }
        Ok(true)
    }

    /// Flushes and closes the sink. Returns false if it lost accepted messages.
    async fn finish(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        while !self.flush(sink, unconfirmed).await? {
            if unconfirmed.has_pending() {
                return Ok(false);
            }
        }
        if let Err(error) = sink.close().await {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, error = %error.report(),
                "sink did not close cleanly; all data had already been flushed"
            );
        }
        Ok(true)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(self.plan.retry.interval(), self.plan.retry.interval_max())
    }

    fn sink_lane(&self) -> SinkLane {
        SinkLane {
            sink: self.index,
            lane: self.lane,
        }
    }

    /// Reports a failure and backs off. A non-retryable failure stops the workflow.
    async fn back_off(
        &self,
        error: &ConnectorError,
        action: &'static str,
        started: Instant,
        backoff: &mut Backoff,
    ) -> Result<(), StopReason> {
        self.count_failure();
        self.is_unreachable.store(true, Ordering::Relaxed);
        let report = error.report();
        self.status.set_lane_failure(
            self.sink_lane(),
            Some(report.clone()),
            Some(error.kind_name()),
        );
        if error.kind().policy() == ErrorPolicy::Stop {
            return Err(StopReason::failed(format!(
                "sink `{}` cannot {action}: {report}",
                self.id
            )));
        }
        if let Some(attempts) = self.retry_log.record(&report) {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, action, kind = error.kind_name(),
                attempts, error = %report, "sink request failed; retrying"
            );
        }
        let wait = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        self.flow.back_off(started, wait).await;
        Ok(())
    }
}
