//! Reads the fields of one object in a definition and tracks which ones were read.

use std::{collections::BTreeSet, ops::RangeInclusive};

use hermod_sdk::coerce;
use serde_json::{Map, Value, json};

use super::{ValidationReport, unknown_keys::describe};

/// Maximum length of a step or edge ID, in bytes. IDs appear in metrics and dead letters.
const LABEL_BYTES_MAX: usize = 256;

/// Maximum number of array entries (I9): above every other limit on array sizes, but small enough
/// to report an error for each entry.
const LIST_MAX: usize = 10_000;

/// One JSON object in a definition.
pub(crate) struct DocumentSection<'a> {
    map: &'a Map<String, Value>,
    pointer: String,
    read_keys: BTreeSet<&'a str>,
}

impl<'a> DocumentSection<'a> {
    /// Starts reading the object at `pointer`, or reports that the value is not an object.
    pub(crate) fn new(
        value: &'a Value,
        pointer: &str,
        report: &mut ValidationReport,
    ) -> Option<Self> {
        let map = value.as_object();
        if map.is_none() {
            report.error(pointer, "must be an object");
        }
        Some(Self::from_map(map?, pointer))
    }

    /// Starts reading the object at `pointer`.
    pub(crate) fn from_map(map: &'a Map<String, Value>, pointer: &str) -> Self {
        Self {
            map,
            pointer: pointer.to_owned(),
            read_keys: BTreeSet::new(),
        }
    }

    /// Returns the pointer to the object itself.
    pub(crate) fn pointer(&self) -> &str {
        &self.pointer
    }

    /// Returns the pointer to a key.
    pub(crate) fn pointer_to(&self, key: &str) -> String {
        format!("{}/{}", self.pointer, escape(key))
    }

