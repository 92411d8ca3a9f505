//! Reports message fields that match no column of their table.

use std::{
    collections::{BTreeMap, HashSet},
    hash::BuildHasher as _,
};

use serde_json::value::RawValue;

use crate::sink::model::table::{ColumnWritability, SqlTargetTable};

/// I9: maximum number of fields that one sink warns about.
const WARNED_FIELDS_MAX: usize = 1000;
/// Maximum number of names in one list.
const LISTED_NAMES_MAX: usize = 10;
/// Maximum number of characters shown of one name.
const NAME_CHARS_MAX: usize = 64;

/// Warns once about each field that the sink does not write.
#[derive(Debug, Default)]
pub(crate) struct DroppedFieldLog {
    /// Hashes of the table and field names, since the sender chooses a field name's length.
    warned: HashSet<u64>,
    /// The warnings that are yet to be logged, each with its hash.
    pending: Vec<(u64, String)>,
}

impl DroppedFieldLog {
    /// Notes a field for which a table has no column.
    pub(crate) fn warn_once(&mut self, table: &SqlTargetTable, field: &str) {
        self.note(table, field, "the table has no column for it. Add the column, or set `on_new_column` to `refuse` or `ignore`");
    }

    /// Notes a field that none of the configured columns selects.
    pub(crate) fn warn_unselected(&mut self, table: &SqlTargetTable, field: &str) {
        self.note(
            table,
            field,
            "`columns` has no column for it. Add one, or set `on_new_column: ignore`",
        );
    }

    fn note(&mut self, table: &SqlTargetTable, field: &str, cause: &str) {
        if self.insert(&table.sql, field) {
            let warning = format!(
                "field {} is not written to table `{}`, because {cause}",
                list([field]),
                table.name
            );
            self.pending.push((self.hash(&table.sql, field), warning));
        }
    }

    /// Logs the noted fields, once the descriptions of their tables are known to be current.
    pub(crate) fn report(&mut self) {
        let has_reached_limit = !self.pending.is_empty() && self.warned.len() == WARNED_FIELDS_MAX;
        for (_, warning) in self.pending.drain(..) {
            tracing::warn!("{warning}");
        }
        if has_reached_limit {
            tracing::warn!("{WARNED_FIELDS_MAX} fields have no column; no more will be reported");
        }
    }

    /// Forgets the noted fields, whose columns may just have been added.
    pub(crate) fn retract(&mut self) {
        for (hash, _) in self.pending.drain(..) {
            self.warned.remove(&hash);
        }
    }

    /// Warns once about a field whose column another field of the message has filled.
    pub(crate) fn warn_duplicate(&mut self, table: &SqlTargetTable, field: &str) {
        if self.insert(&table.sql, field) {
            tracing::warn!(
                "field {} is not written to table `{}`, because its name differs only in case from \
                 that of another field; rename one of them in a step",
                list([field]),
                table.name
            );
        }
    }

    fn hash(&self, table: &str, field: &str) -> u64 {
        self.warned.hasher().hash_one((table, field))
    }

    /// Returns whether the field is new and within the limit.
    fn insert(&mut self, table: &str, field: &str) -> bool {
        let hash = self.hash(table, field);
        self.warned.len() < WARNED_FIELDS_MAX && self.warned.insert(hash)
    }
}

/// Returns the reason for rejecting a JSON object that has no value for any column.
pub(crate) fn no_match_reason(table: &SqlTargetTable, body: &[u8]) -> String {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_slice(body).unwrap_or_default();
    if fields.is_empty() {
        return format!(
            "the message has no fields to write to `{}`. Filter out such messages in a step",
            table.name
        );
    }
    let columns = table.columns.iter();
    let columns = columns.filter(|column| column.writability != ColumnWritability::Never);
    format!(
        "no field of the message ({}) matches a column of `{}` ({}). Rename the fields or filter \
         out such messages in a step",
        list(fields.keys().map(String::as_str)),
        table.name,
        list(columns.map(|column| &*column.spec.name))
    )
}

/// Returns the reason for rejecting a message under `on_new_column: refuse`.
pub(crate) fn refusal_reason<'a>(
    table: &SqlTargetTable,
    fields: impl Iterator<Item = &'a str>,
) -> String {
    format!(
        "table `{}` has no column for {}, and `on_new_column` is `refuse`. Add the columns, \
         or rename the fields in a step, then replay the message",
        table.name,
        list(fields)
    )
}

/// Formats names as a list of bounded length, on one line.
fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let mut names = names.into_iter();
    let quote = |name: &str| {
        let shown: String = name.chars().take(NAME_CHARS_MAX).collect();
        format!("`{}`", shown.escape_debug())
    };
    let mut listed: Vec<_> = names.by_ref().take(LISTED_NAMES_MAX).map(quote).collect();
    if names.next().is_some() {
        listed.push("…".to_owned());
    }
    listed.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i9_each_field_is_reported_once_up_to_a_limit() {
        let mut log = DroppedFieldLog::default();
        assert!(log.insert("t", "a") && log.insert("u", "a") && !log.insert("t", "a"));
        let reported = (0..5000).filter(|number| log.insert("t", &number.to_string()));
        assert_eq!(reported.count(), WARNED_FIELDS_MAX - 2);
    }
}
