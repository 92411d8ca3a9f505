//! Adapts a replica's files to openraft's state machine interface.

use std::{
    io::{self, Cursor},
    sync::Arc,
};

use openraft::{
    OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta, storage::RaftStateMachine,
};
use tokio_util::sync::CancellationToken;

use crate::{
    codec,
    files::ReplicaFiles,
    state::GroupState,
    sync::blocking,
    type_config::{
        CommandOutcome, GroupEntry, GroupLogId, GroupTypes, ReplicaNode, StorageError,
        StorageIoError, StoredGroupMembership,
    },
};

/// The state machine of one replica.
#[derive(Clone)]
pub(crate) struct SegmentStateMachine {
    pub(crate) files: Arc<ReplicaFiles>,
    /// Canceled when an operation fails, so that nothing waits for a checkpoint any longer.
    pub(crate) failed: CancellationToken,
}

impl SegmentStateMachine {
    async fn run<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&ReplicaFiles) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StorageError> {
        let files = Arc::clone(&self.files);
        blocking(move || operation(&files)).await.map_err(|error| {
            // An entry is never skipped: the error stops this replica.
            self.failed.cancel();
            StorageIoError::write_state_machine(&error).into()
        })
    }
}

impl RaftStateMachine<GroupTypes> for SegmentStateMachine {
    type SnapshotBuilder = CheckpointBuilder;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<GroupLogId>, StoredGroupMembership), StorageError> {
        let state = self.run(|files| Ok(files.state())).await?;
        Ok((state.applied, state.membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<CommandOutcome>, StorageError>
    where
        I: IntoIterator<Item = GroupEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().collect();
        self.run(move |files| files.apply(entries)).await
    }

    async fn get_snapshot_builder(&mut self) -> CheckpointBuilder {
        CheckpointBuilder {
            state: self.run(|files| Ok(files.state())).await,
            machine: self.clone(),
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMeta<u64, ReplicaNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        self.run(move |files| files.install(&codec::decode(snapshot.get_ref())?))
            .await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<GroupTypes>>, StorageError> {
        let checkpoint = self.files.checkpoints().borrow().clone();
        let snapshot = checkpoint.applied.map(|_| checkpoint.to_snapshot());
        snapshot
            .transpose()
            .map_err(|error| StorageIoError::read_snapshot(None, &error).into())
    }
}

/// Builds a Raft snapshot by writing a checkpoint.
pub(crate) struct CheckpointBuilder {
    machine: SegmentStateMachine,
    state: Result<GroupState, StorageError>,
}

impl RaftSnapshotBuilder<GroupTypes> for CheckpointBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<GroupTypes>, StorageError> {
        let state = self.state.clone()?;
        let build = self.machine.run(move |files| {
            files.write_checkpoint(&state)?;
            state.to_snapshot()
        });
        build.await
    }
}
