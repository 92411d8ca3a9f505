//! What a replica remembers about entries that its log no longer has.

use std::io;

use hermod_storage::internal::{LogHistory, ReplicaHistory};
use hermod_wal::{AppendTicket, Batch, Log};

use super::GroupRaftLog;
use crate::{
    codec,
    files::ReplicaFiles,
    sync::{blocking, lock},
    type_config::{GroupId, GroupLogId},
};

pub(super) const HISTORY: &str = "history";
const VOTE_FLOOR: &str = "discarded";
const OBSOLETE_FILES: &str = "obsolete-files";

impl GroupRaftLog {
    /// Reads the history, which is empty until then.
    pub(crate) async fn load_history(&self) -> io::Result<()> {
        let log = self.clone();
        let stored = blocking(move || {
            LogHistory::scan(log.stored_range(), |index| {
                let entry = log.read_from_disk(&(index..index + 1), 1)?.pop();
                entry
                    .map(|entry| entry.log_id)
                    .ok_or_else(|| io::Error::other("an entry is missing"))
            })
        })
        .await?;

        let saved = self.register(HISTORY)?.unwrap_or_default();
        let mut history = ReplicaHistory::new(saved, stored, self.register("vote")?);
        history.commit(self.purged()?);
        *lock(&self.history) = history;
        Ok(())
    }

    /// Returns the last entry that this replica may have confirmed and then lost. It votes for no
    /// candidate with less, including itself, just as if it still had that entry (I1).
    pub(crate) fn vote_floor(&self) -> io::Result<Option<GroupLogId>> {
        self.register(VOTE_FLOOR)
    }

    /// Makes a leader's commit position the vote floor, if the log ends before it.
    pub(crate) async fn raise_vote_floor(&self, committed: GroupLogId) -> io::Result<()> {
        if Some(committed) <= self.last_log_id().await?.max(self.vote_floor()?) {
            return Ok(());
        }
        let floor = codec::encode(&committed)?;
        self.write_reserved(|batch| batch.set(&self.register_name(VOTE_FLOOR), &floor))
            .await
    }

    /// Deletes all entries and sets the vote floor. The replica must then be started again, which
    /// [deletes its files](finish_discard).
    pub(crate) async fn discard(&self, floor: GroupLogId) -> io::Result<()> {
        let floor = codec::encode(&floor)?;
        self.write_reserved(|batch| {
            batch.remove(self.stream);
            batch.set(&self.register_name(OBSOLETE_FILES), &[1]);
            batch.unset(&self.register_name("purged"));
            batch.unset(&self.register_name(HISTORY));
            batch.set(&self.register_name(VOTE_FLOOR), &floor);
        })
        .await
    }
}

/// Deletes a replica's files if its log was discarded. They may hold bytes that the group never
/// committed, so not even a crash may leave them in use. Blocks on disk I/O.
pub(crate) fn finish_discard(wal: &Log, group: GroupId, files: &ReplicaFiles) -> io::Result<()> {
    let register = format!("{group}/{OBSOLETE_FILES}");
    if wal.register(&register).is_none() {
        return Ok(());
    }
    files.disk.create_dir(&files.dir)?;
    files.delete_all()?;
    files.disk.sync_dir(&files.dir)?;

    let mut batch = Batch::new();
    batch.unset(&register);
    batch.reserved();
    wal.append(batch)
        .and_then(AppendTicket::wait)
        .map(drop)
        .map_err(io::Error::other)
}
