//! JSON Schema introspection: resolves pointers to subschemas and lists enum values.

use serde_json::Value;

use crate::option_schema::OptionSchema;

/// Unwraps a nullable schema to its non-null alternative.
pub(crate) fn non_null(schema: &Value) -> &Value {
    sole_non_null_branch(schema).map_or(schema, |(_, branch)| non_null(branch))
}

/// Returns the only non-null branch of a schema, and its index.
pub(crate) fn sole_non_null_branch(schema: &Value) -> Option<(usize, &Value)> {
    let mut candidates = branches(schema)?.iter().enumerate();
    let first = candidates.find(|(_, branch)| is_non_null(branch))?;
    let is_sole = !candidates.any(|(_, branch)| is_non_null(branch));
    is_sole.then_some(first)
}

/// Returns the subschema for the value at a JSON pointer in a document.
pub(crate) fn subschema_at<'a>(
    schema: &'a Value,
    document: &Value,
    pointer: &str,
) -> Option<&'a Value> {
    let start = (schema, Some(document));
    let mut steps = pointer.split('/').skip(1);
    let target = steps.try_fold(start, |(schema, value), step| {
        let schema = effective(schema, value.unwrap_or(&Value::Null));
        let name = step.replace("~1", "/").replace("~0", "~");
        let child = match value {
            Some(Value::Array(items)) => {
                name.parse().ok().and_then(|index: usize| items.get(index))
            }
            value => value.and_then(|value| value.get(&name)),
        };
        let keywords = OptionSchema::from(schema);
        let schema = keywords
            .declared(&name)
            .or(keywords.items())
            .or(keywords.other_properties())?;
        Some((schema, child))
    });
    target.map(|(schema, _)| schema)
}

/// Returns the schema that applies to a value. For a tagged union, this is the variant its tag
/// selects.
pub(crate) fn effective<'a>(schema: &'a Value, value: &Value) -> &'a Value {
    let schema = non_null(schema);
    variant(schema, value).map_or(schema, |(_, variant)| effective(variant, value))
}

/// Returns the variant that a value's tag selects, and its index among the branches.
pub(crate) fn variant<'a>(schema: &'a Value, value: &Value) -> Option<(usize, &'a Value)> {
    let (name, _) = tag(schema)?;
    let variant_name = value.get(name)?.as_str()?.trim();
    let mut branches = branches(schema)?.iter().enumerate();
    branches.find(|(_, branch)| {
        constant(branch, name).is_some_and(|constant| constant.eq_ignore_ascii_case(variant_name))
    })
}

/// Returns the tag property of a tagged union and its allowed values.
pub(crate) fn tag(schema: &Value) -> Option<(&str, Vec<&str>)> {
    let branches = branches(schema)?;
    let names = OptionSchema::from(branches.first()?)
        .property_schemas()?
        .keys();
    let mut tags = names.map(|name| {
        let values = branches.iter().map(|branch| constant(branch, name));
        Some((name.as_str(), values.collect::<Option<Vec<_>>>()?))
    });
    tags.find_map(|tag| tag)
}

fn constant<'a>(branch: &'a Value, name: &str) -> Option<&'a str> {
    OptionSchema::from(branch)
        .property(name)
        .constant()?
        .as_str()
}

/// Returns all variants of a tagged union, or the schema itself if it is not one.
pub(crate) fn union_variants(schema: &Value) -> Vec<&Value> {
    let schema = non_null(schema);
    match branches(schema) {
        Some(branches) if tag(schema).is_some() => branches.iter().collect(),
        _ => vec![schema],
    }
}

/// Returns the values of a string enum in declaration order, or `None` if the schema is not one.
pub fn enum_values(schema: &Value) -> Option<Vec<&str>> {
    if let Some(variant_name) = OptionSchema::from(schema).constant() {
        return Some(vec![variant_name.as_str()?]);
    }
    if let Some(values) = OptionSchema::from(schema).listed() {
        let values = values
            .as_array()?
            .iter()
            .filter(|variant_name| !variant_name.is_null());
        return values.map(Value::as_str).collect();
    }
    let branch_values = branches(schema)?
        .iter()
        .filter(|branch| is_non_null(branch))
        .map(enum_values);
    Some(branch_values.collect::<Option<Vec<_>>>()?.concat())
}

fn branches(schema: &Value) -> Option<&Vec<Value>> {
    let mut lists = ["oneOf", "anyOf"].into_iter();
    lists.find_map(|name| schema.get(name)?.as_array())
}

fn is_non_null(branch: &Value) -> bool {
    OptionSchema::from(branch)
        .stated_type()
        .and_then(Value::as_str)
        != Some("null")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finds_enum_values_in_every_schema_form() {
        let described = json!({"oneOf": [{"const": "a", "description": "A."}, {"const": "b"}]});
        let mixed = json!({"oneOf": [{"enum": ["a"], "type": "string"}, {"const": "b"}]});
        let nullable = json!({"anyOf": [described, {"type": "null"}]});
        let simple = json!({"type": ["string", "null"], "enum": ["a", "b", null]});
        for schema in [&described, &mixed, &nullable, &simple] {
            assert_eq!(enum_values(schema), Some(vec!["a", "b"]), "{schema}");
        }
        let open_ended = json!({"anyOf": [{"const": "a"}, {"type": "string"}]});
        for schema in [
            open_ended,
            json!({"type": "string"}),
            json!({"enum": [1, 2]}),
        ] {
            assert_eq!(enum_values(&schema), None, "{schema}");
        }
    }

    #[test]
    fn pointer_resolves_through_nullable_schemas_and_escaped_keys() {
        let leaf = json!({"type": "integer"});
        let inner = json!({"type": "object", "properties": {"a/b": leaf}});
        let schema = json!({"properties": {"x": {"anyOf": [inner, {"type": "null"}]}}});
        let document = json!({"x": {"a/b": 1}});
        assert_eq!(subschema_at(&schema, &document, "/x/a~1b"), Some(&leaf));
        assert_eq!(subschema_at(&schema, &document, "/y"), None);
    }
}
