//! Monitors the slot from a separate session: writes heartbeats and tracks retained WAL.

use std::{sync::Arc, time::Duration};

use hermod_sdk::ConnectorError;
use tokio::{sync::watch::Sender, time::sleep};

use crate::{
    quote::literal,
    source::{catalog::PgCatalog, progress::ReplicationProgress, slot, snapshot::window::PREFIX},
};

/// Check interval when heartbeats are disabled.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Number of attempts to drop a slot while its consumer releases it, and the delay between them.
const DROP_ATTEMPTS: u32 = 50;
const DROP_RETRY_DELAY: Duration = Duration::from_millis(200);

/// WAL retention of a slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RetainedWal {
    /// Bytes of WAL retained for the slot.
    pub(crate) bytes: u64,
    /// Bytes of WAL that can still be written before the server invalidates the slot, if there is a
    /// limit.
    pub(crate) remaining_bytes: Option<i64>,
}

/// The task that monitors a slot.
pub(crate) struct SlotMonitor {
    pub(crate) catalog: PgCatalog,
    pub(crate) slot: String,
    pub(crate) has_heartbeat: bool,
    pub(crate) interval: Duration,
    /// Retained bytes above which the slot is dropped; 0 for no limit.
    pub(crate) bytes_max: u64,
    pub(crate) progress: Arc<ReplicationProgress>,
    pub(crate) retained: Sender<RetainedWal>,
}

impl SlotMonitor {
    /// Checks the slot periodically until it is dropped.
    pub(crate) async fn run(mut self) {
        let interval = if self.has_heartbeat {
            self.interval
        } else {
            CHECK_INTERVAL
        };
        loop {
            match self.check().await {
                Ok(true) => {}
                Ok(false) => return,
                // The replication task hits the same error and reports it.
                Err(error) => tracing::debug!(
                    error = error.report(),
                    slot = self.slot,
                    "cannot check the replication slot"
                ),
            }
            sleep(interval).await;
        }
    }

    /// Returns false once the slot has been dropped.
    async fn check(&mut self) -> Result<bool, ConnectorError> {
        if self.has_heartbeat {
            // The heartbeat's commit appears in the stream and advances the slot even while the
            // captured tables are idle.
            let heartbeat = format!("SELECT pg_logical_emit_message(true, '{PREFIX}', 'beat')");
            self.catalog.query(&heartbeat).await?;
        }
        let Some(current) = slot::find_in(&mut self.catalog, &self.slot).await? else {
            return Ok(true);
        };
        self.retained.send_replace(RetainedWal {
            bytes: current.retained_bytes,
            remaining_bytes: current.safe_wal_size,
        });
        if current.wal_status == "unreserved" {
            tracing::warn!(
                slot = self.slot,
                bytes = current.retained_bytes,
                "PostgreSQL is about to invalidate the slot, because its retained WAL exceeds \
                 `max_slot_wal_keep_size`"
            );
        }
        if self.bytes_max == 0 || current.retained_bytes <= self.bytes_max {
            return Ok(true);
        }
        tracing::error!(
            slot = self.slot,
            bytes = current.retained_bytes,
            bytes_max = self.bytes_max,
            "retained WAL exceeds `retained_bytes_max`; dropping the slot to protect the \
             server's disk, so a new snapshot is required"
        );
        self.progress.stop();
        self.drop_slot().await.map(|()| false)
    }

    /// Drops the source's own slot, terminating its WAL sender if that does not exit by itself.
    async fn drop_slot(&mut self) -> Result<(), ConnectorError> {
        if remove(&mut self.catalog, &self.slot).await.is_ok() {
            return Ok(());
        }
        let terminate = format!(
            "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots \
             WHERE slot_name = {} AND active_pid IS NOT NULL",
            literal(&self.slot)
        );
        self.catalog.query(&terminate).await?;
        remove(&mut self.catalog, &self.slot).await
    }
}

/// Drops a slot if it exists. An active slot is left alone, because another node may have taken it
/// over.
pub(crate) async fn remove(catalog: &mut PgCatalog, slot: &str) -> Result<(), ConnectorError> {
    let (quoted, mut owner) = (literal(slot), None);
    for _ in 0..DROP_ATTEMPTS {
        let drop = format!(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots \
             WHERE slot_name = {quoted} AND active_pid IS NULL"
        );
        catalog.query(&drop).await?;
        let lookup =
            format!("SELECT active_pid FROM pg_replication_slots WHERE slot_name = {quoted}");
        let Some(row) = catalog.query(&lookup).await?.pop() else {
            return Ok(());
        };
        owner = row.into_iter().flatten().find_map(|pid| pid.parse().ok());
        slot::evict_hung_owner(catalog, slot).await;
        sleep(DROP_RETRY_DELAY).await;
    }
    let message = match owner {
        Some(pid) => format!("cannot drop the slot: {}", slot::in_use_message(slot, pid)),
        None => format!("cannot drop the slot `{slot}`: it is in use"),
    };
    Err(ConnectorError::new(
        hermod_sdk::ErrorKind::Unavailable,
        message,
    ))
}
