//! The steps and workflow keys that older compatibility levels do not support.

use hermod_api::platform::DocumentDiagnostic;
use serde_json::{Value, json};

use super::{OutdatedMember, problem};

/// Condition keys that level 1 does not support.
const NEW_IN_CONDITIONS: &[&str] = &["decimal"];

/// Step types that level 3 does not support.
const NEW_STEP_TYPES: &[&str] = &[
    "aggregate",
    "approve",
    "collect",
    "convert",
    "count",
    "deduplicate",
    "drop_fields",
    "foreach",
    "join",
    "log",
    "lookup",
    "lua",
    "mask",
    "pivot",
    "rename",
    "router",
    "sample",
    "switch",
    "unpivot",
    "validate",
    "wait",
];

/// The same types, by their `transformation` names.
const NEW_TRANSFORMATIONS: &[&str] = &[
    "aggregate",
    "approval",
    "data_conversion",
    "deduplicate",
    "fanout",
    "foreach",
    "lookup",
    "lua",
    "mask",
    "sampling",
    "stateful",
    "wait",
];

/// Workflow keys that level 3 does not support.
const NEW_IN_WORKFLOWS: &[&str] = &[
    "tests",
    "tests_must_pass",
    "shard_key",
    "shard_key_meta",
    "lanes",
];

/// Returns the parts of a workflow that level 3 does not support.
pub(super) fn unsupported_at_level_3(
    member: &OutdatedMember,
    workflow: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut problems = Vec::new();
    let mut add =
        |pointer: String, feature: &str| problems.push(problem(member, &pointer, feature));
    for name in NEW_IN_WORKFLOWS {
        let value = workflow.get(*name).unwrap_or(&Value::Null);
        let is_unset = [json!(null), json!(false), json!([])].contains(value);
        if !is_unset {
            add(format!("/workflow/{name}"), name);
        }
    }
    let nodes = workflow.get("nodes").and_then(Value::as_array);
    for (index, node) in nodes.into_iter().flatten().enumerate() {
        let pointer = format!("/workflow/nodes/{index}");
        let text = |path: &str| node.pointer(path).and_then(Value::as_str);
        let kind = text("/type").unwrap_or_default();
        if NEW_STEP_TYPES.contains(&kind) {
            add(format!("{pointer}/type"), kind);
            continue;
        }
        let transformation = text("/config/transType").filter(|_| kind == "transformation");
        if let Some(name) = transformation.filter(|name| NEW_TRANSFORMATIONS.contains(name)) {
            add(format!("{pointer}/config/transType"), name);
        }
        if node.pointer("/config/vrl").is_some() {
            add(format!("{pointer}/config/vrl"), "vrl");
        }
        for name in ["on_error", "onError"] {
            let path = format!("/config/{name}");
            if text(&path).is_some_and(|value| value != "fail") {
                add(format!("{pointer}{path}"), name);
            }
        }
    }
    let edges = workflow.get("edges").and_then(Value::as_array);
    for (index, edge) in edges.into_iter().flatten().enumerate() {
        for path in ["/label", "/config/label"] {
            if edge.pointer(path).and_then(Value::as_str) == Some("error") {
                add(format!("/workflow/edges/{index}{path}"), "error");
            }
        }
    }
    problems
}

/// Returns the parts of a workflow, other than its buffer, that level 6 does not support.
pub(super) fn workflow_unsupported_at_level_6(
    member: &OutdatedMember,
    workflow: &Value,
) -> Vec<DocumentDiagnostic> {
    let keys = ["idempotency", "verify"].into_iter();
    let keys = keys.filter(|name| !workflow[*name].is_null());
    let keys = keys.map(|name| problem(member, &format!("/workflow/{name}"), name));
    let steps = workflow["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate();
    let steps = steps
        .filter(|(_, step)| step["type"] == "outbox")
        .map(|(index, _)| problem(member, &format!("/workflow/nodes/{index}/type"), "outbox"));
    keys.chain(steps).collect()
}

/// Finds the step settings that an older member would accept, but run with a different result.
pub(super) fn steps_unsupported_at_level_7(
    member: &OutdatedMember,
    workflow: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut problems = Vec::new();
    let steps = workflow["nodes"].as_array().into_iter().flatten();
    for (index, step) in steps.enumerate() {
        let config = &step["config"];
        let is_aggregate = step["type"] == "aggregate";
        let program = config["vrl"].as_str().unwrap_or_default();
        for (key, feature, is_used) in [
            (
                "time_zone",
                "time_zone",
                is_aggregate && !config["time_zone"].is_null(),
            ),
            (
                "offset",
                "offset",
                is_aggregate && !config["offset"].is_null(),
            ),
            (
                "format",
                "excel",
                step["type"] == "convert" && config["format"] == "excel",
            ),
            (
                "vrl",
                "unnest",
                program.contains("unnest(") || program.contains("unnest!"),
            ),
        ] {
            if is_used {
                let pointer = format!("/workflow/nodes/{index}/config/{key}");
                problems.push(problem(member, &pointer, feature));
            }
        }
    }
    problems
}

/// Returns the parts of a workflow that level 8 does not support.
pub(super) fn unsupported_at_level_8(
    member: &OutdatedMember,
    workflow: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut problems = Vec::new();
    if workflow.get("edition").is_some() {
        problems.push(problem(member, "/workflow/edition", "edition"));
    }

    let steps = workflow["nodes"].as_array().into_iter().flatten();
    for (index, step) in steps
        .enumerate()
        .filter(|(_, step)| step["type"] == "lookup")
    {
        let config = &step["config"];
        let pointer = format!("/workflow/nodes/{index}/config");
        for key in ["rate_limit", "method", "headers", "body"] {
            if !config[key].is_null() {
                problems.push(problem(member, &format!("{pointer}/{key}"), key));
            }
        }
        if super::connectors::has_placeholder(&config["path"]) {
            problems.push(problem(member, &format!("{pointer}/path"), "placeholders"));
        }
    }
    problems
}

/// Finds unsupported condition keys anywhere in the steps.
pub(super) fn check_conditions(
    member: &OutdatedMember,
    pointer: &str,
    value: &Value,
    problems: &mut Vec<DocumentDiagnostic>,
) {
    match value {
        Value::Object(members) => {
            let is_condition = members.contains_key("operator") && members.contains_key("field");
            for (name, value) in members {
                let pointer = format!("{pointer}/{name}");
                if is_condition && NEW_IN_CONDITIONS.contains(&&**name) {
                    problems.push(problem(member, &pointer, name));
                }
                check_conditions(member, &pointer, value, problems);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check_conditions(member, &format!("{pointer}/{index}"), item, problems);
            }
        }
        _ => {}
    }
}
