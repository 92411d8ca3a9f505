use hermod_wal::{LogOptions, disk::SimDisk};
use openraft::{
    CommittedLeaderId,
    testing::{StoreBuilder, Suite},
};

use super::*;
use crate::{files::ReplicaFiles, state_machine::SegmentStateMachine};

struct SimStoreBuilder;

impl StoreBuilder<GroupTypes, GroupRaftLog, SegmentStateMachine> for SimStoreBuilder {
    async fn build(&self) -> Result<((), GroupRaftLog, SegmentStateMachine), StorageError> {
        let disk = SimDisk::new(1);
        let wal = disk.open_log(LogOptions::new("/raft")).unwrap();
        let files = Arc::new(ReplicaFiles::open(Arc::new(disk), "/group".into()).unwrap());
        // The suite purges without taking snapshots, so pretend that everything is in one.
        let mut checkpoint = GroupState::default();
        checkpoint.applied = Some(GroupLogId::new(CommittedLeaderId::default(), u64::MAX - 1));
        let (checkpoints, failed) = (watch::channel(checkpoint).1, CancellationToken::new());
        let log = GroupRaftLog::open(wal, GroupId(1), checkpoints, failed.clone()).unwrap();
        Ok(((), log, SegmentStateMachine { files, failed }))
    }
}

#[test]
fn passes_openraft_storage_suite() {
    Suite::test_all(SimStoreBuilder).unwrap();
}
