//! Counts the messages that every sink has passed without a dead letter.

use std::{collections::BTreeMap, ops::Range};

use prometheus::IntCounter;

pub(super) struct SuccessCounter {
    counter: IntCounter,
    /// Everything below this sequence number has been counted or excluded.
    next: u64,
    /// Excluded ranges, keyed by start. They can overlap.
    excluded: BTreeMap<u64, u64>,
}

impl SuccessCounter {
    pub(super) fn new(counter: IntCounter, next: u64) -> Self {
        Self {
            counter,
            next,
            excluded: BTreeMap::new(),
        }
    }

    pub(super) fn exclude(&mut self, range: Range<u64>) {
        match self.excluded.range_mut(..=range.start).next_back() {
            Some((_, end)) if *end >= range.start => *end = range.end.max(*end),
            _ => drop(self.excluded.insert(range.start, range.end)),
        }
    }

    /// Counts the messages below `low`.
    pub(super) fn advance(&mut self, low: u64) {
        while let Some(first) = self
            .excluded
            .first_entry()
            .filter(|first| *first.key() < low)
        {
            let (start, end) = first.remove_entry();
            self.counter.inc_by(start.saturating_sub(self.next));
            self.next = self.next.max(end);
        }
        self.counter.inc_by(low.saturating_sub(self.next));
        self.next = self.next.max(low);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_failures_are_excluded_once() {
        let counter = IntCounter::new("test", "test").unwrap();
        let mut successes = SuccessCounter::new(counter.clone(), 10);
        for range in [14..15, 12..13, 12..13, 13..17, 19..20] {
            successes.exclude(range);
        }
        let counts = [11, 15, 18, 22].map(|low| {
            successes.advance(low);
            counter.get()
        });
        assert_eq!(counts, [1, 2, 3, 6]);
    }
}
