//! Writes the changes of tables as Parquet rows from which a query can rebuild each table.

use std::{collections::HashMap, sync::Arc};

use hermod_formats::parquet::{ChangePosition, change_line};
use hermod_sdk::{Message, Operation, RowSchema, SinkRecord, Text, internal::TableNotices};

use super::{config::ObjectSinkSettings, pending::ObjectEntry};

/// The most tables and key prefixes that are remembered (I9).
const ENTRIES_MAX: usize = 10_000;

/// What the sink knows about the changes that it has buffered.
#[derive(Default)]
pub(super) struct TableLog {
    position: ChangePosition,
    /// The latest columns of each table. A truncate has none, and goes into a file with these.
    schemas: HashMap<Text, Arc<RowSchema>>,
    /// The first table that went to each key prefix.
    tables: HashMap<Text, Text>,
}

impl TableLog {
    /// Encodes the record that follows the last one.
    pub(super) fn encode(
        &mut self,
        record: &SinkRecord,
        prefix: &Text,
        settings: &ObjectSinkSettings,
        notices: &mut TableNotices,
    ) -> Result<ObjectEntry, String> {
        let message = &record.message;
        self.position = self.position.next(record.seq, message);

        let mut schema = message.row().map(|row| row.shape().clone());
        if message.operation != Operation::Event || message.table_event().is_some() {
            let table = message.qualified_table();
            self.warn_of_shared_folder(message, &table, prefix, notices);
            schema = self.latest_schema(message, table, schema);
        }

        let policy = settings.on_unsupported_value;
        let line = change_line(message, schema.as_deref(), self.position, policy, notices)?;
        Ok(ObjectEntry::Fields(line, schema))
    }

    fn latest_schema(
        &mut self,
        message: &Message,
        table: Text,
        own: Option<Arc<RowSchema>>,
    ) -> Option<Arc<RowSchema>> {
        if message.table_event().is_some() {
            return self.schemas.get(&table).cloned();
        }

        if self.schemas.len() >= ENTRIES_MAX {
            self.schemas.clear();
        }
        self.schemas.insert(table, own.clone()?);
        own
    }

    fn warn_of_shared_folder(
        &mut self,
        message: &Message,
        table: &Text,
        prefix: &Text,
        notices: &mut TableNotices,
    ) {
        if self.tables.len() >= ENTRIES_MAX {
            self.tables.clear();
        }

        let folder = prefix.slice_ref(&prefix[..prefix.rfind('/').map_or(0, |end| end + 1)]);
        let first = self.tables.entry(folder).or_insert_with(|| table.clone());
        if first != table {
            let warning = format!(
                "the tables `{first}` and `{table}` share a folder, so queries must tell them apart \
                 by `_table`. To separate them, start `key_prefix` with `{{schema}}/{{table}}/`, or \
                 with `{{database}}/{{table}}/` for MySQL and MongoDB"
            );
            notices.warn(message, &warning);
        }
    }
}
