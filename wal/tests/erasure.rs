//! Erasure of trimmed records (I15). The power-loss trials erase too.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use hermod_wal::{BatchCompression, ErasureError, Log, LogOptions, Seq, verify};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::basics::{append, commit_batch, payloads, read_all, small_options};

fn open(dir: &Path, compression: BatchCompression) -> Log {
    Log::open(LogOptions {
        dir: dir.to_owned(),
        compression,
        segment_bytes: 256 << 10,
        reserve_bytes: 64 << 10,
        ..small_options()
    })
    .unwrap()
}

/// Returns a record that compresses well, except for its start.
fn record(number: u64) -> Vec<u8> {
    let mut record = StdRng::seed_from_u64(number).random::<[u8; 24]>().to_vec();
    record.resize(2_000, b'x');
    record
}

/// Returns the numbers below 1,000 whose records are in any file.
fn on_disk(dir: &Path) -> BTreeSet<u64> {
    let marks: BTreeMap<_, _> = (0..1_000).map(|n| (record(n)[8..16].to_vec(), n)).collect();
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(dir).unwrap() {
        let bytes = fs::read(entry.unwrap().path()).unwrap_or_default();
        found.extend(bytes.windows(8).filter_map(|window| marks.get(window)));
    }
    found
}

#[test]
fn i15_only_live_records_remain_in_segments_and_spare_files() {
    for compression in [BatchCompression::Off, BatchCompression::Lz4] {
        let dir = tempfile::tempdir().unwrap();
        let log = open(dir.path(), compression);
        let [sent, waiting, deleted] =
            ["sent", "waiting", "deleted"].map(|name| log.stream(name).unwrap());
        for n in 0..100 {
            append(&log, sent, &[&record(100 + n)]);
            commit_batch(&log, |batch| batch.trim(sent, Seq(n + 1))).unwrap();
        }
        for n in 0..40 {
            commit_batch(&log, |batch| {
                batch.append(deleted, &record(200 + n));
                batch.append(waiting, &record(n));
            })
            .unwrap();
        }
        commit_batch(&log, |batch| batch.remove(deleted)).unwrap();
        assert!(on_disk(dir.path()).len() > 40);

        for first in [0, 25] {
            commit_batch(&log, |batch| batch.trim(waiting, Seq(first))).unwrap();
            log.erase().unwrap();
            assert!(on_disk(dir.path()).is_subset(&(first..40).collect()));

            let expected: Vec<_> = (first..40).map(record).collect();
            assert_eq!(payloads(&read_all(&log, waiting, Seq(first))), expected);
        }
        log.close().unwrap();
        assert!(verify(dir.path()).unwrap().healthy);
    }
}

#[test]
fn i15_waiting_backlog_is_not_rewritten_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = open(dir.path(), BatchCompression::Off);
    let [sent, waiting] = ["sent", "waiting"].map(|name| log.stream(name).unwrap());
    // One record fills most of a segment, so the writer's idle markers cannot add segments. With more
    // garbage than backlog, the log would rightly be compacted.
    for n in 0..20 {
        append(&log, waiting, &[&vec![1; 200_000]]);
        append(&log, sent, &[b"x"]);
        commit_batch(&log, |batch| batch.trim(sent, Seq(n + 1))).unwrap();
    }
    log.erase().unwrap();

    let mut sealed: Vec<PathBuf> = log
        .snapshot()
        .files()
        .iter()
        .map(|file| dir.path().join(&file.name))
        .collect();
    sealed.pop();
    let files: Vec<_> = sealed
        .iter()
        .map(|path| fs::File::open(path).unwrap())
        .collect();
    for n in 20..22 {
        append(&log, sent, &[&record(n)]);
        commit_batch(&log, |batch| batch.trim(sent, Seq(n + 1))).unwrap();
        log.erase().unwrap();
        assert_eq!(log.stats().moved_bytes, 0);

        log.close().unwrap();
        log = open(dir.path(), BatchCompression::Off);
    }

    assert!(on_disk(dir.path()).is_empty());
    assert!(
        files
            .iter()
            .all(|file| file.metadata().unwrap().nlink() == 1)
    );
}

#[test]
fn i15_snapshot_keeps_its_records_until_it_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path(), BatchCompression::Off);
    let stream = log.stream("orders").unwrap();
    append(&log, stream, &[&record(1)]);
    let snapshot = log.snapshot();
    commit_batch(&log, |batch| batch.trim(stream, Seq(1))).unwrap();

    assert!(matches!(log.erase(), Err(ErasureError::InUse)));
    assert_eq!(on_disk(dir.path()).len(), 1);

    drop(snapshot);
    log.erase().unwrap();
    assert!(on_disk(dir.path()).is_empty());
}
