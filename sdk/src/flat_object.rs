//! Splits the most common kind of JSON object into its fields, faster than a parser can.

/// Calls `visit` with the name and the JSON text of each field, including duplicates.
///
/// Gives up and returns `None` at the first nested value, escape, exponent or syntax error. The
/// fields before it have then been visited.
#[inline]
pub(crate) fn scan_flat_object<'a>(
    json: &'a str,
    mut visit: impl FnMut(&'a str, &'a str),
) -> Option<()> {
    let bytes = json.as_bytes();
    let mut offset = after_token(bytes, 0, b'{')?;
    loop {
        let name_start = after_token(bytes, offset, b'"')?;
        let name_end = closing_quote(bytes, name_start)?;
        let start = skip_whitespace(bytes, after_token(bytes, name_end + 1, b':')?);
        let end = scalar_end(bytes, start)?;

        offset = skip_whitespace(bytes, end);
        let is_last = match bytes.get(offset)? {
            b',' => false,
            b'}' => true,
            _ => return None,
        };
        offset += 1;

        visit(&json[name_start..name_end], &json[start..end]);
        if is_last {
            return (skip_whitespace(bytes, offset) == bytes.len()).then_some(());
        }
    }
}

#[inline]
fn skip_whitespace(bytes: &[u8], mut offset: usize) -> usize {
    while matches!(bytes.get(offset), Some(b' ' | b'\t' | b'\n' | b'\r')) {
        offset += 1;
    }
    offset
}

#[inline]
fn after_token(bytes: &[u8], offset: usize, token: u8) -> Option<usize> {
    let offset = skip_whitespace(bytes, offset);
    (*bytes.get(offset)? == token).then_some(offset + 1)
}

#[inline]
fn scalar_end(bytes: &[u8], start: usize) -> Option<usize> {
    match &bytes[start..] {
        [b'"', ..] => Some(closing_quote(bytes, start + 1)? + 1),
        [b'n', b'u', b'l', b'l', ..] | [b't', b'r', b'u', b'e', ..] => Some(start + 4),
        [b'f', b'a', b'l', b's', b'e', ..] => Some(start + 5),
        [b'-', ..] => magnitude_end(bytes, start + 1),
        _ => magnitude_end(bytes, start),
    }
}

#[inline]
fn magnitude_end(bytes: &[u8], start: usize) -> Option<usize> {
    let end = match bytes.get(start)? {
        b'0' => start + 1,
        _ => digits_end(bytes, start)?,
    };
    match bytes.get(end)? {
        b'.' => digits_end(bytes, end + 1),
        _ => Some(end),
    }
}

#[inline]
fn digits_end(bytes: &[u8], start: usize) -> Option<usize> {
    let len = bytes[start..]
        .iter()
        .position(|byte| !byte.is_ascii_digit())?;
    (len > 0).then_some(start + len)
}

/// Finds the next quote, unless a backslash or a control character precedes it.
///
/// Source: "Determine if a word has a byte less than n", in Sean Anderson's "Bit Twiddling Hacks".
#[inline]
fn closing_quote(bytes: &[u8], mut offset: usize) -> Option<usize> {
    const ONES: u64 = u64::MAX / 255;
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
    let equal = |word: u64, byte: u8| below(word ^ (ONES * u64::from(byte)), 1);

    while let Some(chunk) = bytes[offset..].first_chunk() {
        let word = u64::from_le_bytes(*chunk);
        let found = equal(word, b'"') | equal(word, b'\\') | below(word, 0x20);
        if found != 0 {
            offset += found.trailing_zeros() as usize / 8;
            break;
        }
        offset += 8;
    }

    loop {
        match bytes.get(offset)? {
            b'"' => return Some(offset),
            b'\\' | ..0x20 => return None,
            _ => offset += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value};

    use super::*;

    fn scan(json: &str) -> Option<Value> {
        let mut fields = Map::new();
        scan_flat_object(json, |name, value| {
            fields.insert(name.to_owned(), serde_json::from_str(value).unwrap());
        })?;
        Some(fields.into())
    }

    #[test]
    fn i12_agrees_with_the_parser_after_any_single_edit() {
        let json =
            r#" {"a":-10.25, "b" : "a longer text ü","":0,"c":null,"d":true,"e":false,"f":"x"} "#;
        assert_eq!(scan(json), Some(serde_json::from_str(json).unwrap()));

        for (at, old) in json.char_indices() {
            let (head, tail) = json.split_at(at);
            let rest = &tail[old.len_utf8()..];
            let edits = ('\0'..='\u{a2}')
                .flat_map(|new| [format!("{head}{new}{tail}"), format!("{head}{new}{rest}")])
                .chain([head.to_owned(), format!("{head}{rest}")]);

            for edited in edits {
                if let Some(scanned) = scan(&edited) {
                    assert_eq!(
                        serde_json::from_str(&edited).ok(),
                        Some(scanned),
                        "{edited}"
                    );
                }
            }
        }
    }
}
