//! Keeps a resend right at every point where it can stop (I16).
//!
//! A resend repeats the versions of a row in order, so one that is canceled halfway would leave old ones
//! behind. For a target with one row per key, a version is therefore left out if a later one of the
//! resend sets all of its fields. Any other is written together with the later ones that still count.

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
};

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{
    Batch, ConnectorError, Message, Operation, RecordOutcome, Sink, SinkRecord, SinkWriteResult,
    TableEvent, TargetRowId, fingerprint,
};
use serde_json::Value;
use tokio::{sync::Mutex, time::Instant};

use super::{
    SinkTables,
    newer_rows::identify,
    resent_rows::{CapturedRow, INDEX_LIFETIME, read_retained},
    tracked_sink::fatal,
    watched_rows::is_keyed_by_target,
};
use crate::{
    buffer::BufferEntry,
    delivery::reload::{read_inputs, rehearse},
    primitives::stop::StopReason,
    storage::resend_mark::ResendMark,
};

/// The most sets of fields that are told apart (I9). A message with a further one replaces no other.
const SHAPES_MAX: usize = 4096;

/// The shape of a message that replaces its whole row, and of one whose fields are not remembered.
const WHOLE: u32 = u32::MAX;
const UNKNOWN: u32 = u32::MAX - 1;

const UNFILLED_REASON: &str = "a resend has emptied the table, and has not filled it again";

/// The state that all writers of one sink share.
pub(super) struct RowVersionGuard {
    index: Mutex<Option<RowVersions>>,
    /// By captured table. After a restart, such a table stays marked.
    refills: Mutex<HashMap<u64, Refill>>,
    /// The most versions in the index. A larger resend is read once more for each such number.
    versions_max: usize,
}

/// What a resent record stands for in a write.
#[derive(Clone, Debug, PartialEq)]
enum VersionWrite {
    Alone,
    Replaced,
    /// It is followed by its row in these later messages.
    Before(Vec<u64>),
}

/// A batch in which resent records are left out or followed by later versions.
pub(super) struct VersionedBatch {
    pub(super) batch: Batch,
    /// For each of its records, the index of the one that it stands for.
    origins: Vec<usize>,
    original_len: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum RowId {
    Target(TargetRowId),
    Captured(u64),
}

/// The versions that still count, for the rows of a part of a resend.
struct RowVersions {
    /// The rows of these messages are indexed up to `end`.
    indexed: Range<u64>,
    end: u64,
    /// Each row's newest version, and its earlier ones that have further fields.
    newest: HashMap<RowId, RowVersion>,
    earlier: HashMap<RowId, Vec<RowVersion>>,
    earlier_count: usize,
    shapes: Vec<BTreeSet<u64>>,
    shape_numbers: HashMap<BTreeSet<u64>, u32>,
    tables: HashMap<u64, CapturedTable>,
    used_at: Instant,
}

#[derive(Clone, Copy)]
struct RowVersion {
    seq: u64,
    shape: u32,
}

/// The latest sequence numbers of a captured table's messages.
#[derive(Default)]
struct CapturedTable {
    keyed_change: Option<u64>,
    keyless_change: Option<u64>,
    truncate: Option<u64>,
    /// How many messages without a key follow the truncate.
    keyless_count: u64,
}

/// What a table without a key lacks, since a resend has emptied it.
struct Refill {
    /// The messages among which the missing ones are.
    seqs: Range<u64>,
    missing: u64,
}

impl RowVersionGuard {
    pub(super) fn new(versions_max: usize) -> Self {
        Self {
            index: Mutex::default(),
            refills: Mutex::default(),
            versions_max: versions_max.max(1),
        }
    }

