//! Tests of administrator recovery from the node's host, and of alert channels failing
//! independently.

use std::{fs, net::TcpListener, path::Path, process::Output};

use hermod_testkit::MockHttpServer;
use serde_json::{Value, json};

use crate::{
    http::{TestHttpClient, TestHttpResponse},
    platform::{PASSWORD, TestPlatform},
    process::{NodeProcess, run, text, wait_for},
};

const NEW_PASSWORD: &str = "a password that is new";

fn send(
    platform: &TestPlatform,
    (method, path): (&str, &str),
    headers: &str,
    body: &Value,
) -> TestHttpResponse {
    let mut client = TestHttpClient::connect(platform.node.address).unwrap();
    let headers = format!("content-type: application/json\r\n{headers}");
    let body = body.to_string();
    let response = client.request(method, path, &headers, body.as_bytes());
    response.unwrap()
}

fn log_in(platform: &TestPlatform, user: &str, password: &str) -> TestHttpResponse {
    let body = json!({"username": user, "password": password});
    send(platform, ("POST", "/api/login"), "", &body)
}

fn setup(directory: &Path, arguments: &[&str]) -> Output {
    fs::write(directory.join("new"), NEW_PASSWORD).unwrap();
    let command = ["setup", "--password-file", "new"];
    run(directory, &[&command, arguments].concat())
}

fn recoveries(platform: &TestPlatform) -> Value {
    let page = platform.call("GET", "/api/audit?action=user.recover", &Value::Null);
    page.json()["data"].take()
}

#[test]
fn setup_resets_an_administrator_on_a_running_node() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, platform) = (directory.path(), TestPlatform::start(directory.path(), &[]));
    let unnamed = setup(directory, &[]);
    assert!(!unnamed.status.success());
    assert!(text(&unnamed.stderr).contains("--user NAME"));
    let viewer = json!({"username": "bob", "password": PASSWORD, "role": "Viewer"});
    assert_eq!(platform.call("POST", "/api/users", &viewer).status, 201);
    assert!(!setup(directory, &["--user", "bob"]).status.success());

    let reset = setup(directory, &["--user", "admin"]);
    assert!(reset.status.success(), "{}", text(&reset.stderr));
    let sessions = platform.call("GET", "/api/sessions", &Value::Null).json();
    assert_eq!(sessions["data"], json!([]));
    assert_eq!(log_in(&platform, "admin", PASSWORD).status, 401);
    assert_eq!(log_in(&platform, "admin", NEW_PASSWORD).status, 200);
    let entry = &recoveries(&platform)[0];
    assert_eq!(entry["entity_id"], "admin");
    assert_eq!(entry["details"]["address"], "control.sock");

    assert!(setup(directory, &["--user", "rescue"]).status.success());
    let rescue = log_in(&platform, "rescue", NEW_PASSWORD).json();
    assert_eq!(rescue["role"], "Administrator");
}

#[test]
fn stopped_node_resets_administrator_at_next_start() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, mut platform) = (directory.path(), TestPlatform::start(directory.path(), &[]));
    platform.node.kill();
    assert!(!setup(directory, &["--user", "No Name"]).status.success());
    let reset = setup(directory, &["--user", "admin"]);
    assert!(reset.status.success(), "{}", text(&reset.stderr));
    let pending = directory.join("data/administrator.pending");
    assert!(pending.exists());

    platform.node = NodeProcess::start(directory, &["--mode=standalone", "--grpc-port=off"]);
    wait_for("the request is applied", || {
        (!pending.exists()).then_some(())
    });
    assert_eq!(log_in(&platform, "admin", PASSWORD).status, 401);
    assert_eq!(log_in(&platform, "admin", NEW_PASSWORD).status, 200);
    let entries = recoveries(&platform);
    assert_eq!(entries.as_array().unwrap().len(), 1);
    assert_eq!(entries[0]["details"]["address"], "data directory");
}

#[test]
fn i13_unresponsive_mail_server_delays_no_other_channel() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let (silent, slack) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        MockHttpServer::start(),
    );
    let channels = json!({
        "smtp_host": "127.0.0.1", "smtp_port": silent.local_addr().unwrap().port(), "smtp_from": "hermod@example.org",
        "default_email": "ops@example.org", "slack_webhook": slack.url("/slack"),
    });
    let rules = json!({"disk": {"limit": 0, "after": "0s"}});
    let token = &platform.token;
    let headers = format!("authorization: Bearer {token}\r\nif-match: \"0\"\r\n");
    for (name, value) in [("notification_settings", channels), ("alert_rules", rules)] {
        let (path, body) = (format!("/api/settings/{name}"), json!({"value": value}));
        assert_eq!(send(&platform, ("PUT", &path), &headers, &body).status, 200);
    }
    let deliveries = |description: &str, is_reached: fn(&Value) -> bool| {
        wait_for(description, || {
            let mut notices = platform.call("GET", "/api/notices", &Value::Null).json();
            Some(notices["data"].get_mut(0)?["deliveries"].take()).filter(is_reached)
        })
    };
    let first = deliveries("Slack has the notice", |states| {
        states[1]["state"] == "sent"
    });
    assert_eq!(first[0]["attempts"], 0, "the mail is still in flight");
    drop(silent);
    let second = deliveries("the mail fails", |states| states[0]["attempts"] == 1);
    assert_eq!(second[1], first[1]);
    assert_eq!(slack.seen().len(), 1);
}
