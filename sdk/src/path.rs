//! Paths into JSON values: `customer.address.city`, `items.0.sku`.
//!
//! Segments are separated by dots, but a key may itself contain dots, as Kubernetes labels do. A
//! path can therefore match several locations in one document: `a.b` matches both the key `a.b` and
//! `b` inside `a`. Reads use the longest key that leads to a value. Writes update every match, so
//! that masking a field cannot leave a copy exposed. A path that starts with `/` is a JSON pointer
//! (RFC 6901) and matches exactly one location, as in `/pod/labels/owner.mail`; it is treated as a
//! key only if the pointer matches nothing.

mod field;
mod syntax;

use std::borrow::Cow;

use serde_json::{Map, Value};

pub use field::FieldPath;
pub use syntax::path_prefix;

/// Error returned when a path cannot be set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PathError {
    /// An intermediate value is neither an object nor an array.
    #[error("`{at}` is not an object, so `{path}` cannot be set")]
    NotAnObject {
        /// Path of the intermediate value.
        at: String,
        /// The full path.
        path: String,
    },
    /// An array index is out of bounds.
    #[error("array `{at}` has no element {index}, so `{path}` cannot be set")]
    NoSuchElement {
        /// Path of the array.
        at: String,
        /// The requested index.
        index: usize,
        /// The full path.
        path: String,
    },
}

/// Returns the value at a path. If the path matches several locations, the longest key wins.
pub fn get_path<'a>(root: &'a Value, path: &str) -> Option<&'a Value> {
    if path.is_empty() {
        return Some(root);
    }
    let exact = path.starts_with('/').then(|| root.pointer(path)).flatten();
    let literal = exact.or_else(|| find(root, path));
    literal.or_else(|| find_normalized(root, path))
}

/// Resolves a path that has no literal match by interpreting brackets or stripping a prefix.
fn find_normalized<'a>(root: &'a Value, path: &str) -> Option<&'a Value> {
    if path.starts_with('/') {
        return None;
    }
    let normalized = syntax::normalize(path);
    let resolved = normalized
        .as_ref()
        .and_then(|normalized| find(root, normalized));
    resolved.or_else(|| {
        find(
            root,
            syntax::strip_legacy_prefix(root, normalized.as_deref().unwrap_or(path))?,
        )
    })
}

fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    step(value, path).or_else(|| {
        let mut dots = path.rmatch_indices('.').map(|(dot, _)| dot);
        dots.find_map(|dot| find(step(value, &path[..dot])?, &path[dot + 1..]))
    })
}

fn step<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    match value {
        Value::Object(fields) => fields.get(name),
        Value::Array(items) => items.get(index(name)?),
        _ => None,
    }
}

/// Parses an array index in the canonical form that JSON pointers require.
fn index(name: &str) -> Option<usize> {
    let is_canonical = name == "0" || !name.starts_with(['0', '+']);
    name.parse().ok().filter(|_| is_canonical)
}

/// Sets the value at every location that the path matches, so that none keeps its old value. If
/// there is no match, creates the field and any intermediate objects.
///
/// # Errors
/// [`PathError`] if an intermediate value is neither an object nor an array. The document is
/// unchanged in that case.
pub fn set_path(root: &mut Value, path: &str, value: Value) -> Result<(), PathError> {
    if path.is_empty() {
        *root = value;
        return Ok(());
    }
    if path.starts_with('/')
        && let Some(target) = root.pointer_mut(path)
    {
        *target = value;
        return Ok(());
    }
    if replace(root, path, &value) {
        return Ok(());
    }
    create(root, path, value)
}

/// Replaces every value that the path matches. Returns whether there was a match.
fn replace(value: &mut Value, path: &str, replacement: &Value) -> bool {
    let mut found = false;
    if let Some(target) = step_mut(value, path) {
        target.clone_from(replacement);
        found = true;
    }
    for (dot, _) in path.rmatch_indices('.') {
        if let Some(inner) = step_mut(value, &path[..dot]) {
            found |= replace(inner, &path[dot + 1..], replacement);
        }
    }
    found
}

fn step_mut<'a>(value: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    match value {
        Value::Object(fields) => fields.get_mut(name),
        Value::Array(items) => items.get_mut(index(name)?),
        _ => None,
    }
}

/// Creates a missing field, reusing as much of the existing path as possible.
fn create(root: &mut Value, path: &str, value: Value) -> Result<(), PathError> {
    let (mut rest, is_exact) = match path.strip_prefix('/') {
        Some(rest) => (rest, true),
        None => (path, false),
    };
    let mut current = root;
    loop {
        let end = if is_exact {
            rest.find('/')
        } else {
            segment_end(current, rest)
        };
        let parent_path = path[..path.len() - rest.len()].trim_end_matches(['.', '/']);
        let name = &rest[..end.unwrap_or(rest.len())];
        let name = if is_exact {
            Cow::Owned(name.replace("~1", "/").replace("~0", "~"))
        } else {
            Cow::Borrowed(name)
        };
        let slot = slot(current, &name, parent_path, path)?;
        let Some(end) = end else {
            *slot = value;
            return Ok(());
        };
        if slot.is_null() {
            *slot = Value::Object(Map::new());
        }
        current = slot;
        rest = &rest[end + 1..];
    }
}

/// Returns the end of the next segment of a dotted path. A key containing dots is used only if it
/// holds an object or array.
fn segment_end(value: &Value, rest: &str) -> Option<usize> {
    let is_container = |dot: &usize| {
        let inner = step(value, &rest[..*dot]);
        inner.is_some_and(|inner| inner.is_object() || inner.is_array())
    };
    let mut dots = rest.rmatch_indices('.').map(|(dot, _)| dot);
    dots.find(is_container).or_else(|| rest.find('.'))
}

