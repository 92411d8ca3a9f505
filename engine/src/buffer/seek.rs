//! Finds messages in a buffer by ingest time.
//!
//! Messages are stored in arrival order. A replayed dead letter keeps its original ingest time,
//! which is out of order, so it is grouped with the last regular message before it.

use std::ops::Range;

use hermod_wal::{Log, LogReadLimit, ReadVisibility, Seq, StreamId};

use crate::storage::envelope::{self, IngestTime};

/// Maximum number of records per read.
const CHUNK_RECORDS: u64 = 256;

/// Returns the sequence number and time of the last record in `seqs` that is in order or not older
/// than `target_ms`. Skips unreadable records.
fn last_conclusive(
    log: &Log,
    stream: StreamId,
    seqs: Range<u64>,
    target_ms: i64,
) -> Option<(u64, i64)> {
    let mut last = None;
    let mut next = seqs.start;
    while next < seqs.end {
        let limit = LogReadLimit {
            records: (seqs.end - next) as usize,
            bytes: 1 << 20,
        };
        let records = log.read(stream, Seq(next), limit, ReadVisibility::Durable);
        next += 1;
        for record in records.unwrap_or_default() {
            next = next.max(record.seq.0 + 1);
            let ingested = envelope::read_ingest_time(&record.payload);
            if let Some(ingested) = ingested.filter(|ingested| is_conclusive(*ingested, target_ms))
            {
                last = Some((record.seq.0, ingested.ms));
            }
        }
    }
    last
}

/// Returns whether a record's time shows on which side of `target_ms` it lies.
fn is_conclusive(ingested: IngestTime, target_ms: i64) -> bool {
    !ingested.is_replayed || ingested.ms >= target_ms
}

/// Returns the ingest time of message `seq`, in milliseconds since the Unix epoch.
pub(crate) fn time_at(log: &Log, stream: StreamId, seq: u64) -> Option<i64> {
    last_conclusive(log, stream, seq..seq + 1, i64::MIN).map(|(_, ms)| ms)
}

/// Returns the first sequence number from which messages were ingested at or after `target_ms`.
pub(crate) fn first_at(log: &Log, stream: StreamId, seqs: Range<u64>, target_ms: i64) -> u64 {
    let scan = |seqs| last_conclusive(log, stream, seqs, target_ms);
    search(scan, seqs, target_ms)
}

/// Exponential search from the start, followed by bisection. Replayed dead letters must be scanned
/// one by one, and this visits only those near the result.
fn search(
    scan: impl Fn(Range<u64>) -> Option<(u64, i64)>,
    seqs: Range<u64>,
    target_ms: i64,
) -> u64 {
    let (mut low, mut high) = (seqs.start, seqs.end);
    let mut step = 0;
    while low < high {
        let middle = low + step.min((high - low) / 2);
        step = step.saturating_mul(2).saturating_add(1);
        match last_within(&scan, low..middle + 1) {
            Some((seq, ms)) if ms >= target_ms => high = seq,
            _ => low = middle + 1,
        }
    }
    low
}

/// Scans backward from the end, in growing chunks.
fn last_within(
    scan: impl Fn(Range<u64>) -> Option<(u64, i64)>,
    seqs: Range<u64>,
) -> Option<(u64, i64)> {
    let (mut until, mut count) = (seqs.end, 1);
    while until > seqs.start {
        let from = until.saturating_sub(count).max(seqs.start);
        if let Some(found) = scan(from..until) {
            return Some(found);
        }
        (until, count) = (from, CHUNK_RECORDS.min(count * 2));
    }
    None
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Searches `times`, where negative values are replayed dead letters. Also returns the number
    /// of records read.
    fn first_of(times: &[i64], target_ms: i64) -> (u64, u64) {
        let records_read = Cell::new(0);
        let scan = |seqs: Range<u64>| {
            records_read.set(records_read.get() + seqs.end - seqs.start);
            seqs.rev().find_map(|seq| {
                let (ms, is_replayed) = (times[seq as usize].abs(), times[seq as usize] < 0);
                is_conclusive(IngestTime { ms, is_replayed }, target_ms).then_some((seq, ms))
            })
        };
        (
            search(scan, 0..times.len() as u64, target_ms),
            records_read.get(),
        )
    }

    #[test]
    fn finds_first_message_at_or_after_time() {
        let actual = [5, 10, 11, 20, 30, 31].map(|target_ms| first_of(&[10, 20, 30], target_ms).0);
        assert_eq!(actual, [0, 0, 1, 1, 2, 3]);
    }

    #[test]
    fn replayed_dead_letters_do_not_hide_messages() {
        let times = [&[-1, 10, 20, 30][..], &[-2; 1000], &[40, 50], &[-3; 77]].concat();
        let actual = [0, 10, 20, 30, 31, 50, 51].map(|target_ms| first_of(&times, target_ms).0);
        assert_eq!(actual, [0, 1, 2, 3, 1004, 1005, 1083]);
    }

    #[test]
    fn search_reads_few_records() {
        let times: Vec<i64> = (1..=100_000).chain(vec![-1; 100_000]).collect();
        let (first, records_read) = first_of(&times, 30_000);
        assert_eq!(first, 29_999);
        assert!(records_read < 40, "{records_read}");
    }
}
