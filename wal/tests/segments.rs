//! Segment lifecycle: recycling, pinning by readers, and startup with a large backlog.

use std::fs;
use std::io::ErrorKind;
use std::thread;

use hermod_testkit::{WAIT_TIMEOUT, wait_for};
use hermod_wal::disk::{SimDisk, SimDiskFault, SimFaultPlan};
use hermod_wal::{
    Batch, Log, LogOptions, LogReadError, LogReadLimit, ReadVisibility, Seq, inspect, verify,
};

use crate::basics::{
    ALL, append, append_numbered, commit_batch, open, payloads, read_all, small_options,
};

#[test]
fn trimmed_segments_are_recycled_and_files_stay_bounded() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    let quiet = log.stream("quiet").unwrap();
    append(&log, quiet, &[b"still here"]);
    append(&log, a, &[b"x"]);
    commit_batch(&log, |batch| batch.append(quiet, b"and here")).unwrap();
    for n in 0..600_u64 {
        let mut batch = Batch::new();
        batch.append(a, &[n as u8; 2000]);
        batch.trim(a, Seq(n));
        log.append(batch).unwrap().wait().unwrap();
        if n == 300 {
            commit_batch(&log, |batch| batch.trim(quiet, Seq(2))).unwrap();
        }
    }
    // 1.2 MB passed through 64 KiB segments, and the trimmed data has been reclaimed.
    wait_for("segments to be released", || log.stats().segments <= 3);
    assert!(
        log.stats().disk_bytes <= 12 * (64 << 10),
        "{:?}",
        log.stats()
    );
    assert_eq!(read_all(&log, a, Seq(600)).len(), 1);
    drop(log);
    let log = disk.copy().open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(log.bounds(a).unwrap().first, Seq(599));
    assert_eq!(read_all(&log, a, Seq(599)).len(), 2);
}

/// Otherwise the segment would reappear after a reopen, followed by a gap that looks like damage.
#[test]
fn i6_segment_whose_removal_fails_is_removed_before_later_ones() {
    // Either rename and delete fail for the first segment, twice, or the directory sync that
    // follows fails.
    for after in 0..3 {
        let disk = SimDisk::new(7);
        let log = disk.open_log(small_options()).unwrap();
        let a = log.stream("a").unwrap();
        append_numbered(&log, a, 0..600);
        let fault = SimDiskFault::next(4, ErrorKind::Other);
        disk.set_faults(SimFaultPlan {
            name: Some(SimDiskFault { after, ..fault }),
            ..SimFaultPlan::default()
        });
        commit_batch(&log, |batch| batch.trim(a, Seq(599))).unwrap();
        wait_for("the background cleanup", || {
            let copy = disk.copy();
            let report = copy.verify("/log").unwrap();
            assert!(report.healthy, "{after}: {:?}", report.damage);
            report.inspection.segments.len() <= 2
        });
        assert_eq!(log.stats().segments, disk.segments().len() as u64);
    }
}

/// Unneeded files are deleted incrementally, so a restart can interrupt the deletion.
#[test]
fn partially_deleted_file_is_reused_or_deleted() {
    const SEGMENT: u64 = 4 << 20;
    let dir = tempfile::tempdir().unwrap();
    let options = || LogOptions {
        segment_bytes: SEGMENT as u32,
        reserve_bytes: 0,
        spare_segments: 2,
        ..LogOptions::new(dir.path())
    };
    let spares = || {
        let files = fs::read_dir(dir.path()).unwrap().map(Result::unwrap);
        let files = files.filter(|file| file.file_name().to_str().unwrap().starts_with("spare-"));
        files.map(|file| file.path()).collect::<Vec<_>>()
    };
    let write = |log: &Log, stream| {
        for n in 0..48_u8 {
            append(log, stream, &[&vec![n; 512 << 10]]);
        }
    };
    let log = Log::open(options()).unwrap();
    let a = log.stream("a").unwrap();
    write(&log, a);
    commit_batch(&log, |batch| batch.trim(a, Seq(48))).unwrap();
    // Only two spare files are kept in addition to the two newest segments.
    wait_for("the disk usage to settle", || {
        log.stats().disk_bytes == 4 * SEGMENT
    });
    log.close().unwrap();
    drop(log);
    let remaining = spares();
    assert_eq!(remaining.len(), 2, "{remaining:?}");
    for (path, bytes) in remaining.iter().zip([1 << 20, 0]) {
        let file = fs::OpenOptions::new().write(true).open(path).unwrap();
        file.set_len(bytes).unwrap();
    }
    let log = Log::open(options()).unwrap();
    write(&log, a);
    log.close().unwrap();
    drop(log);
    assert!(verify(dir.path()).unwrap().healthy);
    let log = Log::open(options()).unwrap();
    let records = read_all(&log, a, Seq(48));
    let expected = (0..48_u8).map(|n| vec![n; 512 << 10]);
    assert!(payloads(&records).into_iter().eq(expected));
}

