//! Caches how the messages of each source table and row schema map to their target.

use std::collections::HashMap;

use hermod_sdk::{Message, Text};

use super::catalog::ResolvedTableMapping;
use crate::sink::rows::mapping::SqlTableMapping;

/// Cache limit, well above what any target needs. Evicted mappings are looked up again.
const MAPPINGS_MAX: usize = 10_000;

/// The database, schema and name of a source table, its source's label, and the ID of a row schema.
type MappingKey = (Text, Text, Text, Option<Text>, u64);

#[derive(Default)]
pub(super) struct MappingCache(HashMap<MappingKey, ResolvedTableMapping>);

impl MappingCache {
    pub(super) fn get(&self, message: &Message) -> Option<&ResolvedTableMapping> {
        self.0.get(&key(message))
    }

    pub(super) fn insert(&mut self, message: &Message, resolved: ResolvedTableMapping) {
        if self.0.len() >= MAPPINGS_MAX {
            self.0.clear();
        }
        self.0.insert(key(message), resolved);
    }

    pub(super) fn forget_if(&mut self, is_stale: impl Fn(&SqlTableMapping) -> bool) {
        self.0
            .retain(|_, resolved| !matches!(resolved, Ok(Some(mapping)) if is_stale(mapping)));
    }

    pub(super) fn forget_rejections(&mut self) {
        self.0.retain(|_, resolved| resolved.is_ok());
    }

    pub(super) fn forget_source(&mut self, source: &Message) {
        self.0.retain(|(database, schema, table, ..), _| {
            (database, schema, table) != (&source.database, &source.schema, &source.table)
        });
    }
}

fn key(message: &Message) -> MappingKey {
    (
        message.database.clone(),
        message.schema.clone(),
        message.table.clone(),
        message.metadata.source().cloned(),
        message.row().map_or(0, |row| row.shape().id()),
    )
}
