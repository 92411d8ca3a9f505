//! Maps the fields whose type dynamic mapping would guess wrongly from their first value (I12): a
//! whole price as `long`, a double as `float`, a string as `date`.

use std::collections::HashSet;

use hermod_connectors_kit::text::interpolation::TemplateMessageContext;
use hermod_sdk::{Batch, Column, ColumnKind, ConnectorError, Operation, RowSchema, Text};
use serde_json::{Map, Value, json};

use super::{change::DocumentMapper, client::ElasticsearchClient, index_name};

hermod_sdk::view! {
    /// The response to a request for the mappings of an index.
    pub(super) struct IndexDescription<'a> {
        mappings: IndexMappings<'a>,
    }
}

hermod_sdk::view! {
    pub(super) struct IndexMappings<'a> {
        dynamic: &'a Value,
        dynamic_templates: &'a [Value],
        properties: &'a Value,
        meta: Option<&'a Map<String, Value>> = "_meta",
    }
}

/// Maximum number of pairs of index and row schema that are remembered (I9).
const PREPARED_MAX: usize = 10_000;
const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// Adds mappings to an index before the first rows of a schema are written to it.
#[derive(Default)]
pub(super) struct FieldMappings {
    prepared: HashSet<(Text, u64)>,
}

impl FieldMappings {
    pub(super) async fn prepare(
        &mut self,
        client: &ElasticsearchClient,
        mapper: &DocumentMapper,
        batch: &Batch,
    ) -> Result<(), ConnectorError> {
        for message in batch.records.iter().map(|record| &record.message) {
            let Some(row) = message
                .row()
                .filter(|_| message.operation != Operation::Delete)
            else {
                continue;
            };
            // The type of a document's field is only that of one value.
            if row.shape().columns().iter().any(|column| column.dynamic) {
                continue;
            }
            let index = {
                let context = TemplateMessageContext::new(message, mapper.time_field.as_deref());
                index_name::render(&mapper.index, &context)
            };
            // A message without a valid index is rejected when it is written.
            let Ok(index) = index else { continue };
            let key = (index, row.shape().id());
            if self.prepared.contains(&key) {
                continue;
            }
            add_mappings(client, &key.0, row.shape()).await?;
            if self.prepared.len() >= PREPARED_MAX {
                self.prepared.clear();
            }
            self.prepared.insert(key);
        }
        Ok(())
    }
}

/// Maps the unmapped fields. If the cluster refuses, for example for lack of privileges, dynamic
/// mapping applies.
async fn add_mappings(
    client: &ElasticsearchClient,
    index: &str,
    row_schema: &RowSchema,
) -> Result<(), ConnectorError> {
    let columns = row_schema.columns().iter();
    let mut fields: Map<String, Value> = columns
        .filter(|column| !column.name.contains('.') && !column.name.starts_with('_'))
        .filter_map(|column| Some((column.name.to_string(), mapping(column)?)))
        .collect();
    if fields.is_empty() {
        return Ok(());
    }
    let index: String = url::form_urlencoded::byte_serialize(index.as_bytes()).collect();
    let path = format!("{index}/_mapping");
    let mut response = client.get(&path, RESPONSE_BYTES_MAX).await?;
    if response.status.as_u16() == 404 {
        // Without mappings of its own, the index gets those of the matching templates.
        client
            .put_json(&index, "{}".into(), RESPONSE_BYTES_MAX)
            .await?;
        response = client.get(&path, RESPONSE_BYTES_MAX).await?;
    }
    if response.status.is_success() {
        let indexes: Map<String, Value> =
            serde_json::from_slice(&response.body).unwrap_or_default();
        fields.retain(|name, _| {
            let mut mappings = indexes
                .values()
                .map(|index| IndexDescription::from(index).mappings());
            !indexes.is_empty() && mappings.all(|mappings| would_guess(mappings, name))
        });
        if fields.is_empty() {
            return Ok(());
        }
        let body = json!({"properties": fields}).to_string();
        response = client
            .put_json(&path, body.into(), RESPONSE_BYTES_MAX)
            .await?;
    }
    if response.status.is_server_error() || response.status.as_u16() == 429 {
        return response.into_body("mapping fields").map(drop);
    }
    if !response.status.is_success() {
        tracing::warn!(
            index = index.as_str(),
            status = response.status.as_u16(),
            "cannot map the fields of the index, so the cluster infers their types from values"
        );
    }
    Ok(())
}

/// Returns whether an index has neither a mapping for a field nor rules of its own for new fields.
fn would_guess(mappings: IndexMappings<'_>, field: &str) -> bool {
    let dynamic = mappings.dynamic();
    mappings.properties().get(field).is_none()
        && (dynamic.is_null() || *dynamic == "true" || *dynamic == true)
        && mappings.dynamic_templates().is_empty()
}

fn mapping(column: &Column) -> Option<Value> {
    Some(match column.kind {
        // NaN and the infinities stay in the document, but are not indexed.
        ColumnKind::Decimal | ColumnKind::Float => {
            json!({"type": "double", "ignore_malformed": true})
        }
        ColumnKind::Unsigned if column.size.is_none_or(|bits| bits >= 64) => {
            json!({"type": "unsigned_long"})
        }
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => {
            json!({"type": "date", "ignore_malformed": true})
        }
        // What dynamic mapping gives a string that it does not take for a date.
        ColumnKind::Text => {
            json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": 256}}})
        }
        ColumnKind::Bytes => json!({"type": "binary"}),
        _ => return None,
    })
}
