//! Reads the fields of a JSON object without building its values.

use std::{borrow::Cow, fmt};

use hermod_sdk::internal::scan_flat_object;
use serde::{
    Deserialize, Deserializer as _,
    de::{Error as _, MapAccess, Visitor},
};
use serde_json::value::RawValue;

/// Calls `visit` with the name and the JSON text of each field.
pub(super) fn for_each_field<'a>(
    object: &'a [u8],
    mut visit: impl FnMut(Cow<'a, str>, &'a str),
) -> serde_json::Result<()> {
    // Checking the encoding once is faster than checking it for each name and value.
    let text = std::str::from_utf8(object).map_err(serde_json::Error::custom)?;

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
