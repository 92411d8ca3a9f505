//! The database-specific side of a table scan.

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::{
    ColumnKind, ConnectorError, Decimal, ErrorKind, Text,
    scan::{ChecksumColumn, RangeChecksum, RowVisitor, TableDescription},
};

use crate::query::{
    cursor::SqlCursorValue,
    reader::{SqlQueryOrigin, SqlResultDescription},
};

/// The conditions on a composite key for which a database uses the key's index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowValueSupport {
    /// Only comparisons of single columns.
    None,
    /// Also `(a, b) > (1, 2)`.
    Comparisons,
    /// Also `(a, b) IN (VALUES (1::type, 2::type))`.
    Lists,
}

/// A part of a table in storage order.
#[derive(Clone, Debug, Default)]
pub struct TableSegment {
    /// The conditions that select it.
    pub conditions: Vec<String>,
    /// Where the next part starts.
    pub next: Option<i64>,
}

/// A read-only session. Column indexes refer to the table described last.
#[async_trait]
pub trait SqlScanReader: Send {
    /// Describes a table or query. Returns `None` if the table does not exist.
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<Option<TableDescription>, ConnectorError>;

    /// Returns another reader on the same connection, if the statements of both can be pipelined.
    fn share(&self) -> Option<Box<dyn SqlScanReader>> {
        None
    }

    /// Returns the conditions on a composite key that are efficient.
    fn row_value_support(&self) -> RowValueSupport;

    /// Quotes an identifier.
    fn quote_identifier(&self, name: &str) -> String;

    /// Returns the expression for a column in a select list.
    fn select_item(&self, column: usize) -> String;

    /// Returns the literal to compare a column with, or `None` if the column cannot hold the value.
    /// The value is JSON text, and may come from another type of database.
    fn literal(&self, column: usize, json: &str) -> Option<String>;

    /// Runs a statement that selects `columns`. Fails with `Rejected` if a literal is invalid.
    async fn stream(
        &mut self,
        sql: &str,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError>;

    /// Like [`stream`](Self::stream) for several statements with few rows, which a database may send
    /// together.
    async fn stream_all(
        &mut self,
        statements: &[String],
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        for sql in statements {
            self.stream(sql, columns, visitor).await?;
        }
        Ok(())
    }

    /// Returns the part of `table` that begins at `start`. By default, that is all of it.
    async fn segment(
        &mut self,
        _table: &str,
        _start: Option<i64>,
    ) -> Result<TableSegment, ConnectorError> {
        Ok(TableSegment::default())
    }

    /// Computes the checksum of the rows of a statement, which selects at least `columns`.
    async fn checksum(
        &mut self,
        _select: &str,
        _columns: &[ChecksumColumn],
    ) -> Result<RangeChecksum, ConnectorError> {
        let message = "the database does not compute checksums";
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }
}

/// Converts the description of a result. Numbers and bytes sort alike in every database; the order
/// of other columns is left unknown.
pub fn table_description(result: SqlResultDescription) -> TableDescription {
    let mut description = TableDescription::default();
    let position = |name: &String| {
        let mut columns = result.columns.iter();
        columns.position(|column| *column.name == **name)
    };
    let key: Option<Vec<usize>> = result.key.iter().map(position).collect();
    description.key = key.unwrap_or_default();
    for column in &result.columns {
        description
            .orders
            .push(Text::from_static(match column.kind {
                ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal => "number",
                ColumnKind::Bytes => "bytes",
                _ => "",
            }));
    }
    description.database = result.database;
    description.schema = result.schema;
    description.table = result.table;
    description.columns = result.columns;
    description
}

/// Returns a number or Boolean as a numeric literal.
pub fn number_literal(text: &str) -> Option<String> {
    match text {
        "true" => Some("1".to_owned()),
        "false" => Some("0".to_owned()),
        _ => Decimal::parse(text).map(|_| text.trim().to_owned()),
    }
}

/// Converts base64 to hex digits.
pub fn hex_digits(base64: &str) -> Option<String> {
    let bytes = STANDARD.decode(base64).ok()?;
    Some(SqlCursorValue::from_bytes(&bytes).text().to_owned())
}
