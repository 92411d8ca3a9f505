//! Makes a queue's changes durable, and then sends the answers that report them (I1).
//!
//! Most commits append one record to the journal. Many of those can be in flight, and share the log's
//! group commits. The others are *exclusive*, which means that they run one at a time:
//!
//! - What only a checkpoint stores, such as the progress of parked keys, is written together with one.
//! - Once the journal has grown, the whole state replaces it, if there is space for that.
//! - After a write has failed, the next one repeats its records.
//! - While a node of an earlier release may take over, the attempts stay in a register.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use hermod_sdk::fingerprint;
use hermod_wal::{AppendError, Batch, Seq};
use tokio::{task::JoinSet, time::Instant};

use super::{super::task_died, attempts::AttemptTable};
use crate::{
    buffer::{
        WorkflowBuffer,
        attempts::JournalStream,
        checkpoint::{Checkpointer, write_failure},
    },
    delivery::{
        SinkDelivery,
        keyed::{KeyedSetup, window::DeliveryWindow},
        queue_calls::{QueueReply, QueueResponse, ReceivedMessage},
    },
    primitives::{
        gates::{FormatGates, GatedFormat},
        stop::StopReason,
    },
    storage::{
        attempts::JournalEntry,
        keys,
        log::{DataLog, LogError},
        receipts::{self, RECEIVED_MAX},
        settled::SettledChange,
    },
};

/// The size at which a record ends, unless the log's segments are small.
const RECORD_BYTES: usize = 1 << 20;

/// Further changes wait for the next commit (I9).
const COMMITS_MAX: usize = 64;

/// How long to wait after a write that has failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An attempt takes about this much in the journal.
const ATTEMPT_BYTES: usize = 50;

type Answers = Vec<(QueueReply, QueueResponse)>;
type Records = Arc<[Vec<u8>]>;

pub(super) struct QueueJournal {
    writer: JournalWriter,
    gates: FormatGates,
    stream: Option<JournalStream>,
    /// Whether the stream has had the whole state, so that changes can follow.
    is_complete: bool,
    compaction_bytes: usize,
    /// How much more may be appended before the whole state is. It is 0 if that is due.
    bytes_left: usize,
    /// The stream's next position, as of the commits in flight.
    next: Seq,
    /// The records of the commits that have failed, by the commits' numbers.
    unwritten: BTreeMap<u64, Records>,
    commit_count: u64,
    /// The answers that wait for the next commit.
    answers: Answers,
    needs_checkpoint: bool,
    /// How many records were parked at the last commit.
    parked_records: u64,
    commits: JoinSet<CommitOutcome>,
    is_exclusive: bool,
    retry_at: Option<Instant>,
    /// How many commits have found no space, since the journal was last complete.
    refusals: u64,
}

#[derive(Clone)]
struct JournalWriter {
    delivery: Arc<SinkDelivery>,
    log: DataLog,
    checkpoint: Arc<Checkpointer>,
}

struct CommitOutcome {
    number: u64,
    records: Records,
    result: Result<(), StopReason>,
    /// The messages of which no consumer has heard.
    unseen: Vec<ReceivedMessage>,
}

impl QueueJournal {
    pub(super) fn new(
        delivery: &Arc<SinkDelivery>,
        setup: &KeyedSetup,
    ) -> Result<Self, StopReason> {
        let WorkflowBuffer::File(file) = &delivery.buffer else {
            return Err(StopReason::failed("a queue needs a buffer on disk"));
        };

        let writer = JournalWriter {
            log: DataLog::new(file.log().clone()),
            checkpoint: setup.checkpoint.clone(),
            delivery: delivery.clone(),
        };
        let stream = setup.attempts.journal;
        let stored_bytes = stream.and_then(|journal| file.log().stream_bytes(journal.stream));
        let compaction_bytes = setup.limits.journal_bytes;
        let usual_bytes = compaction_bytes.max(3 * ATTEMPT_BYTES * setup.attempts.states.len());

        Ok(Self {
            gates: setup.gates.clone(),
            stream,
            is_complete: stream.is_some(),
            compaction_bytes,
            bytes_left: usual_bytes.saturating_sub(stored_bytes.unwrap_or(0) as usize),
            next: stream.map_or(Seq(0), |journal| writer.end_of(journal)),
            writer,
            unwritten: BTreeMap::new(),
            commit_count: 0,
            answers: Vec::new(),
            needs_checkpoint: false,
            parked_records: 0,
            commits: JoinSet::new(),
            is_exclusive: false,
            retry_at: None,
            refusals: 0,
        })
    }

