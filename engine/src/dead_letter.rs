//! Messages that could not be delivered: durable records that people list, read, replay and discard.
//!
//! A workflow's dead letters are a stream of the data log, so that "not delivered" is written with the
//! same care as the message itself (I3). What became of each is a mark of two bits in a register that
//! holds 8,192 of them; a prefix in which nothing is open any more is trimmed.

mod document;
mod error;
mod lines;
mod marks;
mod place;
mod queued;
mod record;
mod replay;
mod shelf;
mod storing;

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use hermod_sdk::{Message, Text};
use hermod_wal::{Batch, Log, ReadLimit, Seq, StreamId, Visibility};
use serde::Serialize;

use crate::{
    envelope::ReplayOf,
    keys,
    log::{DataLog, LogError},
    wire::WireError,
};
pub(crate) use document::{Document, Named, Standing, prefix};
pub use error::DeadLetterError;
pub(crate) use lines::{Lines, WAITS};
pub(crate) use place::{Place, have_sinks};
pub(crate) use record::Entry;
pub(crate) use shelf::Shelf;
pub(crate) use storing::store_dead_letters;

/// Kind of a failure at the beginning of the graph: the message is as it came, before it was decoded.
pub(crate) const UNDECODED: &str = "decode";

/// Kind of a message with which nothing is wrong, and of which a person is to say whether it goes on.
pub(crate) const APPROVAL: &str = "approval";

/// Kind of a message that has crashed the process repeatedly. If it did so in the graph, it is as it came.
pub(crate) const QUARANTINED: &str = "quarantined";

/// The same for a replayed dead letter, which has been decoded already.
pub(crate) const QUARANTINED_REPLAY: &str = "quarantined_replay";

/// Where a message failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case", tag = "at", content = "id")]
pub enum Origin {
    /// A sink refused it; the message is as the sink had it.
    Sink(Text),
    /// A node of the graph failed on it; the message is as it entered the graph.
    Node(Text),
    /// The data log is damaged at this place; the letter stands for messages that cannot be read (I6).
    Log(Text),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sink(id) => write!(f, "sink {id}"),
            Self::Node(id) => write!(f, "node {id}"),
            Self::Log(place) => write!(f, "data log {place}"),
        }
    }
}

/// What became of a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Fate {
    /// Nobody has decided yet.
    Open,
    /// It was put back into the workflow as a new message.
    Replayed,
    /// A person dropped it.
    Discarded,
}

/// A dead letter as people see it.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadLetter {
    /// Its number in the workflow's dead letters.
    pub seq: u64,
    /// The message.
    pub message: Message,
    /// Why it could not be delivered, as the other side says it.
    pub reason: String,
    /// Where it failed.
    pub origin: Origin,
    /// Sinks that did not get it.
    pub sinks: Vec<Text>,
    /// Kind of the failure, as [`hermod_sdk::ErrorKind::name`] spells it, `transform`, `decode` where the message is as it
    /// came, or `quarantined` if it has crashed the process repeatedly.
    pub kind: Text,
    /// How often it was tried.
    pub attempts: u32,
    /// When it became a dead letter, in milliseconds since 1970.
    pub time_ms: i64,
    /// What became of it.
    pub state: Fate,
    /// What it was before it was replayed and failed again.
    pub replay_of: Option<ReplayOf>,
}

impl DeadLetter {
    /// Whether it stands for messages that damage took, or for one that the log could not hold: there is nothing to replay.
    pub fn is_lost(&self) -> bool {
        matches!(self.origin, Origin::Log(_))
    }

    /// Whether a text stands in the id, the key or the payload of its message.
    pub fn holds(&self, text: &str) -> bool {
        let message = &self.message;
        let key = message.key.as_deref().unwrap_or_default();
        let payload = message.payload.bytes();
        let finder = memchr::memmem::Finder::new(text);
        let mut parts = [message.id.as_bytes(), key, &payload].into_iter();
        parts.any(|part| finder.find(part).is_some())
    }
}

