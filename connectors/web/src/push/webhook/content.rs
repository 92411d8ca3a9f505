//! Hashes the content of an event that has no unique ID.

use sha2::{Digest as _, Sha256};

use crate::push::raw_json::RawJson;

/// Values nested deeper than this are hashed as text, since each level reads its text again.
const DEPTH_MAX: usize = 12;

/// Hashes all of an event but the fields at the JSON pointers in `ignored`. Whitespace, escapes and
/// the order of fields make no difference, because a sender may serialize a retry anew.
pub(super) fn digest(event: RawJson<'_>, ignored: &[&str]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    add_value(&mut hasher, event, ignored, 0);
    hasher.finalize().into()
}

fn add_value(hasher: &mut Sha256, value: RawJson<'_>, ignored: &[&str], depth: usize) {
    let added = match depth {
        DEPTH_MAX.. => None,
        _ if value.is_object() => add_object(hasher, value, ignored, depth + 1),
        _ if value.is_array() => add_array(hasher, value, ignored, depth + 1),
        _ => None,
    };
    if added.is_none() {
        hasher.update(value.to_compact());
    }
    hasher.update(",");
}

fn add_object(
    hasher: &mut Sha256,
    object: RawJson<'_>,
    ignored: &[&str],
    depth: usize,
) -> Option<()> {
    // A sum of hashes is independent of their order, and unlike sorting takes no memory.
    let mut sum = 0_u128;
    object.visit_fields(|name, value| {
        let ignored = pointers_below(ignored, &name);
        if ignored.contains(&"") {
            return;
        }

        let mut field = Sha256::new_with_prefix((name.len() as u64).to_le_bytes());
        field.update(name.as_bytes());
        add_value(&mut field, value, &ignored, depth);
        let mut half = [0; 16];
        half.copy_from_slice(&field.finalize()[..16]);
        sum = sum.wrapping_add(u128::from_le_bytes(half));
    })?;

    hasher.update("{");
    hasher.update(sum.to_le_bytes());
    Some(())
}

fn add_array(
    hasher: &mut Sha256,
    array: RawJson<'_>,
    ignored: &[&str],
    depth: usize,
) -> Option<()> {
    hasher.update("[");
    array.visit_items(|index, item| {
        let ignored = match ignored {
            [] => Vec::new(),
            _ => pointers_below(ignored, &index.to_string()),
        };
        add_value(hasher, item, &ignored, depth);
    })?;
    hasher.update("]");
    Some(())
}

/// Returns the rest of each pointer whose first segment is `name`.
fn pointers_below<'a>(pointers: &[&'a str], name: &str) -> Vec<&'a str> {
    pointers
        .iter()
        .filter(|pointer| pointer.split('/').nth(1) == Some(name))
        .map(|pointer| &pointer[1 + name.len()..])
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    fn hash(text: &str) -> [u8; 32] {
        digest(RawJson::new(text.as_bytes()), &["/a/0/time"])
    }

    #[test]
    fn spelling_and_ignored_fields_make_no_difference() {
        assert_eq!(
            hash(r#"{"a":[{"time":1}],"b":"é/"}"#),
            hash(r#"{ "b": "\u00e9\/", "a": [ {"time": 2} ] }"#)
        );
    }

    #[test]
    fn i3_everything_else_makes_a_difference() {
        let texts = r#"[1,2] [2,1] [12] [[1],2] [[1,2]] ["1",2] [] {} {"time":1} {"a/0/time":1}
            {"a":1,"b":2} {"a":2,"b":1} {"\ud800":1} {"\ud800":2} "\ud800" "\ud801""#;
        let mut hashes = HashSet::new();
        for text in texts.split_whitespace() {
            assert!(hashes.insert(hash(text)), "{text}");
            let deep = format!("{}{text}{}", "[".repeat(100), "]".repeat(100));
            assert!(hashes.insert(hash(&deep)), "{deep}");
        }
    }
}
