//! Workflow schema settings.

use serde_json::{Value, json};

use super::{CATALOG, bundle, problems};
use crate::validation::check;

fn bundle_with(workflow: &Value, schemas: Value) -> Value {
    let mut bundle = bundle("fake");
    let fields = bundle["workflow"].as_object_mut().unwrap();
    fields.extend(workflow.as_object().unwrap().clone());
    if !schemas.is_null() {
        bundle["schemas"] = schemas;
    }
    bundle
}

fn stored_schema(bundle: &Value) -> Value {
    let checked = check(bundle, &CATALOG).unwrap_or_else(|problems| panic!("{problems}"));
    let mut nodes = checked.plan.graph.nodes.iter();
    let source = nodes.find(|node| node.kind == "source").unwrap();
    source.config.get("schema").cloned().unwrap_or_default()
}

#[test]
fn schema_is_stored_in_graph_with_its_references() {
    let inline = bundle_with(
        &json!({"schema_type": "JSON", "schema": {"type": "object"}}),
        Value::Null,
    );
    assert_eq!(
        stored_schema(&inline),
        json!({"type": "json", "schema": "{\"type\":\"object\"}"})
    );
    let schemas = json!([
        {"name": "order", "version": 2, "type": "avro", "schema": "int"},
        {"name": "order", "version": 10, "type": "avro", "schema": "\"long\""},
        {"name": "a@b", "type": "json", "schema": true, "references": [{"name": "c", "schema": {}}]},
    ]);
    // An Avro schema that is only a type name must also be written as JSON.
    let mut json_schemas = schemas.clone();
    json_schemas[0]["schema"] = json!("\"int\"");
    for (reference, expected) in [
        (
            "registry:order",
            json!({"type": "avro", "schema": "\"long\"", "name": "order", "version": 10, "drift": "accept"}),
        ),
        (
            "registry:order@2",
            json!({"type": "avro", "schema": "\"int\"", "name": "order", "version": 2, "drift": "accept"}),
        ),
    ] {
        let bundle = bundle_with(
            &json!({"schema": reference, "schema_drift": "accept"}),
            json_schemas.clone(),
        );
        assert_eq!(stored_schema(&bundle), expected);
    }
    assert_eq!(
        stored_schema(&bundle_with(
            &json!({"schema": "", "schema_type": "json"}),
            Value::Null
        )),
        Value::Null
    );
}

#[test]
fn reports_schema_errors_with_pointers() {
    let schemas = json!([{"name": "order", "version": 1, "type": "avro", "schema": "\"int\""}]);
    for (workflow, pointer, expected) in [
        (
            json!({"schema": "{}"}),
            "/workflow",
            "`schema_type` is missing",
        ),
        (
            json!({"schema": "{", "schema_type": "json"}),
            "/workflow/schema",
            "line 1",
        ),
        (
            json!({"schema": "registry:ordr"}),
            "/workflow/schema",
            "Did you mean `order`?",
        ),
        (
            json!({"schema": "registry:order@2"}),
            "/workflow/schema",
            "version 2",
        ),
        (
            json!({"schema": "registry:order@x"}),
            "/workflow/schema",
            "`x` is not a version number",
        ),
        (
            json!({"schema": "registry:order", "schema_type": "json"}),
            "/workflow/schema_type",
            "`avro`",
        ),
        (
            json!({"schema": "{}", "schema_type": "json", "schema_drift": "stop"}),
            "/workflow/schema_drift",
            "`halt`",
        ),
    ] {
        let problems = problems(&bundle_with(&workflow, schemas.clone()));
        let first = problems.iter().next().unwrap();
        assert_eq!(first.pointer, pointer, "{}", first.message);
        assert!(first.message.contains(expected), "{}", first.message);
    }
}
