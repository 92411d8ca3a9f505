//! The attempts at a queue's unsettled records, and which keys are free. It does no I/O.
//!
//! A key's attempts are its *run*. The key is free once none of them is in flight. Its records are
//! settled in order, so one that is deleted early stays here until it is the first.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    mem,
    time::Duration,
};

use tokio::time::Instant;

use crate::{
    delivery::queue_calls::VISIBILITY_MAX,
    primitives::clock,
    storage::{
        attempts::JournalEntry,
        receipts::{ReceiveState, unknown_key},
        settled::RecordId,
    },
};

/// For how long a receive can be repeated, as in SQS.
const REPEAT_PERIOD: Duration = Duration::from_mins(5);

/// The latest attempt at an unsettled record.
#[derive(Clone, Copy)]
pub(super) struct Attempt {
    pub(super) state: ReceiveState,
    /// Set while it is in flight.
    pub(super) deadline: Option<Instant>,
    pub(super) custody: Custody,
    /// When this run first had the record.
    pub(super) since: Instant,
    /// Whether a repeated receive has returned it too.
    pub(super) is_repeated: bool,
}

/// Who has an attempt's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Custody {
    /// After a restart, it must first be read again.
    Unread,
    Scheduler,
    /// A task makes a dead letter of it.
    Settling,
}

/// A receive none of whose messages has changed since.
struct RepeatableReceive {
    ids: Vec<RecordId>,
    at: Instant,
}

#[derive(Default)]
pub(super) struct AttemptTable {
    attempts: BTreeMap<RecordId, Attempt>,
    deadlines: BTreeSet<(Instant, RecordId)>,
    runs: BTreeSet<(u64, RecordId)>,
    unread: BTreeSet<RecordId>,
    failing: BTreeSet<RecordId>,
    receives: HashMap<u64, RepeatableReceive>,
    /// The keys whose runs have changed since the last [`review`](Self::review).
    touched: BTreeSet<u64>,
    /// The keys that have become free with a record to repeat, in that order. Some no longer are.
    due: VecDeque<u64>,
    /// What the journal lacks.
    changed: BTreeSet<RecordId>,
}

/// The records that no consumer gets again.
#[derive(Default)]
pub(super) struct FinishedRecords {
    pub(super) deleted: Vec<RecordId>,
    pub(super) exhausted: Vec<RecordId>,
}

impl Attempt {
    pub(super) fn first(key: u64, digest: u32, now: Instant) -> Self {
        Self {
            state: ReceiveState {
                first_received_ms: clock::now_ms(),
                digest,
                key,
                ..ReceiveState::default()
            },
            deadline: None,
            custody: Custody::Scheduler,
            since: now,
            is_repeated: false,
        }
    }

    pub(super) fn hide_for(&mut self, time: Duration, now: Instant) {
        self.deadline = Some(now + time);
        self.state.visible_ms = clock::now_ms() + time.as_millis() as i64;
    }

    /// Returns how many receives count toward `max_receives`.
    pub(super) fn counted_receives(&self) -> u32 {
        self.state.receives.saturating_sub(self.state.excused)
    }

    /// Returns whether it gets a response to itself, because it may be what crashes a worker. After one
    /// failure, a whole batch is suspect, so that takes a second one, unless none is left to spare.
    pub(super) fn goes_alone(&self, max_receives: Option<u32>) -> bool {
        let failures = self.counted_receives();
        failures >= 2 || (failures == 1 && max_receives == Some(2))
    }

    fn is_waiting(&self) -> bool {
        self.custody == Custody::Scheduler && !self.state.is_deleted
    }

    fn is_failing(&self) -> bool {
        self.is_waiting() && self.counted_receives() > u32::from(self.deadline.is_some())
    }
}

impl AttemptTable {
    pub(super) fn restore(states: BTreeMap<RecordId, ReceiveState>, now: Instant) -> Self {
        let now_ms = clock::now_ms();
        let mut table = Self::default();
        for (id, state) in states {
            let left = Duration::from_millis(state.visible_ms.saturating_sub(now_ms).max(0) as u64);
            let attempt = Attempt {
                state,
                deadline: (!state.is_deleted).then(|| now + left.min(VISIBILITY_MAX)),
                custody: Custody::Unread,
                since: now,
                is_repeated: false,
            };
            table.put(id, attempt);
            table.add_to_receive(state.request, id, now);
        }
        table.changed.clear();
        table
    }

