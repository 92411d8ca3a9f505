//! Named connections, and the references of sources and sinks to them.
//!
//! They are stored as internal settings, which every release can replicate, back up and re-encrypt.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{MetadataRegistry, RegistryError, decode};
use crate::{ObjectKey, ObjectKind, ReadConsistency, StoreObject};

const PREFIX: &str = ".connection/";

/// Returns the key under which a connection is stored.
pub fn connection_key(id: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{id}"))
}

/// Returns the key of the connection that a source or sink uses.
pub fn connection_of(connector: &Map<String, Value>) -> Option<ObjectKey> {
    let id = connector.get("connection")?.as_str()?;
    (!id.is_empty()).then(|| connection_key(id))
}

/// Returns the kind and ID by which users know an object.
pub fn object_name(key: &ObjectKey) -> (&'static str, &str) {
    match key.id.strip_prefix(PREFIX) {
        Some(id) if key.kind == ObjectKind::Setting => ("connection", id),
        _ => (key.kind.as_str(), &*key.id),
    }
}

/// Returns all connections from the local replica, ordered by ID.
pub async fn list_connections(
    registry: &MetadataRegistry,
) -> Result<Vec<StoreObject>, RegistryError> {
    registry
        .list_by_prefix(ObjectKind::Setting, PREFIX, ReadConsistency::Local)
        .await
}

/// Returns the sources and sinks that use a connection. Empty for any other object.
pub async fn connection_users(
    registry: &MetadataRegistry,
    key: &ObjectKey,
) -> Result<Vec<ObjectKey>, RegistryError> {
    let mut users = Vec::new();
    if key.kind != ObjectKind::Setting {
        return Ok(users);
    }

    for kind in [ObjectKind::Source, ObjectKind::Sink] {
        let ids = registry
            .matching_ids(kind, |connector| {
                connection_of(connector).as_ref() == Some(key)
            })
            .await?;
        users.extend(ids.into_iter().map(|id| ObjectKey::new(kind, id)));
    }
    Ok(users)
}

/// Adds to a bundle the stored connections that it uses but does not define.
pub async fn attach_connections(
    registry: &MetadataRegistry,
    bundle: &mut Value,
) -> Result<(), RegistryError> {
    let used: BTreeSet<ObjectKey> = [&bundle["sources"], &bundle["sinks"]]
        .into_iter()
        .filter_map(Value::as_array)
        .flatten()
        .filter_map(Value::as_object)
        .filter_map(connection_of)
        .collect();
    let mut connections = bundle["connections"]
        .as_array()
        .cloned()
        .unwrap_or_default();

    for key in used {
        let (_, id) = object_name(&key);
        let is_defined = connections.iter().any(|defined| defined["id"] == id);
        if !is_defined && let Some(object) = registry.object(&key).await? {
            connections.push(decode(&object)?);
        }
    }
    if !connections.is_empty() {
        bundle["connections"] = connections.into();
    }
    Ok(())
}
