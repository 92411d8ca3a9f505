//! Operator state: an in-memory ordered map whose changes are logged to a stream of the write-ahead
//! log.
//!
//! Each record holds the changes of one write and often a *range snapshot*: the current entries
//! between two keys. Successive range snapshots cycle through the key space. Each is about as large
//! as the changes since the previous one, up to about 1 MiB; any excess carries over to the next
//! ones. Records before the oldest live range snapshot are trimmed. The stream is therefore about
//! twice the size of the state, which also bounds the work of recovery. See
//! `docs/formats/contents.md` for the record format.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Bound,
};

use bytes::Bytes;

use super::{StateDecoder, StateEncoder};
use crate::storage::{
    envelope,
    wire::{WireError, WireFieldReader, put_bytes},
};

/// Format 2 has the records of format 1, but keys and values that its readers would misread.
const FORMAT: u8 = 2;

// State stores messages as envelopes. A new envelope format needs a new state format too, so that
// older versions reject the state instead of losing it.
const _: () = assert!(
    envelope::FORMAT == 5,
    "bump the operator state format along with the envelope format"
);

const PUT: u8 = 1;
const REMOVE: u8 = 2;
const RANGE_SNAPSHOT: u8 = 3;

/// Bytes of changes that trigger a range snapshot.
const RANGE_SNAPSHOT_THRESHOLD: usize = 64 << 10;

/// Maximum size of a range snapshot, excluding its last entry. Any excess carries over to later
/// writes.
const RANGE_SNAPSHOT_BYTES_MAX: usize = 1 << 20;

/// Per-entry memory overhead of the map and the allocator.
const ENTRY_OVERHEAD_BYTES: usize = 96;

/// Per-change overhead in a record.
const CHANGE_OVERHEAD_BYTES: usize = 9;

type StateKey = Box<[u8]>;

#[derive(Debug)]
struct StateSlot {
    value: Box<[u8]>,
    /// Whether the key is listed in `changed`.
    is_changed: bool,
}

/// The entries of an operator's state, and how much of it has been persisted.
#[derive(Debug, Default)]
pub(crate) struct OperatorStateStore {
    entries: BTreeMap<StateKey, StateSlot>,
    /// Number of entries by the first byte of their key.
    counts: BTreeMap<Option<u8>, u64>,
    bytes: usize,
    changed_keys: Vec<StateKey>,
    /// Size of the changed keys and values.
    changed_bytes: usize,
    /// Bytes of changes not yet offset by a range snapshot.
    snapshot_debt: usize,
    is_range_requested: bool,
    /// First key of the next range snapshot.
    next_range_start: StateKey,
    /// Number of times that range snapshots have restarted from the first key.
    round: u64,
    /// Live range snapshots, oldest first.
    ranges: VecDeque<RangeSnapshot>,
    /// The start of the open transaction, if any.
    undo: Option<TransactionStart>,
    /// The keys in the undo log, end to end. Every message has a transaction, so this is reused.
    undo_keys: Vec<u8>,
    /// The start of each changed key in `undo_keys` and its previous slot, in order of change.
    undo_slots: Vec<(usize, Option<StateSlot>)>,
}

/// The sizes that a rollback restores.
#[derive(Debug)]
struct TransactionStart {
    changed_len: usize,
    changed_bytes: usize,
    bytes: usize,
}

/// A range snapshot in the stream.
#[derive(Debug)]
struct RangeSnapshot {
    /// Exclusive end key, or `None` if the range is unbounded.
    to: Option<StateKey>,
    round: u64,
    /// Sequence number of the record that contains it.
    seq: u64,
}

/// A record to write, and the bookkeeping to apply once it is written.
#[derive(Debug)]
pub(crate) struct StateDelta {
    pub(crate) record: Vec<u8>,
    range: Option<(bool, Option<StateKey>)>,
}

impl StateDelta {
    /// Returns whether the record has neither changes nor a range snapshot.
    pub(crate) fn is_empty(&self) -> bool {
        self.record == [FORMAT]
    }
}

