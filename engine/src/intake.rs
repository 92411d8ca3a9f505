//! Reads a re-readable source into the buffer, and tells it what is safe.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use hermod_sdk::{
    ConnectorError, Message, Policy, Position, Read, ReadLimit, Source, SourceBatch, SourceContext,
    SourceFactory, SourceReport, TRANSACTION_BYTES_MAX, Text,
};
use hermod_wal::{AppendError, Ticket};
use tokio::{
    sync::{mpsc, watch},
    time::{Interval, MissedTickBehavior},
};
use tokio_util::sync::CancellationToken;

use crate::{
    backoff::Backoff,
    buffer::{Buffer, FileBuffer},
    checkpoint::Checkpoint,
    desk::{Asked, Desk},
    document::Level,
    log::{DataLog, LogError},
    metrics::Metrics,
    oversized::Oversized,
    savepoint::Turn,
    shortage::Shortage,
    source_position,
    stamp::Stamp,
    status::Board,
    stop::Stop,
};

/// Batches that are being written to the log at a time (I9).
const PENDING_MAX: usize = 8;

/// Most messages and bytes that are read at a time.
const READ: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 1 << 20,
};

/// Of so many messages in a row one carries its position, where no sink compares positions: written out, a position
/// takes more than a short message.
const POSITION_EVERY: usize = 64;

/// How often a source is asked what it says of itself.
const LOOK: Duration = Duration::from_secs(1);

/// When a source is asked what it says of itself. One that has never said anything is not: its reads would be interrupted for
/// nothing.
pub(crate) struct Looks {
    every: Interval,
    reports: bool,
}

impl Looks {
    pub(crate) fn new() -> Self {
        let mut every = tokio::time::interval(LOOK);
        every.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            every,
            reports: false,
        }
    }

    /// Waits until it is time.
    async fn next(&mut self) {
        if !self.reports {
            return std::future::pending().await;
        }
        self.every.tick().await;
    }
}

/// The task that reads a source.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Intake {
    pub(crate) factory: Arc<dyn SourceFactory>,
    pub(crate) context: SourceContext,
    pub(crate) level: Level,
    /// Whether a sink keeps positions in its own transactions: it needs that of every message.
    pub(crate) marks_each: bool,
    pub(crate) buffer: Buffer,
    pub(crate) log: Option<DataLog>,
    /// Register of the position, written with the data (file buffer).
    pub(crate) position_key: String,
    /// Where to go on after a reopening: behind what the buffer has.
    pub(crate) position: Option<Position>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) safe: watch::Receiver<Option<Position>>,
    /// What people ask of the source.
    pub(crate) asked: mpsc::Receiver<Asked>,
    /// Where it shows what it says of itself.
    pub(crate) desk: Arc<Desk>,
    /// Takes what the log cannot hold.
    pub(crate) oversized: Oversized,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
    pub(crate) stamp: Stamp,
    pub(crate) stop: CancellationToken,
    /// Whether a sink compares the position of each message with what it holds already.
    pub(crate) compared: bool,
    /// When the source is asked what it says of itself.
    pub(crate) looks: Looks,
    /// Whether messages up to the next one with a position belong together.
    pub(crate) transactions: bool,
    /// Whether the buffer may end in the middle of a transaction.
    pub(crate) is_in_transaction: bool,
    /// Where the source is with what is in the buffer.
    pub(crate) turn: Arc<Turn>,
}

/// Why reading ended, with the source still open for its last acknowledgement.
#[derive(Default)]
pub(crate) struct Ended {
    /// Whether the source came to its end by itself.
    pub(crate) complete: bool,
    source: Option<Box<dyn Source>>,
    acknowledged: Option<Position>,
}

/// Batches on their way to the disk, in order.
type Pending = VecDeque<OnItsWay>;

/// A batch on its way to the disk.
struct OnItsWay {
    ticket: Ticket,
    position: Position,
    /// Where it has no messages: the number that the next message would get.
    alone: Option<u64>,
}

