//! Finds, encrypts and masks the secrets in connector configurations (I10).
//!
//! A literal secret is encrypted before it is stored and is never returned; it appears as
//! `{"$secret": "set"}`. Sending that placeholder back, or omitting the value, keeps the stored
//! secret. References (`${env:NAME}`, `${file:PATH}`) are not secrets, and are stored and shown
//! unchanged. A stored secret is kept only while its [`SecretDestination`] stays the same.

mod destination;
mod drafted;
mod plain;

use hermod_model::document::ConnectorRef;
use hermod_sdk::internal::OptionSchema;
use hermod_storage::ObjectKey;
use serde_json::{Map, Value, json};

use crate::{
    diagnostic::DocumentDiagnostic,
    platform::{
        ConnectorDescriptor, ConnectorDirection, ConnectorService, PlatformError, PlatformServices,
        SecretService,
    },
};

pub(crate) use destination::SecretDestination;
pub(crate) use drafted::DraftSecrets;
pub use plain::plain_secrets;

/// The single key of an encrypted value.
const SEALED: &str = "$sealed";

/// The single key of the placeholder shown for a secret.
const PLACEHOLDER: &str = "$secret";

fn single_field<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    let fields = value.as_object().filter(|fields| fields.len() == 1)?;
    fields.get(name)
}

/// Returns whether a value is a reference, which is not itself a secret.
fn is_reference(value: &Value) -> bool {
    let text = value.as_str().unwrap_or_default();
    let reference = text
        .strip_prefix("${")
        .and_then(|text| text.strip_suffix('}'));
    reference
        .is_some_and(|reference| reference.starts_with("env:") || reference.starts_with("file:"))
}

/// Returns whether a value contains an encrypted value at any depth.
fn contains_sealed(value: &Value) -> bool {
    match value {
        Value::Object(fields) => {
            fields.contains_key(SEALED) || fields.values().any(contains_sealed)
        }
        Value::Array(items) => items.iter().any(contains_sealed),
        _ => false,
    }
}

/// An error preparing a document's secrets for storage.
#[derive(Debug)]
pub(crate) enum PrepareSecretsError {
    /// The document is invalid.
    Invalid(Vec<DocumentDiagnostic>),
    /// Encryption or decryption failed.
    Platform(PlatformError),
}

impl From<PlatformError> for PrepareSecretsError {
    fn from(error: PlatformError) -> Self {
        Self::Platform(error)
    }
}

/// Removes the secrets that are set to `null`, at any depth.
fn remove_null_secrets(config: &mut Value, secret_pointers: &[String]) {
    for pointer in secret_pointers {
        if config.pointer(pointer).is_some_and(Value::is_null) {
            remove(config, pointer);
        }
    }
}

