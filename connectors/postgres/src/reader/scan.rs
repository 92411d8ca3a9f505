//! Reads PostgreSQL tables for `hermod verify`.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::BytesMut;
use futures_util::TryStreamExt as _;
use hermod_connectors_sql::{
    query::reader::{SqlQueryOrigin, SqlQueryReader},
    scan::{
        STATEMENT_TIMEOUT_MS,
        reader::{RowValueSupport, SqlScanReader, TableSegment, hex_digits, table_description},
    },
};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Text,
    scan::{ChecksumColumn, RangeChecksum, RowVisitor, ScannedRow, TableDescription, unquote},
};
use tokio_postgres::{Error, SimpleQueryMessage, SimpleQueryRow};

use super::{PostgresReader, text};
use crate::{
    client::{READ_ONLY_SETTINGS, connect, connect_read_only},
    config::{PgConnectionFields, address::PgConnectSettings},
    error::connector_error,
    name::quoted,
    quote::literal,
};

/// Row security raises an error instead of hiding rows. I11: a scan takes at most one of the
/// server's cores.
const SCAN_SETTINGS: [(&str, &str); 3] = [
    ("row_security", "off"),
    ("max_parallel_workers_per_gather", "0"),
    ("jit", "off"),
];

/// The collation of each column of a table, with the database's default spelled out. The name of
/// the locale column depends on the server's version.
const COLLATIONS: &str = "SELECT attname, CASE attcollation WHEN 0 THEN '' WHEN 100 THEN \
    (SELECT concat_ws(' ', datcollate, to_jsonb(d)->>'datlocprovider', to_jsonb(d)->>'datlocale', \
    to_jsonb(d)->>'daticulocale') FROM pg_database d WHERE datname = current_database()) \
    ELSE (SELECT collname::text FROM pg_collation c WHERE c.oid = attcollation) END \
    FROM pg_attribute WHERE attrelid = ";

/// Number of pages in a segment.
const SEGMENT_PAGES: i64 = 512;

/// A read-only session that scans tables.
pub struct PgScanReader {
    reader: PostgresReader,
    columns: Vec<Column>,
}

impl PgScanReader {
    /// Wraps a session.
    pub async fn new(mut reader: PostgresReader) -> Result<Self, ConnectorError> {
        let timeout = STATEMENT_TIMEOUT_MS.to_string();
        let mut settings = vec![("statement_timeout", timeout.as_str())];
        settings.extend(READ_ONLY_SETTINGS);
        settings.extend(SCAN_SETTINGS);
        Arc::get_mut(&mut reader.client)
            .expect("only a scan shares its connection")
            .configure(&settings)
            .await
            .map_err(connector_error)?;

        let columns = Vec::new();
        Ok(Self { reader, columns })
    }

    /// Connects to the primary if possible, because a standby may lag behind it.
    pub(crate) async fn connect(fields: PgConnectionFields<'_>) -> Result<Self, ConnectorError> {
        let settings = PgConnectSettings::resolve(&fields)?;
        let (client, connection) = match connect(&settings, STATEMENT_TIMEOUT_MS).await {
            Ok(connected) => connected,
            // The user may be read-only.
            Err(_) => connect_read_only(&settings, STATEMENT_TIMEOUT_MS).await?,
        };
        Self::new(PostgresReader::new(Arc::new(client), Arc::new(connection))).await
    }

    fn on_same_connection(&self) -> Self {
        Self {
            reader: self.reader.share(),
            columns: Vec::new(),
        }
    }

    /// Runs a statement with a small result.
    pub(crate) async fn rows(&self, sql: &str) -> Result<Vec<SimpleQueryRow>, ConnectorError> {
        let messages = self.reader.client.simple_query(sql).await;
        let messages = messages.map_err(scan_error)?.into_iter();
        let rows = messages.filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        });
        Ok(rows.collect())
    }

    /// Returns the first value of a statement's first row.
    pub(crate) async fn value(&self, sql: &str) -> Result<Option<String>, ConnectorError> {
        let rows = self.rows(sql).await?;
        Ok(rows.first().and_then(|row| row.get(0)).map(str::to_owned))
    }
}

/// Names the sort order of the columns that only PostgreSQL sorts its way.
fn add_orders(collations: &[SimpleQueryRow], description: &mut TableDescription) {
    let columns = description.columns.iter().zip(&mut description.orders);
    for (column, order) in columns.filter(|(_, order)| order.is_empty()) {
        let row = collations
            .iter()
            .find(|row| row.get(0) == Some(&*column.name));
        let collation = row.map_or_default(|row| text(row, 1));
        let is_varchar = column.native.starts_with("character varying");
        let name = if is_varchar { "text" } else { &*column.native };
        *order = format!("postgres {name} {collation}").into();
    }
}

/// Source: PostgreSQL manual, appendix A.
fn scan_error(error: Error) -> ConnectorError {
    // Data exceptions, and violations of a domain's constraints. Their text would quote the value.
    let code = error.code().map(|code| code.code().to_owned());
    match code.filter(|code| code.starts_with("22") || code.starts_with("23")) {
        Some(code) => {
            let message = format!("PostgreSQL cannot convert a value ({code})");
            ConnectorError::new(ErrorKind::Rejected, message)
        }
        None => connector_error(error),
    }
}

