//! Changing one object must not break the guarantees of another.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use super::{Installation, assert_rejected, bundle};
use crate::{
    http::TestHttpClient,
    platform::PASSWORD,
    process::{run, text, wait_for},
};

fn create_setting(
    installation: &Installation,
    name: &str,
    value: &Value,
) -> crate::http::TestHttpResponse {
    let headers = format!(
        "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: \"0\"\r\n",
        installation.admin()
    );
    let (path, body) = (format!("/api/settings/{name}"), json!({"value": value}));
    let mut client = TestHttpClient::connect(installation.platform.node.address).unwrap();
    let response = client.request("PUT", &path, &headers, body.to_string().as_bytes());
    response.unwrap()
}

#[test]
fn i10_only_administrator_can_change_audit_sink() {
    let installation = Installation::start(&[]);
    let mut audit_bundle = bundle("trail", "trail");
    assert_eq!(
        installation
            .post(
                installation.admin(),
                "/api/sinks",
                &audit_bundle["sinks"][0]
            )
            .status,
        201
    );
    assert_rejected(
        &create_setting(&installation, "audit_snik", &json!("trail")),
        "`audit_sink`",
        &"a typo",
    );
    assert_eq!(
        create_setting(&installation, "audit_sink", &json!("trail")).status,
        200
    );
    audit_bundle["sinks"][0]["config"]["filename"] = json!("data/mine.ndjson");
    let (path, sink) = ("/api/sinks/trail", &audit_bundle["sinks"][0]);
    assert_eq!(
        installation.put(&installation.editor, path, sink).status,
        403
    );
    assert_eq!(
        installation
            .post(
                &installation.editor,
                "/api/workflows/import?replace=true",
                &audit_bundle
            )
            .status,
        403
    );
    assert_eq!(
        installation
            .request_with_etag(installation.admin(), "DELETE", path, &Value::Null)
            .status,
        409
    );
    assert_eq!(
        installation.put(installation.admin(), path, sink).status,
        200
    );
}

#[test]
fn i13_saving_a_sink_does_not_break_a_workflow_that_uses_it() {
    let installation = Installation::start(&[]);
    let mut orders = bundle("orders", "orders");
    orders["workflow"]["require"] = json!({"confirms": "durable"});
    installation.platform.run(&orders);
    let weaker = json!({"id": "orders", "type": "stdout", "config": {}});
    let mut other = bundle("other", "other");
    other["workflow"]["nodes"][1]["ref_id"] = json!("orders");
    other["sinks"][0] = weaker.clone();
    for response in [
        installation.put(&installation.editor, "/api/sinks/orders", &weaker),
        installation.post(
            &installation.editor,
            "/api/workflows/import?replace=true",
            &other,
        ),
    ] {
        assert_rejected(&response, "would break workflow `orders`", &weaker);
    }
}

#[test]
fn warns_about_secret_reference_embedded_in_string() {
    let installation = Installation::start(&[]);
    let mut orders = bundle("orders", "orders");
    let config =
        json!({"url": "http://127.0.0.1:9/", "headers": {"Authorization": "Bearer ${env:TOKEN}"}});
    orders["sinks"][0] = json!({"id": "orders", "type": "http", "config": config});
    let findings = text(
        &installation
            .post(installation.admin(), "/api/workflows/validate", &orders)
            .body,
    );
    assert!(
        findings.contains("only if it is the entire value"),
        "{findings}"
    );
}

#[test]
fn i10_password_reset_revokes_all_old_sessions() {
    let installation = Installation::start(&[]);
    let address = installation.platform.node.address;
    let (has_logged_in, is_reset) = (AtomicBool::new(false), AtomicBool::new(false));
    let log_in = || {
        let body = json!({"username": "admin", "password": PASSWORD}).to_string();
        while !is_reset.load(Ordering::SeqCst) {
            let headers = "content-type: application/json\r\n";
            let mut client = TestHttpClient::connect(address).unwrap();
            let response = client.request("POST", "/api/login", headers, body.as_bytes());
            has_logged_in.fetch_or(response.unwrap().status == 200, Ordering::SeqCst);
        }
    };
    let directory = installation.directory.path();
    std::fs::write(directory.join("new"), "another password entirely").unwrap();
    let reset = std::thread::scope(|scope| {
        scope.spawn(log_in);
        scope.spawn(log_in);
        wait_for("a login", || {
            has_logged_in.load(Ordering::SeqCst).then_some(())
        });
        let reset = run(
            directory,
            &["setup", "--user", "admin", "--password-file", "new"],
        );
        is_reset.store(true, Ordering::SeqCst);
        reset
    });
    assert!(reset.status.success(), "{}", text(&reset.stderr));
    let sessions = installation.get("/api/sessions");
    let mut sessions = sessions["data"].as_array().unwrap().iter();
    assert!(sessions.all(|session| session["user"] == "eve"));
}
