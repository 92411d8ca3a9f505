//! Verifies that the simulated disk produces every fault it claims to. A crash test proves nothing
//! on a disk that is too forgiving.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use super::{SimDisk, SimDiskFault, SimFaultPlan};
use crate::disk::{Disk, DiskFile, FileAccessMode};

const PAGE: usize = 4096;
const SECTOR: usize = 512;

fn path(name: &str) -> std::path::PathBuf {
    Path::new("/log").join(name)
}

/// Creates a durable two-page file.
fn file(disk: &SimDisk) -> Arc<dyn DiskFile> {
    let file = disk.open(&path("a"), FileAccessMode::Fill).unwrap();
    file.write_at(&[1; 2 * PAGE], 0).unwrap();
    file.sync_data().unwrap();
    disk.sync_dir(Path::new("/log")).unwrap();
    file
}

/// Returns the first byte of each sector for every distinct outcome of 500 power losses.
fn outcomes(disk: &SimDisk) -> BTreeSet<Vec<u8>> {
    let after = (0..500).map(|seed| disk.crash(seed).content(&path("a")));
    after
        .map(|bytes| bytes.iter().step_by(SECTOR).copied().collect())
        .collect()
}

#[test]
fn synced_data_survives_and_unsynced_data_may_be_lost_reordered_or_torn() {
    let disk = SimDisk::new(1);
    let file = file(&disk);
    assert_eq!(outcomes(&disk), BTreeSet::from([vec![1; 16]]));
    file.write_at(&[2; PAGE], 0).unwrap();
    file.write_at(&[3; PAGE], PAGE as u64).unwrap();
    file.write_at(&[4; SECTOR], 0).unwrap();
    let outcomes = outcomes(&disk);
    let has = |predicate: &dyn Fn(&[u8]) -> bool| outcomes.iter().any(|sectors| predicate(sectors));
    assert!(has(&|sectors| *sectors == [1; 16]), "nothing persisted");
    let fully_persisted = [&[4][..], &[2; 7], &[3; 8]].concat();
    assert!(has(&|sectors| sectors == fully_persisted), "all persisted");
    let overwritten = [[2; 8], [3; 8]].concat();
    assert!(
        has(&|sectors| sectors == overwritten),
        "the overwritten data"
    );
    let reordered = [[1; 8], [3; 8]].concat();
    assert!(
        has(&|sectors| sectors == reordered),
        "only the second write"
    );
    let torn = |sectors: &[u8]| sectors[..8].contains(&1) && sectors[1..8].contains(&2);
    assert!(has(&torn), "a torn page");
    file.sync_data().unwrap();
    assert_eq!(self::outcomes(&disk), BTreeSet::from([fully_persisted]));
}

#[test]
fn directory_entries_are_only_guaranteed_after_directory_sync() {
    let disk = SimDisk::new(2);
    drop(file(&disk));
    disk.rename(&path("a"), &path("b")).unwrap();
    disk.link(&path("b"), &path("c")).unwrap();
    disk.remove(&path("b")).unwrap();
    let names = || -> BTreeSet<_> { (0..100).map(|seed| disk.crash(seed).files()).collect() };
    let expected = [vec!["a"], vec!["b"], vec!["b", "c"], vec!["c"]];
    let expected = expected.map(|names| names.into_iter().map(path).collect());
    assert_eq!(names(), BTreeSet::from(expected));
    disk.sync_dir(Path::new("/log")).unwrap();
    assert_eq!(names(), BTreeSet::from([vec![path("c")]]));
    assert_eq!(disk.crash(1).content(&path("c")), [1; 2 * PAGE]);
    // Entries for different files may become durable in any order.
    for name in ["x", "y"] {
        drop(disk.open(&path(name), FileAccessMode::Fill).unwrap());
    }
    assert!(names().contains(&vec![path("c"), path("y")]));
}

#[test]
fn failed_sync_marks_data_clean_and_may_lose_it() {
    let mut missing = 0;
    for seed in 0..50 {
        let disk = SimDisk::new(seed);
        let file = file(&disk);
        file.write_at(&[2; PAGE], 0).unwrap();
        disk.set_faults(SimFaultPlan {
            sync: Some(SimDiskFault::next(1, ErrorKind::Other)),
            ..SimFaultPlan::default()
        });
        file.sync_data().unwrap_err();
        file.sync_data().unwrap();
        let cached = disk.content(&path("a"));
        assert_eq!(cached[..PAGE], [2; PAGE]);
        let on_disk = disk.crash(seed).content(&path("a"));
        assert_eq!(on_disk, disk.crash(seed + 1).content(&path("a")));
        missing += u32::from(on_disk != cached);
        disk.evict();
        assert_eq!(disk.content(&path("a")), on_disk);
    }
    assert!((10..50).contains(&missing), "{missing}");
}

#[test]
fn failed_or_out_of_space_write_may_leave_a_prefix() {
    let disk = SimDisk::new(3);
    let file = file(&disk);
    disk.set_capacity(Some(2 * PAGE as u64 + 100));
    let error = file.write_at(&[5; 300], 2 * PAGE as u64).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    assert_eq!(disk.content(&path("a"))[2 * PAGE..], [5; 100]);
    file.write_at(&[6; PAGE], 0).unwrap();
    let fault = SimDiskFault {
        after: 1,
        times: 1,
        kind: ErrorKind::Other,
    };
    disk.set_faults(SimFaultPlan {
        write: Some(fault),
        ..SimFaultPlan::default()
    });
    file.write_at(&[7; PAGE], 0).unwrap();
    file.write_at(&[8; PAGE], 0).unwrap_err();
    file.write_at(&[9; 1], 0).unwrap();
    let content = disk.content(&path("a"));
    assert_eq!(content[0], 9);
    let written_bytes = content[1..PAGE].iter().position(|byte| *byte != 8).unwrap();
    assert_eq!(
        content[1 + written_bytes..PAGE],
        vec![7; PAGE - 1 - written_bytes]
    );
}

#[test]
fn lost_disk_no_longer_changes() {
    let disk = SimDisk::new(4);
    let file = file(&disk);
    disk.set_faults(SimFaultPlan {
        gone_after: Some(1),
        ..SimFaultPlan::default()
    });
    file.write_at(&[2; 1], 0).unwrap();
    let before = disk.digest();
    file.sync_data().unwrap_err();
    file.write_at(&[3; 1], 0).unwrap_err();
    disk.rename(&path("a"), &path("b")).unwrap_err();
    assert_eq!(disk.digest(), before);
}

#[test]
fn recording_captures_the_disk_before_each_step() {
    let disk = SimDisk::new(5);
    let file = file(&disk);
    disk.record();
    let before = disk.counts().steps;
    for n in 2..5 {
        file.write_at(&[n; PAGE], 0).unwrap();
        file.sync_data().unwrap();
    }
    let moments = disk.recorded();
    let steps: Vec<_> = moments
        .iter()
        .map(|moment| moment.steps() - before)
        .collect();
    assert_eq!(steps, (0..7).collect::<Vec<_>>());
    for (moment, byte) in moments.iter().step_by(2).zip(1..) {
        assert_eq!(moment.crash(9).content(&path("a"))[0], byte);
    }
    assert_eq!(disk.recorded().len(), 1, "recording stopped");
}
