//! Reads back the documents that a sink wrote to a table.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{ConnectorError, ErrorKind, ReadBack, ReadBackMessage};
use tokio::time::timeout;

use super::{
    offset_table::{SqlTextClient, SqlTextRow},
    store::{SqlSinkConnection, SqlSinkDatabase},
};
use crate::{
    name::SqlTableName,
    sink::model::config::{SqlMapping, SqlWriteSettings},
};

/// A connection that returns query results as text.
#[async_trait]
pub trait SqlTextSelect: SqlSinkConnection {
    /// Expression for the `id` column that compares bytewise.
    const ID: &'static str = "id";

    /// Returns the rows of a SELECT.
    async fn select(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError>;

    /// Quotes a string as a SQL literal.
    fn quote_text(&self, text: &str) -> String;
}

#[async_trait]
impl<C: SqlTextClient + SqlSinkConnection> SqlTextSelect for C {
    async fn select(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError> {
        self.query_as_text(sql).await
    }

    fn quote_text(&self, text: &str) -> String {
        self.literal(text)
    }
}

/// Reads back a document table.
pub struct DocumentTableReader<D> {
    database: D,
    table: SqlTableName,
    timeout: Duration,
}

impl<D: SqlSinkDatabase> DocumentTableReader<D> {
    /// Creates a reader for the table to which a sink writes all messages as documents.
    ///
    /// # Errors
    /// Fails with a hint if the sink is not configured that way.
    pub fn new(
        database: D,
        settings: &SqlWriteSettings,
        limit: Duration,
    ) -> Result<Self, ConnectorError> {
        let fixed = settings.route.fixed();
        let is_row_per_message =
            settings.mapping == SqlMapping::Document && settings.history.is_none();
        let table = fixed.filter(|_| is_row_per_message);
        let table = table.ok_or_else(|| {
            let message =
                "the sink does not write messages to a single document table, so they cannot be read back";
            ConnectorError::new(ErrorKind::Invalid, message).with_remedy(
                "use a `table` without placeholders, set `mapping: document`, and remove \
                 `columns` and `history`",
            )
        })?;
        Ok(Self {
            database,
            table,
            timeout: limit,
        })
    }
}

#[async_trait]
impl<D> ReadBack for DocumentTableReader<D>
where
    D: SqlSinkDatabase,
    D::Store: SqlTextSelect,
{
    async fn read(
        &mut self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ReadBackMessage>, ConnectorError> {
        let Self {
            database, table, ..
        } = self;
        let read = async {
            let mut store = database.connect().await?;
            if store.describe(table).await?.is_none() {
                return Ok(Vec::new());
            }
            let id = <D::Store as SqlTextSelect>::ID;
            let name = table.quoted(|name| store.quoted(name));
            // Upper bound: the prefix followed by the highest code point.
            let end = store.quote_text(&format!("{prefix}\u{10ffff}"));
            let after = store.quote_text(after.max(prefix));
            let rows = store
                .select(&format!(
                    "SELECT id, data FROM {name} WHERE {id} > {after} AND {id} < {end} ORDER BY {id} LIMIT {limit}"
                ))
                .await?;
            store.close().await;
            let documents = rows.into_iter().filter_map(|row| {
                let mut fields = row.into_iter().flatten();
                Some(ReadBackMessage::new(fields.next()?, fields.next()?))
            });
            Ok(documents.collect())
        };
        timeout(self.timeout, read).await.map_err(|_| {
            ConnectorError::new(ErrorKind::Unavailable, "timed out reading documents back")
        })?
    }
}
