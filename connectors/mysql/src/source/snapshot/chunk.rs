//! Splits a table into snapshot chunks by key range.

use std::{cmp::Ordering, time::Duration};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message};
use serde_json::{Map, Value};
use tokio::time::{Instant, sleep};

use super::{
    READ_TIMEOUT, visibility,
    xa::{self, XaListing},
};
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal},
    error::MysqlSessionError,
    source::{
        catalog::MysqlCatalogTable,
        codec::{
            binlog::BinlogParseError,
            change::{MessageIds, RowMessageBuilder},
            column_type::MysqlCdcType,
            literal::key_text,
            table::MysqlCapturedTable,
            value::hex,
        },
        position::compare_files,
    },
};

/// Target chunk size in bytes, based on the server's estimate. Smaller in tests, so that test
/// tables span several chunks.
const TARGET_CHUNK_BYTES: u64 = if cfg!(test) { 512 << 10 } else { 4 << 20 };
const MIN_CHUNK_ROWS: u64 = 100;
const MAX_CHUNK_ROWS: u64 = 20_000;
/// Interval between warnings that a snapshot is still waiting for commits.
const WARN_INTERVAL: Duration = Duration::from_secs(10);
/// Delay before retrying a locked table.
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Plans and reads the snapshot chunks of one table.
pub(crate) struct TableChunkReader {
    pub(crate) definition: MysqlCatalogTable,
    pub(crate) table: MysqlCapturedTable,
    /// Indexes of the key columns, in key order.
    key_indexes: Vec<usize>,
    /// Hash of the key definition.
    key_hash: String,
}

/// A key range with an exclusive lower and an inclusive upper bound.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChunkKeyRange {
    pub(crate) after: Vec<String>,
    /// Empty for the rest of the table.
    pub(crate) up_to: Vec<String>,
    /// If not empty, only the rows with these keys are read.
    pub(crate) keys: Vec<Vec<String>>,
}

/// A binlog file and offset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BinlogCoordinates {
    pub(crate) file: String,
    pub(crate) offset: u64,
    /// GTIDs of all earlier transactions, if the server reports them with the position, as MySQL
    /// does.
    pub(crate) gtids: String,
}

impl BinlogCoordinates {
    pub(crate) fn is_before(&self, other: &Self) -> bool {
        compare_files(&self.file, &other.file).then(self.offset.cmp(&other.offset))
            == Ordering::Less
    }
}

/// The rows of a chunk, each with its key as SQL literals.
pub(crate) struct MysqlSnapshotChunk {
    pub(crate) rows: Vec<(Message, Vec<String>)>,
    /// End of the binlog at the time the read finished.
    pub(crate) until: BinlogCoordinates,
}

impl TableChunkReader {
    /// Wraps a table that can be chunked by its key, or returns the table as the error.
    pub(crate) fn try_new(definition: MysqlCatalogTable) -> Result<Self, Box<MysqlCatalogTable>> {
        let column_index = |name: &String| {
            definition
                .columns
                .iter()
                .position(|column| column.name == *name)
        };
        let key_indexes: Option<Vec<usize>> = definition.key.iter().map(column_index).collect();
        let is_ordered = |index: &usize| {
            !matches!(
                definition.columns[*index].kind,
                // These types compare inexactly, or in a different order than they sort.
                MysqlCdcType::Enum(_)
                    | MysqlCdcType::Set(_)
                    | MysqlCdcType::Bit(_)
                    | MysqlCdcType::Float
                    | MysqlCdcType::Double
                    | MysqlCdcType::Text(_)
                    | MysqlCdcType::Blob(_)
                    | MysqlCdcType::Json
                    | MysqlCdcType::Geometry
                    | MysqlCdcType::Vector
            )
        };
        match key_indexes {
            Some(key_indexes) if !key_indexes.is_empty() && key_indexes.iter().all(is_ordered) => {
                Ok(Self {
                    table: definition.snapshot_encoder(),
                    key_hash: format!(
                        "{:08x}",
                        crc32fast::hash(definition.key_definitions.join("\0").as_bytes())
                    ),
                    definition,
                    key_indexes,
                })
            }
            _ => Err(Box::new(definition)),
        }
    }

    /// Returns a hash of the key definition. Under a different definition, the same key values
    /// select different rows.
    pub(crate) fn key_hash(&self) -> &str {
        &self.key_hash
    }

    pub(crate) fn rows_per_chunk(&self) -> u64 {
        let row_bytes = self.definition.bytes / self.definition.rows.max(1);
        (TARGET_CHUNK_BYTES / row_bytes.max(1)).clamp(MIN_CHUNK_ROWS, MAX_CHUNK_ROWS)
    }

    fn key_sql(&self) -> String {
        let names = self
            .definition
            .key
            .iter()
            .map(|name| quote_identifier(name));
        names.collect::<Vec<_>>().join(", ")
    }

