//! Finds keys that a step's configuration does not define.
//!
//! A graph is compiled without regard to them, because graphs stored by earlier releases, in the metadata store and with a
//! backlog, may have some. [`check`](super::check()) rejects them in every new document.

use hermod_sdk::{Problem, nearest};
use serde_json::Value;

use super::section::escape;

/// Describes an unknown key, with the nearest of `known` and `unlisted` or else a list of `known`.
pub(super) fn describe(key: &str, known: &[&str], unlisted: &[&str]) -> String {
    match nearest(key, known.iter().chain(unlisted).copied()) {
        Some(meant) => format!("unknown key `{key}`; `{meant}` may be meant"),
        None if known.is_empty() => format!("unknown key `{key}`"),
        None => format!("unknown key `{key}`; known are `{}`", known.join("`, `")),
    }
}

/// Adds every key of `value`, at any depth, that its JSON Schema does not list. `common` are keys that the top level accepts too.
pub(crate) fn find_unknown_keys(
    value: &Value,
    schema: &Value,
    (pointer, common): (&str, &[&str]),
    found: &mut Vec<Problem>,
) {
    // An optional object is `anyOf: [object, null]`.
    for branch in schema["anyOf"].as_array().into_iter().flatten() {
        find_unknown_keys(value, branch, (pointer, common), found);
    }
    match (value, schema["properties"].as_object()) {
        (Value::Array(items), _) if schema["items"].is_object() => {
            for (index, item) in items.iter().enumerate() {
                let pointer = format!("{pointer}/{index}");
                find_unknown_keys(item, &schema["items"], (&pointer, &[]), found);
            }
        }
        (Value::Object(members), Some(properties)) => {
            let known: Vec<&str> = properties.keys().map(String::as_str).collect();
            for (key, member) in members {
                let pointer = format!("{pointer}/{}", escape(key));
                if let Some(property) = properties.get(key) {
                    find_unknown_keys(member, property, (&pointer, &[]), found);
                } else {
                    let message = describe(key, &known, common);
                    found.push(Problem { pointer, message });
                }
            }
        }
        _ => {}
    }
}
