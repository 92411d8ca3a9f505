//! Dead letters, cluster membership, the audit log, settings, node logs and the event stream.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_api::{
    LogLevel, LogLine,
    platform::{EdgeMessageCount, WorkflowState, WorkflowStatus},
};
use hermod_storage::{AuditQuery, ObjectKind, registry::AccessRole};
use serde_json::{Value, json};

use super::harness::{TestApi, TestCaller};
use crate::raw_http::RawHttpClient;

#[tokio::test]
async fn lists_shows_and_replays_dead_letters_across_nodes() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let path = "/api/workflows/w/dead-letters";
    let page = api
        .get(&ann, &format!("{path}?from=1&limit=1"))
        .await
        .json();
    assert_eq!(page["data"][0]["seq"], 1);
    assert!(
        page["data"][0].get("message").is_none(),
        "the list omits messages"
    );
    assert_eq!(page["nodes"][1], json!({"node": "n2", "answered": false}));
    let dead_letter = api.get(&ann, &format!("{path}/n1/2")).await.json();
    assert_eq!(dead_letter["message"]["payload"], "private");
    assert_eq!(api.get(&ann, &format!("{path}/n1/9")).await.status, 404);
    let unreachable = api.get(&ann, &format!("{path}/n2/1")).await;
    assert_eq!(
        (unreachable.status, unreachable.code()),
        (503, "HMD-0134".to_owned())
    );

    let replay = format!("{path}/replay");
    for invalid in [
        json!({}),
        json!({"seqs": [1]}),
        json!({"all": true, "seqs": [1], "node": "n1"}),
    ] {
        assert_eq!(
            api.post(&ann, &replay, &invalid).await.status,
            422,
            "{invalid}"
        );
    }
    let by_seq = json!({"node": "n1", "seqs": [1, 2]});
    assert_eq!(api.post(&ann, &replay, &by_seq).await.json()["changed"], 1);
    let by_sink = json!({"all": true, "sink": "out"});
    assert_eq!(
        api.post(&ann, &format!("{path}/discard"), &by_sink)
            .await
            .status,
        200
    );
    let calls = api.platform.calls.lock().unwrap().clone();
    assert_eq!(calls, ["replay w Some([1, 2])", "discard w true"]);
    let query = AuditQuery {
        action: Some("dead_letter.discard".into()),
        ..AuditQuery::default()
    };
    let entries = api.registry.entries(&query).await.unwrap();
    let details: Value = serde_json::from_slice(&entries[0].draft.document).unwrap();
    assert_eq!(
        (&*entries[0].draft.user, &details["sink"]),
        ("ann", &json!("out"))
    );
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    assert_eq!(api.get(&eve, path).await.status, 200);
    assert_eq!(api.get(&eve, &format!("{path}/n1/2")).await.status, 403);
}

#[tokio::test]
async fn shows_and_changes_cluster_membership() {
    let (api, ann) = TestApi::start_with_admin().await;
    let cluster = api.get(&ann, "/api/cluster").await.json();
    assert_eq!(cluster["members"][0]["role"], "leader");
    let deleted = api.send(&ann, "DELETE", "/api/cluster/nodes/n3", "").await;
    assert_eq!(deleted.status, 204);
    assert_eq!(
        api.send(&ann, "POST", "/api/cluster/nodes/n2/lead", "")
            .await
            .status,
        204
    );
    assert_eq!(
        api.send(&ann, "POST", "/api/cluster/nodes/nobody/lead", "")
            .await
            .status,
        404
    );
    let backlogs = api.get(&ann, "/api/backlogs").await.json();
    assert!(
        backlogs["data"][0].get("messages").is_none(),
        "unknown is not 0"
    );
    let loss = json!({"workflow": "w", "stream": "s", "reason": "the disk is gone"});
    assert_eq!(
        api.post(&ann, "/api/backlogs/declare-lost", &loss)
            .await
            .status,
        204
    );
    let calls = api.platform.calls.lock().unwrap().clone();
    assert_eq!(calls, ["remove n3", "lead n2", "lost s"]);
    let audit = api.get(&ann, "/api/audit?entity_kind=stream").await.json();
    assert_eq!(audit["data"][0]["action"], "backlog.declare_lost");
    assert_eq!(audit["data"][0]["details"]["reason"], "the disk is gone");
}