    /// Returns what to write in place of a batch, if that differs.
    pub(super) async fn arrange(
        &self,
        tables: &SinkTables,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<Option<VersionedBatch>, ConnectorError> {
        let has_resent = batch
            .records
            .iter()
            .any(|record| followed_mark(&record.message).is_some());
        if !has_resent || tables.terms.keeps_history {
            if let Ok(mut index) = self.index.try_lock() {
                index.take_if(|index| index.used_at.elapsed() > INDEX_LIFETIME);
            }
            return Ok(None);
        }

        let rows = rows_of(tables, sink, &batch.records).await?;
        let writes = self.decide(tables, sink, &batch.records, &rows).await?;
        if writes.iter().all(|write| *write == VersionWrite::Alone) {
            return Ok(None);
        }

        let mut arranged = VersionedBatch {
            batch: Batch {
                records: Vec::new(),
                token: batch.token.clone(),
            },
            origins: Vec::new(),
            original_len: batch.records.len(),
        };
        for (origin, (record, write)) in batch.records.iter().zip(writes).enumerate() {
            let mut versions = vec![record.message.clone()];
            match write {
                VersionWrite::Alone => {}
                VersionWrite::Replaced => {
                    tables.record_left_out(record.seq);
                    if is_truncate(&record.message) {
                        let reason =
                            "a resend has left out a truncate, so rows from before it may remain";
                        tables.diverge(&record.message, DivergenceCause::Replay, reason);
                    }
                    versions.clear();
                }
                VersionWrite::Before(later) => {
                    versions.extend(load_versions(tables, sink, &later, rows[origin]).await?);
                }
            }
            for message in versions {
                arranged.origins.push(origin);
                arranged.batch.records.push(SinkRecord {
                    seq: record.seq,
                    message,
                });
            }
        }
        Ok(Some(arranged))
    }

    async fn decide(
        &self,
        tables: &SinkTables,
        sink: &mut dyn Sink,
        records: &[SinkRecord],
        rows: &[Option<RowId>],
    ) -> Result<Vec<VersionWrite>, ConnectorError> {
        let mut slot = self.index.lock().await;
        let mut writes = Vec::with_capacity(records.len());
        for (SinkRecord { message, .. }, row) in records.iter().zip(rows) {
            let has_versions =
                row.is_some() || (tables.keeps_captured_rows() && is_truncate(message));
            let needs_index = has_versions || is_keyless_change(tables, message);
            let Some(mark) = followed_mark(message).filter(|_| needs_index) else {
                writes.push(VersionWrite::Alone);
                continue;
            };

            let index = match slot.take().filter(|index| index.covers(mark)) {
                Some(index) => index,
                None => RowVersions::scan(tables, sink, mark, self.versions_max).await?,
            };
            let index = slot.insert(index);
            index.used_at = Instant::now();
            writes.push(if has_versions {
                index.decide(message, *row, mark.original)
            } else {
                VersionWrite::Alone
            });
        }
        Ok(writes)
    }

    /// Marks a table without a key as diverged from when a resend empties it until its last row is back (I12).
    pub(super) async fn record_refills(
        &self,
        tables: &SinkTables,
        written: Vec<(&Message, ResendMark)>,
    ) {
        for (message, mark) in written {
            if is_truncate(message) {
                self.begin_refill(tables, message, mark).await;
            } else if is_keyless_change(tables, message) {
                self.continue_refill(tables, message, mark).await;
            }
        }
    }

    async fn begin_refill(&self, tables: &SinkTables, truncate: &Message, mark: ResendMark) {
        let table = CapturedRow::of(truncate).table;
        let index = self.index.lock().await;
        let missing = index
            .as_ref()
            .filter(|index| index.end == mark.followed_until)
            .and_then(|index| index.tables.get(&table))
            .filter(|table| table.truncate == Some(mark.original))
            .map_or(0, |table| table.keyless_count);

        if missing > 0 {
            let seqs = mark.original..mark.followed_until;
            self.refills
                .lock()
                .await
                .insert(table, Refill { seqs, missing });
            tables.diverge(truncate, DivergenceCause::Replay, UNFILLED_REASON);
        }
    }

    async fn continue_refill(&self, tables: &SinkTables, row: &Message, mark: ResendMark) {
        let table = CapturedRow::of(row).table;
        let mut refills = self.refills.lock().await;
        let Some(refill) = refills
            .get_mut(&table)
            .filter(|refill| refill.seqs.contains(&mark.original))
        else {
            return;
        };

        refill.seqs.start = mark.original + 1;
        refill.missing -= 1;
        if refill.missing == 0 {
            refills.remove(&table);
            let tracker = &tables.store.tracker;
            tracker.withdraw(&row.qualified_table(), &tables.sink, UNFILLED_REASON);
        }
    }
}

impl VersionedBatch {
    /// Returns the outcomes of the original records. One is repeated if a later version must be.
    pub(super) fn fold(&self, result: SinkWriteResult) -> SinkWriteResult {
        let mut folded = vec![RecordOutcome::Written; self.original_len];
        match result {
            // The sink's offset has not moved for a batch that was left out entirely.
            SinkWriteResult::All if self.origins.is_empty() => {}
            SinkWriteResult::Each(outcomes) if outcomes.len() == self.origins.len() => {
                let mut previous = None;
                for (origin, outcome) in self.origins.iter().zip(outcomes) {
                    let is_own = previous.replace(origin) != Some(origin);
                    let must_repeat = matches!(outcome, RecordOutcome::Retry { .. });
                    if is_own || (must_repeat && folded[*origin] == RecordOutcome::Written) {
                        folded[*origin] = outcome;
                    }
                }
            }
            other => return other,
        }
        SinkWriteResult::Each(folded)
    }
}

impl RowVersions {
    /// Indexes a resend from a marked message on.
    async fn scan(
        tables: &SinkTables,
        sink: &mut dyn Sink,
        mark: ResendMark,
        versions_max: usize,
    ) -> Result<Self, ConnectorError> {
        let mut index = Self {
            indexed: mark.original..mark.followed_until,
            end: mark.followed_until,
            newest: HashMap::new(),
            earlier: HashMap::new(),
            earlier_count: 0,
            shapes: Vec::new(),
            shape_numbers: HashMap::new(),
            tables: HashMap::new(),
            used_at: Instant::now(),
        };

        let mut next = mark.original;
        while next < index.end {
            let mut entries = read_retained(tables, &mut next, index.end)
                .await
                .map_err(fatal)?
                .unwrap_or_default();
            // A replayed or resent message repeats an older one.
            entries.retain(|entry| entry.replay.is_none());
            let records = as_resent(tables, entries).await.map_err(fatal)?;
            for (record, row) in records.iter().zip(rows_of(tables, sink, &records).await?) {
                let is_full = index.newest.len() + index.earlier_count >= versions_max;
                if is_full
                    && record.seq > mark.original
                    && row.is_some_and(|row| !index.newest.contains_key(&row))
                {
                    index.indexed.end = index.indexed.end.min(record.seq);
                    index.add(record, None);
                } else {
                    index.add(record, row);
                }
            }
        }
        Ok(index)
    }

