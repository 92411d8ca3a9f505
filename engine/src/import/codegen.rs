//! Generates source code in [the expression language](hermod_language) for imported steps.

use serde_json::Value;

/// Statically known type of a generated expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VrlValueKind {
    /// Unknown type, such as the value of a field.
    Any,
    Null,
    String,
    /// A number computed by the program.
    Float,
    Integer,
    Boolean,
}

/// A generated VRL expression and its type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct VrlSnippet {
    pub(super) text: String,
    pub(super) kind: VrlValueKind,
}

impl VrlSnippet {
    pub(super) fn new(kind: VrlValueKind, text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            kind,
        }
    }

    /// Returns the literal for a JSON value.
    pub(super) fn literal(value: &Value) -> Self {
        match value {
            Value::Null => Self::new(VrlValueKind::Null, "null"),
            Value::Bool(flag) => Self::new(VrlValueKind::Boolean, flag.to_string()),
            Value::Number(number) if number.is_i64() => {
                Self::new(VrlValueKind::Integer, number.to_string())
            }
            Value::Number(number) => {
                let digits = number.to_string();
                if digits.contains('.') && !digits.contains(['e', 'E']) {
                    Self::new(VrlValueKind::Float, digits)
                } else {
                    Self::new(
                        VrlValueKind::Any,
                        format!("parse_json!({})", quoted(&digits)),
                    )
                }
            }
            Value::String(text) => Self::new(VrlValueKind::String, quoted(text)),
            Value::Array(items) => {
                let items: Vec<_> = items.iter().map(|item| Self::literal(item).text).collect();
                Self::new(VrlValueKind::Any, format!("[{}]", items.join(", ")))
            }
            Value::Object(fields) => {
                let fields = fields.iter().map(|(name, value)| {
                    format!("{}: {}", quoted(name), Self::literal(value).text)
                });
                let fields: Vec<_> = fields.collect();
                Self::new(VrlValueKind::Any, format!("{{{}}}", fields.join(", ")))
            }
        }
    }

    /// Returns an expression that coerces the value to a string. `null` becomes an empty string; an
    /// array or object fails the message.
    pub(super) fn as_text(&self) -> String {
        match self.kind {
            VrlValueKind::String => self.text.clone(),
            VrlValueKind::Null => "\"\"".to_owned(),
            VrlValueKind::Any => format!("to_string!({})", self.text),
            VrlValueKind::Float => format!("to_string({})", int_if_whole(&self.text)),
            VrlValueKind::Integer | VrlValueKind::Boolean => format!("to_string({})", self.text),
        }
    }

    /// Like `as_text`, but an array or object becomes an empty string.
    pub(super) fn as_text_lossy(&self) -> String {
        match self.kind {
            VrlValueKind::Any => format!("(to_string({}) ?? \"\")", self.text),
            _ => self.as_text(),
        }
    }

    /// Returns an expression that coerces the value to a float. `null` becomes zero; a non-numeric
    /// value fails the message.
    pub(super) fn as_float(&self) -> String {
        match self.kind {
            VrlValueKind::Float => self.text.clone(),
            VrlValueKind::Null => "0.0".to_owned(),
            VrlValueKind::Integer | VrlValueKind::Boolean => format!("to_float({})", self.text),
            VrlValueKind::Any | VrlValueKind::String => format!("to_float!({})", self.text),
        }
    }

    /// Returns an expression that coerces the value to a boolean.
    pub(super) fn as_bool(&self) -> String {
        match self.kind {
            VrlValueKind::Boolean => self.text.clone(),
            VrlValueKind::Null => "false".to_owned(),
            VrlValueKind::Float | VrlValueKind::Integer => format!("({} != 0)", self.text),
            VrlValueKind::Any | VrlValueKind::String => format!("to_bool!({})", self.text),
        }
    }

    /// Returns the expression to use in an assignment: a float with no fractional part becomes an
    /// integer.
    pub(super) fn as_value(&self) -> String {
        match self.kind {
            VrlValueKind::Float => int_if_whole(&self.text),
            _ => self.text.clone(),
        }
    }
}

/// Returns an expression that converts `number` to an integer if it has no fractional part.
fn int_if_whole(number: &str) -> String {
    format!("{{ n = {number}; if n == to_float(to_int(n)) {{ to_int(n) }} else {{ n }} }}")
}

