//! Cleanup of the objects that a CDC workflow creates on the server.

use hermod_testkit::{PostgresTestServer, SourceCanary};
use serde_json::{Value, json};

use super::TestPlatform;
use crate::{
    documents::directory_with,
    http::TestHttpClient,
    process::{NodeProcess, run, text, wait_for},
};

/// Deletes a workflow and discards its backlog.
fn delete(platform: &TestPlatform, workflow: &str) {
    let fetched = platform.call("GET", &format!("/api/workflows/{workflow}"), &Value::Null);
    let etag = fetched.json()["etag"].as_str().unwrap().to_owned();
    let token = &platform.token;
    let headers = format!("authorization: Bearer {token}\r\nif-match: {etag}\r\n");
    let mut client = TestHttpClient::connect(platform.node.address).unwrap();
    let path = format!("/api/workflows/{workflow}?discard=true");
    let deleted = client.request("DELETE", &path, &headers, b"").unwrap();
    assert_eq!(deleted.status, 204, "{}", text(&deleted.body));
}

/// Returns a workflow that replicates the table `orders` into the schema `copy` on the same server.
fn orders_workflow(server: &PostgresTestServer) -> Value {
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

/// Starts a server with one order, and a canary.
fn start_shop_database() -> (PostgresTestServer, SourceCanary) {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE orders (id int PRIMARY KEY, name text); INSERT INTO orders VALUES (1, 'one')",
    );
    server.psql("CREATE SCHEMA copy");
    let canary = server.canary("postgres", "public");
    (server, canary)
}

fn wait_for_replicated_row(server: &PostgresTestServer) {
    wait_for("the row is copied", || {
        let exists = server.psql("SELECT to_regclass('copy.orders') IS NOT NULL");
        (exists.trim() == "t" && server.psql("SELECT name FROM copy.orders").trim() == "one")
            .then_some(())
    });
}

/// Query that counts replication slots and publications.
const COUNT_CDC_OBJECTS: &str =
    "SELECT (SELECT count(*) FROM pg_replication_slots) + (SELECT count(*) FROM pg_publication)";

#[test]
#[ignore = "long: a rarer case"]
fn deleting_workflow_removes_cdc_objects_after_server_outage() {
    let (mut server, _canary) = start_shop_database();
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&orders_workflow(&server));
    wait_for_replicated_row(&server);
    assert_eq!(server.psql(COUNT_CDC_OBJECTS).trim(), "2");

    server.kill();
    platform.stop_workflow("orders");
    delete(&platform, "orders");
    server.restart();
    wait_for("slot and publication are gone", || {
        (server.psql(COUNT_CDC_OBJECTS).trim() == "0").then_some(())
    });
}

#[test]
fn clean_up_flag_removes_cdc_objects_without_store() {
    let (server, _canary) = start_shop_database();
    let directory = directory_with(&orders_workflow(&server));
    let mut node = NodeProcess::run(directory.path(), "w.json");
    wait_for_replicated_row(&server);
    let clean_up = || run(directory.path(), &["run", "w.json", "--clean-up"]);
    // Cleanup fails while a running workflow still needs the objects.
    assert!(!clean_up().status.success());
    node.kill();
    wait_for("the server to notice", || {
        server.psql("SELECT count(*) FROM pg_replication_slots WHERE active") == "0"
    });
    assert_eq!(server.psql(COUNT_CDC_OBJECTS).trim(), "2");
    let cleaned = clean_up();
    assert!(cleaned.status.success(), "{}", text(&cleaned.stderr));
    assert_eq!(server.psql(COUNT_CDC_OBJECTS).trim(), "0");
    assert!(clean_up().status.success(), "cleanup can be repeated");
}
