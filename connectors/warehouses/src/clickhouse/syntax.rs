//! Quotes and parses the names and strings of ClickHouse's SQL.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

/// A qualified table name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TableName {
    pub(super) database: String,
    pub(super) table: String,
}

impl TableName {
    pub(super) fn new(database: impl Into<String>, table: impl Into<String>) -> Self {
        Self {
            database: database.into(),
            table: table.into(),
        }
    }

    pub(super) fn quoted(&self) -> String {
        format!("{}.{}", identifier(&self.database), identifier(&self.table))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.database, self.table)
    }
}

pub(super) fn identifier(name: &str) -> String {
    quote(name, '`')
}

pub(super) fn literal(text: &str) -> String {
    quote(text, '\'')
}

/// Joins expressions with commas.
pub(super) fn list(items: impl IntoIterator<Item = String>) -> String {
    items.into_iter().collect::<Vec<_>>().join(", ")
}

/// Returns a table function that yields RowBinary rows, in the columns `c0`, `c1` and so on.
pub(super) fn inline_rows<'a>(types: impl IntoIterator<Item = &'a str>, rows: &[u8]) -> String {
    let columns = types
        .into_iter()
        .enumerate()
        .map(|(index, name)| format!("c{index} {name}"));
    format!(
        "format(RowBinary, {}, base64Decode('{}'))",
        literal(&list(columns)),
        BASE64_STANDARD.encode(rows)
    )
}

fn quote(text: &str, mark: char) -> String {
    let mut quoted = String::from(mark);
    for character in text.chars() {
        match character {
            '\0' => quoted.push_str("\\0"),
            '\n' => quoted.push_str("\\n"),
            _ if character == mark || character == '\\' => quoted.extend(['\\', character]),
            _ => quoted.push(character),
        }
    }
    quoted.push(mark);
    quoted
}

/// Resolves the backslash escapes that the server writes.
pub(super) fn unescape(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('\\') {
        let mut characters = after.chars();
        plain.push_str(before);
        plain.extend(characters.next().map(|escape| match escape {
            '0' => '\0',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            other => other,
        }));
        rest = characters.as_str();
    }
    plain + rest
}

/// Returns the content of a quoted name or string, and any other text unchanged.
pub(super) fn unquote(text: &str) -> String {
    ['`', '\'']
        .into_iter()
        .find_map(|mark| text.strip_prefix(mark)?.strip_suffix(mark))
        .map_or_else(|| text.to_owned(), unescape)
}

/// Splits `Name(a, b) …` into the name and the arguments, if there are any.
pub(super) fn split_call(text: &str) -> (&str, Vec<&str>) {
    let (name, rest) = text.split_at(text.find(['(', ' ']).unwrap_or(text.len()));
    (name, rest.strip_prefix('(').map_or_default(split_list))
}

/// Returns whether text is `Name` or `Name(…)`, with nothing that could end it early in a statement.
pub(super) fn is_call(text: &str) -> bool {
    let mut depth = 0_usize;
    let mut open_quote = None;

    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match (open_quote, character) {
            (Some(_), '\\') => {
                characters.next();
            }
            (Some(mark), _) => open_quote = Some(mark).filter(|mark| *mark != character),
            (None, '(') => depth += 1,
            (None, ')') if depth == 1 => return characters.next().is_none(),
            (None, ')') if depth > 1 => depth -= 1,
            (None, '\'' | '`') if depth > 0 => open_quote = Some(character),
            // Two would start a comment.
            (None, '-') if depth > 0 && !characters.as_str().starts_with('-') => {}
            (None, ' ' | ',' | '=' | '.') if depth > 0 => {}
            (None, _) if character.is_alphanumeric() || character == '_' => {}
            (None, _) => return false,
        }
    }
    depth == 0
}

/// Splits expressions at their commas, up to an unmatched closing parenthesis.
pub(super) fn split_list(text: &str) -> Vec<&str> {
    let mut items = Vec::new();
    let mut item = 0..text.len();
    let mut depth = 0_usize;
    let mut open_quote = None;

    let mut bytes = text.bytes().enumerate();
    while let Some((index, byte)) = bytes.next() {
        match (open_quote, byte) {
            (Some(_), b'\\') => {
                bytes.next();
            }
            (Some(mark), _) if mark == byte => open_quote = None,
            (None, b'\'' | b'`') => open_quote = Some(byte),
            (None, b'(') => depth += 1,
            (None, b')') if depth > 0 => depth -= 1,
            (None, b')') => {
                item.end = index;
                break;
            }
            (None, b',') if depth == 0 => {
                items.push(text[item.start..index].trim());
                item.start = index + 1;
            }
            _ => {}
        }
    }

    items.extend(Some(text[item].trim()).filter(|last| !last.is_empty()));
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_has_nothing_after_its_arguments() {
        for text in ["String", "Enum8('a)' = -1)", "Tuple(`a b` Array(Int8))"] {
            assert!(is_call(text), "{text}");
        }
        for text in ["String DEFAULT 1", "Array(Int8), b Int8", "F(a--)", "F('a)"] {
            assert!(!is_call(text), "{text}");
        }
    }

    #[test]
    fn quoted_text_survives_a_round_trip_through_a_call() {
        let text = "a`b'c\\, d)\n\0é";
        let call = format!(
            "F({}, g(1, 2), {}) ORDER BY (x)",
            identifier(text),
            literal(text)
        );

        let (name, arguments) = split_call(&call);
        let arguments: Vec<_> = arguments.into_iter().map(unquote).collect();

        assert_eq!(name, "F");
        assert_eq!(arguments, [text, "g(1, 2)", text]);
        assert_eq!(split_call("MergeTree ORDER BY (x)"), ("MergeTree", vec![]));
    }
}
