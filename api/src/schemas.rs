//! Schema registration: parses a new version, checks its compatibility and stores it.

use std::sync::Arc;

use hermod_model::document::SchemaRef;
use hermod_schemas::{CompatibilityLevel, InvalidSchemaError, Schema, SchemaDefinition};
use hermod_storage::{
    ObjectKind, ObjectPrecondition, ReadConsistency, Revision,
    registry::{self, AuditAction, MetadataRegistry, RegistryEntity},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Maximum number of attempts when concurrent registrations conflict.
const MAX_ATTEMPTS: usize = 8;

/// The properties of a schema that are independent of its versions.
const SETTINGS: [&str; 3] = ["owner", "description", "compatibility"];

/// A schema version to register.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NewSchema {
    /// Schema name.
    pub name: String,
    /// Schema definition.
    pub definition: SchemaDefinition,
    /// The schema's `owner`, `description` and `compatibility`. Omitted keys keep their current
    /// values.
    pub settings: Map<String, Value>,
}

impl NewSchema {
    /// Parses the `name`, definition and settings from a request or bundle.
    ///
    /// # Errors
    /// Fails if the definition is incomplete.
    pub fn read(document: &Map<String, Value>) -> Result<Self, InvalidSchemaError> {
        let mut document = document.clone();
        // JSON definitions may be given inline instead of as a string.
        let stringify = |schema: &mut Value| {
            if schema.is_object() || schema.is_array() || schema.is_boolean() {
                *schema = schema.to_string().into();
            }
        };
        document.get_mut("schema").into_iter().for_each(stringify);
        let references = document.get_mut("references").and_then(Value::as_array_mut);
        let references = references.into_iter().flatten();
        references
            .filter_map(|reference| reference.get_mut("schema"))
            .for_each(stringify);
        let definition = SchemaDefinition::deserialize(Value::Object(document.clone()));
        let name = SchemaRef::from(&document).name().to_owned();
        document.retain(|key, value| SETTINGS.contains(&key.as_str()) && !value.is_null());
        Ok(Self {
            name,
            definition: definition.map_err(|error| InvalidSchemaError::new(error.to_string()))?,
            settings: document,
        })
    }
}

/// The result of registering a schema version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SchemaRegistration {
    /// Version number.
    pub version: u64,
    /// Revision of the schema's object in the store.
    pub revision: Revision,
    /// Whether the definition was identical to the latest version, so that no new version was
    /// created.
    pub was_there: bool,
}