    /// Returns whether the attempts must fit into a register.
    pub(super) fn uses_register(&self) -> bool {
        self.stream.is_none() && !self.gates.is_open(GatedFormat::QueueJournal)
    }

    /// Sends an answer once all changes so far are durable.
    pub(super) fn answer(&mut self, reply: QueueReply, response: QueueResponse) {
        self.answers.push((reply, response));
    }

    pub(super) fn require_checkpoint(&mut self) {
        self.needs_checkpoint = true;
    }

    /// Returns whether the journal has all changes that it has taken.
    pub(super) fn has_stored_all(&self) -> bool {
        !self.uses_register() && self.commits.is_empty() && self.unwritten.is_empty()
    }

    pub(super) fn is_refused(&self) -> bool {
        self.refusals > 0
    }

    /// Returns when a commit may start again after a failure.
    pub(super) fn retry_at(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Starts a commit of all changes so far, unless it must wait for those in flight.
    pub(super) async fn commit(
        &mut self,
        attempts: &mut AttemptTable,
        window: &mut DeliveryWindow,
    ) -> Result<(), StopReason> {
        self.retry_at.take_if(|at| *at <= Instant::now());
        let has_changes = !self.unwritten.is_empty()
            || !self.answers.is_empty()
            || attempts.has_changes()
            || window.has_changes();
        let is_busy = self.is_exclusive || self.commits.len() >= COMMITS_MAX;
        if !has_changes || is_busy || self.retry_at.is_some() {
            return Ok(());
        }

        let delivery = &self.writer.delivery;
        let parked_records = delivery.progress.parked_records(delivery.index);
        self.needs_checkpoint |=
            parked_records != mem::replace(&mut self.parked_records, parked_records);
        let is_exclusive = self.needs_checkpoint || self.bytes_left == 0 || !self.is_complete;
        if is_exclusive && !self.commits.is_empty() {
            return Ok(());
        }

        // What is settled comes first: without it, the end of an attempt would bring its message back.
        let settled = window.take_changes().into_iter().map(JournalEntry::Settled);
        let changes = self.writer.encode(settled.chain(attempts.take_changes()));
        let bytes: usize = changes.iter().map(|record| record.len().max(1)).sum();
        let unwritten = mem::take(&mut self.unwritten);
        let repeated = unwritten
            .values()
            .flat_map(|records| records.iter().cloned());
        let records: Records = repeated.chain(changes).collect();

        match self.stream.filter(|_| self.is_complete) {
            Some(journal) if is_exclusive => self.append_alone(journal, records, attempts),
            Some(journal) => self.append(journal, records, attempts.len()).await?,
            None if self.uses_register() => self.write_register(attempts),
            None => self.create(attempts)?,
        }
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        self.is_exclusive = is_exclusive;
        self.needs_checkpoint = false;
        Ok(())
    }

    /// Waits until a commit ends, and returns the messages that it could not hand over. Returns
    /// `None` if there is none.
    ///
    /// # Cancel safety
    /// No outcome is lost if the future is dropped.
    pub(super) async fn next_outcome(
        &mut self,
    ) -> Option<Result<Vec<ReceivedMessage>, StopReason>> {
        let outcome = match self.commits.join_next().await? {
            Ok(outcome) => outcome,
            Err(error) => return Some(Err(task_died(&error))),
        };

        if mem::take(&mut self.is_exclusive) && outcome.result.is_ok() {
            self.is_complete = self.stream.is_some();
            self.next = self
                .stream
                .map_or(Seq(0), |journal| self.writer.end_of(journal));
        }
        Some(match outcome.result {
            Ok(()) => {
                if self.unwritten.is_empty() {
                    self.refusals = 0;
                }
                Ok(outcome.unseen)
            }
            // I8: the consumers try again.
            Err(StopReason::Full { .. }) => {
                self.refusals += 1;
                if self.refusals == 1 {
                    let delivery = &self.writer.delivery;
                    tracing::error!(
                        name: "cannot store a queue's receives and deletes",
                        workflow = %delivery.workflow, sink = %delivery.id,
                        "cannot store a queue's receives and deletes; its workers get 503 until the log has space"
                    );
                }
                self.unwritten.insert(outcome.number, outcome.records);
                self.needs_checkpoint = true;
                self.retry_at = Some(Instant::now() + RETRY_DELAY);
                Ok(outcome.unseen)
            }
            Err(reason) => Err(reason),
        })
    }

    /// Gives up the journal of a queue that needs none, so that earlier releases can open the log.
    pub(super) fn close(&self, attempts: &AttemptTable) {
        let SinkDelivery {
            progress,
            index,
            buffer,
            ..
        } = &*self.writer.delivery;
        let ranges = progress.with_settled(*index, |settled| settled.len());
        let is_compacted = matches!(buffer, WorkflowBuffer::File(file) if file.kept().bytes() > 0);
        if attempts.len() == 0 && ranges <= RECEIVED_MAX && !is_compacted {
            progress.set_receipts(*index, None);
        }
    }

    async fn append(
        &mut self,
        journal: JournalStream,
        records: Records,
        attempts: usize,
    ) -> Result<(), StopReason> {
        let writer = self.writer.clone();
        writer.name_in_register(journal, attempts);
        writer.checkpoint.check_epoch(&writer.log)?;
        let mut tickets = Vec::with_capacity(records.len());
        for record in &*records {
            let enqueued = writer.log.enqueue(|| {
                let mut batch = batch_of(journal, record);
                // I7: no record follows one that was lost.
                batch.require_next(journal.stream, self.next);
                batch
            });
            tickets.push(match enqueued.await {
                // The commit of that record reports the cause.
                Err(LogError::Failed(AppendError::Failed)) => Err(AppendError::Full.into()),
                ticket => ticket,
            });
            self.next.0 += 1;
        }
        self.start(records, async move {
            for ticket in tickets {
                let durable = ticket.map_err(write_failure)?.await;
                durable.map_err(|error| write_failure(error.into()))?;
            }
            Ok(())
        });
        Ok(())
    }

    fn write_register(&mut self, attempts: &AttemptTable) {
        let writer = self.writer.clone();
        let register = receipts::encode_list(attempts.states());
        (writer.delivery.progress).set_receipts(writer.delivery.index, register);

        self.start(Records::default(), async move {
            writer.checkpoint.write().await
        });
    }

    /// Appends records together with a checkpoint, and then compacts the journal if that is due.
    fn append_alone(&mut self, journal: JournalStream, records: Records, attempts: &AttemptTable) {
        let writer = self.writer.clone();
        writer.name_in_register(journal, attempts.len());
        let state = (self.bytes_left == 0).then(|| self.encode_state(attempts));

        self.start(records.clone(), async move {
            writer.append_all(journal, &records).await?;
            match state {
                Some(state) => writer.compact(journal, &state).await,
                None => Ok(()),
            }
        });
    }

    /// Starts a journal with the whole state, which a register has held so far.
    fn create(&mut self, attempts: &AttemptTable) -> Result<(), StopReason> {
        let writer = self.writer.clone();
        let journal = self.stream.map_or_else(|| writer.create_stream(), Ok)?;
        self.stream = Some(journal);
        let state = self.encode_state(attempts);
        let count = attempts.len();

        self.start(Records::default(), async move {
            let start = writer.end_of(journal);
            writer.append_all(journal, &state).await?;
            writer.trim(journal, start).await?;

            // It counts only now that it is complete.
            writer.name_in_register(journal, count);
            writer.checkpoint.write().await
        });
        Ok(())
    }

    fn encode_state(&mut self, attempts: &AttemptTable) -> Vec<Vec<u8>> {
        let SinkDelivery {
            progress, index, ..
        } = &*self.writer.delivery;
        let passed = SettledChange::Range(0..progress.cursors()[*index]);
        let ahead = progress.with_settled(*index, |settled| settled.changes());
        let settled = [passed].into_iter().chain(ahead).map(JournalEntry::Settled);
        let states = (attempts.states()).map(|(id, state)| JournalEntry::Attempt(id, state));
        let records = self.writer.encode(settled.chain(states));

        let bytes: usize = records.iter().map(Vec::len).sum();
        self.bytes_left = self.compaction_bytes.max(2 * bytes);
        records
    }

    fn start(
        &mut self,
        records: Records,
        write: impl Future<Output = Result<(), StopReason>> + Send + 'static,
    ) {
        self.commit_count += 1;
        let number = self.commit_count;
        let answers = mem::take(&mut self.answers);
        self.commits.spawn(async move {
            let result = write.await;

            let mut unseen = Vec::new();
            for (reply, response) in answers {
                let unsent = match result {
                    Ok(()) => reply.send(Ok(response)).err(),
                    Err(_) => Some(Ok(response)),
                };
                if let Some(Ok(QueueResponse::Receive(messages))) = unsent {
                    unseen.extend(messages);
                }
            }
            CommitOutcome {
                number,
                records,
                result,
                unseen,
            }
        });
    }
}

impl JournalWriter {
    /// Returns at least one record.
    fn encode(&self, entries: impl Iterator<Item = JournalEntry>) -> Vec<Vec<u8>> {
        let record_bytes = RECORD_BYTES.min(self.log.log().batch_bytes_max() / 4);
        let mut records = Vec::new();
        let mut record = Vec::new();
        for entry in entries {
            if record.len() >= record_bytes {
                records.push(mem::take(&mut record));
            }
            entry.encode(&mut record);
        }
        records.push(record);
        records
    }

