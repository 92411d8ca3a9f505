//! Unknown keys are rejected in every new document, and ignored with a warning in a stored one.

use std::fs;

use serde_json::{Value, json};

use super::workflow_with_steps;
use crate::{
    documents::{directory_with, lines, write},
    platform::{TestPlatform, list_files, post},
    process::{NodeProcess, run, text, wait_for},
};

/// Objects with user-defined keys.
const FREE_FORM: [&str; 6] = [
    "fields", "schema", "payload", "expect", "metadata", "headers",
];

/// Returns every step type with a valid configuration.
fn steps() -> Vec<(&'static str, Value)> {
    let conditions = json!({"conditions": [{"field": "a", "operator": "=", "value": "1"}]});
    let mut steps = vec![
        ("condition", conditions.clone()),
        ("filter", conditions),
        ("mapping", json!({"fields": {"a": 1}})),
    ];
    let step_types = hermod_engine::node_types().into_iter();
    steps.extend(step_types.map(|step| (step.kind, step.example)));
    steps
}

/// Collects the pointers of all objects with fixed keys.
fn collect_object_pointers(value: &Value, pointer: &str, pointers: &mut Vec<String>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        collect_object_pointers(item, &format!("{pointer}/{index}"), pointers);
    }
    if let Some(members) = value.as_object() {
        pointers.push(pointer.to_owned());
        for (key, member) in members {
            if !FREE_FORM.contains(&key.as_str()) {
                collect_object_pointers(member, &format!("{pointer}/{key}"), pointers);
            }
        }
    }
}

/// Returns a bundle that uses every configuration section other than steps.
fn all_sections() -> Value {
    let mut bundle = workflow_with_steps("w", &[]);
    let workflow = &mut bundle["workflow"];
    workflow["buffer"] = json!({"type": "file"});
    workflow["require"] = json!({"confirms": "durable"});
    workflow["keep"] = json!({"for": "1h"});
    workflow["edges"][0]["config"] = json!({"label": ""});
    workflow["tests"] =
        json!([{"name": "t", "message": {"payload": {"a": 1}}, "expect": {"w-out": [{"a": 1}]}}]);
    bundle["schemas"] = json!([{"name": "s", "type": "json", "schema": "{}"}]);
    bundle["sources"][0]["decode"] = json!({"format": "json"});
    let sink = &mut bundle["sinks"][0];
    sink["encode"] = json!({"format": "json", "pretty": false});
    sink["batch"] = json!({"messages": 10});
    sink["retry"] = json!({"max_retries": 1});
    bundle
}

#[test]
fn misspelled_key_is_rejected_in_every_step_type_and_section() {
    let directory = tempfile::tempdir().unwrap();
    let step_cases = steps().into_iter();
    let step_cases = step_cases.map(|step| {
        (
            workflow_with_steps("w", &[step]),
            "/workflow/nodes/1/config",
        )
    });
    let (mut files, mut expected) = (Vec::new(), Vec::new());
    for (bundle, root) in step_cases.chain([(all_sections(), "")]) {
        let mut pointers = Vec::new();
        collect_object_pointers(bundle.pointer(root).unwrap(), root, &mut pointers);
        for pointer in pointers {
            let mut bundle = bundle.clone();
            let object = bundle
                .pointer_mut(&pointer)
                .unwrap()
                .as_object_mut()
                .unwrap();
            let key = object.keys().max_by_key(|key| key.len()).unwrap().clone();
            object.insert(format!("{key}x"), object[&key].clone());
            let file = format!("w{}.json", files.len());
            write(directory.path(), &file, &bundle);
            let error = format!("{pointer}/{key}x: unknown key `{key}x`. Did you mean `{key}`?");
            expected.push((format!("{file}:"), error));
            files.push(file);
        }
    }
    let mut arguments = vec!["validate"];
    arguments.extend(files.iter().map(String::as_str));
    let output = run(directory.path(), &arguments);
    assert!(!text(&output.stdout).contains("is valid"));
    assert!(!output.status.success());
    let printed = text(&output.stdout) + &text(&output.stderr);
    let unknown: Vec<_> = printed
        .lines()
        .filter(|line| line.contains("unknown key `"))
        .collect();
    for (file, error) in &expected {
        let matches = |line: &&str| line.contains(file) && line.contains(error);
        assert!(unknown.iter().any(matches), "{file} {error}\n{printed}");
    }
    assert_eq!(
        unknown.len(),
        expected.len(),
        "a known key was rejected: {printed}"
    );
}