/// Prepares a document for storage: encrypts literal secrets, and fills in omitted or masked ones
/// from the previous version.
pub(crate) fn prepare(
    platform: &PlatformServices,
    direction: ConnectorDirection,
    owner: &ObjectKey,
    document: &mut Map<String, Value>,
    previous: Option<&Map<String, Value>>,
) -> Result<(), PrepareSecretsError> {
    let descriptors = platform.connectors.connectors();
    let kind = ConnectorRef::from(&*document).kind().to_owned();
    let mut config = document.remove("config").unwrap_or_else(|| json!({}));
    expand_pairs(descriptors, direction, &kind, &mut config);
    let mut errors = Vec::new();
    let mut report = |location: &str, message: &str| errors.push(config_error(location, message));
    // Only the node may create encrypted values. A submitted one could be another secret, moved to
    // a place where it would be revealed.
    if contains_sealed(&config) {
        report(
            "",
            "contains the reserved key `$sealed`, which cannot be used in documents",
        );
        document.insert("config".to_owned(), config);
        return Err(PrepareSecretsError::Invalid(errors));
    }
    // Stored secrets are not carried over to a different connector type.
    let previous = previous.filter(|previous| ConnectorRef::from(*previous).kind() == kind);
    let mut previous_config =
        previous.and_then(|stored| ConnectorRef::from(stored).config_value().cloned());
    if let Some(previous_config) = &mut previous_config {
        expand_pairs(descriptors, direction, &kind, previous_config);
    }
    let previous_config = previous_config.as_ref();
    let secrets_of = |config: &Value| {
        platform
            .connectors
            .secret_pointers(direction, &kind, config)
    };
    if let Some(previous_config) = previous_config {
        carry_over_all(&mut config, previous_config, &secrets_of(previous_config));
    }
    let secret_pointers = secrets_of(&config);
    let submitted = config.clone();
    for pointer in &secret_pointers {
        let Some(value) = config.pointer_mut(pointer) else {
            continue;
        };
        if single_field(value, PLACEHOLDER).is_some() {
            let previous_config = previous_config.filter(|previous_config| {
                is_same_item(&submitted, previous_config, pointer, &secret_pointers)
            });
            match previous_config.and_then(|previous_config| previous_config.pointer(pointer)) {
                Some(stored_secret) => *value = stored_secret.clone(),
                None => report(
                    pointer,
                    "the secret must be provided, because there is no stored value to keep",
                ),
            }
        } else if single_field(value, SEALED).is_none() && !value.is_null() && !is_reference(value)
        {
            let stored = previous_config.and_then(|previous| previous.pointer(pointer));
            *value = encrypt_if_changed(&*platform.secrets, owner, stored, value)?;
        }
    }
    remove_null_secrets(&mut config, &secret_pointers);
    if errors.is_empty() && contains_placeholder(&config) {
        let message = "`{\"$secret\": …}` is used for a value that is not a secret";
        errors.push(config_error("", message));
    }
    document.insert("config".to_owned(), config);
    if errors.is_empty() {
        Ok(())
    } else {
        Err(PrepareSecretsError::Invalid(errors))
    }
}

fn config_error(location: &str, message: &str) -> DocumentDiagnostic {
    DocumentDiagnostic {
        pointer: format!("/config{location}"),
        message: message.to_owned(),
        warning: false,
    }
}

/// Returns what to store for a secret that a user has entered in place of `stored`.
pub(crate) fn store_entered(
    secrets: &dyn SecretService,
    owner: &ObjectKey,
    stored: Option<&Value>,
    entered: &str,
) -> Result<Value, PlatformError> {
    let entered = Value::from(entered);
    if is_reference(&entered) {
        return Ok(entered);
    }
    encrypt_if_changed(secrets, owner, stored, &entered)
}

/// Encrypts a secret, unless it is the stored one: a new ciphertext would look like a change.
fn encrypt_if_changed(
    secrets: &dyn SecretService,
    owner: &ObjectKey,
    stored: Option<&Value>,
    plain: &Value,
) -> Result<Value, PlatformError> {
    if let Some(stored) = stored
        && single_field(stored, SEALED).is_some()
        && secrets.decrypt(owner, stored).ok().as_ref() == Some(plain)
    {
        return Ok(stored.clone());
    }
    secrets.encrypt(owner, plain)
}

/// Fills in the omitted secrets from the previous configuration.
fn carry_over_all(config: &mut Value, previous: &Value, secret_pointers: &[String]) {
    for pointer in secret_pointers {
        if is_same_item(config, previous, pointer, secret_pointers) {
            carry_over(config, previous, pointer);
        }
    }
}

