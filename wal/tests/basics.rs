//! Streams, registers, trims and rewinds, including across a reopen.

use std::io::Write;
use std::ops::Range;

use hermod_testkit::wait_for;
use hermod_wal::disk::SimDisk;
use hermod_wal::{
    AppendError, Batch, BatchCompression, Log, LogOpenError, LogOptions, LogReadError,
    LogReadLimit, LogStreamRecord, Lsn, ReadVisibility, Seq, StreamId,
};
use tempfile::TempDir;

pub(crate) const ALL: LogReadLimit = LogReadLimit {
    records: usize::MAX,
    bytes: usize::MAX,
};

/// Returns options for `/log` on a simulated disk, with small segments so that tests are fast and
/// cross segment boundaries.
pub(crate) fn small_options() -> LogOptions {
    LogOptions {
        segment_bytes: 64 << 10,
        reserve_bytes: 0,
        tail_bytes_max: 4 << 10,
        ..LogOptions::new("/log")
    }
}

/// Like [`small_options`], but in a real directory.
pub(crate) fn small_options_in(dir: &TempDir) -> LogOptions {
    LogOptions {
        dir: dir.path().to_owned(),
        ..small_options()
    }
}

/// Waits until the group that contains `bytes` is written, while syncs are held.
///
/// A write or a held sync alone does not prove that. It may be for the idle marker, a spare file or
/// the declaration of a stream.
pub(crate) fn wait_until_written(disk: &SimDisk, bytes: &[u8]) {
    wait_for("the write", || {
        let segment = disk.content(&disk.segments().pop().unwrap());
        segment.windows(bytes.len()).any(|window| window == bytes)
    });
}

pub(crate) fn open(dir: &TempDir) -> Log {
    Log::open(small_options_in(dir)).unwrap()
}

pub(crate) fn append(log: &Log, stream: StreamId, payloads: &[&[u8]]) -> Lsn {
    let mut batch = Batch::new();
    for payload in payloads {
        batch.append(stream, payload);
    }
    log.append(batch).unwrap().wait().unwrap()
}

pub(crate) fn commit_batch(log: &Log, fill: impl FnOnce(&mut Batch)) -> Result<Lsn, AppendError> {
    let mut batch = Batch::new();
    fill(&mut batch);
    log.append(batch)?.wait()
}

/// Appends 1,000-byte records that repeat their number. The batches fill their pages, because the
/// log relocates records out of mostly empty segments.
pub(crate) fn append_numbered(log: &Log, stream: StreamId, mut numbers: Range<u64>) {
    while !numbers.is_empty() {
        commit_batch(log, |batch| {
            for n in numbers.by_ref().take(15) {
                batch.append(stream, &n.to_le_bytes().repeat(125));
            }
        })
        .unwrap();
    }
}

/// Reads all durable records starting at `from`, in small chunks.
pub(crate) fn read_all(log: &Log, stream: StreamId, from: Seq) -> Vec<LogStreamRecord> {
    let mut reader = log.reader(stream, from);
    let mut records = Vec::new();
    loop {
        let limit = LogReadLimit {
            records: 7,
            bytes: 2000,
        };
        let chunk = reader.read(limit).unwrap();
        if chunk.is_empty() {
            return records;
        }
        records.extend(chunk);
    }
}

/// Reports that a test was skipped, even when the output of passing tests is captured.
pub(crate) fn report_skipped(reason: &str) {
    let line = format!("skipped: {reason}\n");
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}

pub(crate) fn payloads(records: &[LogStreamRecord]) -> Vec<&[u8]> {
    records
        .iter()
        .map(|record| record.payload.as_ref())
        .collect()
}

#[test]
fn appended_records_are_readable_and_survive_reopen() {
    let dir = tempfile::tempdir().unwrap();
    {
        let log = open(&dir);
        assert!(log.recovery().clean);
        let a = log.stream("a").unwrap();
        let b = log.stream("b").unwrap();
        append(&log, a, &[b"one", b"two"]);
        commit_batch(&log, |batch| {
            batch.append(b, b"x");
            batch.append(a, b"three");
            batch.set("position", b"42");
        })
        .unwrap();
        assert_eq!(
            payloads(&read_all(&log, a, Seq::ZERO)),
            [&b"one"[..], b"two", b"three"]
        );
        log.close().unwrap();
        assert_eq!(log.append(Batch::new()).unwrap_err(), AppendError::Closed);
    }
    let log = open(&dir);
    assert!(log.recovery().clean);
    let a = log.find_stream("a").unwrap();
    let b = log.find_stream("b").unwrap();
    assert_eq!(
        payloads(&read_all(&log, a, Seq(1))),
        [&b"two"[..], b"three"]
    );
    assert_eq!(payloads(&read_all(&log, b, Seq::ZERO)), [&b"x"[..]]);
    assert_eq!(log.register("position").unwrap(), "42");
    assert_eq!(log.bounds(a).unwrap().durable, Seq(3));
    append(&log, a, &[b"four"]);
    assert_eq!(read_all(&log, a, Seq(3))[0].seq, Seq(3));
}

