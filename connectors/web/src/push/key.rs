//! Reads the ordering key of a pushed message from its `key_field`.

use bytes::Bytes;
use hermod_connectors_kit::text::key::ordering_key;
use hermod_sdk::{Payload, path_prefix};

use super::raw_json::RawJson;

/// Largest JSON text that is parsed into a tree, which later steps then reuse (I9).
const PARSED_BYTES_MAX: usize = 32 << 10;

/// Returns the same as [`ordering_key`], but follows a dotted path through a large payload in place.
pub(super) fn field_key(payload: &mut Payload, path: &str) -> Option<Bytes> {
    let is_dotted = !path.starts_with(['/', '$']) && !path.contains('[') && path.trim() == path;
    if payload.size() <= PARSED_BYTES_MAX || !is_dotted {
        return ordering_key(payload, path);
    }

    let bytes = payload.bytes();
    let root = RawJson::new(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes));
    let value = find(root, path).or_else(|| find_without_prefix(root, path))?;
    if is_container(value) && value.text().len() > PARSED_BYTES_MAX {
        return Some(value.to_compact().into());
    }
    ordering_key(&mut Payload::from(value.text().to_owned()), "")
}

/// Names may contain dots, and the longest name wins.
fn find<'a>(value: RawJson<'a>, path: &str) -> Option<RawJson<'a>> {
    value.get(path).or_else(|| {
        path.rmatch_indices('.')
            .find_map(|(dot, _)| find(value.get(&path[..dot])?, &path[dot + 1..]))
    })
}

/// A prefix such as `payload.` stands for the root, unless the document has such a field.
fn find_without_prefix<'a>(root: RawJson<'a>, path: &str) -> Option<RawJson<'a>> {
    let (prefix, rest) = path_prefix(path)?;
    if root.get(prefix).is_some_and(is_container) {
        return None;
    }
    find(root, rest)
}

fn is_container(value: RawJson<'_>) -> bool {
    value.is_object() || value.is_array()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_does_not_depend_on_the_size_of_the_payload() {
        let padding = "x".repeat(PARSED_BYTES_MAX);
        let text = format!(
            r#"{{"a": {{"b": 1, "c": [1E2, "\u00e9", null]}}, "a.b": "", "after": {{}},
                "twice": 1, "twice": 2, "large": [ "{padding}" ]}}"#
        );
        let paths = "a a.b a.c.0 a.c.1 a.c.01 a.c.2 a.c.3 payload.a.b after.a twice large missing \
                     /a/b $.a.c[1]";
        for path in paths.split(' ') {
            assert_eq!(
                field_key(&mut text.clone().into(), path),
                ordering_key(&mut text.clone().into(), path),
                "{path}"
            );
        }
    }
}