    /// Formats a key value as an SQL literal.
    fn literal(&self, column: usize, text: &[u8]) -> String {
        match self.definition.columns[column].kind {
            MysqlCdcType::Integer { .. } | MysqlCdcType::Decimal { .. } | MysqlCdcType::Year => {
                String::from_utf8_lossy(text).into_owned()
            }
            MysqlCdcType::Binary(_) | MysqlCdcType::Varbinary(_) => {
                format!("x'{}'", hex(text))
            }
            _ => quote_literal(&String::from_utf8_lossy(text)),
        }
    }

    /// Converts a key's payload values to the text of a result, in key order. Returns `None` if one
    /// is missing or does not suit its column.
    pub(crate) fn key_texts(&self, key: &Map<String, Value>) -> Option<Vec<Vec<u8>>> {
        let columns = self.key_indexes.iter();
        let columns = columns.map(|index| &self.definition.columns[*index]);
        let texts = columns.map(|column| key_text(&column.kind, key.get(&column.name)?));
        texts.collect()
    }

    /// Formats the result of [`key_texts`](Self::key_texts) as SQL literals.
    pub(crate) fn literals(&self, key: &[Vec<u8>]) -> Vec<String> {
        let parts = self.key_indexes.iter().zip(key);
        parts
            .map(|(column, text)| self.literal(*column, text))
            .collect()
    }

    fn key_equality(&self, values: &[String]) -> String {
        let pairs = self.definition.key.iter().zip(values);
        let pairs = pairs.map(|(name, value)| format!("{} = {value}", quote_identifier(name)));
        pairs.collect::<Vec<_>>().join(" AND ")
    }

    /// Builds a key comparison such as `(a > 1 OR (a = 1 AND b > 2))`. Servers use an index for
    /// this form, but not for `(a, b) > (1, 2)`.
    fn key_comparison(&self, values: &[String], operator: &str, last_operator: &str) -> String {
        let names = self
            .definition
            .key
            .iter()
            .map(|name| quote_identifier(name));
        let pairs: Vec<(String, &String)> = names.zip(values).collect();
        let mut text = String::new();
        for (index, (name, value)) in pairs.iter().enumerate().rev() {
            text = if index + 1 == pairs.len() {
                format!("{name} {last_operator} {value}")
            } else {
                format!("({name} {operator}= {value} AND ({name} {operator} {value} OR {text}))")
            };
        }
        text
    }

    fn where_clause(&self, range: &ChunkKeyRange) -> String {
        let mut conditions = Vec::new();
        if !range.after.is_empty() {
            conditions.push(self.key_comparison(&range.after, ">", ">"));
        }
        if !range.up_to.is_empty() {
            conditions.push(self.key_comparison(&range.up_to, "<", "<="));
        }
        if !range.keys.is_empty() {
            let keys: Vec<String> = range
                .keys
                .iter()
                .map(|key| self.key_equality(key))
                .collect();
            conditions.push(format!("({})", keys.join(" OR ")));
        }
        if conditions.is_empty() {
            return String::new();
        }
        format!(" WHERE {}", conditions.join(" AND "))
    }

    /// Finds the upper bound of the chunk that starts after the given key.
    pub(crate) async fn plan(
        &self,
        session: &mut MysqlSession,
        after: Vec<String>,
    ) -> Result<ChunkKeyRange, MysqlSessionError> {
        let mut range = ChunkKeyRange {
            after,
            ..ChunkKeyRange::default()
        };
        let sql = format!(
            "SELECT {key} FROM {table}{condition} ORDER BY {key} LIMIT {skipped}, 1",
            key = self.key_sql(),
            table = self.definition.quoted_name(),
            condition = self.where_clause(&range),
            skipped = self.rows_per_chunk() - 1,
        );
        if let Some(row) = session.row(&sql).await? {
            let fields = self.key_indexes.iter().zip(row.fields());
            range.up_to = fields
                .map(|(column, field)| self.literal(*column, field.unwrap_or_default()))
                .collect();
        }
        Ok(range)
    }

    /// Returns the statement that reads a range in key order.
    pub(crate) fn select(&self, range: &ChunkKeyRange) -> String {
        format!(
            "SELECT {columns} FROM {table}{condition} ORDER BY {key}",
            columns = self.definition.select_list(),
            table = self.definition.quoted_name(),
            condition = self.where_clause(range),
            key = self.key_sql(),
        )
    }

    pub(crate) fn key_literals(&self, row: &MysqlTextRow) -> Vec<String> {
        let field = |index: &usize| row.fields().nth(*index).flatten().unwrap_or_default();
        self.key_indexes
            .iter()
            .map(|index| self.literal(*index, field(index)))
            .collect()
    }

    /// Reads a chunk that reflects everything currently in the binlog, retrying while the table is
    /// locked.
    pub(crate) async fn read_with_retry(
        &self,
        session: &mut MysqlSession,
        range: &ChunkKeyRange,
        id_prefix: &str,
        listing: XaListing,
    ) -> Result<MysqlSnapshotChunk, ChunkReadError> {
        self.wait_for_commits(session, listing).await?;
        loop {
            match self.read(session, range, id_prefix).await {
                Err(ChunkReadError::Query(failure)) if is_lock_conflict(&failure) => {
                    let (table, failure) = (self.definition.quoted_name(), failure.to_string());
                    tracing::info!(table, failure, "table is locked; retrying");
                    sleep(LOCK_RETRY_DELAY).await;
                }
                result => return result,
            }
        }
    }

