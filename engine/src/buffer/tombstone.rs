//! Decides which data in a log belongs to a deleted workflow.
//!
//! The epochs of a workflow ID only grow (I5), even across a deletion. So the last epoch before a
//! deletion separates that incarnation of the ID from all later ones.
//!
//! Some data has no epoch, such as the dead letters that stay on a former owner. For these, a node
//! records the tombstone in its log before it works for a later incarnation. In a log without that
//! record, they predate the deletion.

use hermod_wal::Log;
use serde::{Deserialize, Serialize};

use super::orphaned::BufferBacklog;
use crate::storage::{epoch, keys};

/// The deletions of a workflow ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkflowTombstone {
    /// The last epoch of the most recently deleted incarnation.
    pub epoch: u64,
    /// The last epoch of the most recent incarnation whose messages were discarded, or 0.
    pub discarded_epoch: u64,
    /// Whether the cluster had members of a version that ignores tombstones.
    pub has_older_members: bool,
}

/// What a tombstone says about some data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DataFate {
    Keep,
    /// Its workflow was deleted, but nobody agreed to lose data (I6). The next workflow with the ID
    /// takes it over.
    LeaveToSuccessor,
    Discard,
}

impl WorkflowTombstone {
    /// Returns whether a buffer stream was created by an incarnation whose messages were discarded.
    pub fn discards_stream(&self, stream: &str) -> bool {
        keys::first_epoch_of(stream).is_some_and(|epoch| epoch <= self.discarded_epoch)
    }

    /// Returns the tombstone that was applied to a node's log before the ID was used again.
    pub(crate) fn applied(log: &Log, workflow: &str) -> Option<Self> {
        serde_json::from_slice(&log.register(&keys::applied_tombstone(workflow))?).ok()
    }

    /// Returns the fate of data that was last written in `epoch`.
    pub(crate) fn fate_at(&self, epoch: u64) -> DataFate {
        if epoch <= self.discarded_epoch {
            DataFate::Discard
        } else if epoch <= self.epoch {
            DataFate::LeaveToSuccessor
        } else {
            DataFate::Keep
        }
    }

    /// Returns the fate of data that was written after `applied` had been applied.
    pub(crate) fn fate_after(&self, applied: Self) -> DataFate {
        if applied.discarded_epoch < self.discarded_epoch {
            DataFate::Discard
        } else if applied.epoch < self.epoch {
            DataFate::LeaveToSuccessor
        } else {
            DataFate::Keep
        }
    }
}

/// A tombstone, with what a node must know to apply it to its log.
#[derive(Clone, Copy, Debug)]
pub struct WorkflowDeletion<'a> {
    /// ID of the workflow.
    pub workflow: &'a str,
    /// The metadata store that has the tombstone. The epochs of another store are not comparable.
    pub store: &'a str,
    /// The tombstone.
    pub tombstone: WorkflowTombstone,
    /// The current epoch of the workflow's lease.
    pub latest_epoch: u64,
}

impl WorkflowDeletion<'_> {
    /// Returns the fate of everything that a log holds for the workflow, except orphaned buffers.
    pub(crate) fn fate(&self, log: &Log) -> DataFate {
        let store = log.register(&keys::store(self.workflow));
        match epoch::latest(log, self.workflow) {
            0 => self.fate_without_epoch(log),
            epoch if store.is_some_and(|store| store == self.store.as_bytes()) => {
                self.tombstone.fate_at(epoch)
            }
            _ => DataFate::Keep,
        }
    }

    /// Returns whether a buffer is an orphan of the workflow whose messages were discarded.
    pub(crate) fn discards_orphan(&self, log: &Log, buffer: &BufferBacklog) -> bool {
        let is_foreign = log
            .register(&keys::store(&buffer.scope))
            .is_some_and(|store| store != self.store.as_bytes());
        if buffer.workflow != self.workflow || !buffer.is_orphaned() || is_foreign {
            return false;
        }

        let fate = match keys::first_epoch_of(&buffer.stream) {
            Some(first) if self.may_have_been_ignored() => {
                self.tombstone.fate_at(buffer.epoch.max(first))
            }
            Some(first) => self.tombstone.fate_at(first),
            None => self.fate_without_epoch(log),
        };
        fate == DataFate::Discard
    }

    fn fate_without_epoch(&self, log: &Log) -> DataFate {
        match WorkflowTombstone::applied(log, self.workflow) {
            None if self.may_have_been_ignored() => DataFate::Keep,
            applied => self.tombstone.fate_after(applied.unwrap_or_default()),
        }
    }

    /// Returns whether an older version may have added a later incarnation's messages to the data.
    fn may_have_been_ignored(&self) -> bool {
        self.tombstone.has_older_members && self.latest_epoch > self.tombstone.epoch
    }
}
