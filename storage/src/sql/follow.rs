//! Polls the database for changes made by other nodes.

use std::{sync::Arc, time::Duration};

use sqlx::AnyPool;
use tokio::time::{MissedTickBehavior, timeout};

use super::{SqlStoreDialect, cache, error, read};
use crate::{
    StoreErrorKind,
    database::{DatabaseObjectCache, ObjectCacheUpdate, SharedDatabaseState, StopOnPanicGuard},
};

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Timeout for one poll.
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct SqlChangePoller {
    pub(super) readers: AnyPool,
    pub(super) dialect: SqlStoreDialect,
    pub(super) shared: Arc<SharedDatabaseState>,
    pub(super) cache: Arc<DatabaseObjectCache>,
}

impl SqlChangePoller {
    pub(super) async fn run(self) {
        let _panic_guard = StopOnPanicGuard(self.shared.clone());
        let mut ticks = tokio::time::interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_failing = false;
        loop {
            tokio::select! {
                () = self.shared.closing.cancelled() => return,
                _ = ticks.tick() => {}
            }
            let polled = tokio::select! {
                () = self.shared.closing.cancelled() => return,
                polled = timeout(POLL_TIMEOUT, self.poll_once()) => polled,
            };
            let Err(error) = polled.unwrap_or(Err(sqlx::Error::PoolTimedOut)) else {
                is_failing = false;
                continue;
            };
            let error = error::to_store_error(error);
            if error.kind() == StoreErrorKind::Stopped {
                return self.shared.stop(&error);
            }
            if !std::mem::replace(&mut is_failing, true) {
                tracing::warn!(%error, "cannot poll the metadata database for changes");
            }
        }
    }

    async fn poll_once(&self) -> sqlx::Result<()> {
        let mut connection = self.readers.acquire().await?;
        let since = self.cache.next_change().min(self.shared.head().next_change);
        let meta = read::read_meta(&mut connection, self.dialect, false).await?;
        self.shared.set_clock(meta.clock_ms);
        if meta.head.next_change <= since {
            self.shared.record_response();
            return Ok(());
        }
        // Read the counters, the changes that led to them and the changed objects from one
        // snapshot.
        let mut transaction = read::begin_snapshot(&mut connection, self.dialect).await?;
        let head = read::read_meta(&mut transaction, self.dialect, false)
            .await?
            .head;
        let changes = read::changes(&mut transaction, self.dialect, since).await?;
        let events = changes.iter().map(|(_, event)| event);
        let objects = cache::read_changed_objects(&mut transaction, self.dialect, events).await?;
        transaction.commit().await?;
        let update = ObjectCacheUpdate {
            from: changes
                .first()
                .map_or(head.next_change, |(sequence, _)| *sequence),
            to: head.next_change,
            objects,
        };
        if !self.cache.apply(update) {
            let (objects, next_change) =
                cache::read_all_objects(&mut connection, self.dialect).await?;
            self.cache.reset(objects, next_change);
        }
        self.shared.publish_changes(head, changes);
        Ok(())
    }
}
