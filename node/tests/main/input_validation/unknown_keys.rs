//! Unknown keys are rejected in every new document, and ignored with a warning in a stored one.

use std::fs;

use serde_json::{Value, json};

use super::through;
use crate::{
    documents::{directory_with, lines, write},
    platform::{Platform, post, walk},
    process::{Node, run, text, wait_for},
};

/// Objects whose keys users choose.
const FREE_FORM: [&str; 5] = ["fields", "schema", "payload", "expect", "metadata"];

/// Returns every step type with a valid configuration.
fn steps() -> Vec<(&'static str, Value)> {
    let conditions = json!({"conditions": [{"field": "a", "operator": "=", "value": "1"}]});
    let mut steps = vec![
        ("condition", conditions.clone()),
        ("filter", conditions),
        ("mapping", json!({"fields": {"a": 1}})),
    ];
    let described = hermod_engine::node_types().into_iter();
    steps.extend(described.map(|step| (step.kind, step.example)));
    steps
}

/// Collects the pointers of all objects with fixed keys.
fn objects(value: &Value, pointer: &str, found: &mut Vec<String>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        objects(item, &format!("{pointer}/{index}"), found);
    }
    if let Some(members) = value.as_object() {
        found.push(pointer.to_owned());
        for (key, member) in members {
            if !FREE_FORM.contains(&key.as_str()) {
                objects(member, &format!("{pointer}/{key}"), found);
            }
        }
    }
}

/// A bundle with every section outside of steps.
fn all_sections() -> Value {
    let mut bundle = through("w", &[]);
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
fn a_misspelt_key_is_rejected_in_every_step_type_and_section() {
    let directory = tempfile::tempdir().unwrap();
    let of_steps = steps().into_iter();
    let of_steps = of_steps.map(|step| (through("w", &[step]), "/workflow/nodes/1/config"));
    let (mut files, mut expected) = (Vec::new(), Vec::new());
    for (bundle, root) in of_steps.chain([(all_sections(), "")]) {
        let mut pointers = Vec::new();
        objects(bundle.pointer(root).unwrap(), root, &mut pointers);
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
            let error = format!("{pointer}/{key}x: unknown key `{key}x`; `{key}` may be meant");
            expected.push((format!("{file}:"), error));
            files.push(file);
        }
    }
    let mut arguments = vec!["validate"];
    arguments.extend(files.iter().map(String::as_str));
    let output = run(directory.path(), &arguments);
    assert!(!text(&output.stdout).contains("is valid"));
    assert!(!output.status.success());
    let said = text(&output.stdout) + &text(&output.stderr);
    let unknown: Vec<_> = said
        .lines()
        .filter(|line| line.contains("unknown key `"))
        .collect();
    for (file, error) in &expected {
        let is_found = |line: &&str| line.contains(file) && line.contains(error);
        assert!(unknown.iter().any(is_found), "{file} {error}\n{said}");
    }
    assert_eq!(
        unknown.len(),
        expected.len(),
        "a known key was rejected: {said}"
    );
}

#[test]
fn a_misspelt_required_key_is_named_beside_the_missing_one() {
    let bundle = through("w", &[("foreach", json!({"feild": "items"}))]);
    let directory = directory_with(&bundle);
    let output = run(directory.path(), &["run", "w.json"]);
    let said = text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(said.contains("`field` is missing"), "{said}");
    assert!(
        said.contains("unknown key `feild`; `field` may be meant"),
        "{said}"
    );
}

#[test]
fn file_buffer_is_a_buffer_type() {
    let mut bundle = through("w", &[]);
    bundle["workflow"]["buffer"] = json!({"type": "file_buffer"});
    // The workflow acknowledges at level `durable`, which only a buffer on disk can.
    let directory = directory_with(&bundle);
    let output = run(directory.path(), &["validate", "w.json"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
}

#[test]
fn a_stored_workflow_with_an_unknown_key_runs_with_a_warning_and_cannot_be_saved_again() {
    const PATH: &str = "/api/workflows/w";
    let directory = tempfile::tempdir().unwrap();
    let platform = Platform::start(directory.path(), &["--db-type=sqlite"]);
    let bundle = through(
        "w",
        &[("mask", json!({"fields": ["email"], "names": ["phone"]}))],
    );
    assert_eq!(
        platform
            .call("POST", "/api/workflows/import", &bundle)
            .status,
        201
    );
    let Platform { node, token } = platform;
    node.stop();
    // Misspells the key in the store, as an earlier release would have kept it.
    for file in walk(directory.path()) {
        let Ok(mut bytes) = fs::read(&file) else {
            continue;
        };
        if bytes.starts_with(b"SQLite format 3") {
            while let Some(at) = bytes.windows(9).position(|text| text == br#""names":["#) {
                bytes[at..at + 7].copy_from_slice(br#""nmaes""#);
            }
            fs::write(file, bytes).unwrap();
        }
    }
    let arguments = ["--mode=standalone", "--grpc-port=off", "--db-type=sqlite"];
    let node = Node::start(directory.path(), &arguments);
    let platform = Platform { node, token };
    let get = |path: &str| platform.call("GET", &format!("{PATH}{path}"), &Value::Null);
    for action in ["start", "stop", "start"] {
        let answer = platform.call("POST", &format!("{PATH}/{action}"), &json!({}));
        assert_eq!(answer.status, 200, "{action}: {}", text(&answer.body));
    }
    wait_for("the webhook takes a message", || {
        (post(platform.node.address, "w", br#"{"email":"a@b.c"}"#) == 200).then_some(())
    });
    let written = || lines(&directory.path().join("w.ndjson")).pop();
    assert_eq!(
        wait_for("the message is delivered", written),
        r#"{"email":"***"}"#
    );
    let warning = "unknown key `nmaes`; `names` may be meant";
    wait_for("the status warns", || {
        text(&get("/status").body).contains(warning).then_some(())
    });
    assert!(platform.node.errors().contains(warning));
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
