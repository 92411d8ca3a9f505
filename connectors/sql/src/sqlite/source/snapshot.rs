//! Reads the tables one after another, each with a single statement.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::TryStreamExt as _;
use hermod_connectors_kit::unreadable::escaped;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Text, internal::MessageSizeLimit};
use sqlx::{AssertSqlSafe, Row as _, SqliteConnection, sqlite::SqliteRow};
use tokio::{
    sync::{
        Mutex,
        mpsc::{Receiver, Sender, channel},
    },
    task::JoinSet,
};

use super::{
    SqliteSourceConfig, definition, listing, table::SqliteTable, transaction, value::write_typed,
};
use crate::{
    query::{
        cursor::SqlCursorValue,
        rows::{FetchedSqlRow, SqlRowEncoder},
    },
    snapshot_only::{
        BlocksOthers, CHUNK_BYTES, CHUNK_ROWS, OpenedTable, SnapshotListing, SnapshotReader,
        SnapshotRow,
    },
    sqlite::{
        error::connector_error, reader::SqliteStoredValue, size_guard, statement::quote_identifier,
    },
};

/// Some of a table's rows. An empty chunk follows the last.
type Chunk = Result<Vec<FetchedSqlRow>, ConnectorError>;

pub(super) struct SqliteSnapshotReader {
    config: SqliteSourceConfig,
    size_limit: MessageSizeLimit,
    /// Locked by the task that runs the open table's statement.
    connection: Arc<Mutex<SqliteConnection>>,
    names: Vec<String>,
    table: Arc<SqliteTable>,
    chunks: Option<Receiver<Chunk>>,
    /// Aborted when the reader is dropped.
    statement: JoinSet<()>,
}

impl SqliteSnapshotReader {
    /// Starts the transaction, and lists the tables.
    pub(super) async fn connect(
        config: SqliteSourceConfig,
    ) -> Result<(Self, SnapshotListing), ConnectorError> {
        let mut connection = transaction::begin(&config).await?;
        let listing = listing::select(&mut connection, &config).await?;

        let reader = Self {
            config,
            size_limit: MessageSizeLimit::current(),
            connection: Arc::new(Mutex::new(connection)),
            names: listing
                .tables
                .iter()
                .map(|it| it.qualified_name.clone())
                .collect(),
            table: Arc::default(),
            chunks: None,
            statement: JoinSet::new(),
        };
        Ok((reader, listing))
    }
}

#[async_trait]
impl SnapshotReader for SqliteSnapshotReader {
    async fn open_table(&mut self, index: usize) -> Result<OpenedTable, ConnectorError> {
        let mut connection = self.connection.lock().await;
        let table = describe(&mut connection, &self.names[index], &self.config).await?;
        for warning in &table.warnings {
            tracing::warn!("{warning}");
        }

        let opened = OpenedTable {
            database: Text::new(),
            schema: Text::new(),
            row_schema: encoder(&table).row_schema(),
            // Any other rowid may change when the file is vacuumed.
            order: table.has_automatic_key.then(|| "rowid".to_owned()),
            definition: definition::read(&mut connection, &table, &self.config.copy).await?,
        };
        self.table = Arc::new(table);
        Ok(opened)
    }

    fn watch_locks(&self) -> BlocksOthers {
        Box::pin(std::future::pending())
    }

    async fn start(&mut self, after: &[String]) -> Result<(), ConnectorError> {
        let table = Arc::clone(&self.table);
        let encoder = encoder(&table).with_size_limit(self.size_limit);
        let mut sql = table.select_all(encoder.size_limit());
        if table.has_automatic_key {
            let key = quote_identifier(&table.columns[table.key[0]].name);
            if let Some(last) = after.first() {
                let last: i64 = last
                    .parse()
                    .map_err(|_| SqlCursorValue::Number(last.clone()).corrupt_error(&key))?;
                sql += &format!(" WHERE {key} > {last}");
            }
            sql += &format!(" ORDER BY {key}");
        }

        let mut connection = Arc::clone(&self.connection).lock_owned().await;
        let (output, chunks) = channel(1);
        self.chunks = Some(chunks);
        self.statement = JoinSet::new();
        self.statement.spawn(async move {
            let result = send_chunks(&mut connection, sql, &table, encoder, &output).await;
            // The reader may have been dropped.
            output.send(result.map(|()| Vec::new())).await.ok();
        });
        Ok(())
    }