/// The dead letters of one workflow; also usable while the workflow does not run.
#[derive(Clone)]
pub struct DeadLetters {
    log: DataLog,
    workflow: Text,
    stream: StreamId,
    // Marks are read, changed and written: one change at a time.
    changes: Arc<tokio::sync::Mutex<()>>,
    lines: Arc<Lines>,
    /// Numbers of letters that were closed, where a sink is told of them.
    closings: Arc<OnceLock<StreamId>>,
    elsewhere: bool,
}

impl DeadLetters {
    /// Opens the dead letters of a workflow that has some in the log.
    pub fn open(log: &Log, workflow: &str) -> Option<Self> {
        let stream = log.find_stream(&keys::dead_letter_stream(workflow))?;
        Some(Self::on(DataLog::new(log.clone()), workflow.into(), stream))
    }

    /// Returns the ids of all workflows that have dead letters in the log.
    pub fn workflows(log: &Log) -> Vec<String> {
        let prefix = keys::dead_letter_stream("");
        let names = log.streams().into_iter().map(|stream| stream.name);
        let mut ids: Vec<_> = names
            .filter_map(|name| name.strip_prefix(&prefix).map(str::to_owned))
            .collect();
        ids.sort();
        ids
    }

    /// Opens the dead letters of a workflow, making the stream if needed.
    pub(crate) fn create(log: &DataLog, workflow: &Text) -> Result<Self, LogError> {
        let stream = log.log().stream(&keys::dead_letter_stream(workflow))?;
        Ok(Self::on(log.clone(), workflow.clone(), stream))
    }

    fn on(log: DataLog, workflow: Text, stream: StreamId) -> Self {
        let closings = log.log().find_stream(&keys::closings(&workflow));
        Self {
            closings: Arc::new(closings.map_or_else(OnceLock::new, OnceLock::from)),
            log,
            workflow,
            stream,
            changes: Arc::default(),
            lines: Arc::default(),
            elsewhere: false,
        }
    }

    /// Says that the workflow is another node's: what is put back goes into a buffer of its own, which is set aside and
    /// has to be drained here ([`Engine::drain_stranded`](crate::Engine::drain_stranded)).
    #[must_use]
    pub fn elsewhere(self) -> Self {
        Self {
            elsewhere: true,
            ..self
        }
    }

    pub(crate) fn stream(&self) -> StreamId {
        self.stream
    }

    /// Returns who waits behind whom.
    pub(crate) fn lines(&self) -> &Lines {
        &self.lines
    }

    /// Keeps others from changing what became of dead letters until the guard is dropped.
    pub(crate) async fn changing(&self) -> tokio::sync::OwnedMutexGuard<()> {
        self.changes.clone().lock_owned().await
    }

    /// Returns the first number that is kept and the number that the next dead letter will get.
    pub fn bounds(&self) -> (u64, u64) {
        let bounds = self.log.log().bounds(self.stream);
        bounds.map_or((0, 0), |bounds| (bounds.first.0, bounds.durable.0))
    }

    /// Returns how many are open.
    pub fn count(&self) -> u64 {
        self.count_between(0, u64::MAX)
    }

    /// Returns how many are open from one number to before another.
    pub fn count_between(&self, from: u64, until: u64) -> u64 {
        let (first, next) = self.bounds();
        marks::count_open(
            self.log.log(),
            &self.workflow,
            first.max(from),
            next.min(until),
        )
    }

    /// Returns up to `limit` dead letters from number `from` on, closed ones included.
    ///
    /// # Errors
    /// [`DeadLetterError::Damaged`] names a record that cannot be read; go on behind it.
    pub fn list(&self, from: u64, limit: usize) -> Result<Vec<DeadLetter>, DeadLetterError> {
        self.read(from, limit, record::decode)
    }

    /// Like [`list`](Self::list), but each message is empty: for those who ask only where and why many have failed.
    ///
    /// # Errors
    /// [`DeadLetterError::Damaged`] names a record that cannot be read; go on behind it.
    pub fn list_failures(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        self.read(from, limit, record::decode_failure)
    }

