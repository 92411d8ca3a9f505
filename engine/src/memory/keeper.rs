//! Runs a node that remembers, as a sink of its workflow.

mod open;

use std::{
    sync::{Arc, Mutex as Shared, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::{Batch, ConnectorError, ErrorKind, Message, Record, Text, TransformError};
use hermod_wal::{ReadLimit, Seq, StreamId};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};

use super::{Desk, Reader, Resident, Store, Writer, desk::Moment, store::Step};
use crate::{
    buffer::FileBuffer,
    clock,
    dead_letter::{self, DeadLetters, Origin},
    envelope::{self, Form},
    keys,
    log::{DataLog, LogError},
    metrics::Metrics,
    panics::{self, Panic},
    progress::Progress,
    status::Board,
    stop::Stop,
};

/// Kind of the entry that says how far the node has come.
pub(super) const HEAD: u8 = 0;

/// Most that a node remembers (I9); above, it takes nothing until something was closed.
const BYTES_MAX: usize = 1 << 30;

/// Bytes of messages and of changes that are written at once.
const STEP_BYTES: usize = 1 << 20;

/// What a write needs beside its messages and changes.
const MARGIN: usize = 64 << 10;

/// How often a node looks at the time.
const TICK: Duration = Duration::from_millis(250);

/// What a node that remembers has around it.
pub(crate) struct Setup {
    pub(crate) resident: Resident,
    /// Its index among the sinks.
    pub(crate) index: usize,
    pub(crate) workflow: Text,
    /// The workflow's id, or the name of a buffer that was set aside: each has its own.
    pub(crate) scope: Text,
    pub(crate) log: DataLog,
    pub(crate) buffer: Arc<FileBuffer>,
    pub(crate) letters: DeadLetters,
    pub(crate) progress: Arc<Progress>,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
}

/// A node that remembers, in a running workflow.
#[derive(Clone)]
pub(crate) struct Keeper(Arc<Inner>);

struct Inner {
    setup: Setup,
    /// What ids begin with.
    name: Text,
    stream: StreamId,
    /// What it has when it is at work.
    work: Shared<Option<Arc<Mutex<Work>>>>,
    /// Set if its timer task has panicked.
    timer_panic: watch::Sender<Option<Panic>>,
}

/// What a node has at work.
struct Work {
    store: Store,
    /// Messages that wait to be written.
    out: Vec<Message>,
    letters: Vec<dead_letter::Entry>,
    /// Bytes of both.
    waiting: usize,
    /// The buffer, and the next message of it that counts.
    next: (Text, u64),
    /// What is to be written before anything else, if the last attempt has failed.
    unwritten: Option<Unwritten>,
    /// Whether a write was given up before its end was known.
    is_in_doubt: bool,
    opened_ms: i64,
    /// When something has come last.
    heard_ms: i64,
}

/// One atomic write.
struct Unwritten {
    step: Step,
    out: Vec<Message>,
    letters: Vec<dead_letter::Entry>,
}

impl Work {
    /// Returns about how many bytes the next write will have.
    fn weight(&self) -> usize {
        self.waiting + self.store.changed_bytes()
    }
}

impl Keeper {
    pub(crate) fn new(setup: Setup) -> Result<Self, LogError> {
        let name = format!("{}{}", keys::memories(&setup.scope), setup.resident.node);
        let stream = setup.log.log().stream(&name)?;
        Ok(Self(Arc::new(Inner {
            name: format!("{}/{}", setup.scope, setup.resident.node).into(),
            setup,
            stream,
            work: Shared::default(),
            timer_panic: watch::Sender::new(None),
        })))
    }

    /// Returns its index among the sinks.
    pub(crate) fn index(&self) -> usize {
        self.0.setup.index
    }

    /// Returns the stream that holds its state.
    pub(crate) fn stream(&self) -> StreamId {
        self.0.stream
    }

    /// Fails once the step's timer task has panicked (I13).
    pub(crate) async fn supervise_timer(self) -> Result<(), Stop> {
        let mut changes = self.0.timer_panic.subscribe();
        let waited = changes.wait_for(Option::is_some).await;
        let panic = waited.ok().and_then(|panic| *panic);
        let step = format!("step `{}`", self.0.setup.resident.node);
        panic.map_or(Ok(()), |panic| Err(panic.stop(&step)))
    }

    /// Waits until the node has done what it is at, and lets it do nothing more; nothing if it is not at work.
    pub(crate) async fn halt(&self) -> Option<Halted> {
        let work = self.0.work()?;
        Some(Halted {
            work: work.lock_owned().await,
            node: self.0.setup.resident.node.clone(),
        })
    }

    /// Lets out what waits for more messages: the source has none. Returns whether that was all, and nothing goes on later.
    pub(crate) async fn finish(&self) -> Result<bool, ConnectorError> {
        // What it remembers is not read yet.
        let Some(work) = self.0.work() else {
            return Ok(false);
        };
        let mut work = work.lock().await;
        let node = self.0.setup.resident.work.clone();
        self.0.let_out(&mut work, |desk| node.finish(desk)).await?;
        let moment = self.0.moment(&work);
        Ok(!self.0.at_desk(&mut work, moment, |desk| node.holds(desk)))
    }
}

/// A node that does nothing for as long as this lives.
pub(crate) struct Halted {
    work: OwnedMutexGuard<Work>,
    node: Text,
}

impl Halted {
    /// Returns about how much the node remembers.
    pub(crate) fn bytes(&self) -> usize {
        self.work.store.bytes()
    }

    /// Returns what the node remembers, by its id; nothing if some of that is not written yet.
    pub(crate) fn image(&self) -> Option<(Text, Vec<u8>)> {
        let work = &self.work;
        let is_whole = work.unwritten.is_none() && !work.is_in_doubt && work.weight() == 0;
        is_whole.then(|| (self.node.clone(), work.store.image()))
    }
}

fn size(messages: &[Message]) -> usize {
    messages.iter().map(|message| message.size() + 64).sum()
}

/// Returns the buffer that a node counts in, and the next message of it that counts.
fn head_of(store: &Store) -> Option<(Text, u64)> {
    let mut head = Reader::of(store.get(&[HEAD])?);
    let stream = Text::try_from(Bytes::copy_from_slice(head.text())).ok()?;
    Some((stream, head.time() as u64))
}

pub(super) fn head(stream: &Text, next: u64) -> Vec<u8> {
    let head = Writer::default().text(stream.as_bytes()).time(next as i64);
    head.into_bytes()
}

impl Inner {
    fn work(&self) -> Option<Arc<Mutex<Work>>> {
        let work = self.work.lock().unwrap_or_else(PoisonError::into_inner);
        work.clone()
    }

    /// Reads what the node remembers.
    fn load(&self) -> Result<Store, ConnectorError> {
        let log = self.setup.log.log();
        let unreadable = |error: &dyn std::fmt::Display| {
            let node = &self.setup.resident.node;
            let message = format!("what node `{node}` remembers cannot be read: {error}");
            ConnectorError::new(ErrorKind::Corrupt, message)
        };
        let bounds = log.bounds(self.stream);
        let (first, end) = bounds.map_or((0, 0), |bounds| (bounds.first.0, bounds.next.0));
        let mut store = Store::begin(first);
        let mut reader = log.reader(self.stream, Seq(first));
        let limit = ReadLimit {
            records: 1024,
            bytes: 8 << 20,
        };
        let mut next = first;
        while next < end {
            // I6: a node that has lost something does not go on as if it had not.
            let records = reader.read(limit).map_err(|error| unreadable(&error))?;
            for record in records {
                let read = store.read(&record.payload, record.seq.0);
                read.map_err(|error| unreadable(&error))?;
                next = record.seq.0 + 1;
            }
        }
        let head = head_of(&store);
        if head.is_some_and(|(stream, _)| stream != *self.setup.buffer.name()) {
            // Another owner has overtaken the buffer to which it belonged, and counts by itself.
            tracing::warn!(
                workflow = %self.setup.workflow, node = %self.setup.resident.node, entries = store.len(),
                "what the node remembers is of an earlier buffer, and is given up"
            );
            return Ok(Store::begin(end));
        }
        Ok(store)
    }

    fn moment(&self, work: &Work) -> Moment {
        let now_ms = clock::now_ms();
        let Setup {
            progress,
            buffer,
            board,
            index,
            ..
        } = &self.setup;
        let (_, end) = buffer.bounds();
        let is_behind = progress
            .cursors()
            .get(*index)
            .is_none_or(|next| *next < end);
        let is_quiet = !is_behind && board.source().is_none();
        Moment {
            now: now_ms,
            opened: work.opened_ms,
            quiet: is_quiet.then(|| now_ms - work.heard_ms),
        }
    }

    /// Returns how much may be made of one message.
    fn most(&self) -> usize {
        self.setup.log.log().batch_bytes_max() / 2
    }

    /// Has the node do something.
    fn at_desk<T>(
        &self,
        work: &mut Work,
        moment: Moment,
        does: impl FnOnce(&mut Desk<'_>) -> T,
    ) -> T {
        let (resident, out) = (&self.setup.resident, work.out.len());
        let done = does(&mut Desk {
            store: &mut work.store,
            out: &mut work.out,
            node: &resident.node,
            name: &self.name,
            ways: &resident.ways,
            most: self.most(),
            moment,
        });
        work.waiting += size(&work.out[out..]);
        done
    }

    async fn take_in(&self, work: &mut Work, batch: &Batch) -> Result<(), ConnectorError> {
        // What an earlier call has left.
        self.write(work).await?;
        if work.store.bytes() > BYTES_MAX {
            self.make_room(work, batch).await?;
        }
        let stream = &batch.token.stream;
        let known = work.next.clone();
        let next = if known.0 == *stream { known.1 } else { 0 };
        let moment = self.moment(work);
        // What waits before a message leaves it as much room as the first one has.
        let most = self.most();
        let step = STEP_BYTES.min(most / 2);
        let mut room = work.weight() + most;
        let mut records = batch.records.iter().peekable();
        while let Some(record) = records.next() {
            // It counts already: its cursor was not written before the last end.
            if record.seq < next {
                continue;
            }
            self.take_one(work, record, moment, room);
            // Messages of one number count together.
            let is_last = records.peek().is_none_or(|next| next.seq != record.seq);
            if !is_last {
                continue;
            }
            self.at_desk(work, moment, |desk| self.setup.resident.work.settle(desk));
            if work.weight() > step {
                work.next = (stream.clone(), record.seq + 1);
                self.write(work).await?;
            }
            room = work.weight() + most;
        }
        work.heard_ms = moment.now;
        work.next = (stream.clone(), next.max(batch.token.last + 1));
        self.write(work).await?;
        self.pass_time(work).await
    }

    /// Lets time go on to where the next message is: what ends until then makes room.
    async fn make_room(&self, work: &mut Work, batch: &Batch) -> Result<(), ConnectorError> {
        let (node, moment) = (self.setup.resident.work.clone(), self.moment(work));
        if let Some(record) = batch.records.first() {
            self.at_desk(work, moment, |desk| node.hear(&record.message, desk));
        }
        self.pass_time(work).await?;
        if work.store.bytes() <= BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "it remembers {} things, more than fit into {} MiB; it goes on once some are closed. Shorter times or fewer groups need less",
            work.store.len(),
            BYTES_MAX >> 20
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Gives the node a message, if what waits to be written stays within `room`.
    fn take_one(&self, work: &mut Work, record: &Record, moment: Moment, room: usize) {
        let (out, waiting) = (work.out.len(), work.waiting);
        let message = record.message.clone();
        if message.table_event().is_some() {
            if self.setup.resident.work.lets_rows_out() {
                self.at_desk(work, moment, |desk| desk.let_out("", message));
            }
            return;
        }
        work.store.try_out();
        let taken = self.at_desk(work, moment, |desk| {
            let taken = panics::catch(|| self.setup.resident.work.take(message, desk));
            taken.unwrap_or_else(|panic| Err(TransformError::new(format!("the step {panic}"))))
        });
        // What came of one message is written at once, with the rest of its number.
        let taken = taken.and_then(|()| {
            if work.weight() <= room {
                return Ok(());
            }
            let most = self.most() >> 20;
            let reason = format!(
                "it would have more than {most} MiB written at once, the most for one message"
            );
            Err(TransformError::new(reason))
        });
        if taken.is_ok() {
            work.store.keep();
        }
        if let Err(error) = taken {
            work.store.take_back();
            self.setup.progress.exclude(record.seq..record.seq + 1);
            work.out.truncate(out);
            work.waiting = waiting + record.message.size() + 64;
            let node = &self.setup.resident.node;
            tracing::warn!(
                workflow = %self.setup.workflow, %node, message_id = %record.message.id,
                reason = %error.reason, "message became a dead letter"
            );
            work.letters.push(dead_letter::Entry {
                replay_of: self.setup.buffer.replay_of(record.seq),
                message: record.message.clone(),
                origin: Origin::Sink(node.clone()),
                sinks: vec![node.clone()],
                kind: Text::from_static("transform"),
                reason: error.reason,
                attempts: 1,
                time_ms: moment.now,
            });
        }
    }

    async fn pass_time(&self, work: &mut Work) -> Result<(), ConnectorError> {
        let node = self.setup.resident.work.clone();
        self.let_out(work, |desk| node.pass_time(desk)).await
    }

    /// Has the node do something for as long as there is more of it, a write at a time.
    async fn let_out(
        &self,
        work: &mut Work,
        mut does: impl FnMut(&mut Desk<'_>) -> bool,
    ) -> Result<(), ConnectorError> {
        self.write(work).await?;
        loop {
            let moment = self.moment(work);
            let mut goes_on = true;
            while goes_on && work.weight() < STEP_BYTES {
                goes_on = self.at_desk(work, moment, &mut does);
            }
            self.write(work).await?;
            if !goes_on {
                return Ok(());
            }
        }
    }

    /// Writes what was changed, what came out and what became a dead letter, as one.
    async fn write(&self, work: &mut Work) -> Result<(), ConnectorError> {
        if work.is_in_doubt {
            let message = "it is not known whether the last write was made; the workflow must be started again";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        }
        if work.unwritten.is_none() {
            let is_idle =
                !work.store.is_changed() && work.out.is_empty() && work.letters.is_empty();
            if is_idle {
                return Ok(());
            }
            let (stream, next) = &work.next;
            work.store.put(&[HEAD], &head(stream, *next));
            let most = self.setup.log.log().batch_bytes_max();
            let room = most.saturating_sub(work.weight() + MARGIN);
            work.unwritten = Some(Unwritten {
                step: work.store.step(room),
                out: std::mem::take(&mut work.out),
                letters: std::mem::take(&mut work.letters),
            });
            work.waiting = 0;
        }
        let Some(unwritten) = work.unwritten.take() else {
            return Ok(());
        };
        work.is_in_doubt = true;
        let written = self.append(&unwritten, work.store.needed()).await;
        work.is_in_doubt = false;
        match written {
            Ok(seq) => {
                self.count(&unwritten.letters);
                work.store.written(unwritten.step, seq);
                Ok(())
            }
            // I8: it is written once there is room, before anything else.
            Err(error @ LogError::Full(_)) => {
                work.unwritten = Some(unwritten);
                Err(ConnectorError::new(
                    ErrorKind::Unavailable,
                    error.to_string(),
                ))
            }
            Err(error @ LogError::Failed(_)) => {
                work.is_in_doubt = true;
                Err(ConnectorError::new(ErrorKind::Internal, error.to_string()))
            }
        }
    }

    /// Returns the number that the record of what is remembered has got.
    async fn append(&self, unwritten: &Unwritten, needed: u64) -> Result<u64, LogError> {
        let log = self.setup.log.log();
        // Nobody else writes there.
        let seq = log.bounds(self.stream).map_or(0, |bounds| bounds.next.0);
        let buffer = self.setup.buffer.stream_id();
        let put = |batch: &mut hermod_wal::Batch| {
            for message in &unwritten.out {
                batch.append_with(buffer, |out| {
                    envelope::encode(message, None, Form::Whole, out);
                });
            }
            batch.append(self.stream, &unwritten.step.record);
            batch.trim(self.stream, Seq(needed));
        };
        if !unwritten.letters.is_empty() {
            self.setup
                .letters
                .write_with(&unwritten.letters, put)
                .await?;
            return Ok(seq);
        }
        let append = |is_reserved| {
            self.setup.log.append(move || {
                let mut batch = hermod_wal::Batch::new();
                put(&mut batch);
                if is_reserved {
                    batch.reserved();
                }
                batch
            })
        };
        match append(false).await {
            // What the node takes in leaves the log only once this is written.
            Err(LogError::Full(_)) => append(true).await?,
            written => written?,
        }
        Ok(seq)
    }

    fn count(&self, letters: &[dead_letter::Entry]) {
        let Some(last) = letters.last() else { return };
        let Setup {
            board,
            metrics,
            workflow,
            index,
            resident,
            ..
        } = &self.setup;
        let count = letters.len() as u64;
        board.count_errors(*index, count, &last.reason);
        let labels = [&**workflow, &*resident.node];
        metrics
            .dead_letters
            .with_label_values(&labels)
            .inc_by(count);
    }

    async fn tick(&self, work: &Mutex<Work>) {
        let mut is_told = false;
        loop {
            tokio::time::sleep(TICK).await;
            let mut work = work.lock().await;
            let passed = match panics::catch_async(self.pass_time(&mut work)).await {
                Ok(passed) => passed,
                Err(panic) => {
                    // Its state may be half changed, and must not be written.
                    work.is_in_doubt = true;
                    self.timer_panic.send_replace(Some(panic));
                    return;
                }
            };
            let was_told = std::mem::replace(&mut is_told, passed.is_err());
            if let Some(error) = passed.err().filter(|_| !was_told) {
                tracing::warn!(
                    workflow = %self.setup.workflow, node = %self.setup.resident.node,
                    error = error.report(), "what is due is let out later"
                );
            }
        }
    }
}
