//! Users' unpublished workflow drafts.

use hermod_storage::{
    AuditQuery, ObjectKind, ReadConsistency,
    registry::{AccessRole, DRAFTS_MAX},
};
use serde_json::{Value, json};

use super::harness::{TestApi, TestCaller, workflow};

const PATH: &str = "/api/workflows/w/draft";

fn sample_draft() -> Value {
    json!({"base_version": 1, "document": {"nodes": [], "total": 9_007_199_254_740_993_u64}})
}

async fn has_draft(api: &TestApi, caller: &TestCaller) -> bool {
    api.get(caller, PATH).await.status == 200
}

#[tokio::test]
async fn drafts_are_per_user_and_list_other_authors() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    assert!(!has_draft(&api, &ann).await);
    let saved_draft = api.put(&ann, PATH, &sample_draft()).await;
    assert_eq!(saved_draft.status, 200, "{}", saved_draft.json());
    assert_eq!(saved_draft.json()["document"], sample_draft()["document"]);
    assert_eq!(saved_draft.json()["base_version"], 1);
    assert!(saved_draft.json()["changed_ms"].as_u64().unwrap() > 0);

    assert!(!has_draft(&api, &bob).await, "drafts are private");
    let others = api.get(&bob, "/api/workflows/w/drafts").await.json();
    assert_eq!(others["data"][0]["user"], "ann");
    assert_eq!(others["data"][0]["base_version"], 1);
    let others = api.get(&ann, "/api/workflows/w/drafts").await.json();
    assert_eq!(
        others["data"],
        json!([]),
        "the caller's own draft is not listed"
    );

    api.put(&bob, PATH, &json!({"document": {"mine": true}}))
        .await;
    let ann_draft = api.get(&ann, PATH).await.json();
    assert_eq!(ann_draft["document"], sample_draft()["document"]);
    let bob_drafts = api.get(&bob, "/api/drafts").await.json();
    assert_eq!(bob_drafts["data"][0]["workflow"], "w");
    assert_eq!(bob_drafts["data"].as_array().unwrap().len(), 1);
    assert_eq!(api.send(&bob, "DELETE", PATH, "").await.status, 204);
    assert_eq!(api.send(&bob, "DELETE", PATH, "").await.status, 204);
    assert!(!has_draft(&api, &bob).await);
    assert!(has_draft(&api, &ann).await);
    let entries = api.registry.entries(&AuditQuery::default()).await.unwrap();
    let is_draft =
        |entry: &hermod_storage::AuditEntry| entry.draft.entity_kind == ObjectKind::Draft.as_str();
    assert!(!entries.iter().any(is_draft), "drafts are not audit-logged");
}

#[tokio::test]
async fn publish_and_delete_discard_own_draft_but_rollback_does_not() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    api.create_fixtures(&ann).await;
    for caller in [&ann, &bob] {
        api.put(caller, PATH, &sample_draft()).await;
    }
    let saved = api.get(&ann, "/api/workflows/w").await;
    let saved = api
        .put(&ann.if_match(&saved), "/api/workflows/w", &workflow("w"))
        .await;
    assert_eq!(saved.status, 200, "{}", saved.json());
    assert!(!has_draft(&api, &ann).await);
    assert!(has_draft(&api, &bob).await, "bob has not published his");

    let rolled_back = api
        .send(
            &bob.if_match(&saved),
            "POST",
            "/api/workflows/w/rollback/1",
            "",
        )
        .await;
    assert_eq!(rolled_back.status, 200, "{}", rolled_back.json());
    assert!(has_draft(&api, &bob).await);
    let deleted = api
        .send(
            &bob.if_match(&rolled_back),
            "DELETE",
            "/api/workflows/w",
            "",
        )
        .await;
    assert_eq!(deleted.status, 204);
    assert!(!has_draft(&api, &bob).await);
}

