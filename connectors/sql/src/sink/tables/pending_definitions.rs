//! The indexes and defaults that `hermod copy` has accepted for its new tables, but not yet added.
//!
//! They are stored in the offset table before their events are committed, so a crash loses none. The
//! format is specified in `docs/formats/copy.md`.

use std::collections::HashSet;

use hermod_sdk::{
    Column, ConnectorError, ErrorKind, Message, Payload, SinkContext, SinkRecord, TableDefinition,
    TableEvent, Text, internal::TableNotices,
};
use serde::{Deserialize, Serialize};

use super::{catalog::SqlTableCatalog, deadline::WriteDeadline, target::TableManager};
use crate::{
    name::SqlTableName,
    sink::{
        backend::{origins::source_hash, store::SqlSinkConnection, stream_offset::WatchedContext},
        model::config::SqlWriteSettings,
    },
};

/// The prefix `table:` keeps every version from taking the row for a sink's.
const KEY: &str = "table:definitions";

/// Format version, the first byte of the encoding.
const FORMAT_VERSION: u8 = 1;

/// The definition of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingDefinition {
    schema: Option<String>,
    table: String,
    /// The database, schema and name of the source table.
    source: [Text; 3],
    /// The source table's columns.
    columns: Vec<Column>,
    definition: TableDefinition,
}

impl PendingDefinition {
    pub(crate) fn target_name(&self) -> SqlTableName {
        SqlTableName {
            schema: self.schema.clone(),
            table: self.table.clone(),
        }
    }

    /// Returns a message that stands for the source table.
    pub(crate) fn source(&self) -> Message {
        let [database, schema, table] = self.source.clone();
        let mut message = Message::new("table", Payload::absent()).with_table(table);
        message.database = database;
        message.schema = schema;
        message
    }
}

/// Reads the stored definitions.
pub(crate) async fn load(
    store: &mut impl SqlSinkConnection,
    cx: &SinkContext,
) -> Result<Vec<PendingDefinition>, ConnectorError> {
    decode(&store.load_table_state(cx, KEY).await?)
}

/// Replaces the stored definitions.
pub(crate) async fn save(
    store: &mut impl SqlSinkConnection,
    cx: &SinkContext,
    definitions: &[PendingDefinition],
) -> Result<(), ConnectorError> {
    let json = serde_json::to_vec(definitions).expect("definitions have only string keys");
    let bytes = [&[FORMAT_VERSION][..], &json].concat();
    store.save_table_state(cx, KEY, &bytes).await
}

fn decode(bytes: &[u8]) -> Result<Vec<PendingDefinition>, ConnectorError> {
    let definitions = match bytes {
        [] => Some(Vec::new()),
        [FORMAT_VERSION, json @ ..] => serde_json::from_slice(json).ok(),
        _ => None,
    };
    definitions.ok_or_else(|| {
        let message = "the offset table contains a list of indexes that is damaged or was written \
                       by a newer version";
        ConnectorError::new(ErrorKind::Corrupt, message).with_remedy("copy again with `--replace`")
    })
}

/// Applies definitions to their tables, which must not be written to meanwhile. Repeating this changes
/// nothing, even while an earlier attempt is still running.
pub(crate) struct DefinitionApplier<'a> {
    settings: &'a SqlWriteSettings,
    cx: &'a WatchedContext,
    catalog: SqlTableCatalog,
}

impl<'a> DefinitionApplier<'a> {
    pub(crate) fn new(settings: &'a SqlWriteSettings, cx: &'a WatchedContext) -> Self {
        Self {
            settings,
            cx,
            catalog: SqlTableCatalog::default(),
        }
    }

    /// Returns an applier for another connection, which avoids the index names that this one takes.
    pub(crate) fn sibling(&self) -> Self {
        let mut sibling = Self::new(self.settings, self.cx);
        sibling.catalog.index_names = self.catalog.index_names.clone();
        sibling
    }

