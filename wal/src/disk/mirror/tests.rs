use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hermod_testkit::wait_for;

use super::*;
use crate::{Batch, Log, LogOptions, LogReadLimit, ReadVisibility, Seq};

#[derive(Clone, Debug)]
enum MirrorCall {
    Begin(u64, u64),
    Write(u64, u64, Vec<u8>),
    Forget(u64),
}

/// In-memory mirror. Calls made since the last `settle` may be lost.
#[derive(Debug, Default)]
struct InMemoryCopies {
    calls: Mutex<Vec<MirrorCall>>,
    settled: Mutex<usize>,
}

impl SegmentReplica for InMemoryCopies {
    fn begin(&self, segment: u64, capacity: u64) {
        lock(&self.calls).push(MirrorCall::Begin(segment, capacity));
    }

    fn write(&self, segment: u64, offset: u64, bytes: &[u8]) {
        lock(&self.calls).push(MirrorCall::Write(segment, offset, bytes.to_vec()));
    }

    fn forget(&self, before: u64) {
        lock(&self.calls).push(MirrorCall::Forget(before));
    }

    fn settle(&self) -> io::Result<()> {
        *lock(&self.settled) = lock(&self.calls).len();
        Ok(())
    }

    fn load(
        &self,
        segment: u64,
        visit: &mut dyn FnMut(SegmentReplicaOp<'_>) -> io::Result<bool>,
    ) -> io::Result<()> {
        for call in lock(&self.calls).iter() {
            let should_continue = match call {
                MirrorCall::Begin(number, capacity) if *number == segment => {
                    visit(SegmentReplicaOp::Begin(*capacity))?
                }
                MirrorCall::Write(number, offset, bytes) if *number == segment => {
                    visit(SegmentReplicaOp::Write(*offset, bytes))?
                }
                _ => true,
            };
            if !should_continue {
                break;
            }
        }
        Ok(())
    }
}

impl InMemoryCopies {
    /// Restores `dir` from the calls that survive: all settled ones, plus the first `unsettled` of
    /// the rest. Returns those calls.
    fn restore(&self, dir: &Path, unsettled: usize) -> Vec<MirrorCall> {
        let mut calls = lock(&self.calls).clone();
        calls.truncate(*lock(&self.settled) + unsettled);
        let forgotten_before = calls.iter().filter_map(|calls| match calls {
            MirrorCall::Forget(before) => Some(*before),
            _ => None,
        });
        let oldest = forgotten_before.max().unwrap_or(0);
        let mut restorer = ReplicaRestorer::begin(dir).unwrap();
        for calls in &calls {
            match calls {
                MirrorCall::Begin(segment, capacity) if *segment >= oldest => {
                    restorer.segment(*segment, *capacity).unwrap();
                }
                MirrorCall::Write(segment, offset, bytes) if *segment >= oldest => {
                    restorer.write(*segment, *offset, bytes).unwrap();
                }
                _ => {}
            }
        }
        calls
    }
}

fn options(dir: &Path) -> LogOptions {
    LogOptions {
        segment_bytes: 128 << 10,
        reserve_bytes: 64 << 10,
        ..LogOptions::new(dir)
    }
}

const LIMIT: LogReadLimit = LogReadLimit {
    records: 1000,
    bytes: 1 << 20,
};

#[test]
fn i1_acknowledged_records_are_in_the_mirror_whenever_the_disk_is_lost() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut copies = Arc::new(InMemoryCopies::default());
    let disk = Arc::new(MirroredDisk::new(copies.clone()));
    let mut log = Log::open_on(options(dirs[0].path()), disk).unwrap();
    let mut confirmed = 0_u64;
    for round in 0..12 {
        let stream = log.stream("s").unwrap();
        for _ in 0..60 {
            let mut batch = Batch::new();
            batch.append(stream, &[round as u8; 3000]);
            batch.set("count", &(confirmed + 1).to_le_bytes());
            log.append(batch).unwrap().wait().unwrap();
            confirmed += 1;
        }
        // Trimming deletes old segments along with their copies.
        let trimmed = confirmed - 50;
        let mut batch = Batch::new();
        batch.trim(stream, Seq(trimmed));
        log.append(batch).unwrap().wait().unwrap();
        let dir = dirs[(round + 1) % 2].path();
        // The next owner's mirror starts from the restored state.
        let next_copies = Arc::new(InMemoryCopies::default());
        *lock(&next_copies.calls) = copies.restore(dir, round % 3);
        drop(log);
        log = Log::open_on(
            options(dir),
            Arc::new(MirroredDisk::new(next_copies.clone())),
        )
        .unwrap();
        copies = next_copies;
        let stream = log.stream("s").unwrap();
        let bounds = log.bounds(stream).unwrap();
        assert_eq!((bounds.first, bounds.next), (Seq(trimmed), Seq(confirmed)));
        let count = log.register("count").unwrap();
        assert_eq!(&count[..], confirmed.to_le_bytes());
        let mut next = trimmed;
        while next < confirmed {
            // A read stops at the end of a segment.
            let records = log.read(stream, Seq(next), LIMIT, ReadVisibility::Durable);
            next = records.unwrap().last().unwrap().seq.0 + 1;
        }
    }
    let forgotten = |calls: &MirrorCall| matches!(calls, MirrorCall::Forget(_));
    assert!(
        lock(&copies.calls).iter().any(forgotten),
        "segments were removed"
    );
}

