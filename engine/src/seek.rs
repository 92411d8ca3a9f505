//! Finds messages of a buffer by their time.
//!
//! Messages stand in the order in which they came. A dead letter that was put back has the time at which it first came, which is
//! out of that order: it counts with the last other message before it.

use std::ops::Range;

use hermod_wal::{Log, ReadLimit, Seq, StreamId, Visibility};

use crate::envelope::{self, TakenIn};

/// Records that are read at once, at most.
const CHUNK: u64 = 256;

/// Returns the last of some records that is in order or not older than a time, with its number. What cannot be read is passed.
fn last_telling(log: &Log, stream: StreamId, seqs: Range<u64>, at_ms: i64) -> Option<(u64, i64)> {
    let mut last = None;
    let mut next = seqs.start;
    while next < seqs.end {
        let limit = ReadLimit {
            records: (seqs.end - next) as usize,
            bytes: 1 << 20,
        };
        let records = log.read(stream, Seq(next), limit, Visibility::Durable);
        next += 1;
        for record in records.unwrap_or_default() {
            next = next.max(record.seq.0 + 1);
            let taken = envelope::taken_in(&record.payload);
            if let Some(taken) = taken.filter(|taken| tells(*taken, at_ms)) {
                last = Some((record.seq.0, taken.ms));
            }
        }
    }
    last
}

/// Whether a record says on which side of a time its place is.
fn tells(taken: TakenIn, at_ms: i64) -> bool {
    !taken.is_put_back || taken.ms >= at_ms
}

/// Returns when the message of a number came in, in milliseconds since 1970.
pub(crate) fn time_at(log: &Log, stream: StreamId, seq: u64) -> Option<i64> {
    last_telling(log, stream, seq..seq + 1, i64::MIN).map(|(_, ms)| ms)
}

/// Returns the first number from which on messages came in at a time or later.
pub(crate) fn first_at(log: &Log, stream: StreamId, (first, end): (u64, u64), at_ms: i64) -> u64 {
    let look = |seqs| last_telling(log, stream, seqs, at_ms);
    search(look, first..end, at_ms)
}

/// Steps from the beginning double until one leads too far, and are halved then: letters that were put back are read one by
/// one, and so only those near the answer are.
fn search(look: impl Fn(Range<u64>) -> Option<(u64, i64)>, seqs: Range<u64>, at_ms: i64) -> u64 {
    let (mut low, mut high) = (seqs.start, seqs.end);
    let mut step = 0;
    while low < high {
        let middle = low + step.min((high - low) / 2);
        step = step.saturating_mul(2).saturating_add(1);
        match last_within(&look, low..middle + 1) {
            Some((seq, ms)) if ms >= at_ms => high = seq,
            _ => low = middle + 1,
        }
    }
    low
}

/// Looks from the end backwards, at few records first.
fn last_within(
    look: impl Fn(Range<u64>) -> Option<(u64, i64)>,
    seqs: Range<u64>,
) -> Option<(u64, i64)> {
    let (mut until, mut count) = (seqs.end, 1);
    while until > seqs.start {
        let from = until.saturating_sub(count).max(seqs.start);
        if let Some(found) = look(from..until) {
            return Some(found);
        }
        (until, count) = (from, CHUNK.min(count * 2));
    }
    None
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Searches times, of which those below zero are of letters that were put back; returns how many were read too.
    fn first_of(times: &[i64], at_ms: i64) -> (u64, u64) {
        let read = Cell::new(0);
        let look = |seqs: Range<u64>| {
            read.set(read.get() + seqs.end - seqs.start);
            seqs.rev().find_map(|seq| {
                let (ms, is_put_back) = (times[seq as usize].abs(), times[seq as usize] < 0);
                tells(TakenIn { ms, is_put_back }, at_ms).then_some((seq, ms))
            })
        };
        (search(look, 0..times.len() as u64, at_ms), read.get())
    }

    #[test]
    fn a_time_parts_the_messages_exactly() {
        let found = [5, 10, 11, 20, 30, 31].map(|at_ms| first_of(&[10, 20, 30], at_ms).0);
        assert_eq!(found, [0, 0, 1, 1, 2, 3]);
    }

    #[test]
    fn letters_that_were_put_back_hide_no_message_before_or_behind_them() {
        let times = [&[-1, 10, 20, 30][..], &[-2; 1000], &[40, 50], &[-3; 77]].concat();
        let found = [0, 10, 20, 30, 31, 50, 51].map(|at_ms| first_of(&times, at_ms).0);
        assert_eq!(found, [0, 1, 2, 3, 1004, 1005, 1083]);
    }

    #[test]
    fn few_records_are_read_and_no_letters_far_behind_the_answer() {
        let times: Vec<i64> = (1..=100_000).chain(vec![-1; 100_000]).collect();
        let (found, read) = first_of(&times, 30_000);
        assert_eq!(found, 29_999);
        assert!(read < 40, "{read}");
    }
}
