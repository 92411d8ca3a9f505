//! I6: corruption is detected, reported and never served.

use crate::basics::{ALL, append, commit_batch, read_all, small_options};
use hermod_testkit::wait_for;
use hermod_wal::disk::SimDisk;
use hermod_wal::{
    Batch, DamagedSegmentPart, Log, LogDamage, LogOptions, LogReadError, ReadVisibility, Seq,
    inspect, verify,
};

/// Builds a log whose newest segment is small, with two streams, a register and a trim.
fn short_log() -> SimDisk {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    let b = log.stream("b").unwrap();
    append(&log, a, &[b"a0", b"a1"]);
    append(&log, b, &[b"b0"]);
    commit_batch(&log, |batch| {
        batch.append(a, b"a2");
        batch.append(b, b"b1");
        batch.trim(b, Seq(1));
        batch.set("r", b"v");
    })
    .unwrap();
    append(&log, a, &[b"a3"]);
    log.close().unwrap();
    drop(log);
    disk.copy()
}

/// Builds a closed log with several segments. Returns the disk and the number of records per
/// stream.
fn multi_segment_log() -> (SimDisk, u64) {
    let disk = SimDisk::new(2);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    let b = log.stream("b").unwrap();
    // Use batches that fill their pages, because records in mostly empty segments get relocated.
    for start in (0..210).step_by(15) {
        commit_batch(&log, |batch| {
            for n in start..start + 15_u64 {
                batch.append(a, &n.to_le_bytes().repeat(125));
                batch.append(b, &n.to_le_bytes());
            }
        })
        .unwrap();
    }
    log.close().unwrap();
    drop(log);
    (disk.copy(), 210)
}

fn expected_payload(n: u64) -> Vec<u8> {
    n.to_le_bytes().repeat(125)
}

/// Reads a stream to its end and returns the records served and the ranges reported as damaged.
fn scan_stream(log: &Log, name: &str) -> (Vec<u64>, Vec<(u64, u64, u64)>) {
    let id = log.find_stream(name).unwrap();
    let end = log.bounds(id).unwrap().durable;
    let mut reader = log.reader(id, Seq::ZERO);
    let (mut served, mut damaged) = (Vec::new(), Vec::new());
    while reader.position() < end {
        match reader.read(ALL) {
            Ok(records) => {
                assert!(!records.is_empty());
                served.extend(records.iter().map(|record| {
                    let n = u64::from_le_bytes(record.payload[..8].try_into().unwrap());
                    assert_eq!(record.seq, Seq(n));
                    n
                }));
            }
            Err(LogReadError::Damaged {
                from, to, segment, ..
            }) => {
                damaged.push((from.0, to.0, segment));
                reader.seek(to);
            }
            Err(error) => panic!("{error}"),
        }
    }
    (served, damaged)
}

#[test]
fn i6_damaged_record_in_old_segment_is_reported_and_the_rest_is_served() {
    let (disk, count) = multi_segment_log();
    let segments = disk.segments();
    assert!(segments.len() > 3);
    let victim = &segments[1];
    let content = disk.content(victim);
    // Corrupt the payload of a record of `a` in the middle of the segment.
    let n = (1..count)
        .find(|n| {
            content
                .windows(1000)
                .any(|bytes| bytes == expected_payload(*n))
        })
        .unwrap()
        + 9;
    let offset = content
        .windows(1000)
        .position(|bytes| bytes == expected_payload(n))
        .unwrap();
    disk.change(victim, |bytes| bytes[offset + 500] ^= 0x10);
    let log = disk.open_log(small_options()).unwrap();
    assert!(
        log.recovery().damage.is_empty(),
        "an old segment is not read on open"
    );
    let (served, damaged) = scan_stream(&log, "a");
    assert_eq!(damaged, [(n, n + 1, 2)]);
    assert_eq!(served.len() as u64, count - 1);
    let (served, damaged) = scan_stream(&log, "b");
    assert_eq!((served.len() as u64, damaged.len()), (count, 0));
    scan_stream(&log, "a");
    assert_eq!(
        log.stats().damage,
        1,
        "counted once, however often it is read"
    );
}

