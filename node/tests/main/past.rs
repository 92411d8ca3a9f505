//! What a node remembers: figures, events, and messages that were delivered.

use serde_json::{Value, json};

use crate::{
    documents::{hold, lines, webhook_to_file},
    platform::{Platform, post},
    process::{text, wait_for},
};

fn get(platform: &Platform, path: &str) -> Value {
    let answer = platform.call("GET", path, &Value::Null);
    assert_eq!(answer.status, 200, "{path}: {}", text(&answer.body));
    answer.json()
}

/// Returns the events of a kind, the newest first.
fn events(platform: &Platform, kind: &str) -> Vec<Value> {
    let timeline = get(platform, "/api/timeline?workflow=orders");
    let all = timeline["data"].as_array().unwrap().iter();
    all.filter(|event| event["kind"] == kind).cloned().collect()
}

#[test]
fn an_outage_and_a_kill_are_told_with_their_times_and_every_message_is_counted() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = Platform::start(directory.path(), &[]);
    let file = directory.path().join("out.ndjson");
    let held = hold(&file);
    platform.start_bundle(&webhook_to_file());
    for number in 0..4 {
        let body = format!("message {number}");
        assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
    }
    let begun = wait_for("the outage is told", || {
        events(&platform, "sink_away").pop()
    });
    assert_eq!(
        (&begun["part"], &begun["until_ms"]),
        (&json!("file"), &Value::Null)
    );
    drop(held);
    let over = wait_for("its end is told", || {
        let event = events(&platform, "sink_away").pop()?;
        event["until_ms"].is_u64().then_some(event)
    });
    assert_eq!(
        (&over["at_ms"], &over["waiting"]),
        (&begun["at_ms"], &json!(4))
    );
    let started = events(&platform, "workflow_switched_on");
    assert_eq!(started[0]["by"], "admin");

    let taken = |platform: &Platform| -> u64 {
        let history = get(platform, "/api/history?workflow=orders");
        let taken = history["whole"]["taken"].as_array().unwrap().iter();
        taken.filter_map(Value::as_u64).sum()
    };
    wait_for("all are counted", || (taken(&platform) == 4).then_some(()));
    platform.restart(directory.path());
    let away = wait_for("the kill is told", || events(&platform, "node_away").pop());
    assert_eq!(away["text"], "killed");
    assert!(away["until_ms"].as_u64() >= away["at_ms"].as_u64());
    assert_eq!(taken(&platform), 4);
    assert_eq!(events(&platform, "sink_away"), [over]);
    platform.node.stop();
}

#[test]
fn a_paused_sink_gets_nothing_over_a_restart_and_may_skip_what_waits() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = Platform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let file = directory.path().join("out.ndjson");
    let hand = |platform: &Platform, what: &str, body: &Value| {
        let path = format!("/api/workflows/orders/sinks/file/{what}");
        platform.call("POST", &path, body).status
    };
    let sink = |platform: &Platform| {
        let status = get(platform, "/api/workflows/orders/status");
        status["sinks"][0].clone()
    };
    assert_eq!(hand(&platform, "pause", &json!({})), 204);
    wait_for("it is paused", || {
        (sink(&platform)["paused"] == true).then_some(())
    });
    assert_eq!(post(platform.node.address, "in", b"one"), 200);
    platform.restart(directory.path());
    wait_for("two are taken", || {
        (post(platform.node.address, "in", b"two") == 200).then_some(())
    });
    wait_for("both wait", || {
        (sink(&platform)["backlog"] == 2).then_some(())
    });
    assert_eq!(lines(&file), [""; 0]);
    let next = get(&platform, "/api/workflows/orders/status")["next"].clone();
    assert_eq!(hand(&platform, "skip", &json!({"until": next})), 204);
    assert_eq!(post(platform.node.address, "in", b"three"), 200);
    assert_eq!(hand(&platform, "resume", &json!({})), 204);
    wait_for("the newest is delivered", || {
        (lines(&file) == ["three"]).then_some(())
    });
    let unknown = "/api/workflows/orders/sinks/nowhere/pause";
    assert_eq!(platform.call("POST", unknown, &json!({})).status, 404);
    platform.node.stop();
}

#[test]
fn delivered_messages_are_found_and_sent_again_for_as_long_as_the_workflow_keeps_them() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = Platform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    bundle["workflow"]["keep"] = json!({"for": "1h", "bytes": "10MiB"});
    platform.run(&bundle);
    let file = directory.path().join("out.ndjson");
    for body in [
        r#"{"order": 1, "token": "x1"}"#,
        r#"{"order": 2}"#,
        r#"{"order": 3}"#,
    ] {
        assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
    }
    wait_for("all are delivered", || {
        (lines(&file).len() == 3).then_some(())
    });
    platform.restart(directory.path());
    let messages = "/api/workflows/orders/messages";
    let page = get(&platform, messages);
    let payloads = page["data"].as_array().unwrap().iter();
    let payloads: Vec<_> = payloads
        .map(|one| one["message"]["payload"].clone())
        .collect();
    let first = r#"{"order": 1, "token": "***"}"#;
    assert_eq!(payloads, [r#"{"order": 3}"#, r#"{"order": 2}"#, first]);
    let hidden = get(&platform, &format!("{messages}?contains=x1"));
    assert_eq!(hidden["data"], json!([]));
    let found = get(&platform, &format!("{messages}?contains=order%22:%202"));
    let seq = found["data"][0]["seq"].as_u64().unwrap();
    let node = found["data"][0]["node"].as_str().unwrap();
    assert_eq!(
        get(&platform, &format!("{messages}/{node}/{seq}"))["seq"],
        seq
    );

    let again = format!("{messages}/send-again");
    let send_to = |platform: &Platform, sinks: Value| {
        let body = json!({"from": seq, "until": seq + 2, "sinks": sinks});
        platform.call("POST", &again, &body)
    };
    assert_eq!(send_to(&platform, json!(["nowhere"])).status, 422);
    let sent = wait_for("the workflow runs", || {
        let answer = send_to(&platform, json!(["file"]));
        (answer.status == 200).then(|| answer.json())
    });
    assert_eq!(sent, json!({"sent": 2}));
    let lowest = &found["parts"][0]["first"];
    assert_eq!(*lowest, seq - 1);
    let unlisted = json!({"from": lowest, "until": seq + 2, "contains": "x1"});
    let sent = platform.call("POST", &again, &unlisted).json();
    assert_eq!(sent, json!({"sent": 0}));
    let expected = [r#"{"order": 2}"#, r#"{"order": 3}"#];
    wait_for("two came a second time", || {
        let found = lines(&file);
        (found.len() >= 5 && found[found.len() - 2..] == expected).then_some(())
    });
    platform.node.stop();
}
