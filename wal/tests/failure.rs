//! Failed writes and syncs (I7), and a full disk (I8).

use std::io::ErrorKind;
use std::time::Duration;

use crate::basics::{append, commit_batch, payloads, read_all, small_options, wait_until_written};
use hermod_testkit::{WAIT_TIMEOUT, sweep_seeds, wait_for};
use hermod_wal::disk::{SimDisk, SimDiskFault, SimFaultPlan};
use hermod_wal::{
    AppendError, Batch, Log, LogCloseError, LogOptions, LogWriteState, QuotaGroup, Seq,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// Appends one record that becomes durable and one that hits `faults`. They are sent back to back,
/// so the marker that an idle log writes cannot hit the faults first.
fn append_with_faults(disk: &SimDisk, log: &Log, faults: SimFaultPlan) -> AppendError {
    let a = log.stream("a").unwrap();
    let send = |payload: &[u8]| {
        let mut batch = Batch::new();
        batch.append(a, payload);
        log.append(batch).unwrap()
    };
    // Otherwise the stream's declaration could be a group of its own, and take the held sync.
    commit_batch(log, |batch| batch.set("declared", b"")).unwrap();

    let mut first = Batch::new();
    first.append(a, b"0");
    first.set("declared", b"before the fault");
    disk.hold_syncs(true);
    let succeeded = log.append(first).unwrap();
    wait_until_written(disk, b"before the fault");

    disk.set_faults(faults);
    let failed = send(b"x");
    disk.hold_syncs(false);
    succeeded.wait().unwrap();
    failed.wait().unwrap_err()
}

/// Uses segments too large to fill, so no file is preallocated whose sync could hit the fault.
fn large_segment_options() -> LogOptions {
    LogOptions {
        segment_bytes: 1 << 20,
        ..small_options()
    }
}

fn sync_fault(times: u32) -> SimFaultPlan {
    SimFaultPlan {
        sync: Some(SimDiskFault::next(times, ErrorKind::Other)),
        ..SimFaultPlan::default()
    }
}

#[test]
fn i7_failed_sync_fails_its_group_and_log_continues_in_new_file() {
    for crash in [false, true] {
        let disk = SimDisk::new(1);
        let log = disk.open_log(large_segment_options()).unwrap();
        let a = log.stream("a").unwrap();
        append(&log, a, &[b"0"]);
        commit_batch(&log, |batch| batch.set("position", b"0")).unwrap();
        let poisoned = disk.segments().pop().unwrap();
        disk.set_faults(sync_fault(1));
        let failed = commit_batch(&log, |batch| {
            batch.append(a, b"lost");
            batch.set("position", b"1");
        });
        assert_eq!(failed.unwrap_err(), AppendError::Failed);
        assert_eq!(log.state(), LogWriteState::Open);
        assert_eq!(log.bounds(a).unwrap().next, Seq(1));
        assert_eq!(log.register("position").unwrap(), "0");
        let before = disk.content(&poisoned);
        let lsn = append(&log, a, &[b"1"]);
        assert!(lsn.get() > 0);
        assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
        // The poisoned file is never written again.
        assert_eq!(disk.content(&poisoned), before);
        assert_eq!(log.stats().poisoned_files, 1);
        let after = if crash { disk.crash(7) } else { disk.copy() };
        let log = after.open_log(large_segment_options()).unwrap();
        let a = log.find_stream("a").unwrap();
        assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
        assert_eq!(log.register("position").unwrap(), "0");
        assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
    }
}

#[test]
fn i7_dependent_batches_fail_with_failed_batch_and_others_succeed() {
    let disk = SimDisk::new(2);
    let log = disk.open_log(large_segment_options()).unwrap();
    let a = log.stream("a").unwrap();
    let b = log.stream("b").unwrap();
    append(&log, a, &[b"0"]);
    append(&log, b, &[b"0"]);
    disk.hold_syncs(true);
    let send = |fill: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::new();
        fill(&mut batch);
        log.append(batch).unwrap()
    };
    let group = send(&|batch| batch.append(a, b"lost"));
    wait_until_written(&disk, b"lost");
    // All of these wait for the next group.
    let same_stream = send(&|batch| {
        batch.append(a, b"lost too");
        batch.set("r", b"lost");
    });
    let other = send(&|batch| batch.append(b, b"1"));
    let same_register = send(&|batch| {
        batch.append(b, b"lost as well");
        batch.set("r", b"2");
    });
    let new = log.stream("new").unwrap();
    let new_stream = send(&|batch| batch.append(new, b"0"));
    disk.set_faults(sync_fault(1));
    disk.hold_syncs(false);
    assert_eq!(group.wait().unwrap_err(), AppendError::Failed);
    assert_eq!(same_stream.wait().unwrap_err(), AppendError::Failed);
    other.wait().unwrap();
    assert_eq!(same_register.wait().unwrap_err(), AppendError::Failed);
    new_stream.wait().unwrap();
    // The failed batch rolled its stream back to the last durable record.
    append(&log, a, &[b"1"]);
    drop(log);
    let log = disk.copy().open_log(large_segment_options()).unwrap();
    let [a, b, new] = ["a", "b", "new"].map(|name| log.find_stream(name).unwrap());
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
    assert_eq!(payloads(&read_all(&log, b, Seq::ZERO)), [b"0", b"1"]);
    assert_eq!(payloads(&read_all(&log, new, Seq::ZERO)), [b"0"]);
    assert_eq!(log.register("r"), None);
}