#[test]
fn i6_damaged_segment_is_preserved_after_it_is_no_longer_needed() {
    let (disk, count) = multi_segment_log();
    let victim = disk.segments()[1].clone();
    disk.change(&victim, |bytes| bytes[20_000] ^= 1);
    let corrupted = disk.content(&victim);
    let log = disk.open_log(small_options()).unwrap();
    scan_stream(&log, "a");
    log.close().unwrap();
    drop(log);
    // The damage is not encountered again, so only the segment's `damaged-` hard link marks it for
    // preservation.
    let log = disk.open_log(small_options()).unwrap();
    let mut batch = Batch::new();
    for name in ["a", "b"] {
        batch.trim(log.find_stream(name).unwrap(), Seq(count));
    }
    log.append(batch).unwrap().wait().unwrap();
    log.close().unwrap();
    drop(log);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    while disk.segments().contains(&victim) {
        append(&log, a, &[&[7; 1000]]);
    }
    log.close().unwrap();
    let quarantined = std::path::Path::new("/log/damaged-0000000000000002.wal");
    assert_eq!(disk.content(quarantined), corrupted);
}

#[test]
fn i6_overwritten_range_is_reported_exactly_for_each_stream() {
    let (disk, count) = multi_segment_log();
    let victim = disk.segments()[1].clone();
    disk.change(&victim, |bytes| bytes[20_000..32_000].fill(0xA5));
    let log = disk.open_log(small_options()).unwrap();
    for name in ["a", "b"] {
        let (served, damaged) = scan_stream(&log, name);
        let lost: u64 = damaged.iter().map(|(from, to, _)| to - from).sum();
        assert!((8..16).contains(&lost), "{damaged:?}");
        assert_eq!(served.len() as u64 + lost, count);
        assert!(damaged.iter().all(|(_, _, segment)| *segment == 2));
    }
}

#[test]
fn i6_missing_segment_or_header_is_reported_and_the_rest_is_served() {
    for missing in [false, true] {
        let (disk, count) = multi_segment_log();
        let victim = disk.segments()[1].clone();
        if missing {
            disk.delete(&victim);
        } else {
            disk.change(&victim, |bytes| bytes[..5000].fill(0));
        }
        let log = disk.open_log(small_options()).unwrap();
        let (served, damaged) = scan_stream(&log, "a");
        let lost: u64 = damaged.iter().map(|(from, to, _)| to - from).sum();
        assert!(lost > 10, "{damaged:?}");
        assert_eq!(damaged.len(), 1, "{damaged:?}");
        assert_eq!(served.len() as u64 + lost, count);
    }
}

#[test]
fn i6_damage_to_either_header_copy_is_reported_and_loses_nothing() {
    for (offset, bytes) in [(8, 1), (20, 13), (0, 64), (4096 + 56, 4)] {
        let dir = tempfile::tempdir().unwrap();
        let options = || LogOptions {
            dir: dir.path().to_owned(),
            ..small_options()
        };
        let log = Log::open(options()).unwrap();
        let a = log.stream("a").unwrap();
        for n in 0..200_u64 {
            append(&log, a, &[&n.to_le_bytes().repeat(125)]);
        }
        log.close().unwrap();
        drop(log);
        let segments = inspect(dir.path()).unwrap().segments;
        // Check both an old segment and the newest one.
        for segment in [segments[1].number, segments.last().unwrap().number] {
            let path = dir.path().join(format!("segment-{segment:016x}.wal"));
            let intact = std::fs::read(&path).unwrap();
            let mut content = intact.clone();
            let extent = offset as usize..(offset + bytes) as usize;
            content[extent].iter_mut().for_each(|byte| *byte ^= 0x41);
            std::fs::write(&path, content).unwrap();
            let expected_damage = [LogDamage {
                segment,
                offset,
                bytes,
                part: DamagedSegmentPart::HeaderCopy,
                lost: Vec::new(),
            }];
            let verified = verify(dir.path()).unwrap();
            assert_eq!(verified.damage, expected_damage);
            assert!(!verified.healthy);
            assert_eq!(verified.inspection.streams[0].records, 200);
            assert_eq!(inspect(dir.path()).unwrap().damage, expected_damage);
            let log = Log::open(options()).unwrap();
            assert!(log.recovery().clean && log.recovery().damage.is_empty());
            assert_eq!(scan_stream(&log, "a"), ((0..200).collect(), Vec::new()));
            log.close().unwrap();
            std::fs::write(&path, intact).unwrap();
        }
    }
}

