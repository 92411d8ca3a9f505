//! Repair: copying the intact records to a new log.

use std::path::{Path, PathBuf};

use hermod_wal::{
    Log, LogOpenError, LogOptions, LogReadError, LogRepairError, ReadVisibility, Seq, StreamId,
    repair, verify,
};

use crate::basics::{ALL, append, commit_batch, payloads, read_all, small_options};

fn open(dir: &Path) -> Log {
    Log::open(LogOptions {
        dir: dir.to_owned(),
        ..small_options()
    })
    .unwrap()
}

/// Returns the path and contents of every file in a directory.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut files: Vec<_> = paths
        .map(|path| (path.clone(), std::fs::read(path).unwrap()))
        .collect();
    files.sort();
    files
}

/// Creates a log with two streams, in which record 40 of the first is damaged.
fn create_damaged_log(from: &Path) -> [StreamId; 2] {
    let log = open(from);
    let [removed, a, window] = ["gone", "a", "b"].map(|name| log.stream(name).unwrap());
    for start in (0..200_u8).step_by(10) {
        commit_batch(&log, |batch| {
            for n in start..start + 10 {
                batch.append(a, &[n; 700]);
                batch.append(window, &[n]);
            }
        })
        .unwrap();
    }
    commit_batch(&log, |batch| {
        batch.trim(a, Seq(20));
        batch.remove(removed);
        batch.set("cursor", b"17");
    })
    .unwrap();
    let error = repair(from, from.join("copy")).unwrap_err();
    assert!(
        matches!(error, LogRepairError::Open(LogOpenError::Locked { .. })),
        "{error}"
    );
    log.close().unwrap();
    drop(log);
    let mut segments = files(from).into_iter();
    let segment = segments.find(|(_, bytes)| bytes.windows(700).any(|window| window == [40; 700]));
    let (path, mut bytes) = segment.unwrap();
    let offset = bytes
        .windows(700)
        .position(|window| window == [40; 700])
        .unwrap();
    bytes[offset + 5] ^= 1;
    std::fs::write(path, bytes).unwrap();
    [a, window]
}

#[test]
fn i6_repaired_copy_keeps_intact_records_and_their_sequence_numbers() {
    let dir = tempfile::tempdir().unwrap();
    let (from, to) = (dir.path().join("log"), dir.path().join("copy"));
    let [a, b] = create_damaged_log(&from);
    let before = files(&from);

    let repaired = repair(&from, &to).unwrap();
    assert!(files(&from) == before, "the log is unchanged");
    assert_eq!(
        (repaired.streams, repaired.registers, repaired.records),
        (2, 1, 179 + 200)
    );
    let lost: Vec<_> = repaired.lost.iter().map(ToString::to_string).collect();
    assert_eq!(lost, ["stream `a` records 40 to 40"]);
    let report = verify(&to).unwrap();
    assert!(report.healthy, "{:?}", report.damage);
    assert_eq!(report.inspection.streams[0].lost, 1);

    let log = open(&to);
    assert_eq!(log.find_stream("a"), Some(a));
    assert_eq!(log.register("cursor").unwrap(), "17");
    assert_eq!(payloads(&read_all(&log, b, Seq::ZERO)).len(), 200);
    let bounds = log.bounds(a).unwrap();
    assert_eq!((bounds.first, bounds.next), (Seq(20), Seq(200)));
    assert_eq!(
        log.read(a, Seq(41), ALL, ReadVisibility::Durable).unwrap()[0].payload[0],
        41
    );
    let error = log
        .read(a, Seq(40), ALL, ReadVisibility::Durable)
        .unwrap_err();
    assert!(
        matches!(
            error,
            LogReadError::Damaged {
                from: Seq(40),
                to: Seq(41),
                ..
            }
        ),
        "{error}"
    );
    append(&log, a, &[b"goes on"]);
    // Stream IDs are never reused.
    assert!(log.stream("new").unwrap() > b);
    drop(log);
    let error = repair(&from, &to).unwrap_err();
    assert!(matches!(error, LogRepairError::Exists { .. }), "{error}");
}

#[test]
fn repair_fails_on_directory_without_log() {
    let dir = tempfile::tempdir().unwrap();
    let error = repair(dir.path().join("nothing"), dir.path().join("copy")).unwrap_err();
    assert!(
        matches!(error, LogRepairError::Open(LogOpenError::Missing { .. })),
        "{error}"
    );
    assert!(!dir.path().join("copy").exists());
}
