//! Computes the difference between a current and a desired document.

use serde_json::{Map, Value, json};

use crate::bundle::child_pointer;

/// One changed value.
#[derive(Clone, Debug, PartialEq)]
pub struct DocumentChange {
    /// JSON pointer to the value.
    pub pointer: String,
    /// The current value, if any.
    pub before: Option<Value>,
    /// The desired value, if any.
    pub after: Option<Value>,
    /// Whether the value is a secret that the server does not reveal, so it cannot be compared.
    pub unknown: bool,
}

impl DocumentChange {
    fn new(pointer: String, before: Option<&Value>, after: Option<&Value>) -> Self {
        Self {
            pointer,
            before: before.cloned(),
            after: after.cloned(),
            unknown: false,
        }
    }
}

/// Returns the changes from `before`, as returned by the API, to `after`. A secret that is set and
/// omitted from `after` is unchanged.
pub fn diff_documents(
    before: &Map<String, Value>,
    after: &Map<String, Value>,
) -> Vec<DocumentChange> {
    let mut changes = Vec::new();
    diff_objects(before, after, "", &mut changes);
    changes
}

/// Returns whether a value is the API's placeholder for a secret.
fn is_secret_placeholder(value: &Value) -> bool {
    *value == json!({"$secret": "set"})
}

fn diff_objects(
    before: &Map<String, Value>,
    after: &Map<String, Value>,
    pointer: &str,
    changes: &mut Vec<DocumentChange>,
) {
    for (name, old) in before {
        let child = child_pointer(pointer, name);
        match after.get(name) {
            Some(new) => diff_values(old, new, child, changes),
            None if is_secret_placeholder(old) => {}
            None => changes.push(DocumentChange::new(child, Some(old), None)),
        }
    }
    for (name, new) in after {
        if !before.contains_key(name) {
            let child = child_pointer(pointer, name);
            changes.push(DocumentChange::new(child, None, Some(new)));
        }
    }
}

fn diff_values(old: &Value, new: &Value, pointer: String, changes: &mut Vec<DocumentChange>) {
    match (old, new) {
        (old, new) if old == new => {}
        (old, new) if is_secret_placeholder(old) => changes.push(DocumentChange {
            pointer,
            before: Some(old.clone()),
            after: Some(new.clone()),
            unknown: !new.is_null(),
        }),
        (Value::Object(old), Value::Object(new)) => diff_objects(old, new, &pointer, changes),
        (Value::Array(old), Value::Array(new)) => diff_arrays(old, new, &pointer, changes),
        (old, new) => changes.push(DocumentChange::new(pointer, Some(old), Some(new))),
    }
}

fn diff_arrays(old: &[Value], new: &[Value], pointer: &str, changes: &mut Vec<DocumentChange>) {
    for index in 0..old.len().max(new.len()) {
        let child = format!("{pointer}/{index}");
        match (old.get(index), new.get(index)) {
            (Some(old), Some(new)) => diff_values(old, new, child, changes),
            (before, after) => changes.push(DocumentChange::new(child, before, after)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changed_pointers(before: &Value, after: &Value) -> Vec<(String, bool)> {
        let changes = diff_documents(before.as_object().unwrap(), after.as_object().unwrap());
        changes
            .into_iter()
            .map(|change| (change.pointer, change.unknown))
            .collect()
    }

    #[test]
    fn reports_pointer_of_each_change() {
        let before = json!({"a": 1, "b/c": {"x": [1, 2, 3]}, "gone": true});
        let after = json!({"b/c": {"x": [1, 5]}, "a": 1, "new": null});
        let pointers = ["/b~1c/x/1", "/b~1c/x/2", "/gone", "/new"];
        assert_eq!(
            changed_pointers(&before, &after),
            pointers.map(|pointer| (pointer.to_owned(), false))
        );
        assert_eq!(changed_pointers(&before, &before), []);
    }

    #[test]
    fn omitted_secret_is_unchanged() {
        let placeholder = json!({"$secret": "set"});
        let before = json!({"config": {"secret": placeholder}});
        for unchanged in [json!({"config": {}}), before.clone()] {
            assert_eq!(changed_pointers(&before, &unchanged), []);
        }
        let pointer = "/config/secret".to_owned();
        let literal = json!({"config": {"secret": "x"}});
        assert_eq!(
            changed_pointers(&before, &literal),
            [(pointer.clone(), true)]
        );
        let removed = json!({"config": {"secret": null}});
        assert_eq!(changed_pointers(&before, &removed), [(pointer, false)]);
    }
}
