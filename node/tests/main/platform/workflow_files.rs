//! Interaction between workflows declared in a directory and changes made by users.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{TestPlatform, call, post};
use crate::{
    documents::{lines, webhook_to_file, write},
    http::TestHttpClient,
    process::{run, text, wait_for},
};

/// A node whose workflow directory contains one document, `workflows/a.json`.
struct WorkflowFileFixture {
    directory: tempfile::TempDir,
    platform: TestPlatform,
}

impl WorkflowFileFixture {
    fn start(document: &Value) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("workflows")).unwrap();
        write(&directory.path().join("workflows"), "a.json", document);
        let platform = TestPlatform::start(directory.path(), &[]);
        Self {
            directory,
            platform,
        }
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    fn write_workflow_file(&self, document: &Value) {
        write(&self.path().join("workflows"), "a.json", document);
    }

    fn restart(&mut self) {
        let directory = self.directory.path().to_owned();
        self.platform.restart(&directory);
    }

    fn get(&self, path: &str) -> Value {
        let response = self.platform.call("GET", path, &Value::Null);
        match response.status {
            404 => Value::Null,
            _ => response.json(),
        }
    }

    fn workflow(&self) -> Value {
        self.get("/api/workflows/orders")
    }

    /// Saves a bundle through the API, as a user would.
    fn edit(&self, bundle: &Value) {
        let path = "/api/workflows/import?replace=true";
        let saved = self.platform.call("POST", path, bundle);
        assert_eq!(saved.status, 201, "{}", text(&saved.body));
    }

    /// Deletes the workflow and returns whether that succeeded.
    fn delete(&self) -> bool {
        let etag = self.workflow()["etag"].as_str().unwrap().to_owned();
        let token = &self.platform.token;
        let headers = format!("authorization: Bearer {token}\r\nif-match: {etag}\r\n");
        let mut client = TestHttpClient::connect(self.platform.node.address).unwrap();
        let path = "/api/workflows/orders?discard=true";
        client
            .request("DELETE", path, &headers, b"")
            .unwrap()
            .status
            == 204
    }
}

fn workflow_named(name: &str) -> Value {
    let mut document = webhook_to_file();
    document["workflow"]["name"] = json!(name);
    document
}

#[test]
fn edit_stop_and_delete_persist_until_file_changes() {
    let mut fixture = WorkflowFileFixture::start(&workflow_named("From the file"));
    fixture.edit(&workflow_named("Edited"));
    fixture.restart();
    let edited = fixture.workflow();
    assert_eq!(
        (&edited["name"], &edited["version"]),
        (&json!("Edited"), &json!(2))
    );
    assert_eq!(edited["active"], true);

    fixture.platform.stop_workflow("orders");
    fixture.restart();
    assert_eq!(
        fixture.workflow()["active"],
        false,
        "the workflow stays stopped"
    );

    wait_for("the workflow is deleted", || fixture.delete().then_some(()));
    fixture.restart();
    assert_eq!(
        fixture.workflow(),
        Value::Null,
        "the workflow stays deleted"
    );

    fixture.write_workflow_file(&workflow_named("Changed"));
    fixture.restart();
    let recreated = fixture.workflow();
    assert_eq!(
        (&recreated["name"], &recreated["active"]),
        (&json!("Changed"), &json!(true))
    );
    assert_eq!(post(fixture.platform.node.address, "in", b"again"), 200);
    fixture.platform.node.stop();
    assert_eq!(
        lines(&fixture.directory.path().join("out.ndjson")),
        ["again"]
    );
}

#[test]
fn changed_file_overrides_edit_and_keeps_version_history() {
    let mut fixture = WorkflowFileFixture::start(&workflow_named("From the file"));
    let mut edited = workflow_named("Edited");
    edited["sinks"][0]["config"]["filename"] = json!("edited.ndjson");
    fixture.edit(&edited);
    // Only objects that changed in the file override user edits.
    fixture.write_workflow_file(&workflow_named("Changed"));
    fixture.restart();
    assert_eq!(fixture.workflow()["name"], "Changed");
    let sink = fixture.get("/api/sinks/file");
    assert_eq!(sink["config"]["filename"], "edited.ndjson");
    let versions = fixture.get("/api/workflows/orders/versions");
    let newest = versions["data"][0]["message"].as_str().unwrap();
    assert!(
        newest.ends_with("a.json; replaces version 2 by `admin`"),
        "{newest}"
    );
    let previous = fixture.get("/api/workflows/orders/versions/2");
    assert_eq!(previous["document"]["name"], "Edited");
    let stderr = fixture.platform.node.stderr();
    assert!(stderr.contains("overwrites manual edits"), "{stderr}");

    // Sinks are not versioned, so the audit log records the previous value.
    let mut changed = workflow_named("Changed");
    changed["sinks"][0]["config"]["filename"] = json!("changed.ndjson");
    fixture.write_workflow_file(&changed);
    fixture.restart();
    let sink = fixture.get("/api/sinks/file");
    assert_eq!(sink["config"]["filename"], "changed.ndjson");
    let audit_log = fixture.get("/api/audit?entity_kind=sink");
    let entry = &audit_log["data"][0];
    let before = entry.pointer("/details/before/config/filename");
    assert_eq!(before, Some(&json!("edited.ndjson")), "{audit_log}");
    fixture.platform.node.stop();
}

