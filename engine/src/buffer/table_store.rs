//! Stores the status of a workflow's tables, so that a divergence outlives the run that found it
//! (I12). It goes to the metadata store if there is one, and otherwise into the log.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_sdk::Text;
use hermod_wal::Batch;
use tokio::time::{Instant, sleep_until};

use super::ownership::PositionReplica;
use crate::{
    primitives::{mutex::Mutex, stop::StopReason},
    storage::{
        keys,
        log::{DataLog, LogError},
    },
    tables::{SaveUrgency, TableTracker},
};

/// Size of one register's share of the status.
const PART_BYTES: usize = 60 << 10;

/// Delay between attempts while the disk is full.
const FULL_DISK_DELAY: Duration = Duration::from_secs(1);

/// A save for commits alone follows the previous one after a pause for each of these parts of the status.
const PACED_BYTES: usize = 32 << 10;
const PAUSE_PER_PART: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A source of tables needs no prompt acknowledgment, so its position waits this long between such saves.
const POSITION_PAUSE: Duration = Duration::from_millis(250);

/// Where the status is stored.
pub(crate) enum TableStorage {
    Replica(Arc<dyn PositionReplica>),
    Log(DataLog),
    Nowhere,
}

/// The tables of a run, and their storage.
pub(crate) struct TableStore {
    pub(crate) tracker: TableTracker,
    workflow: Text,
    storage: TableStorage,
    /// Keeps an older revision from overwriting a newer one.
    save_lock: tokio::sync::Mutex<()>,
    /// When the latest save ended, and how many bytes it had.
    last_save: Mutex<(Instant, usize)>,
}

impl TableStore {
    /// Loads what earlier runs stored. `stream` names this run's buffer.
    pub(crate) fn open(workflow: &Text, stream: &str, storage: TableStorage) -> Self {
        let stored = match &storage {
            TableStorage::Replica(replica) => replica.tables(),
            TableStorage::Log(log) => read_parts(log, workflow),
            TableStorage::Nowhere => None,
        };
        Self {
            tracker: TableTracker::new(workflow, stream, stored.as_deref()),
            workflow: workflow.clone(),
            storage,
            save_lock: tokio::sync::Mutex::default(),
            last_save: Mutex::new((Instant::now(), 0)),
        }
    }

    /// Returns once a next run would notice that a target has lost what it has committed so far (I17).
    pub(crate) async fn save_commits(&self) -> Result<(), StopReason> {
        self.save_commits_after(Duration::ZERO).await
    }

    /// The same before a source's position is stored.
    pub(crate) async fn save_commits_for_position(&self) -> Result<(), StopReason> {
        let pause = self.tracker.is_listed().then_some(POSITION_PAUSE);
        self.save_commits_after(pause.unwrap_or_default()).await
    }

    async fn save_commits_after(&self, pause_min: Duration) -> Result<(), StopReason> {
        if !self.tracker.has_unsaved(SaveUrgency::BeforeAcknowledgment) {
            return Ok(());
        }

        let (saved_at, bytes) = *self.last_save.lock();
        let pause = PAUSE_PER_PART * (bytes / PACED_BYTES) as u32;
        let due = saved_at + pause.clamp(pause_min, PAUSE_MAX);
        if due > Instant::now() {
            sleep_until(due).await;
        }
        self.save(SaveUrgency::BeforeAcknowledgment).await
    }

    pub(crate) fn replica(&self) -> Option<&dyn PositionReplica> {
        match &self.storage {
            TableStorage::Replica(replica) => Some(&**replica),
            TableStorage::Log(_) | TableStorage::Nowhere => None,
        }
    }

    /// Returns once all changes of at least this urgency are durable.
    pub(crate) async fn save(&self, urgency: SaveUrgency) -> Result<(), StopReason> {
        if !self.tracker.has_unsaved(urgency) {
            return Ok(());
        }
        let _guard = self.save_lock.lock().await;
        if !self.tracker.has_unsaved(urgency) {
            return Ok(());
        }
        let (status, revision) = self.tracker.encode().map_err(|error| failure(&error))?;
        match &self.storage {
            TableStorage::Replica(replica) => {
                let kept = replica.keep_tables(&status).await;
                kept.map_err(|error| failure(&error))?;
            }
            TableStorage::Log(log) => self.write_parts(log, &status).await?,
            TableStorage::Nowhere => {}
        }
        self.tracker.mark_saved(revision);
        *self.last_save.lock() = (Instant::now(), status.len());
        Ok(())
    }

    async fn write_parts(&self, log: &DataLog, status: &[u8]) -> Result<(), StopReason> {
        let build_batch = |batch: &mut Batch| {
            let names: Vec<_> = (0..status.len().div_ceil(PART_BYTES))
                .map(|part| keys::table_status_part(&self.workflow, part))
                .collect();
            for (name, _) in log.log().registers(&keys::table_status(&self.workflow)) {
                if !names.contains(&name) {
                    batch.unset(&name);
                }
            }
            for (name, part) in names.iter().zip(status.chunks(PART_BYTES)) {
                batch.set(name, part);
            }
            // I8: like a cursor, the status may use the reserved disk space.
            batch.reserved();
        };
        loop {
            match log.write(&build_batch).await {
                Ok(()) => return Ok(()),
                Err(LogError::Full(_)) => tokio::time::sleep(FULL_DISK_DELAY).await,
                Err(error) => return Err(failure(&error)),
            }
        }
    }
}

fn read_parts(log: &DataLog, workflow: &str) -> Option<Bytes> {
    let mut parts = log.log().registers(&keys::table_status(workflow));
    parts.sort();
    let status: Vec<u8> = parts.into_iter().flat_map(|(_, part)| part).collect();
    (!status.is_empty()).then(|| status.into())
}

fn failure(error: &dyn std::fmt::Display) -> StopReason {
    StopReason::failed(format!("cannot store the status of the tables: {error}"))
}