#[test]
fn externally_deleted_damaged_segment_does_not_block_reclaiming_others() {
    let disk = SimDisk::new(8);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append_numbered(&log, a, 0..600);
    let oldest = disk.segments().remove(0);
    disk.change(&oldest, |bytes| {
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
    });
    let mut reader = log.reader(a, Seq::ZERO);
    while reader.read(ALL).is_ok_and(|read| !read.is_empty()) {}
    drop(reader);
    assert_eq!(log.stats().damage, 1);
    disk.delete(&oldest);
    commit_batch(&log, |batch| batch.trim(a, Seq(599))).unwrap();
    wait_for("segments to be released", || log.stats().segments <= 2);
}

#[test]
fn reader_pins_its_segment_and_gets_trimmed_error_behind_trim_point() {
    let disk = SimDisk::new(2);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append_numbered(&log, a, 0..200);
    let mut reader = log.reader(a, Seq::ZERO);
    let limit = LogReadLimit {
        records: 3,
        bytes: usize::MAX,
    };
    assert_eq!(reader.read(limit).unwrap().len(), 3);
    let oldest = disk.segments()[0].clone();
    let content = disk.content(&oldest);
    commit_batch(&log, |batch| batch.trim(a, Seq(190))).unwrap();
    // The other segments are reclaimed, but the pinned one stays unchanged.
    wait_for("the first segment", || {
        log.stats().segments >= 1 && disk.counts().steps > 0
    });
    for n in 200..400_u64 {
        append(&log, a, &[&n.to_le_bytes().repeat(125)]);
    }
    assert_eq!(disk.content(&oldest), content);
    let error = reader.read(limit).unwrap_err();
    assert!(
        matches!(error, LogReadError::Trimmed { first: Seq(190) }),
        "{error}"
    );
    reader.seek(Seq(190));
    assert_eq!(
        reader.read(limit).unwrap()[0].payload,
        190_u64.to_le_bytes().repeat(125)
    );
    drop(reader);
    wait_for("the oldest segment to be released", || {
        !disk.segments().contains(&oldest)
    });
}

#[test]
fn concurrent_reads_writes_and_trims_are_consistent() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    let total = 3000_u64;
    thread::scope(|scope| {
        scope.spawn(|| {
            let mut last = None;
            for n in 0..total {
                let mut batch = Batch::new();
                batch.append(a, &n.to_le_bytes().repeat(1 + (n % 60) as usize));
                last = Some(log.append(batch).unwrap());
                if n % 16 == 0 {
                    last.take().unwrap().wait().unwrap();
                }
            }
            last.map(hermod_wal::AppendTicket::wait);
        });
        for trims in [true, false] {
            let log = &log;
            scope.spawn(move || {
                let mut reader = log.reader(a, Seq::ZERO);
                while reader.position() < Seq(total) {
                    match reader.read(LogReadLimit {
                        records: 50,
                        bytes: 4000,
                    }) {
                        Ok(records) if records.is_empty() => {
                            let position = reader.position();
                            let beyond = Seq(position.0.saturating_sub(0));
                            assert!(log.arrival(a, beyond).wait_timeout(WAIT_TIMEOUT).unwrap());
                        }
                        Ok(records) => {
                            for record in records {
                                let n = record.seq.0;
                                let expected = n.to_le_bytes().repeat(1 + (n % 60) as usize);
                                assert_eq!(record.payload, expected);
                            }
                            if trims {
                                let position = reader.position();
                                let mut batch = Batch::new();
                                batch.trim(a, position);
                                log.append(batch).unwrap().wait().unwrap();
                            }
                        }
                        Err(LogReadError::Trimmed { first }) => {
                            assert!(!trims);
                            reader.seek(first);
                        }
                        Err(error) => panic!("{error}"),
                    }
                }
            });
        }
    });
}

