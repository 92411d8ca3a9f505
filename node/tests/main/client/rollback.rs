//! Applying, comparing and rolling back a workflow with everything that it uses.

use std::fs;

use serde_json::{Value, json};

use super::{ClientFixture, bundle};
use crate::{
    http,
    process::{text, wait_for},
};

/// A stopped workflow with a lookup source, a dead-letter sink and a named connection.
fn deployment(name: &str, dead_letter_sink: &str) -> Value {
    let mut bundle = bundle();
    let url = format!("postgres://app:{name}-password@127.0.0.1/{name}");
    bundle["connections"] =
        json!([{"id": "shop", "type": "postgres", "config": {"connection_string": url}}]);
    bundle["sources"].as_array_mut().unwrap().push(json!({
        "id": "prices", "type": "sql_query", "connection": "shop",
        "config": {"table": format!("{name}_prices")},
    }));
    bundle["sinks"] = json!([
        {"id": "file", "type": "file", "config": {"filename": format!("{name}.ndjson")}},
        {"id": dead_letter_sink, "type": "file", "config": {"filename": format!("{name}.failed")}},
    ]);

    let workflow = &mut bundle["workflow"];
    workflow["dead_letter_sink_id"] = dead_letter_sink.into();
    workflow["nodes"].as_array_mut().unwrap().push(json!({
        "id": "price", "type": "lookup", "config": {"source": "prices", "keys": ["id"], "to": "price"},
    }));
    workflow["edges"] = json!([
        {"id": "a", "source_id": "in", "target_id": "price"},
        {"id": "b", "source_id": "price", "target_id": "out"},
    ]);
    bundle
}

#[test]
fn each_apply_is_one_version_and_a_rollback_restores_all_of_it() {
    let fixture = ClientFixture::signed_in();
    let apply = |bundle: &Value| {
        fixture.write("orders.json", bundle);
        fixture.ok(&["apply", "-f", "orders.json"]);
        fixture.json(&["workflow", "show", "orders"])["version"].clone()
    };

    assert_eq!(apply(&deployment("good", "failed")), 1);
    assert_eq!(apply(&deployment("good", "failed")), 1);
    let first = fixture.json(&["workflow", "export", "orders"]);
    assert_eq!(apply(&deployment("worse", "failed")), 2);
    assert_eq!(apply(&deployment("wrong", "renamed")), 3);
    fixture.ok(&["sink", "delete", "failed"]);

    let diff = fixture.ok(&["workflow", "diff", "orders", "1"]);
    for expected in [
        r#"~ /config/filename: "good.ndjson" -> "wrong.ndjson""#,
        "source `prices`: changed",
        "sink `failed`: removed",
        "sink `renamed`: added",
        "secret `connection/shop/connection_string`: replaced",
    ] {
        assert!(diff.contains(expected), "{diff}");
    }
    assert!(!diff.contains("-password"), "{diff}");

    // The address is part of the secret, so nothing visible in the connection has changed.
    let rollback = ["workflow", "rollback", "orders", "1"];
    let refusal = fixture.fails(2, &rollback);
    assert!(
        refusal.contains("`connection/shop/connection_string`"),
        "{refusal}"
    );

    fs::write(
        fixture.path().join("url"),
        "postgres://app:good-password@127.0.0.1/good\n",
    )
    .unwrap();
    let secret = ["--secret-file", "connection/shop/connection_string=url"];
    let printed = fixture.ok(&[&rollback[..], &secret].concat());
    assert!(printed.contains("restored sink `failed`"), "{printed}");
    assert!(!printed.contains("not restored"), "{printed}");
    assert_eq!(fixture.json(&["workflow", "export", "orders"]), first);
    assert_eq!(apply(&deployment("good", "failed")), 4);
}

#[test]
fn a_rollback_that_would_leave_a_backlog_without_its_sink_is_refused() {
    let fixture = ClientFixture::signed_in();
    let apply = |id: &str, sink: Value| {
        let source = json!({"type": "webhook", "path": "in"});
        let document = json!({"edition": 2, "id": "orders", "source": source, "sinks": {id: sink}});
        fixture.write("orders.json", &document);
        fixture.ok(&["apply", "-f", "orders.json", "--start"]);
    };
    let status = || fixture.json(&["workflow", "status", "orders"]).to_string();

    apply("good", json!({"type": "file", "filename": "good.ndjson"}));
    apply("bad", json!({"type": "http", "url": "http://127.0.0.1:1"}));
    wait_for("the second version to accept a message", || {
        let is_running = status().contains("connection_refused");
        (is_running && http::post(fixture.node.address, "in", b"{}").status == 200).then_some(())
    });
    wait_for("the backlog", || {
        status().contains("\"backlog\":1").then_some(())
    });

    let refused = fixture.run(&["workflow", "rollback", "orders", "1"]);

    assert!(!refused.status.success());
    assert!(
        text(&refused.stderr).contains("1 message is waiting"),
        "{refused:?}"
    );
    assert_eq!(fixture.json(&["workflow", "show", "orders"])["version"], 2);
}
