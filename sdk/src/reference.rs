//! Extracts the reference documentation of configuration keys from a JSON Schema.

use serde_json::Value;

use crate::option_schema::OptionSchema;
use crate::schema::{enum_values, non_null, tag, union_variants};

/// A documented configuration key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReferenceKey {
    /// The key's name; dotted for keys of nested objects.
    pub path: String,
    /// A short description of the key's type.
    pub kind: String,
    /// The default as JSON, `required`, or a dash.
    pub default: String,
    /// The description, on one line.
    pub what: String,
}

/// Returns all keys of a schema, in declaration order.
pub fn reference_keys(schema: &Value) -> Vec<ReferenceKey> {
    let mut keys = Vec::new();
    collect_keys(schema, "", &mut keys);
    keys
}

fn collect_keys(schema: &Value, prefix: &str, keys: &mut Vec<ReferenceKey>) {
    let schema = OptionSchema::from(schema);
    for (name, field) in schema.property_schemas().into_iter().flatten() {
        let option = OptionSchema::from(field);
        if option.constant().is_some() {
            continue;
        }

        let path = format!("{prefix}{name}");
        let default = match (option.new_default(), option.stated_default()) {
            // `x-new` does not apply to stored documents; the key's documentation describes their
            // behavior.
            (Some(value), _) | (None, Some(value)) => value.to_string(),
            _ if schema.required().iter().any(|required| required == name) => "required".to_owned(),
            _ => "–".to_owned(),
        };

        keys.push(ReferenceKey {
            path: path.clone(),
            kind: describe_type(field),
            default,
            what: option.description().replace('\n', " "),
        });
        if let Some((name, variants)) = tag(non_null(field)) {
            keys.push(ReferenceKey {
                path: format!("{path}.{name}"),
                kind: format!("one of `{}`", variants.join("`, `")),
                default: "required".to_owned(),
                what: "The type, which determines the other keys that apply.".to_owned(),
            });
        }
        for variant in union_variants(field) {
            collect_keys(variant, &format!("{path}."), keys);
        }
    }
}

fn describe_type(field: &Value) -> String {
    if let Some(variants) = enum_values(field) {
        return format!("one of `{}`", variants.join("`, `"));
    }
    let option = OptionSchema::from(field);
    let mut kind = match option.stated_type() {
        Some(Value::String(type_name)) => type_name.clone(),
        Some(Value::Array(_)) => {
            let names = option.types().filter(|name| *name != "null");
            names.collect::<Vec<_>>().join(" or ")
        }
        _ if tag(non_null(field)).is_some() => "object".to_owned(),
        _ => "any".to_owned(),
    };
    if let Some(unit) = option.unit().and_then(Value::as_str) {
        kind = format!("{kind} ({unit})");
    }
    if option.is_secret() {
        kind.push_str(" (secret)");
    }
    kind
}
