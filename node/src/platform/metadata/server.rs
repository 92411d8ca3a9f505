//! Opens a metadata store on a database server.

use std::{path::Path, sync::Arc, time::Duration};

use hermod_api::ErrorCode;
#[cfg(feature = "mongodb")]
use hermod_storage::MongodbStore;
use hermod_storage::{
    MetadataState, Revision, SqlOpenError, SqlStore, SqlStoreDialect, Store, StoreError,
    mask_connection_string,
};
use tokio::time::Instant;

use super::{STORE_FILE, format_chain, store_error};
use crate::{config::NodeConfig, error::CommandError};

/// How long startup waits for an unreachable database, since both may have been started together.
const CONNECT_DEADLINE: Duration = Duration::from_mins(1);

/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A kind of database server that can hold the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerKind {
    Sql(SqlStoreDialect),
    #[cfg(feature = "mongodb")]
    Mongodb,
}

/// An open store on a database server.
pub(super) enum ServerStore {
    Sql(Arc<SqlStore>),
    #[cfg(feature = "mongodb")]
    Mongodb(Arc<MongodbStore>),
}

impl ServerKind {
    /// Returns the kind for a `db_type`, if that is a database server.
    pub(super) fn of(db_type: &str) -> Option<Self> {
        match db_type {
            "postgres" | "postgresql" => Some(Self::Sql(SqlStoreDialect::Postgres)),
            "mysql" | "mariadb" => Some(Self::Sql(SqlStoreDialect::MySql)),
            #[cfg(feature = "mongodb")]
            "mongodb" => Some(Self::Mongodb),
            _ => None,
        }
    }

    pub(super) async fn open(self, conn: &str, create: bool) -> Result<ServerStore, SqlOpenError> {
        Ok(match self {
            Self::Sql(dialect) => {
                ServerStore::Sql(Arc::new(SqlStore::open(dialect, conn, create).await?))
            }
            #[cfg(feature = "mongodb")]
            Self::Mongodb => {
                ServerStore::Mongodb(Arc::new(Box::pin(MongodbStore::open(conn, create)).await?))
            }
        })
    }

    /// Fills a store that is empty or at revision `replaced`.
    pub(super) async fn import(
        self,
        conn: &str,
        state: &MetadataState,
        replaced: Option<Revision>,
    ) -> Result<(), StoreError> {
        match self {
            Self::Sql(dialect) => SqlStore::found(dialect, conn, state, replaced).await,
            #[cfg(feature = "mongodb")]
            Self::Mongodb => Box::pin(MongodbStore::found(conn, state, replaced)).await,
        }
    }

    /// Masks the secrets in a connection string (I10).
    pub(super) fn mask(self, conn: &str) -> String {
        match self {
            Self::Sql(dialect) => mask_connection_string(dialect, conn),
            #[cfg(feature = "mongodb")]
            Self::Mongodb => MongodbStore::mask_uri(conn),
        }
    }
}

impl ServerStore {
    pub(super) fn store(&self) -> Arc<dyn Store> {
        match self {
            Self::Sql(store) => store.clone(),
            #[cfg(feature = "mongodb")]
            Self::Mongodb(store) => store.clone(),
        }
    }

    pub(super) fn id(&self) -> &str {
        match self {
            Self::Sql(store) => store.id(),
            #[cfg(feature = "mongodb")]
            Self::Mongodb(store) => store.id(),
        }
    }

    pub(super) fn is_new(&self) -> bool {
        match self {
            Self::Sql(store) => store.is_new(),
            #[cfg(feature = "mongodb")]
            Self::Mongodb(store) => store.is_new(),
        }
    }

    pub(super) async fn failed(&self) -> StoreError {
        match self {
            Self::Sql(store) => store.failed().await,
            #[cfg(feature = "mongodb")]
            Self::Mongodb(store) => store.failed().await,
        }
    }
}

/// Opens the store. Creates one only if the data directory has never used a store.
pub(super) async fn open(
    config: &NodeConfig,
    kind: ServerKind,
    directory: &Path,
) -> Result<ServerStore, CommandError> {
    let recorded = std::fs::read_to_string(directory.join(STORE_FILE)).ok();
    let started = Instant::now();
    let mut has_warned = false;
    loop {
        let error = match kind.open(&config.db_conn, recorded.is_none()).await {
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