#[test]
fn many_segments_are_read_back_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let record = |stream: u64, n: u64| format!("{stream}/{n}/{}", "x".repeat((n % 700) as usize));
    let count = 1500;
    {
        let log = open(&dir);
        let ids: Vec<_> = (0..3)
            .map(|n| log.stream(&format!("s{n}")).unwrap())
            .collect();
        for n in 0..count {
            let mut batch = Batch::new();
            for (stream, id) in ids.iter().enumerate() {
                batch.append(*id, record(stream as u64, n).as_bytes());
            }
            let ticket = log.append(batch).unwrap();
            if n % 50 == 0 {
                ticket.wait().unwrap();
            }
        }
        log.append(Batch::new()).unwrap().wait().unwrap();
        assert!(log.stats().segments > 10, "{:?}", log.stats());
        for (stream, id) in ids.iter().enumerate() {
            let records = read_all(&log, *id, Seq::ZERO);
            assert_eq!(records.len() as u64, count);
            for (n, actual) in records.iter().enumerate() {
                assert_eq!(actual.payload, record(stream as u64, n as u64));
            }
        }
    }
    let log = open(&dir);
    for stream in 0..3 {
        let id = log.find_stream(&format!("s{stream}")).unwrap();
        for from in [0, 1, 700, count - 1] {
            let records = read_all(&log, id, Seq(from));
            assert_eq!(records.len() as u64, count - from);
            assert_eq!(records[0].payload, record(stream, from));
            assert_eq!(records.last().unwrap().payload, record(stream, count - 1));
        }
    }
}

#[test]
fn trim_hides_records_and_trim_past_end_advances_stream() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0", b"1", b"2"]);
    commit_batch(&log, |batch| batch.trim(a, Seq(2))).unwrap();
    let error = log
        .read(a, Seq(1), ALL, ReadVisibility::Durable)
        .unwrap_err();
    assert!(matches!(error, LogReadError::Trimmed { first: Seq(2) }));
    assert_eq!(payloads(&read_all(&log, a, Seq(2))), [b"2"]);
    commit_batch(&log, |batch| batch.trim(a, Seq(10))).unwrap();
    assert_eq!(log.bounds(a).unwrap().next, Seq(10));
    append(&log, a, &[b"10"]);
    assert_eq!(read_all(&log, a, Seq(10))[0].seq, Seq(10));
    drop(log);
    let log = open(&dir);
    assert_eq!(log.bounds(a).unwrap().first, Seq(10));
    assert_eq!(payloads(&read_all(&log, a, Seq(10))), [b"10"]);
}

#[test]
fn only_an_empty_stream_can_start_at_any_sequence() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    commit_batch(&log, |batch| {
        batch.start_at(a, Seq(7));
        batch.append(a, b"seven");
    })
    .unwrap();
    assert_eq!(read_all(&log, a, Seq(7))[0].seq, Seq(7));
    let error = commit_batch(&log, |batch| batch.start_at(a, Seq(1))).unwrap_err();
    assert_eq!(error, AppendError::NotEmpty { stream: a });
    commit_batch(&log, |batch| {
        batch.rewind(a, Seq(7));
        batch.start_at(a, Seq(1));
        batch.append(a, b"one");
    })
    .unwrap();
    drop(log);
    let log = open(&dir);
    let records = read_all(&log, a, Seq(1));
    assert_eq!(payloads(&records), [b"one"]);
}

#[test]
fn rejected_batch_has_no_effect() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    let removed = log.stream("gone").unwrap();
    commit_batch(&log, |batch| batch.remove(removed)).unwrap();
    let error = commit_batch(&log, |batch| {
        batch.append(a, b"lost");
        batch.set("r", b"lost");
        batch.append(removed, b"lost");
    })
    .unwrap_err();
    assert_eq!(error, AppendError::UnknownStream { stream: removed });
    assert_eq!(log.bounds(a).unwrap().next, Seq::ZERO);
    assert_eq!(log.register("r"), None);
    let error = commit_batch(&log, |batch| batch.set("r", &vec![0; (64 << 10) + 1])).unwrap_err();
    assert!(matches!(error, AppendError::RegisterTooLarge { .. }));
    let error = commit_batch(&log, |batch| batch.append(a, &vec![0; 64 << 10])).unwrap_err();
    assert!(matches!(error, AppendError::TooLarge { .. }));
    let recreated = log.stream("gone").unwrap();
    assert_ne!(recreated, removed);
    append(&log, a, &[b"first"]);
    assert_eq!(read_all(&log, a, Seq::ZERO).len(), 1);
}

