//! Accessors for the configuration of a Go Hermod step, where any value may be encoded as a string.

use serde_json::{Map, Value};

use super::time;
use crate::plan::text_of;

/// The configuration of a Go Hermod step, connector or workflow.
#[derive(Clone, Copy)]
pub(super) struct LegacyConfig<'a>(pub(super) &'a Map<String, Value>);

impl LegacyConfig<'_> {
    /// Returns the value as a string, or an empty string if it is missing. A number keeps its
    /// original notation.
    pub(super) fn text(self, key: &str) -> String {
        match self.0.get(key) {
            Some(Value::String(text)) => text.trim().to_owned(),
            Some(other @ (Value::Number(_) | Value::Bool(_))) => other.to_string(),
            _ => String::new(),
        }
    }

    /// Returns the value as a string, or `default` if it is missing or empty.
    pub(super) fn text_or(self, key: &str, default: &str) -> String {
        let text = self.text(key);
        if text.is_empty() {
            default.to_owned()
        } else {
            text
        }
    }

    /// Returns a field path without the optional prefixes that Go Hermod accepts.
    pub(super) fn path(self, key: &str) -> String {
        let text = self.text(key);
        let path = text.strip_prefix("$.").unwrap_or(&text);
        path.strip_prefix("source.").unwrap_or(path).to_owned()
    }

    /// Splits a path into its segments.
    pub(super) fn segments(path: &str) -> std::str::Split<'_, char> {
        path.strip_prefix("$.").unwrap_or(path).split('.')
    }

    pub(super) fn number(self, key: &str) -> Option<f64> {
        self.text(key)
            .parse()
            .ok()
            .filter(|number: &f64| number.is_finite())
    }

    /// Returns whether the value is truthy.
    pub(super) fn flag(self, key: &str) -> bool {
        matches!(
            self.text(key).to_ascii_lowercase().as_str(),
            "true" | "1" | "yes" | "on"
        )
    }

    pub(super) fn duration(self, key: &str) -> Option<String> {
        time::duration(&self.text(key))
    }

    /// Returns an array, given either directly or as a JSON string.
    pub(super) fn list(self, key: &str) -> Option<Vec<Value>> {
        match self.json(key)? {
            Value::Array(items) => Some(items),
            _ => None,
        }
    }

    /// Returns the strings of an array or a comma-separated list.
    pub(super) fn texts(self, key: &str) -> Vec<String> {
        if let Some(items) = self.list(key) {
            return items.iter().map(text_of).collect();
        }
        let text = self.text(key);
        let parts = text.split(',').map(str::trim);
        parts
            .filter(|part| !part.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Returns a value, given either directly or as a JSON string.
    pub(super) fn json(self, key: &str) -> Option<Value> {
        match self.0.get(key)? {
            Value::String(text) => hermod_sdk::parse_json(text.as_bytes()).ok(),
            other => Some(other.clone()),
        }
    }
}