/// What became of a batch for the log.
enum Appended {
    Ticket(Ticket),
    /// It has so many bytes, and the log holds so many.
    TooLarge((usize, usize)),
    /// Reading was stopped while it waited for room.
    Stopped,
}

enum Event {
    Stop,
    Durable(Result<(), LogError>),
    Safe,
    Asked(Asked),
    Look,
    Read(Result<Read, ConnectorError>),
}

impl Intake {
    /// Reads until the source ends or reading is stopped.
    pub(crate) async fn run(mut self) -> Result<Ended, Stop> {
        let ended = self.read_to_end().await;
        // A figure that nobody renews would be shown for ever.
        for gauge in self.desk.report().gauges {
            let labels = [&*self.context.workflow, &*self.context.source, &*gauge.name];
            // It is gone if another run has removed it.
            drop(self.metrics.source_gauges.remove_label_values(&labels));
        }
        ended
    }

    async fn read_to_end(&mut self) -> Result<Ended, Stop> {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));
        let mut ended = Ended::default();
        loop {
            let Some(mut source) = self.open(&mut backoff).await? else {
                return Ok(ended);
            };
            match self.read_on(&mut *source, &mut ended, &mut backoff).await? {
                Some(complete) => {
                    ended.complete = complete;
                    ended.source = Some(source);
                    return Ok(ended);
                }
                // Reopened behind what the buffer has; what was not acknowledged comes again.
                None => drop(source.close().await),
            }
        }
    }

    async fn open(&mut self, backoff: &mut Backoff) -> Result<Option<Box<dyn Source>>, Stop> {
        loop {
            let opening = self
                .factory
                .open(self.position.clone(), self.context.clone());
            let opened = tokio::select! {
                () = self.stop.cancelled() => return Ok(None),
                opened = opening => opened,
            };
            match opened {
                Ok(mut source) => {
                    source.mark_each(self.marks_each);
                    self.board.block_source(None);
                    self.board.explain(None);
                    return Ok(Some(source));
                }
                Err(error) => self.pause(&error, "open", backoff).await?,
            }
        }
    }

    /// Returns whether the source ended by itself, or `None` if it must be opened again.
    async fn read_on(
        &mut self,
        source: &mut dyn Source,
        ended: &mut Ended,
        backoff: &mut Backoff,
    ) -> Result<Option<bool>, Stop> {
        let mut pending = Pending::new();
        self.show(source);
        loop {
            match self.next_event(source, &mut pending).await {
                Event::Stop => {
                    self.settle(source, &mut pending, ended).await?;
                    return Ok(Some(false));
                }
                Event::Durable(Ok(())) => self.durable(source, pending.pop_front(), ended).await,
                Event::Durable(Err(error)) => {
                    self.after_failed_write(&error)?;
                    return Ok(None);
                }
                Event::Safe => {
                    self.acknowledge_safe(source, ended).await;
                }
                Event::Asked(Asked { command, answer }) => {
                    // Who asked may have gone away.
                    drop(answer.send(source.command(command).await));
                    self.show(source);
                }
                Event::Look => self.show(source),
                Event::Read(Ok(Read::Batch(batch))) => {
                    backoff.reset();
                    if !self.take_in(source, batch, &mut pending, ended).await? {
                        self.settle(source, &mut pending, ended).await?;
                        return Ok(Some(false));
                    }
                }
                Event::Read(Ok(Read::End)) => {
                    self.settle(source, &mut pending, ended).await?;
                    return Ok(Some(true));
                }
                Event::Read(Err(error)) => {
                    self.settle(source, &mut pending, ended).await?;
                    self.pause(&error, "read", backoff).await?;
                    return Ok(None);
                }
            }
        }
    }

    async fn next_event(&mut self, source: &mut dyn Source, pending: &mut Pending) -> Event {
        let room = pending.len() < PENDING_MAX;
        let told = self.is_told();
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Event::Stop,
            result = first_durable(pending), if !pending.is_empty() => Event::Durable(result),
            changed = self.safe.changed(), if told => match changed {
                Ok(()) => Event::Safe,
                Err(_) => Event::Stop,
            },
            Some(asked) = self.asked.recv() => Event::Asked(asked),
            () = self.looks.next() => Event::Look,
            // Reading is cancel-safe by contract.
            read = source.read(READ), if room => Event::Read(read),
        }
    }

    /// Shows what the source says of itself.
    fn show(&mut self, source: &dyn Source) {
        let mut report = source.report();
        if report.warning.is_none() {
            report.warning.clone_from(&self.oversized.latest);
        }
        self.looks.reports |= report != SourceReport::default();
        for gauge in &report.gauges {
            let labels = [&*self.context.workflow, &*self.context.source, &*gauge.name];
            let value = self.metrics.source_gauges.with_label_values(&labels);
            value.set(gauge.value);
        }
        self.desk.show(report);
    }

    /// Whether the source hears from the checkpoint what is safe, not from the log alone.
    fn is_told(&self) -> bool {
        self.level == Level::Delivered || self.checkpoint.is_replicated()
    }

    /// Puts a batch into the buffer; returns false if reading was stopped meanwhile.
    ///
    /// While there is no room the source still hears what is safe: a server that hears nothing ends its connection.
    async fn take_in(
        &mut self,
        source: &mut dyn Source,
        batch: SourceBatch,
        pending: &mut Pending,
        ended: &mut Ended,
    ) -> Result<bool, Stop> {
        self.turn.begin().await;
        let SourceBatch {
            mut messages,
            position,
        } = batch;
        let position = source_position::behind_read(&messages, position);
        // What a read has cut off goes on in the next one.
        if let Some(last) = messages.last_mut().filter(|_| !self.transactions) {
            last.position.get_or_insert_with(|| position.clone());
        }
        self.stamp.apply(&mut messages);
        match self.buffer.clone() {
            Buffer::Ring(ring) if messages.is_empty() => {
                self.checkpoint.follow(ring.bounds().1, &position);
            }
            Buffer::Ring(ring) => {
                let (stop, told) = (self.stop.clone(), self.is_told());
                let push = ring.push(messages, None);
                tokio::pin!(push);
                loop {
                    tokio::select! {
                        biased;
                        () = stop.cancelled() => return Ok(false),
                        _next = &mut push => break,
                        Ok(()) = self.safe.changed(), if told => {
                            self.acknowledge_safe(source, ended).await;
                        }
                        () = self.looks.next() => self.show(source),
                    }
                }
            }
            Buffer::File(file) => {
                if !self.compared && !self.transactions {
                    thin_out(&mut messages);
                }
                let appended = self.append(&file, &messages, &position, (source, ended));
                let Some((ticket, is_alone)) = appended.await? else {
                    return Ok(false);
                };
                pending.push_back(OnItsWay {
                    ticket,
                    position: position.clone(),
                    alone: is_alone.then(|| file.bounds().1),
                });
            }
        }
        source_position::take(&mut self.position, &position);
        Ok(true)
    }

    /// Tells the source what is safe as the checkpoint last said.
    async fn acknowledge_safe(&mut self, source: &mut dyn Source, ended: &mut Ended) {
        let position = self.safe.borrow_and_update().clone();
        if let Some(position) = position {
            self.acknowledge(source, position, ended).await;
        }
    }

    /// Appends messages with the position behind them; waits while the log is full (I8). What the log cannot hold becomes a
    /// dead letter. Returns whether the position stands in the log's last batch alone.
    async fn append(
        &mut self,
        file: &FileBuffer,
        messages: &[Message],
        position: &Position,
        (source, ended): (&mut dyn Source, &mut Ended),
    ) -> Result<Option<(Ticket, bool)>, Stop> {
        let refused = match self
            .append_all(file, messages, Some(position), (source, ended))
            .await?
        {
            Appended::Ticket(ticket) => return Ok(Some((ticket, messages.is_empty()))),
            Appended::Stopped => return Ok(None),
            Appended::TooLarge(refused) => refused,
        };
        if messages.is_empty() {
            let (bytes, max) = refused;
            let reason = format!(
                "the source's position takes {bytes} bytes, and the log holds {max} at most"
            );
            return Err(Stop::failed(reason));
        }
        // One by one, each durable before the next: the position stands behind all of them.
        for message in messages {
            let alone = std::slice::from_ref(message);
            match self.append_all(file, alone, None, (source, ended)).await? {
                Appended::Ticket(ticket) => {
                    let written = ticket.await.map_err(LogError::from);
                    written.map_err(|error| Stop::failed(error.to_string()))?;
                }
                Appended::Stopped => return Ok(None),
                Appended::TooLarge(refused) => self.oversized.set_aside(message, refused).await?,
            }
        }
        self.show(source);
        let behind = self.append_all(file, &[], Some(position), (source, ended));
        match behind.await? {
            Appended::Ticket(ticket) => Ok(Some((ticket, true))),
            Appended::Stopped => Ok(None),
            Appended::TooLarge(_) => Err(Stop::failed(
                "the source's position is too large for the log",
            )),
        }
    }

    /// Appends messages, with the position behind them if there is one, as one batch; waits while the log is full (I8).
    async fn append_all(
        &mut self,
        file: &FileBuffer,
        messages: &[Message],
        position: Option<&Position>,
        (source, ended): (&mut dyn Source, &mut Ended),
    ) -> Result<Appended, Stop> {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
        let mut explained = false;
        loop {
            let behind = position.map(|position| (&*self.position_key, position));
            let mut enqueued = file.enqueue(messages, behind, false).await;
            if matches!(
                enqueued,
                Err(LogError::Full(AppendError::StreamFull { .. }))
            ) && self.sinks_await_rest(file)
            {
                enqueued = file.enqueue(messages, behind, true).await;
            }
            match enqueued {
                Ok((ticket, _)) => {
                    if let Some(last) = messages.last() {
                        self.is_in_transaction = self.transactions && last.position.is_none();
                    }
                    if explained {
                        self.board.explain(None);
                    }
                    return Ok(Appended::Ticket(ticket));
                }
                Err(LogError::Failed(AppendError::TooLarge { bytes, max })) => {
                    return Ok(Appended::TooLarge((bytes, max)));
                }
                Err(LogError::Full(error)) => {
                    tracing::warn!(
                        workflow = %self.context.workflow, %error,
                        "no room in the data log; the source waits"
                    );
                    let shortage = Shortage::of(&error, file.log());
                    self.board
                        .explain(Some(format!("the source waits: {shortage}")));
                    explained = true;
                    let wait = tokio::time::sleep(backoff.next_delay());
                    tokio::pin!(wait);
                    let (stop, told) = (self.stop.clone(), self.is_told());
                    loop {
                        tokio::select! {
                            biased;
                            () = stop.cancelled() => return Ok(Appended::Stopped),
                            () = &mut wait => break,
                            Ok(()) = self.safe.changed(), if told => {
                                self.acknowledge_safe(source, ended).await;
                            }
                            () = self.looks.next() => self.show(source),
                        }
                    }
                }
                Err(error @ LogError::Failed(_)) => return Err(Stop::failed(error.to_string())),
            }
        }
    }

    /// Whether sinks may be waiting for the rest of a transaction. The quota must let it in, or neither side could move.
    fn sinks_await_rest(&self, file: &FileBuffer) -> bool {
        let buffered = file.log().stream_bytes(file.stream_id()).unwrap_or(0);
        self.is_in_transaction && buffered < 2 * TRANSACTION_BYTES_MAX as u64
    }

    /// Waits for what is on its way to the disk.
    async fn settle(
        &mut self,
        source: &mut dyn Source,
        pending: &mut Pending,
        ended: &mut Ended,
    ) -> Result<(), Stop> {
        while !pending.is_empty() {
            if let Err(error) = first_durable(pending).await {
                return self.after_failed_write(&error);
            }
            self.durable(source, pending.pop_front(), ended).await;
        }
        self.turn.settle(self.position.as_ref());
        Ok(())
    }

    /// I1: at level `durable` the group's sync is what safe means, here and, with a store, for the next owner.
    async fn durable(&self, source: &mut dyn Source, written: Option<OnItsWay>, ended: &mut Ended) {
        if let Some(OnItsWay {
            position,
            alone: Some(next),
            ..
        }) = &written
        {
            self.checkpoint.follow(*next, position);
        }
        let position = written.map(|written| written.position);
        if let Some(position) = &position {
            self.turn.end(position);
        }
        match (self.level, position) {
            (Level::Durable, Some(position)) if self.checkpoint.is_replicated() => {
                self.checkpoint.hold(Some(&position));
            }
            (Level::Durable, Some(position)) => self.acknowledge(source, position, ended).await,
            _ => {}
        }
    }

    /// I7: after a failed group nothing of it was acknowledged; the source is read again from the
    /// position that the log holds.
    fn after_failed_write(&mut self, error: &LogError) -> Result<(), Stop> {
        tracing::error!(workflow = %self.context.workflow, %error, "a batch was not written");
        let Some(log) = &self.log else {
            return Ok(());
        };
        self.position = source_position::read(log.log(), &self.position_key)
            .map_err(|error| Stop::failed(error.to_string()))?;
        self.turn.settle(self.position.as_ref());
        Ok(())
    }

    async fn acknowledge(&self, source: &mut dyn Source, position: Position, ended: &mut Ended) {
        match source.acknowledge(&position).await {
            Ok(()) => ended.acknowledged = Some(position),
            // The next acknowledgement covers this one.
            Err(error) => tracing::warn!(
                workflow = %self.context.workflow, error = %error.report(),
                "source did not take an acknowledgement"
            ),
        }
    }

    async fn pause(
        &self,
        error: &ConnectorError,
        action: &'static str,
        backoff: &mut Backoff,
    ) -> Result<(), Stop> {
        let labels = [&*self.context.workflow, &*self.context.source, "read"];
        self.metrics.errors.with_label_values(&labels).inc();
        let report = error.report();
        self.board.block_source(Some(report.clone()));
        if error.kind().policy() != Policy::Pause {
            let source: &Text = &self.context.source;
            return Err(Stop::failed(format!(
                "source `{source}` cannot {action}: {report}"
            )));
        }
        tracing::warn!(
            workflow = %self.context.workflow, source = %self.context.source, action,
            error = %report, "source does not answer as it should; trying again"
        );
        self.board.explain(Some(format!("source: {report}")));
        let delay = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        tokio::select! {
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(delay) => {}
        }
        Ok(())
    }
}

