//! Keeps a resent message from overwriting a row whose newer message is not resent (I12).
//!
//! The newer messages are retained too, so the steps are rehearsed on them to find their rows. As
//! with a replay, an outdated captured change is dropped. Any other message becomes a dead letter,
//! because it may have fields that the newer one lacks, unless the target has lost the row.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    hash::Hash,
    ops::Range,
    time::Duration,
};

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{
    Batch, ConnectorError, Message, Operation, Sink, SinkRecord, TargetRowId, fingerprint,
};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout_at},
};

use super::{
    SinkTables, newer_rows::identify, tracked_sink::fatal, watched_rows::is_keyed_by_target,
};
use crate::{
    buffer::{BufferEntry, BufferRead},
    delivery::dispatcher::{CHUNK_LIMIT, ChunkEvaluator},
    graph::SinkSet,
    primitives::stop::StopReason,
    storage::resend_mark::ResendMark,
};

/// How long an index is kept for the next slice of a resend.
pub(super) const INDEX_LIFETIME: Duration = Duration::from_mins(1);

/// How long a sink waits for a rehearsal, whose lookups can be slow (I14).
const REHEARSAL_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) struct ResendGuard {
    captured: Mutex<NewestMessages<u64>>,
    keyed_by_target: Mutex<NewestMessages<TargetRowId>>,
}

impl ResendGuard {
    pub(super) fn new(rows_max: usize) -> Self {
        Self {
            captured: Mutex::new(NewestMessages::new(rows_max)),
            keyed_by_target: Mutex::new(NewestMessages::new(rows_max)),
        }
    }
}

/// The sequence number of each row's newest message in a part of the buffer.
struct NewestMessages<Row> {
    rows: HashMap<Row, u64>,
    /// The same for its newest delete.
    deletes: HashMap<Row, u64>,
    /// The rows that the target lacked, and that resent messages have written since.
    restored: HashMap<Row, RestoredRow>,
    rows_max: usize,
    scanned: Range<u64>,
    /// The newest message whose row is unknown, because it is gone or the index was full (I9).
    unknown: Option<u64>,
    used_at: Instant,
}

#[derive(Clone, Copy)]
struct RestoredRow {
    /// The sequence number at which that began.
    since: u64,
    /// That of the newest original among them.
    original: u64,
}

impl<Row: Eq + Hash> NewestMessages<Row> {
    fn new(rows_max: usize) -> Self {
        Self {
            rows: HashMap::new(),
            deletes: HashMap::new(),
            restored: HashMap::new(),
            rows_max,
            scanned: 0..0,
            unknown: None,
            used_at: Instant::now(),
        }
    }

    /// Prepares for questions about the messages from `seq` on.
    fn start_at(&mut self, seq: u64) {
        if seq < self.scanned.start || seq > self.scanned.end {
            *self = Self {
                scanned: seq..seq,
                ..Self::new(self.rows_max)
            };
        }
        self.used_at = Instant::now();
    }

    fn insert(&mut self, row: Row, seq: u64) {
        if self.rows.len() < self.rows_max || self.rows.contains_key(&row) {
            let newest = self.rows.entry(row).or_default();
            *newest = seq.max(*newest);
        } else {
            self.unknown = self.unknown.max(Some(seq));
        }
    }

    fn has_newer(&self, row: &Row, mark: ResendMark) -> bool {
        self.rows
            .get(row)
            .is_some_and(|seq| *seq >= first_outside(mark))
    }

    /// Returns whether a message continues the resend of a row that the target lacked.
    fn restores(&self, row: &Row, mark: ResendMark) -> bool {
        self.restored.get(row).is_some_and(|restored| {
            restored.original <= mark.original && self.rows.get(row) < Some(&restored.since)
        })
    }

    fn may_have_newer(&self, mark: ResendMark) -> bool {
        self.unknown >= Some(first_outside(mark))
    }

    fn release_if_idle(index: &Mutex<Self>) {
        if let Ok(mut index) = index.try_lock()
            && !index.rows.is_empty()
            && index.used_at.elapsed() > INDEX_LIFETIME
        {
            *index = Self::new(index.rows_max);
        }
    }
}

/// A resent record whose row only the target knows.
struct ResentRow<'a> {
    /// Its index in the batch.
    position: usize,
    record: &'a SinkRecord,
    /// Whether a newer message of the same batch is about to create its row.
    follows_write: bool,
    row: TargetRowId,
    mark: ResendMark,
}

/// A resent message is as old as the one that it repeats.
fn first_seq(seq: u64, message: &Message) -> u64 {
    ResendMark::of(message).map_or(seq, |mark| mark.original)
}