#[test]
fn opening_reads_only_the_newest_segment() {
    let disk = SimDisk::new(3);
    let options = || LogOptions {
        segment_bytes: 1 << 20,
        ..small_options()
    };
    let log = disk.open_log(options()).unwrap();
    let a = log.stream("a").unwrap();
    let record = vec![7; 100_000];
    for _ in 0..1000 {
        let mut batch = Batch::new();
        batch.append(a, &record);
        match log.append(batch) {
            Ok(_ticket) => {}
            Err(_) => log.wait_for_capacity().wait(),
        }
    }
    log.close().unwrap();
    let bytes = log.stats().bytes;
    assert!(bytes > 80_000_000);
    drop(log);
    let disk = disk.copy();
    let log = disk.open_log(options()).unwrap();
    let bytes_read = disk.counts().read_bytes;
    assert!(bytes_read < 4 << 20, "read {bytes_read} of {bytes} bytes");
    let a = log.find_stream("a").unwrap();
    assert_eq!(
        log.read(
            a,
            Seq::ZERO,
            LogReadLimit {
                records: 1,
                bytes: 1
            },
            ReadVisibility::Durable
        )
        .unwrap()
        .len(),
        1
    );
}

#[test]
fn thousands_of_streams_survive_reopen() {
    let dir = tempfile::tempdir().unwrap();
    let options = || LogOptions {
        reserve_bytes: 0,
        ..LogOptions::new(dir.path())
    };
    let log = hermod_wal::Log::open(options()).unwrap();
    let ids: Vec<_> = (0..5000)
        .map(|n| log.stream(&format!("stream {n}")).unwrap())
        .collect();
    for round in 0..2 {
        let mut batch = Batch::new();
        for id in &ids {
            batch.append(*id, format!("{round} of {id}").as_bytes());
        }
        log.append(batch).unwrap().wait().unwrap();
    }
    drop(log);
    let log = hermod_wal::Log::open(options()).unwrap();
    assert_eq!(log.streams().len(), 5000);
    for n in [0, 17, 4999] {
        let id = log.find_stream(&format!("stream {n}")).unwrap();
        let expected = [format!("0 of {id}"), format!("1 of {id}")];
        assert_eq!(
            payloads(&read_all(&log, id, Seq::ZERO)),
            [expected[0].as_bytes(), expected[1].as_bytes()]
        );
    }
}

#[test]
fn full_table_rejects_new_streams_and_larger_registers() {
    let disk = SimDisk::new(4);
    let log = disk.open_log(small_options()).unwrap();
    let mut streams = 0;
    let refused = loop {
        match log.stream(&format!("a stream with a rather long name {streams}")) {
            Ok(_) => streams += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(refused, hermod_wal::AppendError::TableFull);
    assert!(streams > 50);
    let refused = commit_batch(&log, |batch| batch.set("register", &[0; 500])).unwrap_err();
    assert_eq!(refused, hermod_wal::AppendError::TableFull);
    let removed = log
        .find_stream("a stream with a rather long name 3")
        .unwrap();
    commit_batch(&log, |batch| batch.remove(removed)).unwrap();
    log.stream("one more").unwrap();
    drop(log);
    let log = disk.open_log(small_options()).unwrap();
    assert_eq!(log.streams().len(), streams);
}

#[test]
fn inspect_and_verify_report_contents_without_modifying_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let a = log.stream("a").unwrap();
    append_numbered(&log, a, 0..200);
    commit_batch(&log, |batch| {
        batch.set("r", b"value");
        batch.trim(a, Seq(10));
        batch.rewind(a, Seq(190));
        batch.append(a, b"190");
    })
    .unwrap();
    // Verify while the log is open.
    let running = verify(dir.path()).unwrap();
    assert!(running.healthy, "{:?}", running.damage);
    log.close().unwrap();
    let before = inspect(dir.path()).unwrap();
    let verified = verify(dir.path()).unwrap();
    assert!(before.clean && verified.healthy);
    assert_eq!(before, inspect(dir.path()).unwrap());
    assert_eq!(before.registers, [("r".to_owned(), 5)]);
    let stream = &verified.inspection.streams[0];
    assert_eq!(
        (stream.first, stream.next, stream.records),
        (Seq(10), Seq(191), 181)
    );
    assert_eq!(verified.records, 201);
    assert!(verified.inspection.segments.len() > 2);
    assert_eq!(payloads(&read_all(&open(&dir), a, Seq(190))), [b"190"]);
    assert_eq!(ALL.records, usize::MAX);
}
