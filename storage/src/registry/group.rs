//! Sink groups, which reference their member sinks by ID.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{MetadataRegistry, RegistryError, connection::usage_marker};
use crate::{ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction};

/// Sink types that have members.
const GROUP_TYPES: [&str; 2] = ["failover", "round_robin"];

/// Configuration keys that hold member IDs.
const MEMBER_KEYS: [&str; 3] = ["primary_id", "fallback_ids", "sink_ids"];

/// Returns the distinct sinks that a sink's document references. Empty for most sinks.
pub fn members_of(sink: &Map<String, Value>) -> BTreeSet<ObjectKey> {
    let kind = sink.get("type").and_then(Value::as_str).unwrap_or_default();
    let config = sink.get("config").filter(|_| GROUP_TYPES.contains(&kind));
    let values = MEMBER_KEYS.iter().filter_map(|name| config?.get(name));
    let ids = values.flat_map(|value| match value {
        Value::Array(ids) => ids.as_slice(),
        single => std::slice::from_ref(single),
    });
    let ids = ids.filter_map(Value::as_str).filter(|id| !id.is_empty());
    ids.map(|id| ObjectKey::new(ObjectKind::Sink, id)).collect()
}

/// Replaces a member's ID in a sink group's document.
pub fn rename_member(sink: &mut Map<String, Value>, from: &str, to: &str) {
    if !members_of(sink).contains(&ObjectKey::new(ObjectKind::Sink, from)) {
        return;
    }
    let mut config = sink.get_mut("config").and_then(Value::as_object_mut);
    for name in MEMBER_KEYS {
        let ids = match config.as_mut().and_then(|config| config.get_mut(name)) {
            Some(Value::Array(ids)) => ids.as_mut_slice(),
            Some(single) => std::slice::from_mut(single),
            None => continue,
        };
        for id in ids.iter_mut().filter(|id| id.as_str() == Some(from)) {
            *id = to.into();
        }
    }
}

/// Returns the IDs of the groups that reference a sink.
pub(super) async fn groups_referencing(
    registry: &MetadataRegistry,
    key: &ObjectKey,
) -> Result<Vec<String>, RegistryError> {
    if key.kind != ObjectKind::Sink {
        return Ok(Vec::new());
    }
    registry
        .matching_ids(ObjectKind::Sink, |sink| members_of(sink).contains(key))
        .await
}

/// Adds preconditions that the member sinks exist, and markers that prevent their concurrent
/// deletion.
pub(super) fn with_members(
    mut transaction: StoreTransaction,
    members: impl IntoIterator<Item = ObjectKey>,
) -> StoreTransaction {
    for key in members {
        transaction = transaction
            .put(usage_marker(&key), ObjectPrecondition::Any, "{}")
            .check(key, ObjectPrecondition::Present);
    }
    transaction
}
