//! Reads and changes top-level fields of a JSON object without parsing the others.
//!
//! The result is byte for byte what parsing and serializing the whole payload would give. A payload
//! for which that is not certain, such as one with a duplicate key, is left to the parser.

use std::{borrow::Cow, fmt};

use hermod_sdk::internal::scan_flat_object;
use serde::de::{Deserializer as _, Error as _, MapAccess, Visitor};
use serde_json::{Map, Value as Json, value::RawValue};
use vrl::value::KeyString;

/// Larger payloads may exceed the parser's memory limit.
const BYTES_MAX: usize = 1 << 20;

/// Limits the cost of the search for duplicate keys, which is quadratic.
const KEYS_MAX: usize = 128;

/// Well below the parser's nesting limit.
const DEPTH_MAX: usize = 32;

/// The fields of a JSON object, each with its value as compact JSON.
#[derive(Debug)]
pub struct ShallowObject<'a> {
    fields: Vec<(&'a str, Cow<'a, str>)>,
    bytes: usize,
}

impl<'a> ShallowObject<'a> {
    /// Splits an object into its fields. Returns `None` if it has to be parsed.
    pub fn split(json: &'a [u8]) -> Option<Self> {
        if json.len() > BYTES_MAX {
            return None;
        }
        let json = str::from_utf8(json).ok()?;
        Self::split_flat(json).or_else(|| Self::split_any(json))
    }

    fn split_flat(json: &'a str) -> Option<Self> {
        let mut fields: Vec<(&str, Cow<'_, str>)> = Vec::with_capacity(16);
        let mut are_new = true;
        scan_flat_object(json, |name, value| {
            are_new &= is_new_key(name, fields.iter().map(|(name, _)| *name));
            if are_new {
                fields.push((name, value.into()));
            }
        })?;

        let bytes = json.len();
        are_new.then_some(Self { fields, bytes })
    }

    fn split_any(json: &'a str) -> Option<Self> {
        if has_optional_escape(json.as_bytes()) {
            return None;
        }
        let mut parser = serde_json::Deserializer::from_str(json);
        let fields = parser.deserialize_map(FieldSplitter).ok()?;
        parser.end().ok()?;
        let bytes = json.len();
        Some(Self { fields, bytes })
    }

    /// Returns a field's value as compact JSON.
    pub fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.fields.iter().find(|(other, _)| *other == name)?;
        Some(value)
    }

    /// Parses the named fields into an object.
    pub(crate) fn select(&self, names: &[KeyString]) -> Option<Json> {
        let mut selected = Map::with_capacity(names.len());
        for (name, value) in &self.fields {
            if names.iter().any(|wanted| wanted.as_str() == *name) {
                selected.insert((*name).to_owned(), serde_json::from_str(value).ok()?);
            }
        }
        Some(Json::Object(selected))
    }

    /// Returns the object with fields replaced, appended or, if they have no value, removed.
    pub(crate) fn splice(&self, changes: &[(String, Option<Json>)]) -> serde_json::Result<Vec<u8>> {
        let mut json = Vec::with_capacity(self.bytes + 32 * changes.len());
        json.push(b'{');
        for (name, value) in &self.fields {
            match changes.iter().find(|(changed, _)| changed == name) {
                Some((_, None)) => {}
                Some((_, Some(updated))) => write_field(&mut json, name, updated)?,
                None => {
                    for part in ["\"", name, "\":", value, ","] {
                        json.extend_from_slice(part.as_bytes());
                    }
                }
            }
        }
        for (name, value) in changes {
            if let Some(value) = value
                && !self.fields.iter().any(|(existing, _)| existing == name)
            {
                write_field(&mut json, name, value)?;
            }
        }
        json.pop_if(|last| *last == b',');
        json.push(b'}');
        Ok(json)
    }
}

fn write_field(json: &mut Vec<u8>, name: &str, value: &Json) -> serde_json::Result<()> {
    serde_json::to_writer(&mut *json, name)?;
    json.push(b':');
    serde_json::to_writer(&mut *json, value)?;
    json.push(b',');
    Ok(())
}

/// Returns whether the text may have an escape that the serializer would write differently.
fn has_optional_escape(json: &[u8]) -> bool {
    memchr::memchr_iter(b'\\', json).any(|at| matches!(json.get(at + 1), Some(b'u' | b'/')))
}

struct FieldSplitter;

impl<'a> Visitor<'a> for FieldSplitter {
    type Value = Vec<(&'a str, Cow<'a, str>)>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut fields: Self::Value = Vec::with_capacity(16);
        // A key with an escape cannot be borrowed, which is an error.
        while let Some((name, value)) = object.next_entry::<&str, &RawValue>()? {
            let is_new = is_new_key(name, fields.iter().map(|(name, _)| *name));
            match compact(value.get()).filter(|_| is_new) {
                Some(value) => fields.push((name, value)),
                None => return Err(A::Error::custom("the object has to be parsed")),
            }
        }
        Ok(fields)
    }
}