#[test]
fn i7_second_consecutive_failure_poisons_log() {
    let disk = SimDisk::new(3);
    let log = disk.open_log(large_segment_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    disk.set_faults(sync_fault(1000));
    assert_eq!(
        commit_batch(&log, |batch| batch.append(a, b"1")).unwrap_err(),
        AppendError::Failed
    );
    wait_for("the log to be poisoned", || {
        matches!(log.state(), LogWriteState::Poisoned { .. })
    });
    assert_eq!(log.append(Batch::new()).unwrap_err(), AppendError::Poisoned);
    assert_eq!(log.stream("b").unwrap_err(), AppendError::Poisoned);
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0"]);
    assert_eq!(log.close().unwrap_err(), LogCloseError::Poisoned);
    drop(log);
    disk.set_faults(SimFaultPlan::default());
    let log = disk.crash(1).open_log(large_segment_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(read_all(&log, a, Seq::ZERO)[0].payload, "0");
    append(&log, a, &[b"again"]);
}

#[test]
fn i7_failed_write_is_handled_like_failed_sync() {
    let disk = SimDisk::new(4);
    let log = disk.open_log(large_segment_options()).unwrap();
    let a = log.stream("a").unwrap();
    let faults = SimFaultPlan {
        write: Some(SimDiskFault::next(1, ErrorKind::Other)),
        ..SimFaultPlan::default()
    };
    assert_eq!(append_with_faults(&disk, &log, faults), AppendError::Failed);
    append(&log, a, &[b"1"]);
    drop(log);
    let log = disk.copy().open_log(large_segment_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
}

/// A segment whose directory sync failed may still exist after a power loss, and it records where
/// the previous segment ends.
#[test]
fn i7_unsynced_marker_in_a_failed_segment_is_not_damage_after_a_power_loss() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(large_segment_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    let segment = disk.segments().pop().unwrap();
    let ends_with_marker = || {
        let content = disk.content(&segment);
        let last_frame = content.windows(4).rposition(|bytes| bytes == b"HFRM");
        // A marker is a frame without operations.
        last_frame.map(|frame| content[frame + 24..frame + 28] == [0; 4])
    };
    wait_for("the idle marker", || ends_with_marker() == Some(true));
    disk.set_faults(sync_fault(1));
    commit_batch(&log, |batch| batch.append(a, b"x")).unwrap_err();
    append(&log, a, &[b"1"]);
    for seed in 0..20 {
        let report = disk.crash(seed).verify("/log").unwrap();
        assert_eq!(report.damage, [], "seed {seed}");
    }
}

#[test]
fn i1_abandoned_new_segment_does_not_truncate_later_writes() {
    let mut rejected = 0;
    for after in 0..12 {
        let disk = SimDisk::new(after.into());
        let log = disk.open_log(large_segment_options()).unwrap();
        let a = log.stream("a").unwrap();
        disk.set_faults(SimFaultPlan {
            name: Some(SimDiskFault {
                after,
                times: 1,
                kind: ErrorKind::StorageFull,
            }),
            ..SimFaultPlan::default()
        });
        while commit_batch(&log, |batch| batch.append(a, &vec![1; 20_000])).is_ok() {
            if disk.segments().len() > 3 {
                break;
            }
        }
        if log.state() == LogWriteState::Open {
            continue;
        }
        rejected += 1;
        assert!(log.wait_for_capacity().wait_timeout(WAIT_TIMEOUT));
        append(&log, a, &[b"small"]);
        let acknowledged = log.bounds(a).unwrap().durable;
        for seed in 0..10 {
            let log = disk.crash(seed).open_log(large_segment_options()).unwrap();
            let a = log.find_stream("a").unwrap();
            assert_eq!(log.bounds(a).unwrap().next, acknowledged);
        }
    }
    assert!(rejected > 0);
}

#[test]
fn i8_full_disk_rejects_appends_and_recovers_automatically() {
    let disk = SimDisk::new(5);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    disk.set_capacity(Some(disk.bytes() + (200 << 10)));
    let mut written = 1;
    let rejected = loop {
        match commit_batch(&log, |batch| batch.append(a, &[1; 3000])) {
            Ok(_) => written += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(rejected, AppendError::Full);
    assert!(matches!(log.state(), LogWriteState::Full { .. }));
    assert!(written > 30, "{written}");
    assert_eq!(log.bounds(a).unwrap().next, Seq(written));
    assert_eq!(
        commit_batch(&log, |batch| batch.append(a, b"no")).unwrap_err(),
        AppendError::Full
    );
    assert!(
        !log.wait_for_capacity()
            .wait_timeout(Duration::from_millis(50))
    );
    disk.set_capacity(None);
    assert!(log.wait_for_capacity().wait_timeout(WAIT_TIMEOUT));
    append(&log, a, &[b"yes"]);
    assert_eq!(read_all(&log, a, Seq::ZERO).len() as u64, written + 1);
    drop(log);
    let log = disk.copy().open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(read_all(&log, a, Seq::ZERO).len() as u64, written + 1);
}

#[test]
fn i8_reserved_batches_succeed_when_full_and_trim_frees_space() {
    let disk = SimDisk::new(6);
    let quota = 10 * (64 << 10);
    let options = || LogOptions {
        quota_bytes: Some(quota),
        reserve_bytes: 128 << 10,
        ..small_options()
    };
    let log = disk.open_log(options()).unwrap();
    let a = log.stream("a").unwrap();
    let dead_letters = log.stream("dead").unwrap();
    let mut written = 0;
    while commit_batch(&log, |batch| batch.append(a, &[1; 3000])).is_ok() {
        written += 1;
    }
    assert!(matches!(log.state(), LogWriteState::Full { .. }));
    // The reserve holds one segment, and each batch uses one page of it.
    for n in 0..10_u64 {
        let cursor = commit_batch(&log, |batch| {
            batch.append(dead_letters, &[2; 300]);
            batch.set("cursor", &n.to_le_bytes());
            batch.reserved();
        });
        cursor.unwrap();
    }
    assert!(matches!(log.state(), LogWriteState::Full { .. }));
    commit_batch(&log, |batch| {
        batch.trim(a, Seq(written));
        batch.reserved();
    })
    .unwrap();
    assert!(log.wait_for_capacity().wait_timeout(WAIT_TIMEOUT));
    append(&log, a, &[b"again"]);
    assert_eq!(log.state(), LogWriteState::Open);
    assert_eq!(read_all(&log, dead_letters, Seq::ZERO).len(), 10);
    assert!(log.stats().disk_bytes <= quota);
}

/// This must hold even when a default-size segment, or the whole reserve, is about as large as the
/// quota.
#[test]
fn i8_small_quota_has_space_again_after_trim() {
    let record = vec![1; 900_000];
    for quota_mib in [16, 20, 32, 64, 96, 200] {
        let disk = SimDisk::new(8);
        let quota = quota_mib << 20;
        let options = LogOptions {
            quota_bytes: Some(quota),
            ..LogOptions::new("/log")
        };
        let log = disk.open_log(options).unwrap();
        let a = log.stream("a").unwrap();
        for round in 0..3 {
            let mut written = 0;
            while commit_batch(&log, |batch| batch.append(a, &record)).is_ok() {
                written += 1;
            }
            assert!(written > 0, "{quota_mib} MiB, round {round}");
            let end = log.bounds(a).unwrap().next;
            commit_batch(&log, |batch| {
                batch.trim(a, end);
                batch.reserved();
            })
            .unwrap();
            let has_space = log.wait_for_capacity().wait_timeout(WAIT_TIMEOUT);
            assert!(has_space, "{quota_mib} MiB, round {round}: space not freed");
            assert!(log.stats().disk_bytes <= quota, "{quota_mib} MiB");
        }
        append(&log, a, &[b"again"]);
        assert_eq!(log.state(), LogWriteState::Open);
    }
}

#[test]
fn i8_out_of_space_within_segment_fails_group_without_poisoning_log() {
    let disk = SimDisk::new(7);
    let log = disk.open_log(large_segment_options()).unwrap();
    let a = log.stream("a").unwrap();
    let faults = SimFaultPlan {
        write: Some(SimDiskFault::next(4, ErrorKind::StorageFull)),
        ..SimFaultPlan::default()
    };
    assert_eq!(append_with_faults(&disk, &log, faults), AppendError::Full);
    assert!(log.wait_for_capacity().wait_timeout(WAIT_TIMEOUT));
    assert!(!matches!(log.state(), LogWriteState::Poisoned { .. }));
    append(&log, a, &[b"1"]);
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
}

#[test]
fn i8_a_quota_below_what_is_stored_has_space_again_once_that_is_delivered() {
    for seed in sweep_seeds(30) {
        let mut rng = StdRng::seed_from_u64(seed);
        let disk = SimDisk::new(seed);
        let options = |quota_bytes| LogOptions {
            quota_bytes,
            segment_bytes: 4 << 20,
            reserve_bytes: 1 << 20,
            ..LogOptions::new("/log")
        };
        let record = vec![1; rng.random_range(10_000..60_000)];

        let log = disk.open_log(options(None)).unwrap();
        let [a, idle] = ["a", "idle"].map(|name| log.stream(name).unwrap());
        let quota: u64 = rng.random_range(1..10) << 20;
        // The larger two exceed a segment of that quota.
        let dead_letter = vec![2; [10, quota as usize / 7, 3 << 20][rng.random_range(0..3)]];
        let mut dead_letters = rng.random_range(0..2);
        if dead_letters == 1 {
            append(&log, idle, &[&dead_letter]);
        }
        for _ in 0..rng.random_range(0..12 << 20) / record.len() {
            append(&log, a, &[&record]);
        }
        log.close().unwrap();

        let log = disk.open_log(options(Some(quota))).unwrap();
        if rng.random_bool(0.5) {
            let mut group = QuotaGroup::default();
            group.streams.push(a);
            log.set_quota_group(group);
        }
        if dead_letters == 1 && rng.random_bool(0.5) {
            let fail_again = |batch: &mut Batch| {
                batch.append(idle, &dead_letter);
                batch.reserved();
            };
            commit_batch(&log, fail_again).unwrap();
            dead_letters += 1;
        }
        let discard = || {
            let kept = read_all(&log, idle, Seq::ZERO);
            assert_eq!(payloads(&kept), vec![&dead_letter[..]; dead_letters]);
            let trim = |batch: &mut Batch| {
                batch.trim(idle, Seq(dead_letters as u64));
                batch.reserved();
            };
            commit_batch(&log, trim).unwrap();
        };
        if dead_letter.len() == 3 << 20 {
            discard();
        }

        let deliver = || {
            let bounds = log.bounds(a).unwrap();
            let end = bounds.next.min(Seq(bounds.first.0 + 10));
            let trim = |batch: &mut Batch| {
                batch.trim(a, end);
                batch.reserved();
            };
            commit_batch(&log, trim)
        };
        for _ in 0..3 * quota as usize / record.len() {
            wait_for(&format!("space, with seed {seed}"), || {
                let appended = commit_batch(&log, |batch| batch.append(a, &record));
                appended.or_else(|full| deliver().and(Err(full)))
            });
        }
        if dead_letter.len() == quota as usize / 7 {
            discard();
        }
        wait_for(&format!("the quota to hold, with seed {seed}"), || {
            deliver().is_ok() && log.stats().disk_bytes <= quota
        });
    }
}
