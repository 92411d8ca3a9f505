//! A stored secret goes only where it was saved for.

use serde_json::{Value, json};

use super::{Installation, assert_refused, is_secret, keys_of, set};
use crate::process::text;

const REDIRECTED: &str = "a stored secret is sent only where it was saved for";

/// Gives an example a literal password, or returns `None` if the connector sends none.
fn with_literal_secret(mut document: Value, schema: &Value) -> Option<Value> {
    let secrets = keys_of(schema, &is_secret);
    let text = document["config"]
        .to_string()
        .replace("${env:", "literal-{");
    let mut config: Value = text.replace("${file:", "literal-{").parse().unwrap();
    // Should a refusal ever be missing, the test must not leave this machine.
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
fn i10_no_connector_keeps_its_secret_for_another_destination() {
    let site = Installation::start(&[]);
    let mut checked = 0;
    for (direction, example, schema) in site.connectors() {
        let Some(document) = with_literal_secret(example, &schema) else {
            continue;
        };
        let list = format!("/api/{direction}s");
        let path = format!("{list}/{}", document["id"].as_str().unwrap());
        let created = site.post(site.admin(), &list, &document);
        assert_eq!(created.status, 201, "{document}: {}", text(&created.body));
        let shown = site.get(&path);
        assert!(shown.to_string().contains("$secret"), "{shown}");
        let unchanged = site.put(&site.editor, &path, &shown);
        assert_eq!(unchanged.status, 200, "{shown}: {}", text(&unchanged.body));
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
            let mut changed = shown.clone();
            set(&mut changed, &format!("/config/{key}"), value);
            let what = format!("{path} {key} {}", property["type"]);
            for answer in [
                site.put(site.admin(), &path, &changed),
                site.post(&site.editor, &format!("{list}/test"), &changed),
                site.post(
                    &site.editor,
                    &format!("/api/connectors/{direction}/discover"),
                    &changed,
                ),
            ] {
                assert_refused(&answer, REDIRECTED, &what);
            }
        }
        checked += 1;
    }
    assert!(checked >= 30, "only {checked} connectors");
}

#[test]
fn i10_a_secret_that_is_entered_again_is_accepted_and_tests_are_audited() {
    let site = Installation::start(&[]);
    let mut sink = json!({"id": "api", "type": "http", "config": {
        "url": "http://127.0.0.1:9/", "headers": "Authorization: Bearer swordfish",
    }});
    let created = site.post(site.admin(), "/api/sinks", &sink);
    assert_eq!(
        created.json()["config"]["headers"],
        json!({"Authorization": {"$secret": "set"}})
    );

    // An absent secret means "as it was" too.
    sink["config"] = json!({"url": "http://127.0.0.1:7/", "headers": {}});
    assert_refused(
        &site.post(&site.editor, "/api/sinks/test", &sink),
        REDIRECTED,
        &sink,
    );
    sink["config"]["headers"]["Authorization"] = json!("Bearer swordfish");
    assert_eq!(
        site.post(&site.editor, "/api/sinks/test", &sink).status,
        200
    );
    assert_eq!(site.put(&site.editor, "/api/sinks/api", &sink).status, 200);
    assert_eq!(
        site.post(&site.editor, "/api/sinks/api/test", &json!({}))
            .status,
        200
    );

    let audit = site.get("/api/audit").to_string();
    assert_eq!(audit.matches("sink.test").count(), 3, "{audit}");
    assert!(!audit.contains("swordfish"), "{audit}");
}

#[test]
fn an_encrypted_value_is_validated_like_a_plain_one() {
    let site = Installation::start(&[]);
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
        let answer = site.post(site.admin(), "/api/sinks", &sink);
        assert_refused(&answer, "/config", &sink);
        assert!(!text(&answer.body).contains("swordfish"), "{kind}");
    }
}