#[test]
fn records_are_visible_before_they_are_durable_only_on_request() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0", b"1", b"2", b"3"]);
    let mut batch = Batch::new();
    batch.rewind(a, Seq(2));
    batch.append(a, b"two");
    let ticket = log.append(batch).unwrap();
    assert_eq!(ticket.first(a), Some(Seq(2)));
    let appended = log
        .read(a, Seq::ZERO, ALL, ReadVisibility::Appended)
        .unwrap();
    assert_eq!(appended.len().min(2), 2);
    let two = log.read(a, Seq(2), ALL, ReadVisibility::Appended).unwrap();
    assert_eq!(payloads(&two), [b"two"]);
    ticket.wait().unwrap();
    let durable = read_all(&log, a, Seq::ZERO);
    assert_eq!(payloads(&durable), [&b"0"[..], b"1", b"two"]);
}

#[test]
fn open_fails_on_locked_directory() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    assert!(matches!(
        Log::open(small_options_in(&dir)).unwrap_err(),
        LogOpenError::Locked { .. }
    ));
    drop(log);
    open(&dir);
}

#[test]
fn registers_are_listed_by_prefix_and_removed() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    commit_batch(&log, |batch| {
        batch.set("a/1", b"1");
        batch.set("a/2", b"2");
        batch.set("b/1", b"3");
    })
    .unwrap();
    commit_batch(&log, |batch| batch.unset("a/1")).unwrap();
    drop(log);
    let log = open(&dir);
    let names: Vec<_> = log
        .registers("a/")
        .into_iter()
        .map(|(name, _)| name)
        .collect();
    assert_eq!(names, ["a/2"]);
    assert_eq!(log.registers("").len(), 2);
}

#[test]
fn stream_at_quota_rejects_appends_until_trimmed_without_affecting_others() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let [a, b] = ["a", "b"].map(|name| log.stream(name).unwrap());
    log.set_quota(a, Some(3000)).unwrap();
    append(&log, a, &[&[1; 1000], &[2; 1000]]);
    let error = commit_batch(&log, |batch| batch.append(a, &[3; 1000])).unwrap_err();
    assert_eq!(
        error,
        AppendError::StreamFull {
            stream: a,
            max: 3000
        }
    );
    append(&log, b, &[&[4; 10_000]]);
    commit_batch(&log, |batch| {
        batch.append(a, &[5; 1000]);
        batch.reserved();
    })
    .unwrap();
    commit_batch(&log, |batch| batch.trim(a, Seq(2))).unwrap();
    append(&log, a, &[&[6; 1000]]);
    let infos = log.streams();
    assert_eq!((infos[0].bytes, infos[1].bytes), (2 * 1024, 10_024));
    log.set_quota(a, None).unwrap();
    append(&log, a, &[&[7; 9000]]);
    commit_batch(&log, |batch| batch.remove(a)).unwrap();
    let error = log.set_quota(a, None).unwrap_err();
    assert_eq!(error, AppendError::UnknownStream { stream: a });
}

#[test]
fn watermark_passes_batch_once_it_is_durable() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    let last = append(&log, a, &[b"x"]);
    assert!(log.watermark() > last);
    let mut batch = Batch::new();
    batch.append(a, b"y");
    let ticket = log.append(batch).unwrap();
    let lsn = ticket.lsn();
    assert!(lsn >= log.watermark() || ticket.outcome().is_some());
    ticket.wait().unwrap();
    assert!(log.watermark() > lsn);
}

#[test]
fn records_in_parts_share_groups_with_others_and_read_like_them() {
    for compression in [BatchCompression::Off, BatchCompression::Lz4] {
        let dir = tempfile::tempdir().unwrap();
        let options = LogOptions {
            segment_bytes: 1 << 20,
            compression,
            ..small_options_in(&dir)
        };
        let log = Log::open(options.clone()).unwrap();
        let stream = log.stream("a").unwrap();

        let mut expected = Vec::new();
        let mut tickets = Vec::new();
        for n in 0..60u8 {
            let mut batch = Batch::new();
            batch.append(stream, &[n; 5]);
            expected.push(vec![n; 5]);
            // The last has more parts than one system call takes.
            for (count, bytes) in [(3, 30_001), (0, 0), (1500, 3)]
                .into_iter()
                .take(usize::from(n % 4))
            {
                let parts: Vec<_> = (0..count)
                    .map(|part: usize| vec![n ^ part as u8; bytes])
                    .collect();
                expected.push(parts.concat());
                batch.append_parts(stream, parts.into_iter().map(Into::into).collect());
            }
            tickets.push(log.append(batch).unwrap());
        }

        let read = |log: &Log| {
            let records = read_all(log, stream, Seq(0));
            records.iter().map(|record| &record.payload).eq(&expected)
        };
        for ticket in tickets {
            ticket.wait().unwrap();
        }
        assert!(read(&log));
        log.close().unwrap();

        let log = Log::open(options).unwrap();
        assert!(log.recovery().damage.is_empty() && read(&log));
    }
}
