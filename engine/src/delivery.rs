//! One sink's delivery: batches in log order, retry, bisection, dead letters, and the sink's own cursor.

mod batch_size;
mod breaker;
mod flow;
mod gather;
mod halt;
mod hands;
mod held;
mod lane_key;
mod lanes;
mod letters;
mod opening;
mod order;
mod pace;
mod part;
mod prefix;
mod quarantine;
mod reauthenticating;
mod stops;
mod supply;
mod unconfirmed;
mod writer;

use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError,
    atomic::{AtomicBool, Ordering},
};

use hermod_sdk::{
    ConnectorError, Host, Policy, Position, Sink, SinkContext, SourceFactory, Text, Token,
};
use prometheus::{Histogram, IntCounter};
use tokio::time::Instant;

use crate::{
    backoff::Backoff,
    buffer::Buffer,
    crash_guard::CrashWatch,
    dead_letter::DeadLetters,
    document::{DeliveryPlan, SinkPlan},
    metrics::Metrics,
    pass::Feed,
    progress::Progress,
    redrive::Recovery,
    source_position,
    status::Board,
    stop::Stop,
};
pub use breaker::BreakerState;
pub(crate) use flow::Flow;
pub use flow::SinkFlow;
use gather::{Gather, Step};
pub(crate) use halt::Halt;
use held::Held;
pub(crate) use lane_key::LaneKey;
use lanes::Cursor;
pub(crate) use lanes::{LanePlan, Writer, refusal};
use pace::Pace;
use part::Part;
pub use reauthenticating::OBJECT_SINK_KIND;
use unconfirmed::Unconfirmed;
use writer::{End, Tries};

/// What a delivery needs besides its feed.
pub(crate) struct Setup {
    pub(crate) index: usize,
    pub(crate) plan: SinkPlan,
    pub(crate) context: SinkContext,
    pub(crate) host: Host,
    /// Id of the workflow's source.
    pub(crate) source: Text,
    pub(crate) progress: Arc<Progress>,
    /// Where the messages come from.
    pub(crate) buffer: Buffer,
    pub(crate) dead_letters: Option<DeadLetters>,
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
    /// Compares positions, where the source is re-readable and the level is `delivered`.
    pub(crate) covers: Option<Arc<dyn SourceFactory>>,
    /// Whether the sink goes on where it cannot follow a change of a whole table.
    pub(crate) ignores_table_events: bool,
    /// Most messages that it gets in a second.
    pub(crate) rate_limit: Option<u64>,
    /// When the sink is waited for no longer.
    pub(crate) halt: Halt,
    pub(crate) flow: Arc<Flow>,
    pub(crate) crash_watch: Option<CrashWatch>,
}

/// The task that writes one sink, or one lane of it. Copies share what they know of the sink.
#[derive(Clone)]
pub(crate) struct Delivery {
    index: usize,
    lane: usize,
    cursor: Cursor,
    source: Text,
    workflow: Text,
    id: Text,
    plan: DeliveryPlan,
    context: SinkContext,
    host: Host,
    factory: Arc<dyn hermod_sdk::SinkFactory>,
    progress: Arc<Progress>,
    buffer: Buffer,
    dead_letters: Option<DeadLetters>,
    recovery: Arc<Recovery>,
    /// Whether the sink did not answer when it was last asked.
    is_away: Arc<AtomicBool>,
    board: Board,
    metrics: Metrics,
    writes: IntCounter,
    write_errors: IntCounter,
    skipped: IntCounter,
    errors: IntCounter,
    duration: Histogram,
    covers: Option<Arc<dyn SourceFactory>>,
    ignores_table_events: bool,
    pace: Option<Arc<Pace>>,
    /// The last position of each part that the sink holds, where the source has parts.
    parts: Arc<Mutex<Option<Position>>>,
    halt: Halt,
    flow: Arc<Flow>,
    crash_watch: Option<CrashWatch>,
}

