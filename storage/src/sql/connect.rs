//! Opens database connections with the session settings that the store requires.

use std::time::Duration;

use sqlx::{AnyConnection, AnyPool, Connection, any::AnyPoolOptions};

use super::SqlStoreDialect;

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a transaction may be idle before the server aborts it, so that a frozen node cannot
/// block the others. That is less than a default lease has left when it is renewed (I14).
const IDLE_TIMEOUT_SECONDS: u64 = 3;

/// Size of the read connection pool.
const READ_POOL_SIZE: u32 = 8;

/// Connection parameters of the metadata database.
#[derive(Clone)]
pub(super) struct SqlConnectOptions {
    pub(super) dialect: SqlStoreDialect,
    url: String,
}

impl std::fmt::Debug for SqlConnectOptions {
    /// Omits the password (I10).
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SqlConnectOptions")
            .field("dialect", &self.dialect)
            .finish_non_exhaustive()
    }
}

impl SqlConnectOptions {
    pub(super) fn new(dialect: SqlStoreDialect, url: String) -> Self {
        sqlx::any::install_default_drivers();
        Self { dialect, url }
    }

    /// Opens a write connection.
    pub(super) async fn connect_writer(&self) -> sqlx::Result<AnyConnection> {
        let opening = async {
            let mut connection = AnyConnection::connect(&self.url).await?;
            for setting in self.session_settings() {
                sqlx::query(sqlx::AssertSqlSafe(setting))
                    .execute(&mut connection)
                    .await?;
            }
            Ok(connection)
        };
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, opening).await;
        opened.unwrap_or(Err(sqlx::Error::PoolTimedOut))
    }

    fn session_settings(&self) -> Vec<String> {
        match self.dialect {
            SqlStoreDialect::Postgres => vec![
                format!("SET idle_in_transaction_session_timeout = '{IDLE_TIMEOUT_SECONDS}s'"),
                "SET lock_timeout = '10s'".to_owned(),
                "SET default_transaction_isolation = 'read committed'".to_owned(),
                // I1: a commit must be durable before it is acknowledged, regardless of the
                // server's default.
                "SELECT set_config('synchronous_commit', 'on', false) \
                 WHERE current_setting('synchronous_commit') = 'off'"
                    .to_owned(),
            ],
            // `wait_timeout` also applies outside transactions, so the writer pings its idle
            // connection.
            SqlStoreDialect::MySql => vec![
                "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED".to_owned(),
                "SET SESSION innodb_lock_wait_timeout = 10".to_owned(),
                format!("SET SESSION wait_timeout = {IDLE_TIMEOUT_SECONDS}"),
            ],
        }
    }

    /// Creates the read pool, which connects lazily.
    pub(super) fn read_pool(&self) -> sqlx::Result<AnyPool> {
        AnyPoolOptions::new()
            .max_connections(READ_POOL_SIZE)
            .acquire_timeout(CONNECT_TIMEOUT)
            .idle_timeout(Duration::from_mins(5))
            .connect_lazy(&self.url)
    }
}
