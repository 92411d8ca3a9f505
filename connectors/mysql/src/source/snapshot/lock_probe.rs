//! Notices DDL that waits for a table which a snapshot is reading (I11).

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use hermod_sdk::ConnectorError;
use tokio::time::sleep;

use super::{chunk::is_lock_conflict, connect};
use crate::{
    client::MysqlSession,
    source::{catalog::MysqlCatalogTable, config::MysqlCdcConfig},
};

/// Interval for checking whether the snapshot is blocking DDL.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);

/// Watches one table after another. Its clones share a connection, which is opened on first use.
#[derive(Clone)]
pub(super) struct LockProbe {
    config: Arc<MysqlCdcConfig>,
    /// Taken out during a query, so that a canceled one is never mistaken for the next.
    idle_session: Arc<Mutex<Option<MysqlSession>>>,
}

impl LockProbe {
    pub(super) fn new(config: &MysqlCdcConfig) -> Self {
        Self {
            config: Arc::new(config.clone()),
            idle_session: Arc::default(),
        }
    }

    /// Completes when DDL is waiting for a lock on the table.
    ///
    /// # Cancel safety
    /// This method is cancel safe.
    pub(super) async fn until_ddl_waits(&self, table: &MysqlCatalogTable) {
        let mut has_warned = false;
        loop {
            sleep(PROBE_INTERVAL).await;
            match self.would_block(table).await {
                Ok(true) => return,
                Err(error) if !has_warned => {
                    has_warned = true;
                    tracing::warn!(
                        table = table.quoted_name(),
                        error = error.report(),
                        "cannot check for lock waits, so the snapshot may block DDL"
                    );
                }
                Ok(false) | Err(_) => {}
            }
        }
    }

    /// Tries an empty SELECT on the table. Inspecting other sessions requires privileges, but any
    /// new reader queues behind waiting DDL.
    async fn would_block(&self, table: &MysqlCatalogTable) -> Result<bool, ConnectorError> {
        let mut session = if let Some(session) = self.replace_session(None) {
            session
        } else {
            let mut session = connect(&self.config).await?;
            // MySQL rounds this up to one second.
            session.run("SET lock_wait_timeout = 0").await?;
            session
        };

        let sql = format!("SELECT 1 FROM {} LIMIT 0", table.quoted_name());
        match session.run(&sql).await {
            Err(failure) if is_lock_conflict(&failure) => return Ok(true),
            result => result?,
        }
        self.replace_session(Some(session));
        Ok(false)
    }

    fn replace_session(&self, session: Option<MysqlSession>) -> Option<MysqlSession> {
        let mut idle = self
            .idle_session
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut idle, session)
    }
}
