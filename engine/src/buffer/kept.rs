//! The messages that [compaction](super::compaction) has moved out of a buffer's stream, because they were
//! undelivered among many that were not. They keep their sequence numbers, and the cursors stay behind them.
//!
//! ```text
//! newest stream: 3 8      an earlier one: 9 15 16      the buffer's stream: 40 41 42 ...
//! ```
//!
//! There are several streams only while a compaction is unfinished. What is in none of them is finished.

use std::{
    collections::{HashMap, VecDeque},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use hermod_sdk::Text;
use hermod_wal::{
    AppendError, Batch, Log, LogReadError, LogReadLimit, LogStreamInfo, ReadVisibility, Seq,
    StreamId,
};
use tokio::{
    sync::RwLock,
    task::{JoinError, spawn_blocking},
};

use super::LostRange;
use crate::{
    primitives::mutex::Mutex,
    storage::{
        envelope::ReplayOf,
        kept::{self, KeptRecord},
        keys,
        log::{DataLog, LogError},
        settled::SettledRanges,
        wire::WireError,
    },
};

const SCAN_LIMIT: LogReadLimit = LogReadLimit {
    records: 4096,
    bytes: 1 << 20,
};

pub(crate) struct KeptMessages {
    log: DataLog,
    buffer_name: Text,
    buffer: StreamId,
    /// It is locked while messages move, so that a reader never finds one in neither place (I3).
    index: Arc<RwLock<KeptIndex>>,
    /// The dead letters that some of them were replayed from.
    replays: Mutex<HashMap<u64, ReplayOf>>,
    /// It grows whenever messages move, and is 0 if none were ever kept in this run.
    moves: AtomicU64,
}

#[derive(Default)]
struct KeptIndex {
    /// In the order of their messages.
    runs: VecDeque<KeptRun>,
    /// The numbers that damaged records may have.
    damaged: Vec<Range<u64>>,
    /// Whether a move was interrupted, and may or may not have happened.
    is_uncertain: bool,
}

/// One stream.
struct KeptRun {
    id: StreamId,
    name: Text,
    /// The position of the first record.
    first: u64,
    /// That of each record. A damaged one has the lowest that it may have.
    seqs: VecDeque<u64>,
}

/// What a buffer has before its own stream.
pub(crate) enum KeptRead {
    /// At least one.
    Records(Vec<KeptRecord>),
    Lost(LostRange),
    /// All messages from the requested one to before this one are finished.
    Gap(u64),
    /// The requested one is in the buffer's stream.
    Buffered,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum KeptReadError {
    #[error("a compaction of the buffer was interrupted")]
    Interrupted,
    #[error(transparent)]
    Log(#[from] LogReadError),
    #[error(transparent)]
    Format(#[from] WireError),
    #[error(transparent)]
    Task(#[from] JoinError),
}

/// What the queues had finished of the kept messages, by the IDs of their journals.
pub(crate) type FinishedByJournal = HashMap<u64, SettledRanges>;

impl KeptMessages {
    pub(super) fn new(log: DataLog, buffer_name: Text, buffer: StreamId) -> Self {
        Self {
            log,
            buffer_name,
            buffer,
            index: Arc::default(),
            replays: Mutex::default(),
            moves: AtomicU64::new(0),
        }
    }

    /// Finds what earlier runs have kept. Blocks on disk I/O.
    pub(super) fn restore(&self) -> Result<FinishedByJournal, KeptReadError> {
        let mut index = self.index.blocking_write();
        let mut finished = FinishedByJournal::new();
        let mut next_seq: u64 = 0;
        let mut damaged_from: Option<u64> = None;

        for info in kept::streams(self.log.log(), &self.buffer_name) {
            let mut run = KeptRun::new(&info);
            scan(self.log.log(), &info, |record| {
                let seq = record.as_ref().map_or(next_seq, |record| record.seq);
                run.seqs.push_back(seq);
                next_seq = seq + 1;

                let Some(record) = record else {
                    damaged_from.get_or_insert(seq);
                    return Ok(());
                };
                (index.damaged).extend(damaged_from.take().map(|from| from..seq));
                for parts in &record.finished {
                    let ranges = finished.entry(parts.journal).or_default();
                    parts.changes(seq).for_each(|change| ranges.apply(change));
                }
                self.remember_replay(&record);
                Ok(())
            })?;
            index.runs.push_back(run);
            self.moves.fetch_add(1, Ordering::SeqCst);
        }

        let bounds = self.log.log().bounds(self.buffer);
        let end = bounds.map_or(next_seq, |bounds| bounds.first.0);
        index.damaged.extend(damaged_from.map(|from| from..end));
        Ok(finished)
    }

    /// Returns a number that grows whenever messages move, or 0 if the buffer's stream has all.
    pub(crate) fn moves(&self) -> u64 {
        self.moves.load(Ordering::SeqCst)
    }

    pub(crate) fn bytes(&self) -> u64 {
        if self.moves() == 0 {
            return 0;
        }
        let streams = kept::streams(self.log.log(), &self.buffer_name);
        streams.iter().map(|stream| stream.bytes).sum()
    }

    pub(super) fn replay_of(&self, seq: u64) -> Option<ReplayOf> {
        self.replays.lock().get(&seq).copied()
    }

    /// Returns the sequence number of each, in ascending order.
    pub(super) async fn seqs(&self) -> Vec<u64> {
        let index = self.index.read().await;
        let runs = index.runs.iter();
        runs.flat_map(|run| run.seqs.iter().copied()).collect()
    }

    /// Returns the numbers that damaged records may have.
    pub(super) async fn damaged(&self) -> Vec<Range<u64>> {
        self.index.read().await.damaged.clone()
    }

    /// Reads the first of some messages, and those of the next `limit.records` numbers.
    pub(super) async fn read(
        &self,
        seqs: Range<u64>,
        limit: LogReadLimit,
    ) -> Result<KeptRead, KeptReadError> {
        let index = self.index.clone().read_owned().await;
        let log = self.log.log().clone();
        let buffer = self.buffer;
        spawn_blocking(move || index.read(&log, buffer, seqs, limit)).await?
    }

    /// Like [`Self::read`], but blocks.
    pub(crate) fn read_blocking(
        &self,
        seqs: Range<u64>,
        limit: LogReadLimit,
    ) -> Result<KeptRead, KeptReadError> {
        let index = self.index.blocking_read();
        index.read(self.log.log(), self.buffer, seqs, limit)
    }

    /// Starts a stream to which the messages can be [moved](Self::replace), beginning with the oldest.
    pub(super) async fn begin_stream(&self) -> Result<(), LogError> {
        let log = self.log.log();
        let newest = kept::streams(log, &self.buffer_name).into_iter().next();
        let number =
            newest.and_then(|it| u64::from_str_radix(it.name.rsplit('/').next()?, 16).ok());
        let name = keys::kept_stream(&self.buffer_name, number.map_or(0, |last| last + 1));

        let id = log.stream(&name)?;
        log.extend_quota_group(self.buffer, &[id]);
        self.moves.fetch_add(1, Ordering::SeqCst);
        self.index.write().await.runs.push_front(KeptRun {
            id,
            name: name.into(),
            first: 0,
            seqs: VecDeque::new(),
        });
        Ok(())
    }

    /// Appends records to the newest stream, and drops all other messages below `until`, in one write.
    /// On a full disk, that uses the reserve only if it `frees_disk` (I8).
    ///
    /// # Durability
    /// The records are on disk when it returns.
    pub(super) async fn replace(
        &self,
        until: u64,
        records: &[KeptRecord],
        frees_disk: bool,
    ) -> Result<(), LogError> {
        for record in records {
            self.remember_replay(record);
        }

        let mut index = self.index.write().await;
        index.is_uncertain = true;
        let build = |batch: &mut Batch| index.add_move(self.buffer, until, records, batch);
        let mut written = self.log.write(build).await;
        let needs_reserve = match &written {
            Err(LogError::Full(AppendError::Full)) => frees_disk,
            // I9: the quota that it frees must not be needed, and a message may precede a lower limit.
            Err(LogError::Full(_) | LogError::Failed(AppendError::TooLarge { .. })) => true,
            _ => false,
        };
        if needs_reserve {
            written = self.log.write_reserved(build).await;
        }

        index.is_uncertain = written.as_ref().is_err_and(is_uncertain);
        written?;
        index.follow_move(until, records);
        self.moves.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    /// Removes the streams that are empty, and forgets the replays that are gone.
    pub(super) async fn remove_empty(&self) -> Result<(), LogError> {
        let mut index = self.index.write().await;
        let is_kept = |seq: &u64| {
            index
                .runs
                .iter()
                .any(|run| run.seqs.binary_search(seq).is_ok())
        };
        self.replays.lock().retain(|seq, _| is_kept(seq));

        let empty: Vec<StreamId> = (index.runs.iter())
            .filter_map(|run| run.seqs.is_empty().then_some(run.id))
            .collect();
        if !empty.is_empty() {
            let removal = |batch: &mut Batch| empty.iter().for_each(|id| batch.remove(*id));
            self.log.write_reserved(removal).await?;
            index.runs.retain(|run| !run.seqs.is_empty());
        }
        Ok(())
    }

    fn remember_replay(&self, record: &KeptRecord) {
        if let Some(origin) = record.replay_of() {
            self.replays.lock().insert(record.seq, origin);
        }
    }
}

/// Returns whether a failed write may have happened.
pub(super) fn is_uncertain(error: &LogError) -> bool {
    !matches!(
        error,
        LogError::Full(_) | LogError::Failed(AppendError::TooLarge { .. } | AppendError::TableFull)
    )
}

impl KeptIndex {
    fn read(
        &self,
        log: &Log,
        buffer: StreamId,
        seqs: Range<u64>,
        limit: LogReadLimit,
    ) -> Result<KeptRead, KeptReadError> {
        if self.is_uncertain {
            return Err(KeptReadError::Interrupted);
        }
        let buffered_from = log.bounds(buffer).map_or(0, |bounds| bounds.first.0);
        if seqs.start >= buffered_from {
            return Ok(KeptRead::Buffered);
        }

        let until = seqs.end.min(buffered_from);
        // I6: any of a damaged range may have been a message.
        let damaged = self.damaged.iter().find(|it| it.contains(&seqs.start));
        let Some((run, offset)) = self
            .find(damaged.map_or(seqs.start, |damaged| damaged.start))
            .filter(|(run, at)| run.seqs[*at] < until)
        else {
            return Ok(KeptRead::Gap(until));
        };

        let end = until.min(run.seqs[offset].saturating_add(limit.records as u64));
        let limit = LogReadLimit {
            records: run.count_below(end) - offset,
            ..limit
        };
        let position = run.first + offset as u64;
        match log.read(run.id, Seq(position), limit, ReadVisibility::Durable) {
            Ok(records) if records.is_empty() => Err(KeptReadError::Interrupted),
            Ok(records) => {
                let records = records.iter().map(|it| KeptRecord::decode(&it.payload));
                Ok(KeptRead::Records(records.collect::<Result<_, _>>()?))
            }
            // A replicated log fails all operations while another replica repairs the damage.
            Err(LogReadError::Damaged {
                to,
                segment,
                offset: at,
                ..
            }) if log.space().is_ok() => {
                let damaged = (to.0 - run.first).min(run.seqs.len() as u64) as usize;
                let following = self.find(run.seqs[damaged - 1].max(seqs.start) + 1);
                Ok(KeptRead::Lost(LostRange {
                    stream: run.name.clone(),
                    from: run.seqs[offset].max(seqs.start),
                    to: following.map_or(until, |(run, at)| run.seqs[at].min(until)),
                    segment,
                    offset: at,
                }))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the first record from a sequence number on, as its stream and its offset there.
    fn find(&self, seq: u64) -> Option<(&KeptRun, usize)> {
        let mut runs = self.runs.iter().map(|run| (run, run.count_below(seq)));
        runs.find(|(run, offset)| *offset < run.seqs.len())
    }

    fn add_move(&self, buffer: StreamId, until: u64, records: &[KeptRecord], batch: &mut Batch) {
        for record in records {
            batch.append_with(self.runs[0].id, |bytes| record.encode(bytes));
        }
        for run in self.runs.iter().skip(1) {
            batch.trim(run.id, Seq(run.first + run.count_below(until) as u64));
        }
        batch.trim(buffer, Seq(until));
    }

    fn follow_move(&mut self, until: u64, records: &[KeptRecord]) {
        for run in self.runs.iter_mut().skip(1) {
            let count = run.count_below(until);
            run.seqs.drain(..count);
            run.first += count as u64;
        }
        self.damaged.retain(|damaged| damaged.start >= until);
        let newest = &mut self.runs[0].seqs;
        newest.extend(records.iter().map(|record| record.seq));
    }
}

impl KeptRun {
    fn new(info: &LogStreamInfo) -> Self {
        Self {
            id: info.id,
            name: info.name.as_str().into(),
            first: info.first.0,
            seqs: VecDeque::new(),
        }
    }

    fn count_below(&self, seq: u64) -> usize {
        self.seqs.partition_point(|kept| *kept < seq)
    }
}

/// Passes each record of a stream to `visit`, or `None` if it is damaged. Blocks on disk I/O.
pub(crate) fn scan(
    log: &Log,
    stream: &LogStreamInfo,
    mut visit: impl FnMut(Option<KeptRecord>) -> Result<(), KeptReadError>,
) -> Result<(), KeptReadError> {
    let mut position = stream.first.0;
    while position < stream.next.0 {
        match log.read(
            stream.id,
            Seq(position),
            SCAN_LIMIT,
            ReadVisibility::Durable,
        ) {
            Ok(records) if records.is_empty() => break,
            Ok(records) => {
                position += records.len() as u64;
                for record in records {
                    visit(Some(KeptRecord::decode(&record.payload)?))?;
                }
            }
            Err(LogReadError::Damaged { to, .. }) if log.space().is_ok() => {
                for _ in position..to.0 {
                    visit(None)?;
                }
                position = to.0;
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