    fn create_stream(&self) -> Result<JournalStream, StopReason> {
        let context = &self.delivery.target.context;
        let id = fingerprint(format!("{}/{}", context.sink, context.epoch).as_bytes());
        let stream = self
            .log
            .log()
            .stream(&keys::queue_journal(&context.stream, id));
        let stream = stream.map_err(|error| write_failure(error.into()))?;
        Ok(JournalStream { id, stream })
    }

    fn end_of(&self, journal: JournalStream) -> Seq {
        let bounds = self.log.log().bounds(journal.stream);
        bounds.map_or(Seq(0), |bounds| bounds.next)
    }

    /// Has the next checkpoint store which journal the queue has.
    fn name_in_register(&self, journal: JournalStream, attempts: usize) {
        let register = receipts::encode_journal(journal.id, attempts);
        (self.delivery.progress).set_receipts(self.delivery.index, Some(register));
    }

    /// Writes a checkpoint with the first record, and then the others.
    async fn append_all(
        &self,
        journal: JournalStream,
        records: &[Vec<u8>],
    ) -> Result<(), StopReason> {
        let first = records.first().map(|record| (journal.stream, &record[..]));
        self.checkpoint.write_with(first).await?;
        for record in records.iter().skip(1) {
            let written = self.log.append(|| batch_of(journal, record)).await;
            written.map_err(write_failure)?;
        }
        Ok(())
    }

    /// Appends the whole state, and removes what precedes it. I8: it leaves the reserve to deletes, and
    /// gives up if there is no other space.
    async fn compact(&self, journal: JournalStream, state: &[Vec<u8>]) -> Result<(), StopReason> {
        let start = self.end_of(journal);
        for record in state {
            let written = self.log.append(|| {
                let mut batch = Batch::with_capacity(record.len());
                batch.append(journal.stream, record);
                batch
            });
            match written.await {
                Err(LogError::Full(_)) => return Ok(()),
                written => written.map_err(write_failure)?,
            }
        }
        self.trim(journal, start).await
    }

    async fn trim(&self, journal: JournalStream, below: Seq) -> Result<(), StopReason> {
        let trimmed = self.log.append(|| {
            let mut batch = Batch::new();
            batch.trim(journal.stream, below);
            batch.reserved();
            batch
        });
        trimmed.await.map_err(write_failure)
    }
}

fn batch_of(journal: JournalStream, record: &[u8]) -> Batch {
    let mut batch = Batch::with_capacity(record.len());
    batch.append(journal.stream, record);
    // I8: deletes are what frees the space.
    batch.reserved();
    batch
}