/// Returns the first sequence number of the newer messages that a resend may leave out.
fn first_outside(mark: ResendMark) -> u64 {
    mark.followed_until.max(mark.original.saturating_add(1))
}

/// Returns the part of the buffer that may have such messages, if any of the records is resent.
fn newer_seqs<'a>(records: impl Iterator<Item = &'a SinkRecord>) -> Option<Range<u64>> {
    records
        .filter_map(|record| Some(first_outside(ResendMark::of(&record.message)?)..record.seq))
        .reduce(|all, one| all.start.min(one.start)..all.end.max(one.end))
}

/// The entries of a captured change in the index.
pub(super) struct CapturedRow {
    /// Stands for any change of its table.
    pub(super) table: u64,
    /// Stands for a truncate of its table.
    truncate: u64,
    pub(super) row: Option<u64>,
}

impl CapturedRow {
    fn entries_of(message: &Message) -> impl Iterator<Item = u64> {
        let entries = Self::of(message);
        let is_truncate = message
            .table_event()
            .is_some_and(|event| event.kind().changes_rows());
        let is_partial = message.row().is_some_and(|row| !row.unchanged().is_empty());

        [
            Some(entries.table),
            entries.row,
            entries.partial_update().filter(|_| is_partial),
            is_truncate.then_some(entries.truncate),
        ]
        .into_iter()
        .flatten()
    }

    /// Stands for an update of its row that leaves out unchanged columns.
    fn partial_update(&self) -> Option<u64> {
        self.row.map(|row| !row)
    }

    pub(super) fn of(message: &Message) -> Self {
        let table =
            fingerprint(format!("{}/{}", message.database, message.qualified_table()).as_bytes());
        Self {
            table,
            truncate: !table,
            row: message.key.as_ref().map(|key| table ^ fingerprint(key)),
        }
    }
}

impl ResendGuard {
    /// Removes the resent changes of captured tables that newer ones have made obsolete.
    pub(super) async fn drop_outdated_changes(
        &self,
        tables: &SinkTables,
        records: &mut Vec<SinkRecord>,
    ) -> Result<(), StopReason> {
        let captured = records
            .iter()
            .filter(|record| !is_keyed_by_target(&record.message));
        let Some(seqs) = newer_seqs(captured).filter(|_| tables.keeps_captured_rows()) else {
            NewestMessages::release_if_idle(&self.captured);
            return Ok(());
        };

        let mut index = self.captured.lock().await;
        index.start_at(seqs.start);
        while index.scanned.end < seqs.end {
            let (newer, next) = Self::rehearse_next(tables, &mut index, seqs.end).await?;
            for SinkRecord { seq, message } in newer {
                for entry in CapturedRow::entries_of(&message) {
                    index.insert(entry, first_seq(seq, &message));
                }
            }
            index.scanned.end = next;
        }

        records.retain(|SinkRecord { seq, message }| {
            let Some(mark) = ResendMark::of(message).filter(|_| !is_keyed_by_target(message))
            else {
                return true;
            };
            let entries = CapturedRow::of(message);
            let own = if message.table_event().is_some() {
                Some(entries.table)
            } else {
                entries.row
            };
            let is_outdated = own
                .iter()
                .chain([&entries.truncate])
                .any(|entry| index.has_newer(entry, mark));

            if is_outdated {
                tables.record_left_out(*seq);
                if entries
                    .partial_update()
                    .is_some_and(|entry| index.has_newer(&entry, mark))
                {
                    tables.diverge(
                        message,
                        DivergenceCause::Replay,
                        "a resent change gave way to a newer one that lacks some columns",
                    );
                }
            } else if index.may_have_newer(mark) {
                tables.diverge(
                    message,
                    DivergenceCause::Replay,
                    "changes were resent, and not all newer ones could be compared with them",
                );
            }
            !is_outdated
        });
        Ok(())
    }