#[test]
fn i6_damaged_table_is_recovered_from_previous_segment_and_reported() {
    let (disk, count) = multi_segment_log();
    let newest = disk.segments().pop().unwrap();
    disk.change(&newest, |bytes| bytes[8192 + 30] ^= 4);
    let log = disk.open_log(small_options()).unwrap();
    assert!(
        log.recovery()
            .damage
            .iter()
            .any(|damage| damage.part == DamagedSegmentPart::Table)
    );
    for name in ["a", "b"] {
        let (served, damaged) = scan_stream(&log, name);
        assert_eq!((served.len() as u64, damaged.len()), (count, 0));
    }
    append(&log, log.find_stream("a").unwrap(), &[&count.to_le_bytes()]);
    drop(log);
    let log = disk.open_log(small_options()).unwrap();
    assert_eq!(scan_stream(&log, "a").0.len() as u64, count + 1);
}

#[test]
fn damaged_table_in_oldest_segment_loses_nothing_and_reports_no_loss() {
    let (disk, count) = multi_segment_log();
    let log = disk.open_log(small_options()).unwrap();
    let segments = log.stats().segments;
    commit_batch(&log, |batch| {
        for name in ["a", "b"] {
            batch.trim(log.find_stream(name).unwrap(), Seq(100));
        }
    })
    .unwrap();
    wait_for("a segment to be released", || {
        log.stats().segments != segments
    });
    log.close().unwrap();
    let disk = disk.copy();
    disk.change(&disk.segments()[0], |bytes| bytes[8192 + 30] ^= 4);
    let report = disk.verify("/log").unwrap();
    let [damage] = &report.damage[..] else {
        panic!("{:?}", report.damage)
    };
    assert_eq!(
        (damage.part, &damage.lost[..]),
        (DamagedSegmentPart::Table, &[][..])
    );
    for stream in report.inspection.streams {
        assert_eq!(stream.records, count - 100, "{}", stream.name);
    }
}

#[test]
fn damage_before_last_group_is_not_mistaken_for_torn_tail() {
    let disk = SimDisk::new(3);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    for n in 0..10_u64 {
        append(&log, a, &[&n.to_le_bytes()]);
    }
    // Simulate a crash, which leaves no clean-close marker.
    let disk = disk.copy();
    let segment = disk.segments().pop().unwrap();
    let content = disk.content(&segment);
    let frames: Vec<_> = (8192..content.len() - 4)
        .step_by(8)
        .filter(|offset| &content[*offset..offset + 4] == b"HFRM")
        .collect();
    disk.change(&segment, |bytes| bytes[frames[5] + 40 + 24] ^= 1);
    let log = disk.open_log(small_options()).unwrap();
    assert!(!log.recovery().clean);
    assert_eq!(log.recovery().torn_bytes, 0);
    let [damage] = &log.recovery().damage[..] else {
        panic!("{:?}", log.recovery())
    };
    assert_eq!(damage.part, DamagedSegmentPart::Frames);
    let [lost] = &damage.lost[..] else {
        panic!("{damage:?}")
    };
    assert_eq!((lost.name.as_str(), lost.to.0 - lost.from.0), ("a", 1));
    let (served, damaged) = scan_stream(&log, "a");
    assert_eq!(served.len(), 9);
    assert_eq!(damaged.len(), 1, "{damaged:?}");
    assert_eq!(damaged[0].0, lost.from.0);
}

