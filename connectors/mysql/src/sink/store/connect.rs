//! Opens and configures the sink's sessions.

use std::{
    collections::HashSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use async_trait::async_trait;
use hermod_connectors_sql::sink::store::SqlSinkDatabase;
use hermod_sdk::{ConnectorError, ErrorKind};

use super::{MysqlSinkConnection, offsets::PROBE_OFFSET_TABLE};
use crate::{
    client::{MysqlQueryResult, MysqlSession, quote_identifier},
    config::MysqlConnectOptions,
    sink::{MysqlOptions, error::with_hint},
};

/// Strict mode: no silent truncation of strings or clamping of numbers, and zeros are stored as
/// given.
const SQL_MODE: &str =
    "STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION";

/// How long the server keeps an idle connection open, even in the middle of a transaction.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// Each server has at most one of these settings.
const KEY_REQUIREMENT: &str = "SHOW VARIABLES WHERE Variable_name IN \
    ('sql_require_primary_key', 'innodb_force_primary_key') AND Value = 'ON'";

/// Connection settings for the target server.
pub(crate) struct MysqlSinkTarget {
    connect_options: MysqlConnectOptions,
    creates_tables: bool,
    refuses_triggers: bool,
    /// Maximum time to wait for a lock on a table, in seconds.
    lock_timeout_seconds: u64,
    /// False once a prepared statement has failed. It outlives a connection, because a proxy may
    /// answer such a statement by disconnecting.
    can_prepare: Arc<AtomicBool>,
}

impl MysqlSinkTarget {
    pub(crate) fn new(options: &MysqlOptions) -> Result<Self, ConnectorError> {
        Ok(Self {
            connect_options: options.connect_options()?,
            creates_tables: options.create_table,
            refuses_triggers: options.write_settings()?.forbids_triggers(),
            lock_timeout_seconds: options.timeout_ms.div_ceil(1000),
            can_prepare: Arc::new(AtomicBool::new(true)),
        })
    }
}

#[async_trait]
impl SqlSinkDatabase for MysqlSinkTarget {
    type Store = MysqlSinkConnection;

    fn location(&self) -> String {
        let options = &self.connect_options;
        format!(
            "{options}/{}",
            options.database.as_deref().unwrap_or_default()
        )
    }

    async fn connect(&self) -> Result<MysqlSinkConnection, ConnectorError> {
        let mut session = MysqlSession::connect(&self.connect_options)
            .await
            .map_err(with_hint)?;
        let collation = if session.is_mariadb() {
            "utf8mb4_nopad_bin"
        } else {
            "utf8mb4_0900_bin"
        };
        // The default is a year, and DDL is exempt from the timeout of a write.
        let lock_timeout = format!(
            "SET SESSION lock_wait_timeout = {}",
            self.lock_timeout_seconds
        );
        let queries = [
            &lock_timeout,
            "SELECT @@max_allowed_packet",
            &format!("SHOW COLLATION LIKE '{collation}'"),
            KEY_REQUIREMENT,
            PROBE_OFFSET_TABLE,
        ];
        let (database, [locks, max_packet, collations, key_requirement, offsets]) =
            configure(&mut session, queries).await?;
        locks?;

        let max_packet =
            session.adopt_packet_limit(max_packet?.first().and_then(|row| row.number(0)));
        let mut connection = MysqlSinkConnection {
            session,
            offset_table: format!("{}.hermod_tokens", quote_identifier(&database)),
            max_packet,
            binary_collation: if collations?.is_empty() {
                "utf8mb4_bin"
            } else {
                collation
            },
            requires_primary_key: !key_requirement?.is_empty(),
            staging: HashSet::new(),
            trigger_watch: None,
            stream: None,
            prepared_insert: None,
            can_prepare: self.can_prepare.clone(),
            is_broken: false,
        };
        connection
            .ensure_offset_table(offsets, self.creates_tables)
            .await?;
        if self.refuses_triggers {
            connection.watch_triggers(&database).await?;
        }
        Ok(connection)
    }
}

/// Connects and configures the session for writing. Returns it with the name of its database.
pub(crate) async fn connect(
    options: &MysqlConnectOptions,
) -> Result<(MysqlSession, String), ConnectorError> {
    let mut session = MysqlSession::connect(options).await.map_err(with_hint)?;
    let (database, []) = configure(&mut session, []).await?;
    Ok((session, database))
}

/// Configures a session for writing, and runs `queries` in the same round trip. Returns the name of
/// its database, and their results.
async fn configure<const N: usize>(
    session: &mut MysqlSession,
    queries: [&str; N],
) -> Result<(String, [MysqlQueryResult; N]), ConnectorError> {
    // I5: closing a suspended owner's connection rolls back its transaction, so that the next owner
    // can proceed.
    let settings = format!(
        "SET SESSION sql_mode = '{SQL_MODE}', foreign_key_checks = 1, unique_checks = 1, wait_timeout = {}",
        IDLE_TIMEOUT.as_secs()
    );
    let statements = [&[&*settings, "SELECT DATABASE()"], &queries[..]].concat();
    let mut results = session.rows_of_each(&statements).await?.into_iter();
    let mut next = || results.next().expect("each statement has a result");

    next()?;
    let database = next()?.first().map_or_default(|row| row.text(0));
    if database.is_empty() {
        let message = "no database is configured, so the sink cannot store its committed offsets";
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("specify a database in `dbname` or in the connection string"));
    }
    Ok((database, std::array::from_fn(|_| next())))
}
