//! I6: flips bits in a full 64 KiB segment, one at a time: one bit per byte, or every bit if
//! `HERMOD_WAL_STATES` is set.
//!
//! Each flip is checked with [`SimDisk::inspect`], which sees what the next open would see: lost
//! records are reported exactly, and the log still accounts for all others. For a sample of flips
//! spread over the segment, the log is also opened and read to the end, and the records served are
//! compared with those written. Each open costs two threads.

mod layout;

use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hermod_testkit::wait_for;
use hermod_wal::disk::{Disk, DiskFile, FileAccessMode, SimDisk};
use hermod_wal::{
    Batch, BatchCompression, DamagedSegmentPart, Log, LogDamage, LogInspection, LogOptions,
    LogReadError, Seq, StreamId,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::layout::{RecordRanges, SegmentRegion, classify_bytes, merge_ranges};
use crate::basics::{
    ALL, append, commit_batch, payloads, read_all, small_options, wait_until_written,
};

const SEGMENT_BYTES: usize = 64 << 10;
const PAGE: usize = 4096;
const DIR: &str = "/log";
/// The log is opened for one in this many flips. The value is odd, so that every bit position is
/// covered.
const OPEN_EVERY: usize = 101;

/// Builds a closed log whose newest segment is full. It contains records of several streams (some
/// relocated), registers, trims and a compressed batch.
fn fill(disk: &SimDisk) {
    let log = disk.open_log(small_options()).unwrap();
    let [a, b, lagging, bus] = ["a", "b", "lags", "bus"].map(|name| log.stream(name).unwrap());
    // Start the streams far apart, so a bit flip cannot turn a record of one stream into the next
    // record of another.
    commit_batch(&log, |batch| {
        for (stream, first) in [(a, 1000), (b, 2000), (lagging, 3000), (bus, 4000)] {
            batch.start_at(stream, Seq(first));
        }
    })
    .unwrap();
    append(&log, lagging, &[b"first", b"second"]);
    while log.stats().moved_bytes == 0 {
        if log.stats().segments > 2 {
            // Wait for the background thread to relocate the records.
            thread::sleep(Duration::from_millis(1));
            continue;
        }
        append(&log, bus, &[&[7; 4000]]);
        let next = log.bounds(bus).unwrap().next;
        commit_batch(&log, |batch| batch.trim(bus, next)).unwrap();
    }
    drop(log);
    let compression = BatchCompression::Lz4;
    let log = disk
        .open_log(LogOptions {
            compression,
            ..small_options()
        })
        .unwrap();
    // A stream whose records are all in this batch.
    let new = log.stream("new").unwrap();
    commit_batch(&log, |batch| {
        for n in 0..9 {
            batch.append([a, new][n % 2], &[n as u8; 300]);
        }
    })
    .unwrap();
    drop(log);
    let log = disk.open_log(small_options()).unwrap();
    let newest = disk.segments().pop().unwrap();
    let mut rng = StdRng::seed_from_u64(1);
    loop {
        let regions = classify_bytes(&disk.content(&newest));
        let used = regions
            .iter()
            .rposition(|region| *region != SegmentRegion::Unused)
            .unwrap();
        // Reserve the last page for the close marker.
        match (SEGMENT_BYTES - used) / PAGE {
            0 | 1 => break,
            pages => append_group(disk, &log, pages.saturating_sub(3), &mut rng),
        }
    }
    wait_for("segments to be released", || log.stats().segments <= 2);
    log.close().unwrap();
}

/// Appends one batch and, while it is being synced, `extra_batches` more, which are then written as
/// one group.
fn append_group(disk: &SimDisk, log: &Log, extra_batches: usize, rng: &mut StdRng) {
    let [a, b] = ["a", "b"].map(|name| log.stream(name).unwrap());
    disk.hold_syncs(true);
    let mut tickets = Vec::new();
    for _ in 0..=extra_batches {
        let mut batch = Batch::new();
        let mut payload: Vec<u8> = Vec::new();
        for n in 0..9 {
            payload = (0..n * 397 % 900).map(|_| rng.random()).collect();
            batch.append(if n % 3 == 1 { b } else { a }, &payload);
        }
        let next = log.bounds(b).unwrap().next;
        batch.set("position", &next.0.to_le_bytes());
        batch.trim(b, Seq(next.0.saturating_sub(5)));
        tickets.push(log.append(batch).unwrap());
        if tickets.len() == 1 {
            wait_until_written(disk, &payload);
        }
    }
    disk.hold_syncs(false);
    for ticket in tickets {
        ticket.wait().unwrap();
    }
}

/// A log together with its known layout and contents.
struct ReferenceLog {
    disk: SimDisk,
    /// The segment whose bits are flipped.
    victim: PathBuf,
    regions: Vec<SegmentRegion>,
    streams: Vec<StreamContents>,
}

/// A stream's contents: its first sequence number and all payloads.
struct StreamContents {
    id: StreamId,
    first: Seq,
    payloads: Vec<Vec<u8>>,
}

fn stream_number(stream: StreamId) -> u32 {
    stream.to_string().parse().unwrap()
}

impl ReferenceLog {
    fn new() -> Self {
        let disk = SimDisk::new(1);
        fill(&disk);
        let victim = disk.segments().pop().unwrap();
        let regions = classify_bytes(&disk.content(&victim));
        assert_eq!(regions.len(), SEGMENT_BYTES);
        assert!(regions[SEGMENT_BYTES - PAGE..].contains(&SegmentRegion::CloseMarker));
        let log = disk.copy().open_log(small_options()).unwrap();
        let streams = log.streams().into_iter().map(|stream| {
            let records = read_all(&log, stream.id, stream.first);
            StreamContents {
                id: stream.id,
                first: stream.first,
                payloads: payloads(&records)
                    .iter()
                    .map(|payload| payload.to_vec())
                    .collect(),
            }
        });
        let streams = streams.collect();
        Self {
            disk,
            victim,
            regions,
            streams,
        }
    }

    /// Returns the records that are lost if the byte at `offset` is corrupted.
    fn records_lost_at(&self, offset: usize) -> RecordRanges {
        match &self.regions[offset] {
            SegmentRegion::Frame(records) | SegmentRegion::Moved(records) => records.clone(),
            _ => RecordRanges::new(),
        }
    }

    /// Opens the log with one bit flipped, and asserts that lost records are reported and all
    /// others are served as written.
    fn open(&self, offset: usize, bit: usize) {
        let disk = self.disk.copy();
        disk.change(&self.victim, |bytes| bytes[offset] ^= 1 << bit);
        let log = disk.open_log(small_options()).unwrap();
        let mut lost = RecordRanges::new();
        for stream in &self.streams {
            let end = Seq(stream.first.0 + stream.payloads.len() as u64);
            let mut reader = log.reader(stream.id, stream.first);
            while reader.position() < end {
                match reader.read(ALL) {
                    Ok(records) => {
                        assert!(!records.is_empty(), "byte {offset} bit {bit}");
                        for record in records {
                            let expected =
                                &stream.payloads[(record.seq.0 - stream.first.0) as usize];
                            assert!(record.payload == expected, "byte {offset} bit {bit}");
                        }
                    }
                    Err(LogReadError::Damaged { from, to, .. }) => {
                        lost.push((stream_number(stream.id), from.0, to.0));
                        reader.seek(to);
                    }
                    Err(error) => panic!("byte {offset} bit {bit}: {error}"),
                }
            }
        }
        append(&log, self.streams[0].id, &[b"it goes on"]);
        assert_eq!(
            merge_ranges(lost.into_iter()),
            self.untrimmed(self.records_lost_at(offset)),
            "byte {offset} bit {bit}"
        );
    }

    /// Returns the subset of `records` that has not been trimmed.
    fn untrimmed(&self, records: RecordRanges) -> RecordRanges {
        let untrimmed = records.into_iter().filter_map(|(id, from, to)| {
            let stream = self
                .streams
                .iter()
                .find(|stream| stream_number(stream.id) == id)?;
            let from = from.max(stream.first.0);
            (from < to).then_some((id, from, to))
        });
        untrimmed.collect()
    }
}

/// A copy of the log in which single bits are flipped and then restored.
struct ScratchLog<'a> {
    reference: &'a ReferenceLog,
    disk: SimDisk,
    file: Arc<dyn DiskFile>,
    baseline: LogInspection,
}