impl Delivery {
    pub(crate) fn new(setup: Setup) -> Self {
        let Setup {
            index,
            plan,
            context,
            host,
            source,
            progress,
            buffer,
            dead_letters,
            recovery,
            board,
            metrics,
            covers,
            ignores_table_events,
            rate_limit,
            halt,
            flow,
            crash_watch,
        } = setup;
        let labels = [&*context.workflow, &*plan.id];
        let stage = [labels[0], &*source, "sink"];
        let pace = rate_limit.map(|limit| {
            let waited = metrics.rate_limit_waits.with_label_values(&labels);
            Arc::new(Pace::new(limit, waited))
        });
        Self {
            index,
            lane: 0,
            cursor: Cursor::Whole,
            writes: metrics.sink_writes.with_label_values(&labels),
            write_errors: metrics.sink_write_errors.with_label_values(&labels),
            skipped: metrics.sink_skipped.with_label_values(&labels),
            errors: metrics.errors.with_label_values(&stage),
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
            recovery,
            is_away: Arc::default(),
            board,
            metrics,
            covers,
            ignores_table_events,
            pace,
            parts: Arc::default(),
            halt,
            flow,
            crash_watch,
        }
    }

    /// Makes the token's position that of all parts: a sink keeps one, and each batch moves only some of them.
    fn complete(&self, token: &mut Token) {
        if let Some(position) = token
            .position
            .as_mut()
            .filter(|position| !position.is_whole())
        {
            let mut all = self.parts().clone();
            source_position::take(&mut all, position);
            *position = all.unwrap_or_else(|| position.clone());
        }
    }

    fn parts(&self) -> MutexGuard<'_, Option<Position>> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a write that failed.
    fn count_failure(&self) {
        self.write_errors.inc();
        self.errors.inc();
    }

    /// Writes until the feed ends, then flushes and closes the sink.
    pub(crate) async fn run(self, feed: Feed) -> Result<(), Stop> {
        let terms = self.factory.terms();
        let shape = (self.factory.spec().partial, terms);
        let mut gather = Gather::new(feed, &self.plan, shape);
        let mut unconfirmed = Unconfirmed::new(terms.confirms_later, self.backoff());
        loop {
            let Some(mut sink) = self.open().await? else {
                return Ok(());
            };
            self.go_on(&mut *sink).await?;
            if self
                .write_all(&mut *sink, &mut gather, &mut unconfirmed)
                .await?
                && self.finish(&mut *sink, &mut unconfirmed).await?
            {
                return Ok(());
            }
            // What it took and never confirmed is given to it again.
            drop(unconfirmed.settle());
            drop(sink.close().await);
            let cursors = self.progress.cursors();
            gather.restart(cursors.get(self.index).copied().unwrap_or_default());
        }
    }

