//! Splits a record into the values of its columns, which stay JSON text.

use std::{borrow::Cow, collections::HashMap};

use hermod_formats::records::csv::strip_bom;
use hermod_sdk::{internal::for_each_field, nests_too_deep, parse_json};
use serde_json::Value;

/// The names of a table's columns, in order of appearance.
#[derive(Clone, Default)]
pub(crate) struct ColumnNames {
    names: Vec<String>,
    indexes: HashMap<String, usize>,
}

/// The fields of one record.
pub(super) struct RecordFields<'a> {
    /// The [normalized](normalize) value for each column, or `null` if the record has none.
    pub(super) values: Vec<Cow<'a, str>>,
    /// The names of the fields that have no column.
    pub(super) unknown: Vec<Cow<'a, str>>,
}

/// A value without its JSON encoding.
pub(super) enum FieldValue<'a> {
    Null,
    Boolean,
    Number(&'a str),
    Text(Cow<'a, str>),
    /// An array or an object.
    Nested,
}

impl ColumnNames {
    pub(super) fn index_of(&self, name: &str) -> Option<usize> {
        self.indexes.get(name).copied()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.indexes.contains_key(name)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &String> {
        self.names.iter()
    }

    pub(super) fn push(&mut self, name: String) {
        self.indexes.insert(name.clone(), self.names.len());
        self.names.push(name);
    }

    /// Makes another name stand for an existing column.
    pub(super) fn add_alias(&mut self, alias: String, name: &str) {
        self.indexes.insert(alias, self.indexes[name]);
    }

    /// Returns the name of the column that a name or an alias stands for.
    pub(super) fn spelling_of(&self, name: &str) -> Option<&String> {
        self.names.get(self.index_of(name)?)
    }

    /// Splits a record, or returns `None` if it is not a JSON object. Of several fields with one
    /// name, the last counts.
    pub(super) fn split<'a>(&self, record: &'a [u8]) -> Option<RecordFields<'a>> {
        let mut values = vec![Cow::Borrowed("null"); self.names.len()];
        let mut unknown = Vec::new();
        let mut is_valid = true;
        let mut has_nested = false;
        let mut next = 0;
        for_each_field(strip_bom(record), |name, json| {
            has_nested |= json.starts_with(['[', '{']);
            match (normalize(json), self.position(&name, next)) {
                (Some(value), Some(index)) => {
                    values[index] = value;
                    next = index + 1;
                }
                (Some(_), None) => unknown.push(name),
                (None, _) => is_valid = false,
            }
        })
        .ok()?;

        // `serde_json` takes an object that starts with one of its private keys for another value.
        if unknown.first().is_some_and(|name| name.starts_with('$')) {
            parse_json(record).ok().filter(Value::is_object)?;
        }

        let is_too_deep = has_nested && nests_too_deep(strip_bom(record));
        (is_valid && !is_too_deep).then_some(RecordFields { values, unknown })
    }

    /// Fields usually arrive in column order, so trying `expected` first saves hashing the name.
    fn position(&self, name: &str, expected: usize) -> Option<usize> {
        if self.names.get(expected).is_some_and(|known| known == name) {
            return Some(expected);
        }
        self.index_of(name)
    }
}

impl<'a> FieldValue<'a> {
    /// Reads normalized JSON. A string that is one of `null_values` counts as null.
    pub(super) fn read(json: &'a str, null_values: &[String]) -> Self {
        let text: Cow<'a, str> = match json.as_bytes() {
            [b'"', text @ .., b'"'] if memchr::memchr(b'\\', text).is_none() => {
                json[1..json.len() - 1].into()
            }
            [b'"', ..] => serde_json::from_str(json).expect("a normalized string is valid"),
            [b'n', ..] => return Self::Null,
            [b't' | b'f', ..] => return Self::Boolean,
            [b'[' | b'{', ..] => return Self::Nested,
            _ => return Self::Number(json),
        };

        if null_values.iter().any(|marker| *marker == text) {
            Self::Null
        } else {
            Self::Text(text)
        }
    }
}

/// Returns a value as `serde_json` would write it, so that a row does not depend on how its file
/// spells escapes, exponents and whitespace. Fails for half of a surrogate pair.
fn normalize(json: &str) -> Option<Cow<'_, str>> {
    let bytes = json.as_bytes();
    let is_normalized = match bytes {
        [b'"', ..] => memchr::memchr_iter(b'\\', bytes)
            .all(|offset| !matches!(bytes.get(offset + 1), Some(b'u' | b'/'))),
        [b'n' | b't' | b'f', ..] => true,
        [b'[' | b'{', ..] => false,
        _ => !bytes.iter().any(|byte| matches!(byte, b'e' | b'E')),
    };
    if is_normalized {
        return Some(json.into());
    }

    let value = parse_json(bytes).ok()?;
    serde_json::to_string(&value).ok().map(Cow::Owned)
}

/// Returns whether a record's first error is `NaN` or `Infinity`, which Python writes by default.
pub(super) fn has_non_finite(record: &[u8]) -> bool {
    let record = strip_bom(record);
    let Err(error) = serde_json::from_slice::<serde::de::IgnoredAny>(record) else {
        return false;
    };

    record
        .split(|byte| *byte == b'\n')
        .nth(error.line().saturating_sub(1))
        .and_then(|line| line.get(error.column().saturating_sub(1)..))
        .is_some_and(|rest| rest.starts_with(b"NaN") || rest.starts_with(b"Infinity"))
}
