//! Opens the database and creates the tables if they do not exist.

use rand::RngExt as _;
use sqlx::{AnyConnection, Row};

use super::{
    ConnectionStringError, SqlStoreDialect,
    connect::SqlConnectOptions,
    connection_string, error,
    read::{get_text, get_u64, read_meta},
    statement::{SqlBindValue, SqlStatementBuilder},
};
use crate::database::DatabaseHead;

/// Version of the table schema.
const FORMAT_VERSION: u64 = 1;

const SCHEMA: &str = include_str!("schema.sql");

/// An error opening a SQL store.
#[derive(Debug, thiserror::Error)]
pub enum SqlOpenError {
    /// The connection string is invalid.
    #[error(transparent)]
    Address(#[from] ConnectionStringError),
    /// The store does not exist, and creation was not requested.
    #[error("the database does not contain a metadata store")]
    Missing,
    /// The store was written by a newer version and was left untouched.
    #[error(
        "the metadata store has format version {found}, but this release supports only up to \
         {known}. Upgrade Hermod"
    )]
    Newer {
        /// The store's format version.
        found: u64,
        /// The newest supported format version.
        known: u64,
    },
    /// The database is unusable. The wrapped error gives the reason.
    #[error("{0}")]
    Unusable(crate::StoreError),
}

impl From<sqlx::Error> for SqlOpenError {
    fn from(error: sqlx::Error) -> Self {
        Self::Unusable(error::to_store_error(error))
    }
}

/// The result of opening a SQL store.
pub(super) struct OpenedSqlDatabase {
    pub(super) id: String,
    pub(super) created: bool,
    pub(super) head: DatabaseHead,
    pub(super) clock_ms: u64,
    pub(super) options: SqlConnectOptions,
    pub(super) connection: AnyConnection,
}

pub(super) async fn open(
    dialect: SqlStoreDialect,
    conn: &str,
    create: bool,
) -> Result<OpenedSqlDatabase, SqlOpenError> {
    let options = SqlConnectOptions::new(dialect, connection_string::normalize(dialect, conn)?);
    let mut connection = options.connect_writer().await?;
    warn_if_not_durable(&mut connection, dialect).await?;
    let mut created = false;
    if !schema_exists(&mut connection, dialect).await? {
        if !create {
            return Err(SqlOpenError::Missing);
        }
        created = create_schema(&mut connection, dialect).await?;
    }
    let sql = "SELECT format, store FROM hermod_meta";
    let row = SqlStatementBuilder::new(dialect, sql)
        .query()
        .fetch_one(&mut connection)
        .await?;
    let format_version = get_u64(&row, "format")?;
    if format_version > FORMAT_VERSION {
        let supported = FORMAT_VERSION;
        return Err(SqlOpenError::Newer {
            found: format_version,
            known: supported,
        });
    }
    let id = get_text(&row, "store")?.to_string();
    let meta = read_meta(&mut connection, dialect, false).await?;
    Ok(OpenedSqlDatabase {
        id,
        created,
        head: meta.head,
        clock_ms: meta.clock_ms,
        options,
        connection,
    })
}

/// Returns whether the tables exist and are complete. The `hermod_meta` row is written last.
async fn schema_exists(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
) -> sqlx::Result<bool> {
    let query = match dialect {
        SqlStoreDialect::Postgres => {
            "SELECT count(*) AS tables FROM pg_class WHERE oid = to_regclass('hermod_meta')"
        }
        SqlStoreDialect::MySql => {
            "SELECT count(*) AS tables FROM information_schema.tables \
             WHERE table_schema = database() AND table_name = 'hermod_meta'"
        }
    };
    let tables = sqlx::query(query).fetch_one(&mut *connection).await?;
    if tables.try_get::<i64, _>("tables")? == 0 {
        return Ok(false);
    }
    let rows = sqlx::query("SELECT count(*) AS found FROM hermod_meta");
    let rows = rows.fetch_one(connection).await?;
    Ok(rows.try_get::<i64, _>("found")? > 0)
}

/// Creates the tables and returns whether this node initialized the store. Several nodes may start
/// on an empty database at once.
async fn create_schema(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
) -> sqlx::Result<bool> {
    let (key_type, blob_type, table_options, lock, unlock) = match dialect {
        SqlStoreDialect::Postgres => (
            "BYTEA",
            "BYTEA",
            "",
            "SELECT 1 AS taken FROM (SELECT pg_advisory_lock(5208653106)) AS lock",
            "SELECT pg_advisory_unlock(5208653106)",
        ),
        SqlStoreDialect::MySql => (
            "VARBINARY(512)",
            "LONGBLOB",
            "ENGINE=InnoDB",
            "SELECT GET_LOCK('hermod', 30) AS taken",
            "SELECT RELEASE_LOCK('hermod')",
        ),
    };
    sqlx::query(lock).fetch_one(&mut *connection).await?;
    for statement in SCHEMA.split(";\n") {
        let lines = statement
            .lines()
            .map(|line| line.split("--").next().unwrap_or_default());
        let text: Vec<_> = lines.filter(|line| !line.trim().is_empty()).collect();
        if text.is_empty() {
            continue;
        }
        let text = text.join("\n");
        let text = text.replace("{key}", key_type).replace("{long}", blob_type);
        let text = text.replace("{table}", table_options);
        sqlx::query(sqlx::AssertSqlSafe(text))
            .execute(&mut *connection)
            .await?;
    }
    let mut insert = SqlStatementBuilder::new(dialect, "INSERT INTO hermod_meta");
    let id = format!("{:032x}", rand::rng().random::<u128>());
    let mut row = vec![
        SqlBindValue::from(1),
        FORMAT_VERSION.into(),
        SqlBindValue::from(&*id),
    ];
    row.extend([0; 7].map(SqlBindValue::from));
    insert.rows([row]);
    match dialect {
        SqlStoreDialect::Postgres => insert.push(" ON CONFLICT DO NOTHING"),
        SqlStoreDialect::MySql => insert.push(" ON DUPLICATE KEY UPDATE only_row = only_row"),
    };
    insert.query().execute(&mut *connection).await?;
    // Another node may have won the race.
    let row = sqlx::query("SELECT store FROM hermod_meta");
    let is_ours = get_text(&row.fetch_one(&mut *connection).await?, "store")? == id;
    sqlx::query(unlock).execute(connection).await?;
    Ok(is_ours)
}

/// Warns if the server is configured so that it can lose acknowledged commits.
async fn warn_if_not_durable(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
) -> sqlx::Result<()> {
    let (query, setting, safe_value) = match dialect {
        SqlStoreDialect::Postgres => ("SELECT current_setting('fsync') AS is_set", "fsync", "on"),
        SqlStoreDialect::MySql => (
            "SELECT CAST(@@innodb_flush_log_at_trx_commit AS CHAR) AS is_set",
            "innodb_flush_log_at_trx_commit",
            "1",
        ),
    };
    let row = sqlx::query(query).fetch_one(connection).await?;
    let is_set: String = row.try_get("is_set")?;
    if is_set != safe_value {
        tracing::warn!(
            setting,
            is_set,
            "the metadata database may lose committed transactions if its host crashes; set \
             `{setting}` to `{safe_value}`"
        );
    }
    Ok(())
}