/// Returns `text` as an escaped VRL string literal.
pub(super) fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for ch in text.chars() {
        match ch {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            // Double braces would start an interpolation.
            '{' => quoted.push_str("\\{"),
            '}' => quoted.push_str("\\}"),
            ch => quoted.push(ch),
        }
    }
    quoted.push('"');
    quoted
}

/// Returns `pattern` as a VRL regex literal.
pub(super) fn regex_literal(pattern: &str) -> String {
    format!("r'{}'", pattern.replace('\'', "\\x27"))
}

/// Converts a Go Hermod path to a VRL payload path, or returns `None` if it could match several
/// fields.
pub(super) fn field(path: &str) -> Option<String> {
    let segments = path_segments(path)?;
    let mut text = String::new();
    for segment in segments {
        match segment.parse::<u32>() {
            Ok(index) if !text.is_empty() => text.push_str(&format!("[{index}]")),
            _ => text.push_str(&format!(".{}", name(segment))),
        }
    }
    Some(text)
}

/// Like `field`, but for an assignment target, where a numeric segment is a key rather than an
/// index.
pub(super) fn target(path: &str) -> Option<String> {
    let segments = path_segments(path)?;
    let mut text = String::new();
    for segment in segments {
        text.push('.');
        text.push_str(&name(segment));
    }
    Some(text)
}

fn path_segments(path: &str) -> Option<Vec<&str>> {
    let path = path.trim();
    let path = path.strip_prefix("$.").unwrap_or(path);
    let segments: Vec<&str> = path.split('.').collect();
    // These characters have a special meaning in Go Hermod paths.
    let is_plain = |segment: &&str| {
        !segment.is_empty()
            && !segment.contains([
                '#', '*', '?', '|', '@', '\\', '"', '[', ']', '(', ')', '{', '}', '\n',
            ])
    };
    segments.iter().all(is_plain).then_some(segments)
}

/// Returns `name` as a VRL path segment, quoted if necessary.
pub(super) fn name(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_plain {
        name.to_owned()
    } else {
        quoted(name)
    }
}

/// Returns an expression that reads `path` from a message, including fields outside the payload.
///
/// Go Hermod checks the payload first and falls back to the message field of the same name.
pub(super) fn read_path(path: &str) -> Option<VrlSnippet> {
    let path = path.trim();
    let path = path.strip_prefix("$.").unwrap_or(path);
    let payload_field = field(path)?;
    let with_fallback = |fallback: String| {
        format!("{{ if {payload_field} != null {{ {payload_field} }} else {{ {fallback} }} }}")
    };
    let lower = path.to_ascii_lowercase();
    let text = match lower.as_str() {
        "operation" | "op" => with_fallback("%operation".to_owned()),
        "table" => with_fallback("%table".to_owned()),
        "schema" => with_fallback("%schema".to_owned()),
        "before" => with_fallback("%before".to_owned()),
        "after" => with_fallback(".".to_owned()),
        _ => match lower.split_once('.') {
            Some(("meta" | "metadata", _)) => {
                let key = path.split_once('.')?.1;
                with_fallback(format!("%metadata.{}", name(key)))
            }
            Some(("before", _)) => {
                with_fallback(format!("%before{}", field(path.split_once('.')?.1)?))
            }
            Some(("after", _)) => with_fallback(field(path.split_once('.')?.1)?),
            _ => payload_field,
        },
    };
    Some(VrlSnippet::new(VrlValueKind::Any, text))
}

/// Explains why a path cannot be converted.
pub(super) fn ambiguous(path: &str) -> String {
    format!("path `{path}` may match more than one field")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_paths_and_strings_to_vrl() {
        assert_eq!(quoted("a{{b}}\n\"\\"), r#""a\{\{b\}\}\n\"\\""#);
        assert_eq!(
            field("$.items.0.sku no").as_deref(),
            Some(r#".items[0]."sku no""#)
        );
        assert_eq!(target("a.0").as_deref(), Some(r#".a."0""#));
        assert_eq!(
            (field("a.#.b"), field("a..b"), field("")),
            (None, None, None)
        );
        assert_eq!(read_path("name").unwrap().text, ".name");
        assert_eq!(
            read_path("op").unwrap().text,
            "{ if .op != null { .op } else { %operation } }"
        );
    }
}
