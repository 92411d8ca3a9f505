//! Finds the secrets that earlier releases stored unencrypted (I10).

use hermod_model::document::ConnectorRef;
use hermod_storage::{ObjectKey, ObjectKind};
use serde_json::{Map, Value};

use super::{contains_sealed, expand_pairs, is_reference};
use crate::platform::{ConnectorDescriptor, ConnectorDirection, secret_pointers};

/// Expands each `"NAME:VALUE,…"` in a stored source, sink or connection into an object, and returns
/// pointers to the secrets that are not encrypted.
pub fn plain_secrets(
    connectors: &[ConnectorDescriptor],
    key: &ObjectKey,
    document: &mut Map<String, Value>,
) -> Vec<String> {
    let direction = match key.kind {
        ObjectKind::Source => ConnectorDirection::Source,
        _ => ConnectorDirection::Sink,
    };
    let kind = ConnectorRef::from(&*document).kind().to_owned();
    let Some(config) = ConnectorRef::config_mut(document) else {
        return Vec::new();
    };
    expand_pairs(connectors, direction, &kind, config);

    let is_plain = |value: &Value| {
        let is_unset = value.is_null() || value.as_str() == Some("");
        !is_unset && !is_reference(value) && !contains_sealed(value)
    };
    secret_pointers::of_connector(connectors, direction, &kind, config)
        .into_iter()
        .filter(|pointer| config.pointer(pointer).is_some_and(is_plain))
        // The schema takes an encrypted map for one with a secret named `$sealed`.
        .filter(|pointer| !pointer.ends_with("/$sealed"))
        .map(|pointer| format!("/config{pointer}"))
        .collect()
}
