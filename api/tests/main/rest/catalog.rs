//! Sources, sinks, and their secrets.

use std::sync::atomic::Ordering;

use hermod_storage::{AuditQuery, ObjectKind, registry::AccessRole};
use serde_json::json;

use super::harness::{TestApi, workflow};

const SECRET: &str = "hunter2-hunter2";

#[tokio::test]
async fn creates_reads_updates_and_deletes_connectors() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"id": "s", "name": "S", "type": "http", "config": {"url": "u"}, "later": 9_007_199_254_740_993_u64});
    let created = api.post(&ann, "/api/sinks", &body).await;
    assert_eq!(created.status, 201, "{}", created.json());
    let tag = created.header("etag").unwrap().to_owned();
    assert_eq!(created.json()["etag"], tag);
    assert_eq!(created.json()["later"].to_string(), "9007199254740993");
    assert_eq!(api.post(&ann, "/api/sinks", &body).await.status, 409);

    let without_etag = api.put(&ann, "/api/sinks/s", &body).await;
    assert_eq!(
        (without_etag.status, without_etag.code()),
        (428, "HMD-0123".to_owned())
    );
    let changed = api
        .put(&ann.if_match(&created), "/api/sinks/s", &created.json())
        .await;
    assert_eq!(changed.status, 200, "{}", changed.json());
    let stale = api
        .put(&ann.if_match(&created), "/api/sinks/s", &body)
        .await;
    assert_eq!((stale.status, stale.code()), (412, "HMD-0124".to_owned()));
    assert_eq!(stale.header("etag"), changed.header("etag"));
    let stale = api
        .send(&ann.if_match(&created), "DELETE", "/api/sinks/s", "")
        .await;
    assert_eq!(stale.status, 412);
    let wildcard = api
        .put(&ann.clone().with("if-match", "*"), "/api/sinks/s", &body)
        .await;
    assert_eq!(wildcard.status, 400, "a wildcard names no version");
    let renamed = json!({"id": "t", "type": "http"});
    let renamed = api
        .put(&ann.if_match(&changed), "/api/sinks/s", &renamed)
        .await;
    assert_eq!(renamed.json()["errors"][0]["pointer"], "/id");
    let deleted = api
        .send(&ann.if_match(&changed), "DELETE", "/api/sinks/s", "")
        .await;
    assert_eq!(deleted.status, 204);
    let missing = api.get(&ann, "/api/sinks/s").await;
    assert_eq!(
        (missing.status, missing.code()),
        (404, "HMD-0132".to_owned())
    );
}

#[tokio::test]
async fn lists_support_pagination_and_search() {
    let (api, ann) = TestApi::start_with_admin().await;
    for number in 0..7 {
        let name = if number % 2 == 0 { "Even" } else { "Odd" };
        let body = json!({"id": format!("s{number}"), "name": name, "type": "webhook"});
        assert_eq!(api.post(&ann, "/api/sources", &body).await.status, 201);
    }
    let page = api.get(&ann, "/api/sources?page=2&limit=3").await.json();
    let ids: Vec<_> = page["data"]
        .as_array()
        .unwrap()
        .iter()
        .map(|source| source["id"].clone())
        .collect();
    assert_eq!(
        (ids, &page["total"]),
        (vec![json!("s3"), json!("s4"), json!("s5")], &json!(7))
    );
    let even = api
        .get(&ann, "/api/sources?search=even&limit=2")
        .await
        .json();
    assert_eq!(
        (even["data"].as_array().unwrap().len(), &even["total"]),
        (2, &json!(4))
    );
    for invalid_query in [
        "page=0",
        "limit=201",
        "limit=x",
        "limit=1&limit=2",
        "sort=name",
    ] {
        let response = api
            .get(&ann, &format!("/api/sources?{invalid_query}"))
            .await;
        assert_eq!(
            (response.status, response.code()),
            (400, "HMD-0105".to_owned()),
            "{invalid_query}"
        );
    }
}

