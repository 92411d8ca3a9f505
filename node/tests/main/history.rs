//! Metrics history, event history and retention of delivered messages.

use std::time::{Duration, UNIX_EPOCH};

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use crate::{
    documents::{lines, lock_sink_file, webhook_to_file},
    platform::{TestPlatform, call, create_token, post},
    process::{text, wait_for},
};

fn get(platform: &TestPlatform, path: &str) -> Value {
    let response = platform.call("GET", path, &Value::Null);
    assert_eq!(response.status, 200, "{path}: {}", text(&response.body));
    response.json()
}

/// Returns the events of the given kind, newest first.
fn events(platform: &TestPlatform, kind: &str) -> Vec<Value> {
    let timeline = get(platform, "/api/timeline?workflow=orders");
    let events = timeline["data"].as_array().unwrap().iter();
    events
        .filter(|event| event["kind"] == kind)
        .cloned()
        .collect()
}

/// Returns the recent samples of a metric. A longer range would lag by up to a minute.
fn samples(platform: &TestPlatform, metric: &str) -> Vec<u64> {
    let from = UNIX_EPOCH
        .elapsed()
        .unwrap()
        .saturating_sub(Duration::from_mins(30));
    let path = format!("/api/history?workflow=orders&from_ms={}", from.as_millis());
    let history = get(platform, &path);

    history["whole"][metric]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(Value::as_u64)
        .collect()
}

#[test]
fn history_records_outage_and_kill_times_and_counts_every_message() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    let file = directory.path().join("out.ndjson");
    let lock = lock_sink_file(&file);
    platform.start_bundle(&webhook_to_file());
    for number in 0..4 {
        let body = format!("message {number}");
        assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
    }
    let outage = wait_for("the outage event", || events(&platform, "sink_away").pop());
    assert_eq!(
        (&outage["part"], &outage["until_ms"]),
        (&json!("file"), &Value::Null)
    );
    wait_for("a sample of the whole backlog", || {
        samples(&platform, "waiting").contains(&4)
    });
    drop(lock);
    let resolved = wait_for("the outage to end", || {
        let event = events(&platform, "sink_away").pop()?;
        event["until_ms"].is_u64().then_some(event)
    });
    assert_eq!(
        (&resolved["at_ms"], &resolved["waiting"]),
        (&outage["at_ms"], &json!(4))
    );
    let started = events(&platform, "workflow_switched_on");
    assert_eq!(started[0]["by"], "admin");

    let ingested = |platform: &TestPlatform| samples(platform, "taken").iter().sum::<u64>();
    wait_for("all are counted", || {
        (ingested(&platform) == 4).then_some(())
    });
    platform.restart(directory.path());
    let downtime = wait_for("the node-down event", || {
        events(&platform, "node_away").pop()
    });
    assert_eq!(downtime["text"], "killed");
    assert!(downtime["until_ms"].as_u64() >= downtime["at_ms"].as_u64());
    assert_eq!(ingested(&platform), 4);
    assert_eq!(events(&platform, "sink_away"), [resolved]);
    platform.node.stop();
}

#[test]
#[ignore = "long: a rarer case"]
fn missing_table_and_rejected_rows_each_have_their_own_cause() {
    let database = PostgresTestServer::shared().database();
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let address = platform.node.address;
    let mut bundle = webhook_to_file();
    bundle["sinks"][0]["type"] = "postgres".into();
    bundle["sinks"][0]["config"] = json!({
        "connection_string": database.url(),
        "table": "certificates",
        "mapping": "auto",
        "create_table": false,
    });
    let imported = platform.call("POST", "/api/workflows/import", &bundle);
    assert_eq!(imported.status, 201, "{}", text(&imported.body));
    platform.call("POST", "/api/workflows/orders/start", &Value::Null);

    let outage = wait_for("the outage event", || events(&platform, "sink_away").pop());
    assert_eq!(outage["cause"], "missing_object");
    let viewer = create_token(address, "admin", "Viewer");
    let status = call(
        address,
        &viewer,
        "GET",
        "/api/workflows/orders/status",
        &Value::Null,
    );
    assert_eq!(
        status.json()["reason"],
        "sink `file`: a table, file or other object does not exist"
    );

    database.sql(
        "CREATE TABLE certificates (id int PRIMARY KEY CHECK (id > 0));
         CREATE TABLE hermod_tokens (
             workflow text, sink text, stream text, epoch bigint, sequence bigint, position bytea,
             updated_at timestamptz DEFAULT now(), PRIMARY KEY (workflow, sink, stream))",
    );
    for body in [br#"{"id":-1}"#, br#"{"id":-2}"#] {
        wait_for("the webhook to accept", || {
            (post(address, "in", body) == 200).then_some(())
        });
    }
    let rejected = wait_for("the event about both rows", || {
        let event = events(&platform, "dead_lettered").pop()?;
        (event["messages"] == 2).then_some(event)
    });
    assert!(
        rejected["text"].as_str().unwrap().contains("constraint"),
        "{rejected}"
    );

    let outages = events(&platform, "sink_away");
    assert_eq!(outages.len(), 1, "{outages:?}");
    assert_eq!(outages[0]["text"], outage["text"]);
    assert_eq!(events(&platform, "no_room"), [] as [Value; 0]);
}