    fn read(
        &self,
        from: u64,
        limit: usize,
        decode: fn(&Bytes) -> Result<Entry, WireError>,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        let from = from.max(self.bounds().0);
        let limit = ReadLimit {
            records: limit,
            bytes: 8 << 20,
        };
        let records = self
            .log
            .log()
            .read(self.stream, Seq(from), limit, Visibility::Durable);
        let records = records.map_err(|error| damaged(from, &error))?;
        let mut letters = Vec::with_capacity(records.len());
        let mut fates = marks::Fates::of(self.log.log(), &self.workflow);
        for found in records {
            let seq = found.seq.0;
            let entry = decode(&found.payload).map_err(|error| damaged(seq, &error))?;
            letters.push(entry.into_letter(seq, fates.fate(seq)));
        }
        Ok(letters)
    }

    /// Returns one dead letter.
    pub fn get(&self, seq: u64) -> Result<DeadLetter, DeadLetterError> {
        let (first, next) = self.bounds();
        let missing = DeadLetterError::Missing { seq, first, next };
        if seq < first || seq >= next {
            return Err(missing);
        }
        self.list(seq, 1)?.pop().ok_or(missing)
    }

    /// Returns the open ones among `seqs`, refusing the whole request if one is missing or closed.
    pub(crate) fn open_ones(&self, seqs: &[u64]) -> Result<Vec<DeadLetter>, DeadLetterError> {
        seqs.iter()
            .map(|seq| {
                let letter = self.get(*seq)?;
                match letter.state {
                    Fate::Open => Ok(letter),
                    _ => Err(DeadLetterError::Closed { seq: *seq }),
                }
            })
            .collect()
    }

    /// Drops dead letters for good; returns how many.
    pub async fn discard(&self, seqs: &[u64]) -> Result<u64, DeadLetterError> {
        let _changing = self.changing().await;
        let letters = self.open_ones(seqs)?;
        self.mark(&letters, Fate::Discarded).await?;
        self.lines.closed(&letters);
        Ok(letters.len() as u64)
    }

    /// Records what became of dead letters.
    pub(crate) async fn mark(&self, letters: &[DeadLetter], fate: Fate) -> Result<(), LogError> {
        self.log
            .append(|| {
                let mut batch = Batch::new();
                self.put_marks(letters, fate, &mut batch);
                batch
            })
            .await
    }

    fn put_marks(&self, letters: &[DeadLetter], fate: Fate, batch: &mut Batch) {
        let (first, next) = self.bounds();
        let seqs: Vec<u64> = letters.iter().map(|letter| letter.seq).collect();
        self.put_closed(&seqs, batch);
        let kept = marks::put(
            self.log.log(),
            &self.workflow,
            &seqs,
            fate,
            (first, next),
            batch,
        );
        if kept > first {
            batch.trim(self.stream, Seq(kept));
        }
        batch.reserved();
    }

    /// Writes dead letters and waits until they are on disk.
    ///
    /// # Durability
    /// When it returns, a cursor may pass the messages (I3).
    pub(crate) async fn write(&self, entries: &[Entry]) -> Result<(), LogError> {
        self.write_with(entries, |_| {}).await
    }

    /// Writes dead letters and more as one.
    pub(crate) async fn write_with(
        &self,
        entries: &[Entry],
        more: impl Fn(&mut Batch),
    ) -> Result<(), LogError> {
        let enqueued = self.log.enqueue(|| {
            let mut batch = Batch::new();
            for entry in entries {
                batch.append_with(self.stream, |out| record::encode(entry, out));
            }
            more(&mut batch);
            // I8: dead letters may use the room that is kept for them.
            batch.reserved();
            batch
        });
        let ticket = enqueued.await?;
        let first = ticket.first(self.stream).map_or(0, |first| first.0);
        ticket.await?;
        self.lines.opened(first, entries);
        Ok(())
    }
}

/// About how many bytes of dead letters are written at once: one body can make more of them than a batch of the log holds.
const RUN_BYTES: usize = 256 << 10;

/// Returns how many of these are written at once, at least one.
pub(crate) fn run_of(entries: &[Entry]) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&Entry| {
        let is_first = bytes == 0;
        bytes += entry.message.size();
        is_first || bytes <= RUN_BYTES
    };
    entries.iter().take_while(fits).count()
}

fn damaged(seq: u64, error: &dyn std::fmt::Display) -> DeadLetterError {
    DeadLetterError::Damaged {
        seq,
        reason: error.to_string(),
    }
}