impl Ended {
    /// Tells the source the last safe position and closes it: the end of the drain.
    pub(crate) async fn finish(self, safe: Option<Position>, workflow: &Text) {
        let Some(mut source) = self.source else {
            return;
        };
        if let Some(position) = safe.filter(|safe| self.acknowledged.as_ref() != Some(safe))
            && let Err(error) = source.acknowledge(&position).await
        {
            tracing::warn!(
                %workflow, error = %error.report(),
                "source did not take the last acknowledgement; some messages will come again"
            );
        }
        if let Err(error) = source.close().await {
            tracing::warn!(%workflow, error = %error.report(), "source did not close cleanly");
        }
    }
}

async fn first_durable(pending: &mut Pending) -> Result<(), LogError> {
    match pending.front_mut() {
        Some(written) => (&mut written.ticket)
            .await
            .map(drop)
            .map_err(LogError::from),
        None => Ok(()),
    }
}

/// Takes positions out that are not needed: the last of a batch is, and some between, so that the source hears of what
/// is safe before all of a large batch is.
fn thin_out(messages: &mut [Message]) {
    let Some((_, others)) = messages.split_last_mut() else {
        return;
    };
    if others.len() < POSITION_EVERY {
        return;
    }
    for (at, message) in others.iter_mut().enumerate() {
        let is_whole = message.position.as_ref().is_none_or(Position::is_whole);
        // The last one of each part is needed, and another part's does not stand for it.
        if is_whole && !(at + 1).is_multiple_of(POSITION_EVERY) {
            message.position = None;
        }
    }
}
