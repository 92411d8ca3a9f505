//! The format and VRL features that level 7 does not support.

use hermod_api::platform::DocumentDiagnostic;
use serde_json::Value;

use super::{OutdatedMember, problem};

/// First level that supports these features.
pub(super) const LEVEL: u32 = 8;

/// Returns the unsupported parts of a source or sink.
pub(super) fn in_connector(member: &OutdatedMember, document: &Value) -> Vec<DocumentDiagnostic> {
    let decode = &document["decode"];
    let is_container = decode["format"] == "avro" && decode["schema"].is_null();
    let schemas = ["/decode/schema", "/encode/schema", "/encode/key_schema"].map(|pointer| {
        let is_object = matches!(
            document.pointer(pointer),
            Some(Value::Object(_) | Value::Array(_))
        );
        (is_object, pointer, "schema: {…}")
    });

    schemas
        .into_iter()
        .chain([(is_container, "/decode", "{format: avro}")])
        .filter(|(is_used, ..)| *is_used)
        .map(|(_, pointer, feature)| problem(member, pointer, feature))
        .collect()
}

/// Returns the steps whose programs call `log`.
pub(super) fn in_workflow(member: &OutdatedMember, workflow: &Value) -> Vec<DocumentDiagnostic> {
    workflow["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate()
        .filter(|(_, step)| has_log_call(&step["config"]))
        .map(|(index, _)| problem(member, &format!("/workflow/nodes/{index}/config"), "log()"))
        .collect()
}

fn has_log_call(config: &Value) -> bool {
    match config {
        Value::Array(items) => items.iter().any(has_log_call),
        Value::Object(fields) => {
            config["vrl"].as_str().is_some_and(calls_log) || fields.values().any(has_log_call)
        }
        _ => false,
    }
}

fn calls_log(program: &str) -> bool {
    program
        .split_inclusive(|c: char| !c.is_alphanumeric() && c != '_' && c != '.')
        .any(|word| matches!(word, "log(" | "log!"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_new_features_are_reported() {
        let member = OutdatedMember {
            name: "n2".to_owned(),
            level: LEVEL - 1,
            version: None,
        };
        let count = |document| in_connector(&member, &document).len();

        assert_eq!(
            count(json!({"decode": {"format": "avro", "schema": "\"int\""}})),
            0
        );
        assert_eq!(
            count(json!({"decode": {"format": "avro", "schema": ["int"]}})),
            1
        );
        assert_eq!(count(json!({"decode": {"format": "avro"}})), 1);
        assert!(calls_log("if true { log(.) }"));
        assert!(!calls_log(". = parse_syslog!(.log)"));
    }
}
