//! Polls the database for changes made by other processes.

use std::{sync::Arc, time::Duration};

use sqlx::{Connection, SqliteConnection};
use tokio::time::MissedTickBehavior;

use super::{error, rows};
use crate::{
    StoreErrorKind,
    database::{SharedDatabaseState, StopOnPanicGuard},
};

/// Polling interval. A poll takes no lock and reads no page.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct SqliteChangePoller {
    connection: SqliteConnection,
    shared: Arc<SharedDatabaseState>,
    /// The last seen `PRAGMA data_version`, which changes with every commit by another connection.
    data_version: Option<i64>,
}

impl SqliteChangePoller {
    pub(super) fn new(connection: SqliteConnection, shared: Arc<SharedDatabaseState>) -> Self {
        Self {
            connection,
            shared,
            data_version: None,
        }
    }

    pub(super) async fn run(mut self) {
        let _panic_guard = StopOnPanicGuard(self.shared.clone());
        let mut ticks = tokio::time::interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_failing = false;
        loop {
            tokio::select! {
                () = self.shared.closing.cancelled() => break,
                _ = ticks.tick() => {}
            }
            match self.poll_once().await {
                Ok(()) => is_failing = false,
                Err(error) => {
                    let error = error::to_store_error(error, "read");
                    if error.kind() == StoreErrorKind::Stopped {
                        self.shared.stop(&error);
                        break;
                    }
                    if !is_failing {
                        tracing::warn!(%error, "cannot poll the metadata database for changes");
                    }
                    is_failing = true;
                }
            }
        }
        if let Err(error) = self.connection.close().await {
            tracing::warn!(%error, "the database connection was not closed cleanly");
        }
    }

    async fn poll_once(&mut self) -> sqlx::Result<()> {
        let version = sqlx::query_scalar("PRAGMA data_version")
            .fetch_one(&mut self.connection)
            .await?;
        if self.data_version == Some(version) {
            self.shared.record_response();
            return Ok(());
        }
        // Read the counters and the changes that led to them from one snapshot.
        let mut transaction = self.connection.begin().await?;
        let head = rows::read_head(&mut transaction).await?;
        let changes = rows::changes(&mut transaction, self.shared.head().next_change).await?;
        transaction.commit().await?;
        self.shared.publish_changes(head, changes);
        // Update the version last, so that a failed read is retried.
        self.data_version = Some(version);
        Ok(())
    }
}