    /// Waits until all transactions currently in the binlog are visible to reads.
    async fn wait_for_commits(
        &self,
        session: &mut MysqlSession,
        listing: XaListing,
    ) -> Result<(), MysqlSessionError> {
        let (table, deadline) = (self.definition.quoted_name(), || {
            Instant::now() + WARN_INTERVAL
        });
        while visibility::wait_for_commits(session, deadline())
            .await?
            .is_none()
        {
            tracing::warn!(
                table,
                "snapshot is waiting for transactions that are in the binlog but not yet \
                 committed; check semi-synchronous replicas"
            );
        }
        let mut pending = xa::pending(session, listing).await?;
        while !xa::wait_for_end(session, &mut pending, deadline()).await? {
            tracing::warn!(
                table,
                "snapshot is waiting for prepared XA transactions; list them with `XA RECOVER`, \
                 then commit or roll them back"
            );
        }
        Ok(())
    }

    /// I11: a plain SELECT outside a transaction locks no rows, and holds the table's metadata lock
    /// only while it runs.
    async fn read(
        &self,
        session: &mut MysqlSession,
        range: &ChunkKeyRange,
        id_prefix: &str,
    ) -> Result<MysqlSnapshotChunk, ChunkReadError> {
        let sql = self.select(range);
        let mut builder = RowMessageBuilder::default();
        let (mut index, mut keys) = (0, Vec::new());
        if session.query_with_timeout(&sql, READ_TIMEOUT).await? {
            while let Some(row) = session
                .next_limited_row(&self.table.key, READ_TIMEOUT)
                .await?
            {
                let mut ids = MessageIds::new(id_prefix, &mut index);
                builder.push_result_row(&self.table, &row, &mut ids)?;
                keys.push(self.key_literals(&row));
            }
        }
        let until = binlog_end(session).await?;
        let messages = builder.finish(&self.table, None).map(|mut message| {
            // A row gets the same ID every time it is read.
            let key = message.key.as_ref().map_or_default(Bytes::as_ref);
            message.id = [id_prefix, ":", &String::from_utf8_lossy(key)]
                .concat()
                .into();
            message
        });
        let rows = messages.zip(keys).collect();
        Ok(MysqlSnapshotChunk { rows, until })
    }
}

/// Returns whether a statement failed because of a deadlock or a lock wait timeout.
pub(crate) fn is_lock_conflict(error: &MysqlSessionError) -> bool {
    matches!(error.code(), Some(1205 | 1213))
}

/// An error reading a snapshot chunk.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChunkReadError {
    #[error(transparent)]
    Query(#[from] MysqlSessionError),
    #[error(transparent)]
    Decode(#[from] BinlogParseError),
}

impl From<ChunkReadError> for ConnectorError {
    fn from(error: ChunkReadError) -> Self {
        match error {
            ChunkReadError::Query(failure) => failure.into(),
            ChunkReadError::Decode(damage) => Self::new(
                ErrorKind::Corrupt,
                format!("cannot decode snapshot rows: {damage}"),
            ),
        }
    }
}

/// Starts a consistent snapshot on MariaDB and returns the exact binlog position it corresponds to.
pub(crate) async fn begin_snapshot(
    session: &mut MysqlSession,
) -> Result<BinlogCoordinates, MysqlSessionError> {
    let statements = [
        "START TRANSACTION WITH CONSISTENT SNAPSHOT",
        "SHOW STATUS LIKE 'binlog_snapshot_%'",
    ];
    let [_, rows] = session.rows_of(&statements).await?;
    let value = |name: &str| {
        let row = rows
            .iter()
            .find(|row| row.text(0).eq_ignore_ascii_case(name));
        row.map_or_default(|row| row.text(1))
    };
    Ok(BinlogCoordinates {
        file: value("Binlog_snapshot_file"),
        offset: value("Binlog_snapshot_position").parse().unwrap_or(0),
        gtids: String::new(),
    })
}

/// Returns the current end of the binlog.
pub(crate) async fn binlog_end(
    session: &mut MysqlSession,
) -> Result<BinlogCoordinates, MysqlSessionError> {
    let row = binlog_status(session).await?;
    Ok(
        row.map_or_else(BinlogCoordinates::default, |row| BinlogCoordinates {
            file: row.text(0),
            offset: row.number(1).unwrap_or(0),
            gtids: row.text(4),
        }),
    )
}

/// Returns the binlog's file, offset, filters and GTIDs, or `None` if it is disabled.
pub(crate) async fn binlog_status(
    session: &mut MysqlSession,
) -> Result<Option<MysqlTextRow>, MysqlSessionError> {
    match session.row("SHOW MASTER STATUS").await {
        // MySQL 8.4 supports only the new syntax.
        Err(MysqlSessionError::Server { code: 1064, .. }) => {
            session.row("SHOW BINARY LOG STATUS").await
        }
        row => row,
    }
}
