//! The unit of work that a database executes: rows of one table, and what to do with them.

use std::borrow::Cow;

use super::{table::SqlTargetTable, value::SqlRowCell};

/// The operation that one statement performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlStatementKind {
    /// Empties the table.
    Truncate {
        /// Whether identity and auto-increment counters restart.
        restart: bool,
    },
    /// Deletes rows by key.
    Delete,
    /// For each row, removes exactly one that has the same values. Fails if there is none.
    DeleteMatching {
        /// The soft-delete column. Rows in which it is true do not match.
        soft_delete_column: Option<usize>,
        /// Whether that column is set instead of deleting the row.
        marks: bool,
    },
    /// Sets columns of all rows to the values of the step's only row.
    Fill,
    /// Inserts rows.
    Insert,
    /// Inserts rows, or updates those with the same key.
    Upsert,
    /// Updates rows, then inserts those that do not exist. Used when a change lacks values that the
    /// database may require.
    Patch,
    /// Updates existing rows.
    Update,
    /// Gives the row that has the key of the step's first row the values of its second, including
    /// the key.
    Move,
    /// Inserts new row versions and closes the previous ones.
    AddVersion,
    /// Closes the current row versions.
    CloseVersion,
}

/// Rows of one table that are written with the same operation.
#[derive(Clone, Debug)]
pub struct SqlWriteStep<'a> {
    /// The table to write to.
    pub table: &'a SqlTargetTable,
    /// What the statement does with the rows.
    pub action: SqlStatementKind,
    /// Whether foreign keys and, where the database allows it, triggers are skipped.
    pub as_replica: bool,
    /// Indexes of the columns that the rows have values for. For a configured table, a row of an
    /// `Insert` or a `Patch` may lack some of them.
    pub columns: Vec<usize>,
    /// Indexes of the columns that a new version inherits from the previous one.
    pub(crate) inherited: Vec<usize>,
    /// The rows, each with one cell per table column.
    pub rows: Vec<Cow<'a, [SqlRowCell<'a>]>>,
}

impl SqlWriteStep<'_> {
    /// Returns the WHERE clause of a [`Fill`](SqlStatementKind::Fill), which spares past versions.
    pub fn fill_filter(&self, quote: fn(&str) -> String) -> String {
        let Some(versions) = &self.table.versions else {
            return String::new();
        };
        let valid_to = quote(&self.table.columns[versions.to].spec.name);
        format!(" WHERE {valid_to} IS NULL")
    }
}
