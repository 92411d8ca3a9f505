//! The access policy, over every connector, step and route that takes a document.

use hermod_testkit::Http;
use serde_json::{Value, json};

use super::{Installation, assert_refused, bundle, is_secret, keys_of, set};
use crate::{
    platform::post,
    process::{text, wait_for},
};

const POLICY: &str = "the access policy does not allow";
const PROTECTED: &str = "off limits to workflows";

/// Returns the keys of a connector that name a resource: each with a value outside the policy, and one of the node's own.
fn resource_keys(kind: &str, schema: &Value) -> Vec<(String, Value, Option<Value>)> {
    let mut rows = Vec::new();
    for key in keys_of(schema, &is_secret) {
        let own = json!("${file:data/store.key}");
        rows.push((key.clone(), json!("${file:/etc/passwd}"), Some(own)));
        rows.push((
            key,
            json!("${env:HOME}"),
            Some(json!("${env:HERMOD_STORE_KEY}")),
        ));
    }
    let is_file = |name: &str, _: &Value| {
        name.ends_with("_file")
            || ["local_path", "filename", "spool_dir", "sslrootcert"].contains(&name)
            || (name == "path" && ["sqlite", "sql_query"].contains(&kind))
    };
    for key in keys_of(schema, &is_file) {
        rows.push((key, json!("data/../outside"), Some(json!("data/store.key"))));
    }
    // The policy of this test allows no address at all, so loopback stands for any other.
    for (name, value) in [
        ("url", json!("http://127.0.0.1:9/")),
        ("endpoint", json!("http://127.0.0.1:9/")),
        ("host", json!("127.0.0.1")),
        ("addr", json!("127.0.0.1:9")),
        ("brokers", json!(["127.0.0.1:9"])),
        ("instance_credentials", json!(true)),
    ] {
        let keys = keys_of(schema, &|key, schema| {
            key == name && !is_secret(key, schema)
        });
        rows.extend(keys.into_iter().map(|key| (key, value.clone(), None)));
    }
    rows
}

#[test]
fn i10_no_connector_step_or_route_takes_an_editor_beyond_the_policy() {
    let site = Installation::start(&[]);
    let closed = json!({"value": {"addresses": []}});
    let saved = site.put(site.admin(), "/api/settings/access_policy", &closed);
    assert_eq!(saved.status, 200, "{}", text(&saved.body));

    let mut rows = 0;
    for (direction, example, schema) in site.connectors() {
        let list = format!("{direction}s");
        for (key, outside, own) in resource_keys(example["type"].as_str().unwrap(), &schema) {
            let attempts = [
                Some((&*site.editor, outside, POLICY)),
                own.map(|own| (site.admin(), own, PROTECTED)),
            ];
            for (token, value, reason) in attempts.into_iter().flatten() {
                let mut document = json!({"id": "x", "type": example["type"], "config": {}});
                set(&mut document["config"], &key, value);
                let mut whole = bundle("w", "w");
                whole[&list] = json!([document]);
                let routes = [
                    (format!("/api/{list}"), &document),
                    (format!("/api/{list}/test"), &document),
                    (format!("/api/connectors/{direction}/discover"), &document),
                    ("/api/workflows/import".to_owned(), &whole),
                    ("/api/workflows/validate".to_owned(), &whole),
                ];
                // The routes share one check, so the keys take turns with them.
                let (route, body) = &routes[rows % routes.len()];
                let answer = site.post(token, route, body);
                let what = format!("{route} {document}");
                assert_refused(&answer, reason, &what);
                assert_refused(&answer, &format!("/config{key}"), &what);
                rows += 1;
            }
        }
    }
    assert!(rows > 500, "only {rows} rows");

    let registry = json!({"format": "registry", "url": "http://127.0.0.1:9/"});
    let source = json!({"type": "webhook", "config": {"path": "x"}, "decode": registry});
    let answer = site.post(&site.editor, "/api/sources", &source);
    assert_refused(&answer, POLICY, &"a schema registry");

    let mut masking = bundle("w", "w");
    let config = json!({"fields": ["a"], "way": "hash", "key": "${env:HOME}"});
    let step = json!({"id": "mask", "type": "mask", "config": config});
    masking["workflow"]["nodes"]
        .as_array_mut()
        .unwrap()
        .push(step);
    let traced = json!({"workflow": masking["workflow"], "message": {"payload": "{}"}});
    for (route, body) in [
        ("/api/workflows", &masking["workflow"]),
        ("/api/workflows/import", &masking),
        ("/api/workflows/validate", &masking),
        ("/api/workflows/trace", &traced),
    ] {
        assert_refused(&site.post(&site.editor, route, body), POLICY, &route);
    }
}

#[test]
fn i10_an_editor_works_within_the_policy_and_keeps_what_an_administrator_chose() {
    let site = Installation::start(&[]);
    for (route, body) in [
        ("/api/workflows/import", bundle("orders", "orders")),
        ("/api/workflows/orders/start", json!({})),
    ] {
        let answer = site.post(&site.editor, route, &body);
        assert!(answer.status < 300, "{}", text(&answer.body));
    }
    assert_eq!(post(site.platform.node.address, "orders", b"one"), 200);
    let file = site.directory.path().join("data/orders.ndjson");
    wait_for("the line", || crate::documents::lines(&file).pop());

    let server = Http::start();
    let mut sink = json!({"id": "api", "type": "http", "config": {
        "url": server.url("/a"), "auth": {"type": "bearer", "token": "${env:SHOP_TOKEN}"},
    }});
    assert_refused(&site.post(&site.editor, "/api/sinks", &sink), POLICY, &sink);
    assert_eq!(site.post(site.admin(), "/api/sinks", &sink).status, 201);
    sink["config"]["timeout_ms"] = json!(1234);
    assert_eq!(site.put(&site.editor, "/api/sinks/api", &sink).status, 200);
    sink["config"]["url"] = json!(server.url("/b"));
    assert_refused(
        &site.put(&site.editor, "/api/sinks/api", &sink),
        POLICY,
        &sink,
    );

    let (setting, open) = (
        "/api/settings/access_policy",
        json!({"value": {"variables": ["SHOP_*"]}}),
    );
    assert_eq!(site.put(&site.editor, setting, &open).status, 403);
    assert_eq!(site.put(site.admin(), setting, &open).status, 200);
    assert_eq!(site.put(&site.editor, "/api/sinks/api", &sink).status, 200);

    // Resetting the policy restores the default; it does not lift the restrictions.
    assert_eq!(
        site.change(site.admin(), "DELETE", setting, &Value::Null)
            .status,
        204
    );
    assert_eq!(site.get(setting)["value"]["variables"], json!([]));
    let link_local = json!({"type": "http", "config": {"url": "http://169.254.0.7/"}});
    let answer = site.post(&site.editor, "/api/sinks", &link_local);
    assert_refused(&answer, POLICY, &link_local);
}