#[tokio::test]
async fn i10_secrets_are_encrypted_and_never_returned() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"id": "s", "type": "http", "config": {
        "url": "u", "token": SECRET, "headers": {"x-key": SECRET, "x-env": "${env:KEY}"},
    }});
    let created = api.post(&ann, "/api/sinks", &body).await;
    let config = &created.json()["config"];
    assert_eq!(config["token"], json!({"$secret": "set"}));
    assert_eq!(config["headers"]["x-key"], json!({"$secret": "set"}));
    assert_eq!(
        config["headers"]["x-env"], "${env:KEY}",
        "a reference is not a secret"
    );

    // A secret is unchanged if its placeholder is sent back, or if it is omitted.
    let echoed = api
        .put(&ann.if_match(&created), "/api/sinks/s", &created.json())
        .await;
    assert_eq!(echoed.status, 200, "{}", echoed.json());
    let partial = json!({"type": "http", "config": {"url": "u", "headers": {}}});
    let partial = api
        .put(&ann.if_match(&echoed), "/api/sinks/s", &partial)
        .await;
    assert_eq!(partial.status, 200, "{}", partial.json());
    assert_eq!(
        api.send(&ann, "POST", "/api/sinks/s/test", "").await.status,
        200
    );
    let tested = api.platform.tested.lock().unwrap().pop().unwrap();
    assert_eq!(
        tested["config"]["token"], SECRET,
        "the connection test receives the decrypted secret"
    );
    assert_eq!(tested["config"]["headers"]["x-key"], SECRET);
    let null = json!({"type": "http", "config": {"url": "u", "token": null, "headers": {}}});
    let null = api
        .put(&ann.if_match(&partial), "/api/sinks/s", &null)
        .await;
    assert!(
        null.json()["config"].get("token").is_none(),
        "`null` removes the secret"
    );

    // The secret appears in neither the store, the audit log nor any response.
    for kind in ObjectKind::ALL {
        for object in api.registry.all(*kind).await.unwrap() {
            let text = String::from_utf8_lossy(&object.document).into_owned();
            assert!(!text.contains(SECRET), "{}", object.key);
        }
    }
    for entry in api.registry.entries(&AuditQuery::default()).await.unwrap() {
        assert!(!String::from_utf8_lossy(&entry.draft.document).contains(SECRET));
    }
    for path in ["/api/sinks", "/api/sinks/s", "/api/audit", "/api/logs"] {
        let text = api.get(&ann, path).await.json().to_string();
        assert!(
            !text.contains(SECRET) && !text.contains("$sealed"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn i10_validation_errors_do_not_echo_secrets() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"type": "http", "config": SECRET});
    let response = api.post(&ann, "/api/sinks", &body).await;
    assert_eq!(response.status, 422);
    assert_eq!(response.json()["errors"][0]["pointer"], "/config");
    assert!(!response.json().to_string().contains(SECRET));
    let login = format!("{{\"username\": \"ann\", \"password\": {SECRET}}}");
    let response = api.send(&ann, "POST", "/api/login", &login).await;
    assert_eq!(
        (response.status, response.code()),
        (400, "HMD-0105".to_owned())
    );
    assert!(!response.json().to_string().contains("hunter2"));
}

#[tokio::test]
async fn rejects_placeholder_for_secret_that_was_never_set() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"id": "s", "type": "http", "config": {"token": {"$secret": "set"}}});
    let response = api.post(&ann, "/api/sinks", &body).await;
    assert_eq!(response.status, 422);
    assert_eq!(response.json()["errors"][0]["pointer"], "/config/token");
    let misplaced = json!({"id": "s", "type": "http", "config": {"url": {"$secret": "set"}}});
    assert_eq!(api.post(&ann, "/api/sinks", &misplaced).await.status, 422);
}

#[tokio::test]
async fn i10_secret_in_array_does_not_move_to_another_element() {
    let (api, ann) = TestApi::start_with_admin().await;
    let hosts = json!([{"name": "a", "key": "key of a"}, {"name": "b", "key": "key of b"}]);
    let body = json!({"id": "s", "type": "http", "config": {"hosts": hosts}});
    let created = api.post(&ann, "/api/sinks", &body).await;
    let mut echoed = created.json();
    let unchanged = api
        .put(&ann.if_match(&created), "/api/sinks/s", &echoed)
        .await;
    assert_eq!(unchanged.status, 200, "{}", unchanged.json());
    echoed["config"]["hosts"].as_array_mut().unwrap().swap(0, 1);
    let reordered = api
        .put(&ann.if_match(&unchanged), "/api/sinks/s", &echoed)
        .await;
    assert_eq!(reordered.status, 422);
    let errors = reordered.json()["errors"].as_array().unwrap().len();
    assert_eq!(errors, 2, "both must be entered again");
    let absent = json!({"type": "http", "config": {"hosts": [{"name": "b"}, {"name": "a"}]}});
    let absent = api
        .put(&ann.if_match(&unchanged), "/api/sinks/s", &absent)
        .await;
    assert_eq!(absent.status, 200);
    assert!(absent.json()["config"]["hosts"][0].get("key").is_none());
}

#[tokio::test]
async fn rejects_client_supplied_encrypted_values() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"id": "s", "type": "http", "config": {"url": {"$sealed": "stolen"}}});
    assert_eq!(api.post(&ann, "/api/sinks", &body).await.status, 422);
}

#[tokio::test]
async fn unsaved_sink_is_tested_with_saved_secrets() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"id": "s", "type": "http", "config": {"token": SECRET}});
    api.post(&ann, "/api/sinks", &body).await;
    let new_url = json!({"id": "s", "type": "http", "config": {"url": "new"}});
    let rejected = api.post(&ann, "/api/sinks/test", &new_url).await;
    assert_eq!(rejected.status, 422);
    let draft = json!({"id": "s", "type": "http", "config": {"headers": {}}});
    let probe = api.post(&ann, "/api/sinks/test", &draft).await;
    assert_eq!(probe.json()["ok"], true);
    let tested = api.platform.tested.lock().unwrap().pop().unwrap();
    assert_eq!(tested["config"], json!({"headers": {}, "token": SECRET}));
    let saved = api.get(&ann, "/api/sinks/s").await.json();
    assert!(
        saved["config"].get("headers").is_none(),
        "a test saves nothing"
    );
}

