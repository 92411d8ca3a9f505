//! Enforcement of the access policy for every connector, step and route that accepts a document.

use hermod_testkit::MockHttpServer;
use serde_json::{Value, json};

use super::{Installation, assert_rejected, bundle, find_keys, is_secret, set_pointer};
use crate::{
    platform::post,
    process::{text, wait_for},
};

const POLICY: &str = "the access policy does not allow";
const PROTECTED: &str = "off limits to workflows";

/// Returns the connector's keys that refer to a resource, each with a value outside the policy and,
/// where applicable, one that refers to the node's own resources.
fn resource_keys(kind: &str, schema: &Value) -> Vec<(String, Value, Option<Value>)> {
    let mut cases = Vec::new();
    for key in find_keys(schema, &is_secret) {
        let protected = json!("${file:data/store.key}");
        cases.push((key.clone(), json!("${file:/etc/passwd}"), Some(protected)));
        cases.push((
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
    for key in find_keys(schema, &is_file) {
        cases.push((key, json!("data/../outside"), Some(json!("data/store.key"))));
    }
    // This test's policy allows no addresses, so loopback represents any address.
    for (name, value) in [
        ("url", json!("http://127.0.0.1:9/")),
        ("endpoint", json!("http://127.0.0.1:9/")),
        ("token_url", json!("http://127.0.0.1:9/")),
        ("host", json!("127.0.0.1")),
        ("addr", json!("127.0.0.1:9")),
        ("brokers", json!(["127.0.0.1:9"])),
        ("instance_credentials", json!(true)),
    ] {
        let keys = find_keys(schema, &|key, schema| {
            key == name && !is_secret(key, schema)
        });
        cases.extend(keys.into_iter().map(|key| (key, value.clone(), None)));
    }
    cases
}

#[test]
fn i10_editor_cannot_bypass_policy_via_any_connector_step_or_route() {
    let installation = Installation::start(&[]);
    let deny_all = json!({"value": {"addresses": []}});
    let saved = installation.put(
        installation.admin(),
        "/api/settings/access_policy",
        &deny_all,
    );
    assert_eq!(saved.status, 200, "{}", text(&saved.body));

    let mut cases = 0;
    for (direction, example, schema) in installation.connectors() {
        let list = format!("{direction}s");
        for (key, outside, protected) in resource_keys(example["type"].as_str().unwrap(), &schema) {
            let attempts = [
                Some((&*installation.editor, outside, POLICY)),
                protected.map(|protected| (installation.admin(), protected, PROTECTED)),
            ];
            for (token, value, reason) in attempts.into_iter().flatten() {
                let mut document = json!({"id": "x", "type": example["type"], "config": {}});
                set_pointer(&mut document["config"], &key, value);
                let mut full_bundle = bundle("w", "w");
                full_bundle[&list] = json!([document]);
                let routes = [
                    (format!("/api/{list}"), &document),
                    (format!("/api/{list}/test"), &document),
                    (format!("/api/connectors/{direction}/discover"), &document),
                    ("/api/workflows/import".to_owned(), &full_bundle),
                    ("/api/workflows/validate".to_owned(), &full_bundle),
                ];
                // All routes share one check, so rotate through them instead of testing every
                // combination.
                let (route, body) = &routes[cases % routes.len()];
                let response = installation.post(token, route, body);
                let context = format!("{route} {document}");
                assert_rejected(&response, reason, &context);
                assert_rejected(&response, &format!("/config{key}"), &context);
                cases += 1;
            }
        }
    }
    assert!(cases > 500, "only {cases} cases");

    let registry = json!({"format": "registry", "url": "http://127.0.0.1:9/"});
    let source = json!({"type": "webhook", "config": {"path": "x"}, "decode": registry});
    let response = installation.post(&installation.editor, "/api/sources", &source);
    assert_rejected(&response, POLICY, &"a schema registry");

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
        assert_rejected(
            &installation.post(&installation.editor, route, body),
            POLICY,
            &route,
        );
    }
}

#[test]
fn i10_editor_works_within_policy_and_can_keep_administrator_settings() {
    let installation = Installation::start(&[]);
    for (route, body) in [
        ("/api/workflows/import", bundle("orders", "orders")),
        ("/api/workflows/orders/start", json!({})),
    ] {
        let response = installation.post(&installation.editor, route, &body);
        assert!(response.status < 300, "{}", text(&response.body));
    }
    assert_eq!(
        post(installation.platform.node.address, "orders", b"one"),
        200
    );
    let file = installation.directory.path().join("data/orders.ndjson");
    wait_for("the line", || crate::documents::lines(&file).pop());

    let server = MockHttpServer::start();
    let mut sink = json!({"id": "api", "type": "http", "config": {
        "url": server.url("/a"), "auth": {"type": "bearer", "token": "${env:SHOP_TOKEN}"},
    }});
    assert_rejected(
        &installation.post(&installation.editor, "/api/sinks", &sink),
        POLICY,
        &sink,
    );
    assert_eq!(
        installation
            .post(installation.admin(), "/api/sinks", &sink)
            .status,
        201
    );
    sink["config"]["timeout_ms"] = json!(1234);
    assert_eq!(
        installation
            .put(&installation.editor, "/api/sinks/api", &sink)
            .status,
        200
    );
    sink["config"]["url"] = json!(server.url("/b"));
    assert_rejected(
        &installation.put(&installation.editor, "/api/sinks/api", &sink),
        POLICY,
        &sink,
    );

    let (setting, relaxed_policy) = (
        "/api/settings/access_policy",
        json!({"value": {"variables": ["SHOP_*"]}}),
    );
    let relax_as = |token: &str| installation.put(token, setting, &relaxed_policy).status;
    assert_eq!(relax_as(&installation.editor), 403);
    assert_eq!(relax_as(installation.admin()), 200);
    assert_eq!(
        installation
            .put(&installation.editor, "/api/sinks/api", &sink)
            .status,
        200
    );

    // Resetting the policy restores the default; it does not lift the restrictions.
    assert_eq!(
        installation
            .request_with_etag(installation.admin(), "DELETE", setting, &Value::Null)
            .status,
        204
    );
    assert_eq!(installation.get(setting)["value"]["variables"], json!([]));
    let link_local = json!({"type": "http", "config": {"url": "http://169.254.0.7/"}});
    let response = installation.post(&installation.editor, "/api/sinks", &link_local);
    assert_rejected(&response, POLICY, &link_local);
}
