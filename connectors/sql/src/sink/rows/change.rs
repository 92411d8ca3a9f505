//! The change that one message makes to one row.

use super::mapping::SqlTableMapping;
use crate::sink::model::value::SqlRowCell;

/// The operation that a message performs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowOperation {
    /// Empties the table.
    Truncate {
        /// Whether identity and auto-increment counters restart.
        restart: bool,
    },
    /// Deletes the row.
    Delete,
    /// Marks the row as deleted.
    SoftDelete,
    /// Inserts or updates the row.
    Write {
        /// Whether the row did not exist before.
        is_new: bool,
    },
}

/// The change that one message makes to one row.
#[derive(Clone, Debug)]
pub(crate) struct SqlRowChange<'a> {
    pub(crate) mapping: &'a SqlTableMapping,
    pub(crate) operation: RowOperation,
    pub(crate) role: ApplyRole<'a>,
    /// One cell per table column.
    pub(crate) cells: Vec<SqlRowCell<'a>>,
    /// The whole old row, if that is what identifies the row because the table has no key.
    pub(crate) old_row: Option<Vec<SqlRowCell<'a>>>,
    /// The delete of the row under its old key, if the change moves it.
    pub(crate) departure: Option<Box<Self>>,
}

/// Whether the target's foreign keys and triggers act on a change.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ApplyRole<'a> {
    /// They act on it.
    Client,
    /// They are skipped.
    Replica,
    /// The table is not known to have any, so the change is applied like those around it.
    Either,
    /// A delete that the target's foreign keys pass on to the referencing rows.
    CascadingDelete,
    /// An update that they pass on. Holds the row with its old key and referenced values.
    CascadingUpdate(Vec<SqlRowCell<'a>>),
}
