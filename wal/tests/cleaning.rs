//! Segment cleaning: relocating live records out of old segments.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use hermod_testkit::{is_long_run, wait_for};
use hermod_wal::disk::SimDisk;
use hermod_wal::{
    Log, LogOptions, LogReadError, ReadVisibility, Seq, StreamId, SyncPolicy, verify,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::basics::{
    ALL, append, append_numbered, commit_batch, payloads, read_all, small_options,
};

/// Appends and trims records on the `bus` stream until `segments` segments have been filled.
fn generate_traffic(log: &Log, segments: usize) {
    let bus = log.stream("bus").unwrap();
    for _ in 0..segments * 14 {
        append(log, bus, &[&[7; 4000]]);
        let next = log.bounds(bus).unwrap().next;
        commit_batch(log, |batch| batch.trim(bus, next)).unwrap();
    }
}

/// Waits until the log has at most `segments` segments. Cleaning runs in the background.
fn wait_until_shrunk_to(log: &Log, segments: u64) {
    wait_for("the log to shrink", || {
        let stats = log.stats();
        (stats.segments <= segments)
            .then_some(())
            .ok_or_else(|| format!("{stats:?}"))
    });
}

#[test]
fn i8_segment_whose_live_records_exceed_one_batch_is_cleaned() {
    // A full segment of small records, and a small record followed by the largest possible one.
    for sizes in [vec![1000; 120], vec![4000, 36_000, 4000, 36_000]] {
        let log = SimDisk::new(1).open_log(small_options()).unwrap();
        let dead_letters = log.stream("dead").unwrap();
        let records: Vec<_> = sizes.iter().map(|size| vec![1; *size]).collect();
        for record in &records {
            append(&log, dead_letters, &[record]);
        }
        generate_traffic(&log, 20);
        wait_until_shrunk_to(&log, 9);
        assert_eq!(payloads(&read_all(&log, dead_letters, Seq::ZERO)), records);
    }
}

#[test]
fn dead_letter_does_not_pin_later_segments() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let dead_letters = log.stream("dead").unwrap();
    append(&log, dead_letters, &[b"first", b"second"]);
    for round in 0..5 {
        generate_traffic(&log, 10);
        wait_until_shrunk_to(&log, 4);
        assert_eq!(
            payloads(&read_all(&log, dead_letters, Seq::ZERO)),
            [&b"first"[..], b"second"]
        );
        assert!(log.stats().moved_bytes > 0, "{round}");
    }
    let copy = disk.copy();
    let second = log.reader(dead_letters, Seq(1)).read(ALL).unwrap();
    assert_eq!(payloads(&second), [b"second"]);
    // A relocated record is trimmed like any other.
    append(&log, dead_letters, &[b"third"]);
    commit_batch(&log, |batch| batch.trim(dead_letters, Seq(1))).unwrap();
    assert!(matches!(
        log.read(dead_letters, Seq::ZERO, ALL, ReadVisibility::Durable),
        Err(LogReadError::Trimmed { first: Seq(1) })
    ));
    assert_eq!(
        payloads(&read_all(&log, dead_letters, Seq(1))),
        [&b"second"[..], b"third"]
    );
    drop(log);
    for disk in [disk, copy] {
        let log = disk.open_log(small_options()).unwrap();
        assert!(log.recovery().damage.is_empty());
        assert_eq!(
            payloads(&read_all(&log, dead_letters, Seq(1)))[0],
            b"second"
        );
    }
}

/// Expected contents of the lagging streams: first sequence number and payloads.
type LaggingStreams = BTreeMap<StreamId, (u64, Vec<Vec<u8>>)>;

fn assert_contents(log: &Log, lagging: &LaggingStreams, seed: u64) {
    for (stream, (first, expected)) in lagging {
        let bounds = log.bounds(*stream).unwrap();
        assert_eq!(
            (bounds.first.0, bounds.next.0),
            (*first, first + expected.len() as u64)
        );
        let actual = read_all(log, *stream, Seq(*first));
        assert!(
            payloads(&actual) == *expected,
            "seed {seed}, stream {stream}"
        );
    }
}