#[tokio::test]
async fn connector_used_by_workflow_cannot_be_deleted() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let sink = api.get(&ann, "/api/sinks/out").await;
    let rejected = api
        .send(&ann.if_match(&sink), "DELETE", "/api/sinks/out", "")
        .await;
    assert_eq!(rejected.status, 409);
    assert!(rejected.json()["detail"].as_str().unwrap().contains("`w`"));
    let users = api.get(&ann, "/api/sinks/out/workflows").await.json();
    assert_eq!(users, json!({"workflows": ["w"]}));
}

#[tokio::test]
async fn bodies_are_validated_and_size_limited() {
    let (api, ann) = TestApi::start_with_admin().await;
    let unknown =
        json!({"username": "bob", "role": "Editor", "password": "p", "admin": true, "email": 1});
    let response = api.post(&ann, "/api/users", &unknown).await;
    assert_eq!(
        (response.status, response.code()),
        (422, "HMD-0125".to_owned())
    );
    let errors = response.json()["errors"].as_array().unwrap().clone();
    assert!(errors.len() >= 2, "all errors at once: {errors:?}");
    assert!(errors.iter().any(|error| error["pointer"] == "/email"));
    let text = ann.clone().with("content-type", "text/plain");
    let response = api.send(&text, "POST", "/api/sources", "{}").await;
    assert_eq!(
        (response.status, response.code()),
        (415, "HMD-0106".to_owned())
    );
    let deep = "[".repeat(100_000) + &"]".repeat(100_000);
    let response = api.send(&ann, "POST", "/api/sources", &deep).await;
    assert_eq!(response.status, 400);
    for number in ["1e999", "123456789012345678901234567890", "-0.0"] {
        let body = format!("{{\"type\": \"webhook\", \"config\": {{}}, \"n\": {number}}}");
        let response = api.send(&ann, "POST", "/api/sources", &body).await;
        assert_eq!(response.status, 201, "{number}");
    }
    let mut client = crate::raw_http::RawHttpClient::connect(api.server.address).await;
    let head = ann.head("POST", "/api/sources");
    client
        .send(format!(
            "{head}content-type: application/json\r\ntransfer-encoding: chunked\r\n\r\n"
        ))
        .await;
    let chunk = format!("100000\r\n{}\r\n", " ".repeat(1 << 20));
    for _ in 0..5 {
        if client.try_send(&chunk).await.is_err() {
            break;
        }
    }
    let response = client.read_response().await;
    assert_eq!(
        (response.status, response.code()),
        (413, "HMD-0102".to_owned())
    );
    let large = json!({"id": "l", "type": "webhook", "config": {"path": "x".repeat(3 << 20)}});
    let response = api.post(&ann, "/api/sources", &large).await;
    assert_eq!(
        response.status, 413,
        "the document limit is below the body limit"
    );
}

#[tokio::test]
async fn save_fails_without_store_encryption_key() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.platform.encryption_fails.store(true, Ordering::Relaxed);
    let body = json!({"id": "s", "type": "http", "config": {"token": SECRET}});
    let response = api.post(&ann, "/api/sinks", &body).await;
    assert_eq!(
        (response.status, response.code()),
        (503, "HMD-0134".to_owned())
    );
    assert!(response.header("retry-after").is_some());
    assert!(api.registry.all(ObjectKind::Sink).await.unwrap().is_empty());
}

#[tokio::test]
async fn rejects_invalid_and_reserved_ids() {
    let (api, ann) = TestApi::start_with_admin().await;
    for id in ["a/b", "", ".uses", "ä", "import"] {
        let mut body = workflow(id);
        body["nodes"] = json!([{"id": "n", "type": "note"}]);
        let response = api.post(&ann, "/api/workflows", &body).await;
        assert_eq!(response.status, 422, "{id}");
        assert_eq!(response.json()["errors"][0]["pointer"], "/id");
    }
    for path in ["/api/sources/a%2Fb", "/api/sources/%00", "/api/sources/%ff"] {
        assert_eq!(api.get(&ann, path).await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn lists_connectors_with_their_schemas() {
    let (api, _) = TestApi::start_with_admin().await;
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    let connectors = api.get(&eve, "/api/connectors").await.json();
    assert_eq!(connectors["data"].as_array().unwrap().len(), 2);
    let brief = api.get(&eve, "/api/connectors?brief=true").await.json();
    let options = &brief["data"][1]["schema"]["properties"];
    assert_eq!(options["token"], json!({"writeOnly": true}));
    assert!(options["url"].is_null());
    let connector = api.get(&eve, "/api/connectors/sink/http").await.json();
    assert_eq!(
        connector["schema"]["properties"]["token"]["writeOnly"],
        true
    );
    assert_eq!(
        api.get(&eve, "/api/connectors/source/http").await.status,
        404
    );
}
