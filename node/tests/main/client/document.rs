//! Creating, showing, updating, testing and deleting workflows, sources and sinks.

use std::{fs, io::Read, process::Stdio};

use serde_json::{Value, json};

use super::{ClientFixture, bundle};
use crate::{
    documents::lines,
    http,
    process::{hermod, text, wait_for},
};

#[test]
fn status_shows_the_kind_of_an_error_and_its_cause_once() {
    let fixture = ClientFixture::signed_in();
    let mut document = bundle();
    let address = format!("127.0.0.1:{}", hermod_testkit::free_port());
    let config = json!({"connection_string": format!("postgres://u@{address}/d"), "table": "t"});
    document["sinks"][0]["type"] = json!("postgres");
    document["sinks"][0]["config"] = config;
    document["sources"][0]["type"] = json!("file");
    document["sources"][0]["config"] = json!({"local_path": "in.ndjson"});
    fixture.write("orders.json", &document);
    fixture.ok(&["workflow", "create", "-f", "orders.json", "--start"]);
    let table = wait_for("the sink's error", || {
        let table = fixture.ok(&["workflow", "status", "orders"]);
        table.contains(&address).then_some(table)
    });
    assert!(table.contains("unavailable"), "{table}");
    assert!(table.contains("connecting"), "{table}");
    assert_eq!(table.matches(&address).count(), 1, "{table}");
    let status = fixture.json(&["workflow", "status", "orders"]);
    assert_eq!(status["state"], "probing");
}

#[test]
fn creates_starts_watches_and_stops_workflow() {
    let fixture = ClientFixture::signed_in();
    fixture.write("orders.json", &bundle());
    let printed = fixture.ok(&["workflow", "create", "-f", "orders.json", "--start"]);
    assert!(
        printed.contains("created workflow `orders` and requested its start"),
        "{printed}"
    );
    wait_for("a running workflow", || {
        let status = fixture.json(&["workflow", "status", "orders"]);
        (status["state"] == "running").then_some(())
    });
    let table = fixture.ok(&["workflow", "status"]);
    assert!(
        table.starts_with("WORKFLOW") && table.contains("running"),
        "{table}"
    );
    assert_eq!(
        http::post(fixture.node.address, "in", b"{\"n\":1}").status,
        200
    );

    let mut watch = hermod(fixture.path())
        .args([
            "workflow", "status", "orders", "--watch", "--output", "json",
        ])
        .stdout(fs::File::create(fixture.path().join("watched")).unwrap())
        .spawn()
        .unwrap();
    let watched = || lines(&fixture.path().join("watched")).join("\n");
    wait_for("the first status", || {
        watched().contains("\"running\"").then_some(())
    });
    fixture.ok(&["workflow", "stop", "orders"]);
    wait_for("a status change", || {
        watched().contains("\"stopped\"").then_some(())
    });
    watch.kill().unwrap();
    watch.wait().unwrap();
    for line in watched().lines() {
        let status: Value = serde_json::from_str(line).unwrap();
        assert_eq!(status["workflow"], "orders");
    }

    let list = fixture.json(&["workflow", "list"]);
    assert_eq!(list["data"][0]["active"], false);
    wait_for("the workflow to be deleted", || {
        let deleted = fixture.run(&["workflow", "delete", "orders", "--discard"]);
        deleted.status.success().then_some(())
    });
    let printed = fixture.fails(2, &["workflow", "show", "orders"]);
    assert!(printed.contains("HMD-0132"), "{printed}");
    fixture.ok(&["source", "delete", "hook"]);
    assert_eq!(fixture.json(&["source", "list"]), json!({"data": []}));
}

#[test]
fn rejects_update_based_on_stale_version() {
    let fixture = ClientFixture::signed_in();
    fixture.write("orders.json", &bundle());
    fixture.ok(&["workflow", "create", "-f", "orders.json"]);
    let shown = fixture.ok(&["workflow", "show", "orders"]);
    let mut mine: Value = serde_json::from_str(&shown).unwrap();
    let mut theirs = mine.clone();
    theirs["max_retries"] = json!(7);
    mine["max_retries"] = json!(9);
    fixture.write("theirs.json", &theirs);
    fixture.write("mine.json", &mine);
    let printed = fixture.ok(&[
        "workflow",
        "update",
        "-f",
        "theirs.json",
        "--message",
        "seven",
    ]);
    assert!(
        printed.contains("saved workflow `orders` as version 2"),
        "{printed}"
    );
    let printed = fixture.fails(1, &["workflow", "update", "-f", "mine.json"]);
    assert!(
        printed.contains("HMD-0124") && printed.contains("fetch the object again"),
        "{printed}"
    );
    let current = fixture.json(&["workflow", "show", "orders"]);
    assert_eq!(current["max_retries"], 7);

    // Without an `etag`, the update unconditionally overwrites the stored document.
    mine.as_object_mut().unwrap().remove("etag");
    fixture.write("mine.json", &mine);
    fixture.ok(&["workflow", "update", "-f", "mine.json"]);
    let versions = fixture.json(&["workflow", "versions", "orders"]);
    assert_eq!(versions["data"][1]["message"], "seven", "{versions}");
    fixture.ok(&["workflow", "rollback", "orders", "2"]);
    assert_eq!(
        fixture.json(&["workflow", "show", "orders"])["max_retries"],
        7
    );
    let old = fixture.json(&["workflow", "show", "orders", "--version", "3"]);
    assert_eq!(old["document"]["max_retries"], 9, "{old}");

    let sink = fixture.json(&["sink", "show", "file"]);
    fixture.write("sink.json", &sink);
    fixture.ok(&["sink", "update", "-f", "sink.json"]);
    let printed = fixture.fails(1, &["sink", "update", "-f", "sink.json"]);
    assert!(printed.contains("HMD-0124"), "{printed}");
}