/// Keys that start with `$` may be reserved by the parser.
fn is_new_key<'a>(key: &str, mut earlier: impl ExactSizeIterator<Item = &'a str>) -> bool {
    earlier.len() < KEYS_MAX && !key.starts_with('$') && !earlier.any(|other| other == key)
}

/// Removes the whitespace from a valid JSON value. Returns `None` if it has an exponent, whose
/// notation the parser tracks, or a key that is not certain to be unique.
fn compact(json: &str) -> Option<Cow<'_, str>> {
    if json.starts_with('"') {
        return Some(json.into());
    }
    let bytes = json.as_bytes();
    if bytes.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'.')) {
        return Some(json.into());
    }

    // The keys of the open objects, and where those of each open container begin.
    let (mut keys, mut starts, mut depth) = (Vec::new(), [0; DEPTH_MAX], 0);
    let (mut compacted, mut copied) = (String::new(), 0);
    let (mut offset, mut last_string) = (0, "");
    while let Some(byte) = bytes.get(offset) {
        match byte {
            b'"' => {
                let end = closing_quote(bytes, offset)?;
                last_string = &json[offset + 1..end];
                offset = end;
            }
            b':' => {
                if !is_new_key(last_string, keys[starts[depth - 1]..].iter().copied()) {
                    return None;
                }
                keys.push(last_string);
            }
            b'{' | b'[' => {
                *starts.get_mut(depth)? = keys.len();
                depth += 1;
            }
            b'}' | b']' => {
                depth -= 1;
                keys.truncate(starts[depth]);
            }
            b'e' | b'E' if bytes[offset - 1].is_ascii_digit() => return None,
            b' ' | b'\t' | b'\n' | b'\r' => {
                compacted.push_str(&json[copied..offset]);
                copied = offset + 1;
            }
            _ => {}
        }
        offset += 1;
    }
    if copied == 0 {
        return Some(json.into());
    }
    compacted.push_str(&json[copied..]);
    Some(compacted.into())
}

/// Returns the offset of the quote that ends the string at `offset`.
fn closing_quote(json: &[u8], mut offset: usize) -> Option<usize> {
    loop {
        offset += 1 + memchr::memchr2(b'"', b'\\', json.get(offset + 1..)?)?;
        if json[offset] == b'"' {
            return Some(offset);
        }
        offset += 1;
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;
    use proptest::prelude::*;

    use super::*;
    use crate::{Program, ProgramPurpose};

    fn one_of(choices: &'static [&'static str]) -> impl Strategy<Value = String> {
        prop::sample::select(choices).prop_map(str::to_owned)
    }

    fn object(value: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
        let key = one_of(&[
            "a", "b", "c", "d", "e", "f", "g", "é", "", "$k", "q\\\"", "\\u0061",
        ]);
        let space = || one_of(&["", "", " ", "\n\t"]);
        let field = (key, space(), space(), value)
            .prop_map(|(key, left, right, value)| format!("\"{key}\"{left}:{right}{value}{left}"));
        prop::collection::vec(field, 0..5).prop_map(|fields| format!("{{{}}}", fields.join(",")))
    }

    fn value() -> impl Strategy<Value = String> {
        let scalar = one_of(&[
            "null",
            "true",
            "false",
            "0",
            "-0",
            "-0.0",
            "7",
            "1.10",
            "1E5",
            "18446744073709551616",
            "\"\"",
            "\"1e5 {: ü\u{7f}\"",
            r#""\\""#,
            r#""\"\n\t\b\f\r""#,
            r#""\/""#,
            r#""\ud800""#,
            "\"\n\"",
            "01",
        ]);
        scalar.prop_recursive(3, 12, 3, |inner| {
            let items = prop::collection::vec(inner.clone(), 0..3);
            prop_oneof![
                object(inner),
                items.prop_map(|items| format!("[{} ]", items.join(", ")))
            ]
        })
    }

    #[test]
    fn ordinary_objects_are_split() {
        let json = br#" {"a": {"x": [1.50, true], "y": {"x": "\n"}}, "b": "1e5"} "#;
        let spliced = ShallowObject::split(json).unwrap().splice(&[]).unwrap();
        let expected = br#"{"a":{"x":[1.50,true],"y":{"x":"\n"}},"b":"1e5"}"#;
        assert_eq!(spliced, expected);
    }

    #[test]
    fn result_equals_that_for_a_parsed_payload() {
        let programs = [
            ".a = 1; .new = .b; del(.c)",
            "del(.a); del(.b); .a = [.d, {\"k\": .e}]",
            "if .a == null { abort }; .b.x = to_string!(.c)",
            ".\"\" = .a",
            ".\"q\\\"\" = .f",
            "x = .g",
        ]
        .map(|text| Program::compile(text, ProgramPurpose::Change, "").unwrap());
        proptest!(ProptestConfig::with_cases(4000), |(json in object(value()))| {
            for program in &programs {
                let mut unparsed = Message::new("m", json.clone());
                let mut parsed = unparsed.clone();
                drop(parsed.payload.value());
                prop_assert_eq!(program.change(&mut unparsed), program.change(&mut parsed));
                prop_assert_eq!(unparsed.payload.bytes(), parsed.payload.bytes());
            }
        });
    }
}
