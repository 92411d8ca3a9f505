//! Counts the messages that every sink has passed without a dead letter.

use std::{collections::BTreeMap, ops::Range};

use prometheus::IntCounter;

pub(super) struct SuccessCounter {
    counter: IntCounter,
    /// Everything below this sequence number has been counted or excluded.
    next: u64,
    /// Excluded ranges, keyed by start. They can overlap.
    excluded: BTreeMap<u64, u64>,
    /// How many messages below `next` are not counted yet, because as many are parked.
    withheld: u64,
}

impl SuccessCounter {
    pub(super) fn new(counter: IntCounter, next: u64, parked: u64) -> Self {
        Self {
            withheld: parked,
            counter,
            next,
            excluded: BTreeMap::new(),
        }
    }

    pub(super) fn exclude(&mut self, range: Range<u64>) {
        if range.end <= self.next {
            // The message was parked.
            self.withheld = self.withheld.saturating_sub(range.end - range.start);
            return;
        }
        match self.excluded.range_mut(..=range.start).next_back() {
            Some((_, end)) if *end >= range.start => *end = range.end.max(*end),
            _ => drop(self.excluded.insert(range.start, range.end)),
        }
    }

    /// Counts the messages below `low`, less the parked ones.
    pub(super) fn advance(&mut self, low: u64, parked: u64) {
        while let Some(first) = self
            .excluded
            .first_entry()
            .filter(|first| *first.key() < low)
        {
            let (start, end) = first.remove_entry();
            self.withheld += start.saturating_sub(self.next);
            self.next = self.next.max(end);
        }
        self.withheld += low.saturating_sub(self.next);
        self.next = self.next.max(low);

        self.counter.inc_by(self.withheld.saturating_sub(parked));
        self.withheld = self.withheld.min(parked);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_failures_are_excluded_once() {
        let counter = IntCounter::new("test", "test").unwrap();
        let mut successes = SuccessCounter::new(counter.clone(), 10, 0);
        for range in [14..15, 12..13, 12..13, 13..17, 19..20] {
            successes.exclude(range);
        }
        let counts = [11, 15, 18, 22].map(|low| {
            successes.advance(low, 0);
            counter.get()
        });
        assert_eq!(counts, [1, 2, 3, 6]);
    }
}
