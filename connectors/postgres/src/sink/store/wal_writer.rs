//! Keeps the server's WAL writer awake during a bulk load.
//!
//! That process sleeps for 200 ms at a time, but a COPY fills the WAL buffers sooner. The loading
//! session then writes and syncs the WAL itself, and loads no rows meanwhile. An asynchronous commit
//! wakes the WAL writer, so a second session commits empty transactions. It touches no table, and
//! the load neither waits for it nor depends on it.
//!
//! Source: `XLogSetAsyncXactLSN` and `RecordTransactionCommit` in PostgreSQL.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use hermod_sdk::ConnectorError;
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::{client::connect, config::address::PgConnectSettings, error::connector_error};

/// A transaction that has an ID but has changed nothing always commits asynchronously.
const EMPTY_COMMIT: &str = "SELECT txid_current()";

/// A fraction of the time in which a load fills the default 4 MiB of WAL buffers.
const INTERVAL: Duration = Duration::from_millis(20);

/// How long the session outlasts the last data, which bridges the gap between two writes.
const LINGER: Duration = Duration::from_secs(2);

/// The pause after a failure, such as a server that has no connection to spare.
const RETRY_AFTER: Duration = Duration::from_mins(5);

/// Owns the second session, which all of a sink's connections share. It ends when this is dropped.
pub(super) struct WalWriterWaker {
    settings: PgConnectSettings,
    timeout: Duration,
    last_load: watch::Sender<Instant>,
    task: Mutex<JoinSet<()>>,
}

impl WalWriterWaker {
    pub(super) fn new(settings: PgConnectSettings, timeout: Duration) -> Self {
        Self {
            settings,
            timeout,
            last_load: watch::Sender::new(Instant::now()),
            task: Mutex::default(),
        }
    }

    /// Records that data is being loaded, and opens the session if there is none.
    pub(super) fn keep_awake(&self) {
        self.last_load.send_replace(Instant::now());
        let mut task = self.task.lock().unwrap_or_else(PoisonError::into_inner);
        task.try_join_next();
        if !task.is_empty() {
            return;
        }

        let waking = wake_until_idle(
            self.settings.clone(),
            self.timeout,
            self.last_load.subscribe(),
        );
        task.spawn(async move {
            if let Err(error) = waking.await {
                tracing::info!(%error, "loading more slowly, without a second connection");
                sleep(RETRY_AFTER).await;
            }
        });
    }
}

async fn wake_until_idle(
    settings: PgConnectSettings,
    timeout: Duration,
    last_load: watch::Receiver<Instant>,
) -> Result<(), ConnectorError> {
    let (client, mut driver) = Box::pin(connect(&settings, timeout.as_millis() as u64)).await?;
    while last_load.borrow().elapsed() < LINGER {
        client
            .batch_execute(EMPTY_COMMIT)
            .await
            .map_err(connector_error)?;
        sleep(INTERVAL).await;
    }

    drop(client);
    driver.join_next().await;
    Ok(())
}