    async fn next_rows(
        &mut self,
        id_prefix: &str,
        first_number: u64,
    ) -> Result<Vec<SnapshotRow>, ConnectorError> {
        let Some(chunks) = &mut self.chunks else {
            return Ok(Vec::new());
        };
        // I6: a task that has died must not be mistaken for the end of the table.
        let chunk = chunks.recv().await.ok_or_else(|| {
            ConnectorError::new(ErrorKind::Internal, "the read of the table has stopped")
        })??;
        if chunk.is_empty() {
            self.chunks = None;
        }

        let rows = chunk.into_iter().zip(first_number..).map(|(row, number)| {
            let mut message = row.message;
            message.id = format!("{id_prefix}:{number}").into();
            let key = row.after.iter().filter(|_| self.table.has_automatic_key);
            SnapshotRow {
                message,
                key: key.map(|part| part.text().to_owned()).collect(),
            }
        });
        Ok(rows.collect())
    }
}

/// Reads the first rows of a table.
pub(super) async fn sample(
    config: &SqliteSourceConfig,
    name: &str,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut connection = config.connect().await?.connection;
    let table = describe(&mut connection, name, config).await?;
    let mut encoder = encoder(&table);
    let sql = format!("{} LIMIT {count}", table.select_all(encoder.size_limit()));
    let rows = sqlx::query(AssertSqlSafe(sql))
        .fetch_all(&mut connection)
        .await;

    for row in rows.map_err(connector_error)? {
        encode(&row, &table, &mut encoder).map_err(connector_error)?;
    }
    Ok(encoder
        .take()
        .0
        .into_iter()
        .map(|row| row.message)
        .collect())
}

async fn describe(
    connection: &mut SqliteConnection,
    name: &str,
    config: &SqliteSourceConfig,
) -> Result<SqliteTable, ConnectorError> {
    SqliteTable::describe(connection, name, config)
        .await?
        .ok_or_else(|| {
            ConnectorError::new(
                ErrorKind::ACTION_REQUIRED,
                format!("table `{name}` does not exist"),
            )
        })
}

fn encoder(table: &SqliteTable) -> SqlRowEncoder {
    let key = &table.key;
    SqlRowEncoder::new(
        &table.description(),
        key.clone(),
        key.clone(),
        key.is_empty(),
    )
    .for_snapshot()
}

async fn send_chunks(
    connection: &mut SqliteConnection,
    sql: String,
    table: &SqliteTable,
    mut encoder: SqlRowEncoder,
    output: &Sender<Chunk>,
) -> Result<(), ConnectorError> {
    let mut rows = sqlx::query(AssertSqlSafe(sql))
        .persistent(false)
        .fetch(connection);
    loop {
        while encoder.has_room(CHUNK_ROWS, CHUNK_BYTES) {
            let Some(row) = rows.try_next().await.map_err(connector_error)? else {
                let (last, _) = encoder.take();
                if !last.is_empty() {
                    output.send(Ok(last)).await.ok();
                }
                return Ok(());
            };
            encode(&row, table, &mut encoder).map_err(connector_error)?;
        }

        if output.send(Ok(encoder.take().0)).await.is_err() {
            return Ok(());
        }
    }
}

/// I13: a row with a value that cannot be emitted exactly becomes a dead letter.
fn encode(row: &SqliteRow, table: &SqliteTable, encoder: &mut SqlRowEncoder) -> sqlx::Result<()> {
    for (index, column) in table.columns.iter().enumerate() {
        let value = SqliteStoredValue::from_row(row, index).or_else(|_| {
            encoder.reject(column, "is not valid UTF-8");
            row.try_get_unchecked(index)
                .map(|bytes| SqliteStoredValue::Text(escaped(bytes)))
        })?;
        if value.conflicts_with(column) {
            encoder.reject(column, "mixes BLOB with another type");
        }

        if matches!(value, SqliteStoredValue::Null) {
            encoder.null();
        } else {
            encoder.value(
                || value.cursor_value().expect("only NULL has none"),
                |out| write_typed(&value, column, out),
            );
        }
    }
    encoder.skip(size_guard::skipped_bytes(row, table.columns.len())?);
    encoder.finish_row();
    Ok(())
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{Column, ColumnKind};

    use super::*;

    #[test]
    fn composite_message_key_is_in_table_order() {
        let table = SqliteTable {
            columns: vec![
                Column::new("a", ColumnKind::Integer),
                Column::new("b", ColumnKind::Integer),
            ],
            key: vec![1, 0],
            ..SqliteTable::default()
        };
        let mut encoder = encoder(&table);

        for digit in *b"12" {
            encoder.value(
                || SqlCursorValue::Number(digit.to_string()),
                |out| {
                    out.push(digit);
                    false
                },
            );
        }
        encoder.finish_row();

        let (rows, _) = encoder.take();
        assert_eq!(rows[0].message.key.as_deref(), Some(&b"[1,2]"[..]));
        assert_eq!(encoder.row_schema().columns()[1].key_position, Some(0));
    }
}
