//! The short form of a workflow, in files and in the API.

mod conversion;
mod templates;

use std::fs;

use serde_json::{Value, json};

use crate::{
    documents::lines,
    http::post,
    platform::TestPlatform,
    process::{run, text, wait_for},
};

const SOURCE: &str = "source: {type: file, local_path: in.csv, mode: once}";

#[test]
fn every_spelling_delivers_the_same_rows() {
    for document in [
        format!("{SOURCE}\nsteps:\n  - filter: total > 100\nsink: stdout"),
        format!("{SOURCE}\nsteps: {{filter: .total>=150}}\nsinks: [{{stdout: null}}]"),
        format!("{SOURCE}\nsteps:\n  - filter: item == 'desk'\nsinks: {{out: {{type: stdout}}}}"),
        format!("workflow:\n  {SOURCE}\n  steps: [filter: .item == \"desk\"]\n  sink: stdout"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        fs::write(
            directory.path().join("in.csv"),
            "item,total\npen,20\ndesk,150\n",
        )
        .unwrap();
        fs::write(directory.path().join("my orders.yaml"), &document).unwrap();

        let output = run(directory.path(), &["run", "my orders.yaml", "--port=0"]);
        let printed = text(&output.stdout);
        assert!(
            output.status.success(),
            "{document}\n{}",
            text(&output.stderr)
        );
        assert!(
            printed.contains("desk") && !printed.contains("\"pen\""),
            "{document}\n{printed}"
        );
    }
}

#[test]
fn a_wrong_guess_gets_one_error_at_its_line() {
    let directory = tempfile::tempdir().unwrap();
    #[rustfmt::skip]
    let guesses = [
        ("sink:\n  type: postgres\n  url: postgres://u:hunter2@h/d", "4: /sink/url:", "mean `connection_string`"),
        ("sink:\n  file:\n    path: out", "4: /sink/file/path:", "mean `filename`"),
        ("sink:\n  type: stdout\n  bacth: {}", "4: /sink/bacth:", "mean `batch`"),
        ("sink: console", "2: /sink:", "mean `stdout`"),
        ("sink: postgres://u:hunter2@h/d", "2: /sink:", "needs a `type`"),
        ("sink:\n  type: mongodb\n  id: sku", "4: /sink/id:", "ambiguous"),
        ("sink: stdout\nsteps:\n  - filter: a == b", "4: /steps/0/filter:", "one comparison"),
        ("output: stdout", "2: /output:", "mean `sink`"),
        ("", "1:", "has no sink"),
        ("sinks:\n  - stdout\n  - stdout", "4: /sinks/1:", "Give the new one an `id`"),
        ("sink: stdout\nid: a/b", "3: /id:", "is invalid"),
        ("sink: stdout\nbufer: {}", "3: /bufer:", "mean `buffer`"),
        ("sink: stdout\nfilter: a > 1", "3: /filter:", "under `steps`"),
        ("sink: stdout\nsteps:\n  - filtre: a > 1", "4: /steps/0/filtre:", "mean `filter`"),
        ("sink: stdout\nsteps:\n  - type: filter\n    condition: a", "5: /steps/0/condition:", "mean `vrl`"),
        ("sink: stdout\nsteps:\n  - rename: {id: key}", "4: /steps/0:", "OLD: NEW"),
        ("sink: stdout\nsteps:\n  - count: {to: a}\n  - count: {to: b}", "5: /steps/1:", "keeps its state"),
        ("sink: stdout\nsteps:\n  - switch: {}", "4: /steps/0:", "long form"),
    ];
    for (rest, location, advice) in guesses {
        fs::write(directory.path().join("w.yaml"), format!("{SOURCE}\n{rest}")).unwrap();
        let output = run(directory.path(), &["validate", "w.yaml"]);
        let printed = text(&output.stdout);

        assert_eq!(output.status.code(), Some(2), "{rest}");
        assert_eq!(printed.lines().count(), 1, "{printed}");
        assert!(
            printed.starts_with(&format!("w.yaml:{location}")),
            "{printed}"
        );
        assert!(
            printed.contains(advice) && !printed.contains("hunter2"),
            "{printed}"
        );
    }
}

#[test]
fn i3_position_and_state_survive_new_steps_new_sinks_and_conversion() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let deliver = |document: &str, rows: &str| {
        fs::write(directory.join("w.yaml"), document).unwrap();
        fs::write(directory.join("in.csv"), rows).unwrap();
        let output = run(directory, &["run", "w.yaml", "--port=0"]);
        assert!(output.status.success(), "{}", text(&output.stderr));
        lines(&directory.join("out")).len()
    };
    let step = "deduplicate: {by: [key], within: 1d}";
    let sink = "{type: file, filename: out}";

    let first = format!("{SOURCE}\nsteps: [{step}]\nsink: {sink}");
    assert_eq!(deliver(&first, "key,n\na,1\nb,2\n"), 2);

    let extended = format!(
        "name: Orders\n{SOURCE}\nsteps: [filter: n > 0, {step}]\n\
         sinks: [{{id: new, type: file, filename: new}}, {sink}]"
    );
    assert_eq!(deliver(&extended, "key,n\na,1\nb,2\na,3\nc,4\n"), 3);

    let long = text(&run(directory, &["convert", "w.yaml"]).stdout);
    assert_eq!(deliver(&long, "key,n\na,1\nb,2\na,3\nc,4\nc,5\nd,6\n"), 4);
}

#[test]
fn api_validates_creates_updates_and_imports_the_short_form() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let mut document = json!({
        "id": "orders",
        "active": true,
        "source": {"type": "webhook", "path": "orders"},
        "sink": {"type": "file", "path": "out"},
    });

    let findings = platform
        .call("POST", "/api/workflows/validate", &document)
        .json();
    assert_eq!(
        findings["problems"][0]["pointer"], "/sink/path",
        "{findings}"
    );
    let rejected = platform.call("POST", "/api/workflows", &document).json();
    assert_eq!(rejected["errors"][0]["pointer"], "/sink/path", "{rejected}");

    document["sink"] = json!({"type": "file", "filename": "out"});
    let created = platform.call("POST", "/api/workflows", &document);
    assert_eq!(created.status, 201, "{}", text(&created.body));
    assert_eq!(
        platform.call("POST", "/api/workflows", &document).status,
        409
    );
    wait_for("the webhook is accepted", || {
        (post(platform.node.address, "orders", b"{}").status == 200).then_some(())
    });
    wait_for("the message is delivered", || {
        lines(&directory.path().join("out")).pop()
    });

    document["source"]["secret"] = "hunter2".into();
    let if_match = format!("if-match: {}\r\n", created.header("etag").unwrap());
    let update = |body: &Value| platform.call_with("PUT", "/api/workflows/orders", &if_match, body);
    let updated = update(&document).json();
    assert_eq!(updated["version"], 2, "{updated}");
    assert_eq!(updated["active"], true);
    assert_eq!(update(&document).status, 412);

    // I10: the secret is stored with the source, and masked like any other.
    let exported = platform.call("GET", "/api/workflows/orders/export", &Value::Null);
    assert_eq!(exported.json()["sources"][0]["id"], "orders-webhook");
    assert!(!text(&exported.body).contains("hunter2"));

    let other = json!({"id": "other", "active": true, "source": "generator", "sink": "stdout"});
    assert_eq!(update(&other).status, 422);
    let imported = platform
        .call("POST", "/api/workflows/import", &other)
        .json();
    assert_eq!(imported["active"], false, "{imported}");
}
