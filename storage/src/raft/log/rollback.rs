//! What the log stores to [detect a disk that was set back](crate::rollback).

use hermod_wal::{AppendTicket, Batch};
use openraft::EntryPayload;
use serde::Serialize;

use super::{COMMITTED, RaftLogStore, VOTE, VOTE_FLOOR, encode};
use crate::{
    ObjectChange, ObjectKind, StoreOperation,
    raft::{
        RaftError,
        type_config::{RaftLogEntry, RaftLogId, RaftVote},
    },
    rollback::HistoryClaim,
};

/// Returns whether an entry only shows that nodes are alive. The next one replaces it within seconds,
/// so nobody needs to be told if a disk that was set back has lost it.
pub(super) fn is_routine(entry: &RaftLogEntry) -> bool {
    let EntryPayload::Normal(proposal) = &entry.payload else {
        return false;
    };
    let is_heartbeat = |change: &ObjectChange| matches!(change, ObjectChange::Put { key, .. } if key.kind == ObjectKind::Worker);

    proposal
        .commands
        .iter()
        .flat_map(|command| &command.operations)
        .all(|operation| match operation {
            StoreOperation::Renew { .. } => true,
            // A user's change of a worker has an audit entry.
            StoreOperation::Commit(transaction) => {
                transaction.entries.is_empty() && transaction.changes.iter().all(is_heartbeat)
            }
            _ => false,
        })
}

impl RaftLogStore {
    /// Writes the commit position, unless it has passed only routine entries.
    pub(crate) fn flush_urgent_commit(&self) {
        if self.shared.inner().is_commit_urgent {
            self.flush_committed();
        }
    }

    pub(crate) fn claim(&self, leader: Option<RaftVote>) -> HistoryClaim {
        self.shared.inner().history.claim(leader)
    }

    pub(crate) fn conflicts_with(&self, claim: &HistoryClaim) -> bool {
        self.shared.inner().history.conflicts_with(claim)
    }

    pub(crate) fn last_log_id(&self) -> Option<RaftLogId> {
        self.shared.inner().last
    }

    pub(crate) fn vote_floor(&self) -> Option<RaftLogId> {
        self.shared.inner().vote_floor
    }

    /// Returns whether the log lacks entries that this member may once have confirmed.
    pub(crate) fn is_rebuilding(&self) -> bool {
        let inner = self.shared.inner();
        inner.last < inner.vote_floor
    }

    /// Raises the vote floor at once. It is durable once the ticket completes.
    pub(crate) fn raise_vote_floor(
        &self,
        floor: Option<RaftLogId>,
    ) -> Result<AppendTicket, RaftError> {
        let mut inner = self.shared.inner();
        inner.vote_floor = inner.vote_floor.max(floor);
        self.set_register(VOTE_FLOOR, &inner.vote_floor)
    }

    /// Gives an empty log the vote of the log that it replaces. Blocks until that is durable.
    pub(crate) fn inherit(&self, vote: RaftVote, floor: RaftLogId) -> Result<(), RaftError> {
        {
            let mut inner = self.shared.inner();
            inner.vote = Some(vote);
            inner.history.set_vote(vote);
        }
        self.set_register(VOTE, &Some(vote))?
            .wait()
            .map_err(RaftError::Append)?;
        self.raise_vote_floor(Some(floor))?
            .wait()
            .map_err(RaftError::Append)?;
        Ok(())
    }

    /// Writes the commit position if no later entry has carried it. Does not wait for the disk.
    pub(crate) fn flush_committed(&self) {
        let mut inner = self.shared.inner();
        if inner.committed_pending {
            inner.committed_pending = self.set_register(COMMITTED, &inner.committed).is_err();
        }
        inner.is_commit_urgent &= inner.committed_pending;
    }

    fn set_register(&self, name: &str, value: &impl Serialize) -> Result<AppendTicket, RaftError> {
        let value = encode(value).map_err(|error| RaftError::malformed(name, error))?;

        let mut batch = Batch::new();
        batch.reserved();
        batch.set(name, &value);
        self.shared.wal.append(batch).map_err(RaftError::Append)
    }
}
