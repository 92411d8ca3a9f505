//! A target table whose columns the sink's configuration lists.

use std::sync::Arc;

use hermod_sdk::OutputFormat;

use super::table::SqlTargetTable;

/// The only table of a sink, with the source of each value. Messages never alter or truncate it.
#[derive(Debug)]
pub struct ConfiguredTable {
    /// The table, reduced to the columns that are written, and with the configured key.
    pub table: Arc<SqlTargetTable>,
    /// The source of each of those columns.
    pub sources: Vec<ColumnSource>,
    /// Whether a missing field leaves its column unchanged, instead of writing NULL.
    pub keeps_missing: bool,
    /// Whether the columns are `id` and `data`, and messages replace and delete rows by ID.
    pub replaces_documents: bool,
}

/// The part of a message that fills a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnSource {
    /// The message ID.
    Id,
    /// The ordering key.
    Key,
    /// The name of the operation.
    Operation,
    /// The message's source table.
    Table,
    /// The payload, or the whole message as a JSON object.
    Body(OutputFormat),
    /// A field of the JSON payload, by its dotted path.
    Path(String),
}

impl ColumnSource {
    /// Parses a column's `source_field`.
    pub fn parse(field: &str) -> Self {
        match field {
            "$id" => Self::Id,
            "$key" => Self::Key,
            "$operation" => Self::Operation,
            "$table" => Self::Table,
            "$payload" => Self::Body(OutputFormat::Payload),
            path => Self::Path(path.to_owned()),
        }
    }
}
