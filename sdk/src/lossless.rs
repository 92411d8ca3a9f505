//! Parses JSON without losing digits, and finds the duplicate keys that `serde_json` would silently drop.

use std::{collections::HashSet, ops::Range};

use serde::Deserialize as _;
use serde_json::{Number, Value, value::RawValue};

/// Longest pointer that is told, in characters: keys are as long as who sends them likes (I9).
const POINTER_CHARS_MAX: usize = 256;

/// Names that `serde_json` uses for itself; an object with one of them is not read as what it is.
const RESERVED: &str = "$serde_json::private::";

/// Most lists and objects within each other that are read. It is the limit of `serde_json`, which keeps its own stack
/// from running over (I9).
pub const NESTING_MAX: usize = 127;

/// Returns whether a text is JSON, as far as it goes, that is nested deeper than [`NESTING_MAX`]: its fields cannot be read.
pub fn nests_too_deep(text: &[u8]) -> bool {
    let is_begin = |byte: &u8| matches!(byte, b'{' | b'[');
    if text.iter().filter(|byte| is_begin(byte)).count() <= NESTING_MAX {
        return false;
    }
    let (mut at, mut depth) = (0, 0_usize);
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => {
                at = string_end(text, at);
                continue;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > NESTING_MAX {
            // This reads no deeper for being nested, and other text may have any number of brackets.
            let read = serde_json::from_slice::<&RawValue>(text);
            return read.map_or_else(|error| error.is_eof(), |_| true);
        }
        at += 1;
    }
    false
}

/// A byte-order mark, which some programs write in front of JSON.
const MARK: &[u8] = b"\xef\xbb\xbf";

/// Parses JSON. Numbers keep all their digits; an exponent is normalized (`1E5` becomes `1e+5`).
///
/// # Errors
/// What `serde_json` says of text that is not one JSON document.
pub fn parse_json(text: &[u8]) -> Result<Value, serde_json::Error> {
    let text = text.strip_prefix(MARK).unwrap_or(text);
    serde_json::from_slice(text)
}

/// Reads JSON that this program has written, as [`parse_json`] does, however deep it is nested: how deep it may be was
/// settled when it was taken, and what was taken has to be read again.
///
/// # Errors
/// What `serde_json` says of text that is not one JSON document.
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

/// Returns where the numbers with an exponent are in valid JSON.
pub(crate) fn exponent_ranges(text: &[u8]) -> Vec<Range<usize>> {
    Scan::of(text).exponents
}

/// Returns the pointer to the first key that stands twice in its object, or that cannot be kept for its name.
pub(crate) fn key_twice(text: &[u8], value: &Value) -> Option<String> {
    let scan = Scan::of(text);
    // As many members as were written: each of them is there.
    if !scan.odd && scan.members == members(value) {
        return None;
    }
    search(text)
}

fn members(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(members).sum(),
        Value::Object(fields) => fields.len() + fields.values().map(members).sum::<usize>(),
        _ => 0,
    }
}

/// What one pass over valid JSON text finds.
#[derive(Default)]
struct Scan {
    /// Members of all objects.
    members: usize,
    /// Where the numbers with an exponent are.
    exponents: Vec<Range<usize>>,
    /// Whether a key is spelled so that counting does not do.
    odd: bool,
}

impl Scan {
    fn of(text: &[u8]) -> Self {
        let mut scan = Self::default();
        let mut at = 0;
        while at < text.len() {
            match text[at] {
                b'"' => {
                    let end = string_end(text, at);
                    if is_key(text, end) {
                        let name = &text[at + 1..end];
                        scan.members += 1;
                        scan.odd |= name.first() == Some(&b'$') || name.contains(&b'\\');
                    }
                    at = end;
                }
                b'-' | b'0'..=b'9' => {
                    let part =
                        |byte: &u8| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E');
                    let length = text[at..].iter().take_while(|byte| part(byte)).count();
                    let number = &text[at..at + length];
                    if number.iter().any(|byte| matches!(byte, b'e' | b'E')) {
                        scan.exponents.push(at..at + length);
                    }
                    at += length;
                }
                _ => at += 1,
            }
        }
        scan
    }
}

