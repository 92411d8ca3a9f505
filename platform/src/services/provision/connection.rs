//! The sources and sinks of a provisioned workflow: their IDs in the store, and their secrets.

use hermod_api::{internal::expand_pairs, platform::ConnectorDirection, secret_pointers};
use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_storage::{
    ObjectKey, ObjectKind, Revision,
    internal::connection_key,
    registry::{ConnectorReferences, auxiliary_sinks, lookup_sources, rename_member},
};
use serde_json::{Map, Value, json};

use super::{ProvisionError, object};
use crate::{context::PlatformContext, documents::catalog};

/// A source or sink as it should be stored, with secrets not yet encrypted.
pub(super) struct ProvisionedConnection {
    /// The part of the document: `sources/ID` or `sinks/ID`, with the ID used in the document.
    pub(super) part: String,
    /// The definition as written in the document.
    pub(super) declared: Value,
    pub(super) key: ObjectKey,
    pub(super) document: Map<String, Value>,
    direction: ConnectorDirection,
}

/// Reads a bundle's sources and sinks, and rewrites the workflow's references to their IDs in the
/// store.
pub(super) async fn read(
    context: &PlatformContext,
    bundle: &Value,
    workflow: &mut Map<String, Value>,
    previous: Option<&Map<String, Value>>,
) -> Result<Vec<ProvisionedConnection>, ProvisionError> {
    let referenced = previous.map_or_default(ConnectorReferences::of);
    let mut connections: Vec<ProvisionedConnection> = Vec::new();
    let mut renamed = Vec::new();
    for (section, kind, direction) in [
        ("sources", ObjectKind::Source, ConnectorDirection::Source),
        ("sinks", ObjectKind::Sink, ConnectorDirection::Sink),
    ] {
        let definitions = bundle.get(section).and_then(Value::as_array);
        for declared in definitions.into_iter().flatten() {
            let mut document = with_pairs_expanded(direction, declared);
            let id = text(&document, "id").to_owned();
            let scoped_id =
                scoped_id_if_needed(context, kind, direction, workflow, &document, &referenced)
                    .await?;
            document.shift_remove("shared_definition");
            if let Some(scoped_id) = &scoped_id {
                rename(workflow, kind, &id, scoped_id);
                if kind == ObjectKind::Sink {
                    renamed.push((id.clone(), scoped_id.clone()));
                }
                document.insert("id".to_owned(), scoped_id.as_str().into());
            }
            let part = format!("{section}/{id}");
            let key = ObjectKey::new(kind, scoped_id.unwrap_or(id));
            let existing = context.registry().latest(kind, &key.id).await?;
            let existing = existing.as_ref().map(|existing| &existing.document);
            context.complete_new(direction, &mut document, existing);
            connections.push(ProvisionedConnection {
                part,
                declared: declared.clone(),
                key,
                document,
                direction,
            });
        }
    }
    for connection in connections
        .iter_mut()
        .filter(|candidate| candidate.key.kind == ObjectKind::Sink)
    {
        for (from, to) in &renamed {
            rename_member(&mut connection.document, from, to);
        }
    }
    connections.extend(
        BundleRef::from(bundle)
            .connections()
            .values()
            .iter()
            .map(named),
    );
    Ok(connections)
}

/// Reads a named connection. Its ID is never scoped, because workflows share it on purpose.
fn named(declared: &Value) -> ProvisionedConnection {
    let id = ConnectorRef::from(declared).id().unwrap_or_default();
    ProvisionedConnection {
        part: format!("connections/{id}"),
        declared: declared.clone(),
        key: connection_key(id),
        document: with_pairs_expanded(ConnectorDirection::Sink, declared),
        direction: ConnectorDirection::Sink,
    }
}

/// Returns a definition with each `"NAME:VALUE,…"` expanded into an object, so that the values are
/// recognized as secrets (I10).
fn with_pairs_expanded(direction: ConnectorDirection, declared: &Value) -> Map<String, Value> {
    let mut document = object(Some(declared));
    let kind = ConnectorRef::from(&document).kind().to_owned();
    if let Some(config) = ConnectorRef::config_mut(&mut document) {
        expand_pairs(catalog::connectors(), direction, &kind, config);
    }
    document
}

/// Resolves ID collisions. Source and sink IDs are local to a document but global in the store. If
/// another workflow uses the ID for a different source or sink, returns the ID prefixed with this
/// workflow's. From edition 3 on, even an identical one is shared only on request.
async fn scoped_id_if_needed(
    context: &PlatformContext,
    kind: ObjectKind,
    direction: ConnectorDirection,
    workflow: &Map<String, Value>,
    document: &Map<String, Value>,
    referenced: &ConnectorReferences,
) -> Result<Option<String>, ProvisionError> {
    let mut is_owned = Edition::of_workflow(workflow).owns_inline_parts();
    let (workflow, id) = (text(workflow, "id"), text(document, "id"));
    let (key, scoped_id) = (ObjectKey::new(kind, id), format!("{workflow}.{id}"));
    if referenced.names(&ObjectKey::new(kind, scoped_id.as_str())) {
        // Once assigned, the ID never changes, because cursors are keyed by it.
        return Ok(Some(scoped_id));
    }
    let Some((_, existing)) = read_stored(context, &key).await? else {
        return Ok(None);
    };
    let mut others = context.registry().users_of(&key).await?;
    others.retain(|other| other != workflow);
    if others.is_empty() || referenced.names(&key) {
        return Ok(None);
    }

    for other in &others {
        let stored = context.registry().find(ObjectKind::Workflow, other).await?;
        is_owned |= stored.is_some_and(|it| Edition::of_workflow(&it.document).owns_inline_parts());
    }
    let mut document = document.clone();
    is_owned &= document.shift_remove("shared_definition") != Some(true.into());
    context.complete_new(direction, &mut document, existing.as_object());
    Ok((is_owned || existing != Value::Object(document)).then_some(scoped_id))
}

