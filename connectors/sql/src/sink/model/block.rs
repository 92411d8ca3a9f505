//! Blocks of snapshot rows that a database loads without the sink parsing them.

use hermod_sdk::RowBlock;

use super::table::SqlTargetTable;

/// Blocks with the same encoding and columns, to be inserted into one table.
#[derive(Debug)]
pub struct SqlBlockLoad<'a> {
    /// The table to write to.
    pub table: &'a SqlTargetTable,
    /// For each column of the blocks, the index of a table column that holds all of its values.
    pub columns: Vec<usize>,
    /// Whether foreign keys and triggers are skipped.
    pub as_replica: bool,
    /// The blocks, of which there is at least one.
    pub blocks: Vec<&'a RowBlock>,
}
