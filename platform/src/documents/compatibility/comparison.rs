//! Finds the parts of a document that this build's schema describes and an older release's does not.
//!
//! What neither describes is left to regular validation. So a new key, value, type or bound needs
//! no entry here: it is refused until the oldest member's recorded schema has it.

use std::{fmt, sync::LazyLock};

use hermod_engine::internal::document_schema;
use hermod_sdk::internal::StringSyntax;
use regex::Regex;
use serde_json::{Map, Value};

use super::{constraints::Constraints, recorded};
use crate::documents::catalog;

/// The keys that decide which other keys an object has.
const TAGS: [&str; 2] = ["type", "format"];

static CURRENT_SCHEMA: LazyLock<Value> = LazyLock::new(|| document_schema(&catalog::built()));

/// A part of a document that an older release would reject, ignore or misread.
#[derive(Debug)]
pub(super) struct UnsupportedPart {
    pub(super) pointer: String,
    pub(super) feature: UnsupportedFeature,
}

/// What an older release lacks. I10: it quotes only text from the schema, never from the document.
#[derive(Debug)]
pub(super) enum UnsupportedFeature {
    /// A key, or syntax inside a string.
    Named(String),
    /// One of a key's choices.
    Choice { key: String, choice: String },
    /// A type, a size or a spelling of a key's value.
    Value { key: String },
    /// A key that used to be required is absent.
    Omission { key: String },
}

impl fmt::Display for UnsupportedFeature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(name) => write!(f, "`{name}`"),
            Self::Choice { key, choice } => write!(f, "`{key}: {choice}`"),
            Self::Value { key } => write!(f, "this value of `{key}`"),
            Self::Omission { key } => write!(f, "omitting `{key}`"),
        }
    }
}

/// Returns what a member at `level` does not support in a document of the schema's `definition`.
pub(super) fn unsupported_parts(
    level: u32,
    definition: &str,
    document: &Value,
) -> Vec<UnsupportedPart> {
    let location = DocumentLocation {
        pointer: String::new(),
        key: "",
        current: Constraints::of_definition(&CURRENT_SCHEMA, definition, document),
        recorded: Constraints::of_definition(recorded::schema_at(level), definition, document),
        syntax: Vec::new(),
        level,
    };
    location.compare(document)
}

/// A value's location, and what both schemas say about it.
struct DocumentLocation<'a> {
    pointer: String,
    /// The key of the value, or of the list that it is in.
    key: &'a str,
    current: Constraints<'static>,
    recorded: Constraints<'static>,
    /// The syntax of this value and its ancestors that the older release lacks.
    syntax: Vec<StringSyntax>,
    level: u32,
}

