//! Bulk operations on dead letters, and replay with an edited payload.

use hermod_api::platform::{DeadLetterJob, JobState};
use hermod_storage::{AuditQuery, registry::AccessRole};
use serde_json::{Value, json};

use super::harness::TestApi;

const PATH: &str = "/api/workflows/w/dead-letters";

#[tokio::test]
async fn replays_one_dead_letter_with_exact_replacement_payload() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let path = format!("{PATH}/n1/2/replay");
    for body in [
        json!({}),
        json!({"message": {"payload": "{\"n\": 9007199254740993.10}"}}),
        json!({"message": {"payload": "/w==", "encoding": "base64"}}),
    ] {
        let outcome = api.post(&ann, &path, &body).await;
        assert_eq!(outcome.status, 204, "{body}");
    }
    let outcome = api.platform.calls.lock().unwrap().clone();
    assert_eq!(
        outcome,
        [
            "replay w n1 2 None",
            r#"replay w n1 2 Some(b"{\"n\": 9007199254740993.10}")"#,
            r#"replay w n1 2 Some(b"\xff")"#,
        ]
    );
    let invalid = json!({"message": {"payload": "/w=", "encoding": "base64"}});
    let invalid = api.post(&ann, &path, &invalid).await;
    assert_eq!(
        (invalid.status, &invalid.json()["errors"][0]["pointer"]),
        (422, &json!("/message/payload"))
    );
    let missing = api
        .post(&ann, &format!("{PATH}/n1/7/replay"), &json!({}))
        .await;
    assert_eq!(missing.status, 404);
    let query = AuditQuery {
        action: Some("dead_letter.replay".into()),
        ..AuditQuery::default()
    };
    let entries = api.registry.entries(&query).await.unwrap();
    let details: Value = serde_json::from_slice(&entries[1].draft.document).unwrap();
    assert_eq!(details["payload_changed"], true);
    assert!(!details.to_string().contains("payload\":"), "{details}");
}

#[tokio::test]
async fn groups_are_redacted_for_viewers_and_list_unresponsive_nodes() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    let groups = api.get(&eve, &format!("{PATH}/groups")).await.json();
    assert_eq!(groups["groups"][0]["count"], 3);
    assert!(!groups.to_string().contains("is refused"), "{groups}");
    let detailed = api.get(&ann, &format!("{PATH}/groups")).await.json();
    assert_eq!(detailed["groups"][0]["reason"], "row # is refused");
    assert_eq!(groups["nodes"][1], json!({"node": "n2", "answered": false}));
    let all_groups = api.get(&eve, "/api/dead-letters/groups").await.json();
    assert_eq!(all_groups["groups"][0]["workflow"], "any");
    let unknown_workflow = api
        .get(&eve, "/api/workflows/none/dead-letters/groups")
        .await;
    assert_eq!(unknown_workflow.status, 404);
}

#[tokio::test]
async fn job_is_stored_audited_listed_and_canceled() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let path = format!("{PATH}/jobs");
    for invalid in [
        json!({"action": "replay", "which": {}}),
        json!({"action": "repeat", "which": {"all": true}}),
        json!({"action": "replay", "which": {"all": true}, "rate_per_second": 0}),
    ] {
        let rejected = api.post(&ann, &path, &invalid).await;
        assert_eq!(rejected.status, 422, "{invalid}");
    }
    let selection = json!({"all": true, "reason": "row # is refused"});
    let request = json!({"action": "replay", "which": selection, "rate_per_second": 5});
    let started = api.post(&ann, &path, &request).await;
    assert_eq!(started.status, 202, "{}", started.json());
    let started = started.json();
    assert_eq!(
        (&started["state"], &started["by"], &started["which"]),
        (&json!("running"), &json!("ann"), &selection)
    );
    let id = started["id"].as_str().unwrap();
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    let job = api.get(&ann, &format!("/api/jobs/{id}")).await.json();
    assert_eq!(job, started);
    let redacted = api.get(&eve, &format!("/api/jobs/{id}")).await.json();
    assert_eq!(redacted["state"], "running");
    assert_ne!(redacted["which"]["reason"], selection["reason"]);
    for (query, count) in [("", 1), ("?workflow=w", 1), ("?workflow=v", 0)] {
        let list = api.get(&eve, &format!("/api/jobs{query}")).await.json();
        assert_eq!(list["data"].as_array().unwrap().len(), count, "{query}");
    }
    let cancel = format!("/api/jobs/{id}/cancel");
    assert_eq!(api.send(&eve, "POST", &cancel, "").await.status, 403);
    for _ in 0..2 {
        let canceled = api.send(&ann, "POST", &cancel, "").await;
        let canceled: DeadLetterJob = serde_json::from_value(canceled.json()).unwrap();
        assert_eq!(canceled.state, JobState::Cancelled);
    }
    let audit = api
        .get(&ann, "/api/audit?action=dead_letter.job_begin")
        .await
        .json();
    let entry = &audit["data"][0];
    assert_eq!(
        (&entry["user"], &entry["entity_id"]),
        (&json!("ann"), &json!("w"))
    );
    assert_eq!(entry["details"]["reason"], "row # is refused");
}
