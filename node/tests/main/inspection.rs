//! Inspecting a workflow: counters, the live tap on an edge, and tracing a sample message.

use serde_json::{Value, json};

use crate::{
    documents::webhook_to_file,
    http::SseStream,
    platform::{TestPlatform, post},
    process::{text, wait_for},
};

#[test]
fn i10_live_tap_redacts_credentials() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let (address, token) = (platform.node.address, &*platform.token);
    let mut tap = SseStream::open(address, token, "/api/workflows/orders/tap?edge=e");
    assert_eq!(tap.next_named("count")["seen"], 0);
    let payload = br#"{ "total": 1E400, "card": {"api_key": "hunter2"} }"#;
    assert_eq!(post(address, "in", payload), 200);
    let preview = tap.next_named("messages")[0].take();
    let redacted = r#"{ "total": 1E400, "card": {"api_key": "***"} }"#;
    assert_eq!(
        (&preview["seq"], &preview["message"]["payload"]),
        (&json!(1), &json!(redacted))
    );
    let count = json!({"seen": 1, "shown": 1, "dropped": 0});
    assert_eq!(tap.next_named("count"), count);

    let status = wait_for("the message to be counted", || {
        let status = platform
            .call("GET", "/api/workflows/orders/status", &Value::Null)
            .json();
        (status["nodes"][1]["processed"] == 1).then_some(status)
    });
    assert_eq!(status["edges"], json!([{"id": "e", "passed": 1}]));
    let node = json!({"id": "out", "processed": 1, "errors": 0});
    assert_eq!(status["nodes"][1], node);
    let list = platform.call("GET", "/api/workflows", &Value::Null).json();
    assert_eq!(list["data"][0]["status"].get("nodes"), None);
    let mut events = SseStream::open(address, token, "/api/events?workflow=orders");
    assert_eq!(events.next_named("status")[0]["edges"][0]["passed"], 1);

    platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    let end = tap.next_named("end");
    assert_eq!(end, json!({"reason": "the workflow is not running"}));
    drop((tap, events));
    platform.node.stop();
}

#[test]
fn traces_message_through_unsaved_workflow() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let draft = json!({
        "nodes": [
            {"id": "in", "type": "source"},
            {"id": "paid", "type": "filter", "config": {"field": "paid", "operator": "=", "value": true}},
            {"id": "sign", "type": "mapping", "config": {"fields": {"key": {"$secret": "set"}}}},
            {"id": "out", "type": "sink", "ref_id": "nowhere"},
        ],
        "edges": [
            {"id": "a", "source_id": "in", "target_id": "paid"},
            {"id": "b", "source_id": "paid", "target_id": "sign"},
            {"id": "c", "source_id": "sign", "target_id": "out"},
        ],
    });
    let run_trace = |payload: &str| {
        let body = json!({"workflow": draft, "message": {"payload": payload}});
        let response = platform.call("POST", "/api/workflows/trace", &body);
        assert_eq!(response.status, 200, "{}", text(&response.body));
        response.json()
    };
    let outcomes = |trace: &Value| {
        let steps = trace["steps"].as_array().unwrap().iter();
        let names = steps.map(|step| step["outcome"].as_str().unwrap().to_owned());
        names.collect::<Vec<_>>()
    };
    let trace = run_trace(r#"{"paid": true, "total": 0.10}"#);
    assert_eq!(
        outcomes(&trace),
        ["passed", "passed", "passed", "delivered"]
    );
    assert_eq!(trace["sinks"], json!(["nowhere"]));
    let output = &trace["steps"][1]["outputs"][0];
    let input = r#"{"paid": true, "total": 0.10}"#;
    assert_eq!(
        (&output["edge"], &output["message"]["payload"]),
        (&json!("b"), &json!(input))
    );
    assert_eq!(
        outcomes(&run_trace(r#"{"paid": false}"#)),
        ["passed", "dropped"]
    );
    let trace = run_trace("text");
    assert_eq!(outcomes(&trace), ["passed", "failed"]);
    assert_eq!(trace["steps"][1]["error"]["pointer"], "/workflow/nodes/1");
    wait_for("the workflow is gone", || {
        let list = platform.call("GET", "/api/workflows", &Value::Null);
        (list.json()["total"] == 0).then_some(())
    });
    platform.node.stop();
}