#[tokio::test]
async fn i9_draft_count_and_size_are_limited() {
    let (api, ann) = TestApi::start_with_admin().await;
    for index in 0..DRAFTS_MAX {
        let path = format!("/api/workflows/w{index}/draft");
        assert_eq!(api.put(&ann, &path, &sample_draft()).await.status, 200);
    }
    let over_limit = api
        .put(&ann, "/api/workflows/more/draft", &sample_draft())
        .await;
    assert_eq!(
        (over_limit.status, over_limit.code()),
        (409, "HMD-0122".to_owned())
    );
    let updated = api
        .put(&ann, "/api/workflows/w0/draft", &sample_draft())
        .await;
    assert_eq!(updated.status, 200, "an existing draft can be updated");
    let large = json!({"document": {"text": "x".repeat(1 << 20)}});
    let large = api.put(&ann, "/api/workflows/w0/draft", &large).await;
    assert_eq!(large.status, 413);
}

#[tokio::test]
async fn i10_connector_secrets_in_drafts_are_encrypted_and_redacted() {
    let (api, ann) = TestApi::start_with_admin().await;
    let sink = |token: Value| {
        json!({"document": {"sinks": [
            {"id": "out", "type": "http", "config": {"url": "http://x", "token": token}},
        ]}})
    };
    let saved_draft = api.put(&ann, PATH, &sink(json!("hunter2"))).await.json();
    let shown = &saved_draft["document"]["sinks"][0]["config"];
    assert_eq!(
        shown,
        &json!({"url": "http://x", "token": {"$secret": "set"}})
    );
    // Sending the placeholder back leaves the secret unchanged.
    let resaved = api.put(&ann, PATH, &sink(shown["token"].clone())).await;
    assert_eq!(resaved.json()["document"], saved_draft["document"]);
    let drafts = api
        .registry
        .drafts_of("ann", ReadConsistency::Local)
        .await
        .unwrap();
    let text = String::from_utf8(drafts[0].document.to_vec()).unwrap();
    assert!(text.contains("$sealed") && !text.contains("hunter2"));

    let forged = api
        .put(&ann, PATH, &sink(json!({"$sealed": "sink/other"})))
        .await;
    assert_eq!(forged.status, 422);
    let pointer = forged.json()["errors"][0]["pointer"].clone();
    assert_eq!(pointer, "/document/sinks/0/config");
}

#[tokio::test]
async fn omitted_secret_is_kept_unless_the_draft_is_exact() {
    let (api, ann) = TestApi::start_with_admin().await;
    let save = async |query: &str, config: &Value| {
        let sink = json!({"id": "new", "type": "http", "config": config});
        let saved = api
            .put(&ann, &format!("{PATH}{query}"), &draft_with(&sink))
            .await;
        saved.json()["document"]["sinks"][0].take()
    };
    let typed = json!({"url": "http://a", "token": "hunter2"});
    let omitted = json!({"url": "http://a"});
    let removed = json!({"url": "http://a", "token": null});

    save("", &typed).await;
    let kept = save("", &omitted).await;
    assert_eq!(kept["config"]["token"], json!({"$secret": "set"}));
    api.post(&ann, "/api/sinks/test?draft=w", &kept).await;
    let tested = api.platform.tested.lock().unwrap().pop().unwrap();
    assert_eq!(tested["config"]["token"], "hunter2");

    // I10: it does not follow a new address.
    let moved = save("", &json!({"url": "http://b"})).await;
    let refused = api.post(&ann, "/api/sinks/test?draft=w", &moved).await;
    assert_eq!(refused.status, 422);

    for (query, config, expected) in [
        ("", &removed, &omitted),
        ("?exact=true", &omitted, &omitted),
        ("?exact=true", &removed, &removed),
    ] {
        save("", &typed).await;
        assert_eq!(save(query, config).await["config"], *expected, "{query}");
    }
}

#[tokio::test]
async fn deleting_user_deletes_their_drafts() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    api.put(&bob, PATH, &sample_draft()).await;
    let user = api.get(&ann, "/api/users/bob").await;
    let deleted = api
        .send(&ann.if_match(&user), "DELETE", "/api/users/bob", "")
        .await;
    assert_eq!(deleted.status, 204);
    let remaining = api
        .registry
        .drafts_of("bob", ReadConsistency::Latest)
        .await
        .unwrap();
    assert!(remaining.is_empty());
}

const PUBLISH: &str = "/api/workflows/w/draft/publish";

/// A draft of the workflow `w` that writes to `sink`.
fn draft_with(sink: &Value) -> Value {
    let mut document = workflow("w");
    document["nodes"][1]["ref_id"] = sink["id"].clone();
    document["sinks"] = json!([sink]);
    json!({"base_version": 1, "document": document})
}