    /// Returns the indexes of the resent records whose rows in the target have or may have newer messages.
    pub(super) async fn find_outdated_resends(
        &self,
        tables: &SinkTables,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<Vec<usize>, ConnectorError> {
        let Some(seqs) = newer_seqs(batch.records.iter()) else {
            NewestMessages::release_if_idle(&self.keyed_by_target);
            return Ok(Vec::new());
        };
        let rows = identify(sink, &batch.records).await?;
        if rows.iter().all(Option::is_none) {
            return Ok(Vec::new());
        }

        let mut index = self.keyed_by_target.lock().await;
        index.start_at(seqs.start);
        while index.scanned.end < seqs.end {
            let (newer, next) = Self::rehearse_next(tables, &mut index, seqs.end)
                .await
                .map_err(fatal)?;
            for (record, row) in newer.iter().zip(identify(sink, &newer).await?) {
                let Some(row) = row else { continue };
                let seq = first_seq(record.seq, &record.message);
                index.insert(row, seq);
                if record.message.operation == Operation::Delete && index.rows.contains_key(&row) {
                    let newest = index.deletes.entry(row).or_default();
                    *newest = seq.max(*newest);
                }
            }
            index.scanned.end = next;
        }

        let mut written = HashSet::new();
        let mut resent = Vec::new();
        for (position, (record, row)) in batch.records.iter().zip(rows).enumerate() {
            let Some(row) = row else { continue };
            if let Some(mark) = ResendMark::of(&record.message) {
                resent.push(ResentRow {
                    position,
                    record,
                    follows_write: written.contains(&row),
                    row,
                    mark,
                });
            } else {
                written.insert(row);
            }
        }
        Self::find_overtaken(&mut index, sink, &resent).await
    }

    /// An overtaken message is still written if the target lacks its row, and no newer one deletes that.
    /// The newer ones may have only some of its fields.
    async fn find_overtaken(
        index: &mut NewestMessages<TargetRowId>,
        sink: &mut dyn Sink,
        resent: &[ResentRow<'_>],
    ) -> Result<Vec<usize>, ConnectorError> {
        let mut overtaken = BTreeSet::new();
        let mut doubtful = Vec::new();
        for it in resent {
            let is_deleted = index.deletes.get(&it.row) > Some(&it.mark.original);
            let has_newer = index.has_newer(&it.row, it.mark);
            if index.may_have_newer(it.mark) || (has_newer && (is_deleted || it.follows_write)) {
                overtaken.insert(it.position);
            } else if has_newer && !index.restores(&it.row, it.mark) {
                doubtful.push(it);
            }
        }

        if !doubtful.is_empty() {
            let messages: Vec<&Message> = doubtful.iter().map(|it| &it.record.message).collect();
            let missing = sink.find_missing_rows(&messages).await?;
            for (number, it) in doubtful.into_iter().enumerate() {
                if missing.get(number) == Some(&true) {
                    let restored = RestoredRow {
                        since: it.record.seq,
                        original: it.mark.original,
                    };
                    index.restored.insert(it.row, restored);
                } else {
                    overtaken.insert(it.position);
                }
            }
        }

        // Otherwise the batch is not written yet.
        if overtaken.is_empty() {
            for it in resent {
                if let Some(restored) = index.restored.get_mut(&it.row) {
                    restored.original = restored.original.max(it.mark.original);
                }
            }
        }
        Ok(overtaken.into_iter().collect())
    }

    /// Returns the sink's records for the next messages that an index lacks, and where they end.
    async fn rehearse_next<Row>(
        tables: &SinkTables,
        index: &mut NewestMessages<Row>,
        until: u64,
    ) -> Result<(Vec<SinkRecord>, u64), StopReason> {
        let mut end = index.scanned.end;
        let Some(mut entries) = read_retained(tables, &mut end, until).await? else {
            index.unknown = Some(end - 1);
            return Ok((Vec::new(), end));
        };
        entries.retain(|entry| first_seq(entry.seq, &entry.message) >= index.scanned.start);

        let mut evaluator = ChunkEvaluator::new(tables.steps.out_of_turn());
        let later = entries.split_off(evaluator.chunk_len(&entries));
        let rehearsal = evaluator.rehearse(entries, SinkSet::of(tables.index));
        let Ok(chunk) = timeout_at(index.used_at + REHEARSAL_TIMEOUT, rehearsal).await else {
            index.unknown = Some(until - 1);
            return Ok((Vec::new(), until));
        };

        let mut chunk = chunk?;
        let next = chunk
            .rest
            .first()
            .or(later.first())
            .map_or(end, |entry| entry.seq);
        Ok((chunk.records.swap_remove(tables.index), next))
    }
}

/// Reads the next messages below `end`, and moves `next` past them. Returns `None` if they are gone.
pub(super) async fn read_retained(
    tables: &SinkTables,
    next: &mut u64,
    end: u64,
) -> Result<Option<Vec<BufferEntry>>, StopReason> {
    let read = tables.buffer.reader(*next, None).read(CHUNK_LIMIT).await;
    let (first_retained, _) = tables.buffer.bounds();
    match read {
        Ok(BufferRead::Entries(mut entries)) => {
            *next = entries.last().map_or(end, |last| end.min(last.seq + 1));
            entries.retain(|entry| entry.seq < end);
            return Ok(Some(entries));
        }
        Ok(BufferRead::Lost(lost)) => *next = lost.to,
        Err(_) if first_retained > *next => *next = first_retained,
        Err(error) => return Err(error.into()),
    }
    Ok(None)
}
