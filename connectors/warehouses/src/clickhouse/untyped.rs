//! Finds the types and keys of messages that have no row schema, such as webhook payloads.

use std::{collections::HashMap, sync::Arc};

use hermod_connectors_sql::sink::{INFERRED_COLUMNS_MAX, SchemaInference};
use hermod_sdk::{
    Batch, ConnectorError, Message, Operation, TargetRowId, internal::for_each_field,
};

use super::{
    catalog::Catalog,
    origins::Origin,
    table::{TargetTable, source_schema},
};

/// The tables of some messages, each looked up once.
#[derive(Default)]
struct MessageTables(HashMap<Origin, Option<Arc<TargetTable>>>);

impl MessageTables {
    async fn of(
        &mut self,
        catalog: &Catalog,
        message: &Message,
    ) -> Result<Option<Arc<TargetTable>>, ConnectorError> {
        let origin = Origin::of(message);
        if let Some(table) = self.0.get(&origin) {
            return Ok(table.clone());
        }

        let table = catalog.peek(message).await?;
        self.0.insert(origin, table.clone());
        Ok(table)
    }
}

/// Returns the batch with a row schema for each event whose table is missing, or was created by the
/// sink for events. Returns `None` if there is no such event.
pub(super) async fn with_inferred_schemas(
    catalog: &Catalog,
    batch: &Batch,
) -> Result<Option<Batch>, ConnectorError> {
    if !catalog.config.infers_columns() {
        return Ok(None);
    }

    let mut tables = MessageTables::default();
    let mut inference = SchemaInference::default();
    let mut typed = None;
    for (index, record) in batch.records.iter().enumerate() {
        let message = &record.message;
        if source_schema(message).is_some() || message.operation != Operation::Event {
            continue;
        }

        let follows = tables.of(catalog, message).await?.is_none_or(|table| {
            table.is_own && table.versioning.is_none() && table.columns.len() < INFERRED_COLUMNS_MAX
        });
        if follows {
            let typed = typed.get_or_insert_with(|| batch.clone());
            inference.apply(&mut typed.records[index].message, &[]);
        }
    }
    Ok(typed)
}

/// Returns the row that each message would replace in a `ReplacingMergeTree`.
pub(super) async fn identify_rows(
    catalog: &Catalog,
    messages: &[&Message],
) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
    let mut tables = MessageTables::default();
    let mut rows = Vec::with_capacity(messages.len());
    for message in messages {
        let table = tables.of(catalog, message).await?;
        rows.push(table.and_then(|table| identify(&table, message)));
    }
    Ok(rows)
}

/// Expressions in the sorting key are left out, so different rows may be taken for the same.
fn identify(table: &TargetTable, message: &Message) -> Option<TargetRowId> {
    if table.key.is_empty() || !table.engine.contains("ReplacingMergeTree") {
        return None;
    }

    let payload = message.payload.bytes();
    let mut key = vec![None; table.key.len()];
    for_each_field(&payload, |name, json| {
        for (value, index) in key.iter_mut().zip(&table.key) {
            if table.columns[*index].name.eq_ignore_ascii_case(&name) {
                *value = Some(json.trim_matches('"'));
            }
        }
    })
    .ok()?;
    key.iter()
        .any(Option::is_some)
        .then(|| TargetRowId::new(&table.name, &key))
}
