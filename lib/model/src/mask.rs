//! Masks likely credentials in message text (I10): JSON properties and form fields.
//!
//! The text is scanned once rather than parsed, so everything else is preserved exactly, even if
//! the text is truncated.

use hermod_sdk::internal::json_string_end;

/// The replacement for a credential.
pub const MASK: &str = "***";

/// Substrings that mark a field name as a credential, without word separators.
const CREDENTIAL_MARKERS: [&str; 11] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "authorization",
    "cookie",
    "credential",
    "apikey",
    "accesskey",
    "privatekey",
];

/// Returns whether a field name looks like a credential, ignoring case and word separators.
pub fn is_credential(name: &str) -> bool {
    let normalized = name.chars().filter(char::is_ascii_alphanumeric);
    let normalized: String = normalized.map(|c| c.to_ascii_lowercase()).collect();
    CREDENTIAL_MARKERS
        .iter()
        .any(|marker| normalized.contains(marker))
}

/// Returns `text` with credential values masked.
pub fn mask_credentials(text: &str) -> String {
    match text.trim_start().as_bytes().first() {
        Some(b'{' | b'[' | b'"') => mask_json(text),
        _ => mask_form(text),
    }
}

/// Masks `NAME=VALUE` pairs in forms, cookies and settings.
fn mask_form(text: &str) -> String {
    let mut output = String::with_capacity(text.len());
    for field in text.split_inclusive(['&', ';', '\n']) {
        let value = field.trim_end_matches(['&', ';', '\n']);
        match value.split_once('=') {
            Some((name, secret)) if !secret.is_empty() && is_credential(name) => {
                output.push_str(name);
                output.push('=');
                output.push_str(MASK);
                output.push_str(&field[value.len()..]);
            }
            _ => output.push_str(field),
        }
    }
    output
}

fn mask_json(text: &str) -> String {
    let bytes = text.as_bytes();
    let mut output = String::with_capacity(text.len());
    let (mut offset, mut copied_until) = (0, 0);
    while offset < bytes.len() {
        if bytes[offset] != b'"' {
            offset += 1;
            continue;
        }
        let end = json_string_end(bytes, offset);
        let (start, replacement);
        match value_after(bytes, end) {
            Some(value_start) if is_credential(&unquote(&text[offset..end])) => {
                offset = value_end(bytes, value_start);
                let is_empty = matches!(&text[value_start..offset], "" | "null");
                (start, replacement) = (value_start, (!is_empty).then(|| format!("\"{MASK}\"")));
            }
            Some(value_start) => {
                offset = value_start;
                continue;
            }
            None => {
                (start, replacement) = (offset, mask_nested_json(&text[offset..end]));
                offset = end;
            }
        }
        if let Some(replacement) = replacement {
            output.push_str(&text[copied_until..start]);
            output.push_str(&replacement);
            copied_until = offset;
        }
    }
    output.push_str(&text[copied_until..]);
    output
}

/// Masks credentials in JSON embedded in a JSON string. Returns `None` if there are none.
fn mask_nested_json(quoted: &str) -> Option<String> {
    if !matches!(quoted.as_bytes().get(1), Some(b'{' | b'[')) {
        return None;
    }
    let inner = unquote(quoted);
    let masked = mask_json(&inner);
    if masked == inner {
        return None;
    }
    let mut requoted = serde_json::Value::from(masked).to_string();
    if !is_closed(quoted) {
        requoted.pop();
    }
    Some(requoted)
}

fn is_closed(quoted: &str) -> bool {
    let bytes = quoted.as_bytes();
    let escapes = bytes
        .iter()
        .rev()
        .skip(1)
        .take_while(|byte| **byte == b'\\');
    bytes.len() > 1 && bytes.last() == Some(&b'"') && escapes.count() % 2 == 0
}

/// Returns the offset of the value whose key ends at `offset`, or `None` if the string is not a key.
fn value_after(bytes: &[u8], offset: usize) -> Option<usize> {
    let colon = skip_whitespace(bytes, offset);
    (bytes.get(colon) == Some(&b':')).then(|| skip_whitespace(bytes, colon + 1))
}

fn skip_whitespace(bytes: &[u8], offset: usize) -> usize {
    let whitespace = bytes[offset..]
        .iter()
        .take_while(|byte| byte.is_ascii_whitespace());
    offset + whitespace.count()
}

/// Returns the offset just past the value that starts at `offset`.
fn value_end(bytes: &[u8], mut offset: usize) -> usize {
    let mut depth = 0_usize;
    while let Some(byte) = bytes.get(offset) {
        match byte {
            b'"' => {
                offset = json_string_end(bytes, offset);
                if depth == 0 {
                    return offset;
                }
                continue;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth <= 1 => return offset + depth,
            b'}' | b']' => depth -= 1,
            b',' if depth == 0 => return offset,
            byte if depth == 0 && byte.is_ascii_whitespace() => return offset,
            _ => {}
        }
        offset += 1;
    }
    bytes.len()
}

/// Length of the longest string escape, `\uD83D\uDE00`, which truncation may have split.
const MAX_ESCAPE_BYTES: usize = 12;

/// Decodes a JSON string literal, even if it is truncated.
fn unquote(quoted: &str) -> String {
    if let Ok(text) = serde_json::from_str(quoted) {
        return text;
    }
    let boundaries = quoted.char_indices().rev().map(|(offset, _)| offset);
    let mut ends = std::iter::once(quoted.len())
        .chain(boundaries)
        .take(MAX_ESCAPE_BYTES);
    let text = ends.find_map(|end| serde_json::from_str(&format!("{}\"", &quoted[..end])).ok());
    text.unwrap_or_else(|| quoted.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_masks_credentials_and_preserves_everything_else() {
        for (text, expected) in [
            (
                r#"{ "n": 1E400, "apiKey" : "a\"b", "b": [0.10, {"X-Auth-Token": 12}] }"#,
                r#"{ "n": 1E400, "apiKey" : "***", "b": [0.10, {"X-Auth-Token": "***"}] }"#,
            ),
            (
                r#"{"client_secret":{"a":["}",1]},"password":null,"z":true}"#,
                r#"{"client_secret":"***","password":null,"z":true}"#,
            ),
            (
                r#"{"secret":[{"a":"b"},{"c":1}],"passwd":false}"#,
                r#"{"secret":"***","passwd":"***"}"#,
            ),
            (
                r#"{"pass\u0077ord":"x","note":"password"}"#,
                r#"{"pass\u0077ord":"***","note":"password"}"#,
            ),
            (
                r#"[{"body":"{\"token\":\"x\",\"n\":1}"}]"#,
                r#"[{"body":"{\"token\":\"***\",\"n\":1}"}]"#,
            ),
            ("a=1&password=x&b=2", "a=1&password=***&b=2"),
            (
                "theme=dark; session_token=x",
                "theme=dark; session_token=***",
            ),
            ("no credential at all", "no credential at all"),
        ] {
            assert_eq!(mask_credentials(text), expected);
        }
    }

    #[test]
    fn i10_truncated_text_leaks_no_part_of_a_credential() {
        let text = r#"{"a":"{\"k\":\"\u00e4\",\"token\":\"hunter2\"}","password":"hunter2","secret":{"a":"hunter2"}}"#;
        for end in 0..=text.len() {
            let output = mask_credentials(&text[..end]);
            assert!(!output.contains("hu"), "{output}");
        }
    }
}
