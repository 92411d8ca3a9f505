//! Validates messages against the workflow's schema before they enter the graph.

use hermod_schemas::{Schema, SchemaDefinition};
use hermod_sdk::{Message, Operation, RowMetadata};
use serde::Deserialize;
use serde_json::{Map, Value};

/// Key in the first source step under which the graph stores the workflow's schema.
pub(crate) const SCHEMA: &str = "schema";

/// Metadata key for the schema violation of a message that was accepted anyway.
const SCHEMA_VIOLATION: &str = "schema_misfit";

/// Metadata key for the reason the workflow must stop at a message.
pub(crate) const STOP_REASON: &str = "_hermod_schema_stop";

/// How to handle messages that violate the schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SchemaDriftPolicy {
    /// Dead-letter them and continue with the others.
    #[default]
    DeadLetter,
    /// Stop the workflow at the first one.
    Halt,
    /// Accept them and record the violation in their metadata.
    Accept,
}

impl SchemaDriftPolicy {
    pub(crate) const ALL: [Self; 3] = [Self::DeadLetter, Self::Halt, Self::Accept];

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::DeadLetter => "dead_letter",
            Self::Halt => "halt",
            Self::Accept => "accept",
        }
    }
}

/// A workflow's schema and its policy for violations.
pub(crate) struct SchemaGate {
    schema: Schema,
    /// Name used in error messages.
    name: String,
    drift: SchemaDriftPolicy,
}

/// The schema settings stored in the source step.
#[derive(Deserialize)]
struct StoredSchemaSettings {
    #[serde(flatten)]
    definition: SchemaDefinition,
    #[serde(default)]
    name: Option<String>,
    #[serde(default)]
    version: Option<u64>,
    #[serde(default)]
    drift: SchemaDriftPolicy,
}

/// The result of validating a message.
pub(super) enum SchemaVerdict {
    /// The message enters the graph, possibly with the violation in its metadata.
    Accepted,
    /// The message is rejected for the given reason.
    Rejected(String),
    /// The workflow stops at this message.
    Stop,
}

impl SchemaGate {
    /// Builds the gate from a source step's configuration, if it has a schema.
    pub(super) fn from_config(source: &Map<String, Value>) -> Result<Option<Self>, String> {
        let Some(stored) = source.get(SCHEMA) else {
            return Ok(None);
        };
        let stored =
            StoredSchemaSettings::deserialize(stored).map_err(|error| error.to_string())?;
        let schema =
            Schema::compile(&stored.definition).map_err(|schema_error| schema_error.message)?;
        let name = match (stored.name, stored.version) {
            (Some(name), Some(version)) => format!("schema `{name}`, version {version}"),
            (Some(name), None) => format!("schema `{name}`"),
            (None, _) => "the workflow's schema".to_owned(),
        };
        Ok(Some(Self {
            schema,
            name,
            drift: stored.drift,
        }))
    }

    /// Validates a message against the schema.
    pub(super) fn admit(&self, message: &mut Message) -> SchemaVerdict {
        let Some(violation) = find_violation(&self.schema, message) else {
            return SchemaVerdict::Accepted;
        };
        match self.drift {
            SchemaDriftPolicy::DeadLetter => {
                SchemaVerdict::Rejected(format!("does not match {}: {violation}", self.name))
            }
            SchemaDriftPolicy::Halt => {
                message.metadata.set(
                    STOP_REASON,
                    format!("does not match {}: {violation}", self.name),
                );
                SchemaVerdict::Stop
            }
            SchemaDriftPolicy::Accept => {
                message.metadata.set(SCHEMA_VIOLATION, violation);
                SchemaVerdict::Accepted
            }
        }
    }
}

/// Returns how a message violates a schema, if it does. Deletes and table-level events have no
/// document to validate, and a field that an update leaves out as unchanged is not missing.
pub(super) fn find_violation(schema: &Schema, message: &mut Message) -> Option<String> {
    let has_document = message.operation != Operation::Delete
        && message.table_event().is_none()
        && !message.payload.is_absent();
    let row = message
        .row()
        .filter(|row| !row.unchanged().is_empty())
        .cloned();
    let unchanged: Vec<&str> = row.iter().flat_map(RowMetadata::unchanged_names).collect();
    match message.payload.value() {
        _ if !has_document => None,
        Ok(document) => schema
            .find_partial_violation(document, &unchanged)
            .map(|violation| violation.to_string()),
        Err(_) => Some("the message is not JSON".to_owned()),
    }
}
