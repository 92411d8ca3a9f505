//! The fields that a condition can test.

use hermod_sdk::{Message, TransformError, get_path};
use serde_json::Value;

use super::comparison::FieldValueRef;
use crate::graph::images;

/// The message fields outside the payload, for error messages.
pub(super) const MESSAGE_FIELDS: &str =
    "`@id`, `@operation`, `@database`, `@schema`, `@table`, `@key`, `@metadata.NAME`";

/// A field of a message: a path into the payload, or an `@`-prefixed field outside it.
pub(super) enum ConditionField {
    Payload(String),
    Id,
    Operation,
    Database,
    Schema,
    Table,
    Key,
    Metadata(String),
}

impl ConditionField {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let Some(builtin) = name.strip_prefix('@') else {
            return Some(Self::Payload(name.to_owned()));
        };
        Some(match builtin {
            "id" => Self::Id,
            "operation" => Self::Operation,
            "database" => Self::Database,
            "schema" => Self::Schema,
            "table" => Self::Table,
            "key" => Self::Key,
            _ => Self::Metadata(
                builtin
                    .strip_prefix("metadata.")
                    .filter(|n| !n.is_empty())?
                    .to_owned(),
            ),
        })
    }

    pub(super) fn reads_payload(&self) -> bool {
        matches!(self, Self::Payload(_))
    }

    /// Returns the field's value. An empty field outside the payload counts as missing. `before`
    /// replaces an absent payload.
    pub(super) fn find<'a>(
        &self,
        message: &'a mut Message,
        before: Option<&'a Value>,
    ) -> Result<Option<FieldValueRef<'a>>, TransformError> {
        let text = match self {
            Self::Payload(path) => {
                let root = match before {
                    Some(before) => before,
                    None => message.payload.value().map_err(images::to_error)?,
                };
                return Ok(get_path(root, path).map(FieldValueRef::from));
            }
            Self::Id => &message.id,
            Self::Operation => message.operation.name(),
            Self::Database => &message.database,
            Self::Schema => &message.schema,
            Self::Table => &message.table,
            // A key that is not UTF-8 matches no string.
            Self::Key => message
                .key
                .as_deref()
                .map_or("", |key| std::str::from_utf8(key).unwrap_or_default()),
            Self::Metadata(name) => message.metadata.get(name).map_or("", |value| value),
        };
        Ok((!text.is_empty()).then_some(FieldValueRef::Text(text)))
    }
}
