//! A view of a JSON Schema, with the annotations that connectors give their options.

use serde_json::{Map, Value};

use crate::{view, view::ViewList};

view! {
    /// The schema of an option, or of an object of options.
    pub struct OptionSchema<'a> {
        stated_type: Option<&'a Value> = "type",
        format: &'a str,
        description: &'a str,
        default_value: &'a Value = "default",
        stated_default: Option<&'a Value> = "default",
        constant: Option<&'a Value> = "const",
        listed: Option<&'a Value> = "enum",
        required: &'a [Value],
        property_schemas: Option<&'a Map<String, Value>> = "properties",
        other_properties: Option<&'a Value> = "additionalProperties",
        items: Option<&'a Value>,
        reference: Option<&'a str> = "$ref",
        definitions: &'a Value = "$defs",
        all_of: ViewList<'a, OptionSchema<'a>> = "allOf",
        any_of: ViewList<'a, OptionSchema<'a>> = "anyOf",
        one_of: ViewList<'a, OptionSchema<'a>> = "oneOf",
        condition: Option<&'a Value> = "if",
        is_write_only: bool = "writeOnly",
        is_secret: bool = "x-secret",
        roles: &'a Value = "x-role",
        unit: Option<&'a Value> = "x-unit",
        fallback: Option<&'a Value> = "x-fallback",
        new_default: Option<&'a Value> = "x-new",
        new_default_since: Option<u64> = "x-new-since",
        off_with: Option<&'a str> = "x-off-with",
        edition: EditionRule<'a> = "x-edition",
    }
}

view! {
    /// The default that an option has from some edition on.
    pub struct EditionRule<'a> {
        since: Option<u64>,
        default_value: Option<&'a Value> = "default",
        with: Option<&'a str>,
        without: Option<&'a str>,
        among: &'a Value,
        suffix: Option<&'a str>,
        effect: Option<&'a str>,
    }
}

impl<'a> OptionSchema<'a> {
    /// Returns the schema of a property as it is written, if there is one.
    pub fn declared(self, name: &str) -> Option<&'a Value> {
        self.property_schemas()?.get(name)
    }

    /// Returns the schema of a property, which is empty if there is none.
    #[must_use]
    pub fn property(self, name: &str) -> Self {
        self.declared(name).map_or_default(Self::from)
    }

    /// Returns the properties with their names.
    pub fn properties(self) -> impl Iterator<Item = (&'a str, Self)> {
        self.property_schemas()
            .into_iter()
            .flatten()
            .map(|(name, schema)| (name.as_str(), schema.into()))
    }

    /// Returns the names of the types that are stated.
    pub fn types(self) -> impl Iterator<Item = &'a str> {
        let stated = self.stated_type();
        stated
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .chain(stated)
            .filter_map(Value::as_str)
    }

    /// Returns the values in `const` and `enum`.
    pub fn choices(self) -> impl Iterator<Item = &'a Value> {
        self.listed()
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .chain(self.constant())
    }
}
