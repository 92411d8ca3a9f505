//! Target paths of mappings.

use serde_json::Value;

use super::{PathError, index, set_path, syntax};

/// Wildcard that matches every element of an array and every field of an object.
const WILDCARD: &str = "*";

/// How keys are compared.
#[derive(Clone, Copy)]
enum CaseSensitivity {
    Sensitive,
    Insensitive,
}

/// Which fields are overwritten in addition to the literal match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OverwriteScope {
    /// None, because the value is copied from a field of the same name.
    Literal,
    /// The match with the prefix stripped.
    Unprefixed,
    /// Also case-insensitive matches.
    CaseInsensitive,
}

/// A target path in a JSON document. Writes cover every field the path could refer to, so that
/// masking cannot leave a copy exposed.
#[derive(Clone, Debug)]
pub struct FieldPath {
    raw: String,
    /// The path without brackets and whitespace, if it had any.
    normalized: Option<String>,
    has_wildcard: bool,
    scope: OverwriteScope,
}

impl FieldPath {
    /// Creates a target path for computed or constant values.
    pub fn new(path: &str) -> Self {
        let normalized = syntax::normalize(path);
        let names = normalized.as_deref().unwrap_or(path);
        Self {
            has_wildcard: !names.starts_with('/') && names.split('.').any(|name| name == WILDCARD),
            raw: path.to_owned(),
            normalized,
            scope: OverwriteScope::CaseInsensitive,
        }
    }

    /// Marks the path as the target of a copy from another path. Copying from a field of the same
    /// name masks nothing and only adds a field.
    #[must_use]
    pub fn with_copies_of(mut self, from: &str) -> Self {
        let is_same = syntax::comparison_key(&self.raw) == syntax::comparison_key(from);
        self.scope = if is_same {
            OverwriteScope::Literal
        } else {
            OverwriteScope::Unprefixed
        };
        self
    }

    /// Returns the path as it was written.
    pub fn as_str(&self) -> &str {
        &self.raw
    }

    /// Returns whether the path contains `*`, which matches all elements of an array or all fields
    /// of an object.
    pub fn has_wildcard(&self) -> bool {
        self.has_wildcard
    }

    /// Modifies every value the path could refer to, including case-insensitive matches. Returns
    /// whether there was a match.
    pub fn change(&self, root: &mut Value, change: &mut dyn FnMut(&mut Value)) -> bool {
        if self.raw.starts_with('/') {
            return root.pointer_mut(&self.raw).map(change).is_some();
        }
        let normalized = self.normalized.as_ref().unwrap_or(&self.raw);
        let unprefixed = syntax::strip_legacy_prefix(root, normalized).map(str::to_owned);
        let candidates = [Some(&self.raw), Some(normalized), unprefixed.as_ref()];
        for case in [CaseSensitivity::Sensitive, CaseSensitivity::Insensitive] {
            for path in candidates.into_iter().flatten() {
                if visit(root, path, case, change) {
                    return true;
                }
            }
        }
        false
    }

    /// Removes every field and element that the path matches. Returns whether there was a match.
    pub fn remove(&self, root: &mut Value) -> bool {
        if let Some(exact) = self.raw.strip_prefix('/') {
            let (parent, name) = exact.rsplit_once('/').unwrap_or(("", exact));
            let parent = if parent.is_empty() {
                Some(root)
            } else {
                root.pointer_mut(&format!("/{parent}"))
            };
            let name = name.replace("~1", "/").replace("~0", "~");
            return parent.is_some_and(|parent| remove_children(parent, &name));
        }
        let normalized = self.normalized.as_ref().unwrap_or(&self.raw);
        if remove(root, &self.raw) || (self.normalized.is_some() && remove(root, normalized)) {
            return true;
        }
        let unprefixed = syntax::strip_legacy_prefix(root, normalized).map(str::to_owned);
        unprefixed.is_some_and(|unprefixed| remove(root, &unprefixed))
    }