    fn covers(&self, mark: ResendMark) -> bool {
        self.end == mark.followed_until && self.indexed.contains(&mark.original)
    }

    fn add(&mut self, SinkRecord { seq, message }: &SinkRecord, row: Option<RowId>) {
        if !is_keyed_by_target(message) {
            let table = self
                .tables
                .entry(CapturedRow::of(message).table)
                .or_default();
            match (message.table_event(), &message.key) {
                (Some(_), _) if is_truncate(message) => {
                    table.truncate = Some(*seq);
                    table.keyless_count = 0;
                }
                (Some(_), _) => {}
                (None, Some(_)) => table.keyed_change = Some(*seq),
                (None, None) => {
                    let previous = table.keyless_change.replace(*seq);
                    table.keyless_count += u64::from(previous != Some(*seq));
                }
            }
        }
        let Some(row) = row else { return };

        let shape = self.shape_of(message);
        let Some(previous) = self.newest.insert(row, RowVersion { seq: *seq, shape }) else {
            return;
        };
        let mut earlier = self.earlier.remove(&row).unwrap_or_default();
        self.earlier_count -= earlier.len();
        earlier.push(previous);
        earlier.retain(|version| !self.replaces(shape, self.shapes.get(version.shape as usize)));
        if !earlier.is_empty() {
            self.earlier_count += earlier.len();
            self.earlier.insert(row, earlier);
        }
    }

    fn shape_of(&mut self, message: &Message) -> u32 {
        let Some(fields) = fields_of(message) else {
            return WHOLE;
        };
        if let Some(number) = self.shape_numbers.get(&fields) {
            return *number;
        }
        if self.shapes.len() >= SHAPES_MAX {
            return UNKNOWN;
        }

        let number = self.shapes.len() as u32;
        self.shapes.push(fields.clone());
        self.shape_numbers.insert(fields, number);
        number
    }

    /// Returns whether a version with the shape `later` sets all of an earlier one's fields.
    fn replaces(&self, later: u32, earlier: Option<&BTreeSet<u64>>) -> bool {
        let fields = self.shapes.get(later as usize);
        later == WHOLE
            || fields
                .zip(earlier)
                .is_some_and(|(later, earlier)| later.is_superset(earlier))
    }