/// Rejects a document into which [`prepare`] copied a stored secret even though its destination has
/// changed.
///
/// `submitted` is the configuration as it appeared in the request.
pub(crate) fn reject_redirected(
    platform: &PlatformServices,
    direction: ConnectorDirection,
    owner: &ObjectKey,
    submitted: &Value,
    prepared: &Map<String, Value>,
    stored: &Map<String, Value>,
) -> Result<(), PrepareSecretsError> {
    let kind = ConnectorRef::from(prepared).kind();
    let (Some(config), Some(stored)) = (
        ConnectorRef::from(prepared).config_value(),
        ConnectorRef::from(stored).config_value(),
    ) else {
        return Ok(());
    };
    let mut submitted = submitted.clone();
    expand_pairs(
        platform.connectors.connectors(),
        direction,
        kind,
        &mut submitted,
    );
    let mut carried_over = platform.connectors.secret_pointers(direction, kind, config);
    carried_over.retain(|pointer| {
        let entered = submitted.pointer(pointer);
        entered.is_none_or(|value| single_field(value, PLACEHOLDER).is_some())
            && !config.pointer(pointer).is_none_or(is_reference)
    });
    if carried_over.is_empty() {
        return Ok(());
    }
    let schema = schema(platform.connectors.connectors(), direction, kind);
    let destination = |config| {
        Ok::<_, PlatformError>(SecretDestination::from_config(
            &decrypt_all(&*platform.secrets, owner, config)?,
            schema,
        ))
    };
    let (new_destination, old_destination) = (destination(config)?, destination(stored)?);
    let errors = carried_over.iter().filter_map(|pointer| {
        let key = new_destination.changed_key(&old_destination, pointer)?;
        Some(DocumentDiagnostic {
            pointer: format!("/config{pointer}"),
            message: format!(
                "`{key}` has changed, and a stored secret is sent only to the destination it \
                 was saved for. Enter it again, or remove it with `null`"
            ),
            warning: false,
        })
    });
    let errors: Vec<_> = errors.collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(PrepareSecretsError::Invalid(errors))
    }
}

pub(super) fn schema<'a>(
    connectors: &'a [ConnectorDescriptor],
    direction: ConnectorDirection,
    kind: &str,
) -> Option<&'a Value> {
    let mut descriptors = connectors.iter();
    let descriptor = descriptors.find(|known| known.direction == direction && known.kind == kind);
    descriptor.map(|connector| &connector.schema)
}

/// Expands `"NAME:VALUE,…"` into the equivalent object, so that its values are recognized as
/// secrets.
pub fn expand_pairs(
    connectors: &[ConnectorDescriptor],
    direction: ConnectorDirection,
    kind: &str,
    config: &mut Value,
) {
    let (Some(schema), Some(fields)) =
        (schema(connectors, direction, kind), config.as_object_mut())
    else {
        return;
    };
    for (name, value) in fields.iter_mut().filter(|(_, value)| value.is_string()) {
        let mut expanded = value.clone();
        hermod_sdk::coerce(
            &mut expanded,
            OptionSchema::from(schema)
                .declared(name)
                .unwrap_or(&Value::Null),
        );
        if expanded.is_object() {
            *value = expanded;
        }
    }
}

/// Returns whether a value still contains a secret placeholder.
fn contains_placeholder(value: &Value) -> bool {
    match value {
        Value::Object(fields) => {
            fields.contains_key(PLACEHOLDER) && !fields.contains_key(SEALED)
                || fields.values().any(contains_placeholder)
        }
        Value::Array(items) => items.iter().any(contains_placeholder),
        _ => false,
    }
}

/// Returns whether a pointer refers to the same item in both configurations. In an array, the item
/// must be otherwise unchanged, so that reordering cannot move a secret to another item.
fn is_same_item(
    config: &Value,
    previous: &Value,
    pointer: &str,
    secret_pointers: &[String],
) -> bool {
    let segments: Vec<_> = pointer.split('/').collect();
    (1..segments.len()).all(|end| {
        let list_pointer = segments[..end].join("/");
        let (Some(Value::Array(items)), Some(Value::Array(previous_items))) = (
            config.pointer(&list_pointer),
            previous.pointer(&list_pointer),
        ) else {
            return true;
        };
        let item_pointer = segments[..=end].join("/");
        let without_secrets = |root: &Value| {
            let mut value = root.pointer(&item_pointer)?.clone();
            let item_secrets = secret_pointers
                .iter()
                .filter_map(|secret| secret.strip_prefix(&item_pointer));
            for secret in item_secrets {
                remove(&mut value, secret);
            }
            Some(value)
        };
        items.len() == previous_items.len() && without_secrets(config) == without_secrets(previous)
    })
}

