//! What the log stores to [detect a disk that was set back](crate::rollback).

use hermod_wal::{AppendTicket, Batch};
use serde::Serialize;

use super::{COMMITTED, RaftLogStore, VOTE, VOTE_FLOOR, encode};
use crate::{
    raft::{
        RaftError,
        type_config::{RaftLogId, RaftVote},
    },
    rollback::HistoryClaim,
};

impl RaftLogStore {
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
    }

    fn set_register(&self, name: &str, value: &impl Serialize) -> Result<AppendTicket, RaftError> {
        let value = encode(value).map_err(|error| RaftError::Malformed {
            what: name.into(),
            reason: error.to_string(),
        })?;

        let mut batch = Batch::new();
        batch.reserved();
        batch.set(name, &value);
        self.shared.wal.append(batch).map_err(RaftError::Append)
    }
}