    /// Sets every field that the path matches. A missing field is created, unless the path contains
    /// a wildcard.
    ///
    /// # Errors
    /// [`PathError`] if an intermediate value is neither an object nor an array.
    pub fn set(&self, root: &mut Value, value: Value) -> Result<(), PathError> {
        if self.raw.starts_with('/') {
            return set_path(root, &self.raw, value);
        }
        let normalized = self.normalized.as_ref().unwrap_or(&self.raw);
        if overwrite(root, &self.raw, &value, CaseSensitivity::Sensitive)
            || (self.normalized.is_some()
                && overwrite(root, normalized, &value, CaseSensitivity::Sensitive))
        {
            return Ok(());
        }
        let unprefixed = syntax::strip_legacy_prefix(root, normalized)
            .filter(|_| self.scope != OverwriteScope::Literal);
        let ignores_case = self.scope == OverwriteScope::CaseInsensitive;
        if let Some(unprefixed) = unprefixed
            && (overwrite(root, unprefixed, &value, CaseSensitivity::Sensitive)
                || (ignores_case
                    && overwrite(root, unprefixed, &value, CaseSensitivity::Insensitive)))
        {
            return Ok(());
        }
        if ignores_case {
            overwrite(root, normalized, &value, CaseSensitivity::Insensitive);
        }
        if self.has_wildcard {
            return Ok(());
        }
        set_path(root, normalized, value)
    }
}

/// Replaces every value that a path matches. Returns whether there was a match.
fn overwrite(value: &mut Value, path: &str, replacement: &Value, case: CaseSensitivity) -> bool {
    visit(value, path, case, &mut |target| {
        target.clone_from(replacement);
    })
}

/// Modifies every value that a path matches. Returns whether there was a match.
fn visit(
    value: &mut Value,
    path: &str,
    case: CaseSensitivity,
    change: &mut dyn FnMut(&mut Value),
) -> bool {
    let mut found = false;
    for_each_child(value, path, case, &mut |target| {
        change(target);
        found = true;
    });
    for (dot, _) in path.rmatch_indices('.') {
        for_each_child(value, &path[..dot], case, &mut |inner| {
            found |= visit(inner, &path[dot + 1..], case, change);
        });
    }
    found
}

/// Removes every field that a path matches. Returns whether there was a match.
fn remove(value: &mut Value, path: &str) -> bool {
    let mut found = remove_children(value, path);
    for (dot, _) in path.rmatch_indices('.') {
        for_each_child(
            value,
            &path[..dot],
            CaseSensitivity::Sensitive,
            &mut |inner| {
                found |= remove(inner, &path[dot + 1..]);
            },
        );
    }
    found
}

/// Removes the direct children that match a segment.
fn remove_children(value: &mut Value, name: &str) -> bool {
    match value {
        Value::Object(fields) if name == WILDCARD => {
            let was_nonempty = !fields.is_empty();
            fields.clear();
            was_nonempty
        }
        Value::Array(items) if name == WILDCARD => {
            let was_nonempty = !items.is_empty();
            items.clear();
            was_nonempty
        }
        Value::Object(fields) => fields.shift_remove(name).is_some(),
        Value::Array(items) => {
            let position = index(name).filter(|position| *position < items.len());
            position.map(|position| items.remove(position)).is_some()
        }
        _ => false,
    }
}

/// Visits the direct children that match a segment.
fn for_each_child(
    value: &mut Value,
    name: &str,
    case: CaseSensitivity,
    visit: &mut dyn FnMut(&mut Value),
) {
    match value {
        Value::Object(fields) if name == WILDCARD => fields.values_mut().for_each(visit),
        Value::Array(items) if name == WILDCARD => items.iter_mut().for_each(visit),
        Value::Object(fields) => match case {
            CaseSensitivity::Sensitive => fields.get_mut(name).into_iter().for_each(visit),
            CaseSensitivity::Insensitive => {
                let named = fields
                    .iter_mut()
                    .filter(|(key, _)| eq_ignore_case(key, name));
                named.for_each(|(_, value)| visit(value));
            }
        },
        Value::Array(items) => {
            let item = index(name).and_then(|index| items.get_mut(index));
            item.into_iter().for_each(visit);
        }
        _ => {}
    }
}