fn remove(value: &mut Value, pointer: &str) {
    match pointer.rsplit_once('/') {
        None => *value = Value::Null,
        Some((parent, name)) => {
            if let Some(Value::Object(fields)) = value.pointer_mut(parent) {
                fields.remove(&name.replace("~1", "/").replace("~0", "~"));
            }
        }
    }
}

/// Copies an omitted value from the previous configuration, if its parent object still exists.
fn carry_over(config: &mut Value, previous: &Value, pointer: &str) {
    let Some((parent, name)) = pointer.rsplit_once('/') else {
        return;
    };
    let name = name.replace("~1", "/").replace("~0", "~");
    if let (Some(Value::Object(fields)), Some(value)) =
        (config.pointer_mut(parent), previous.pointer(pointer))
    {
        fields.entry(name).or_insert_with(|| value.clone());
    }
}

/// Returns a document for display, with all encrypted values and declared secrets masked (I10).
pub(crate) fn masked(
    connectors: &dyn ConnectorService,
    direction: ConnectorDirection,
    document: &Map<String, Value>,
) -> Map<String, Value> {
    let mut document = document.clone();
    let kind = ConnectorRef::from(&document).kind().to_owned();
    if let Some(config) = ConnectorRef::config_mut(&mut document) {
        expand_pairs(connectors.connectors(), direction, &kind, config);
        for pointer in connectors.secret_pointers(direction, &kind, config) {
            if let Some(value) = config.pointer_mut(&pointer)
                && !value.is_null()
                && !is_reference(value)
            {
                *value = json!({ PLACEHOLDER: "set" });
            }
        }
    }
    for value in document.values_mut() {
        mask_sealed(value);
    }
    document
}

/// Masks all encrypted values in `value`.
pub(crate) fn mask_sealed(value: &mut Value) {
    match value {
        Value::Object(fields) if fields.contains_key(SEALED) => {
            *value = json!({ PLACEHOLDER: "set" });
        }
        Value::Object(fields) => fields.values_mut().for_each(mask_sealed),
        Value::Array(items) => items.iter_mut().for_each(mask_sealed),
        _ => {}
    }
}

/// Decrypts all encrypted values that belong to `owner`, for a connection test or a run on this
/// node.
pub(crate) fn decrypt_all(
    secrets: &dyn SecretService,
    owner: &ObjectKey,
    value: &Value,
) -> Result<Value, PlatformError> {
    Ok(match value {
        Value::Object(fields) if fields.contains_key(SEALED) => secrets.decrypt(owner, value)?,
        Value::Object(fields) => {
            let decrypt = |(name, value): (&String, &Value)| {
                Ok::<_, PlatformError>((name.clone(), decrypt_all(secrets, owner, value)?))
            };
            Value::Object(fields.iter().map(decrypt).collect::<Result<_, _>>()?)
        }
        Value::Array(items) => {
            let decrypt = |item| decrypt_all(secrets, owner, item);
            Value::Array(items.iter().map(decrypt).collect::<Result<_, _>>()?)
        }
        other => other.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_secrets_wherever_schema_declares_them() {
        let schema = json!({
            "properties": {
                "url": {"type": "string"},
                "token": {"anyOf": [{"writeOnly": true}, {"type": "null"}]},
                "headers": {"additionalProperties": {"$ref": "#/$defs/Secret"}},
                "hosts": {"items": {"properties": {"a/b": {"writeOnly": true}}}},
            },
            "$defs": {"Secret": {"type": "string", "writeOnly": true}},
        });
        let document = json!({
            "url": "u", "token": "t", "headers": {"x": "1", "y": "2"}, "hosts": [{"a/b": "s"}, {}],
        });
        assert_eq!(
            crate::secret_pointers(&schema, &document),
            ["/headers/x", "/headers/y", "/hosts/0/a~1b", "/token"]
        );
    }
}
