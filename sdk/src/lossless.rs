//! Parses JSON without losing digits, and finds the duplicate keys that `serde_json` would silently drop.

use std::{collections::HashSet, ops::Range};

use serde::Deserialize as _;
use serde_json::{Number, Value, value::RawValue};

use crate::json_text::json_tokens;

/// Maximum reported length of a JSON pointer, in characters. The sender controls the length of keys
/// (I9).
const POINTER_CHARS_MAX: usize = 256;

/// Prefix of keys that `serde_json` uses internally. An object with such a key is misinterpreted.
const RESERVED: &str = "$serde_json::private::";

/// Maximum nesting depth of arrays and objects. This is the limit `serde_json` uses to prevent a
/// stack overflow (I9).
pub const NESTING_MAX: usize = 127;

/// Returns whether the input is JSON, possibly truncated, that is nested deeper than
/// [`NESTING_MAX`], so that its fields cannot be read.
pub fn nests_too_deep(text: &[u8]) -> bool {
    let is_opening = |byte: &u8| matches!(byte, b'{' | b'[');
    if text.iter().filter(|byte| is_opening(byte)).count() <= NESTING_MAX {
        return false;
    }

    let mut depth = 0_usize;
    for (first, _) in json_tokens(text) {
        match first {
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > NESTING_MAX {
            // Other text can contain any number of brackets, so check that this is JSON. Parsing a
            // `RawValue` does not recurse.
            let parsed = serde_json::from_slice::<&RawValue>(text);
            return parsed.map_or_else(|error| error.is_eof(), |_| true);
        }
    }
    false
}

/// The UTF-8 byte order mark, which some programs write before JSON.
const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";

/// Parses JSON. Numbers keep all their digits; exponents are normalized (`1E5` becomes `1e+5`).
///
/// # Errors
/// Fails if the input is not a single JSON document.
pub fn parse_json(text: &[u8]) -> Result<Value, serde_json::Error> {
    let text = text.strip_prefix(UTF8_BOM).unwrap_or(text);
    serde_json::from_slice(text)
}

/// Parses JSON that Hermod wrote itself, like [`parse_json`] but without a depth limit. The depth
/// was checked at ingest, and accepted data must remain readable.
///
/// # Errors
/// Fails if the input is not a single JSON document.
pub fn parse_stored_json(text: &[u8]) -> Result<Value, serde_json::Error> {
    let mut parser = serde_json::Deserializer::from_slice(text);
    parser.disable_recursion_limit();
    let value = Value::deserialize(&mut parser)?;
    parser.end()?;
    Ok(value)
}

/// Parses one number, as [`parse_json`] does.
pub fn parse_number(text: &str) -> Option<Number> {
    serde_json::from_str(text).ok()
}

/// Returns the byte ranges of the numbers that have an exponent in valid JSON.
pub(crate) fn exponent_ranges(text: &[u8]) -> impl Iterator<Item = Range<usize>> + '_ {
    json_tokens(text)
        .filter(|(first, _)| matches!(first, b'-' | b'0'..=b'9'))
        .map(|(_, range)| range)
        .filter(|range| memchr::memchr2(b'e', b'E', &text[range.clone()]).is_some())
}

/// Returns a pointer to the first key that is duplicated in its object or has a reserved name.
pub(crate) fn find_duplicate_key(text: &[u8], value: &Value) -> Option<String> {
    let mut members = 0;
    let mut has_special_key = false;
    for (first, range) in json_tokens(text) {
        if first == b'"' && is_key(text, range.end) {
            let name = &text[range];
            members += 1;
            has_special_key |= name.starts_with(b"\"$") || name.contains(&b'\\');
        }
    }

    // If the value has as many members as the text, none was dropped. A key with an escape or a
    // `$` may still be a reserved one.
    if !has_special_key && members == count_members(value) {
        return None;
    }
    search_duplicate_key(text)
}

fn count_members(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(count_members).sum(),
        Value::Object(fields) => fields.len() + fields.values().map(count_members).sum::<usize>(),
        _ => 0,
    }
}

/// Returns whether the string that ends at `end` is an object key.
fn is_key(text: &[u8], end: usize) -> bool {
    let is_space = |byte: &&u8| matches!(byte, b' ' | b'\t' | b'\n' | b'\r');
    text[end..].iter().find(|byte| !is_space(byte)) == Some(&b':')
}

/// An object or array that has not been closed yet.
enum OpenContainer {
    Object { seen: HashSet<String>, key: String },
    Array { index: usize },
}

