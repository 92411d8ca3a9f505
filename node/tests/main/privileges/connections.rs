//! Editors can use a named connection without seeing or redirecting its secret.

use hermod_sdk::{OptionRole, OptionRoles};
use serde_json::{Value, json};

use super::{Installation, assert_rejected, find_keys, is_secret};
use crate::{http::TestHttpResponse, platform::list_files, process::text};

const SECRET: &str = "the-shop-password";
const SHOP: &str = "/api/connections/shop";

fn shop(allow_editors: bool) -> Value {
    let config = json!({"host": "127.0.0.1", "user": "app", "password": SECRET, "dbname": "shop"});
    json!({"id": "shop", "type": "postgres", "config": config, "allow_editors": allow_editors})
}

fn sink() -> Value {
    json!({"id": "orders", "type": "postgres", "connection": "shop", "config": {"table": "orders"}})
}

#[track_caller]
fn assert_status(response: &TestHttpResponse, status: u16) {
    let body = text(&response.body);
    assert_eq!(response.status, status, "{body}");
    assert!(
        !body.contains(SECRET) && !body.contains("$sealed"),
        "{body}"
    );
}

#[test]
fn i10_editor_uses_only_a_shared_connection_and_cannot_redirect_it() {
    let site = Installation::start(&[]);
    let editor = &site.editor;
    assert_status(
        &site.post(site.admin(), "/api/connections", &shop(false)),
        201,
    );
    assert_status(&site.post(editor, "/api/sinks", &sink()), 403);
    assert_status(&site.put(editor, SHOP, &shop(true)), 403);
    assert_status(&site.put(site.admin(), SHOP, &shop(true)), 200);

    for (key, value) in [
        ("host", json!("127.0.0.2")),
        ("port", json!(1)),
        ("sslmode", json!("disable")),
        ("proxy", json!({"url": "socks5://127.0.0.2:1"})),
    ] {
        let mut redirected = sink();
        redirected["config"][key] = value;
        assert_rejected(
            &site.post(editor, "/api/sinks", &redirected),
            "belongs to connection `shop`",
            &key,
        );
    }

    let workflow = json!({"id": "load", "source": "generator", "sink": sink()});
    assert_status(&site.post(editor, "/api/workflows", &workflow), 201);
    let import = "/api/workflows/import?replace=true";
    let mut exported = site.get("/api/workflows/load/export");
    assert_eq!(
        exported["connections"][0]["config"]["password"],
        json!({"$secret": "set"})
    );
    assert_status(&site.post(editor, import, &exported), 201);

    exported["connections"][0]["config"]["host"] = json!("127.0.0.2");
    assert_status(&site.post(editor, import, &exported), 403);
    assert_rejected(
        &site.post(site.admin(), import, &exported),
        "`host` has changed",
        &"import",
    );

    for path in [
        "/api/connections",
        "/api/sinks",
        "/api/settings",
        "/api/audit",
    ] {
        assert_status(&site.platform.call("GET", path, &Value::Null), 200);
    }
    for file in list_files(site.directory.path()) {
        let content = std::fs::read(&file).unwrap_or_default();
        assert!(!text(&content).contains(SECRET), "{}", file.display());
    }
}

#[test]
fn inline_sink_can_switch_to_a_connection_which_then_cannot_be_deleted() {
    let site = Installation::start(&[]);
    let admin = site.admin();
    let mut inline = json!({"id": "orders", "type": "postgres", "config": shop(true)["config"]});
    inline["config"]["table"] = json!("orders");
    assert_status(&site.post(admin, "/api/sinks", &inline), 201);
    assert_status(&site.put(admin, "/api/sinks/orders", &sink()), 422);
    assert_status(&site.post(admin, "/api/connections", &shop(true)), 201);
    assert_status(&site.put(admin, "/api/sinks/orders", &sink()), 200);
    assert_eq!(
        site.get("/api/connections/shop/usage")["sinks"],
        json!(["orders"])
    );

    for (path, status) in [(SHOP, 409), ("/api/sinks/orders", 204), (SHOP, 204)] {
        assert_status(
            &site.request_with_etag(admin, "DELETE", path, &Value::Null),
            status,
        );
    }
}

#[test]
fn i10_connection_holds_every_secret_of_its_connector() {
    let site = Installation::start(&[]);
    let without_type = [
        "failover",
        "file",
        "folder",
        "nats_core",
        "queue",
        "rabbitmq_queue",
        "redis_keys",
        "round_robin",
        "sse",
        "stdout",
        "yugabyte",
    ];
    for (direction, mut sink, schema) in site.connectors() {
        if direction != "sink" || without_type.iter().any(|kind| sink["type"] == *kind) {
            continue;
        }
        let roles = OptionRoles::of(&schema);
        for pointer in find_keys(&schema, &is_secret) {
            let key = pointer.split('/').nth(1).unwrap();
            assert!(roles.has(key, OptionRole::Connection), "{sink}: {pointer}");
        }

        let mut connection = sink.clone();
        connection["config"]
            .as_object_mut()
            .unwrap()
            .retain(|key, _| roles.has(key, OptionRole::Connection));
        connection["allow_editors"] = json!(true);
        assert_status(
            &site.post(site.admin(), "/api/connections", &connection),
            201,
        );

        sink["config"]
            .as_object_mut()
            .unwrap()
            .retain(|key, _| !roles.has(key, OptionRole::Connection));
        sink["connection"] = connection["id"].clone();
        assert_status(&site.post(&site.editor, "/api/sinks", &sink), 201);
    }
}
