//! I11: notifies snapshot sessions when another session is waiting for their table lock.
//!
//! DDL waits for every reader of its table, and all other statements queue behind the DDL. A
//! snapshot stalled by a slow sink would block them indefinitely.

use std::time::Duration;

use tokio::{
    sync::watch::{Receiver, Sender},
    time::{sleep, timeout},
};

use crate::source::catalog::PgCatalog;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A pool that lends the watcher no session for this long counts as exhausted.
const STARVED_AFTER: Duration = Duration::from_secs(15);

/// Lists the backends that block another session's table lock.
const BLOCKERS: &str = "SELECT DISTINCT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted AND locktype = 'relation'";

/// Publishes the PIDs of blocking backends until the future is dropped.
pub(crate) async fn watch(mut catalog: PgCatalog, blockers: Sender<Vec<u32>>) {
    let mut has_warned = false;
    loop {
        sleep(POLL_INTERVAL).await;
        match catalog.query(BLOCKERS).await {
            Ok(rows) => {
                let ids = rows.into_iter().flatten().flatten();
                blockers.send_replace(ids.filter_map(|id| id.parse().ok()).collect());
            }
            Err(_) if has_warned => {}
            Err(error) => {
                has_warned = true;
                let error = error.report();
                tracing::warn!(
                    error,
                    "cannot check for lock waits, so the snapshot may block DDL"
                );
            }
        }
    }
}

/// Waits until the given backend blocks another session. Returns false if the watcher has stopped.
pub(crate) async fn until_blocking(blockers: &mut Receiver<Vec<u32>>, pid: u32) -> bool {
    let result = blockers.wait_for(|pids| pids.contains(&pid)).await;
    result.is_ok()
}

/// Waits until the watcher no longer gets answers.
pub(crate) async fn until_starved(mut blockers: Receiver<Vec<u32>>) {
    while let Ok(Ok(())) = timeout(STARVED_AFTER, blockers.changed()).await {}
}