fn new_sink(url: &str, token: &Value) -> Value {
    json!({"id": "new", "type": "http", "config": {"url": url, "token": token}})
}

/// Returns the token that a saved sink connects with.
async fn token_of(api: &TestApi, caller: &TestCaller, sink: &str) -> Value {
    api.send(caller, "POST", &format!("/api/sinks/{sink}/test"), "")
        .await;
    let tested = api.platform.tested.lock().unwrap().pop().unwrap();
    tested["config"]["token"].clone()
}

#[tokio::test]
async fn publishing_saves_the_drafts_sink_with_its_secret_or_nothing() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let typed = draft_with(&new_sink("http://a", &json!("hunter2")));
    let masked = draft_with(&new_sink("http://a", &json!({"$secret": "set"})));
    api.put(&ann, PATH, &typed).await;
    api.put(&ann, PATH, &masked).await;

    for (pointer, value, status) in [
        ("/base_version", json!(7), 412),
        ("/base_version", Value::Null, 409),
        ("/document/nodes/0/type", json!("wrong"), 422),
    ] {
        let mut rejected = masked.clone();
        *rejected.pointer_mut(pointer).unwrap() = value;
        assert_eq!(api.post(&ann, PUBLISH, &rejected).await.status, status);
        assert_eq!(api.get(&ann, "/api/sinks/w-http").await.status, 404);
    }

    let published = api.post(&ann, PUBLISH, &masked).await.json();
    assert_eq!(published["nodes"][1]["ref_id"], "w-http", "{published}");
    assert!(published.get("sinks").is_none());
    assert_eq!(token_of(&api, &ann, "w-http").await, "hunter2");
    assert!(!has_draft(&api, &ann).await);
    let audit = api.get(&ann, "/api/audit").await.json();
    assert!(!audit.to_string().contains("hunter2"));
}

#[tokio::test]
async fn i10_a_drafts_secret_serves_only_its_author_and_its_address() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Administrator).await;
    api.create_fixtures(&ann).await;
    let typed = draft_with(&new_sink("http://a", &json!("hunter2")));
    api.put(&ann, PATH, &typed).await;

    let test = "/api/sinks/test?draft=w";
    let same = new_sink("http://a", &json!({"$secret": "set"}));
    let moved = new_sink("http://b", &json!({"$secret": "set"}));
    assert_eq!(api.post(&ann, test, &same).await.status, 200);
    assert_eq!(api.post(&bob, test, &same).await.status, 422);
    assert_eq!(api.post(&ann, test, &moved).await.status, 422);

    // Saving the new address first does not rebind the secret.
    assert_eq!(api.put(&ann, PATH, &draft_with(&moved)).await.status, 200);
    assert_eq!(api.post(&ann, test, &moved).await.status, 422);
    let rejected = api.post(&ann, PUBLISH, &draft_with(&moved)).await.json();
    assert_eq!(rejected["errors"][0]["pointer"], "/sinks/0/config/token");
}

#[tokio::test]
async fn i10_a_draft_neither_redirects_a_saved_secret_nor_overwrites_a_newer_sink() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let mut sink = api
        .post(&ann, "/api/sinks", &new_sink("http://a", &json!("hunter2")))
        .await
        .json();
    sink["name"] = "Renamed".into();
    sink["config"]["token"] = json!({"$secret": "saved"});
    let stored = api.put(&ann, PATH, &draft_with(&sink)).await.json();
    assert_eq!(stored["document"]["sinks"][0], sink);

    for (pointer, value, error) in [
        ("/config/url", "http://b", "/sinks/0/config/token"),
        ("/etag", "\"1\"", "/sinks/0"),
    ] {
        let mut changed = sink.clone();
        *changed.pointer_mut(pointer).unwrap() = value.into();
        let rejected = api.post(&ann, PUBLISH, &draft_with(&changed)).await.json();
        assert_eq!(rejected["errors"][0]["pointer"], error);
    }

    assert_eq!(
        api.post(&ann, PUBLISH, &draft_with(&sink)).await.status,
        200
    );
    assert_eq!(
        api.get(&ann, "/api/sinks/new").await.json()["name"],
        "Renamed"
    );
    assert_eq!(token_of(&api, &ann, "new").await, "hunter2");
}
