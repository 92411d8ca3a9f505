//! Opens a metadata store on a database server.

use std::{path::Path, time::Duration};

use hermod_api::ErrorCode;
use hermod_storage::{SqlOpenError, SqlStore, SqlStoreDialect};
use tokio::time::Instant;

use super::{STORE_FILE, format_chain, store_error};
use crate::{config::NodeConfig, error::CommandError};

/// How long startup waits for an unreachable database, since both may have been started together.
const CONNECT_DEADLINE: Duration = Duration::from_mins(1);

/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns the SQL dialect of a store type, if it is a database server.
pub(super) fn dialect(db_type: &str) -> Option<SqlStoreDialect> {
    match db_type {
        "postgres" | "postgresql" => Some(SqlStoreDialect::Postgres),
        "mysql" | "mariadb" => Some(SqlStoreDialect::MySql),
        _ => None,
    }
}

/// Opens the store. Creates one only if the data directory has never used a store.
pub(super) async fn open(
    config: &NodeConfig,
    dialect: SqlStoreDialect,
    directory: &Path,
) -> Result<SqlStore, CommandError> {
    let recorded = std::fs::read_to_string(directory.join(STORE_FILE)).ok();
    let started = Instant::now();
    let mut has_warned = false;
    loop {
        let error = match SqlStore::open(dialect, &config.db_conn, recorded.is_none()).await {
            Ok(store) => return Ok(store),
            Err(error) => error,
        };
        match error {
            SqlOpenError::Unusable(reason)
                if reason.retry_after().is_some() && started.elapsed() < CONNECT_DEADLINE =>
            {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(%reason, "cannot open the metadata database yet; retrying");
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
            SqlOpenError::Missing => {
                let message = format!(
                    "data directory `{}` belongs to store `{}`, but this database contains no store",
                    directory.display(),
                    recorded.unwrap_or_default().trim()
                );
                return Err(CommandError::new(ErrorCode::StoreMismatch, message));
            }
            SqlOpenError::Address(_) => {
                return Err(CommandError::new(
                    ErrorCode::Configuration,
                    format_chain(error),
                ));
            }
            error => return Err(store_error(error)),
        }
    }
}
