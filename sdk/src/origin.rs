//! Where a row comes from, as stated by its source in the [row schema](RowSchema::with_origin).
//!
//! Steps can change a message's database, schema and metadata, so those say nothing about it.

use serde::{Deserialize, Serialize};

use crate::{Column, Message, RowSchema, TableEvent};

/// The system that a row comes from, and how it was read.
#[derive(Clone, Copy, Debug, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RowOrigin {
    /// The system that stores the row.
    pub system: SourceSystem,
    /// How the row was read.
    pub capture: CaptureMethod,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    old_rows: bool,
}

/// Compares the public fields.
impl PartialEq for RowOrigin {
    fn eq(&self, other: &Self) -> bool {
        (self.system, self.capture) == (other.system, other.capture)
    }
}

impl RowOrigin {
    /// The origin of a typed record in a file or a message.
    pub const RECORD: Self = Self::new(SourceSystem::None, CaptureMethod::Read);

    /// Creates an origin.
    pub const fn new(system: SourceSystem, capture: CaptureMethod) -> Self {
        Self {
            system,
            capture,
            old_rows: false,
        }
    }

    /// States whether every change of a PostgreSQL table has its whole old row.
    #[must_use]
    pub const fn with_old_rows(mut self, old_rows: bool) -> Self {
        self.old_rows = old_rows;
        self
    }

    /// Returns whether changes are known to come without their old rows.
    pub const fn lacks_old_rows(self) -> bool {
        match (self.system, self.capture) {
            (SourceSystem::Postgres, CaptureMethod::Cdc) => !self.old_rows,
            (_, capture) => matches!(capture, CaptureMethod::Read),
        }
    }
}

/// The database that stores a row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SourceSystem {
    /// The row does not come from a database.
    #[default]
    None,
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
    /// MongoDB.
    Mongodb,
    /// Another database server.
    #[serde(other)]
    Other,
}

/// How a row was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CaptureMethod {
    /// By a source that copies whole tables, from a snapshot or from the change log in commit order.
    Cdc,
    /// From the change events of another tool, such as Debezium, which may arrive out of order.
    Relayed,
    /// By a query, or from a file or a message.
    #[serde(other)]
    Read,
}

impl Message {
    /// Returns the origin of a typed row or of a schema change.
    pub fn origin(&self) -> Option<RowOrigin> {
        let schema = self.described_schema()?;
        Some(schema.origin().unwrap_or_else(|| unstated(self, schema)))
    }

    /// Returns whether the message is a row or an event of a table on a database server, or of a
    /// snapshot of a SQLite database.
    pub fn is_from_database_server(&self) -> bool {
        match self.origin() {
            Some(origin) if origin.system == SourceSystem::Sqlite => {
                origin.capture == CaptureMethod::Cdc
            }
            Some(origin) => origin.system != SourceSystem::None,
            // A truncate has no schema, but no other system reports one.
            None => self.table_event().is_some(),
        }
    }

    /// Returns whether the source treats values of a key column as equal if they differ only in case.
    pub fn key_ignores_case(&self, column: &Column) -> bool {
        match self.described_schema() {
            Some(schema) if schema.origin().is_none() && !column.ignores_case => {
                // The fallback, as in `unstated`. Only case-sensitive MySQL keys were marked.
                column.native.ends_with("citext")
                    || (unstated(self, schema).system == SourceSystem::Mysql
                        && self.metadata.get("_hermod_key_case").is_none())
            }
            _ => column.ignores_case,
        }
    }

    fn described_schema(&self) -> Option<&RowSchema> {
        match self.table_event() {
            Some(TableEvent::SchemaChange { shape, .. }) => Some(shape),
            _ => self.row().map(|row| &**row.shape()),
        }
    }
}

/// Infers the origin of a row that states none, because an earlier version buffered it or its
/// connector was written for one. No other code may infer an origin.
fn unstated(message: &Message, schema: &RowSchema) -> RowOrigin {
    let columns = schema.columns();
    let has_document_id = columns.first().is_some_and(|it| it.key && it.name == "_id");
    let has_bson_type = |column: &Column| {
        ["", "objectId", "date", "decimal", "uuid", "double"].contains(&&*column.native)
            || matches!(column.native.split('(').next(), Some("binData" | "bson"))
    };

    let system = if !message.schema.is_empty() {
        SourceSystem::Postgres
    } else if message.database.is_empty() {
        SourceSystem::None
    } else if columns.iter().any(|column| column.dynamic)
        || (has_document_id && columns.iter().all(has_bson_type))
    {
        SourceSystem::Mongodb
    } else {
        SourceSystem::Mysql
    };

    let capture = if message.metadata.get("debezium_source").is_some() {
        CaptureMethod::Relayed
    } else if system != SourceSystem::None && message.event_time_ms.is_some() {
        CaptureMethod::Cdc
    } else {
        CaptureMethod::Read
    };
    RowOrigin::new(system, capture)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ColumnKind, RowMetadata};

    #[test]
    fn only_a_row_without_a_stated_origin_is_judged_by_its_names() {
        let key = Column::new("id", ColumnKind::Text);
        let row = |origin: Option<RowOrigin>| {
            let schema = RowSchema::with_origin(vec![key.clone()], origin);
            let mut message = Message::new("1", "{}").with_row(RowMetadata::new(schema));
            message.database = "shop".into();
            message
        };

        let stated = row(Some(RowOrigin::RECORD));
        assert!(!stated.is_from_database_server());
        assert!(!stated.key_ignores_case(&key));

        let mut buffered = row(None);
        assert_eq!(buffered.origin().unwrap().system, SourceSystem::Mysql);
        assert!(buffered.key_ignores_case(&key));
        buffered.metadata.set("_hermod_key_case", "sensitive");
        assert!(!buffered.key_ignores_case(&key));
    }
}