/// Randomly appends to, trims and rewinds streams that have no consumer.
fn mutate_streams(rng: &mut StdRng, log: &Log, lagging: &mut LaggingStreams) {
    for (stream, (first, records)) in lagging.iter_mut() {
        let next = *first + records.len() as u64;
        match rng.random_range(0..8) {
            0 => {
                let below = rng.random_range(*first..=next);
                commit_batch(log, |batch| batch.trim(*stream, Seq(below))).unwrap();
                records.drain(..(below - *first) as usize);
                *first = below;
            }
            1 => {
                let to = rng.random_range(*first..=next);
                commit_batch(log, |batch| batch.rewind(*stream, Seq(to))).unwrap();
                records.truncate((to - *first) as usize);
            }
            2..5 => {
                for _ in 0..rng.random_range(1..6) {
                    let record = vec![rng.random(); rng.random_range(1..900)];
                    append(log, *stream, &[&record]);
                    records.push(record);
                }
            }
            _ => {}
        }
    }
}

#[test]
fn relocated_records_survive_trims_rewinds_crashes_and_further_relocation() {
    for seed in 0..std::env::var("HERMOD_WAL_SEEDS").map_or(12, |seeds| seeds.parse().unwrap()) {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut disk = SimDisk::new(seed);
        let mut log = disk.open_log(small_options()).unwrap();
        let mut lagging = LaggingStreams::new();
        for n in 0..6 {
            let stream = log.stream(&format!("lagging-{n}")).unwrap();
            lagging.insert(stream, (0, Vec::new()));
        }
        let mut moved = 0;
        for _ in 0..12 {
            mutate_streams(&mut rng, &log, &mut lagging);
            generate_traffic(&log, rng.random_range(1..5));
            assert_contents(&log, &lagging, seed);
            moved += log.stats().moved_bytes;
            if rng.random_bool(0.3) {
                // Everything is acknowledged, so a power loss must lose nothing.
                disk = disk.crash(rng.random());
                drop(log);
                log = disk.open_log(small_options()).unwrap();
                assert!(log.recovery().damage.is_empty(), "seed {seed}");
                assert_contents(&log, &lagging, seed);
            }
        }
        assert!(moved > 0, "seed {seed}");
    }
}

#[test]
fn i6_damage_found_during_relocation_is_reported_and_the_rest_is_served() {
    let disk = SimDisk::new(3);
    let log = disk.open_log(small_options()).unwrap();
    let dead_letters = log.stream("dead").unwrap();
    for n in 0..20_u8 {
        append(&log, dead_letters, &[&[n; 200]]);
    }
    log.close().unwrap();
    drop(log);
    let disk = disk.copy();
    let segment = disk.segments().remove(0);
    disk.change(&segment, |bytes| {
        let offset = bytes
            .windows(200)
            .position(|bytes| bytes == [11; 200])
            .unwrap();
        bytes[offset + 100] ^= 1;
    });
    let log = disk.open_log(small_options()).unwrap();
    generate_traffic(&log, 12);
    wait_until_shrunk_to(&log, 4);
    for log in [log, disk.copy().open_log(small_options()).unwrap()] {
        let served = read_all_skipping_damage(&log, dead_letters);
        assert_eq!(served, (0..20).filter(|n| *n != 11).collect::<Vec<u8>>());
        let error = log
            .read(dead_letters, Seq(11), ALL, ReadVisibility::Durable)
            .unwrap_err();
        let LogReadError::Damaged { from, to, .. } = error else {
            panic!("{error}")
        };
        assert_eq!((from, to), (Seq(11), Seq(12)));
    }
    let damaged_files = disk
        .files()
        .iter()
        .filter(|path| path.to_string_lossy().contains("damaged-"))
        .count();
    assert_eq!(damaged_files, 1, "the damaged file is kept");
}

