//! What a JSON Schema says about one value of a document.
//!
//! This is not a validator. Documents may hold strings in place of numbers, encrypted secrets and
//! keys of the Go version, so the questions here are narrower: whether a schema names a key, and
//! whether it describes a value.

use hermod_sdk::internal::OptionSchema;
use hermod_sdk::internal::StringSyntax;
use serde::Deserialize as _;
use serde_json::Value;

/// The parts of a schema that apply to a value, with references, conditions and unions resolved.
pub(super) struct Constraints<'a> {
    root: &'a Value,
    parts: Vec<&'a Value>,
}

impl<'a> Constraints<'a> {
    /// Resolves one of the definitions of a schema.
    pub(super) fn of_definition(root: &'a Value, name: &str, value: &Value) -> Self {
        Self::resolve(root, [&OptionSchema::from(root).definitions()[name]], value)
    }

    /// Returns the constraints on a member of this object.
    pub(super) fn of_member(&self, key: &str, value: &Value) -> Self {
        let schemas = self.parts.iter().filter_map(|part| {
            let part = OptionSchema::from(*part);
            part.declared(key)
                .or(part.other_properties().filter(|other| other.is_object()))
        });
        Self::resolve(self.root, schemas, value)
    }

    /// Returns the constraints on an item of this array.
    pub(super) fn of_item(&self, value: &Value) -> Self {
        Self::resolve(self.root, self.values_of("items"), value)
    }

    /// Returns whether the schema does not mention the value at all.
    pub(super) fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// Returns whether the value is an object with named keys.
    pub(super) fn has_named_keys(&self) -> bool {
        self.values_of("properties").next().is_some()
    }

    /// Returns whether the value is a list.
    pub(super) fn has_items(&self) -> bool {
        self.values_of("items").next().is_some()
    }

