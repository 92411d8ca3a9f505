//! Dumping streams without opening the log.

use std::fs;
use std::ops::ControlFlow;

use hermod_wal::{Log, LogOpenError, LogReadError, Seq, StreamDumpItem, StreamId, dump, verify};
use tempfile::TempDir;

use crate::basics::{ALL, append_numbered, commit_batch, open, read_all};

/// Writes two streams across several segments. One is rewound, appended to again and then trimmed.
fn populated_log(dir: &TempDir) -> (Log, StreamId) {
    let log = open(dir);
    let (a, b) = (log.stream("a").unwrap(), log.stream("b").unwrap());
    for start in (0..150).step_by(15) {
        commit_batch(&log, |batch| {
            for n in start..start + 15_u64 {
                batch.append(a, &n.to_le_bytes().repeat(125));
                batch.append(b, b"between");
            }
        })
        .unwrap();
    }
    commit_batch(&log, |batch| batch.rewind(a, Seq(120))).unwrap();
    append_numbered(&log, a, 1120..1200);
    commit_batch(&log, |batch| batch.trim(a, Seq(30))).unwrap();
    (log, a)
}

fn dump_from(dir: &TempDir, from: u64) -> Vec<StreamDumpItem> {
    let mut items = Vec::new();
    dump(dir.path(), "a", Seq(from), |item| {
        items.push(item);
        ControlFlow::Continue(())
    })
    .unwrap();
    items
}

#[test]
fn dump_matches_what_the_log_serves() {
    let dir = tempfile::tempdir().unwrap();
    let (log, a) = populated_log(&dir);
    for from in [30, 100, 125, 199, 200] {
        let served = read_all(&log, a, Seq(from)).into_iter();
        let served: Vec<_> = served.map(StreamDumpItem::Record).collect();
        assert_eq!(dump_from(&dir, from), served, "from {from}");
    }
    assert_eq!(dump_from(&dir, 0).len(), 170, "trimmed records are skipped");
    let mut visited = 0;
    let stop = |_| {
        visited += 1;
        ControlFlow::Break(())
    };
    dump(dir.path(), "a", Seq::ZERO, stop).unwrap();
    assert_eq!(visited, 1);
    let unknown = dump(dir.path(), "c", Seq::ZERO, |_| ControlFlow::Break(()));
    assert!(matches!(unknown, Err(LogOpenError::UnknownStream { name, .. }) if name == "c"));
}

#[test]
fn i6_dump_reports_lost_records_and_reads_the_rest() {
    let dir = tempfile::tempdir().unwrap();
    let (log, _) = populated_log(&dir);
    log.close().unwrap();
    let damaged = 77_u64.to_le_bytes().repeat(125);
    let files = fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let corrupted = files.filter(|path| {
        let mut bytes = fs::read(path).unwrap();
        let offset = bytes
            .windows(damaged.len())
            .position(|window| window == damaged);
        let Some(start) = offset else { return false };
        bytes[start + 500] ^= 4;
        fs::write(path, bytes).unwrap();
        true
    });
    assert_eq!(corrupted.count(), 1);
    let items = dump_from(&dir, 0);
    let lost = StreamDumpItem::Lost {
        from: Seq(77),
        to: Seq(78),
    };
    assert_eq!(items[47], lost);
    assert_eq!(items.len(), 170);
    let others = items
        .iter()
        .filter(|item| matches!(item, StreamDumpItem::Record(_)));
    assert_eq!(others.count(), 169);
}

#[test]
fn verify_reports_live_bytes_per_segment() {
    let dir = tempfile::tempdir().unwrap();
    let (log, a) = populated_log(&dir);
    // The log may reclaim the first segment concurrently, so check all segments together.
    let live = || {
        let segments = verify(dir.path()).unwrap().inspection.segments;
        let live = segments.iter().map(|segment| segment.live_bytes.unwrap());
        live.collect::<Vec<_>>()
    };
    let before = live();
    let is_mostly_live = |live: &u64| *live > 40_000;
    assert!(before.iter().any(is_mostly_live), "{before:?}");
    assert!(!before.iter().all(is_mostly_live), "{before:?}");
    commit_batch(&log, |batch| batch.trim(a, Seq(200))).unwrap();
    let remaining: u64 = live().iter().sum();
    assert!(
        remaining < 10_000,
        "only the other stream is left: {remaining}"
    );
}

