//! The JSON Schema of workflow documents, for editors and for the checks of a rolling upgrade.
//!
//! `editor_schema.json` describes the structure of both forms. The options of each connector, step
//! and format are added from their own schemas. Rules that span several values are left to
//! [`check`](crate::check()).

use hermod_language::internal::FUNCTION_SYNTAX;
use hermod_sdk::{
    OptionRole,
    internal::{OptionSchema, Placeholder, SECRET_URL_SYNTAX, StringSyntax},
};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::short_form::main_option;
use crate::{graph::node_types, plan::ConnectorCatalog};

/// Options that many connectors share, and whose schemas are large.
const SHARED_OPTIONS: [&str; 4] = ["auth", "identity", "proxy", "tls"];

/// The annotation that lists the [`StringSyntax`] of an option.
const SYNTAX: &str = "x-syntax";

/// Returns the JSON Schema of a workflow document in either form, without annotations.
pub fn workflow_schema(catalog: &ConnectorCatalog) -> Value {
    let mut schema = document_schema(catalog);
    remove_syntax(&mut schema);
    schema
}

/// Returns the JSON Schema of a workflow document, in which `x-syntax` lists what strings may contain.
///
/// # Panics
/// Panics if the embedded part is not JSON, which a test rules out.
pub fn document_schema(catalog: &ConnectorCatalog) -> Value {
    let mut schema: Value = serde_json::from_str(include_str!("editor_schema.json"))
        .expect("the embedded schema is valid JSON");
    let definitions = &mut schema["$defs"];

    for entry in catalog.sources.iter().filter(|entry| entry.is_built()) {
        add_type(definitions, "source", entry.spec.kind, entry.schema());
    }
    for entry in catalog.sinks.iter().filter(|entry| entry.is_built()) {
        add_type(definitions, "sink", entry.spec.kind, entry.schema());
    }

    for step in node_types() {
        add_type(definitions, "step", step.kind, step.schema);
    }
    // These steps parse their options by hand, so their schemas are in the embedded part.
    for (kind, name) in [
        ("condition", "matcher"),
        ("filter", "matcher"),
        ("mapping", "mapper"),
    ] {
        let options = definitions[name].clone();
        add_type(definitions, "step", kind, options);
    }

    for format in hermod_formats::FORMATS {
        if let Some(decoder) = &format.decode {
            add_format(&mut definitions["decode"], format.name, decoder.schema());
        }
        if let Some(encoder) = &format.encode {
            add_format(&mut definitions["encode"], format.name, encoder.schema());
        }
    }

    for (name, shared) in [
        ("short_form", "workflow_options"),
        ("workflow", "workflow_options"),
        ("source_keyed", "source_settings"),
        ("sink_keyed", "sink_settings"),
        ("step_keyed", "step_settings"),
    ] {
        let properties = property_references(definitions, shared);
        add_properties(&mut definitions[name], properties);
    }
    schema
}

/// Adds a type of source, sink or step, in each of its spellings.
fn add_type(definitions: &mut Value, role: &str, kind: &str, mut options: Value) {
    let name = format!("{role}.{kind}");
    adapt(&mut options);
    share_options(definitions, &mut options);

    // One definition serves both the entry and its `config`. A named connection or `config` can
    // supply the required options.
    let settings = property_references(definitions, &format!("{role}_settings"));
    add_properties(&mut options, settings);
    options["properties"]["config"] = reference(&name);
    options["additionalProperties"] = false.into();
    if let Some(required) = options
        .as_object_mut()
        .and_then(|options| options.shift_remove("required"))
    {
        options["if"] = reference("options_elsewhere");
        options["else"] = json!({"required": required});
    }
    definitions[&name] = options;

    let shorthand = match main_option(kind).filter(|_| role == "step") {
        Some(_) => json!(["null", "string", "array"]),
        None => json!("null"),
    };
    push(
        &mut definitions[format!("{role}_type")]["enum"],
        kind.into(),
    );
    push(
        &mut definitions[format!("{role}_typed")]["allOf"],
        when("type", kind, &reference(&name)),
    );
    definitions[format!("{role}_keyed")]["properties"][kind] =
        json!({"anyOf": [reference(&name), {"type": shorthand}]});
}