fn read_all_skipping_damage(log: &Log, stream: StreamId) -> Vec<u8> {
    let (mut reader, mut served) = (log.reader(stream, Seq::ZERO), Vec::new());
    while reader.position() < log.bounds(stream).unwrap().durable {
        match reader.read(ALL) {
            Ok(records) => served.extend(records.iter().map(|record| record.payload[0])),
            Err(LogReadError::Damaged { to, .. }) => reader.seek(to),
            Err(error) => panic!("{error}"),
        }
    }
    served
}

/// One segment is permanently missing, so readers search all the others for each record while those
/// segments are being reclaimed.
#[test]
fn i6_record_relocated_during_search_is_not_reported_lost() {
    // `make crash` runs more seeds.
    let is_long = is_long_run() || std::env::var_os("HERMOD_WAL_STATES").is_some();
    for seed in 0..if is_long { 1000 } else { 60 } {
        let disk = SimDisk::new(seed);
        let log = disk.open_log(small_options()).unwrap();
        let dead_letters = log.stream("dead").unwrap();
        append(&log, dead_letters, &[&[1; 100]]);
        let backlog = log.stream("backlog").unwrap();
        append_numbered(&log, backlog, 0..400);
        log.close().unwrap();
        drop(log);
        let disk = disk.copy();
        disk.delete(&disk.segments()[3]);
        let log = disk.open_log(small_options()).unwrap();
        let done = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                commit_batch(&log, |batch| batch.trim(backlog, Seq(400))).unwrap();
                generate_traffic(&log, 4);
                wait_until_shrunk_to(&log, 4);
                done.store(true, Ordering::Release);
            });
            while !done.load(Ordering::Acquire) {
                let records = log.read(dead_letters, Seq::ZERO, ALL, ReadVisibility::Durable);
                assert_eq!(records.unwrap().len(), 1, "seed {seed}");
            }
        });
    }
}

#[test]
fn os_sync_policy_deletes_old_segments_only_when_safe() {
    for seed in 0..20 {
        let disk = SimDisk::new(seed);
        let sync = SyncPolicy::Os;
        let log = disk
            .open_log(LogOptions {
                sync,
                ..small_options()
            })
            .unwrap();
        let dead_letters = log.stream("dead").unwrap();
        append(&log, dead_letters, &[b"first"]);
        generate_traffic(&log, 8);
        wait_until_shrunk_to(&log, 4);
        let recovered = disk.crash(seed).open_log(small_options()).unwrap();
        assert!(recovered.recovery().damage.is_empty(), "seed {seed}");
        assert_eq!(
            payloads(&read_all(&recovered, dead_letters, Seq::ZERO)),
            [b"first"]
        );
        let bus = recovered.find_stream("bus").unwrap();
        let first = recovered.bounds(bus).unwrap().first;
        read_all(&recovered, bus, first);
    }
}

#[test]
fn fully_live_backlog_is_not_relocated() {
    let disk = SimDisk::new(4);
    let log = disk.open_log(small_options()).unwrap();
    let backlog = log.stream("backlog").unwrap();
    for _ in 0..40 {
        append(&log, backlog, &[&[1; 3000]; 5].map(|record| &record[..]));
    }
    generate_traffic(&log, 2);
    assert_eq!(log.stats().moved_bytes, 0);
    assert_eq!(read_all(&log, backlog, Seq::ZERO).len(), 200);
}

#[test]
fn log_with_relocated_records_passes_verification() {
    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions {
        dir: dir.path().to_owned(),
        ..small_options()
    };
    let log = Log::open(options).unwrap();
    let dead_letters = log.stream("dead").unwrap();
    append(&log, dead_letters, &[&[1; 500], &[2; 500]]);
    generate_traffic(&log, 10);
    wait_until_shrunk_to(&log, 4);
    log.close().unwrap();
    let report = verify(dir.path()).unwrap();
    assert!(report.healthy, "{:?}", report.damage);
    let stream = report
        .inspection
        .streams
        .iter()
        .find(|stream| stream.name == "dead")
        .unwrap();
    assert_eq!((stream.records, stream.bytes), (2, Some(2 * 528)));
}