    /// Writes until the feed ends; returns false if the sink lost what it had taken, and must be opened again.
    async fn write_all(
        &self,
        sink: &mut dyn Sink,
        gather: &mut Gather,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<bool, Stop> {
        let mut held = Held::of(sink, &*self.factory, self.covers.clone());
        for position in sink
            .committed()
            .iter()
            .filter_map(|row| row.position.as_ref())
        {
            if !position.is_whole() {
                source_position::take(&mut self.parts(), position);
            }
        }
        let mut skipped = 0;
        loop {
            gather.resize(self.flow.batch_messages());
            let Some(next) = gather.next(unconfirmed.until()).await? else {
                return Ok(true);
            };
            let (records, boundary, together) = match next {
                Step::Write(records, boundary, together) => (records, boundary, together),
                Step::Lost(_) | Step::Flush
                    if unconfirmed.is_some() && !self.flush(sink, unconfirmed).await? =>
                {
                    return Ok(false);
                }
                Step::Lost(hole) => {
                    self.pass_lost(&hole).await?;
                    continue;
                }
                Step::Flush => continue,
            };
            let (records, stop) = self.understood(records);
            if let Some(stop) = stop {
                // What came before it is the last that the target holds: a person mends it from there on.
                let boundary = part::boundary_after(&records);
                let is_written = records.is_empty()
                    || self
                        .deliver(sink, Part::new(held.skip(records), boundary), unconfirmed)
                        .await?;
                if is_written && self.finish(sink, unconfirmed).await? {
                    return Err(stop);
                }
                return Ok(false);
            }
            let offered = records.len();
            let records = held.skip(records);
            skipped += offered - records.len();
            if skipped > 0 && !records.is_empty() {
                tracing::info!(
                    workflow = %self.workflow, sink = %self.id, messages = skipped,
                    "skipped messages that the sink already holds"
                );
                skipped = 0;
            }
            if !self
                .deliver(
                    sink,
                    Part::new(records, boundary).keeping(together),
                    unconfirmed,
                )
                .await?
            {
                return Ok(false);
            }
        }
    }

    /// Makes hold what a sink that confirms later has taken; returns false if it lost that.
    async fn flush(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<bool, Stop> {
        let began = Instant::now();
        match sink.flush().await {
            Ok(()) => {
                unconfirmed.backoff.reset();
                // I3: confirmed, and only then passed.
                if let Some(mark) = unconfirmed.settle() {
                    self.advance(mark);
                }
                Ok(true)
            }
            Err(error) => {
                self.pause(&error, "flush", (began, &mut unconfirmed.backoff))
                    .await?;
                Ok(false)
            }
        }
    }

    /// Delivers a part and moves the cursor behind it; returns false if the sink lost what it had taken before.
    async fn deliver(
        &self,
        sink: &mut dyn Sink,
        part: Part,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<bool, Stop> {
        let mut parts = self.isolate(part);
        let mut tries = Tries::new(self.backoff());
        let mut is_whole = true;
        while let Some(part) = parts.pop() {
            let bytes = part.bytes();
            let end = self.write_part(sink, part, &mut tries, unconfirmed.is_some());
            match end.await? {
                // I3: everything in the part is confirmed, or fsynced as a dead letter.
                End::Done(mark) => {
                    if let Some(position) = mark.position.as_ref().filter(|at| !at.is_whole()) {
                        source_position::take(&mut self.parts(), position);
                    }
                    if let Some(mark) = unconfirmed.take(mark, bytes) {
                        self.advance(mark);
                    }
                    if unconfirmed.is_due() && !self.flush(sink, unconfirmed).await? {
                        return Ok(false);
                    }
                }
                End::Lost => return Ok(false),
                End::Refused(part) => {
                    // One bad message makes the sink refuse many halves; that says nothing more of their size.
                    if std::mem::take(&mut is_whole) {
                        self.flow.refused(part.len());
                    }
                    // Refused as a whole: halves are tried in order until the bad message is alone.
                    let (first, second) = part.halves();
                    parts.push(second);
                    parts.push(first);
                }
                End::Small(first, rest) => {
                    parts.push(rest);
                    parts.push(first);
                    continue;
                }
            }
            tries = Tries::new(self.backoff());
        }
        Ok(true)
    }

    /// Makes everything hold that was written, then lets go of the sink; returns false if it lost what it had taken.
    async fn finish(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut Unconfirmed,
    ) -> Result<bool, Stop> {
        while !self.flush(sink, unconfirmed).await? {
            if unconfirmed.is_some() {
                return Ok(false);
            }
        }
        if let Err(error) = sink.close().await {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, error = %error.report(),
                "sink did not close cleanly; everything was flushed before"
            );
        }
        Ok(true)
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(self.plan.retry.interval(), self.plan.retry.interval_max())
    }

    /// Shows a failure and waits; failures that waiting cannot mend end the workflow.
    async fn pause(
        &self,
        error: &ConnectorError,
        action: &'static str,
        (began, backoff): (Instant, &mut Backoff),
    ) -> Result<(), Stop> {
        self.count_failure();
        self.is_away.store(true, Ordering::Relaxed);
        let report = error.report();
        self.board
            .block_lane((self.index, self.lane), Some(report.clone()));
        if error.kind().policy() == Policy::Stop {
            return Err(Stop::failed(format!(
                "sink `{}` cannot {action}: {report}",
                self.id
            )));
        }
        tracing::warn!(
            workflow = %self.workflow, sink = %self.id, action, kind = error.kind().name(),
            error = %report, "sink does not answer as it should; trying again"
        );
        let wait = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        self.flow.failed(began, wait).await;
        Ok(())
    }
}
