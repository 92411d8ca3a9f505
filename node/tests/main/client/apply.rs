//! Tests `hermod apply`, which syncs a server with configuration files.

use std::fs;

use serde_json::{Value, json};

use super::{ClientFixture, bundle};
use crate::documents::write;

#[test]
fn apply_updates_only_changed_objects() {
    let fixture = ClientFixture::signed_in();
    let directory = fixture.path().join("bundles");
    fs::create_dir(&directory).unwrap();
    let mut bundle = bundle();
    bundle["workflow"]["active"] = json!(true);
    write(&directory, "orders.json", &bundle);
    let results = |report: &Value| -> Vec<String> {
        let objects = report["objects"].as_array().unwrap();
        let result_of = |object: &Value| object["result"].as_str().unwrap().to_owned();
        objects.iter().map(result_of).collect()
    };

    let stdout = fixture.ok(&["apply", "-f", "bundles", "--dry-run"]);
    assert!(
        stdout.contains("workflow `orders`: would be created"),
        "{stdout}"
    );
    assert_eq!(fixture.json(&["workflow", "list"]), json!({"data": []}));

    let report = fixture.json(&["apply", "-f", "bundles"]);
    assert_eq!(results(&report), ["created"; 3], "{report}");
    let shown = fixture.json(&["workflow", "show", "orders"]);
    assert_eq!(shown["active"], false, "nothing runs until it is started");
    let report = fixture.json(&["apply", "-f", "bundles"]);
    assert_eq!(results(&report), ["unchanged"; 3], "{report}");
    assert_eq!(
        fixture.json(&["workflow", "show", "orders"])["etag"],
        shown["etag"]
    );

    bundle["sinks"][0]["config"]["filename"] = json!("other.ndjson");
    bundle["workflow"]["max_retries"] = json!(3);
    write(&directory, "orders.json", &bundle);
    let stdout = fixture.ok(&["apply", "-f", "bundles", "--dry-run"]);
    for line in [
        "source `hook`: unchanged",
        "sink `file`: would be updated",
        "  ~ /config/filename: \"out.ndjson\" -> \"other.ndjson\"",
        "  ~ /max_retries: 0 -> 3",
        "0 would be created, 2 would be updated, 1 unchanged",
    ] {
        assert!(stdout.contains(line), "{line} in {stdout}");
    }
    assert_eq!(
        fixture.json(&["workflow", "show", "orders"])["etag"],
        shown["etag"]
    );
    let report = fixture.json(&["apply", "-f", "bundles", "--start", "--message", "three"]);
    assert_eq!(
        results(&report),
        ["unchanged", "updated", "updated"],
        "{report}"
    );
    assert_eq!(report["objects"][2]["started"], true);
    let report = fixture.json(&["apply", "-f", "bundles", "--start"]);
    assert_eq!(results(&report), ["unchanged"; 3], "{report}");
    assert_eq!(
        report["objects"][2]["started"], false,
        "the workflow is already running"
    );
    let versions = fixture.json(&["workflow", "versions", "orders"]);
    assert_eq!(versions["data"][0]["message"], "three", "{versions}");

    // Applying an exported workflow changes nothing.
    let exported = fixture.ok(&["workflow", "export", "orders"]);
    fs::write(directory.join("orders.json"), exported).unwrap();
    let report = fixture.json(&["apply", "-f", "bundles"]);
    assert_eq!(results(&report), ["unchanged"; 3], "{report}");
}

#[test]
fn i10_apply_redacts_secrets_and_honors_keep_secrets() {
    let fixture = ClientFixture::signed_in();
    let mut bundle = bundle();
    bundle["sources"][0]["config"]["secret"] = json!("hunter2-hunter2");
    fixture.write("orders.json", &bundle);
    let json_output = fixture.ok(&["apply", "-f", "orders.json", "--output", "json"]);
    assert!(!json_output.contains("hunter2"), "{json_output}");
    let stdout = fixture.ok(&["apply", "-f", "orders.json", "--dry-run"]);
    assert!(
        stdout.contains("/config/secret: secret (cannot be compared)"),
        "{stdout}"
    );
    let stdout = fixture.ok(&["apply", "-f", "orders.json", "--keep-secrets"]);
    assert!(stdout.contains("source `hook`: unchanged"), "{stdout}");

    // Set a new secret reference, then replace the reference with a literal secret.
    bundle["sources"][0]["config"]["secret"] = json!("${env:SOME_SECRET}");
    fixture.write("orders.json", &bundle);
    fixture.ok(&["apply", "-f", "orders.json"]);
    let stdout = fixture.ok(&["apply", "-f", "orders.json"]);
    assert!(stdout.contains("source `hook`: unchanged"), "{stdout}");
    bundle["sources"][0]["config"]["secret"] = json!("hunter3-hunter3");
    fixture.write("orders.json", &bundle);
    for output_format in ["table", "json"] {
        let stdout = fixture.ok(&[
            "apply",
            "-f",
            "orders.json",
            "--dry-run",
            "--output",
            output_format,
        ]);
        assert!(
            stdout.contains("[secret]") && !stdout.contains("hunter3"),
            "{stdout}"
        );
    }
    let stdout = fixture.ok(&["source", "show", "hook"]);
    assert!(stdout.contains("${env:SOME_SECRET}"), "{stdout}");
}

#[test]
fn apply_warns_of_other_workflows_and_of_secrets_that_stay() {
    let fixture = ClientFixture::signed_in();
    let apply = |id: &str, sink: Value| {
        fixture.write(
            "w.json",
            &json!({"id": id, "source": {"type": "webhook", "path": id}, "sinks": {"crm": sink}}),
        );
        let output = fixture.run(&["apply", "-f", "w.json"]);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let url = "http://127.0.0.1:9/";
    let secret = format!("whsec_{}", "A".repeat(32));
    apply(
        "first",
        json!({"type": "http", "url": url, "signing_secret": secret}),
    );

    let warnings = apply("first", json!({"type": "http", "url": url}));
    assert!(
        warnings.contains("keeps its stored `signing_secret`"),
        "{warnings}"
    );

    let warnings = apply(
        "first",
        json!({"type": "http", "url": url, "signing_secret": null}),
    );
    assert!(!warnings.contains("sink `crm`"), "{warnings}");

    let warnings = apply("second", json!({"type": "stdout"}));
    assert!(
        warnings.contains("sink `crm` also changes for workflow `first`"),
        "{warnings}"
    );
}
