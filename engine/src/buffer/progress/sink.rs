//! The progress of one sink. Its *cursor* is where it reads the buffer after a restart. Its *mark* is
//! how far it has delivered, which is behind the cursor while records are parked (I3).

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    ops::Range,
};

use hermod_wal::StreamId;

use super::ProgressMark;
use crate::storage::{failure_clocks::FailureClocks, settled::SettledRanges};

/// How many source positions are kept between the mark and the cursor (I9). With fewer, the source
/// is acknowledged in larger steps.
const WITHHELD_MAX: usize = 64;

/// How many of the newest parked messages are known by their sequence numbers (I9).
const LISTED_MAX: usize = 65_536;

/// A change of what a sink has parked.
#[derive(Clone, Debug, Default)]
pub(crate) struct ParkedUpdate {
    pub(crate) oldest: Option<u64>,
    pub(crate) oldest_ms: Option<i64>,
    /// The number of parts, and how many of them are not their record's first.
    pub(crate) records: u64,
    pub(crate) further_parts: u64,
    /// The sequence number of each record that was added.
    pub(crate) parked: Vec<u64>,
    /// The same for each record that was removed.
    pub(crate) released: Vec<u64>,
    /// The replayed dead letters among those. Other dead letters may wait for them.
    pub(crate) finished_replays: Vec<u64>,
    /// Any lower sequence number may have been parked by an earlier run.
    pub(crate) unlisted_until: u64,
    /// The first position that each stream still needs.
    pub(crate) trims: HashMap<StreamId, u64>,
}

#[derive(Debug, Default)]
pub(super) struct SinkProgress {
    pub(super) cursor: u64,
    pub(super) mark: ProgressMark,
    /// Sequence number after the messages that the mark's position came from.
    pub(super) position_seq: u64,
    /// What is delivered or parked ahead of the cursor.
    pub(super) settled: SettledRanges,
    pub(super) failure_clocks: FailureClocks,
    /// The register with what the consumers of a queue hold.
    pub(super) receipts: Option<Vec<u8>>,
    pub(super) oldest_parked: Option<u64>,
    pub(super) oldest_parked_ms: Option<i64>,
    pub(super) parked_records: u64,
    pub(super) further_parts: u64,
    pub(super) parked_keys: Option<BTreeSet<u64>>,
    pub(super) buffered_keys: Option<BTreeSet<u64>>,
    pub(super) trims: HashMap<StreamId, u64>,
    withheld: VecDeque<ProgressMark>,
    /// The number of parked records of each message from `unlisted_until` on.
    listed: BTreeMap<u64, u32>,
    unlisted_until: u64,
    finished_replays: BTreeSet<u64>,
}

impl SinkProgress {
    pub(super) fn new(cursor: u64) -> Self {
        Self {
            cursor,
            mark: ProgressMark::at(cursor),
            ..Self::default()
        }
    }

    pub(super) fn advance(&mut self, mark: ProgressMark) {
        debug_assert!(mark.next >= self.cursor, "a cursor never moves back");
        self.cursor = mark.next;
        self.settled.trim(mark.next);
        if mark.position.is_some() {
            self.withhold(mark);
        }
        self.move_mark();
    }

    pub(super) fn update_parked(&mut self, update: ParkedUpdate) {
        self.oldest_parked = update.oldest;
        self.oldest_parked_ms = update.oldest_ms;
        self.parked_records = update.records;
        self.further_parts = update.further_parts;
        self.trims.extend(update.trims);
        self.unlisted_until = self.unlisted_until.max(update.unlisted_until);

        for seq in update.parked {
            *self.listed.entry(seq).or_default() += 1;
        }
        for seq in update.released {
            if let Some(records @ 2..) = self.listed.remove(&seq) {
                self.listed.insert(seq, records - 1);
            }
        }
        self.finished_replays.extend(update.finished_replays);

        while self.finished_replays.len() > LISTED_MAX {
            self.finished_replays.pop_first();
        }
        while self.listed.len() > LISTED_MAX
            && let Some((seq, _)) = self.listed.pop_first()
        {
            self.unlisted_until = self.unlisted_until.max(seq + 1);
        }
        self.move_mark();
    }

    /// Returns whether all of the messages are confirmed, dead-lettered or dropped. Returns `None` if
    /// they may be parked.
    pub(super) fn has_finished(&self, seqs: &Range<u64>) -> Option<bool> {
        if seqs.end <= self.mark.next {
            return Some(true);
        }

        let ahead = seqs.start.max(self.cursor)..seqs.end;
        let is_settled = ahead.is_empty() || self.settled.covers(&ahead);
        if !is_settled || self.listed.range(seqs.clone()).next().is_some() {
            return Some(false);
        }
        let may_be_parked = self.oldest_parked.is_some_and(|oldest| oldest < seqs.end)
            && seqs.start < self.unlisted_until
            && !self.finished_replays.contains(&seqs.start);
        (!may_be_parked).then_some(true)
    }

    pub(super) fn unfinished_in(&self, seqs: &Range<u64>) -> u64 {
        let may_be_parked = self.oldest_parked.is_some_and(|oldest| oldest < seqs.end);
        let listed_from = if may_be_parked {
            self.unlisted_until.clamp(seqs.start, seqs.end)
        } else {
            seqs.start
        };

        let listed = listed_from..seqs.end;
        let parked = self.listed.range(listed.clone()).count() as u64;
        listed_from - seqs.start + self.settled.unsettled_in(&listed) + parked
    }

    /// Returns how many messages below `end` are ahead of the cursor or parked.
    pub(super) fn backlog(&self, end: u64) -> u64 {
        (end.saturating_sub(self.cursor) + self.parked_records)
            .min(end.saturating_sub(self.mark.next))
    }

    fn withhold(&mut self, mark: ProgressMark) {
        self.withheld.push_back(mark);
        if self.withheld.len() <= WITHHELD_MAX {
            return;
        }

        // Merge where the marks are densest, so that they stay spread out.
        let densest = (2..self.withheld.len())
            .min_by_key(|&index| self.withheld[index].next - self.withheld[index - 2].next);
        if let Some(index) = densest
            && let Some(later) = self.withheld.remove(index)
        {
            self.withheld[index - 1].advance_to(later);
        }
    }

    /// I1: no position after a parked record is acknowledged as delivered.
    fn move_mark(&mut self) {
        let next = self.cursor.min(self.oldest_parked.unwrap_or(u64::MAX));
        while let Some(mark) = self.withheld.pop_front_if(|mark| mark.next <= next) {
            self.position_seq = mark.next;
            self.mark.advance_to(mark);
        }
        self.mark.next = next;
    }
}
