//! Plants markers in secrets, keys and payloads, and searches for them wherever a user can look (I10).

use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

use crate::{
    http::{SseStream, get},
    platform::{TestPlatform, call, create_token, post},
    process::{run, text, wait_for},
};

/// Every secret repeats this, so that a part of one is found too.
const SECRET: &str = "ZqZq";
const KEY: &str = "marked-key";
const PAYLOAD: &str = "marked-payload";

const WORKFLOWS: [&str; 3] = ["rejected", "retried", "lookup"];
const MESSAGES: usize = 20;

/// Starts a service whose errors quote the message, and then the request's credentials.
fn echoing_service(status: u16) -> MockHttpServer {
    MockHttpServer::start_with(move |request| {
        let headers = ["authorization", "x-key"].map(|name| request.header(name));
        let echo = format!("{} {headers:?} {}", request.text(), request.target);
        MockHttpAction::status(status).with_body(json!({"error": echo}).to_string())
    })
}

fn http_connector(id: &str, service: &MockHttpServer) -> Value {
    json!({"id": id, "type": "http", "config": {
        "url": service.url("/"),
        "auth": {"type": "bearer", "token": SECRET.repeat(8)},
        "headers": {"X-Key": format!("1\"{}", SECRET.repeat(4))},
    }})
}

fn workflow(id: &str, service: &MockHttpServer) -> Value {
    json!({
        "edition": 2,
        "workflow": {
            "id": id,
            "keep": {"for": "1h"},
            "nodes": [
                {"id": "in", "type": "source", "ref_id": id},
                {"id": "step", "type": "filter", "config": {"vrl": "true"}},
                {"id": "out", "type": "sink", "ref_id": id},
            ],
            "edges": [
                {"id": "a", "source_id": "in", "target_id": "step"},
                {"id": "b", "source_id": "step", "target_id": "out"},
            ],
        },
        "sources": [{"id": id, "type": "webhook", "config": {"path": id, "key_field": "key"}}],
        "sinks": [http_connector(id, service)],
    })
}

fn workflow_with_lookup(service: &MockHttpServer) -> Value {
    let mut source = http_connector("service", service);
    source["config"]["parameters"] = json!({"token": format!("2/+{}", SECRET.repeat(4))});

    let mut bundle = workflow("lookup", service);
    bundle["sources"].as_array_mut().unwrap().push(source);
    bundle["workflow"]["nodes"][1] = json!({"id": "step", "type": "lookup", "config": {
        "source": "service", "body": {"notes": ["{payload.note}"]}, "to": "found",
    }});
    bundle
}

/// Makes the workflows fail, and waits until an administrator sees the markers.
fn cause_failures(platform: &TestPlatform) {
    for id in WORKFLOWS {
        // The padding moves the secrets across the place where an error is cut off.
        for number in 0..MESSAGES {
            let note = format!("{PAYLOAD}{}", "x".repeat(8 * number));
            let body = json!({"key": KEY, "note": note}).to_string();
            assert_eq!(post(platform.node.address, id, body.as_bytes()), 200);
        }
    }

    let dead_letters = format!("\"total\":{MESSAGES}");
    for (path, expected) in [
        ("workflows/rejected/dead-letters", &*dead_letters),
        ("workflows/rejected/dead-letters", "[redacted]"),
        ("workflows/retried/status", &format!("key `{KEY}`")),
        ("workflows/lookup/status", PAYLOAD),
        ("notices", "[redacted]"),
        ("notices", "the server responded with 503"),
    ] {
        wait_for(expected, || {
            let body = text(
                &platform
                    .call("GET", &format!("/api/{path}"), &Value::Null)
                    .body,
            );
            body.contains(expected).then_some(()).ok_or(body)
        });
    }
}

/// Returns the path of every route that reads a document, for each workflow and connector.
fn readable_paths(platform: &TestPlatform) -> std::collections::BTreeSet<String> {
    let api = get(platform.node.address, "/api/openapi.json").json();
    let routes = api["paths"].as_object().unwrap();
    routes
        .iter()
        .filter(|(_, route)| {
            route["get"]["responses"]["200"]["content"]["application/json"].is_object()
        })
        .flat_map(|(path, _)| {
            WORKFLOWS.iter().chain(&["service"]).map(move |id| {
                path.replace("{id}", id)
                    .replace("{node}", "one")
                    .replace("{seq}", "1")
                    .replace("{version}", "1")
                    .replace("{name}", "notification_settings")
                    .replace("{direction}/{type}", "sinks/http")
            })
        })
        .collect()
}

fn assert_absent(markers: &[&str], place: &str, content: &str) {
    for marker in markers {
        assert!(
            !content.contains(marker),
            "{place} has `{marker}`: {content}"
        );
    }
}

#[test]
fn i10_no_role_finds_a_secret_and_viewers_find_no_key_or_payload() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--node-name=one"]);
    let address = platform.node.address;
    let rejecting = echoing_service(400);
    let failing = echoing_service(503);
    let channel = MockHttpServer::start_with(|request| {
        MockHttpAction::status(503).with_body(format!("cannot POST {}", request.target))
    });
    let channel_url = channel.url(&format!("/{}", SECRET.repeat(4)));
    platform.set(
        "notification_settings",
        &json!({"webhook_url": channel_url}),
    );
    platform.set("alert_rules", &json!({"workflow_stalled": {"after": 0}}));

    platform.run(&workflow("rejected", &rejecting));
    platform.run(&workflow("retried", &failing));
    platform.run(&workflow_with_lookup(&failing));
    cause_failures(&platform);

    let paths = readable_paths(&platform);
    for (role, markers) in [
        ("Viewer", &[SECRET, KEY, PAYLOAD][..]),
        ("Editor", &[SECRET]),
        ("Administrator", &[SECRET]),
    ] {
        let token = create_token(address, "admin", role);
        let mut answered = 0;
        for path in &paths {
            let response = call(address, &token, "GET", path, &Value::Null);
            answered += usize::from(response.status == 200);
            assert_absent(markers, &format!("{role}: {path}"), &text(&response.body));
        }
        assert!(answered > 50, "{role} could read only {answered} paths");

        let statuses = SseStream::open(address, &token, "/api/events").next_named("status");
        assert_absent(markers, role, &statuses.to_string());
    }

    let metrics = platform.call("GET", "/metrics", &Value::Null);
    assert_absent(&[SECRET, KEY, PAYLOAD], "/metrics", &text(&metrics.body));
    assert_absent(&[SECRET], "the log", &platform.node.stderr());
}

#[test]
fn i10_usage_errors_hide_passwords() {
    let directory = tempfile::tempdir().unwrap();
    let url = format!("postgres://ann:{SECRET}@127.0.0.1:1/shop");
    for arguments in [
        &[&*url][..],
        &["run", &url],
        &["migrate", "a.db", "b.db", &url],
        &["migrate", "a.db", "b.db", &url, "--output=json"],
        &["copy", "a.csv", "b.db", "--edition", &url],
    ] {
        let output = run(directory.path(), arguments);
        let error = text(&output.stderr);
        assert!(!output.status.success());
        assert!(error.contains("ann:***@"), "{error}");
        assert_absent(&[SECRET], "the error", &error);
    }
}
