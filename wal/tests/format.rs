//! The on-disk format: golden files, and files written by a newer version.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hermod_wal::disk::SimDisk;
use hermod_wal::{Log, LogOpenError, LogOptions, Seq, SyncPolicy};

use crate::basics::{append, commit_batch, payloads, read_all, small_options};

const GOLDEN_V1: &[u8] = include_bytes!("../testdata/segment-v1.bin");
const GOLDEN: &[u8] = include_bytes!("../testdata/segment-v2.bin");

/// Rebuilds the contents of the golden file on a disk with deterministic salts.
fn golden_log() -> Vec<u8> {
    let mut attempts = (0..1000).map(|_| try_golden_log());
    attempts
        .find_map(|attempts| attempts)
        .expect("no attempt produced the log")
}

/// Returns `None` if the writer was asleep when a stream was declared, because a declaration alone
/// does not wake it.
fn try_golden_log() -> Option<Vec<u8>> {
    let disk = SimDisk::new(0x5EED);
    // Without syncs there are no markers, whose timing would make the output nondeterministic.
    let log = disk
        .open_log(LogOptions {
            sync: SyncPolicy::Os,
            ..small_options()
        })
        .unwrap();
    // A declaration may be written alone or with the next batch. Force it to be written alone.
    let declare = |name| {
        let before = log.stats().batches;
        let (stream, started) = (log.stream(name).unwrap(), Instant::now());
        while log.stats().batches == before {
            if started.elapsed() > Duration::from_millis(100) {
                return None;
            }
            std::thread::yield_now();
        }
        Some(stream)
    };
    let orders = declare("orders")?;
    append(&log, orders, &[b"one", b"", b"three"]);
    let other = declare("other")?;
    commit_batch(&log, |batch| {
        batch.append(other, b"x");
        batch.trim(orders, Seq(1));
        batch.set("source/position", b"\x00\x01");
        batch.set("gone", b"1");
        batch.unset("gone");
        batch.rewind(orders, Seq(2));
        batch.append(orders, b"three again");
    })
    .unwrap();
    commit_batch(&log, |batch| {
        batch.remove(other);
        batch.reserved();
    })
    .unwrap();
    let third = declare("third")?;
    commit_batch(&log, |batch| batch.start_at(third, Seq(100))).unwrap();
    log.close().unwrap();
    let segment = disk.segments().pop().unwrap();
    let mut bytes = disk.content(&segment);
    let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
    bytes.truncate(used);
    Some(bytes)
}

#[test]
fn version_2_output_matches_golden_file() {
    let bytes = golden_log();
    if let Ok(path) = std::env::var("HERMOD_WAL_WRITE_GOLDEN") {
        std::fs::write(path, &bytes).unwrap();
    }
    assert!(bytes == GOLDEN, "the bytes on disk have changed");
}

#[test]
fn reads_every_format_version() {
    for golden in [GOLDEN_V1, GOLDEN] {
        assert_golden_readable(golden);
    }
}

fn assert_golden_readable(golden: &[u8]) {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    drop(log);
    let segment = disk.segments().pop().unwrap();
    disk.change(&segment, |bytes| {
        bytes.fill(0);
        bytes[..golden.len()].copy_from_slice(golden);
    });
    let log = disk.open_log(small_options()).unwrap();
    assert!(log.recovery().damage.is_empty());
    let orders = log.find_stream("orders").unwrap();
    let records = read_all(&log, orders, Seq(1));
    assert_eq!(payloads(&records), [&b""[..], b"three again"]);
    assert_eq!(log.register("source/position").unwrap()[..], [0, 1]);
    assert_eq!(log.register("gone"), None);
    assert_eq!(log.find_stream("other"), None);
    let third = log.find_stream("third").unwrap();
    assert_eq!(log.bounds(third).unwrap().next, Seq(100));
}

#[test]
fn rejects_newer_format_with_descriptive_error() {
    let disk = SimDisk::new(2);
    let log = disk.open_log(small_options()).unwrap();
    append(&log, log.stream("a").unwrap(), &[b"x"]);
    drop(log);
    let segment = disk.segments().pop().unwrap();
    disk.change(&segment, |bytes| {
        bytes[8] = 3;
        bytes[4096 + 8] = 3;
    });
    let before = disk.content(&segment);
    let error = Log::open_on(small_options(), Arc::new(disk.clone())).unwrap_err();
    let LogOpenError::NewerFormat {
        dir,
        found,
        supported,
    } = &error
    else {
        panic!("{error}")
    };
    assert_eq!((dir.to_str(), *found, *supported), (Some("/log"), 3, 2));
    assert!(error.to_string().contains("/log"), "{error}");
    assert_eq!(disk.content(&segment), before);
    // The lock was released.
    assert!(matches!(
        disk.open_log(small_options()).unwrap_err(),
        LogOpenError::NewerFormat { .. }
    ));
}
