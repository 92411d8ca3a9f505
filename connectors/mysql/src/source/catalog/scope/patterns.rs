//! Table patterns with wildcards, excluded tables, and column patterns.

use hermod_connectors_sql::filter::{ColumnFilter, TableFilter};
use serde::{Deserialize, Serialize};

/// The patterns as text, with double quotes instead of backticks. The position keeps them, so that
/// a later configuration can tell which tables and columns are new.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CapturePatterns {
    /// Qualified patterns, other than plain names and `database.*`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) tables: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) exclude_tables: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) columns: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) exclude_columns: Vec<String>,
}

/// Parsed [`CapturePatterns`].
#[derive(Clone, Debug, Default)]
pub(crate) struct PatternMatcher {
    pub(super) tables: TableFilter,
    /// In lowercase, because column names are case-insensitive on every server.
    pub(super) columns: ColumnFilter,
    ignore_case: bool,
}

impl CapturePatterns {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Parses the patterns. `ignore_case` applies to database and table names.
    pub(crate) fn matcher(&self, ignore_case: bool) -> Result<PatternMatcher, String> {
        let fold_all = |texts: &[String], ignore_case: bool| -> Vec<String> {
            texts.iter().map(|text| fold(text, ignore_case)).collect()
        };
        let tables = fold_all(&self.tables, ignore_case);
        let exclude_tables = fold_all(&self.exclude_tables, ignore_case);
        let columns = fold_all(&self.columns, true);
        let exclude_columns = fold_all(&self.exclude_columns, true);
        Ok(PatternMatcher {
            tables: TableFilter::parse(&tables, &exclude_tables, None)?,
            columns: ColumnFilter::parse(&columns, &exclude_columns)?,
            ignore_case,
        })
    }
}

impl PatternMatcher {
    /// Returns whether a wildcard pattern selects the table, regardless of exclusions.
    pub(crate) fn includes(&self, database: &str, table: &str) -> bool {
        let mut patterns = self.tables.included.iter();
        patterns.any(|pattern| pattern.matches(&self.fold(database), &self.fold(table)))
    }

    pub(crate) fn excludes(&self, database: &str, table: &str) -> bool {
        !self.tables.excluded.is_empty()
            && self
                .tables
                .excludes(&self.fold(database), &self.fold(table))
    }

    /// Returns whether a wildcard pattern can select tables of the database.
    pub(super) fn includes_database(&self, database: &str) -> bool {
        let patterns = self.tables.included.iter();
        let mut databases = patterns.filter_map(|pattern| pattern.schema.as_ref());
        databases.any(|pattern| pattern.matches(&self.fold(database)))
    }

    /// Returns whether a column that is not part of the key is captured.
    pub(crate) fn includes_column(&self, database: &str, table: &str, column: &str) -> bool {
        if self.columns.is_empty() {
            return true;
        }
        let [database, table, column] = [database, table, column].map(str::to_lowercase);
        self.columns.matches(&database, &table, &column)
    }

    /// Rejects a key of which `exclude_columns` matches a column.
    pub(super) fn check_key(
        &self,
        database: &str,
        table: &str,
        key: &[&str],
    ) -> Result<(), String> {
        let key: Vec<String> = key.iter().map(|name| name.to_lowercase()).collect();
        let [database, table] = [database, table].map(str::to_lowercase);
        let key = key.iter().map(String::as_str);
        self.columns.check_key(&database, &table, key)
    }

    fn fold(&self, name: &str) -> String {
        fold(name, self.ignore_case)
    }
}

fn fold(name: &str, ignore_case: bool) -> String {
    if ignore_case {
        name.to_lowercase()
    } else {
        name.to_owned()
    }
}

/// Replaces backtick quoting with the double quotes that shared patterns use.
pub(crate) fn requote(text: &str) -> String {
    let (mut requoted, mut is_quoted) = (String::new(), false);
    let mut chars = text.trim().chars().peekable();
    while let Some(ch) = chars.next() {
        match ch {
            '`' if is_quoted && chars.next_if_eq(&'`').is_some() => requoted.push('`'),
            '`' => {
                is_quoted = !is_quoted;
                requoted.push('"');
            }
            '"' if is_quoted => requoted.push_str("\"\""),
            ch => requoted.push(ch),
        }
    }
    requoted
}

pub(crate) fn requote_all(texts: &[String]) -> Vec<String> {
    texts.iter().map(|text| requote(text)).collect()
}