fn add_format(codec: &mut Value, name: &str, mut options: Value) {
    adapt(&mut options);
    options["properties"]["format"] = true.into();
    push(&mut codec["properties"]["format"]["enum"], name.into());
    push(&mut codec["allOf"], when("format", name, &options));
}

/// Removes the web UI's annotations, and allows strings where users commonly rely on coercion:
/// durations and comma-separated lists.
fn adapt(schema: &mut Value) {
    let option = OptionSchema::from(&*schema);
    let item_type = option
        .items()
        .and_then(|items| OptionSchema::from(items).stated_type());
    let accepts_text = option.unit().is_some() || item_type.is_some_and(|kind| kind == "string");
    if accepts_text && let Some(types) = schema.get_mut("type") {
        let mut names = types
            .as_array()
            .cloned()
            .unwrap_or_else(|| vec![types.clone()]);
        names.retain(|name| name != "string");
        names.push("string".into());
        *types = names.into();
    }

    for syntax in implied_syntax(schema) {
        if schema[SYNTAX].is_null() {
            schema[SYNTAX] = json!([]);
        }
        push(&mut schema[SYNTAX], json!(syntax));
    }

    match schema {
        Value::Array(items) => items.iter_mut().for_each(adapt),
        Value::Object(members) => {
            members.retain(|key, _| key == SYNTAX || (key != "$schema" && !key.starts_with("x-")));
            members.values_mut().for_each(adapt);
        }
        _ => {}
    }
}

/// Returns the syntax that follows from an option's roles or format.
fn implied_syntax(option: &Value) -> Vec<&'static StringSyntax> {
    let option = OptionSchema::from(option);
    let roles = Vec::<OptionRole>::deserialize(option.roles()).unwrap_or_default();
    [
        (roles.contains(&OptionRole::Template), Placeholder::SYNTAX),
        (roles.contains(&OptionRole::SecretUrl), SECRET_URL_SYNTAX),
        (option.format() == "vrl", FUNCTION_SYNTAX),
    ]
    .into_iter()
    .filter_map(|(applies, syntax)| applies.then_some(syntax))
    .flatten()
    .collect()
}

fn remove_syntax(schema: &mut Value) {
    match schema {
        Value::Array(items) => items.iter_mut().for_each(remove_syntax),
        Value::Object(members) => {
            members.shift_remove(SYNTAX);
            members.values_mut().for_each(remove_syntax);
        }
        _ => {}
    }
}

/// Replaces shared options with references, so that each variant is defined once.
fn share_options(definitions: &mut Value, options: &mut Value) {
    for key in SHARED_OPTIONS {
        let Some(option) = options.pointer_mut(&format!("/properties/{key}")) else {
            continue;
        };

        let mut number = 1;
        while definitions
            .get(format!("{key}.{number}"))
            .is_some_and(|other| other != option)
        {
            number += 1;
        }
        let name = format!("{key}.{number}");
        definitions[&name] = std::mem::replace(option, reference(&name));
    }
}

/// Returns a reference to each property of a definition.
fn property_references(definitions: &Value, name: &str) -> Map<String, Value> {
    OptionSchema::from(&definitions[name])
        .properties()
        .map(|(key, _)| {
            (
                key.to_owned(),
                reference(&format!("{name}/properties/{key}")),
            )
        })
        .collect()
}

/// Adds the properties that an object's schema does not define itself.
fn add_properties(schema: &mut Value, properties: Map<String, Value>) {
    for (key, property) in properties {
        let slot = &mut schema["properties"][key];
        if slot.is_null() {
            *slot = property;
        }
    }
}

fn when(key: &str, value: &str, schema: &Value) -> Value {
    json!({"if": {"required": [key], "properties": {key: {"const": value}}}, "then": schema})
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/$defs/{name}")})
}

fn push(array: &mut Value, item: Value) {
    if let Value::Array(items) = array {
        items.push(item);
    }
}
