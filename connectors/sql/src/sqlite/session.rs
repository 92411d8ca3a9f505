//! A read-only [`SqlSession`] on a SQLite file.

use std::{path::Path, time::Duration};

use async_trait::async_trait;
use hermod_sdk::ConnectorError;
use sqlx::{
    AssertSqlSafe, Connection as _, Row as _, SqliteConnection, sqlite::SqliteConnectOptions,
};

use super::error::connector_error;
use hermod_connectors_kit::session::{SqlSession, SqlSessionError, SqlTextRows};

/// How long another application may hold the write lock.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

/// Opens an existing file for reading.
pub async fn open(path: &Path) -> Result<Box<dyn SqlSession>, ConnectorError> {
    let options = SqliteConnectOptions::new()
        .filename(path)
        .read_only(true)
        .busy_timeout(BUSY_TIMEOUT);
    let connection = SqliteConnection::connect_with(&options)
        .await
        .map_err(connector_error)?;
    Ok(Box::new(SqliteSession(connection)))
}

struct SqliteSession(SqliteConnection);

#[async_trait]
impl SqlSession for SqliteSession {
    async fn run(&mut self, sql: &str) -> Result<SqlTextRows, SqlSessionError> {
        let rows = sqlx::query(AssertSqlSafe(sql.to_owned()))
            .fetch_all(&mut self.0)
            .await
            .map_err(connector_error)?;

        // SQLite converts a value of any type to text.
        rows.iter()
            .map(|row| (0..row.len()).map(|at| row.try_get_unchecked(at)).collect())
            .collect::<Result<_, _>>()
            .map_err(|error| connector_error(error).into())
    }
}