#[test]
fn misspelled_required_key_is_reported_as_both_unknown_and_missing() {
    let bundle = workflow_with_steps("w", &[("foreach", json!({"feild": "items"}))]);
    let directory = directory_with(&bundle);
    let output = run(directory.path(), &["run", "w.json"]);
    let printed = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains("`field` is missing"), "{printed}");
    assert!(
        printed.contains("unknown key `feild`. Did you mean `field`?"),
        "{printed}"
    );
}

#[test]
fn accepts_file_buffer_as_buffer_type() {
    let mut bundle = workflow_with_steps("w", &[]);
    bundle["workflow"]["buffer"] = json!({"type": "file_buffer"});
    // The workflow uses acknowledgment level `durable`, which requires a disk buffer.
    let directory = directory_with(&bundle);
    let output = run(directory.path(), &["validate", "w.json"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
}

#[test]
fn stored_workflow_with_unknown_key_runs_with_warning_but_cannot_be_saved() {
    const PATH: &str = "/api/workflows/w";
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--db-type=sqlite"]);
    let bundle = workflow_with_steps(
        "w",
        &[("mask", json!({"fields": ["email"], "names": ["phone"]}))],
    );
    assert_eq!(
        platform
            .call("POST", "/api/workflows/import", &bundle)
            .status,
        201
    );
    let TestPlatform { node, token } = platform;
    node.stop();
    // Misspell the key in the store to simulate a document saved by an earlier release.
    for file in list_files(directory.path()) {
        let Ok(mut bytes) = fs::read(&file) else {
            continue;
        };
        if bytes.starts_with(b"SQLite format 3") {
            while let Some(offset) = bytes.windows(9).position(|text| text == br#""names":["#) {
                bytes[offset..offset + 7].copy_from_slice(br#""nmaes""#);
            }
            fs::write(file, bytes).unwrap();
        }
    }
    let arguments = ["--mode=standalone", "--grpc-port=off", "--db-type=sqlite"];
    let node = NodeProcess::start(directory.path(), &arguments);
    let platform = TestPlatform { node, token };
    let get = |path: &str| platform.call("GET", &format!("{PATH}{path}"), &Value::Null);
    for action in ["start", "stop", "start"] {
        let response = platform.call("POST", &format!("{PATH}/{action}"), &json!({}));
        assert_eq!(response.status, 200, "{action}: {}", text(&response.body));
    }
    wait_for("the webhook accepts a message", || {
        (post(platform.node.address, "w", br#"{"email":"a@b.c"}"#) == 200).then_some(())
    });
    let written = || lines(&directory.path().join("w.ndjson")).pop();
    assert_eq!(
        wait_for("the message is delivered", written),
        r#"{"email":"***"}"#
    );
    let warning = "unknown key `nmaes`. Did you mean `names`?";
    wait_for("a status warning", || {
        text(&get("/status").body).contains(warning).then_some(())
    });
    wait_for("a logged warning", || {
        platform.node.stderr().contains(warning)
    });
    let findings = get("/validate").json();
    assert_eq!(findings["valid"], true, "{findings}");
    assert!(findings.to_string().contains(warning), "{findings}");

    let exported = get("/export").json();
    let saved = platform.call("POST", "/api/workflows/import?replace=true", &exported);
    assert_eq!(saved.status, 422);
    assert!(text(&saved.body).contains(warning));
    let mut copy = exported["workflow"].clone();
    copy["id"] = "copy".into();
    let saved = platform.call("POST", "/api/workflows", &copy);
    assert_eq!(saved.status, 422);
    assert!(text(&saved.body).contains(warning));
}
