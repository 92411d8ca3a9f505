//! The schema registry: versions, compatibility rules, and references from workflows.

use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};

use super::harness::{TestApi, workflow};

const PATH: &str = "/api/schemas";

fn order(fields: &Value) -> Value {
    let schema = json!({"type": "record", "name": "Order", "fields": fields});
    json!({"name": "order", "type": "avro", "schema": schema})
}

fn field(name: &str) -> Value {
    json!({"name": name, "type": "string"})
}

#[tokio::test]
async fn versions_are_numbered_retained_and_checked_for_compatibility() {
    let (api, ann) = TestApi::start_with_admin().await;
    let first = api.post(&ann, PATH, &order(&json!([field("id")]))).await;
    assert_eq!(first.status, 201, "{}", first.json());
    assert_eq!(first.json()["version"], 1);
    assert_eq!(first.json()["compatibility"], "backward");
    let duplicate = api.post(&ann, PATH, &order(&json!([field("id")]))).await;
    assert_eq!(
        (duplicate.status, duplicate.json()["version"].clone()),
        (200, json!(1))
    );

    // A reader using this schema would find no `note` in existing data.
    let incompatible = order(&json!([field("id"), field("note")]));
    let rejected = api.post(&ann, PATH, &incompatible).await;
    assert_eq!(rejected.status, 422);
    let message = rejected.json()["errors"][0]["message"].clone();
    let expected = "is not backward compatible: the new version cannot read all data written with version 1: `note` is not in the writer schema and has no default";
    assert_eq!(message, expected);
    let checked = api
        .post(&ann, "/api/schemas/check", &incompatible)
        .await
        .json();
    assert_eq!(checked["valid"], false);

    let mut note = field("note");
    note["default"] = json!("");
    let second = api
        .post(&ann, PATH, &order(&json!([field("id"), note])))
        .await;
    assert_eq!(second.json()["version"], 2, "{}", second.json());
    let versions = api.get(&ann, "/api/schemas/order/versions").await.json();
    let numbers = versions["data"].as_array().unwrap().iter();
    let numbers: Vec<_> = numbers.map(|item| item["version"].clone()).collect();
    assert_eq!(numbers, [2, 1]);
    assert_eq!(versions["data"][0]["author"], "ann");
    let history = api.get(&ann, "/api/schemas/order/history").await.json();
    assert_eq!(history, versions);
    let first_version = api.get(&ann, "/api/schemas/order/versions/1").await.json();
    assert!(!first_version["schema"].as_str().unwrap().contains("note"));

    let settings = json!({"owner": "sales", "compatibility": "none"});
    let changed = api
        .put(&ann.if_match(&second), "/api/schemas/order", &settings)
        .await;
    assert_eq!(changed.status, 200, "{}", changed.json());
    assert_eq!(changed.json()["owner"], "sales");
    let third = api.post(&ann, PATH, &order(&json!([field("other")]))).await;
    assert_eq!(
        (&third.json()["version"], &third.json()["owner"]),
        (&json!(3), &json!("sales"))
    );
    let unknown = api
        .put(
            &ann.if_match(&third),
            "/api/schemas/order",
            &json!({"compatibility": "some"}),
        )
        .await;
    assert_eq!(
        (unknown.status, &unknown.json()["errors"][0]["pointer"]),
        (422, &json!("/compatibility"))
    );
}

#[tokio::test]
async fn rejects_invalid_schemas_and_unauthorized_users() {
    let (api, ann) = TestApi::start_with_admin().await;
    let viewer = api.add_and_log_in("vic", AccessRole::Viewer).await;
    let valid = order(&json!([field("id")]));
    assert_eq!(api.post(&viewer, PATH, &valid).await.status, 403);
    for (body, expected_text) in [
        (
            json!({"name": "a", "type": "json", "schema": "{"}),
            "line 1",
        ),
        (
            json!({"name": "a", "type": "json", "schema": {"type": "text"}}),
            "/type",
        ),
        (json!({"name": "a@b", "type": "json", "schema": {}}), ""),
        (json!({"name": "a", "type": "xml", "schema": {}}), ""),
    ] {
        let rejected = api.post(&ann, PATH, &body).await;
        assert_eq!(rejected.status, 422, "{body}");
        assert!(
            rejected.json().to_string().contains(expected_text),
            "{}",
            rejected.json()
        );
    }
    assert_eq!(api.get(&ann, "/api/schemas/a").await.status, 404);
}

#[tokio::test]
async fn schema_referenced_by_workflow_cannot_be_deleted() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let created = api.post(&ann, PATH, &order(&json!([field("id")]))).await;
    let mut referencing = workflow("named");
    referencing["schema"] = json!("registry:order@1");
    let saved = api.post(&ann, "/api/workflows", &referencing).await;
    assert_eq!(saved.status, 201, "{}", saved.json());
    let dependents = api.get(&ann, "/api/schemas/order/workflows").await.json();
    assert_eq!(dependents["workflows"], json!(["named"]));
    let blocked = api
        .send(&ann.if_match(&created), "DELETE", "/api/schemas/order", "")
        .await;
    assert_eq!(blocked.status, 409, "{}", blocked.json());

    // The schema is exported with the workflow, and gets a different version number on import.
    let mut bundle = api.get(&ann, "/api/workflows/named/export").await.json();
    assert_eq!(bundle["schemas"][0]["name"], "order");
    let deleted = api
        .send(&ann.if_match(&saved), "DELETE", "/api/workflows/named", "")
        .await;
    assert_eq!(deleted.status, 204);
    let deleted = api
        .send(&ann.if_match(&created), "DELETE", "/api/schemas/order", "")
        .await;
    assert_eq!(deleted.status, 204, "{}", deleted.json());
    assert_eq!(
        api.get(&ann, "/api/schemas/order/versions/1").await.status,
        404
    );
    let conflicting =
        json!({"name": "order", "type": "json", "schema": {}, "compatibility": "none"});
    api.post(&ann, PATH, &conflicting).await;
    bundle["workflow"]["id"] = json!("again");
    for part in ["sources", "sinks"] {
        bundle[part] = json!([]);
    }
    let imported = api.post(&ann, "/api/workflows/import", &bundle).await;
    assert_eq!(imported.status, 201, "{}", imported.json());
    assert_eq!(imported.json()["schema"], "registry:order@2");
}