    /// Returns the value of a key, including `null`.
    pub(crate) fn raw_value(&mut self, key: &'static str) -> Option<&'a Value> {
        self.read_keys.insert(key);
        self.map.get(key)
    }

    /// Returns the value of a key, treating `null` as absent.
    pub(crate) fn value(&mut self, key: &'static str) -> Option<&'a Value> {
        self.raw_value(key).filter(|value| !value.is_null())
    }

    /// Consumes all unread keys except the given ones.
    pub(crate) fn rest(&mut self, except: &[&str]) -> Map<String, Value> {
        let pairs = self.map.iter();
        let rest = pairs.filter(|(key, _)| {
            !self.read_keys.contains(key.as_str()) && !except.contains(&key.as_str())
        });
        let rest: Vec<_> = rest.collect();
        self.read_keys
            .extend(rest.iter().map(|(key, _)| key.as_str()));
        rest.into_iter()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    /// Returns every key with the given prefix, in definition order.
    pub(crate) fn starting_with(&mut self, prefix: &str) -> Vec<(&'a str, &'a Value)> {
        let pairs = self.map.iter().map(|(key, value)| (key.as_str(), value));
        let matching: Vec<_> = pairs.filter(|(key, _)| key.starts_with(prefix)).collect();
        self.read_keys.extend(matching.iter().map(|(key, _)| *key));
        matching
    }

    /// Reads a string, treating an empty one as absent.
    pub(crate) fn text(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<&'a str> {
        let value = self.value(key)?;
        let text = value.as_str();
        if text.is_none() {
            report.error(self.pointer_to(key), "must be a string");
        }
        text.filter(|text| !text.is_empty())
    }

    /// Reads a required string.
    pub(crate) fn required(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<&'a str> {
        let problem_count = report.problems.len();
        let text = self.text(key, report);
        if text.is_none() && report.problems.len() == problem_count {
            report.error(self.pointer.clone(), format!("`{key}` is missing"));
        }
        text
    }

    /// Reads an integer. A numeric string is also accepted.
    pub(crate) fn number(
        &mut self,
        key: &'static str,
        range: RangeInclusive<u64>,
        report: &mut ValidationReport,
    ) -> Option<u64> {
        let schema = json!({"type": "integer"});
        self.coerced(key, &schema, range, "an integer", "", report)
    }

    /// Reads a duration in milliseconds. Strings such as `250ms` or `1m30s` are also accepted.
    pub(crate) fn duration_ms(
        &mut self,
        key: &'static str,
        range: RangeInclusive<u64>,
        report: &mut ValidationReport,
    ) -> Option<u64> {
        let schema = json!({"type": "integer", "x-unit": "ms"});
        let expected = "a duration such as `250ms`, `10s` or `1m30s`, or a number of milliseconds";
        self.coerced(key, &schema, range, expected, "ms", report)
    }

    fn coerced(
        &mut self,
        key: &'static str,
        schema: &Value,
        range: RangeInclusive<u64>,
        expected: &str,
        unit: &str,
        report: &mut ValidationReport,
    ) -> Option<u64> {
        let mut value = self.value(key)?.clone();
        coerce(&mut value, schema);
        let number = value.as_u64();
        match number {
            None => report.error(self.pointer_to(key), format!("must be {expected}")),
            Some(number) if !range.contains(&number) => {
                let (min, max) = range.clone().into_inner();
                let message = format!("must be between {min}{unit} and {max}{unit}");
                report.error(self.pointer_to(key), message);
            }
            Some(_) => {}
        }
        number.filter(|number| range.contains(number))
    }

    /// Reads a boolean. A string is also accepted.
    pub(crate) fn flag(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<bool> {
        let mut value = self.value(key)?.clone();
        coerce(&mut value, &json!({"type": "boolean"}));
        if !value.is_boolean() {
            report.error(self.pointer_to(key), "must be `true` or `false`");
        }
        value.as_bool()
    }

    /// Reads one of a fixed set of values, ignoring case.
    pub(crate) fn one_of<T: Copy>(
        &mut self,
        key: &'static str,
        options: &[(&str, T)],
        report: &mut ValidationReport,
    ) -> Option<T> {
        let text = self.text(key, report)?;
        let names: Vec<&str> = options.iter().map(|(name, _)| *name).collect();
        let mut coerced = Value::from(text);
        coerce(&mut coerced, &json!({"enum": names}));
        let found = options.iter().find(|(name, _)| coerced == *name);
        if found.is_none() {
            let message = format!("`{text}` is not one of `{}`", names.join("`, `"));
            report.error(self.pointer_to(key), message);
        }
        found.map(|(_, value)| *value)
    }

    /// Reads a nested object.
    pub(crate) fn section(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<DocumentSection<'a>> {
        let value = self.value(key)?;
        DocumentSection::new(value, &self.pointer_to(key), report)
    }

    /// Returns a nested object as is, or an empty one if the key is absent.
    pub(crate) fn map(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<Map<String, Value>> {
        match self.value(key) {
            None => Some(Map::new()),
            Some(Value::Object(map)) => Some(map.clone()),
            Some(_) => {
                report.error(self.pointer_to(key), "must be an object");
                None
            }
        }
    }

    /// Reads a required array of objects. An element is `None` if it cannot be parsed.
    pub(crate) fn list<T>(
        &mut self,
        key: &'static str,
        read: fn(&mut DocumentSection<'_>, &mut ValidationReport) -> Option<T>,
        report: &mut ValidationReport,
    ) -> Option<Vec<Option<T>>> {
        let sections = self.sections(key, report)?.into_iter();
        let read = sections.map(|section| read(&mut section?, report));
        Some(read.collect())
    }

    /// Starts reading a required array of objects. An element is `None` if it is not an object.
    pub(crate) fn sections(
        &mut self,
        key: &'static str,
        report: &mut ValidationReport,
    ) -> Option<Vec<Option<DocumentSection<'a>>>> {
        let pointer = self.pointer_to(key);
        match self.value(key) {
            Some(Value::Array(items)) if items.len() > LIST_MAX => {
                let message = format!("has {} entries, but the maximum is {LIST_MAX}", items.len());
                report.error(pointer, message);
                None
            }
            Some(Value::Array(items)) => {
                let items = items.iter().enumerate();
                let sections = items.map(|(index, item)| {
                    DocumentSection::new(item, &format!("{pointer}/{index}"), report)
                });
                Some(sections.collect())
            }
            Some(_) => {
                report.error(pointer, "must be an array");
                None
            }
            None => {
                report.error(self.pointer.clone(), format!("`{key}` is missing"));
                None
            }
        }
    }

    /// Checks every key that was not read.
    pub(crate) fn check_unread_keys(&self, keys: &UnparsedKeys, report: &mut ValidationReport) {
        for (key, value) in self.map {
            let pointer = self.pointer_to(key);
            let key = key.as_str();
            if self.read_keys.contains(key) || keys.silent.contains(&key) {
                continue;
            }
            if let Some((_, reason)) = keys.unsupported.iter().find(|(name, _)| *name == key) {
                if !is_empty(value) {
                    report.error(pointer, *reason);
                }
            } else if keys.inert.contains(&key) {
                if !is_empty(value) {
                    report.warn(pointer, format!("`{key}` is kept but has no effect"));
                }
            } else {
                report.error(pointer, self.describe_unknown(key, keys));
            }
        }
    }

    /// Returns the keys that have been read so far.
    pub(crate) fn known_keys(&self) -> Vec<&'a str> {
        self.read_keys.iter().copied().collect()
    }

    fn describe_unknown(&self, key: &str, keys: &UnparsedKeys) -> String {
        describe(key, &self.known_keys(), keys.silent)
    }
}

/// Escapes a key for use in a JSON pointer.
pub(crate) fn escape(key: &str) -> String {
    key.replace('~', "~0").replace('/', "~1")
}

/// Validates a step or edge ID. The rules are loose enough for IDs generated by Go Hermod's editor.
pub(crate) fn check_label(id: &str, pointer: &str, report: &mut ValidationReport) {
    if id.len() > LABEL_BYTES_MAX || id.chars().any(char::is_control) {
        let message = format!(
            "is not a valid ID. Use at most {LABEL_BYTES_MAX} bytes and no control characters"
        );
        report.error(pointer, message);
    }
}

/// Returns whether a value is one of the zero values that Go Hermod exports for unset fields.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => matches!(text.trim(), "" | "false" | "0"),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}

/// The keys of one section that are recognized but not parsed. Any other unparsed key is an error.
pub(crate) struct UnparsedKeys {
    /// Keys that are kept but have no effect. They produce a warning.
    pub(crate) inert: &'static [&'static str],
    /// Descriptive and layout keys, which are kept without a warning.
    pub(crate) silent: &'static [&'static str],
    /// Keys for unimplemented features, with the error message. They are rejected unless empty.
    pub(crate) unsupported: &'static [(&'static str, &'static str)],
}

impl UnparsedKeys {
    /// Allows no keys other than those that are parsed.
    pub(crate) const NONE: Self = Self {
        inert: &[],
        silent: &[],
        unsupported: &[],
    };
}

/// Returns a string as it is, and any other value as JSON.
pub(crate) fn text_of(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Moves a value to the key `to`, or drops it if that key is already set.
pub(crate) fn rename_key(config: &mut Map<String, Value>, from: &str, to: &str) {
    if let Some(value) = config.shift_remove(from) {
        config.entry(to).or_insert(value);
    }
}