/// Lists the segments in a directory. Spare files are left out: they have their own limit, and a
/// background thread creates, renames and deletes them at any time.
fn segment_files(dir: &Path) -> impl Iterator<Item = fs::DirEntry> {
    let files = fs::read_dir(dir).unwrap().flatten();
    files.filter(|file| file.file_name().to_string_lossy().starts_with("segment-"))
}

/// Returns the disk space that the segments in a directory use, in bytes.
fn disk_usage(dir: &Path) -> u64 {
    let blocks = segment_files(dir).map(|file| file.metadata().unwrap().blocks());
    blocks.sum::<u64>() * 512
}

/// Waits until unneeded segments have been deleted, which happens in the background.
fn wait_for_segment_cleanup(dir: &Path) {
    let live = || segment_files(dir).count();
    wait_for("segments to be released", || live() <= 10);
}

#[test]
fn i9_backlog_stays_within_local_disk_budget_and_is_fully_readable() {
    const RECORDS: u64 = 2000;
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let copies = Arc::new(InMemoryCopies::default());
    let local_budget = 4 << 20;
    let options = |dir: &Path| LogOptions {
        segment_bytes: 1 << 20,
        ..options(dir)
    };
    let disk = Arc::new(MirroredDisk::partial(copies.clone(), local_budget, 0..0));
    let log = Log::open_on(options(dirs[0].path()), disk).unwrap();
    let stream = log.stream("s").unwrap();
    let payload = |seq: u64| seq.to_le_bytes().repeat(2000);
    for seq in 0..RECORDS {
        let mut batch = Batch::new();
        batch.append(stream, &payload(seq));
        log.append(batch).unwrap().wait().unwrap();
    }
    // Allow for the two newest segments, two that are being read, and each one's header and index.
    let max_bytes = local_budget + (5 << 20);
    assert!(RECORDS * 16_000 > 3 * max_bytes, "backlog is large enough");
    assert!(disk_usage(dirs[0].path()) < max_bytes);
    let read_all = |log: &Log, from: u64| {
        let mut next = from;
        while next < RECORDS {
            let records = log.read(stream, Seq(next), LIMIT, ReadVisibility::Durable);
            for record in records.unwrap() {
                assert_eq!(
                    (record.seq, &record.payload[..]),
                    (Seq(next), &payload(next)[..])
                );
                next += 1;
            }
        }
    };
    read_all(&log, 0);
    assert!(disk_usage(dirs[0].path()) < max_bytes);
    drop(log);

    // The next owner starts with the newest segment and fetches the others on demand.
    let calls = lock(&copies.calls).clone();
    let mut numbers = calls.iter().filter_map(|calls| match calls {
        MirrorCall::Begin(number, capacity) => Some((*number, *capacity)),
        _ => None,
    });
    let (newest, capacity) = numbers.next_back().unwrap();
    let dir = dirs[1].path();
    let mut restorer = ReplicaRestorer::begin(dir).unwrap();
    (1..newest).for_each(|number| restorer.absent(number, capacity).unwrap());
    restorer.segment(newest, capacity).unwrap();
    for calls in &calls {
        if let MirrorCall::Write(number, offset, bytes) = calls
            && *number == newest
        {
            restorer.write(newest, *offset, bytes).unwrap();
        }
    }
    let disk = Arc::new(MirroredDisk::partial(copies, local_budget, 1..newest));
    let log = Log::open_on(options(dir), disk).unwrap();
    // Read from the middle first: segment headers alone are enough to locate a record.
    let records = log.read(stream, Seq(RECORDS / 2), LIMIT, ReadVisibility::Durable);
    assert_eq!(records.unwrap()[0].seq, Seq(RECORDS / 2));
    assert!(disk_usage(dir) < max_bytes);
    read_all(&log, 0);
    assert!(disk_usage(dir) < max_bytes);
    let mut batch = Batch::new();
    batch.trim(stream, Seq(RECORDS - 10));
    log.append(batch).unwrap().wait().unwrap();
    read_all(&log, RECORDS - 10);
    wait_for_segment_cleanup(dir);
}