    pub(super) fn len(&self) -> usize {
        self.attempts.len()
    }

    pub(super) fn in_flight(&self) -> usize {
        self.deadlines.len()
    }

    pub(super) fn unread(&self) -> &BTreeSet<RecordId> {
        &self.unread
    }

    pub(super) fn get(&self, id: RecordId) -> Option<&Attempt> {
        self.attempts.get(&id)
    }

    pub(super) fn oldest(&self) -> Option<(RecordId, &Attempt)> {
        (self.attempts.first_key_value()).map(|(id, attempt)| (*id, attempt))
    }

    /// Returns the oldest record from a sequence number on that a consumer has failed to delete in time.
    pub(super) fn failing_from(&self, seq: u64) -> Option<(RecordId, &Attempt)> {
        let id = self.failing.range(RecordId { seq, part: 0 }..).next()?;
        Some((*id, &self.attempts[id]))
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    pub(super) fn put(&mut self, id: RecordId, attempt: Attempt) {
        let previous = self.attempts.insert(id, attempt);
        if let Some(previous) = &previous {
            self.unindex(id, previous);
        }
        if previous.is_none_or(|previous| previous.state != attempt.state) {
            self.changed.insert(id);
        }

        let previous_key = previous.map(|previous| previous.state.key);
        if previous_key != Some(attempt.state.key) {
            if let Some(key) = previous_key {
                self.runs.remove(&(key, id));
                self.touched.insert(key);
            }
            self.runs.insert((attempt.state.key, id));
        }
        if let Some(deadline) = attempt.deadline {
            self.deadlines.insert((deadline, id));
        } else {
            self.touched.insert(attempt.state.key);
        }
        if attempt.custody == Custody::Unread {
            self.unread.insert(id);
        }
        if attempt.is_failing() {
            self.failing.insert(id);
        }
    }

    /// Takes the unread attempts before a record out of its key's run, which they would hold up (I14).
    /// Their records were settled just before a crash, or have other keys now.
    pub(super) fn detach_unread_before(&mut self, key: u64, record: RecordId) {
        if self.unread.is_empty() {
            return;
        }

        let stale: Vec<RecordId> = (self.run(key))
            .take_while(|(id, _)| *id < record)
            .filter_map(|(id, attempt)| (attempt.custody == Custody::Unread).then_some(id))
            .collect();
        for id in stale {
            self.update(id, |attempt| attempt.state.key = unknown_key(id));
        }
    }

    /// Changes an attempt, if there is one.
    pub(super) fn update(&mut self, id: RecordId, change: impl FnOnce(&mut Attempt)) {
        if let Some(mut attempt) = self.get(id).copied() {
            change(&mut attempt);
            self.put(id, attempt);
        }
    }

    /// Like [`Self::update`], for a change after which its receive cannot be repeated.
    pub(super) fn modify(&mut self, id: RecordId, change: impl FnOnce(&mut Attempt)) {
        let mut request = 0;
        self.update(id, |attempt| {
            request = mem::take(&mut attempt.state.request);
            change(attempt);
        });
        self.end_receive(request);
    }

    pub(super) fn remove(&mut self, id: RecordId) {
        if let Some(attempt) = self.attempts.remove(&id) {
            self.unindex(id, &attempt);
            self.runs.remove(&(attempt.state.key, id));
            self.end_receive(attempt.state.request);
            self.touched.insert(attempt.state.key);
            self.changed.insert(id);
        }
    }

    /// Notes that a receive has returned a record. Without an ID, which is 0, it cannot be repeated.
    pub(super) fn add_to_receive(&mut self, request: u64, id: RecordId, now: Instant) {
        if request == 0 {
            return;
        }

        let receive = self.receives.entry(request).or_insert(RepeatableReceive {
            ids: Vec::new(),
            at: now,
        });
        if receive.at != now {
            receive.ids.clear();
            receive.at = now;
        }
        receive.ids.push(id);
    }

    /// Returns the records of a receive, if it can be repeated.
    pub(super) fn receive(&self, request: u64, now: Instant) -> Option<&[RecordId]> {
        let receive = self.receives.get(&request)?;
        (now < receive.at + REPEAT_PERIOD).then_some(&receive.ids)
    }

    /// Makes the records visible whose time is up.
    pub(super) fn expire(&mut self, now: Instant) {
        while let Some(&(_, id)) = self.deadlines.first().filter(|(at, _)| *at <= now) {
            let key = self.attempts[&id].state.key;
            let mut earlier = self.run(key).take_while(|(other, _)| *other < id);
            // A worker stops at the first message of a key that fails, so it has not tried this one.
            let is_excused = earlier.any(|(_, attempt)| !attempt.state.is_deleted);
            drop(earlier);

            self.modify(id, |attempt| {
                attempt.deadline = None;
                if is_excused {
                    attempt.state.excused = attempt.state.receives;
                }
            });
        }
    }

    pub(super) fn needs_review(&self) -> bool {
        !self.touched.is_empty()
    }

    /// Looks at the runs that have changed. The caller must settle the records that it returns.
    pub(super) fn review(&mut self, max_receives: Option<u32>) -> FinishedRecords {
        let mut finished = FinishedRecords::default();
        for key in mem::take(&mut self.touched) {
            let deleted = self.run(key).take_while(|(_, attempt)| {
                attempt.custody == Custody::Scheduler && attempt.state.is_deleted
            });
            finished.deleted.extend(deleted.map(|(id, _)| id));

            let Some((id, first)) = self.run(key).next() else {
                continue;
            };
            if !first.is_waiting() || first.deadline.is_some() {
                continue;
            }
            if max_receives.is_some_and(|limit| first.counted_receives() >= limit) {
                finished.exhausted.push(id);
            } else if self.is_free(key) {
                self.due.push_back(key);
            }
        }
        finished
    }

    /// Returns the first record of the key that has waited longest for a repeat.
    pub(super) fn next_repeat(&mut self, max_receives: Option<u32>) -> Option<Attempt> {
        while let Some(&key) = self.due.front() {
            let first = self.run(key).next().map(|(_, first)| *first);
            let is_due = first.is_some_and(|first| {
                first.is_waiting()
                    && max_receives.is_none_or(|limit| first.counted_receives() < limit)
            });
            if is_due && self.is_free(key) {
                return first;
            }
            self.due.pop_front();
        }
        None
    }

    /// Takes some of the first records of that key. They are hidden for the moment, so that the caller
    /// gets no others of the key.
    pub(super) fn take_repeat(&mut self, records_max: usize, now: Instant) -> Vec<RecordId> {
        let Some(key) = self.due.pop_front() else {
            return Vec::new();
        };

        let ids: Vec<RecordId> = self
            .run(key)
            .filter(|(_, attempt)| !attempt.state.is_deleted)
            .take_while(|(_, attempt)| attempt.is_waiting())
            .map(|(id, _)| id)
            .take(records_max)
            .collect();
        for id in &ids {
            self.update(*id, |attempt| attempt.deadline = Some(now));
        }
        ids
    }

    pub(super) fn states(&self) -> impl ExactSizeIterator<Item = (RecordId, ReceiveState)> {
        (self.attempts.iter()).map(|(id, attempt)| (*id, attempt.state))
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Returns what has changed since the last call.
    pub(super) fn take_changes(&mut self) -> impl Iterator<Item = JournalEntry> {
        let changed = mem::take(&mut self.changed);
        changed.into_iter().map(|id| match self.get(id) {
            Some(attempt) => JournalEntry::Attempt(id, attempt.state),
            None => JournalEntry::End(id),
        })
    }

    /// Keeps a receive from being repeated, also after a restart.
    fn end_receive(&mut self, request: u64) {
        for id in self
            .receives
            .remove(&request)
            .into_iter()
            .flat_map(|it| it.ids)
        {
            if let Some(attempt) = self.attempts.get_mut(&id) {
                attempt.state.request = 0;
                self.changed.insert(id);
            }
        }
    }

    fn run(&self, key: u64) -> impl Iterator<Item = (RecordId, &Attempt)> {
        self.runs
            .range((key, RecordId::default())..)
            .take_while(move |(other, _)| *other == key)
            .map(|(_, id)| (*id, &self.attempts[id]))
    }

    fn is_free(&self, key: u64) -> bool {
        self.run(key).all(|(_, attempt)| attempt.deadline.is_none())
    }

    fn unindex(&mut self, id: RecordId, attempt: &Attempt) {
        if let Some(deadline) = attempt.deadline {
            self.deadlines.remove(&(deadline, id));
        }
        self.unread.remove(&id);
        self.failing.remove(&id);
    }
}
