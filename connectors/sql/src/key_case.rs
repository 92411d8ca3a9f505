//! Tells a sink whether a source table can have keys that differ only in case.
//!
//! MySQL ignores case by default, so its source marks the rows of the tables that do not.

use hermod_sdk::{Column, ColumnKind, Message};

const METADATA_KEY: &str = "_hermod_key_case";

/// Marks a row of a MySQL table with a case-sensitive key.
pub fn mark_sensitive(message: &mut Message) {
    message.metadata.set(METADATA_KEY, "sensitive");
}

pub(crate) fn is_sensitive(message: &Message) -> bool {
    // MySQL's tables have no schema.
    !message.schema.is_empty() || message.metadata.get(METADATA_KEY).is_some()
}

/// Returns whether a source column's type has values that differ only in case.
pub(crate) fn has_case(column: &Column) -> bool {
    matches!(
        column.kind,
        ColumnKind::Text | ColumnKind::Bytes | ColumnKind::Json | ColumnKind::Other
    ) && !column.native.ends_with("citext")
}
