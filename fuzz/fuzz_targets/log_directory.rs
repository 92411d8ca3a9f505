//! Corrupts a multi-segment log that has compressed batches, relocated records and indexes by
//! changing a few bytes and truncating or deleting files. No reader may panic or return a record
//! that was not written (I6), and all readers must agree.
#![no_main]

use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use hermod_fuzz::{options, private_dir, read_everything};
use hermod_wal::disk::SimDisk;
use hermod_wal::{Batch, BatchCompression, Log, LogOptions, LogStreamRecord, Seq};
use libfuzzer_sys::fuzz_target;

/// Maximum number of changes. This is too few to also forge a matching checksum.
const EDITS_MAX: usize = 3;

fuzz_target!(|data: &[u8]| {
    static TEMPLATE: OnceLock<Vec<(PathBuf, Vec<u8>)>> = OnceLock::new();
    let mut files = TEMPLATE.get_or_init(template).clone();
    for edit in data.chunks_exact(5).take(EDITS_MAX) {
        let file = usize::from(edit[0] % 128) % files.len();
        let bytes = &mut files[file].1;
        let at = u32::from_le_bytes([edit[1], edit[2], edit[3], 0]) as usize % bytes.len().max(1);
        match edit[4] {
            0 if edit[0] < 128 => bytes.truncate(at),
            0 => drop(files.remove(file)),
            bits => bytes.get_mut(at).into_iter().for_each(|byte| *byte ^= bits),
        }
    }
    let dir = private_dir();
    for (name, bytes) in files {
        std::fs::write(dir.path().join(name), bytes).unwrap();
    }
    let seen = read_everything(dir.path(), assert_written);
    if let Some(online) = seen.online {
        assert_eq!(seen.offline, online, "offline and online reads differ");
    }
});

/// A stream with a corrupt name appears under its number, but must keep its own records.
fn assert_written(stream: &str, record: &LogStreamRecord) {
    let of = |name: &str| record.payload == payload(name, record.seq.0);
    let written = if stream.starts_with("lost-") {
        ["a", "b", "lags"].into_iter().any(of)
    } else {
        of(stream)
    };
    assert!(
        written,
        "`{stream}` {}: {:?} was not written",
        record.seq, record.payload
    );
}

fn payload(stream: &str, seq: u64) -> String {
    format!("{stream}-{seq} {}", "abcdefgh".repeat(seq as usize % 50))
}

/// Returns the files of a log that has been through every kind of operation.
fn template() -> Vec<(PathBuf, Vec<u8>)> {
    let disk = SimDisk::new(1);
    let log = disk.open_log(options("/log".as_ref())).unwrap();
    append(&log, "lags", 3);
    while log.stats().moved_bytes == 0 {
        append(&log, "a", 120);
        cut(&log, "a", Batch::trim, 0);
    }
    settle();
    drop(log);
    let packing = LogOptions {
        compression: BatchCompression::Lz4,
        ..options("/log".as_ref())
    };
    let log = disk.open_log(packing).unwrap();
    let before = log.stats().segments;
    while log.stats().segments < before + 2 {
        append(&log, "a", 30);
        append(&log, "b", 2);
        cut(&log, "b", Batch::rewind, 1);
    }
    settle();
    log.close().unwrap();
    drop(log);
    let files = disk.files().into_iter();
    let files = files.map(|path| (path.file_name().unwrap().into(), disk.content(&path)));
    files.filter(|(_, bytes)| !bytes.is_empty()).collect()
}

/// Gives the log time to reclaim segments whose records were relocated. While two copies exist,
/// readers may find either one if the other is lost.
fn settle() {
    std::thread::sleep(Duration::from_millis(200));
}

fn append(log: &Log, stream: &str, records: u64) {
    let id = log.stream(stream).unwrap();
    let next = log.bounds(id).unwrap().next.0;
    let mut batch = Batch::new();
    for seq in next..next + records {
        batch.append(id, payload(stream, seq).as_bytes());
    }
    batch.set("cursor", &next.to_le_bytes());
    log.append(batch).unwrap().wait().unwrap();
}

/// Trims or rewinds a stream to `before` records before its end.
fn cut(log: &Log, stream: &str, how: fn(&mut Batch, hermod_wal::StreamId, Seq), before: u64) {
    let id = log.stream(stream).unwrap();
    let mut batch = Batch::new();
    how(&mut batch, id, Seq(log.bounds(id).unwrap().next.0 - before));
    log.append(batch).unwrap().wait().unwrap();
}
