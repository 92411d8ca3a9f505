//! Lets a leader replicate an entry while its own fsync is in progress.
//!
//! openraft 0.9 sends an entry only once the local log reports it durable, which puts two fsyncs in
//! a row into every write. So the leader's log reports that at once, and the network instead holds
//! back each follower's response until the local fsync has finished. An entry cannot commit without
//! such a response, so it still commits only when a majority has fsynced it (I1). A sole voter needs
//! no response, and therefore never overlaps.

use std::{io, sync::Mutex};

use hermod_wal::AppendError;
use openraft::{CommittedLeaderId, EntryPayload};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    sync::lock,
    type_config::{GroupEntry, GroupLogId},
};

/// The fsync that openraft believes to be finished. There is at most one.
#[derive(Default)]
pub(crate) struct SyncOverlap {
    /// This replica's ID as the leader, while it cannot commit without a follower.
    leader: Mutex<Option<CommittedLeaderId<u64>>>,
    state: watch::Sender<SyncState>,
    failed: CancellationToken,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum SyncState {
    #[default]
    Durable,
    Pending(GroupLogId),
    /// Final: the log lacks an entry that openraft believes it has (I7).
    Failed(AppendError),
}

impl SyncOverlap {
    pub(crate) fn is_enabled(&self) -> bool {
        lock(&self.leader).is_some()
    }

    /// Allows overlapping until the vote or the membership changes. Must be called from the Raft
    /// core, so that neither can change in the meantime.
    pub(crate) fn enable(&self, leader: CommittedLeaderId<u64>) {
        *lock(&self.leader) = Some(leader);
    }

    pub(super) fn disable(&self) {
        *lock(&self.leader) = None;
    }

    /// Returns whether these entries may be reported as durable before they are.
    pub(super) fn admit(&self, entries: &[GroupEntry]) -> bool {
        let mut leader = lock(&self.leader);
        let is_own_command = |entry: &GroupEntry| {
            matches!(entry.payload, EntryPayload::Normal(_))
                && Some(entry.log_id.leader_id) == *leader
        };
        if !entries.iter().all(is_own_command) {
            *leader = None;
        }
        leader.is_some()
    }

    pub(super) fn start(&self, last: GroupLogId) {
        self.state.send_replace(SyncState::Pending(last));
    }

    pub(super) fn finish(&self, outcome: Result<(), AppendError>) {
        let state = outcome.map_or_else(SyncState::Failed, |()| SyncState::Durable);
        self.state.send_replace(state);
        if outcome.is_err() {
            self.failed.cancel();
        }
    }

    /// Waits until everything that had been reported as durable at the time of this call is.
    pub(crate) fn synced(&self) -> impl Future<Output = io::Result<()>> + use<> {
        let mut updates = self.state.subscribe();
        let initial = *updates.borrow();
        async move {
            let is_over =
                |state: &SyncState| !matches!(state, SyncState::Pending(_)) || *state != initial;
            match *updates.wait_for(is_over).await.map_err(io::Error::other)? {
                SyncState::Failed(error) => Err(io::Error::other(error)),
                _ => Ok(()),
            }
        }
    }

    /// Waits until an fsync has failed, after which the replica must restart.
    pub(crate) async fn failure(&self) -> io::Result<()> {
        self.failed.cancelled().await;
        self.synced().await
    }
}