impl<'a> ScratchLog<'a> {
    fn new(reference: &'a ReferenceLog) -> Self {
        let disk = reference.disk.copy();
        let file = disk.open(&reference.victim, FileAccessMode::Write).unwrap();
        let baseline = disk.inspect(DIR).unwrap();
        assert!(baseline.clean && baseline.damage.is_empty());
        Self {
            reference,
            disk,
            file,
            baseline,
        }
    }

    fn flip(&self, offset: usize, bit: usize) {
        let mut byte = [0];
        self.file.read_at(&mut byte, offset as u64).unwrap();
        byte[0] ^= 1 << bit;
        self.file.write_at(&byte, offset as u64).unwrap();
    }

    /// Asserts that the reported damage matches the region that was corrupted.
    fn check(&self, offset: usize, bit: usize) {
        let inspection = self.disk.inspect(DIR).unwrap();
        let region = &self.reference.regions[offset];
        let part = match region {
            SegmentRegion::Unused | SegmentRegion::CloseMarker => None,
            SegmentRegion::HeaderCopy => Some(DamagedSegmentPart::HeaderCopy),
            SegmentRegion::Table => Some(DamagedSegmentPart::Table),
            SegmentRegion::Frame(_) | SegmentRegion::Moved(_) | SegmentRegion::ControlOperation => {
                Some(DamagedSegmentPart::Frames)
            }
        };
        let context = || {
            format!(
                "byte {offset} bit {bit}, {region:?}: {:?}",
                inspection.damage
            )
        };
        self.assert_reported(&inspection.damage, part, &context);
        let lost = lost_records(&inspection.damage);
        if let SegmentRegion::Moved(records) = region {
            assert!(lost.is_empty(), "{}", context());
            let verified = self.disk.verify(DIR).unwrap();
            let context = || format!("byte {offset} bit {bit}, {region:?}: {:?}", verified.damage);
            self.assert_reported(&verified.damage, part, &context);
            assert_eq!(
                self::lost_records(&verified.damage),
                *records,
                "{}",
                context()
            );
        } else {
            assert_eq!(
                lost,
                self.reference.records_lost_at(offset),
                "{}",
                context()
            );
        }
        assert_eq!(
            inspection.clean,
            *region != SegmentRegion::CloseMarker,
            "{}",
            context()
        );
        if *region != SegmentRegion::ControlOperation {
            assert_eq!(inspection.streams, self.baseline.streams, "{}", context());
            assert_eq!(
                inspection.registers,
                self.baseline.registers,
                "{}",
                context()
            );
        }
    }

