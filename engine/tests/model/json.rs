//! The model's JSON values, which keep numbers as text and preserve key order.

use std::fmt::{self, Display, Write as _};

use rand::{RngExt as _, rngs::StdRng};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ModelJson {
    Null,
    Bool(bool),
    Number(String),
    Text(String),
    Array(Vec<ModelJson>),
    Object(Vec<(String, ModelJson)>),
}

impl ModelJson {
    pub(super) fn number(number: impl Display) -> Self {
        Self::Number(number.to_string())
    }

    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    pub(super) fn get(&self, path: &str) -> Option<&Self> {
        let (name, rest) = match path.split_once('.') {
            Some((name, rest)) => (name, Some(rest)),
            None => (path, None),
        };
        let Self::Object(fields) = self else {
            return None;
        };
        let child = &fields.iter().find(|(existing, _)| existing == name)?.1;
        rest.map_or(Some(child), |rest| child.get(rest))
    }

    /// Sets a field in place, or appends it if it is missing. Returns `false` if a non-object value
    /// blocks the path.
    pub(super) fn set(&mut self, path: &str, value: Self) -> bool {
        let (name, rest) = match path.split_once('.') {
            Some((name, rest)) => (name, Some(rest)),
            None => (path, None),
        };
        let Self::Object(fields) = self else {
            return false;
        };
        let index = fields.iter().position(|(existing, _)| existing == name);
        let index = index.unwrap_or_else(|| {
            fields.push((name.to_owned(), Self::Null));
            fields.len() - 1
        });
        let slot = &mut fields[index].1;
        let Some(rest) = rest else {
            *slot = value;
            return true;
        };
        if *slot == Self::Null {
            *slot = Self::Object(Vec::new());
        }
        slot.set(rest, value)
    }

    pub(super) fn remove(&mut self, path: &str) -> Option<Self> {
        let Self::Object(fields) = self else {
            return None;
        };
        if let Some((name, rest)) = path.split_once('.') {
            let inner = fields.iter_mut().find(|(existing, _)| existing == name)?;
            return inner.1.remove(rest);
        }
        let index = fields.iter().position(|(existing, _)| existing == path)?;
        Some(fields.remove(index).1)
    }

    /// Deep-merges another value into this one.
    pub(super) fn merge(&mut self, other: Self) {
        match (self, other) {
            (Self::Object(fields), Self::Object(others)) => {
                for (name, value) in others {
                    match fields.iter_mut().find(|(existing, _)| *existing == name) {
                        Some((_, existing)) => existing.merge(value),
                        None => fields.push((name, value)),
                    }
                }
            }
            (existing, other) => *existing = other,
        }
    }

    /// Serializes the value as another system might, with random whitespace and escapes.
    pub(super) fn render_randomized(&self, rng: &mut StdRng) -> String {
        let mut out = String::new();
        self.write_randomized(rng, &mut out);
        out
    }

    fn write_randomized(&self, rng: &mut StdRng, out: &mut String) {
        let space = |rng: &mut StdRng| [" ", "", "", "\n", "  "][rng.random_range(0..5)];
        match self {
            Self::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    out.push_str(space(rng));
                    item.write_randomized(rng, out);
                }
                out.push(']');
            }
            Self::Object(fields) => {
                out.push('{');
                for (index, (name, value)) in fields.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    out.push_str(space(rng));
                    out.push_str(&Self::text(name.as_str()).to_string());
                    out.push(':');
                    out.push_str(space(rng));
                    value.write_randomized(rng, out);
                }
                out.push_str(space(rng));
                out.push('}');
            }
            Self::Text(_) if rng.random_bool(0.3) => {
                let text = self.to_string();
                out.push_str(&text.replace('é', "\\u00e9").replace('/', "\\/"));
            }
            other => out.push_str(&other.to_string()),
        }
    }
}

/// Serializes the value as compact JSON.
impl Display for ModelJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Bool(flag) => write!(f, "{flag}"),
            Self::Number(number) => f.write_str(number),
            Self::Text(text) => {
                f.write_char('"')?;
                for character in text.chars() {
                    match character {
                        '"' => f.write_str("\\\"")?,
                        '\\' => f.write_str("\\\\")?,
                        '\n' => f.write_str("\\n")?,
                        other => f.write_char(other)?,
                    }
                }
                f.write_char('"')
            }
            Self::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if index > 0 { ',' } else { '[' })?;
                }
                f.write_str(if items.is_empty() { "[]" } else { "]" })
            }
            Self::Object(fields) => {
                for (index, (name, value)) in fields.iter().enumerate() {
                    let prefix = if index > 0 { ',' } else { '{' };
                    write!(f, "{prefix}{}:{value}", Self::Text(name.clone()))?;
                }
                f.write_str(if fields.is_empty() { "{}" } else { "}" })
            }
        }
    }
}