impl DocumentLocation<'_> {
    fn compare(mut self, value: &Value) -> Vec<UnsupportedPart> {
        let new_syntax = self
            .current
            .syntax()
            .filter(|syntax| syntax.level > self.level);
        self.syntax.extend(new_syntax);

        if self.lacks_value(value) {
            return vec![self.unsupported(self.name_value(value))];
        }
        match value {
            Value::Object(members) => self.compare_members(members),
            Value::Array(items) => self.compare_items(items),
            Value::String(text) => self.compare_text(text),
            Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
        }
    }

    fn lacks_value(&self, value: &Value) -> bool {
        let is_new = self.recorded.is_restricted()
            && !self.recorded.describes(value)
            && self.current.describes(value);
        let was_excluded = self.recorded.excludes(value) && !self.current.excludes(value);
        !value.is_null() && (is_new || was_excluded)
    }

    fn name_value(&self, value: &Value) -> UnsupportedFeature {
        let key = self.key.to_owned();
        if !self.current.lists(value) {
            return UnsupportedFeature::Value { key };
        }

        let choice = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        UnsupportedFeature::Choice { key, choice }
    }

    fn compare_members(&self, members: &Map<String, Value>) -> Vec<UnsupportedPart> {
        // The other keys of an unknown connector, step or format would only repeat the problem.
        for tag in TAGS {
            if let Some(value) = members.get(tag)
                && let location = self.member(tag, value)
                && location.lacks_value(value)
            {
                return location.compare(value);
            }
        }

        let mut parts = Vec::new();
        for (key, value) in members {
            let location = self.member(key, value);
            // Releases reject an unknown key even if it is null.
            if self.recorded.has_named_keys()
                && location.recorded.is_empty()
                && !location.current.is_empty()
            {
                parts.push(location.unsupported(UnsupportedFeature::Named(key.clone())));
            } else {
                parts.extend(location.compare(value));
            }
        }

        for key in self.recorded.required_keys() {
            let is_optional_now = !self.current.required_keys().any(|required| required == key);
            if is_optional_now && members.get(key).is_none_or(Value::is_null) {
                let feature = UnsupportedFeature::Omission {
                    key: key.to_owned(),
                };
                parts.push(self.member(key, &Value::Null).unsupported(feature));
            }
        }
        parts
    }

    fn compare_items(&self, items: &[Value]) -> Vec<UnsupportedPart> {
        let mut parts = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let pointer = format!("{}/{index}", self.pointer);
            parts.extend(self.item(pointer, item).compare(item));
        }
        parts
    }

    fn compare_text(&self, text: &str) -> Vec<UnsupportedPart> {
        // An object or a list may be written as JSON text, and a list with commas.
        if self.current.has_named_keys() || self.current.has_items() {
            let parts = match serde_json::from_str(text) {
                Ok(Value::Object(members)) => self.compare_members(&members),
                Ok(Value::Array(items)) => self.compare_items(&items),
                _ => {
                    let items: Vec<Value> =
                        text.split(',').map(|item| item.trim().into()).collect();
                    self.compare_items(&items)
                }
            };
            let features = parts.into_iter().map(|part| part.feature);
            return features.map(|feature| self.unsupported(feature)).collect();
        }

        let used = self.syntax.iter().find(|syntax| uses(text, syntax));
        used.map(|syntax| self.unsupported(UnsupportedFeature::Named(syntax.name.to_string())))
            .into_iter()
            .collect()
    }

    fn member<'a>(&self, key: &'a str, value: &Value) -> DocumentLocation<'a> {
        let escaped = key.replace('~', "~0").replace('/', "~1");
        DocumentLocation {
            pointer: format!("{}/{escaped}", self.pointer),
            key,
            current: self.current.of_member(key, value),
            recorded: self.recorded.of_member(key, value),
            syntax: self.syntax.clone(),
            level: self.level,
        }
    }

    fn item(&self, pointer: String, value: &Value) -> Self {
        Self {
            pointer,
            key: self.key,
            current: self.current.of_item(value),
            recorded: self.recorded.of_item(value),
            syntax: self.syntax.clone(),
            level: self.level,
        }
    }

    fn unsupported(&self, feature: UnsupportedFeature) -> UnsupportedPart {
        UnsupportedPart {
            pointer: self.pointer.clone(),
            feature,
        }
    }
}

/// Returns whether a text has some syntax. A pattern that is invalid counts as found.
fn uses(text: &str, syntax: &StringSyntax) -> bool {
    match &syntax.pattern {
        Some(pattern) => Regex::new(pattern)
            .ok()
            .is_none_or(|regex| regex.is_match(text)),
        None => text.contains(&*syntax.name),
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize as _;

    use super::*;

    fn check_syntax(schema: &Value) -> usize {
        let declared = schema["x-syntax"].as_array().map_or(&[][..], Vec::as_slice);
        for syntax in declared {
            let syntax = StringSyntax::deserialize(syntax).unwrap();
            assert!(
                !uses("", &syntax),
                "{syntax:?} is invalid, or matches everything"
            );
        }

        let nested: usize = match schema {
            Value::Array(items) => items.iter().map(check_syntax).sum(),
            Value::Object(members) => members.values().map(check_syntax).sum(),
            _ => 0,
        };
        declared.len() + nested
    }

    #[test]
    fn all_declared_syntax_is_valid() {
        assert!(check_syntax(&CURRENT_SCHEMA) > 0);
    }
}