    pub(crate) async fn apply(
        &mut self,
        store: &mut impl SqlSinkConnection,
        definitions: &[PendingDefinition],
        deadline: &WriteDeadline,
    ) -> Result<(), ConnectorError> {
        // No row is written, and the warnings are logged, so nothing else needs the notices.
        let batch = self.cx.empty_batch();
        let mut tables = TableManager {
            store,
            catalog: &mut self.catalog,
            notices: &mut TableNotices::default(),
            settings: self.settings,
            cx: self.cx,
            batch: &batch,
            deadline,
        };

        let names: Vec<_> = definitions
            .iter()
            .map(PendingDefinition::target_name)
            .collect();
        let described = tables.store.describe_all(&names).await?;
        // The copy notices a table that somebody has dropped.
        let (definitions, existing): (Vec<_>, Vec<_>) = definitions
            .iter()
            .zip(described)
            .filter_map(|(pending, table)| Some((pending, (pending.target_name(), table?))))
            .unzip();

        for (pending, known) in definitions
            .into_iter()
            .zip(tables.load_all(existing).await?)
        {
            let mut known = known?;
            let source = pending.source();
            tables
                .copy_definition(
                    &mut known,
                    &source,
                    &pending.columns,
                    &pending.definition,
                    true,
                )
                .await?;
            tables.catalog.forget(&known.name);
        }
        Ok(())
    }
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Selects the events that end the snapshot of a new table, and that nothing in the batch has to
    /// wait for. Resolving then passes over them. Returns their definitions, each with its event's
    /// sequence number.
    pub(crate) fn defer_events(&mut self, records: &[SinkRecord]) -> Vec<(u64, PendingDefinition)> {
        if self.catalog.created.is_empty() {
            return Vec::new();
        }

        // Any other event may change what a later one means.
        let altered: HashSet<_> = records
            .iter()
            .map(|record| &record.message)
            .filter(|message| {
                message.table_event().is_some() && self.completes_creation(message).is_none()
            })
            .map(source_hash)
            .collect();

        let mut followed = HashSet::new();
        let mut deferred = Vec::new();
        let runs = records.chunk_by(|one, next| one.message.has_same_table(&next.message));
        for SinkRecord { seq, message } in runs.rev().filter_map(<[_]>::last) {
            let source = source_hash(message);
            let is_last = followed.insert(source);
            let Some(name) = self.completes_creation(message).cloned() else {
                continue;
            };
            let Some(TableEvent::SchemaChange {
                shape, definition, ..
            }) = message.table_event()
            else {
                continue;
            };
            if altered.contains(&source) || (definition.is_some() && !is_last) {
                continue;
            }

            self.catalog.deferred_events.insert(*seq);
            let Some(definition) = definition.as_ref().filter(|it| !is_empty(it)) else {
                continue;
            };
            let pending = PendingDefinition {
                schema: name.schema,
                table: name.table,
                source: [&message.database, &message.schema, &message.table].map(Text::clone),
                columns: shape.columns().to_vec(),
                definition: definition.clone(),
            };
            deferred.push((*seq, pending));
        }

        deferred.reverse();
        deferred
    }
}

fn is_empty(definition: &TableDefinition) -> bool {
    definition.indexes.is_empty() && definition.defaults.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_version_1_and_rejects_others() {
        let stored = br#"[{"schema":null,"table":"t","source":["shop","public","t"],
            "columns":[{"name":"a","kind":"text"}],
            "definition":{"indexes":[{"name":"t_a","columns":["a"],"unique":true}]}}]"#;
        let pending = decode(&[&[1][..], &stored[..]].concat()).unwrap();
        assert_eq!(pending[0].target_name().to_string(), "t");
        assert_eq!(pending[0].source().database, "shop");
        assert!(pending[0].definition.indexes[0].unique);

        assert_eq!(decode(&[]).unwrap(), []);
        assert!(decode(b"\x02[]").is_err());
    }
}