/// Searches for a duplicate key, comparing keys after unescaping them.
fn search_duplicate_key(text: &[u8]) -> Option<String> {
    let mut open: Vec<OpenContainer> = Vec::new();
    for (first, range) in json_tokens(text) {
        match first {
            b'{' => open.push(OpenContainer::Object {
                seen: HashSet::new(),
                key: String::new(),
            }),
            b'[' => open.push(OpenContainer::Array { index: 0 }),
            b'}' | b']' => drop(open.pop()),
            b',' => {
                if let Some(OpenContainer::Array { index }) = open.last_mut() {
                    *index += 1;
                }
            }
            b'"' => {
                if is_key(text, range.end)
                    && let Some(OpenContainer::Object { seen, key }) = open.last_mut()
                    && let Ok(name) = serde_json::from_slice::<String>(&text[range])
                {
                    let is_conflict = name.starts_with(RESERVED) || !seen.insert(name.clone());
                    *key = name;
                    if is_conflict {
                        return Some(pointer(&open));
                    }
                }
            }
            _ => {}
        }
    }
    None
}

fn pointer(open: &[OpenContainer]) -> String {
    let steps = open.iter().map(|container| match container {
        OpenContainer::Object { key, .. } => {
            format!("/{}", key.replace('~', "~0").replace('/', "~1"))
        }
        OpenContainer::Array { index } => format!("/{index}"),
    });
    let full: String = steps.collect();
    if full.chars().count() <= POINTER_CHARS_MAX {
        return full;
    }
    let mut truncated: String = full.chars().take(POINTER_CHARS_MAX).collect();
    truncated.push('…');
    truncated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits() {
        let text = r#"{"a":1e+400,"b":[-0.10e-07,0.10,"9e9"],"c":123456789012345678901234567890}"#;
        assert_eq!(parse_json(text.as_bytes()).unwrap().to_string(), text);
        assert_eq!(parse_number("1E400").unwrap().as_str(), "1e+400");
        assert!(parse_number("1e").is_none() && parse_json(b"[1e]").is_err());
    }

    #[test]
    fn ignores_byte_order_mark() {
        assert_eq!(
            parse_json(b"\xef\xbb\xbf[1.0]").unwrap().to_string(),
            "[1.0]"
        );
    }

    #[test]
    fn i9_nesting_limit_matches_the_parser() {
        let nested = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
        for (levels, fits) in [
            (1, true),
            (NESTING_MAX, true),
            (NESTING_MAX + 1, false),
            (200_000, false),
        ] {
            let text = nested(levels);
            assert_eq!(parse_json(text.as_bytes()).is_ok(), fits, "{levels}");
            assert_eq!(!nests_too_deep(text.as_bytes()), fits, "{levels}");
        }
        let stored = nested(2 * NESTING_MAX);
        assert_eq!(
            parse_stored_json(stored.as_bytes()).unwrap().to_string(),
            stored
        );
        assert!(
            nests_too_deep("[{\"a\":".repeat(100).as_bytes()),
            "truncated input is also too deep"
        );
        let wide = format!("[{}[]]", "[],".repeat(1000));
        let quoted = format!("[\"{}\"]", "[".repeat(1000));
        let text = format!("[{} text", "[ ".repeat(1000));
        for text in [wide, quoted, text] {
            assert!(!nests_too_deep(text.as_bytes()));
        }
    }

    #[test]
    fn finds_duplicate_keys_after_unescaping() {
        let duplicate_in =
            |text: &str| find_duplicate_key(text.as_bytes(), &serde_json::from_str(text).unwrap());
        for (text, pointer) in [
            (r#"{"a":1,"a":2}"#, "/a"),
            (r#"{"x":[{},{"a/b":{"k":1,"k" : 2}}]}"#, "/x/1/a~1b/k"),
            (r#"{"a":1,"\u0061":2}"#, "/a"),
            (r#"{"a":{"x":1},"a":{"x":1,"y":2}}"#, "/a"),
            (
                r#"{"n":{"$serde_json::private::Number":"5"}}"#,
                "/n/$serde_json::private::Number",
            ),
        ] {
            assert_eq!(duplicate_in(text).as_deref(), Some(pointer), "{text}");
        }
        for text in [
            r#"{"a":{"a":"a"},"b":[{"a":1},{"a":"\":"}],"$c":1,"\"":2,"\\":3}"#,
            r#"["a","a"]"#,
            "5",
        ] {
            assert_eq!(duplicate_in(text), None, "{text}");
        }
        let long = format!(r#"{{"{0}":1,"{0}":2}}"#, "k".repeat(1000));
        assert_eq!(duplicate_in(&long).unwrap().chars().count(), 257);
    }
}
