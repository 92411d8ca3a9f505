//! Finds keys that a step's configuration does not define.
//!
//! Graph compilation ignores them, because graphs stored by earlier releases, in the metadata store
//! or with a backlog, may contain some. [`check`](crate::check()) rejects them in every new
//! definition.

use hermod_sdk::{ConfigProblem, internal::OptionSchema, nearest};
use serde_json::Value;

use super::escape;

/// Names that the manual or other products use for a key, each with that key.
const SYNONYMS: &[(&str, &str)] = &[
    ("steps", "nodes"),
    ("processors", "nodes"),
    ("transforms", "nodes"),
    ("op", "operator"),
    ("name", "label"),
    ("from", "source_id"),
    ("source", "source_id"),
    ("to", "target_id"),
    ("target", "target_id"),
];

/// Describes an unknown key. Suggests a synonym or the closest match in `known` and `common`, or
/// else lists them all.
pub(super) fn describe(key: &str, known: &[&str], common: &[&str]) -> String {
    let mut valid = [known, common].concat();
    let synonym = SYNONYMS
        .iter()
        .find(|(name, meant)| *name == key && valid.contains(meant));
    let synonym = synonym.map(|(_, meant)| *meant);
    if let Some(suggestion) = synonym.or_else(|| nearest(key, valid.iter().copied())) {
        return format!("unknown key `{key}`. Did you mean `{suggestion}`?");
    }
    if valid.is_empty() {
        return format!("unknown key `{key}`");
    }
    valid.sort_unstable();
    valid.dedup();
    format!(
        "unknown key `{key}`. The valid keys are `{}`",
        valid.join("`, `")
    )
}

/// Adds every key in `value`, at any depth, that its JSON Schema does not list. `common` holds
/// extra keys accepted at the top level.
pub(crate) fn find_unknown_keys(
    value: &Value,
    schema: &Value,
    pointer: &str,
    common: &[&str],
    problems: &mut Vec<ConfigProblem>,
) {
    // An optional object is `anyOf: [object, null]`.
    let schema = OptionSchema::from(schema);
    for branch in schema.any_of().values() {
        find_unknown_keys(value, branch, pointer, common, problems);
    }
    match (value, schema.property_schemas()) {
        (Value::Array(items), _) if let Some(item_schema @ Value::Object(_)) = schema.items() => {
            for (index, item) in items.iter().enumerate() {
                let pointer = format!("{pointer}/{index}");
                find_unknown_keys(item, item_schema, &pointer, &[], problems);
            }
        }
        (Value::Object(members), Some(properties)) => {
            let known: Vec<&str> = properties.keys().map(String::as_str).collect();
            for (key, member) in members {
                let pointer = format!("{pointer}/{}", escape(key));
                if let Some(property) = properties.get(key) {
                    find_unknown_keys(member, property, &pointer, &[], problems);
                } else {
                    let message = describe(key, &known, common);
                    problems.push(ConfigProblem { pointer, message });
                }
            }
        }
        _ => {}
    }
}
