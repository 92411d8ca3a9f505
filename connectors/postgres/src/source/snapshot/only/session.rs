//! The transaction of a one-off copy, and the catalog that describes its tables.

use std::sync::Arc;

use hermod_sdk::{ConnectorError, ErrorKind};

use crate::source::{
    PostgresCdcConfig,
    catalog::PgCatalog,
    client::{
        auth::PgSessionMode,
        connect::PgCdcEndpoint,
        connection::{LONG_READ_TIMEOUT, PgWireConnection},
    },
    scope::CaptureScope,
};

/// A table without a key must be read in the same order every time. I11: one with a key is read
/// through its index, because sorting it could fill the server's disk.
const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL synchronize_seqscans = off; \
    SET LOCAL max_parallel_workers_per_gather = 0; SET LOCAL enable_sort = off; \
    SELECT current_database(), pg_backend_pid(); SAVEPOINT unlocked";

/// A pooler may have no second session to lend, so behind one the catalog shares the transaction.
pub(super) struct PgCopySession {
    pub(super) catalog: PgCatalog,
    /// The transaction's connection, unless the catalog has it.
    direct: Option<PgWireConnection>,
    pub(super) backend_pid: u32,
}

impl PgCopySession {
    pub(super) async fn begin(config: &PostgresCdcConfig) -> Result<Self, ConnectorError> {
        let endpoint = PgCdcEndpoint::from_config(config)?;
        let mut connection = endpoint.connect(PgSessionMode::Sql).await?;
        let mut values = connection
            .query(BEGIN)
            .await?
            .into_iter()
            .flatten()
            .flatten();
        let database = values.next().unwrap_or_default();
        let backend_pid = values
            .next()
            .and_then(|pid| pid.parse().ok())
            .ok_or_else(|| {
                ConnectorError::new(ErrorKind::Unavailable, "PostgreSQL returned no process ID")
            })?;
        connection.read_timeout = LONG_READ_TIMEOUT;

        let scope = Arc::new(CaptureScope::from_config(config)?);
        let mut session = Self {
            catalog: PgCatalog::new(endpoint, database.into()).with_scope(&scope),
            direct: None,
            backend_pid,
        };
        if connection.is_pooled() {
            session.catalog.transaction = Some(Box::new(connection));
        } else {
            session.direct = Some(connection);
        }
        Ok(session)
    }

    pub(super) fn is_pooled(&self) -> bool {
        self.direct.is_none()
    }

    pub(super) fn connection(&mut self) -> &mut PgWireConnection {
        self.direct
            .as_mut()
            .or(self.catalog.transaction.as_deref_mut())
            .expect("the session or its catalog has the connection")
    }

    /// Returns whether the catalog has outdated names for a table or its columns. I12: inside the
    /// transaction it shows those of the snapshot, but a query resolves the current ones.
    pub(super) async fn has_stale_names(&mut self, id: u32) -> Result<bool, ConnectorError> {
        if !self.is_pooled() {
            return Ok(false);
        }

        let sql = format!(
            "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped \
             WHERE c.oid = {id} AND (pg_identify_object_as_address(c.tableoid, c.oid, a.attnum)).object_names \
             IS DISTINCT FROM ARRAY[n.nspname, c.relname, a.attname]::text[]"
        );
        Ok(!self.connection().query(&sql).await?.is_empty())
    }
}
