//! Walks JSON text without building its values.

use std::{borrow::Cow, fmt, ops::Range};

use serde::{
    Deserialize, Deserializer as _,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;

use crate::flat_object::scan_flat_object;

/// Returns the first byte and the range of each string, each number, and each other byte that is
/// not whitespace. The text is not validated.
pub fn json_tokens(text: &[u8]) -> impl Iterator<Item = (u8, Range<usize>)> + '_ {
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = text.len() - text[end..].trim_ascii_start().len();
        let first = *text.get(start)?;

        end = match first {
            b'"' => json_string_end(text, start),
            b'-' | b'0'..=b'9' => text[start..]
                .iter()
                .position(|byte| !matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E'))
                .map_or(text.len(), |length| start + length),
            _ => start + 1,
        };
        Some((first, start..end))
    })
}

/// Returns the offset just past the string that starts at `offset`.
pub fn json_string_end(text: &[u8], mut offset: usize) -> usize {
    offset += 1;
    while let Some(distance) = text
        .get(offset..)
        .and_then(|rest| memchr::memchr2(b'"', b'\\', rest))
    {
        offset += distance;
        if text[offset] == b'"' {
            return offset + 1;
        }
        offset += 2;
    }
    text.len()
}

/// Calls `visit` with the name and the JSON text of each field, including duplicates.
///
/// # Errors
/// Fails if the text is not a JSON object. Some fields may have been visited by then.
pub fn for_each_field<'a>(
    object: &'a [u8],
    mut visit: impl FnMut(Cow<'a, str>, &'a str),
) -> serde_json::Result<()> {
    // Checking the encoding once is faster than checking it for each name and value.
    let Ok(text) = str::from_utf8(object) else {
        let mut reader = serde_json::Deserializer::from_slice(object);
        reader.deserialize_map(FieldVisitor(visit))?;
        return reader.end();
    };

    let mut visited = 0_usize;
    let scanned = scan_flat_object(text, |name, value| {
        visited += 1;
        visit(name.into(), value);
    });
    if scanned.is_some() {
        return Ok(());
    }

    // The parser starts over, and skips what has been visited.
    let mut reader = serde_json::Deserializer::from_str(text);
    reader.deserialize_map(FieldVisitor(
        |name: Cow<'a, str>, value: &'a str| match visited {
            0 => visit(name, value),
            _ => visited -= 1,
        },
    ))?;
    reader.end()
}

#[derive(Deserialize)]
struct FieldName<'a>(#[serde(borrow)] Cow<'a, str>);

struct FieldVisitor<F>(F);

impl<'a, F: FnMut(Cow<'a, str>, &'a str)> Visitor<'a> for FieldVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((name, value)) = map.next_entry::<FieldName<'a>, &'a RawValue>()? {
            self.0(name.0, value.get());
        }
        Ok(())
    }
}