    fn decide(&self, message: &Message, row: Option<RowId>, seq: u64) -> VersionWrite {
        let table = (!is_keyed_by_target(message))
            .then(|| self.tables.get(&CapturedRow::of(message).table))
            .flatten();
        if let Some(table) = table {
            // Rows without a key can be repeated only into an empty table.
            let is_refilled = table.keyed_change > Some(seq) && table.keyless_change < Some(seq);
            if table.truncate > Some(seq) || (is_truncate(message) && is_refilled) {
                return VersionWrite::Replaced;
            }
        }

        let Some((row, newest)) = row.and_then(|row| Some((row, self.newest.get(&row)?))) else {
            return VersionWrite::Alone;
        };
        let versions = self.earlier.get(&row).into_iter().flatten().chain([newest]);
        let later: Vec<&RowVersion> = versions.filter(|version| version.seq > seq).collect();
        if later.is_empty() {
            return VersionWrite::Alone;
        }

        // A replayed dead letter is not in the index, so the fields are compared here.
        let fields = fields_of(message);
        if later
            .iter()
            .any(|version| self.replaces(version.shape, fields.as_ref()))
        {
            return VersionWrite::Replaced;
        }
        let mut seqs: Vec<u64> = later.iter().map(|version| version.seq).collect();
        seqs.dedup();
        VersionWrite::Before(seqs)
    }
}

/// Returns the mark of a resent message that later ones of the same resend may follow.
fn followed_mark(message: &Message) -> Option<ResendMark> {
    ResendMark::of(message).filter(|mark| mark.original + 1 < mark.followed_until)
}

/// Returns whether a message is a captured change that overwrites what the target has for its row.
fn is_captured_change(tables: &SinkTables, message: &Message) -> bool {
    message.table_event().is_none() && !is_keyed_by_target(message) && tables.keeps_captured_rows()
}

fn is_keyless_change(tables: &SinkTables, message: &Message) -> bool {
    message.key.is_none() && is_captured_change(tables, message)
}

pub(super) fn is_truncate(message: &Message) -> bool {
    matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
}

/// Returns the hashes of the fields that a message sets, or `None` if it replaces its whole row.
fn fields_of(message: &Message) -> Option<BTreeSet<u64>> {
    let is_whole_change =
        !is_keyed_by_target(message) && message.row().is_some_and(|row| row.unchanged().is_empty());
    if is_whole_change || message.operation == Operation::Delete {
        return None;
    }

    let mut fields = BTreeSet::new();
    let document: Value = serde_json::from_slice(&message.payload.bytes()).ok()?;
    document.as_object()?;
    add_fields(&document, 0, &mut fields);
    Some(fields)
}

/// Nested fields count, because a target may merge objects.
fn add_fields(value: &Value, parent: u64, fields: &mut BTreeSet<u64>) {
    for (name, member) in value.as_object().into_iter().flatten() {
        let field = parent.rotate_left(1) ^ fingerprint(name.as_bytes());
        fields.insert(field);
        add_fields(member, field, fields);
    }
}

async fn rows_of(
    tables: &SinkTables,
    sink: &mut dyn Sink,
    records: &[SinkRecord],
) -> Result<Vec<Option<RowId>>, ConnectorError> {
    let keyed_by_target = identify(sink, records).await?;
    let rows = records
        .iter()
        .zip(keyed_by_target)
        .map(|(SinkRecord { message, .. }, row)| {
            let is_captured = is_captured_change(tables, message);
            let captured = is_captured.then(|| CapturedRow::of(message).row).flatten();
            row.map(RowId::Target).or(captured.map(RowId::Captured))
        });
    Ok(rows.collect())
}

/// Returns what the current steps make of retained messages.
async fn as_resent(
    tables: &SinkTables,
    entries: Vec<BufferEntry>,
) -> Result<Vec<SinkRecord>, StopReason> {
    let Some(current) = tables.steps.versions.current() else {
        return Ok(Vec::new());
    };
    let outputs = rehearse(tables.steps.as_if(current), tables.index, entries).await?;
    let records = outputs.into_iter().flat_map(|(seq, messages)| {
        messages
            .into_iter()
            .map(move |message| SinkRecord { seq, message })
    });
    Ok(records.collect())
}

/// Returns a row's versions in some messages. Those that are no longer retained are left out.
async fn load_versions(
    tables: &SinkTables,
    sink: &mut dyn Sink,
    seqs: &[u64],
    row: Option<RowId>,
) -> Result<Vec<Message>, ConnectorError> {
    let mut entries = Vec::new();
    for seq in seqs {
        match read_inputs(&tables.buffer, &[*seq]).await {
            Ok(read) => entries.extend(read),
            Err(_) if *seq < tables.buffer.bounds().0 => {}
            Err(reason) => return Err(fatal(reason)),
        }
    }

    let records = as_resent(tables, entries).await.map_err(fatal)?;
    let rows = rows_of(tables, sink, &records).await?;
    let versions = records.into_iter().zip(rows).filter(|(_, own)| *own == row);
    Ok(versions.map(|(record, _)| record.message).collect())
}
