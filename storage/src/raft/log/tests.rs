use hermod_testkit::wait_for;
use hermod_wal::disk::{SimDisk, SimDiskFault, SimFaultPlan};
use openraft::{
    EntryPayload, RaftLogReader,
    storage::{RaftLogStorage, RaftLogStorageExt},
    testing::log::{StoreBuilder, Suite},
};
use tempfile::TempDir;

use super::*;
use crate::raft::state_machine::MetadataStateMachine;

struct TestStoreBuilder;

impl StoreBuilder<Group, RaftLogStore, MetadataStateMachine, TempDir> for TestStoreBuilder {
    async fn build(
        &self,
    ) -> Result<(TempDir, RaftLogStore, MetadataStateMachine), openraft::StorageError<Group>> {
        let dir = tempfile::tempdir().unwrap();
        let log = RaftLogStore::open(&dir.path().join("log")).unwrap();
        let machine =
            MetadataStateMachine::open(&dir.path().join("snapshots"), &log, None).unwrap();
        Ok((dir, log, machine))
    }
}

#[tokio::test]
async fn passes_openraft_storage_suite() {
    Box::pin(Suite::test_all(TestStoreBuilder)).await.unwrap();
}

pub(crate) fn id(index: u64) -> RaftLogId {
    RaftLogId::new(RaftVote::new(1, 7).leader_id, index)
}

pub(crate) fn blank(index: u64) -> RaftLogEntry {
    RaftLogEntry {
        log_id: id(index),
        payload: EntryPayload::Blank,
    }
}

async fn indexes(log: &mut RaftLogStore) -> Vec<u64> {
    let entries = log.try_get_log_entries(..).await.unwrap();
    entries.iter().map(|entry| entry.log_id.index).collect()
}

fn reopen(dir: &TempDir, log: RaftLogStore) -> RaftLogStore {
    log.close();
    drop(log);
    open(dir.path()).unwrap()
}

/// Opens a log, retrying while it is locked. A child process forked by another test holds all of
/// this process's locks until it calls `exec`.
pub(crate) fn open(dir: &Path) -> Result<RaftLogStore, RaftError> {
    wait_for("the log to be unlocked", || match RaftLogStore::open(dir) {
        Err(RaftError::Log(hermod_wal::LogOpenError::Locked { .. })) => None,
        other => Some(other),
    })
}

#[tokio::test]
async fn vote_entries_truncation_and_commit_index_survive_reopen() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    assert!(log.is_pristine());
    let vote = RaftVote::new(3, 7);
    log.save_vote(&vote).await.unwrap();
    log.blocking_append((0..10).map(blank)).await.unwrap();
    log.truncate_after(Some(id(5))).await.unwrap();
    log.save_committed(Some(id(5))).await.unwrap();

    let mut log = reopen(&dir, log);
    assert!(!log.is_pristine());
    assert_eq!(log.read_vote().await.unwrap(), Some(vote));
    assert_eq!(log.read_committed().await.unwrap(), Some(id(5)));
    assert_eq!(indexes(&mut log).await, [0, 1, 2, 3, 4, 5]);
    assert_eq!(log.get_log_state().await.unwrap().last_log_id, Some(id(5)));

    log.truncate_after(None).await.unwrap();
    let mut log = reopen(&dir, log);
    assert_eq!(log.get_log_state().await.unwrap().last_log_id, None);
    log.blocking_append([blank(0)]).await.unwrap();
    assert_eq!(indexes(&mut log).await, [0]);
}

#[tokio::test]
async fn i1_entry_is_durable_before_its_callback_runs() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    log.blocking_append((0..4).map(blank)).await.unwrap();
    let durable = log.shared.wal.bounds(log.shared.stream).unwrap().durable;
    assert_eq!(durable, Seq(4));
}

#[tokio::test]
async fn purge_survives_reopen() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    log.blocking_append((0..10).map(blank)).await.unwrap();
    log.purge(id(4)).await.unwrap();
    assert_eq!(indexes(&mut log).await, [5, 6, 7, 8, 9]);

    let mut log = reopen(&dir, log);
    assert_eq!(log.purged(), Some(id(4)));
    assert_eq!(indexes(&mut log).await, [5, 6, 7, 8, 9]);
}

#[tokio::test]
async fn purge_past_last_entry_advances_log() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    log.blocking_append((0..3).map(blank)).await.unwrap();
    log.purge(id(20)).await.unwrap();
    log.blocking_append([blank(21)]).await.unwrap();

    let mut log = reopen(&dir, log);
    assert_eq!(log.purged(), Some(id(20)));
    assert_eq!(indexes(&mut log).await, [21]);
}

#[tokio::test]
async fn old_entries_are_read_from_segments_with_size_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    log.blocking_append((0..100).map(blank)).await.unwrap();
    let mut log = reopen(&dir, log);
    assert!(log.shared.inner().tail.is_empty());
    log.blocking_append((100..200).map(blank)).await.unwrap();
    let expected: Vec<u64> = (0..200).collect();
    assert_eq!(indexes(&mut log).await, expected);
    let entries = log.entries(50, 150, 1).await.unwrap();
    assert_eq!(entries.len(), 1, "the first is returned regardless of size");
    let entries = log.entries(150, 200, 1).await.unwrap();
    assert_eq!(entries[0].log_id.index, 150);
    assert!(log.entries(9, 3, usize::MAX).await.unwrap().is_empty());
}

#[tokio::test]
async fn read_during_a_truncation_returns_the_remaining_entries() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = RaftLogStore::open(dir.path()).unwrap();
    log.blocking_append((0..5).map(blank)).await.unwrap();
    let mut log = reopen(&dir, log);
    // This is the first step of a truncation, before it updates the last log ID.
    let stream = log.shared.stream;
    let rewind = log.shared.write(|batch| batch.rewind(stream, Seq(3)));
    rewind.await.unwrap();
    assert_eq!(indexes(&mut log).await, [0, 1, 2]);
}

#[tokio::test]
async fn i7_a_read_does_not_leave_out_entries_that_a_write_has_lost() {
    let disk = SimDisk::new(1);
    let open = || {
        let options = LogOptions {
            segment_bytes: 64 << 10,
            reserve_bytes: 64 << 10,
            ..LogOptions::new("/log")
        };
        RaftLogStore::from_wal(Log::open_on(options, Arc::new(disk.clone())).unwrap()).unwrap()
    };
    let mut log = open();
    log.blocking_append((0..3).map(blank)).await.unwrap();
    log.close();
    drop(log);

    let mut log = open();
    disk.set_faults(SimFaultPlan {
        sync: Some(SimDiskFault::next(100, io::ErrorKind::Other)),
        ..SimFaultPlan::default()
    });
    log.blocking_append([blank(3)]).await.unwrap_err();

    log.try_get_log_entries(0..4).await.unwrap_err();
}