impl OperatorStateStore {
    /// Returns the approximate memory usage in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the number of entries.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the number of entries whose keys start with `kind`.
    pub(crate) fn count_of(&self, kind: u8) -> u64 {
        self.counts.get(&Some(kind)).copied().unwrap_or(0)
    }

    fn insert_entry(&mut self, key: StateKey, slot: StateSlot) {
        let kind = key.first().copied();
        if self.entries.insert(key, slot).is_none() {
            *self.counts.entry(kind).or_default() += 1;
        }
    }

    fn remove_entry(&mut self, key: &[u8]) -> Option<(StateKey, StateSlot)> {
        let removed = self.entries.remove_entry(key)?;
        *self.counts.entry(key.first().copied()).or_default() -= 1;
        Some(removed)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.entries.get(key).map(|slot| &*slot.value)
    }

    /// Returns the time that is stored under the key `kind`, or `i64::MIN` if there is none.
    pub(crate) fn time_of(&self, kind: u8) -> i64 {
        self.get(&[kind])
            .map_or(i64::MIN, |time| StateDecoder::new(time).time())
    }

    /// Returns the first entry at or after `key`.
    pub(crate) fn first_from(&self, key: &[u8]) -> Option<(&[u8], &[u8])> {
        let from = (Bound::Included(key), Bound::Unbounded);
        let (key, slot) = self.entries.range::<[u8], _>(from).next()?;
        Some((key, &slot.value))
    }

