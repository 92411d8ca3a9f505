//! Batches that are compressed on disk.

use hermod_wal::disk::SimDisk;
use hermod_wal::{
    BatchCompression, Log, LogOptions, LogReadError, LogReadLimit, ReadVisibility, Seq, verify,
};

use crate::basics::{append, commit_batch, payloads, read_all, small_options};

fn lz4_options() -> LogOptions {
    LogOptions {
        compression: BatchCompression::Lz4,
        tail_bytes_max: 0,
        ..small_options()
    }
}

fn record(n: u32) -> Vec<u8> {
    format!("{{\"order\": {n}, \"state\": \"packed\"}} ")
        .repeat(n as usize % 40 + 1)
        .into_bytes()
}

/// Fills a log with batches that each contain records of two streams.
fn fill(log: &Log, batches: u32) {
    let [a, b] = ["a", "b"].map(|name| log.stream(name).unwrap());
    for n in 0..batches {
        commit_batch(log, |batch| {
            for k in 0..12 {
                batch.append(a, &record(n * 12 + k));
                batch.append(b, &record(n));
            }
        })
        .unwrap();
    }
}

#[test]
fn compressed_records_are_served_normally_and_use_less_space() {
    let sizes = [BatchCompression::Off, BatchCompression::Lz4].map(|compression| {
        let disk = SimDisk::new(1);
        let log = disk
            .open_log(LogOptions {
                compression,
                ..lz4_options()
            })
            .unwrap();
        fill(&log, 50);
        let segments = log.stats().segments;
        for log in [log, disk.copy().open_log(lz4_options()).unwrap()] {
            let a = log.find_stream("a").unwrap();
            let expected: Vec<_> = (0..600).map(record).collect();
            assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), expected);
            // Read a few records from the middle of a batch.
            let limit = LogReadLimit {
                records: 3,
                bytes: usize::MAX,
            };
            let records = log
                .read(a, Seq(333), limit, ReadVisibility::Durable)
                .unwrap();
            assert_eq!(payloads(&records), expected[333..336]);
        }
        segments
    });
    assert!(sizes[1] * 3 < sizes[0], "{sizes:?}");
}

#[test]
fn rewind_within_compressed_batch_drops_the_right_records() {
    let disk = SimDisk::new(2);
    let log = disk.open_log(lz4_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    commit_batch(&log, |batch| {
        batch.append(a, &[1; 400]);
        batch.append(a, &[2; 400]);
        batch.rewind(a, Seq(2));
        batch.append(a, &[3; 400]);
    })
    .unwrap();
    for log in [log, disk.copy().open_log(lz4_options()).unwrap()] {
        let records = read_all(&log, a, Seq::ZERO);
        assert_eq!(payloads(&records), [&b"0"[..], &[1; 400], &[3; 400]]);
    }
}

#[test]
fn i6_damaged_compressed_batch_is_lost_and_reported_exactly() {
    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions {
        dir: dir.path().to_owned(),
        ..lz4_options()
    };
    let log = Log::open(options.clone()).unwrap();
    fill(&log, 10);
    for name in ["a", "b"] {
        append(&log, log.find_stream(name).unwrap(), &[b"behind"]);
    }
    log.close().unwrap();
    drop(log);
    let segment = std::fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let segment = segment
        .filter(|path| path.to_string_lossy().contains("segment-"))
        .max()
        .unwrap();
    let mut bytes = std::fs::read(&segment).unwrap();
    let frames: Vec<usize> = (8192..bytes.len() - 4)
        .step_by(8)
        .filter(|offset| bytes[*offset..*offset + 4] == *b"HFRM")
        .collect();
    // The last bytes of a compressed frame belong to its compressed block.
    let field = |offset: usize| u32::from_le_bytes(bytes[offset..offset + 4].try_into().unwrap());
    let victim = frames
        .into_iter()
        .find(|offset| field(offset + 28) > 0)
        .unwrap();
    let end = victim + field(victim + 4) as usize;
    bytes[end - 12] ^= 1;
    std::fs::write(&segment, bytes).unwrap();

    let report = verify(dir.path()).unwrap();
    let mut lost: Vec<_> = report
        .damage
        .iter()
        .flat_map(|damage| &damage.lost)
        .collect();
    lost.sort_by_key(|lost| (lost.stream, lost.from));
    let log = Log::open(options).unwrap();
    for name in ["a", "b"] {
        let id = log.find_stream(name).unwrap();
        let reported: Vec<_> = lost.iter().filter(|lost| lost.name == name).collect();
        let (from, to) = (reported[0].from, reported[reported.len() - 1].to);
        assert_eq!(to.0 - from.0, 12, "{reported:?}");
        let limit = LogReadLimit {
            records: 100,
            bytes: usize::MAX,
        };
        let error = log
            .read(id, from, limit, ReadVisibility::Durable)
            .unwrap_err();
        assert!(
            matches!(error, LogReadError::Damaged { to: next, .. } if next == to),
            "{error}"
        );
        assert_eq!(
            log.read(id, to, limit, ReadVisibility::Durable).unwrap()[0].seq,
            to
        );
    }
}
