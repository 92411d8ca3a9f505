//! Finds entries of `exclude_columns` that exclude nothing. A misspelled one would let through the
//! very column that it was meant to keep out.

use hermod_sdk::nearest;

use super::{ColumnFilter, ColumnPattern};

/// A table with the names of all its columns, captured or not.
#[derive(Clone, Debug)]
pub struct TableColumns {
    /// The schema, which MySQL calls a database.
    pub schema: String,
    /// The table's name.
    pub table: String,
    /// The names of its columns.
    pub columns: Vec<String>,
}

impl ColumnPattern {
    /// Returns whether the entry has no wildcard and names the table.
    fn names(&self, table: &TableColumns) -> bool {
        !self.table.has_wildcard()
            && !self.column.has_wildcard
            && self.table.matches(&table.schema, &table.table)
    }

    fn matches_column_of(&self, table: &TableColumns) -> bool {
        self.table.matches(&table.schema, &table.table)
            && table.columns.iter().any(|name| self.column.matches(name))
    }
}

impl ColumnFilter {
    /// Returns whether `exclude_columns` has any entry.
    pub fn has_exclusions(&self) -> bool {
        !self.excluded.is_empty()
    }

    /// Returns whether the settings leave out columns that the table is not known to have.
    pub fn omits_unknown_columns(&self, table: &TableColumns) -> bool {
        let applies = |entry: &ColumnPattern| entry.table.matches(&table.schema, &table.table);
        self.included.iter().any(applies)
            || self
                .excluded
                .iter()
                .any(|entry| applies(entry) && !entry.matches_column_of(table))
    }

    /// Describes an entry without a wildcard that names the table but none of its columns.
    pub fn misspelled_exclusion(&self, table: &TableColumns) -> Option<String> {
        let entry = self
            .excluded
            .iter()
            .find(|entry| entry.names(table) && !entry.matches_column_of(table))?;

        let suggestion = nearest(&entry.column.text, table.columns.iter().map(String::as_str))
            .map_or_default(|name| format!(" (did you mean `{name}`?)"));
        Some(format!(
            "`exclude_columns` lists `{}`, but table `{}.{}` has no such column{suggestion}. \
             Correct or remove the entry",
            entry.text, table.schema, table.table
        ))
    }

    /// Describes the entries that match no column, other than the
    /// [misspelled](Self::misspelled_exclusion) ones.
    pub fn unmatched_exclusions(&self, tables: &[TableColumns]) -> Vec<String> {
        self.excluded
            .iter()
            .filter(|entry| {
                !tables
                    .iter()
                    .any(|table| entry.names(table) || entry.matches_column_of(table))
            })
            .map(|entry| {
                format!(
                    "`exclude_columns` lists `{}`, which matches no column of a captured table",
                    entry.text
                )
            })
            .collect()
    }
}