#[test]
fn timeline_omits_saves_that_change_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    bundle["sources"][0]["config"]["secret"] = json!("the first secret");
    let import = |bundle: &Value| {
        let response = platform.call("POST", "/api/workflows/import?replace=true", bundle);
        assert_eq!(response.status, 201, "{}", text(&response.body));
    };
    let changes =
        || ["workflow_published", "connection_changed"].map(|kind| events(&platform, kind).len());

    import(&bundle);
    assert_eq!(changes(), [1, 0]);
    // A connector that is saved right after a version counts as a part of it.
    let now_ms = || UNIX_EPOCH.elapsed().unwrap().as_millis();
    let published_ms = now_ms();
    wait_for("a later moment", || now_ms() > published_ms + 200);

    import(&bundle);
    for path in ["/api/workflows/orders", "/api/sinks/file"] {
        let saved = get(&platform, path);
        let etag = format!("if-match: {}\r\n", saved["etag"].as_str().unwrap());
        let response = platform.call_with("PUT", path, &etag, &saved);
        assert_eq!(response.status, 200, "{}", text(&response.body));
    }
    assert_eq!(changes(), [1, 0]);

    bundle["sources"][0]["config"]["secret"] = json!("the second secret");
    import(&bundle);
    assert_eq!(changes(), [1, 1]);
    bundle["workflow"]["name"] = json!("Renamed");
    import(&bundle);
    assert_eq!(changes(), [2, 1]);
    platform.node.stop();
}

#[test]
fn sink_stays_paused_across_restart_and_can_skip_backlog() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let file = directory.path().join("out.ndjson");
    let control_sink = |platform: &TestPlatform, action: &str, body: &Value| {
        let path = format!("/api/workflows/orders/sinks/file/{action}");
        platform.call("POST", &path, body).status
    };
    let sink = |platform: &TestPlatform| {
        let status = get(platform, "/api/workflows/orders/status");
        status["sinks"][0].clone()
    };
    assert_eq!(control_sink(&platform, "pause", &json!({})), 204);
    wait_for("the sink to be paused", || {
        (sink(&platform)["paused"] == true).then_some(())
    });
    assert_eq!(post(platform.node.address, "in", b"one"), 200);
    platform.restart(directory.path());
    wait_for("`two` is accepted", || {
        (post(platform.node.address, "in", b"two") == 200).then_some(())
    });
    wait_for("both are queued", || {
        (sink(&platform)["backlog"] == 2).then_some(())
    });
    assert_eq!(lines(&file), [""; 0]);
    let next = get(&platform, "/api/workflows/orders/status")["next"].clone();
    assert_eq!(
        control_sink(&platform, "skip", &json!({"until": next})),
        204
    );
    assert_eq!(post(platform.node.address, "in", b"three"), 200);
    assert_eq!(control_sink(&platform, "resume", &json!({})), 204);
    wait_for("the newest is delivered", || {
        (lines(&file) == ["three"]).then_some(())
    });
    let unknown = "/api/workflows/orders/sinks/nowhere/pause";
    assert_eq!(platform.call("POST", unknown, &json!({})).status, 404);
    platform.node.stop();
}

#[test]
fn retained_messages_can_be_searched_and_resent() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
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
        .map(|entry| entry["message"]["payload"].clone())
        .collect();
    let first = r#"{"order": 1, "token": "***"}"#;
    assert_eq!(payloads, [r#"{"order": 3}"#, r#"{"order": 2}"#, first]);
    let masked_search = get(&platform, &format!("{messages}?contains=x1"));
    assert_eq!(masked_search["data"], json!([]));
    let matches = get(&platform, &format!("{messages}?contains=order%22:%202"));
    let seq = matches["data"][0]["seq"].as_u64().unwrap();
    let node = matches["data"][0]["node"].as_str().unwrap();
    assert_eq!(
        get(&platform, &format!("{messages}/{node}/{seq}"))["seq"],
        seq
    );

    let resend_path = format!("{messages}/send-again");
    let send_to = |platform: &TestPlatform, sinks: Value| {
        let body = json!({"from": seq, "until": seq + 2, "sinks": sinks});
        platform.call("POST", &resend_path, &body)
    };
    assert_eq!(send_to(&platform, json!(["nowhere"])).status, 422);
    let sent = send_to(&platform, json!(["file"])).json();
    assert_eq!(sent, json!({"sent": 2}));
    let lowest = &matches["parts"][0]["first"];
    assert_eq!(*lowest, seq - 1);
    let masked_filter = json!({"from": lowest, "until": seq + 2, "contains": "x1"});
    let sent = platform.call("POST", &resend_path, &masked_filter).json();
    assert_eq!(sent, json!({"sent": 0}));
    let expected = [r#"{"order": 2}"#, r#"{"order": 3}"#];
    wait_for("two messages are resent", || {
        let matches = lines(&file);
        (matches.len() >= 5 && matches[matches.len() - 2..] == expected).then_some(())
    });
    platform.node.stop();
}