/// Even without the table of the segment that contains a rewind, its operations still record the
/// rewind.
#[test]
fn i6_records_rewound_in_segment_with_damaged_table_do_not_reappear() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let (a, filler) = (log.stream("a").unwrap(), log.stream("filler").unwrap());
    append_numbered(&log, a, 0..10);
    let before = log.stats().segments;
    while log.stats().segments == before {
        commit_batch(&log, |batch| batch.append(filler, &[0; 4000])).unwrap();
    }
    commit_batch(&log, |batch| batch.rewind(a, Seq(4))).unwrap();
    append_numbered(&log, a, 1104..1106);
    let newest = log.stats().segments;
    log.close().unwrap();
    drop(log);
    let newest = dir.path().join(format!("segment-{newest:016x}.wal"));
    let mut bytes = fs::read(&newest).unwrap();
    let rewritten = 1104_u64.to_le_bytes().repeat(3);
    let record = bytes.windows(24).position(|window| window == rewritten);
    for offset in [8200, record.unwrap()] {
        bytes[offset] ^= 4;
    }
    fs::write(&newest, bytes).unwrap();
    let items = dump_from(&dir, 0);
    assert_eq!(items.len(), 6, "{items:?}");
    let (from, to) = (Seq(4), Seq(5));
    assert_eq!(items[4], StreamDumpItem::Lost { from, to });
}

/// The segment in which records were rewound and rewritten is lost. The earlier records must not be
/// served in their place.
#[test]
fn i6_records_rewound_in_lost_segment_do_not_reappear() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let (a, filler) = (log.stream("a").unwrap(), log.stream("filler").unwrap());
    let next_segment = || {
        let before = log.stats().segments;
        while log.stats().segments == before {
            commit_batch(&log, |batch| batch.append(filler, &[0; 4000])).unwrap();
        }
    };
    append_numbered(&log, a, 0..10);
    next_segment();
    commit_batch(&log, |batch| batch.rewind(a, Seq(4))).unwrap();
    append_numbered(&log, a, 100..106);
    let rewind_segment = log.stats().segments;
    next_segment();
    log.close().unwrap();
    drop(log);
    let lost = dir
        .path()
        .join(format!("segment-{rewind_segment:016x}.wal"));
    let intact = fs::read(&lost).unwrap();
    fs::write(&lost, &intact[..100]).unwrap();
    let items = dump_from(&dir, 0);
    let (from, to) = (Seq(4), Seq(10));
    assert_eq!(items.len(), 5);
    assert_eq!(items.last(), Some(&StreamDumpItem::Lost { from, to }));
    fs::remove_file(&lost).unwrap();
    assert_eq!(dump_from(&dir, 0), items);
    let report = verify(dir.path()).unwrap();
    let stream = report.inspection.streams.iter();
    let counted = stream.filter(|stream| stream.name == "a");
    assert_eq!(counted.map(|stream| stream.records).sum::<u64>(), 4);
    let log = open(&dir);
    let a = log.find_stream("a").unwrap();
    assert_eq!(log.reader(a, Seq::ZERO).read(ALL).unwrap().len(), 4);
    let error = log.reader(a, from).read(ALL).unwrap_err();
    assert!(
        matches!(
            error,
            LogReadError::Damaged {
                from: Seq(4),
                to: Seq(10),
                ..
            }
        ),
        "{error}"
    );
}

/// Two losses: the records rewritten after a rewind, and the following segment, whose table records
/// the rewind. The rewind operation itself survives.
#[test]
fn i6_records_rewound_before_lost_table_do_not_reappear() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let (a, filler) = (log.stream("a").unwrap(), log.stream("filler").unwrap());
    let next_segment = || {
        let before = log.stats().segments;
        while log.stats().segments == before {
            commit_batch(&log, |batch| batch.append(filler, &[0; 4000])).unwrap();
        }
        before
    };
    append_numbered(&log, a, 0..10);
    next_segment();
    commit_batch(&log, |batch| batch.rewind(a, Seq(4))).unwrap();
    append_numbered(&log, a, 1104..1108);
    let rewind_segment = next_segment();
    append_numbered(&log, a, 1108..1110);
    let lost = next_segment();
    log.close().unwrap();
    drop(log);
    let path = |segment: u64| dir.path().join(format!("segment-{segment:016x}.wal"));
    let intact = fs::read(path(rewind_segment)).unwrap();
    let rewritten = 1104_u64.to_le_bytes().repeat(3);
    let record = intact.windows(24).position(|window| window == rewritten);
    fs::write(path(rewind_segment), &intact[..record.unwrap()]).unwrap();
    fs::write(path(lost), []).unwrap();
    let items = dump_from(&dir, 0);
    let (from, to) = (Seq(4), Seq(10));
    assert_eq!(items.len(), 5, "{items:?}");
    assert_eq!(items.last(), Some(&StreamDumpItem::Lost { from, to }));
    let log = open(&dir);
    let a = log.find_stream("a").unwrap();
    assert_eq!(log.reader(a, Seq::ZERO).read(ALL).unwrap().len(), 4);
    for seq in 4..10 {
        let result = log.reader(a, Seq(seq)).read(ALL);
        assert!(
            matches!(result, Err(LogReadError::Damaged { to: Seq(10), .. })),
            "{seq}: {result:?}"
        );
    }
}