#[test]
fn reports_file_errors_with_line_numbers_and_changes_nothing() {
    let fixture = ClientFixture::signed_in();
    let yaml = "\
workflow:
  id: orders
  nodes:
    - {id: in, type: source, ref_id: hook}
    - {id: out, type: sink, ref_id: nowhere}
  edges:
    - {id: e, source_id: in, target_id: out}
sources:
  - id: hook
    type: webhook
    config:
      paht: in
";
    fs::write(fixture.path().join("bad.yaml"), yaml).unwrap();
    let printed = fixture.fails(2, &["apply", "-f", "bad.yaml"]);
    assert!(printed.contains("error HMD-0125"), "{printed}");
    assert!(
        printed.contains("bad.yaml:12: /sources/0/config/paht"),
        "{printed}"
    );
    assert!(
        printed.contains("bad.yaml:5: /workflow/nodes/1/ref_id"),
        "{printed}"
    );
    assert_eq!(fixture.json(&["source", "list"]), json!({"data": []}));
    let printed = fixture.fails(2, &["workflow", "create", "-f", "bad.yaml"]);
    assert!(
        printed.contains("bad.yaml:12: /sources/0/config/paht"),
        "{printed}"
    );
    let output = fixture.run(&["workflow", "validate", "-f", "bad.yaml"]);
    assert_eq!(output.status.code(), Some(2));
    let printed = text(&output.stdout);
    assert!(printed.contains("bad.yaml:12: "), "{printed}");

    let source_yaml = "id: hook\n\ntype: webhook\nconfig:\n  path: [1]\n";
    fs::write(fixture.path().join("source.yaml"), source_yaml).unwrap();
    let printed = fixture.fails(2, &["source", "create", "-f", "source.yaml"]);
    assert!(printed.contains("source.yaml:5: /config/path"), "{printed}");

    fs::write(fixture.path().join("broken.yaml"), "workflow: [\n").unwrap();
    let printed = fixture.fails(2, &["apply", "-f", "broken.yaml", "bad.yaml"]);
    assert!(
        printed.contains("HMD-0002") && printed.contains("broken.yaml:"),
        "{printed}"
    );
    fs::write(
        fixture.path().join("none.yaml"),
        "workflow: {nodes: []}\nsink: []\n",
    )
    .unwrap();
    let printed = fixture.fails(2, &["apply", "-f", "none.yaml"]);
    assert!(
        printed.contains("none.yaml:1: /workflow: `id` is required"),
        "{printed}"
    );
    assert!(
        printed.contains("none.yaml:2: /sink: unknown key; a bundle contains only"),
        "{printed}"
    );

    let mut document = bundle();
    fixture.write("one.json", &document);
    document["workflow"]["id"] = json!("two");
    document["sources"][0]["config"]["path"] = json!("elsewhere");
    fixture.write("two.json", &document);
    let printed = fixture.fails(2, &["apply", "-f", "one.json", "two.json"]);
    assert!(
        printed.contains("source `hook` is defined differently in `one.json`"),
        "{printed}"
    );
}

#[test]
fn test_command_reports_whether_sink_works() {
    let fixture = ClientFixture::signed_in();
    fixture.write(
        "sink.json",
        &json!({"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}),
    );
    fixture.ok(&["sink", "create", "-f", "sink.json"]);
    let printed = fixture.ok(&["sink", "test", "file"]);
    assert!(printed.contains("sink test passed"), "{printed}");
    let unreachable =
        json!({"id": "away", "type": "http", "config": {"url": "http://127.0.0.1:1/"}});
    fixture.write("away.json", &unreachable);
    let output = fixture.run(&["sink", "test", "-f", "away.json"]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(
        text(&output.stdout).contains("sink test failed"),
        "{}",
        text(&output.stdout)
    );
    assert_eq!(
        fixture.json(&["sink", "list"])["data"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[test]
#[ignore = "long: a rarer case"]
fn list_returns_all_pages() {
    let fixture = ClientFixture::signed_in();
    let source =
        |n: u32| json!({"id": format!("g{n:03}"), "type": "generator", "config": {"count": n}});
    let sources: Vec<_> = (0..203).map(source).collect();
    fixture.write("sources.json", &json!({ "sources": sources }));
    let printed = fixture.ok(&["apply", "-f", "sources.json"]);
    assert!(
        printed.contains("203 created, 0 updated, 0 unchanged"),
        "{printed}"
    );
    let list = fixture.json(&["source", "list"]);
    assert_eq!(list["data"].as_array().unwrap().len(), 203);
}

#[test]
fn watch_exits_when_stdout_is_closed() {
    let fixture = ClientFixture::signed_in();
    fixture.write("orders.json", &bundle());
    fixture.ok(&["workflow", "create", "-f", "orders.json", "--start"]);
    wait_for("a running workflow", || {
        fixture.json(&["workflow", "status", "orders"])["state"] == "running"
    });
    let mut watch = hermod(fixture.path())
        .args(["workflow", "status", "--watch"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = [0; 4];
    let mut out = watch.stdout.take().unwrap();
    out.read_exact(&mut first).unwrap();
    assert_eq!(&first, b"TIME");
    drop(out);
    fixture.ok(&["workflow", "stop", "orders"]);
    wait_for("the watch to exit", || watch.try_wait().unwrap());
}