/// Returns whether a column has a built-in type whose binary format is cheaper to produce than its
/// text. The format includes the type's OID, which differs between servers for all other types.
fn has_portable_binary_format(column: &Column) -> bool {
    const TYPES: [&str; 10] = [
        "bigint",
        "boolean",
        "bytea",
        "date",
        "double",
        "integer",
        "numeric",
        "smallint",
        "timestamp",
        "uuid",
    ];
    let name = column.native.split(['(', ' ']).next().unwrap_or_default();
    !column.list && TYPES.contains(&name)
}

#[async_trait]
impl SqlScanReader for PgScanReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<TableDescription>, ConnectorError> {
        let catalog = self.on_same_connection();
        let collations = async {
            let SqlQueryOrigin::Table(name) = origin else {
                return Ok(None);
            };
            let table = literal(&name.quoted(quoted));
            let sql = format!("{COLLATIONS}to_regclass({table})");
            catalog.rows(&sql).await.map(Some)
        };
        let (collations, described) = tokio::join!(collations, self.reader.describe(origin));

        // Even a table without columns has those of the system.
        let collations = collations?;
        if collations.as_ref().is_some_and(Vec::is_empty) {
            return Ok(None);
        }

        let mut description = table_description(described?);
        if let Some(collations) = collations.filter(|_| self.reader.relation.is_some()) {
            add_orders(&collations, &mut description);
        }
        description.checksum = Text::from_static("postgres");
        self.columns.clone_from(&description.columns);
        Ok(Some(description))
    }

    fn share(&self) -> Option<Box<dyn SqlScanReader>> {
        Some(Box::new(self.on_same_connection()))
    }

    fn row_value_support(&self) -> RowValueSupport {
        RowValueSupport::Lists
    }

    fn quote_identifier(&self, name: &str) -> String {
        quoted(name)
    }

    fn select_item(&self, column: usize) -> String {
        quoted(&self.columns[column].name)
    }

    fn literal(&self, column: usize, json: &str) -> Option<String> {
        let value = unquote(json);
        if self.columns[column].kind == ColumnKind::Bytes {
            return Some(literal(&format!("\\x{}", hex_digits(&value)?)));
        }
        (!value.contains('\0')).then(|| literal(&value))
    }

    async fn stream(
        &mut self,
        sql: &str,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        let messages = self.reader.client.simple_query_raw(sql).await;
        let mut messages = std::pin::pin!(messages.map_err(scan_error)?);
        let (mut scanned, mut json) = (ScannedRow::default(), BytesMut::new());
        while let Some(message) = messages.try_next().await.map_err(scan_error)? {
            let SimpleQueryMessage::Row(row) = message else {
                continue;
            };
            scanned.clear();
            for (position, column) in columns.iter().enumerate() {
                json.clear();
                if let Some(value) = row.get(position) {
                    let (_, encoder) = self.reader.columns[*column];
                    encoder.write(&mut json, value.as_bytes());
                }
                scanned.push(&json);
            }
            visitor.visit(&scanned);
        }
        Ok(())
    }

    async fn stream_all(
        &mut self,
        statements: &[String],
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        self.stream(&statements.join("; "), columns, visitor).await
    }

    /// Selects a range of pages, in each partition if there are any.
    async fn segment(
        &mut self,
        _table: &str,
        start: Option<i64>,
    ) -> Result<TableSegment, ConnectorError> {
        let Some(table) = self.reader.relation else {
            return Ok(TableSegment::default());
        };
        let sql = format!(
            "WITH RECURSIVE tree (id) AS (SELECT {table}::oid UNION SELECT inhrelid FROM pg_inherits \
             JOIN tree ON inhparent = id) \
             SELECT max(pg_relation_size(id)) / current_setting('block_size')::int FROM tree"
        );
        let pages = self.value(&sql).await?;
        let pages = pages
            .and_then(|pages| pages.parse::<i64>().ok())
            .unwrap_or(0);
        let start = start.unwrap_or(0);
        let next = Some(start + SEGMENT_PAGES).filter(|next| *next < pages);
        let mut conditions = vec![format!("ctid >= '({start},0)'::tid")];
        conditions.extend(next.map(|next| format!("ctid < '({next},0)'::tid")));
        Ok(TableSegment { conditions, next })
    }

    /// Hashes each row as one string of bytes. Combining the hashes of its columns would be linear,
    /// and would miss values that are swapped between rows.
    async fn checksum(
        &mut self,
        select: &str,
        columns: &[ChecksumColumn],
    ) -> Result<RangeChecksum, ConnectorError> {
        let value = |checked: &ChecksumColumn| {
            let column = &self.columns[checked.index];
            let is_binary = checked.has_same_type && has_portable_binary_format(column);
            let cast = if is_binary { "" } else { "::text" };
            format!("{}{cast}", quoted(&column.name))
        };
        let values = columns.iter().map(value).collect::<Vec<_>>().join(", ");
        // An array is the only way to a 64-bit hash of a `bytea` before version 18.
        let sql = format!(
            "SELECT count(*), sum(hash_array_extended(ARRAY[record_send(ROW({values}))], 0)) \
             FROM ({select}) AS hermod_range"
        );
        let rows = self.rows(&sql).await?;
        let checksum = rows.first().and_then(|row| {
            let rows = row.get(0)?.parse().ok()?;
            let sum = text(row, 1);
            Some(RangeChecksum { rows, sum })
        });
        checksum.ok_or_else(|| {
            ConnectorError::new(ErrorKind::Internal, "PostgreSQL returned no checksum")
        })
    }
}