fn slot<'a>(
    value: &'a mut Value,
    name: &str,
    parent_path: &str,
    path: &str,
) -> Result<&'a mut Value, PathError> {
    match value {
        Value::Object(fields) => Ok(fields.entry(name.to_owned()).or_insert(Value::Null)),
        Value::Array(items) => {
            let index = index(name).ok_or_else(|| PathError::NotAnObject {
                at: parent_path.to_owned(),
                path: path.to_owned(),
            })?;
            items
                .get_mut(index)
                .ok_or_else(|| PathError::NoSuchElement {
                    at: parent_path.to_owned(),
                    index,
                    path: path.to_owned(),
                })
        }
        _ => Err(PathError::NotAnObject {
            at: parent_path.to_owned(),
            path: path.to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reads_nested_fields_and_list_elements() {
        let value = json!({"a": {"b": [10, {"c": "x"}]}, "with.dot": 1});
        assert_eq!(get_path(&value, "a.b.1.c"), Some(&json!("x")));
        assert_eq!(get_path(&value, "with.dot"), Some(&json!(1)));
        assert_eq!(get_path(&value, "a.missing"), None);
    }

    #[test]
    fn finds_dotted_keys_at_any_depth_and_prefers_the_longest() {
        let value = json!({
            "pod": {"labels": {"app.kubernetes.io/name": "shop", "owner.team": {"lead": "ann"}}},
            "a.b": {"x": 1}, "a": {"b": {"x": 2, "y": 3}}});
        for (path, expected) in [
            ("pod.labels.app.kubernetes.io/name", Some(json!("shop"))),
            ("pod.labels.owner.team.lead", Some(json!("ann"))),
            ("a.b.x", Some(json!(1))),
            ("a.b.y", Some(json!(3))),
            ("a.b.z", None),
            ("/a/b/x", Some(json!(2))),
            ("/a.b/x", Some(json!(1))),
            ("/pod/labels/app.kubernetes.io~1name", Some(json!("shop"))),
            ("/a/b/z", None),
        ] {
            assert_eq!(get_path(&value, path).cloned(), expected, "{path}");
        }
        let slashed = json!({"/api/orders": 5});
        assert_eq!(get_path(&slashed, "/api/orders"), Some(&json!(5)));
    }

    #[test]
    fn falls_back_to_alternative_syntax_without_literal_match() {
        let root = json!({"after": "x", "items": [{"sku": 5}], "a[0]": 6});
        for (path, expected) in [
            ("after", Some(json!("x"))),
            ("after.items.0.sku", Some(json!(5))),
            ("$.items[0].sku", Some(json!(5))),
            ("items[0]['sku']", Some(json!(5))),
            (" items.0.sku", Some(json!(5))),
            ("a[0]", Some(json!(6))),
            ("items[x].sku", None),
            ("items.*.sku", None),
        ] {
            assert_eq!(get_path(&root, path).cloned(), expected, "{path}");
        }
        let nested = json!({"after": {"a": 1}, "b": 2});
        assert_eq!(get_path(&nested, "after.b"), None);
    }

    #[test]
    fn sets_nested_fields_and_rejects_scalar_parents() {
        let mut value = json!({"a": 1, "list": [0]});
        set_path(&mut value, "n.m", json!(2)).unwrap();
        set_path(&mut value, "list.0", json!(3)).unwrap();
        assert_eq!(value, json!({"a": 1, "list": [3], "n": {"m": 2}}));
        assert!(set_path(&mut value, "a.b", json!(0)).is_err());
        assert!(set_path(&mut value, "list.7", json!(0)).is_err());
        assert!(set_path(&mut value, "list.name", json!(0)).is_err());
    }

    #[test]
    fn set_overwrites_every_location_the_path_matches() {
        for (path, before, after) in [
            (
                "a.b",
                json!({"a.b": 1, "a": {"b": 2}}),
                json!({"a.b": "*", "a": {"b": "*"}}),
            ),
            (
                "l.o.mail",
                json!({"l": {"o.mail": 1}}),
                json!({"l": {"o.mail": "*"}}),
            ),
            (
                "l.o.mail",
                json!({"l.o": {"mail": 1}}),
                json!({"l.o": {"mail": "*"}}),
            ),
            (
                "p.0.a.b",
                json!({"p": [{"a.b": 1}]}),
                json!({"p": [{"a.b": "*"}]}),
            ),
            // A JSON pointer matches exactly one location.
            (
                "/a/b",
                json!({"a.b": 1, "a": {"b": 2}}),
                json!({"a.b": 1, "a": {"b": "*"}}),
            ),
            (
                "/a.b",
                json!({"a.b": 1, "a": {"b": 2}}),
                json!({"a.b": "*", "a": {"b": 2}}),
            ),
            // A new field is created under an existing container if there is one, otherwise from
            // single segments.
            (
                "a.b.c",
                json!({"a.b": {"x": 1}}),
                json!({"a.b": {"x": 1, "c": "*"}}),
            ),
            (
                "a.b.c",
                json!({"a.b": 1}),
                json!({"a.b": 1, "a": {"b": {"c": "*"}}}),
            ),
            ("a.b", json!({"a": null}), json!({"a": {"b": "*"}})),
            ("/a.b/c~1d", json!({}), json!({"a.b": {"c/d": "*"}})),
            ("/a.b", json!({"/a.b": 1}), json!({"/a.b": "*"})),
        ] {
            let mut value = before.clone();
            set_path(&mut value, path, json!("*")).unwrap();
            assert_eq!(value, after, "{path} in {before}");
            assert_eq!(get_path(&value, path), Some(&json!("*")), "{path}");
        }
    }
}
