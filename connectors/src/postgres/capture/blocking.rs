//! I11: tells snapshot sessions when somebody waits for their table lock.
//!
//! DDL waits for every reader of its table, and all other statements queue behind the DDL. A snapshot that is held up by a slow
//! sink would keep them there for any time.

use std::time::Duration;

use tokio::{
    sync::watch::{Receiver, Sender},
    time::sleep,
};

use super::catalog::Catalog;

const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Server processes that keep others waiting for a table lock.
const BLOCKERS: &str = "SELECT DISTINCT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted AND locktype = 'relation'";

/// Publishes the blocking processes, until it is dropped.
pub(super) async fn watch(mut catalog: Catalog, blockers: Sender<Vec<u32>>) {
    let mut has_warned = false;
    loop {
        sleep(LOOK_EVERY).await;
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

/// Waits until a process blocks somebody. Returns false if nobody watches any longer.
pub(super) async fn until_blocking(blockers: &mut Receiver<Vec<u32>>, process: u32) -> bool {
    let found = blockers.wait_for(|all| all.contains(&process)).await;
    found.is_ok()
}