/// Rewrites a workflow's references to a source or sink.
fn rename(workflow: &mut Map<String, Value>, kind: ObjectKind, from: &str, to: &str) {
    let lookups =
        lookup_sources(workflow).filter(|(_, id)| kind == ObjectKind::Source && *id == from);
    let lookups: Vec<usize> = lookups.map(|(index, _)| index).collect();
    for node in WorkflowRef::steps_mut(workflow)
        .iter_mut()
        .filter_map(Value::as_object_mut)
    {
        if text(node, "type") == kind.as_str() && text(node, "ref_id") == from {
            node.insert("ref_id".to_owned(), to.into());
        }
    }
    for index in lookups {
        if let Some(source) = WorkflowRef::steps_mut(workflow)[index].pointer_mut("/config/source")
        {
            *source = to.into();
        }
    }
    let auxiliary =
        auxiliary_sinks(workflow).filter(|(_, id)| kind == ObjectKind::Sink && *id == from);
    let auxiliary: Vec<_> = auxiliary.map(|(keys, _)| keys).collect();
    for keys in auxiliary {
        let (last_key, parent_keys) = keys.split_last().unwrap_or((&"", &[]));
        let mut parent = Some(&mut *workflow);
        for key in parent_keys {
            parent = parent.and_then(|object| object.get_mut(*key)?.as_object_mut());
        }
        if let Some(object) = parent {
            object.insert((*last_key).to_owned(), to.into());
        }
    }
}

/// Returns a stored source or sink, with secrets decrypted.
pub(super) async fn read_stored(
    context: &PlatformContext,
    key: &ObjectKey,
) -> Result<Option<(Revision, Value)>, ProvisionError> {
    let Some(existing) = context.registry().latest(key.kind, &key.id).await? else {
        return Ok(None);
    };
    let decrypted = context.decrypt_document(key, Value::Object(existing.document));
    Ok(Some((
        existing.version,
        decrypted.map_err(ProvisionError::Secret)?,
    )))
}

impl ProvisionedConnection {
    /// Returns the document with its secrets encrypted (I10). References to external secrets are
    /// unchanged.
    pub(super) async fn encrypted(
        &self,
        context: &PlatformContext,
    ) -> Result<Map<String, Value>, ProvisionError> {
        let key = context.key.get().ok_or(ProvisionError::NoKey)?;
        let mut document = self.document.clone();
        let stored = context
            .registry()
            .latest(self.key.kind, &self.key.id)
            .await?;
        let stored = stored.map_or(Value::Null, |stored| stored.document.into());
        let decrypted = context
            .decrypt_document(&self.key, stored.clone())
            .map_err(ProvisionError::Secret)?;

        if let Some(config) = document.get_mut("config") {
            let secrets = self.secrets(config);
            // A new ciphertext for the same secret would look like a change in the version history.
            for pointer in &secrets {
                if let Some(secret) = config.pointer_mut(pointer)
                    && ConnectorRef::from(&decrypted).config().pointer(pointer) == Some(secret)
                    && let Some(sealed) = ConnectorRef::from(&stored).config().pointer(pointer)
                {
                    secret.clone_from(sealed);
                }
            }
            key.encrypt_at(config, secrets, &self.key.to_string())
                .map_err(|error| ProvisionError::Secret(format!("a secret {error}")))?;
        }
        Ok(document)
    }

    /// Redacts a document of this source or sink for the audit log (I10).
    pub(super) fn redacted(&self, document: &Value) -> Value {
        let mut document = document.clone();
        if let Some(config) = document.get_mut("config") {
            for pointer in self.secrets(config) {
                if let Some(secret) = config.pointer_mut(&pointer) {
                    *secret = json!({"$secret": "set"});
                }
            }
        }
        document
    }

    /// Returns JSON pointers to the secrets in a configuration.
    fn secrets(&self, config: &Value) -> Vec<String> {
        let schema = catalog::schema(self.direction, text(&self.document, "type"));
        let pointers = schema.map_or_else(Vec::new, |schema| secret_pointers(schema, config));
        let is_secret = |pointer: &String| match config.pointer(pointer) {
            None | Some(Value::Null) => false,
            Some(Value::String(text)) => !text.is_empty() && !is_reference(text),
            Some(_) => true,
        };
        pointers.into_iter().filter(is_secret).collect()
    }
}

fn is_reference(text: &str) -> bool {
    (text.starts_with("${env:") || text.starts_with("${file:")) && text.ends_with('}')
}

fn text<'a>(document: &'a Map<String, Value>, name: &str) -> &'a str {
    document
        .get(name)
        .and_then(Value::as_str)
        .unwrap_or_default()
}