/// An error registering a schema version.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SchemaError {
    /// The definition is not a valid schema.
    #[error(transparent)]
    Flaw(#[from] InvalidSchemaError),
    /// The version violates the schema's compatibility mode.
    #[error("is not {mode} compatible: {}", lines.join("; "))]
    Incompatible {
        /// The compatibility mode.
        mode: CompatibilityLevel,
        /// The incompatibilities, each naming the earlier version.
        lines: Vec<String>,
    },
    /// The registry rejected the operation.
    #[error(transparent)]
    Registry(#[from] registry::RegistryError),
}

/// Registers a version, unless it is identical to the latest one.
///
/// # Errors
/// Fails if the version is invalid or incompatible; see [`SchemaError`].
pub async fn register_schema(
    registry: &MetadataRegistry,
    new_schema: &NewSchema,
    audit: &AuditAction,
) -> Result<SchemaRegistration, SchemaError> {
    for _ in 0..MAX_ATTEMPTS {
        let existing = registry
            .latest(ObjectKind::Schema, &new_schema.name)
            .await?;
        let (settings, is_latest) = check(registry, existing.as_ref(), new_schema).await?;
        let is_same = existing.as_ref().is_some_and(|existing| {
            let is_unchanged = |key: &&str| existing.document.get(*key) == settings.get(*key);
            is_latest && SETTINGS.iter().all(is_unchanged)
        });
        if let Some(existing) = existing.as_ref().filter(|_| is_same) {
            return Ok(SchemaRegistration {
                version: latest_version(existing),
                revision: existing.version,
                was_there: true,
            });
        }
        let version = match json!(new_schema.definition) {
            Value::Object(version) if !is_latest => Some(version),
            _ => None,
        };
        let precondition = existing
            .as_ref()
            .map_or(ObjectPrecondition::Absent, |entity| {
                ObjectPrecondition::Version(entity.version)
            });
        let version_number =
            existing.as_ref().map_or(0, latest_version) + u64::from(version.is_some());
        let saved = registry.save_schema(&new_schema.name, settings, version, precondition, audit);
        match saved.await {
            // A concurrent registration won. Retry, comparing with that version too.
            Err(registry::RegistryError::Conflict { .. }) => {}
            saved => {
                return Ok(SchemaRegistration {
                    version: version_number,
                    revision: saved?,
                    was_there: is_latest,
                });
            }
        }
    }
    let key = hermod_storage::ObjectKey::new(ObjectKind::Schema, &*new_schema.name);
    Err(registry::RegistryError::Contended(key).into())
}

/// Checks whether a version could be registered, without writing anything.
///
/// # Errors
/// Same as [`register_schema`].
pub async fn check_schema(
    registry: &MetadataRegistry,
    new_schema: &NewSchema,
) -> Result<(), SchemaError> {
    let existing = registry
        .latest(ObjectKind::Schema, &new_schema.name)
        .await?;
    check(registry, existing.as_ref(), new_schema)
        .await
        .map(drop)
}

/// Returns the settings that the schema would have, and whether the definition is identical to the
/// latest version.
async fn check(
    registry: &MetadataRegistry,
    existing: Option<&RegistryEntity>,
    new_schema: &NewSchema,
) -> Result<(Map<String, Value>, bool), SchemaError> {
    let mut settings = existing.map_or_else(Map::new, |existing| existing.document.clone());
    settings.extend(new_schema.settings.clone());
    let mode = settings.entry("compatibility");
    let mode = mode.or_insert_with(|| json!(CompatibilityLevel::default()));
    let mode = CompatibilityLevel::deserialize(&*mode);
    let mode =
        mode.map_err(|error| InvalidSchemaError::new(format!("`compatibility`: {error}")))?;
    let mut versions = Vec::new();
    if existing.is_some() {
        let stored = registry
            .schema_versions(&new_schema.name, ReadConsistency::Latest)
            .await?;
        for version in stored {
            let number = SchemaRef::from(&version.document).version();
            let definition = SchemaDefinition::deserialize(Value::Object(version.document));
            let definition = definition.map_err(|_| registry::RegistryError::Invalid {
                reason: format!("a version of schema `{}` cannot be read", new_schema.name).into(),
            })?;
            versions.push((number.unwrap_or_default(), definition));
        }
    }
    let is_latest = versions
        .last()
        .is_some_and(|(_, latest)| *latest == new_schema.definition);
    let new_schema = Arc::new(new_schema.definition.clone());
    // Compiling large schemas is slow, so keep it off the async runtime.
    let comparison = tokio::task::spawn_blocking(move || compare(&new_schema, mode, &versions));
    let comparison = comparison
        .await
        .map_err(|_| InvalidSchemaError::new("the schema cannot be parsed"))?;
    let incompatibilities = comparison?;
    if incompatibilities.is_empty() || is_latest {
        Ok((settings, is_latest))
    } else {
        Err(SchemaError::Incompatible {
            mode,
            lines: incompatibilities,
        })
    }
}

/// Lists the incompatibilities between a new version and the existing ones.
fn compare(
    new_schema: &SchemaDefinition,
    mode: CompatibilityLevel,
    versions: &[(u64, SchemaDefinition)],
) -> Result<Vec<String>, InvalidSchemaError> {
    let new_schema = Schema::compile(new_schema)?;
    let skipped = versions.len().saturating_sub(mode.versions());
    let compared = &versions[skipped..];
    let earlier = compared
        .iter()
        .map(|(_, definition)| Schema::compile(definition));
    let earlier = earlier.collect::<Result<Vec<_>, _>>()?;
    let incompatibilities = mode.check(&new_schema, &earlier);
    let lines = incompatibilities.iter().map(|incompatibility| {
        let (version, _) = &compared[incompatibility.earlier];
        let (reader, writer) = if incompatibility.is_backward {
            (
                "the new version cannot read".to_owned(),
                format!("version {version}"),
            )
        } else {
            (
                format!("version {version} cannot read"),
                "the new version".to_owned(),
            )
        };
        format!(
            "{reader} all data written with {writer}: {}",
            incompatibility.change
        )
    });
    Ok(lines.collect())
}

fn latest_version(schema: &RegistryEntity) -> u64 {
    SchemaRef::from(&schema.document)
        .version()
        .unwrap_or_default()
}

/// Registers the schemas in a bundle, and updates its workflow to reference the local version
/// numbers.
///
/// # Errors
/// Same as [`register_schema`]. Schemas registered before the failure remain registered.
pub async fn import_schemas(
    registry: &MetadataRegistry,
    workflow: &mut Map<String, Value>,
    schemas: &[Value],
    audit: &AuditAction,
) -> Result<(), SchemaError> {
    for schema in schemas.iter().filter_map(Value::as_object) {
        let new_schema = NewSchema::read(schema)?;
        let registration = register_schema(registry, &new_schema, audit).await?;
        let reference = registry::referenced_schema(workflow);
        let bundle_version = SchemaRef::from(schema).version();
        if reference.is_some_and(|(name, version)| {
            name == new_schema.name && version.is_some() && version == bundle_version
        }) {
            let reference = format!("registry:{}@{}", new_schema.name, registration.version);
            workflow.insert("schema".to_owned(), reference.into());
        }
    }
    Ok(())
}