/// Returns whether two keys are equal, ignoring case.
fn eq_ignore_case(a: &str, b: &str) -> bool {
    if a.is_ascii() && b.is_ascii() {
        return a.eq_ignore_ascii_case(b);
    }
    let lower = |text: &str| {
        text.chars()
            .flat_map(char::to_lowercase)
            .collect::<String>()
    };
    lower(a) == lower(b)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn masked(path: &str, mut root: Value) -> Value {
        FieldPath::new(path).set(&mut root, json!("*")).unwrap();
        root
    }

    #[test]
    fn masking_covers_every_field_the_path_could_match() {
        for (path, before, after) in [
            ("after.m", json!({"m": 1}), json!({"m": "*"})),
            (
                "after.m",
                json!({"after": null, "m": 1}),
                json!({"after": null, "m": "*"}),
            ),
            (
                "after.m",
                json!({"after": {"m": 1}, "m": 1}),
                json!({"after": {"m": "*"}, "m": 1}),
            ),
            (
                "payload.c.m",
                json!({"c": {"m": 1}}),
                json!({"c": {"m": "*"}}),
            ),
            (
                "source.M",
                json!({"source": "web", "m": 1}),
                json!({"source": "web", "m": "*"}),
            ),
            (
                "l.*.m",
                json!({"l": [{"m": 1}, {"x": 2}, {"m": 3}, 4]}),
                json!({"l": [{"m": "*"}, {"x": 2}, {"m": "*"}, 4]}),
            ),
            (
                "l[*].m",
                json!({"l": [{"m": 1}]}),
                json!({"l": [{"m": "*"}]}),
            ),
            (
                "l[].m",
                json!({"l": [{"m": 1}]}),
                json!({"l": [{"m": "*"}]}),
            ),
            (
                "$.l[0]['m.n']",
                json!({"l": [{"m.n": 1}]}),
                json!({"l": [{"m.n": "*"}]}),
            ),
            (
                "*.m",
                json!({"a": {"m": 1}, "b": {"m": 2}}),
                json!({"a": {"m": "*"}, "b": {"m": "*"}}),
            ),
            ("*", json!({"a": 1, "b": [2]}), json!({"a": "*", "b": "*"})),
            ("u[m]", json!({"u[m]": 1}), json!({"u[m]": "*"})),
            (" m ", json!({"m": 1}), json!({"m": "*"})),
            // Keys are case-sensitive, so the field with the exact name is created as well.
            ("m", json!({"M": 1}), json!({"M": "*", "m": "*"})),
            (
                "c.ä",
                json!({"C": {"Ä": 1}}),
                json!({"C": {"Ä": "*"}, "c": {"ä": "*"}}),
            ),
            ("m", json!({"M": 1, "m": 2}), json!({"M": 1, "m": "*"})),
            ("/m", json!({"M": 1}), json!({"M": 1, "m": "*"})),
        ] {
            assert_eq!(masked(path, before.clone()), after, "{path} in {before}");
        }
    }

    #[test]
    fn change_and_remove_apply_to_every_match() {
        let root = json!({"a": {"b": 1, "c": 2}, "a.b": 3, "L": [{"m": 1}, {"m": 2}]});
        for (path, changed, removed) in [
            (
                "a.b",
                json!({"a": {"b": 0, "c": 2}, "a.b": 0, "L": [{"m": 1}, {"m": 2}]}),
                json!({"a": {"c": 2}, "L": [{"m": 1}, {"m": 2}]}),
            ),
            (
                "L[*].m",
                json!({"a": {"b": 1, "c": 2}, "a.b": 3, "L": [{"m": 0}, {"m": 0}]}),
                json!({"a": {"b": 1, "c": 2}, "a.b": 3, "L": [{}, {}]}),
            ),
            (
                "/a/b",
                json!({"a": {"b": 0, "c": 2}, "a.b": 3, "L": [{"m": 1}, {"m": 2}]}),
                json!({"a": {"c": 2}, "a.b": 3, "L": [{"m": 1}, {"m": 2}]}),
            ),
            (
                "/a.b",
                json!({"a": {"b": 1, "c": 2}, "a.b": 0, "L": [{"m": 1}, {"m": 2}]}),
                json!({"a": {"b": 1, "c": 2}, "L": [{"m": 1}, {"m": 2}]}),
            ),
        ] {
            let target = FieldPath::new(path);
            let (mut after_change, mut after_remove) = (root.clone(), root.clone());
            assert!(target.change(&mut after_change, &mut |value| *value = json!(0)));
            assert!(target.remove(&mut after_remove));
            assert_eq!((after_change, after_remove), (changed, removed), "{path}");
        }
        let mut root = root;
        let unmatched = FieldPath::new("x.y");
        assert!(!unmatched.change(&mut root, &mut |_| {}) && !unmatched.remove(&mut root));
        // Masking ignores the case of field names.
        assert!(FieldPath::new("l.0.M").change(&mut root, &mut |value| *value = json!(0)));
        assert_eq!(root["L"][0]["m"], 0);
    }

    #[test]
    fn copy_from_field_of_same_name_only_adds_a_field() {
        for (path, copied, after) in [
            (
                "after.id",
                "source.id",
                json!({"id": 1, "after": {"id": 7}}),
            ),
            ("ID", "id", json!({"id": 1, "ID": 7})),
            ("after.id", "source.other", json!({"id": 7})),
            ("ID", "other", json!({"id": 1, "ID": 7})),
        ] {
            let mut root = json!({"id": 1});
            let target = FieldPath::new(path).with_copies_of(copied);
            target.set(&mut root, json!(7)).unwrap();
            assert_eq!(root, after, "{path}");
        }
    }
}
