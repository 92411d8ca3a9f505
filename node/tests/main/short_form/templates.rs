//! `hermod init`, and the JSON Schema that it writes.

use std::fs;

use hermod_engine::internal::to_short_form;
use serde_json::{Value, json};

use crate::{
    checkout::{find_files, root},
    documents::write,
    process::{run, text},
};

fn schema() -> Value {
    serde_json::from_slice(&run(root(), &["validate", "--print-schema"]).stdout).unwrap()
}

#[test]
fn init_creates_a_workflow_that_runs_and_never_overwrites_it() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    assert!(
        run(directory, &["init", "flows/2026.yaml"])
            .status
            .success()
    );
    assert!(directory.join("flows/.hermod.schema.json").exists());
    assert!(
        !run(directory, &["init", "mqtt-to-file", "flows/2026.yaml"])
            .status
            .success()
    );

    let output = run(directory, &["run", "flows/2026.yaml", "--port=0"]);
    assert!(
        text(&output.stdout).contains("hello"),
        "{}",
        text(&output.stderr)
    );
}

#[test]
fn init_offers_every_template_and_the_schema_accepts_both_its_forms() {
    let directory = tempfile::tempdir().unwrap();
    let validator = jsonschema::validator_for(&schema()).unwrap();

    for path in find_files(&root().join("examples/templates"), "yaml") {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let template = text(&run(directory.path(), &["init", name, "-"]).stdout);
        assert!(template.contains(&format!("id: {name}\n")), "{name}");

        let file = format!("{name}.json");
        run(
            directory.path(),
            &["import", path.to_str().unwrap(), "-o", &file],
        );
        let long: Value =
            serde_json::from_slice(&fs::read(directory.path().join(file)).unwrap()).unwrap();
        for document in to_short_form(&long).into_iter().chain([long]) {
            assert_eq!(
                validator
                    .validate(&document)
                    .err()
                    .map(|error| error.to_string()),
                None,
                "{document}"
            );
        }
    }

    for sink in [
        json!("console"),
        json!({"type": "file"}),
        json!({"stdout": {"path": "out"}}),
    ] {
        assert!(
            !validator.is_valid(&json!({"source": "generator", "sink": sink})),
            "{sink}"
        );
    }
}

#[test]
fn schema_lists_every_key_that_validation_accepts() {
    let directory = tempfile::tempdir().unwrap();
    let schema = schema();

    for (pointer, definition) in [
        ("", "workflow"),
        ("/source", "source.generator"),
        ("/sink", "sink.stdout"),
    ] {
        let mut document = json!({
            "source": {"type": "generator", "config": {}},
            "sink": {"type": "stdout", "config": {}},
        });
        document.pointer_mut(pointer).unwrap()["no_such_key"] = true.into();
        write(directory.path(), "w.json", &document);

        let printed = text(&run(directory.path(), &["validate", "w.json"]).stdout);
        let (_, keys) = printed.split_once("valid keys are").unwrap();
        // `active` has no effect on a source or sink.
        for key in keys
            .split('`')
            .skip(1)
            .step_by(2)
            .filter(|key| *key != "active")
        {
            let property = &schema["$defs"][definition]["properties"][key];
            assert!(!property.is_null(), "add `{key}` to `editor_schema.json`");
        }
    }
}
