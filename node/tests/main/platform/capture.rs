//! A workflow that captures changes, and what it leaves on the server.

use hermod_testkit::{Canary, Postgres};
use serde_json::{Value, json};

use super::Platform;
use crate::{
    documents::directory_with,
    http::Client,
    process::{Node, run, text, wait_for},
};

/// Removes a workflow with what waits for its sinks.
fn delete(platform: &Platform, workflow: &str) {
    let shown = platform.call("GET", &format!("/api/workflows/{workflow}"), &Value::Null);
    let etag = shown.json()["etag"].as_str().unwrap().to_owned();
    let token = &platform.token;
    let headers = format!("authorization: Bearer {token}\r\nif-match: {etag}\r\n");
    let mut client = Client::connect(platform.node.address).unwrap();
    let path = format!("/api/workflows/{workflow}?discard=true");
    let gone = client.request("DELETE", &path, &headers, b"").unwrap();
    assert_eq!(gone.status, 204, "{}", text(&gone.body));
}

/// A workflow that copies the table `orders` into the schema `copy` of the same server.
fn orders(server: &Postgres) -> Value {
    json!({
        "workflow": {
            "id": "orders", "name": "Orders", "active": true,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "shop"},
                {"id": "out", "type": "sink", "ref_id": "copy"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{
            "id": "shop", "type": "postgres_cdc",
            "config": {"connection_string": server.url(), "tables": ["public.orders"]},
        }],
        "sinks": [{
            "id": "copy", "type": "postgres",
            "config": {"connection_string": server.url(), "table": "copy.{table}"},
        }],
    })
}

/// Starts a server with one order in it, and a canary.
fn shop() -> (Postgres, Canary) {
    let server = Postgres::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE orders (id int PRIMARY KEY, name text); INSERT INTO orders VALUES (1, 'one')",
    );
    server.psql("CREATE SCHEMA copy");
    let canary = server.canary("postgres", "public");
    (server, canary)
}

fn wait_for_the_copy(server: &Postgres) {
    wait_for("the row is copied", || {
        let there = server.psql("SELECT to_regclass('copy.orders') IS NOT NULL");
        (there.trim() == "t" && server.psql("SELECT name FROM copy.orders").trim() == "one")
            .then_some(())
    });
}

/// How many slots and publications there are.
const LEFT: &str =
    "SELECT (SELECT count(*) FROM pg_replication_slots) + (SELECT count(*) FROM pg_publication)";

#[test]
fn what_a_capture_has_made_is_removed_with_it_though_the_server_is_away_then() {
    let (mut server, _canary) = shop();
    let directory = tempfile::tempdir().unwrap();
    let platform = Platform::start(directory.path(), &[]);
    platform.run(&orders(&server));
    wait_for_the_copy(&server);
    assert_eq!(server.psql(LEFT).trim(), "2");

    server.kill();
    let stopped = platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    assert!(stopped.status < 300, "{}", text(&stopped.body));
    delete(&platform, "orders");
    server.restart();
    wait_for("slot and publication are gone", || {
        (server.psql(LEFT).trim() == "0").then_some(())
    });
}

#[test]
fn what_a_capture_without_a_store_has_made_is_removed_when_it_is_asked_for() {
    let (server, _canary) = shop();
    let directory = directory_with(&orders(&server));
    let mut node = Node::run(directory.path(), "w.json");
    wait_for_the_copy(&server);
    let clean_up = || run(directory.path(), &["run", "w.json", "--clean-up"]);
    // Not under a workflow that needs it.
    assert!(!clean_up().status.success());
    node.kill();
    assert_eq!(server.psql(LEFT).trim(), "2");
    let cleaned = clean_up();
    assert!(cleaned.status.success(), "{}", text(&cleaned.stderr));
    assert_eq!(server.psql(LEFT).trim(), "0");
    assert!(clean_up().status.success(), "it can be asked for again");
}