    fn assert_reported(
        &self,
        damage: &[LogDamage],
        part: Option<DamagedSegmentPart>,
        context: &dyn Fn() -> String,
    ) {
        let segment = self.baseline.segments.last().map(|segment| segment.number);
        let reported = damage
            .iter()
            .map(|damage| (Some(damage.segment), damage.part));
        assert!(
            reported.eq(part.map(|part| (segment, part))),
            "{}",
            context()
        );
    }
}

fn lost_records(damage: &[LogDamage]) -> RecordRanges {
    let lost = damage.iter().flat_map(|damage| &damage.lost);
    merge_ranges(lost.map(|lost| (stream_number(lost.stream), lost.from.0, lost.to.0)))
}

#[test]
fn i6_bit_flip_anywhere_in_full_segment_loses_only_the_affected_records() {
    // Pick a different bit in the next byte, and in the same byte of the next page.
    let is_sampled = |offset: usize, bit: usize| (offset + offset / PAGE) % 8 == bit;
    let is_long = std::env::var_os("HERMOD_WAL_STATES").is_some();
    let reference = ReferenceLog::new();
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for first in 0..threads {
            let reference = &reference;
            scope.spawn(move || {
                let copy = ScratchLog::new(reference);
                for n in (first..SEGMENT_BYTES * 8).step_by(threads) {
                    let (offset, bit) = (n / 8, n % 8);
                    if !is_long && !is_sampled(offset, bit) {
                        continue;
                    }
                    copy.flip(offset, bit);
                    copy.check(offset, bit);
                    copy.flip(offset, bit);
                    if n % OPEN_EVERY == 0 {
                        reference.open(offset, bit);
                    }
                }
            });
        }
    });
}
