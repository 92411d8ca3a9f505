//! The database-specific interface of the `sql_query` source.

use async_trait::async_trait;
use hermod_sdk::{Column, ColumnKind, ConnectorError, Dataset, SourceSystem, Text};

use super::{
    cursor::SqlCursorValue, rows::SqlRowEncoder, select::BoundSelect, size_limit::RowSizeLimit,
};
use crate::name::SqlTableName;

/// The table or query that rows are read from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlQueryOrigin {
    /// A table, by name.
    Table(SqlTableName),
    /// A user-written statement, without its terminator.
    Query(String),
}

/// Describes the rows of a table or query.
#[derive(Clone, Debug, Default)]
pub struct SqlResultDescription {
    /// The kind of database.
    pub system: SourceSystem,
    /// Name of the database.
    pub database: Text,
    /// Schema and name of the table, if the origin is one.
    pub schema: Text,
    /// Name of the table, if the origin is one.
    pub table: Text,
    /// The columns, in result order.
    pub columns: Vec<Column>,
    /// Names of the columns that uniquely identify a table's rows, in index order.
    pub key: Vec<String>,
}

/// A read-only database session.
#[async_trait]
pub trait SqlQueryReader: Send {
    /// Describes the rows of an origin. Later reads apply to the origin described last.
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<SqlResultDescription, ConnectorError>;

    /// Quotes an identifier.
    fn quote_identifier(&self, name: &str) -> String;

    /// Returns the placeholder for a bound value, cast so that it is compared with the column's
    /// type.
    fn placeholder(&self, number: usize, column: &Column) -> String;

    /// Returns the expression for a column in a select list.
    fn select_item(&self, column: &Column) -> String {
        self.quote_identifier(&column.name)
    }

    /// Returns the select list for rows that are [read](Self::read) with a size limit.
    fn select_list(&self, columns: &[Column], _size_limit: &RowSizeLimit) -> String {
        let items: Vec<_> = columns
            .iter()
            .map(|column| self.select_item(column))
            .collect();
        items.join(", ")
    }

    /// Returns the types of a statement's `$1`, `$2`, … placeholders, if the database reports them.
    /// From then on, bound values come from messages, and one that cannot be compared is
    /// `Rejected`.
    async fn describe_parameters(
        &mut self,
        sql: &str,
        count: usize,
    ) -> Result<Vec<Column>, ConnectorError> {
        let _ = sql;
        Ok(vec![Column::new("", ColumnKind::Other); count])
    }

    /// Returns whether all values in a column have the column's declared type.
    fn is_typed(&self) -> bool {
        true
    }

    /// Returns a NULL literal of the column's type.
    fn typed_null(&self, column: &Column) -> String {
        let _ = column;
        "NULL".to_owned()
    }

    /// Reads all rows of a statement that selects [`SqlResultDescription::columns`].
    async fn read(
        &mut self,
        select: &BoundSelect,
        rows: &mut SqlRowEncoder,
    ) -> Result<(), ConnectorError>;

    /// Returns the first value of a statement's first row, or `None` if there are no rows.
    async fn first_value(
        &mut self,
        select: &BoundSelect,
        column: &Column,
    ) -> Result<Option<SqlCursorValue>, ConnectorError>;

    /// Returns an identifier for each open transaction that may have changed the origin's rows, or
    /// `None` if the database does not report them.
    async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError>;

    /// Returns a hint on how to make the database report its open transactions.
    fn open_transactions_hint(&self) -> &'static str {
        "set `lag_ms` to the duration of the longest transaction"
    }

    /// Lists the readable tables and views, without their columns.
    async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError>;
}
