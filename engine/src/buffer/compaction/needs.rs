//! Which messages of a buffer its sinks still need.

use std::collections::{BTreeMap, BTreeSet};

use hermod_wal::LogReadLimit;

use crate::{
    buffer::parking::{ParkedReadError, ParkedStream},
    storage::{
        kept::FinishedParts,
        settled::{RecordId, SettledChange, SettledRanges},
    },
};

/// I9: from the first parked record beyond these on, every message counts as needed.
const PARKED_MAX: usize = 250_000;

const SCAN_LIMIT: LogReadLimit = LogReadLimit {
    records: 4096,
    bytes: 1 << 20,
};

/// What one sink has yet to finish.
pub(super) struct SinkNeeds {
    cursor: u64,
    /// It is empty unless the sink is a queue with a journal. Others repeat all from their cursor on.
    settled: SettledRanges,
    /// I3: a restart may take these back from their streams, and then reads them from the buffer.
    parked: BTreeSet<RecordId>,
    /// The digest and the number of parts of each split message among them.
    splits: BTreeMap<u64, (u64, usize)>,
    journal: u64,
}

impl SinkNeeds {
    pub(super) fn from_cursor(cursor: u64) -> Self {
        Self::of_queue(cursor, SettledRanges::default(), 0)
    }

    /// The caller must then [add](Self::add_parked) each stream of its parked records.
    pub(super) fn of_queue(cursor: u64, settled: SettledRanges, journal: u64) -> Self {
        Self {
            cursor,
            settled,
            parked: BTreeSet::new(),
            splits: BTreeMap::new(),
            journal,
        }
    }

    /// Blocks on disk I/O.
    pub(super) fn add_parked(&mut self, stream: &ParkedStream) -> Result<(), ParkedReadError> {
        let mut position = stream.partition_point(|seq| seq < self.cursor)?;
        while let Some((first, records)) = stream.read_undamaged(position, SCAN_LIMIT)?
            && self.settled.reaches(records[0].seq)
        {
            position = first + records.len() as u64;
            for record in records {
                self.parked.extend(record.ids());
                if !record.split.is_empty() {
                    self.splits
                        .insert(record.seq, (record.digest, record.split.len()));
                }
            }

            while self.parked.len() > PARKED_MAX
                && let Some(last) = self.parked.pop_last()
            {
                self.settled.apply(SettledChange::Forget(last.seq));
                self.splits.remove(&last.seq);
            }
        }
        Ok(())
    }

    /// Returns the number after the last message that it has settled.
    pub(super) fn reach(&self) -> u64 {
        self.settled
            .ranges()
            .last()
            .map_or(self.cursor, |last| last.end)
    }

    pub(super) fn needs(&self, seq: u64) -> bool {
        self.next_needed(seq) == seq
    }

    /// Returns the first message from a sequence number on that it needs.
    pub(super) fn next_needed(&self, seq: u64) -> u64 {
        let seq = seq.max(self.cursor);
        let parked = self.parked.range(RecordId { seq, part: 0 }..).next();
        let unsettled = self.settled.next_unsettled(seq);
        parked.map_or(unsettled, |id| id.seq.min(unsettled))
    }

    /// Returns what it has finished of a message that its cursor has not passed.
    pub(super) fn finished(&self, seq: u64) -> Option<FinishedParts> {
        if seq < self.cursor {
            return None;
        }

        let mut finished = FinishedParts {
            journal: self.journal,
            digest: 0,
            parts: Vec::new(),
        };
        if !self.needs(seq) {
            return Some(finished);
        }

        if let Some((digest, parts)) = self.settled.parts(seq) {
            finished.digest = digest;
            finished.parts.extend(parts);
        } else if let Some((digest, count)) = self.splits.get(&seq)
            && self.settled.contains(seq)
        {
            finished.digest = *digest;
            finished.parts.extend(0..*count);
        }
        (finished.parts).retain(|&part| !self.parked.contains(&RecordId { seq, part }));
        (!finished.parts.is_empty()).then_some(finished)
    }
}
