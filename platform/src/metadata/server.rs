//! Opens a metadata store on a database server.

use std::{path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
#[cfg(feature = "mongodb")]
use futures_util::FutureExt;
use hermod_api::ErrorCode;
use hermod_host::config::{StoreKind, StoreType};
use hermod_host::{config::NodeConfig, error::CommandError};
#[cfg(feature = "mongodb")]
use hermod_storage::MongodbStore;
use hermod_storage::{
    MetadataState, Revision, SqlOpenError, SqlStore, SqlStoreDialect, Store, StoreError,
    mask_connection_string,
};
use tokio::time::Instant;

use super::{STORE_FILE, format_chain, store_error};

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
///
/// This is a trait rather than an enum to keep the MongoDB driver's types out of the node's context.
/// They are large and recursive, and the compiler walks them again for every future that holds the
/// context, which adds minutes to a build.
#[async_trait]
pub(super) trait ServerStore: Store {
    fn id(&self) -> &str;

    /// Returns whether opening the store created it.
    fn is_new(&self) -> bool;

    /// Waits until the store fails permanently.
    async fn failed(&self) -> StoreError;
}

impl ServerKind {
    /// Returns the kind for a `db_type`, if that is a database server.
    pub(super) fn of(db_type: &StoreType) -> Option<Self> {
        match db_type.kind()? {
            StoreKind::Postgres => Some(Self::Sql(SqlStoreDialect::Postgres)),
            StoreKind::Mysql => Some(Self::Sql(SqlStoreDialect::MySql)),
            #[cfg(feature = "mongodb")]
            StoreKind::Mongodb => Some(Self::Mongodb),
            _ => None,
        }
    }

    pub(super) async fn open(
        self,
        conn: &str,
        create: bool,
    ) -> Result<Arc<dyn ServerStore>, SqlOpenError> {
        match self {
            Self::Sql(dialect) => Ok(Arc::new(SqlStore::open(dialect, conn, create).await?)),
            #[cfg(feature = "mongodb")]
            Self::Mongodb => Ok(Arc::new(MongodbStore::open(conn, create).boxed().await?)),
        }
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
            Self::Mongodb => MongodbStore::found(conn, state, replaced).boxed().await,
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

#[async_trait]
impl ServerStore for SqlStore {
    fn id(&self) -> &str {
        SqlStore::id(self)
    }

    fn is_new(&self) -> bool {
        SqlStore::is_new(self)
    }

    async fn failed(&self) -> StoreError {
        SqlStore::failed(self).await
    }
}

#[cfg(feature = "mongodb")]
#[async_trait]
impl ServerStore for MongodbStore {
    fn id(&self) -> &str {
        MongodbStore::id(self)
    }

    fn is_new(&self) -> bool {
        MongodbStore::is_new(self)
    }

    async fn failed(&self) -> StoreError {
        MongodbStore::failed(self).await
    }
}

/// Opens the store. Creates one only if the data directory has never used a store.
pub(super) async fn open(
    config: &NodeConfig,
    kind: ServerKind,
    directory: &Path,
) -> Result<Arc<dyn ServerStore>, CommandError> {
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