#[test]
fn i6_truncated_newest_segment_is_damage_and_not_a_torn_tail() {
    for (marker, margin) in [(b"a2", 0), (b"a3", 0), (b"b0", 1024)] {
        let disk = short_log();
        let segment = disk.segments().pop().unwrap();
        let content = disk.content(&segment);
        let offset = content.windows(2).rposition(|bytes| bytes == marker);
        disk.change(&segment, |bytes| bytes.truncate(offset.unwrap() + margin));
        assert_eq!(disk.verify("/log").unwrap().damage.len(), 1);
        let log = disk.open_log(small_options()).unwrap();
        assert_eq!(log.recovery().damage.len(), 1);
        let a = log.find_stream("a").unwrap();
        append(&log, a, &[b"later"]);
        let last = Seq(log.bounds(a).unwrap().next.0 - 1);
        assert_eq!(read_all(&log, a, last)[0].payload, &b"later"[..]);
    }
}

#[test]
fn clean_close_distinguishes_damaged_last_group_from_torn_tail() {
    let disk = short_log();
    let segment = disk.segments().pop().unwrap();
    let content = disk.content(&segment);
    let last = content
        .windows(2)
        .rposition(|bytes| bytes == b"a3")
        .unwrap();
    disk.change(&segment, |bytes| bytes[last] ^= 1);
    let log = disk.open_log(small_options()).unwrap();
    assert_eq!(log.recovery().damage.len(), 1);
    let a = log.find_stream("a").unwrap();
    // The sequence number is not reused, and the record is reported as damaged.
    assert_eq!(log.bounds(a).unwrap().next, Seq(4));
    assert_eq!(
        log.read(a, Seq::ZERO, ALL, ReadVisibility::Durable)
            .unwrap()
            .len(),
        3
    );
    let error = log
        .read(a, Seq(3), ALL, ReadVisibility::Durable)
        .unwrap_err();
    assert!(
        matches!(
            error,
            LogReadError::Damaged {
                from: Seq(3),
                to: Seq(4),
                ..
            }
        ),
        "{error}"
    );
    append(&log, a, &[b"a4"]);
    assert_eq!(read_all(&log, a, Seq(4)).len(), 1);
}

/// Whichever segment is missing from a log with relocated records, the remaining records are served
/// and the rest are reported.
#[test]
fn i6_missing_segment_with_relocated_records_is_reported_and_the_rest_is_served() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let [lagging, a] = ["lags", "a"].map(|name| log.stream(name).unwrap());
    append(&log, lagging, &[b"0", b"1"]);
    while log.stats().moved_bytes == 0 {
        append(&log, a, &[&[1; 3000]]);
        let next = log.bounds(a).unwrap().next;
        commit_batch(&log, |batch| batch.trim(a, next)).unwrap();
    }
    let segments = log.stats().segments;
    while log.stats().segments < segments + 3 {
        append(&log, a, &[&[2; 3000]]);
    }
    log.close().unwrap();
    for missing in disk.segments() {
        let disk = disk.copy();
        disk.delete(&missing);
        let log = disk.open_log(small_options()).unwrap();
        for stream in log.streams() {
            let mut reader = log.reader(stream.id, stream.first);
            while reader.position() < stream.next {
                match reader.read(ALL) {
                    Ok(records) => assert!(!records.is_empty()),
                    Err(LogReadError::Damaged { from, to, .. }) => {
                        assert!(from == reader.position() && to > from);
                        reader.seek(to);
                    }
                    Err(error) => panic!("without {missing:?} `{}`: {error}", stream.name),
                }
            }
        }
    }
}

#[test]
fn stream_with_lost_start_operation_begins_at_its_next_record() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    commit_batch(&log, |batch| batch.start_at(a, Seq(100))).unwrap();
    commit_batch(&log, |batch| batch.start_at(a, Seq(5))).unwrap();
    append(&log, a, &[b"5"]);
    log.close().unwrap();
    let disk = disk.copy();
    let start = [6, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0];
    disk.change(&disk.segments()[0], |bytes| {
        let offset = bytes.windows(16).position(|bytes| bytes == start).unwrap();
        bytes[offset + 1] = 1;
    });
    assert_eq!(disk.verify("/log").unwrap().damage.len(), 1);
    let log = disk.open_log(small_options()).unwrap();
    assert_eq!(read_all(&log, a, Seq(5)).len(), 1);
    assert_eq!(log.bounds(a).unwrap().first, Seq(5));
}
