//! Sequences and auto-increment counters, whose values appear in no change stream.

use crate::{Message, Text};

/// The state of a sequence or an auto-increment counter at the source.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SourceSequence {
    /// Its schema. Empty for an auto-increment counter.
    pub schema: Text,
    /// Its name. Empty for an auto-increment counter.
    pub name: Text,
    /// The value that it assigns next.
    pub next: i128,
    /// The captured columns that take their default from it.
    pub columns: Vec<SequenceColumn>,
}

impl SourceSequence {
    /// Creates a sequence that no column uses.
    pub fn new(schema: impl Into<Text>, name: impl Into<Text>, next: i128) -> Self {
        Self {
            schema: schema.into(),
            name: name.into(),
            next,
            columns: Vec::new(),
        }
    }
}

/// A column that takes its default from a sequence.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SequenceColumn {
    /// A message without a payload that has the database, schema and table of the column's rows.
    pub table: Message,
    /// The column's name.
    pub column: Text,
}

impl SequenceColumn {
    /// Names a column. The table is named as in the source's messages.
    pub fn new(database: &str, schema: &str, table: &str, column: &str) -> Self {
        let mut message = Message::new("", crate::Payload::absent());
        message.database = database.into();
        message.schema = schema.into();
        message.table = table.into();
        Self {
            table: message,
            column: column.into(),
        }
    }
}