#[test]
fn invalid_files_are_reported_and_valid_files_run() {
    let mut fixture = WorkflowFileFixture::start(&webhook_to_file());
    let workflows = fixture.path().join("workflows");
    let document = |id: &str| {
        let mut document = webhook_to_file();
        document["workflow"]["id"] = json!(id);
        document["sources"][0]["config"]["path"] = json!(id);
        document.to_string()
    };
    let write_file = |name: &str, text: &str| fs::write(workflows.join(name), text).unwrap();
    write_file("broken.yaml", "workflow:\n  id: broken\n  nodes: [\n");
    write_file("marked.yml", &format!("\u{feff}{}", document("marked")));
    write_file("twice.json", &document("twice"));
    write_file("twice-copy.json", &document("twice"));
    // Temporary and backup files left by editors.
    for name in [
        ".hidden.json",
        "#a.json#",
        "a.json~",
        "a.json.bak",
        ".a.json.swp",
    ] {
        write_file(name, "no document");
    }
    fixture.restart();
    let node = &fixture.platform.node;
    for path in ["in", "marked"] {
        wait_for(path, || {
            (post(node.address, path, b"x") == 200).then_some(())
        });
    }
    assert_eq!(
        post(node.address, "twice", b"x"),
        404,
        "the path is ambiguous"
    );
    let stderr = node.stderr();
    assert!(
        stderr.contains("broken.yaml") && stderr.contains("\"line\":"),
        "{stderr}"
    );
    assert!(stderr.contains("twice-copy.json"), "{stderr}");
    assert!(
        !stderr.contains("no document") && !stderr.contains('~'),
        "{stderr}"
    );
    fixture.platform.node.stop();
}

#[test]
fn workflow_keeps_running_and_warns_once_when_file_is_removed() {
    let mut fixture = WorkflowFileFixture::start(&webhook_to_file());
    let file = fixture.path().join("workflows/a.json");
    fs::remove_file(&file).unwrap();
    let warning = "file was removed from the directory";
    for expect_warning in [true, false] {
        fixture.restart();
        let address = fixture.platform.node.address;
        wait_for("the workflow runs", || {
            (post(address, "in", b"x") == 200).then_some(())
        });
        assert_eq!(
            fixture.platform.node.stderr().contains(warning),
            expect_warning
        );
    }
    // A directory that was temporarily missing does not revert edits.
    fixture.edit(&workflow_named("Edited"));
    fixture.write_workflow_file(&webhook_to_file());
    fixture.restart();
    assert_eq!(fixture.workflow()["name"], "Edited");
    fixture.platform.node.stop();
}

#[test]
#[ignore = "long: a rarer case"]
fn nodes_with_separate_directories_do_not_revert_each_other() {
    let directory = tempfile::tempdir().unwrap();
    let key = "5".repeat(64);
    let store = [
        "--db-type=sqlite",
        "--db-conn",
        "../../meta.db",
        "--store-key",
        &key,
    ];
    for name in ["one", "two"] {
        let node_dir = directory.path().join(name);
        fs::create_dir_all(node_dir.join("workflows")).unwrap();
        write(
            &node_dir.join("workflows"),
            "a.json",
            &workflow_named("Old"),
        );
    }
    let arguments = |name: &'static str| [&["--node-name", name], &store[..]].concat();
    let node_dir = |name: &str| directory.path().join(name);
    let route = "/api/workflows/orders";
    let first = TestPlatform::start(&node_dir("one"), &arguments("one"));
    let second = TestPlatform::start_node(&node_dir("two"), &arguments("two"));
    let get_workflow = |address| call(address, &first.token, "GET", route, &Value::Null).json();
    // Update the file on one node, then edit through the API. The other node's file is updated
    // later.
    second.stop();
    write(
        &node_dir("two").join("workflows"),
        "a.json",
        &workflow_named("New"),
    );
    let second = TestPlatform::start_node(&node_dir("two"), &arguments("two"));
    assert_eq!(get_workflow(second.address)["name"], "New");
    let saved = first.call(
        "POST",
        "/api/workflows/import?replace=true",
        &workflow_named("Edited"),
    );
    assert_eq!(saved.status, 201);
    let TestPlatform { node, token } = first;
    node.stop();
    let node = TestPlatform::start_node(&node_dir("one"), &arguments("one"));
    let get_workflow = |address| call(address, &token, "GET", route, &Value::Null).json();
    assert_eq!(
        get_workflow(node.address)["name"],
        "Edited",
        "its file is unchanged"
    );
    node.stop();
    write(
        &node_dir("one").join("workflows"),
        "a.json",
        &workflow_named("New"),
    );
    let node = TestPlatform::start_node(&node_dir("one"), &arguments("one"));
    assert_eq!(
        get_workflow(node.address)["name"],
        "Edited",
        "the other node already applied this file"
    );
    node.stop();
    second.stop();
}

#[test]
fn first_start_fails_without_any_valid_workflow() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.yaml"), "workflow: [").unwrap();
    let arguments = ["--mode=standalone", "--workflows", ".", "--port=0"];
    let output = run(directory.path(), &arguments);
    assert_eq!(output.status.code(), Some(2), "{}", text(&output.stderr));
}