/// Returns the place behind the string that begins at `at`.
fn string_end(text: &[u8], mut at: usize) -> usize {
    at += 1;
    while let Some(found) = text
        .get(at..)
        .and_then(|rest| memchr::memchr2(b'"', b'\\', rest))
    {
        at += found;
        if text[at] == b'"' {
            return at + 1;
        }
        at += 2;
    }
    text.len()
}

/// Returns whether the string that ends at `end` is the key of a member.
fn is_key(text: &[u8], end: usize) -> bool {
    let space = |byte: &&u8| matches!(byte, b' ' | b'\t' | b'\n' | b'\r');
    text[end..].iter().find(|byte| !space(byte)) == Some(&b':')
}

/// An object or list that has begun.
enum Open {
    Object { seen: HashSet<String>, key: String },
    List { index: usize },
}

/// Looks for a key that stands twice, by its meaning and not its spelling.
fn search(text: &[u8]) -> Option<String> {
    let mut open: Vec<Open> = Vec::new();
    let mut at = 0;
    while at < text.len() {
        match text[at] {
            b'{' => open.push(Open::Object {
                seen: HashSet::new(),
                key: String::new(),
            }),
            b'[' => open.push(Open::List { index: 0 }),
            b'}' | b']' => drop(open.pop()),
            b',' => {
                if let Some(Open::List { index }) = open.last_mut() {
                    *index += 1;
                }
            }
            b'"' => {
                let end = string_end(text, at);
                if is_key(text, end)
                    && let Some(Open::Object { seen, key }) = open.last_mut()
                    && let Ok(name) = serde_json::from_slice::<String>(&text[at..end])
                {
                    let bad = name.starts_with(RESERVED) || !seen.insert(name.clone());
                    *key = name;
                    if bad {
                        return Some(pointer(&open));
                    }
                }
                at = end;
                continue;
            }
            _ => {}
        }
        at += 1;
    }
    None
}

fn pointer(open: &[Open]) -> String {
    let steps = open.iter().map(|one| match one {
        Open::Object { key, .. } => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Open::List { index } => format!("/{index}"),
    });
    let whole: String = steps.collect();
    if whole.chars().count() <= POINTER_CHARS_MAX {
        return whole;
    }
    let mut cut: String = whole.chars().take(POINTER_CHARS_MAX).collect();
    cut.push('…');
    cut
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
    fn a_byte_order_mark_is_no_part_of_the_json() {
        assert_eq!(
            parse_json(b"\xef\xbb\xbf[1.0]").unwrap().to_string(),
            "[1.0]"
        );
    }

    #[test]
    fn i9_the_limit_of_nesting_is_that_of_the_parser() {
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
            "what is cut off is deep as well"
        );
        let wide = format!("[{}[]]", "[],".repeat(1000));
        let quoted = format!("[\"{}\"]", "[".repeat(1000));
        let text = format!("[{} text", "[ ".repeat(1000));
        for text in [wide, quoted, text] {
            assert!(!nests_too_deep(text.as_bytes()));
        }
    }

    #[test]
    fn a_key_that_stands_twice_is_found_by_its_meaning() {
        let found = |text: &str| key_twice(text.as_bytes(), &serde_json::from_str(text).unwrap());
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
            assert_eq!(found(text).as_deref(), Some(pointer), "{text}");
        }
        for text in [
            r#"{"a":{"a":"a"},"b":[{"a":1},{"a":"\":"}],"$c":1,"\"":2,"\\":3}"#,
            r#"["a","a"]"#,
            "5",
        ] {
            assert_eq!(found(text), None, "{text}");
        }
        let long = format!(r#"{{"{0}":1,"{0}":2}}"#, "k".repeat(1000));
        assert_eq!(found(&long).unwrap().chars().count(), 257);
    }
}