    /// Returns the keys that this object must have.
    pub(super) fn required_keys(&self) -> impl Iterator<Item = &'a str> {
        self.values_of("required")
            .flat_map(items)
            .filter_map(Value::as_str)
    }

    /// Returns the syntax that the value's strings may contain.
    pub(super) fn syntax(&self) -> impl Iterator<Item = StringSyntax> {
        self.values_of("x-syntax")
            .flat_map(items)
            .filter_map(|syntax| StringSyntax::deserialize(syntax).ok())
    }

    /// Returns whether the schema states any type or values.
    pub(super) fn is_restricted(&self) -> bool {
        ["type", "const", "enum"]
            .into_iter()
            .any(|keyword| self.values_of(keyword).next().is_some())
    }

    /// Returns whether the schema has the value in a list of choices.
    pub(super) fn lists(&self, value: &Value) -> bool {
        self.parts.iter().any(|part| is_listed(part, value))
    }

    /// Returns whether the value is listed, or has a stated type and is within its bounds.
    pub(super) fn describes(&self, value: &Value) -> bool {
        let coerced = value
            .as_str()
            .and_then(|text| serde_json::from_str(text).ok());
        let mut spellings = [value].into_iter().chain(coerced.as_ref());

        self.lists(value)
            || spellings.any(|value| {
                self.parts.iter().any(|part| {
                    !has_choices(part) && has_type(part, value) && is_within_bounds(part, value)
                })
            })
    }

    /// Returns whether the schema rules the value out with `not`.
    pub(super) fn excludes(&self, value: &Value) -> bool {
        self.values_of("not")
            .any(|condition| self.holds(condition, value))
    }

    fn resolve(
        root: &'a Value,
        schemas: impl IntoIterator<Item = &'a Value>,
        value: &Value,
    ) -> Self {
        let mut constraints = Self {
            root,
            parts: Vec::new(),
        };
        for schema in schemas {
            constraints.add(schema, value);
        }
        constraints
    }

    fn add(&mut self, schema: &'a Value, value: &Value) {
        self.parts.push(schema);

        if let Some(target) = self.target_of(schema) {
            self.add(target, value);
        }
        let keywords = OptionSchema::from(schema);
        for part in keywords.all_of().values() {
            self.add(part, value);
        }
        if let Some(condition) = keywords.condition() {
            let branch = if self.holds(condition, value) {
                "then"
            } else {
                "else"
            };
            self.add(&schema[branch], value);
        }

        // If the value's tag selects no variant, all apply, so that they list the known tags.
        let variants = || {
            keywords
                .one_of()
                .values()
                .iter()
                .chain(keywords.any_of().values())
        };
        let is_tagged = variants().any(|variant| has_tag_of(variant, value));
        for variant in variants().filter(|variant| !is_tagged || has_tag_of(variant, value)) {
            self.add(variant, value);
        }
    }

    /// Evaluates the schema of an `if` or a `not`.
    fn holds(&self, condition: &'a Value, value: &Value) -> bool {
        if let Some(target) = self.target_of(condition) {
            return self.holds(target, value);
        }
        let keywords = OptionSchema::from(condition);
        if let alternatives @ [_, ..] = keywords.any_of().values() {
            return alternatives
                .iter()
                .any(|alternative| self.holds(alternative, value));
        }

        let has_required_keys = keywords
            .required()
            .iter()
            .filter_map(Value::as_str)
            .all(|key| value.get(key).is_some());
        let members_hold = keywords
            .property_schemas()
            .into_iter()
            .flatten()
            .all(|(key, inner)| {
                value
                    .get(key)
                    .is_none_or(|member| self.holds(inner, member))
            });
        has_required_keys
            && members_hold
            && (!has_choices(condition) || is_listed(condition, value))
            && (keywords.stated_type().is_none() || has_type(condition, value))
    }

    fn target_of(&self, schema: &Value) -> Option<&'a Value> {
        self.root
            .pointer(OptionSchema::from(schema).reference()?.strip_prefix('#')?)
    }

    fn values_of(&self, keyword: &'static str) -> impl Iterator<Item = &'a Value> {
        self.parts
            .iter()
            .filter_map(move |part| (*part).get(keyword))
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn has_tag_of(variant: &Value, value: &Value) -> bool {
    OptionSchema::from(variant)
        .property_schemas()
        .into_iter()
        .flatten()
        .any(|(key, property)| {
            OptionSchema::from(property).constant().is_some() && is_listed(property, &value[key])
        })
}

fn has_choices(schema: &Value) -> bool {
    let schema = OptionSchema::from(schema);
    schema.constant().is_some() || schema.listed().is_some()
}

/// Compares as documents are read: `3` may be written as `"3"`, and some words in any case.
fn is_listed(schema: &Value, value: &Value) -> bool {
    let text = |value: &Value| match value {
        Value::String(text) => text.trim().to_ascii_lowercase(),
        other => other.to_string(),
    };
    OptionSchema::from(schema)
        .choices()
        .any(|choice| text(choice) == text(value))
}

fn has_type(schema: &Value, value: &Value) -> bool {
    let names: &[&str] = match value {
        Value::Null => &["null"],
        Value::Bool(_) => &["boolean"],
        Value::Number(number) if number.is_f64() => &["number"],
        Value::Number(_) => &["integer", "number"],
        Value::String(_) => &["string"],
        Value::Array(_) => &["array"],
        Value::Object(_) => &["object"],
    };
    OptionSchema::from(schema)
        .types()
        .any(|name| names.contains(&name))
}

fn is_within_bounds(schema: &Value, value: &Value) -> bool {
    let (size, lower, upper) = match value {
        Value::Number(_) => (value.clone(), "minimum", "maximum"),
        Value::String(text) => (text.chars().count().into(), "minLength", "maxLength"),
        Value::Array(list) => (list.len().into(), "minItems", "maxItems"),
        Value::Null | Value::Bool(_) | Value::Object(_) => return true,
    };
    let size = size.as_f64().unwrap_or_default();
    schema[lower].as_f64().is_none_or(|lower| lower <= size)
        && schema[upper].as_f64().is_none_or(|upper| size <= upper)
}
