//! Reads the fields of a message, which need not have been parsed.

use std::borrow::Cow;

use hermod_language::internal::ShallowObject;
use hermod_sdk::{get_path, parse_json};
use serde_json::Value;

#[derive(Clone, Copy)]
pub(super) enum MessageFields<'a> {
    /// Only for paths that are [field names](is_field_name).
    Split(&'a ShallowObject<'a>),
    Parsed(&'a Value),
}

impl<'a> MessageFields<'a> {
    pub(super) fn value(self, path: &str) -> Option<Cow<'a, Value>> {
        match self {
            Self::Split(object) => object.get(path).map(parse_field).map(Cow::Owned),
            Self::Parsed(root) => get_path(root, path).map(Cow::Borrowed),
        }
    }

    /// Returns the JSON of a field that is a number.
    pub(super) fn number(self, path: &str) -> Option<&'a str> {
        match self {
            Self::Split(object) => object
                .get(path)
                .filter(|json| matches!(json.as_bytes(), [b'-' | b'0'..=b'9', ..])),
            Self::Parsed(root) => Some(get_path(root, path)?.as_number()?.as_str()),
        }
    }

    /// Appends the JSON of a field, or `null` if it is missing.
    pub(super) fn write_json(self, path: &str, out: &mut Vec<u8>) {
        match self {
            Self::Split(object) => out.extend(object.get(path).unwrap_or("null").as_bytes()),
            Self::Parsed(root) => serde_json::to_writer(out, &get_path(root, path))
                .expect("JSON values can be written to memory"),
        }
    }
}

/// Returns whether a path can only mean a top-level field.
pub(super) fn is_field_name(path: &str) -> bool {
    !path.is_empty() && path.chars().all(|c| c.is_alphanumeric() || c == '_')
}

fn parse_field(json: &str) -> Value {
    let value = if json.starts_with(|c: char| c.is_ascii_digit()) {
        // This takes a third of the time.
        json.parse().map(Value::Number)
    } else {
        parse_json(json.as_bytes())
    };
    value.expect("the fields of a split object are valid JSON")
}