#[tokio::test]
async fn audit_log_records_user_action_and_address() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    api.send(&ann, "POST", "/api/workflows/w/start", "").await;
    let first_page = api.get(&ann, "/api/audit?limit=2").await.json();
    assert_eq!(first_page["data"][0]["action"], "workflow.start");
    assert_eq!(first_page["data"][0]["user"], "ann");
    assert_eq!(first_page["data"][0]["details"]["address"], "127.0.0.1");
    let next_path = format!("/api/audit?limit=100&before={}", first_page["next"]);
    let second_page = api.get(&ann, &next_path).await.json();
    assert!(second_page.get("next").is_none());
    let actions: Vec<_> = second_page["data"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["action"].as_str().unwrap())
        .collect();
    assert!(
        actions.contains(&"user.login") && actions.contains(&"source.create"),
        "{actions:?}"
    );
    let filtered = api
        .get(
            &ann,
            "/api/audit?action=workflow.start&entity_id=w&user=ann&from_ms=1",
        )
        .await;
    assert_eq!(filtered.json()["data"].as_array().unwrap().len(), 1);
    let trim = json!({"first": first_page["data"][0]["sequence"]});
    let trimmed = api.post(&ann, "/api/audit/trim", &trim).await.json();
    assert_eq!(trimmed["first"], first_page["data"][0]["sequence"]);
    let remaining = api.get(&ann, "/api/audit").await.json();
    assert_eq!(remaining["data"][0]["action"], "audit.trim");
    assert_eq!(remaining["data"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn i10_settings_redact_secrets() {
    let (api, ann) = TestApi::start_with_admin().await;
    let create_only = ann.clone().with("if-match", "\"0\"");
    let value = json!({"value": {"smtp_host": "h", "smtp_password": "hunter2"}});
    let path = "/api/settings/notifications";
    let created = api.put(&create_only, path, &value).await;
    assert_eq!(created.status, 200, "{}", created.json());
    let redacted = created.json()["value"].clone();
    assert_eq!(
        redacted,
        json!({"smtp_host": "h", "smtp_password": {"$secret": "set"}})
    );
    assert_eq!(api.put(&create_only, path, &value).await.status, 412);
    let echoed = api
        .put(&ann.if_match(&created), path, &json!({"value": redacted}))
        .await;
    assert_eq!(echoed.status, 200);
    let entity = api
        .registry
        .get(ObjectKind::Setting, "notifications")
        .await
        .unwrap();
    assert!(entity.document["value"]["smtp_password"]["$sealed"].is_string());
    let listed = api.get(&ann, "/api/settings").await.json();
    assert_eq!(
        listed["data"].as_array().unwrap().len(),
        1,
        "internal settings are not listed"
    );
    assert_eq!(
        api.get(&ann, "/api/settings/.administrators").await.status,
        404
    );
    let deleted = api.send(&ann.if_match(&echoed), "DELETE", path, "").await;
    assert_eq!(deleted.status, 204);
    let internal = ann.if_match(&echoed);
    let internal = api
        .send(&internal, "DELETE", "/api/settings/.administrators", "")
        .await;
    assert_eq!(internal.status, 404);
}

#[tokio::test]
async fn reports_node_version_and_database() {
    let (api, ann) = TestApi::start_with_admin().await;
    let version = api
        .get(&TestCaller::anonymous(), "/api/version")
        .await
        .json();
    assert_eq!(
        (&version["name"], &version["mode"]),
        (&json!("n1"), &json!("standalone"))
    );
    let database = api.get(&ann, "/api/config/database").await.json();
    assert_eq!(database, json!({"type": "raft", "conn": ""}));
}

fn line(level: LogLevel, message: &str) -> LogLine {
    LogLine {
        sequence: 0,
        at_ms: 1,
        level,
        target: "test".to_owned(),
        workflow: Some("w".to_owned()),
        message: message.to_owned(),
    }
}

#[tokio::test]
async fn filters_log_lines() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.platform.log.push(line(LogLevel::Info, "fine"));
    api.platform.log.push(line(LogLevel::Error, "broken"));
    let unfiltered = api.get(&ann, "/api/logs").await.json();
    assert_eq!(
        (
            unfiltered["data"].as_array().unwrap().len(),
            &unfiltered["next"]
        ),
        (2, &json!(2))
    );
    let warnings = api
        .get(&ann, "/api/logs?level=warn&workflow=w")
        .await
        .json();
    assert_eq!(warnings["data"][0]["message"], "broken");
    let other_workflow = api.get(&ann, "/api/logs?workflow=other").await.json();
    assert_eq!(other_workflow["data"], json!([]));
}

/// Reads events until one is named `name`, and returns its data.
pub(super) async fn event(client: &mut RawHttpClient, name: &str) -> Value {
    loop {
        if client.read_line().await == format!("event: {name}") {
            let line = client.read_line().await;
            return serde_json::from_str(line.strip_prefix("data: ").unwrap()).unwrap();
        }
    }
}

#[tokio::test]
async fn event_stream_reports_changes() {
    let (api, ann) = TestApi::start_with_admin().await;
    let mut client = RawHttpClient::connect(api.server.address).await;
    client
        .send(ann.head("GET", "/api/events?logs=true&level=warn") + "\r\n")
        .await;
    let head = client.read_response().await;
    assert_eq!(head.status, 200);
    assert_eq!(head.header("content-type"), Some("text/event-stream"));
    assert_eq!(
        event(&mut client, "status").await,
        json!([]),
        "current state is sent at once"
    );
    let status = WorkflowStatus::new("w", WorkflowState::Running, 1);
    api.platform.statuses.lock().unwrap().push(status);
    let changed = event(&mut client, "status").await;
    assert_eq!(
        (&changed[0]["workflow"], &changed[0]["state"]),
        (&json!("w"), &json!("running"))
    );
    api.platform.log.push(line(LogLevel::Info, "fine"));
    api.platform.log.push(line(LogLevel::Warn, "careful"));
    let lines = event(&mut client, "logs").await;
    assert_eq!(lines.as_array().unwrap().len(), 1);
    assert_eq!(lines[0]["message"], "careful");
    api.platform.statuses.lock().unwrap().clear();
    assert_eq!(event(&mut client, "gone").await, json!(["w"]));
}

#[tokio::test]
async fn workflow_event_stream_includes_owner_only_details() {
    let (api, ann) = TestApi::start_with_admin().await;
    let stored = WorkflowStatus::new("w", WorkflowState::Running, 1);
    let count = EdgeMessageCount {
        id: "e".to_owned(),
        passed: 7,
    };
    *api.platform.owner_status.lock().unwrap() = Some(WorkflowStatus {
        edges: vec![count],
        ..stored.clone()
    });
    api.platform.statuses.lock().unwrap().push(stored);
    let mut statuses = Vec::new();
    for path in ["/api/events", "/api/events?workflow=w"] {
        let mut client = RawHttpClient::connect(api.server.address).await;
        client.send(ann.head("GET", path) + "\r\n").await;
        assert_eq!(client.read_response().await.status, 200);
        statuses.push(event(&mut client, "status").await[0].take());
    }
    assert_eq!(statuses[0].get("edges"), None);
    assert_eq!(statuses[1]["edges"], json!([{"id": "e", "passed": 7}]));
}

#[tokio::test]
async fn event_stream_is_exempt_from_idle_timeout() {
    let mut options = crate::node::options();
    options.head_timeout = Duration::from_millis(300);
    let store = Arc::new(hermod_storage::MemoryStore::new());
    let api = TestApi::with_options(super::harness::api_options(), store, options).await;
    api.add_user("ann", AccessRole::Administrator).await;
    let ann = api.log_in("ann").await;
    let mut client = RawHttpClient::connect(api.server.address).await;
    client
        .send(ann.head("GET", "/api/events?logs=true") + "\r\n")
        .await;
    assert_eq!(client.read_response().await.status, 200);
    event(&mut client, "status").await;
    let opened = Instant::now();
    while opened.elapsed() < 4 * Duration::from_millis(300) {
        api.platform.log.push(line(LogLevel::Info, "still there"));
        let lines = event(&mut client, "logs").await;
        assert_eq!(lines[0]["message"], "still there");
    }
}

#[tokio::test]
async fn shutdown_closes_event_streams() {
    let mut options = super::harness::api_options();
    let stop = options.stop.clone();
    options.stop = stop.clone();
    let api = TestApi::with_store(
        options,
        std::sync::Arc::new(hermod_storage::MemoryStore::new()),
    )
    .await;
    api.add_user("ann", AccessRole::Administrator).await;
    let ann = api.log_in("ann").await;
    let mut client = RawHttpClient::connect(api.server.address).await;
    client.send(ann.head("GET", "/api/events") + "\r\n").await;
    assert_eq!(client.read_response().await.status, 200);
    stop.cancel();
    api.server.stop.cancel();
    client.read_until_close().await;
    // Shutdown waits up to a minute for connections that stay open; here it has none to wait for.
    api.server.task.await.unwrap();
}

/// The web UI's types are generated from this file. Run with `UPDATE=1` to rewrite it.
#[test]
fn ui_openapi_document_is_up_to_date() {
    let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../ui/openapi.json");
    let current = serde_json::to_string_pretty(&hermod_api::openapi()).unwrap() + "\n";
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&file, &current).unwrap();
    }
    let stored = std::fs::read_to_string(&file).unwrap();
    assert!(
        stored == current,
        "ui/openapi.json is stale: run this test with UPDATE=1"
    );
}