    /// Returns the entries whose keys start with `prefix`, in key order.
    pub(crate) fn with_prefix<'a>(
        &'a self,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let entries = self.entries.range::<[u8], _>(from);
        let entries = entries.take_while(move |(key, _)| key.starts_with(prefix));
        entries.map(|(key, slot)| (&**key, &*slot.value))
    }

    /// Returns the entries whose keys start with `prefix`, followed by `time_ms` or a later time.
    pub(crate) fn since<'a>(
        &'a self,
        prefix: &'a [u8],
        time_ms: i64,
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let time = StateEncoder::default().time(time_ms).into_bytes();
        let first = [prefix, &time[..]].concat();
        self.entries
            .range::<[u8], _>((Bound::Included(&first[..]), Bound::Unbounded))
            .take_while(move |(key, _)| key.starts_with(prefix))
            .map(|(key, slot)| (&**key, &*slot.value))
    }

    /// Starts a transaction, which ends with [`commit`](Self::commit) or
    /// [`rollback`](Self::rollback).
    pub(crate) fn begin_transaction(&mut self) {
        self.undo = Some(TransactionStart {
            changed_len: self.changed_keys.len(),
            changed_bytes: self.changed_bytes,
            bytes: self.bytes,
        });
    }

    pub(crate) fn commit(&mut self) {
        self.undo = None;
        self.undo_keys.clear();
        self.undo_slots.clear();
    }

    pub(crate) fn rollback(&mut self) {
        let Some(undo) = self.undo.take() else {
            return;
        };
        while let Some((start, slot)) = self.undo_slots.pop() {
            let key: StateKey = self.undo_keys.drain(start..).collect();
            match slot {
                Some(slot) => self.insert_entry(key, slot),
                None => drop(self.remove_entry(&key)),
            }
        }
        self.changed_keys.truncate(undo.changed_len);
        (self.changed_bytes, self.bytes) = (undo.changed_bytes, undo.bytes);
    }

    fn record_undo(&mut self, key: &[u8], slot: Option<StateSlot>) {
        if self.undo.is_some() {
            self.undo_slots.push((self.undo_keys.len(), slot));
            self.undo_keys.extend_from_slice(key);
        }
    }

    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) {
        let slot = StateSlot {
            value: value.into(),
            is_changed: true,
        };
        self.bytes += value.len();
        self.changed_bytes += value.len();
        if let Some(existing) = self.entries.get_mut(key) {
            let existing_bytes = existing.value.len();
            self.bytes -= existing_bytes;
            let existing = std::mem::replace(existing, slot);
            let was_changed = existing.is_changed;
            self.record_undo(key, Some(existing));
            if was_changed {
                self.changed_bytes -= existing_bytes;
            } else {
                self.record_change(key.into());
            }
        } else {
            self.bytes += key.len() + ENTRY_OVERHEAD_BYTES;
            self.insert_entry(key.into(), slot);
            self.record_undo(key, None);
            self.record_change(key.into());
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        let Some((key, slot)) = self.remove_entry(key) else {
            return;
        };
        self.bytes -= key.len() + slot.value.len() + ENTRY_OVERHEAD_BYTES;
        if slot.is_changed {
            self.changed_bytes -= slot.value.len();
        } else {
            self.record_change(key.clone());
        }
        self.record_undo(&key, Some(slot));
    }

    fn record_change(&mut self, key: StateKey) {
        self.changed_bytes += key.len() + CHANGE_OVERHEAD_BYTES;
        self.changed_keys.push(key);
    }

    /// Returns the approximate size of the next delta.
    pub(crate) fn changed_bytes(&self) -> usize {
        self.changed_bytes
    }

    /// Returns the sequence number of the oldest record that is still needed.
    pub(crate) fn first_needed(&self) -> u64 {
        self.ranges.front().map_or(0, |range| range.seq)
    }

    /// Returns whether anything is to be written.
    pub(crate) fn is_changed(&self) -> bool {
        !self.changed_keys.is_empty() || self.is_range_requested
    }

    /// Has the next delta include a range snapshot of the largest size.
    pub(crate) fn request_range_snapshot(&mut self) {
        self.snapshot_debt = self.snapshot_debt.max(RANGE_SNAPSHOT_BYTES_MAX);
        self.is_range_requested = true;
    }

    /// Encodes the pending changes as a record, which must be written before the next call. The
    /// argument limits the bytes that a range snapshot can add.
    pub(crate) fn take_delta(&mut self, budget: usize) -> StateDelta {
        let mut record = vec![FORMAT];
        self.is_range_requested = false;
        self.changed_bytes = 0;
        for key in std::mem::take(&mut self.changed_keys) {
            if let Some(slot) = self.entries.get_mut(&key) {
                slot.is_changed = false;
                record.push(PUT);
                put_bytes(&mut record, &key);
                put_bytes(&mut record, &slot.value);
            } else {
                record.push(REMOVE);
                put_bytes(&mut record, &key);
            }
        }
        self.snapshot_debt += record.len();
        let needs_range = self.snapshot_debt >= RANGE_SNAPSHOT_THRESHOLD;
        let range = needs_range.then(|| self.put_range_snapshot(&mut record, budget));
        StateDelta {
            record,
            range: range.flatten(),
        }
    }

    /// Appends a range snapshot if it fits.
    fn put_range_snapshot(
        &mut self,
        record: &mut Vec<u8>,
        budget: usize,
    ) -> Option<(bool, Option<StateKey>)> {
        let mut entries = Vec::new();
        let (mut count, mut to) = (0_u32, None);
        let from = (Bound::Included(&*self.next_range_start), Bound::Unbounded);
        for (key, slot) in self.entries.range::<[u8], _>(from) {
            let has_enough = entries.len() >= self.snapshot_debt.min(RANGE_SNAPSHOT_BYTES_MAX);
            let entry_bytes = key.len() + slot.value.len() + CHANGE_OVERHEAD_BYTES;
            if has_enough || entries.len() + entry_bytes > budget {
                to = Some(key.clone());
                break;
            }
            put_bytes(&mut entries, key);
            put_bytes(&mut entries, &slot.value);
            count += 1;
        }
        if count == 0 && to.is_some() {
            return None;
        }
        record.push(RANGE_SNAPSHOT);
        put_bytes(record, &self.next_range_start);
        record.push(u8::from(to.is_some()));
        put_bytes(record, to.as_deref().unwrap_or_default());
        record.extend_from_slice(&count.to_le_bytes());
        record.extend_from_slice(&entries);
        self.snapshot_debt = self.snapshot_debt.saturating_sub(entries.len());
        if to.is_none() {
            // The whole key space has been rewritten.
            self.snapshot_debt = 0;
        }
        Some((self.next_range_start.is_empty(), to))
    }

    /// Records that a delta has been written to the log.
    pub(crate) fn mark_written(&mut self, delta: StateDelta, seq: u64) {
        if let Some((is_first, to)) = delta.range {
            self.record_range(is_first, to, seq);
        }
    }

    fn record_range(&mut self, is_first: bool, to: Option<StateKey>, seq: u64) {
        self.round += u64::from(is_first);
        let round = self.round;
        let is_covered = |old: &RangeSnapshot| {
            let ends_before = match (&old.to, &to) {
                (_, None) => true,
                (Some(old), Some(new)) => old <= new,
                (None, Some(_)) => false,
            };
            old.round < round && ends_before
        };
        while self.ranges.front().is_some_and(is_covered) {
            self.ranges.pop_front();
        }
        self.next_range_start = to.clone().unwrap_or_default();
        self.ranges.push_back(RangeSnapshot { to, round, seq });
    }

    /// Encodes all entries as one record that replaces any earlier state.
    pub(crate) fn snapshot(&self) -> Vec<u8> {
        let mut record = vec![FORMAT, RANGE_SNAPSHOT];
        put_bytes(&mut record, &[]);
        record.push(0);
        put_bytes(&mut record, &[]);
        record.extend_from_slice(&(self.entries.len() as u32).to_le_bytes());
        for (key, slot) in &self.entries {
            put_bytes(&mut record, key);
            put_bytes(&mut record, &slot.value);
        }
        record
    }

    /// Creates an empty store for a stream that starts at sequence number `first`.
    pub(crate) fn new(first: u64) -> Self {
        let mut store = Self::default();
        // The whole stream is needed until every key has been snapshotted once.
        store.ranges.push_back(RangeSnapshot {
            to: None,
            round: 0,
            seq: first,
        });
        store
    }

    /// Applies a record. Records must be applied in order.
    ///
    /// # Errors
    /// Fails if the record is malformed or has an unsupported format.
    pub(crate) fn apply(&mut self, record: &Bytes, seq: u64) -> Result<(), WireError> {
        let mut fields = WireFieldReader::new(record);
        fields.format("operator state", FORMAT)?;
        while !fields.is_empty() {
            let offset = fields.offset();
            match fields.u8()? {
                PUT => {
                    let key = fields.bytes()?;
                    self.put(&key, &fields.bytes()?);
                }
                REMOVE => self.remove(&fields.bytes()?),
                RANGE_SNAPSHOT => self.apply_range_snapshot(&mut fields, seq)?,
                other => {
                    return Err(WireError::Unknown {
                        what: "change",
                        value: u64::from(other),
                        at: offset,
                    });
                }
            }
        }
        self.changed_bytes = 0;
        for key in std::mem::take(&mut self.changed_keys) {
            if let Some(slot) = self.entries.get_mut(&key) {
                slot.is_changed = false;
            }
        }
        Ok(())
    }

    fn apply_range_snapshot(
        &mut self,
        fields: &mut WireFieldReader<'_>,
        seq: u64,
    ) -> Result<(), WireError> {
        let from = fields.bytes()?;
        let has_end = fields.u8()? != 0;
        let end = fields.bytes()?;
        let count = fields.u32()?;
        let mut next: StateKey = from.as_ref().into();
        // Keys in the range that the snapshot lacks have been removed.
        for _ in 0..count {
            let key = fields.bytes()?;
            self.remove_between(&next, Some(&key));
            self.put(&key, &fields.bytes()?);
            next = key.iter().copied().chain([0]).collect();
        }
        self.remove_between(&next, has_end.then_some(&end[..]));
        self.record_range(from.is_empty(), has_end.then(|| end.as_ref().into()), seq);
        Ok(())
    }

    fn remove_between(&mut self, from: &[u8], to: Option<&[u8]>) {
        while let Some((key, _)) = self.first_from(from) {
            if to.is_some_and(|to| key >= to) {
                return;
            }
            let key: StateKey = key.into();
            self.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests;
