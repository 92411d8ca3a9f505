//! Many dead letters at once, and one that is changed.

use hermod_api::platform::{Job, JobState};
use hermod_storage::{EntryQuery, registry::AccessRole};
use serde_json::{Value, json};

use super::desk::Desk;

const PATH: &str = "/api/workflows/w/dead-letters";

#[tokio::test]
async fn one_is_replayed_with_the_payload_that_is_given_byte_for_byte() {
    let (desk, ann) = Desk::administered().await;
    desk.furnish(&ann).await;
    let path = format!("{PATH}/n1/2/replay");
    for body in [
        json!({}),
        json!({"message": {"payload": "{\"n\": 9007199254740993.10}"}}),
        json!({"message": {"payload": "/w==", "encoding": "base64"}}),
    ] {
        let done = desk.post(&ann, &path, &body).await;
        assert_eq!(done.status, 204, "{body}");
    }
    let done = desk.platform.done.lock().unwrap().clone();
    assert_eq!(
        done,
        [
            "replay w n1 2 None",
            r#"replay w n1 2 Some(b"{\"n\": 9007199254740993.10}")"#,
            r#"replay w n1 2 Some(b"\xff")"#,
        ]
    );
    let torn = json!({"message": {"payload": "/w=", "encoding": "base64"}});
    let torn = desk.post(&ann, &path, &torn).await;
    assert_eq!(
        (torn.status, &torn.json()["errors"][0]["pointer"]),
        (422, &json!("/message/payload"))
    );
    let gone = desk
        .post(&ann, &format!("{PATH}/n1/7/replay"), &json!({}))
        .await;
    assert_eq!(gone.status, 404);
    let query = EntryQuery {
        action: Some("dead_letter.replay".into()),
        ..EntryQuery::default()
    };
    let entries = desk.registry.entries(&query).await.unwrap();
    let details: Value = serde_json::from_slice(&entries[1].draft.document).unwrap();
    assert_eq!(details["payload_changed"], true);
    assert!(!details.to_string().contains("payload\":"), "{details}");
}

#[tokio::test]
async fn groups_are_for_who_looks_and_name_who_is_silent() {
    let (desk, ann) = Desk::administered().await;
    desk.furnish(&ann).await;
    let eve = desk.visitor("eve", AccessRole::Viewer).await;
    let found = desk.get(&eve, &format!("{PATH}/groups")).await.json();
    assert_eq!(found["groups"][0]["count"], 3);
    assert!(!found.to_string().contains("is refused"), "{found}");
    let detailed = desk.get(&ann, &format!("{PATH}/groups")).await.json();
    assert_eq!(detailed["groups"][0]["reason"], "row # is refused");
    assert_eq!(found["nodes"][1], json!({"node": "n2", "answered": false}));
    let all = desk.get(&eve, "/api/dead-letters/groups").await.json();
    assert_eq!(all["groups"][0]["workflow"], "any");
    let none = desk
        .get(&eve, "/api/workflows/none/dead-letters/groups")
        .await;
    assert_eq!(none.status, 404);
}

#[tokio::test]
async fn a_job_is_kept_journaled_listed_and_cancelled() {
    let (desk, ann) = Desk::administered().await;
    desk.furnish(&ann).await;
    let path = format!("{PATH}/jobs");
    for wrong in [
        json!({"action": "replay", "which": {}}),
        json!({"action": "repeat", "which": {"all": true}}),
        json!({"action": "replay", "which": {"all": true}, "rate_per_second": 0}),
    ] {
        let refused = desk.post(&ann, &path, &wrong).await;
        assert_eq!(refused.status, 422, "{wrong}");
    }
    let which = json!({"all": true, "reason": "row # is refused"});
    let order = json!({"action": "replay", "which": which, "rate_per_second": 5});
    let begun = desk.post(&ann, &path, &order).await;
    assert_eq!(begun.status, 202, "{}", begun.json());
    let begun = begun.json();
    assert_eq!(
        (&begun["state"], &begun["by"], &begun["which"]),
        (&json!("running"), &json!("ann"), &which)
    );
    let id = begun["id"].as_str().unwrap();
    let eve = desk.visitor("eve", AccessRole::Viewer).await;
    let one = desk.get(&ann, &format!("/api/jobs/{id}")).await.json();
    assert_eq!(one, begun);
    let redacted = desk.get(&eve, &format!("/api/jobs/{id}")).await.json();
    assert_eq!(redacted["state"], "running");
    assert_ne!(redacted["which"]["reason"], which["reason"]);
    for (query, count) in [("", 1), ("?workflow=w", 1), ("?workflow=v", 0)] {
        let list = desk.get(&eve, &format!("/api/jobs{query}")).await.json();
        assert_eq!(list["data"].as_array().unwrap().len(), count, "{query}");
    }
    let cancel = format!("/api/jobs/{id}/cancel");
    assert_eq!(desk.send(&eve, "POST", &cancel, "").await.status, 403);
    for _ in 0..2 {
        let ended = desk.send(&ann, "POST", &cancel, "").await;
        let ended: Job = serde_json::from_value(ended.json()).unwrap();
        assert_eq!(ended.state, JobState::Cancelled);
    }
    let audit = desk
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
