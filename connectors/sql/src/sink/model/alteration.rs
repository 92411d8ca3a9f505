//! Changes to a target table's definition, which each database turns into statements.

use hermod_sdk::{Column, ColumnDefault, ColumnKind};

/// A change to a table. Existing columns are identified by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableAlteration {
    /// Adds nullable columns.
    AddColumns(Vec<Column>),
    /// Changes a column's type.
    ChangeType {
        /// The column.
        index: usize,
        /// The new type.
        to: Column,
        /// Whether the table has no rows. Otherwise, the new type holds all existing values.
        is_empty: bool,
    },
    /// Removes a column's NOT NULL constraint.
    AllowNull(usize),
    /// Replaces the key, or removes it if no columns are given.
    SetKey(Vec<usize>),
    /// Creates an index.
    AddIndex {
        /// Its name.
        name: String,
        /// Its columns, in index order.
        columns: Vec<usize>,
        /// Whether it is unique.
        is_unique: bool,
    },
    /// Drops the index with this name.
    DropIndex(String),
    /// Sets a column's default.
    SetDefault {
        /// The column.
        index: usize,
        /// The default.
        default: ColumnDefault,
        /// The source column's type, which determines how a constant is encoded.
        kind: ColumnKind,
    },
}

/// Returns statements that rename columns simultaneously when they run in one transaction.
pub fn rename_columns_sql(
    table: &str,
    renames: &[(String, String)],
    quote: fn(&str) -> String,
) -> Vec<String> {
    let rename = |from: &str, to: &str| {
        let (from, to) = (quote(from), quote(to));
        format!("ALTER TABLE {table} RENAME COLUMN {from} TO {to}")
    };
    if let [(from, to)] = renames {
        return vec![rename(from, to)];
    }
    let (mut statements, mut second_half) = (Vec::new(), Vec::new());
    for (position, (from, to)) in renames.iter().enumerate() {
        let spare = format!("_hermod_renamed_{position}");
        statements.push(rename(from, &spare));
        second_half.push(rename(&spare, to));
    }
    statements.extend(second_half);
    statements
}
