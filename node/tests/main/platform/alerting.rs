//! Alerts, alert notifications and audit log export.

use hermod_testkit::{MockHttpAction, MockHttpServer, MongodbTestServer};
use serde_json::{Value, json};

use super::{TestPlatform, post};
use crate::{documents::webhook_to_file, process::wait_for};

fn put_setting(platform: &TestPlatform, name: &str, value: &Value) -> u16 {
    let headers = "if-match: \"0\"\r\n";
    let path = format!("/api/settings/{name}");
    platform
        .call_with("PUT", &path, headers, &json!({"value": value}))
        .status
}

#[test]
fn dead_letter_alert_is_sent_and_failed_notification_is_retried() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let service = MockHttpServer::start();
    service.script([MockHttpAction::status(500)]);
    // The disk that the test runs on may be nearly full.
    let rules = json!({"dead_letters": {"limit": 0}, "disk": false});
    assert_eq!(put_setting(&platform, "alert_rules", &rules), 200);
    assert_eq!(
        put_setting(&platform, "alert_rules", &json!({"dead_leters": {}})),
        422
    );
    let channels = json!({"webhook_url": service.url("/hunter2"), "base_url": "https://h"});
    assert_eq!(
        put_setting(&platform, "notification_settings", &channels),
        200
    );
    let settings = platform.call("GET", "/api/settings", &Value::Null).json();
    assert!(!settings.to_string().contains("hunter2"), "{settings}");

    platform.run(&webhook_to_file());
    // The file sink's format rejects multi-line text.
    assert_eq!(post(platform.node.address, "in", b"1\n2"), 200);
    let requests = wait_for("the retry", || {
        let received = service.seen();
        (received.len() > 1).then_some(received)
    });
    let [first, second] =
        [0, 1].map(|index| serde_json::from_slice::<Value>(&requests[index].body).unwrap());
    assert_eq!(first, second);
    assert_eq!(first["alerts"][0]["alert"], "dead_letters.orders");
    assert_eq!(first["alerts"][0]["url"], "https://h/workflows/orders");
    wait_for("the notice is marked as sent", || {
        let notices = platform.call("GET", "/api/notices", &Value::Null).json();
        (notices["data"][0]["deliveries"][0]["state"] == "sent").then_some(())
    });
    let silence = "/api/alerts/dead_letters.orders/silence";
    let silenced = platform.call("POST", silence, &json!({"for": "4h"}));
    assert_eq!(silenced.status, 200);
    let alerts = platform.call("GET", "/api/alerts", &Value::Null).json();
    assert!(alerts["data"][0]["silenced_until_ms"].is_u64(), "{alerts}");
    let tested = platform
        .call("POST", "/api/settings/test", &Value::Null)
        .json();
    let results = tested["results"].as_array().unwrap().iter();
    let results: Vec<_> = results
        .map(|result| (&result["channel"], &result["ok"]))
        .collect();
    let expected = [
        (json!("email"), json!(false)),
        (json!("slack"), json!(false)),
        (json!("discord"), json!(false)),
        (json!("webhook"), json!(true)),
        (json!("telegram"), json!(false)),
    ];
    assert_eq!(
        results,
        expected.each_ref().map(|(channel, ok)| (channel, ok))
    );
}

#[test]
#[ignore = "long: a rarer case"]
fn audit_log_export_to_mongodb_resumes_after_kill() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    let server = MongodbTestServer::shared();
    let sink = json!({
        "id": "trail", "name": "trail", "type": "mongodb",
        "config": {"uri": format!("mongodb://{}", server.address()), "database": "hermod_audit", "collection": "audit", "operation": "insert"},
    });
    let created = platform.call("POST", "/api/sinks", &sink);
    assert_eq!(created.status, 201, "{}", created.json());
    assert_eq!(put_setting(&platform, "audit_sink", &json!("nobody")), 422);
    assert_eq!(put_setting(&platform, "audit_sink", &json!("trail")), 200);
    let wait_for_export = |action: &str| {
        wait_for(action, || {
            let reply = server
                .run("hermod_audit", bson::doc! {"find": "audit"})
                .to_string();
            reply
                .contains(action)
                .then_some(reply.matches("sink.create").count())
        })
    };
    assert_eq!(wait_for_export("setting.update"), 1);
    platform.restart(directory.path());
    platform.start_bundle(&webhook_to_file());
    // Entries exported before the kill are not duplicated.
    assert_eq!(wait_for_export("workflow.start"), 1);
    let trimmed = platform
        .call("POST", "/api/audit/trim", &json!({"first": 1_000_000}))
        .json();
    assert!(trimmed["first"].as_u64().unwrap() < 1_000, "{trimmed}");
}
