//! Request and response types for schemas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{SCHEMA_NAME_PATTERN, StoredMetadata};

/// A registered schema.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SchemaView {
    /// Schema name.
    pub id: String,
    /// Latest version number.
    pub version: u64,
    /// The compatibility mode that new versions must satisfy.
    pub compatibility: String,
    /// The person or team that maintains the schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The version and the times.
    #[serde(flatten)]
    pub metadata: StoredMetadata,
    /// Format of the latest version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// Definition of the latest version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
    /// The schemas that the latest version references. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<Value>,
    /// The Protobuf message of the latest version. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// A version of a schema.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SchemaVersionView {
    /// Version number.
    pub version: u64,
    /// Schema format.
    #[serde(rename = "type")]
    pub kind: String,
    /// Schema definition.
    pub schema: String,
    /// The schemas that this one references.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<SchemaReference>,
    /// The user who registered the version.
    pub author: String,
    /// Registration time.
    pub registered_at: String,
}

/// A schema that another schema references.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct SchemaReference {
    /// The name by which it is referenced: the `$ref` in a JSON Schema, the full name of an Avro
    /// type, or the path of a Protobuf `import`.
    #[schemars(length(min = 1, max = 500))]
    pub name: String,
    /// Schema definition. JSON definitions may be given inline instead of as a string.
    pub schema: Value,
}

/// A request to register a schema version.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct SchemaDraft {
    /// Schema name. If the schema exists, a new version is added to it.
    #[schemars(regex(pattern = SCHEMA_NAME_PATTERN))]
    pub name: String,
    /// Schema format: `json`, `avro` or `protobuf`.
    #[schemars(regex(pattern = "^(json|avro|protobuf)$"))]
    #[serde(rename = "type")]
    pub kind: String,
    /// Schema definition. JSON definitions may be given inline instead of as a string.
    pub schema: Value,
    /// The schemas that this one references.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub references: Vec<SchemaReference>,
    /// The Protobuf message to use. Defaults to the first one in the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The compatibility mode for this and later versions: `backward` (the default), `forward` or
    /// `full`, each optionally with the suffix `_transitive`, or `none`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compatibility: Option<String>,
    /// The person or team that maintains the schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub owner: Option<String>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2000))]
    pub description: Option<String>,
}

/// The properties of a schema that are independent of its versions.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SchemaSettings {
    /// The person or team that maintains the schema.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub owner: Option<String>,
    /// Human-readable description.
    #[serde(default)]
    #[schemars(length(max = 2000))]
    pub description: Option<String>,
    /// The compatibility mode that new versions must satisfy.
    #[serde(default)]
    pub compatibility: Option<String>,
}
