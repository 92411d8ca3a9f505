//! A stored secret is sent only to the destination it was saved for.

use serde_json::{Value, json};

use super::{Installation, assert_rejected, find_keys, is_secret, set_pointer};
use crate::process::text;

const REDIRECTED: &str = "a stored secret is sent only to the destination it was saved for";

/// Gives an example a literal password, or returns `None` if the connector sends none.
fn with_literal_secret(mut document: Value, schema: &Value) -> Option<Value> {
    let secrets = find_keys(schema, &is_secret);
    let text = document["config"]
        .to_string()
        .replace("${env:", "literal-{");
    let mut config: Value = text.replace("${file:", "literal-{").parse().unwrap();
    // Use loopback addresses so that the test stays on this machine even if a request is not
    // rejected.
    for (key, value) in config.as_object_mut().unwrap() {
        match key.as_str() {
            "url" => {
                let (protocol, _) = value.as_str().unwrap().split_once(':').unwrap();
                *value = json!(format!("{protocol}://127.0.0.1:9"));
            }
            "host" => *value = json!("127.0.0.1"),
            "addr" => *value = json!("127.0.0.1:9"),
            "brokers" => *value = json!(["127.0.0.1:9"]),
            _ => {}
        }
    }
    if schema["properties"].get("endpoint").is_some() {
        config["endpoint"] = json!("http://127.0.0.1:9");
    }
    if config.get("connection_string").is_some() || config.get("uri").is_some() {
        let protocol = match document["type"].as_str().unwrap() {
            "mysql" | "mysql_cdc" => "mysql",
            "mongodb" => "mongodb",
            _ => "postgres",
        };
        let key = if protocol == "mongodb" {
            "uri"
        } else {
            "connection_string"
        };
        config[key] = json!(format!("{protocol}://u:p@127.0.0.1:9/shop"));
    } else if config.get("credentials_json").is_some() {
        config["credentials_json"] = json!("{}");
    } else if secrets.contains(&"/auth/token".to_owned()) {
        config["auth"] = json!({"type": "bearer", "token": "literal"});
        config["headers"] = json!({});
    } else if secrets.contains(&"/auth/password".to_owned()) {
        config["auth"] = json!({"username": "u", "password": "literal"});
    } else if !config.to_string().contains("literal") && secrets.contains(&"/password".to_owned()) {
        let user = if schema["properties"].get("user").is_some() {
            "user"
        } else {
            "username"
        };
        config[user] = json!("u");
        config["password"] = json!("literal");
    }
    document["config"] = config;
    schema["properties"].get("tls").map(|_| document)
}

#[test]
fn i10_no_connector_reuses_stored_secret_for_new_destination() {
    let installation = Installation::start(&[]);
    let mut checked = 0;
    for (direction, example, schema) in installation.connectors() {
        let Some(document) = with_literal_secret(example, &schema) else {
            continue;
        };
        let list = format!("/api/{direction}s");
        let path = format!("{list}/{}", document["id"].as_str().unwrap());
        let created = installation.post(installation.admin(), &list, &document);
        assert_eq!(created.status, 201, "{document}: {}", text(&created.body));
        let redacted = installation.get(&path);
        assert!(redacted.to_string().contains("$secret"), "{redacted}");
        let unchanged = installation.put(&installation.editor, &path, &redacted);
        assert_eq!(
            unchanged.status,
            200,
            "{redacted}: {}",
            text(&unchanged.body)
        );
        for (key, value) in [
            ("url", json!("http://127.0.0.1:7/")),
            ("endpoint", json!("http://127.0.0.1:7/")),
            ("host", json!("127.0.0.2")),
            ("port", json!(7)),
            ("addr", json!("127.0.0.1:7")),
            ("brokers", json!(["127.0.0.1:7"])),
            ("proxy", json!({"url": "http://127.0.0.1:7"})),
            ("tls", json!({"ca_file": "data/ca.pem"})),
            ("sslmode", json!("disable")),
        ] {
            let Some(property) = schema["properties"].get(key) else {
                continue;
            };
            let mut changed = redacted.clone();
            set_pointer(&mut changed, &format!("/config/{key}"), value);
            let context = format!("{path} {key} {}", property["type"]);
            for response in [
                installation.put(installation.admin(), &path, &changed),
                installation.post(&installation.editor, &format!("{list}/test"), &changed),
                installation.post(
                    &installation.editor,
                    &format!("/api/connectors/{direction}/discover"),
                    &changed,
                ),
            ] {
                assert_rejected(&response, REDIRECTED, &context);
            }
        }
        checked += 1;
    }
    assert!(checked >= 30, "only {checked} connectors");
}

#[test]
fn i10_reentered_secret_is_accepted_and_connection_tests_are_audited() {
    let installation = Installation::start(&[]);
    let mut sink = json!({"id": "api", "type": "http", "config": {
        "url": "http://127.0.0.1:9/", "headers": "Authorization: Bearer swordfish",
    }});
    let created = installation.post(installation.admin(), "/api/sinks", &sink);
    assert_eq!(
        created.json()["config"]["headers"],
        json!({"Authorization": {"$secret": "set"}})
    );

    // Omitting a secret also means "keep the stored value".
    sink["config"] = json!({"url": "http://127.0.0.1:7/", "headers": {}});
    assert_rejected(
        &installation.post(&installation.editor, "/api/sinks/test", &sink),
        REDIRECTED,
        &sink,
    );
    sink["config"]["headers"]["Authorization"] = json!("Bearer swordfish");
    assert_eq!(
        installation
            .post(&installation.editor, "/api/sinks/test", &sink)
            .status,
        200
    );
    assert_eq!(
        installation
            .put(&installation.editor, "/api/sinks/api", &sink)
            .status,
        200
    );
    assert_eq!(
        installation
            .post(&installation.editor, "/api/sinks/api/test", &json!({}))
            .status,
        200
    );

    let audit = installation.get("/api/audit").to_string();
    assert_eq!(audit.matches("sink.test").count(), 3, "{audit}");
    assert!(!audit.contains("swordfish"), "{audit}");
}

#[test]
fn an_encrypted_value_is_validated_like_a_plain_one() {
    let installation = Installation::start(&[]);
    for (kind, config) in [
        (
            "postgres",
            json!({"connection_string": "swordfish", "table": "t"}),
        ),
        (
            "mysql",
            json!({"connection_string": "postgres://u:swordfish@a/b"}),
        ),
        (
            "redis",
            json!({"addr": "a:1", "stream": "s", "password": 123_456}),
        ),
    ] {
        let sink = json!({"type": kind, "config": config});
        let response = installation.post(installation.admin(), "/api/sinks", &sink);
        assert_rejected(&response, "/config", &sink);
        assert!(!text(&response.body).contains("swordfish"), "{kind}");
    }
}
