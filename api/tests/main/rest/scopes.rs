//! A token's scopes apply to the objects that a request changes or exports.

use std::collections::BTreeMap;

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, Revision, StoreTransaction,
    registry::{AccessRole, RegistryError},
};
use serde_json::{Value, json};

use super::{
    harness::{PASSWORD, TestApi, TestCaller, workflow},
    roles::operations,
};

/// Object kinds, each with its scope and a marker string that only the stored object of that kind
/// contains.
const SCOPED_KINDS: [(ObjectKind, &str, &str); 7] = [
    (ObjectKind::Workflow, "workflows", "in-the-workflow"),
    (ObjectKind::Source, "sources", "in-the-source"),
    (ObjectKind::Sink, "sinks", "in-the-sink"),
    (ObjectKind::Schema, "schemas", "in-the-schema"),
    (ObjectKind::Worker, "workers", "in-the-worker"),
    (ObjectKind::User, "users", "in-the-user"),
    (ObjectKind::Setting, "settings", "in-the-setting"),
];

async fn token(api: &TestApi, admin: &TestCaller, scopes: &[&str]) -> TestCaller {
    let request = json!({"name": "ci", "role": "Administrator", "scopes": scopes});
    let created = api.post(admin, "/api/tokens", &request).await.json();
    TestCaller::bearer(created["token"].as_str().unwrap())
}

/// Returns a bundle whose objects are all named `id` and contain their marker followed by `suffix`.
fn bundle(suffix: &str) -> Value {
    let mut workflow = workflow("id");
    workflow["nodes"][0]["ref_id"] = "id".into();
    workflow["nodes"][1]["ref_id"] = "id".into();
    workflow["description"] = format!("in-the-workflow{suffix}").into();
    workflow["schema"] = "registry:id".into();
    json!({
        "workflow": workflow,
        "sources": [{"id": "id", "type": "webhook", "config": {"path": format!("in-the-source{suffix}")}}],
        "sinks": [{"id": "id", "type": "http", "config": {"url": format!("http://in-the-sink{suffix}")}}],
        "schemas": [{"name": "id", "type": "json", "schema": {"title": format!("in-the-schema{suffix}")}}],
    })
}

async fn start_with_fixtures() -> (TestApi, TestCaller) {
    let (api, ann) = TestApi::start_with_admin().await;
    let user = json!({"username": "id", "password": PASSWORD, "role": "Viewer", "full_name": "in-the-user"});
    for (path, body) in [
        ("/api/workflows/import", bundle("")),
        ("/api/workers", json!({"id": "id", "host": "in-the-worker"})),
        ("/api/users", user),
    ] {
        let created = api.post(&ann, path, &body).await;
        assert_eq!(created.status, 201, "{path}: {}", created.json());
    }
    let create_only = ann.clone().with("if-match", "\"0\"");
    let setting = json!({"value": "in-the-setting"});
    api.put(&create_only, "/api/settings/name", &setting).await;
    (api, ann)
}

/// Returns the versions of all objects that other scopes cover.
async fn versions_outside_scope(api: &TestApi, scope: &str) -> BTreeMap<String, Revision> {
    let mut versions = BTreeMap::new();
    for (kind, ..) in SCOPED_KINDS
        .iter()
        .filter(|(_, kind_scope, _)| *kind_scope != scope)
    {
        let objects = api.registry.all(*kind).await.unwrap().into_iter();
        let public = objects.filter(|object| !object.key.id.starts_with('.'));
        versions.extend(public.map(|object| (object.key.to_string(), object.version)));
    }
    versions
}

/// Returns a body that changes as much as the operation can, and the status that it must get.
fn request(operation: &str) -> Option<(Value, u16)> {
    let changed = bundle("-2");
    let renamed = |mut object: Value| {
        object["id"] = "new".into();
        object
    };
    let (source, sink) = (changed["sources"][0].clone(), changed["sinks"][0].clone());
    Some(match operation {
        "importBundle" => (bundle("-3"), 403),
        "exportBundle" => (Value::Null, 403),
        "discover" => (sink, 403),
        "createWorkflow" => (renamed(changed["workflow"].clone()), 201),
        "createSource" => (renamed(source), 201),
        "createSink" => (renamed(sink), 201),
        "updateWorkflow" => (changed["workflow"].clone(), 200),
        "updateSource" => (source, 200),
        "updateSink" => (sink, 200),
        "registerSchema" => (changed["schemas"][0].clone(), 201),
        "registerWorker" => (json!({"id": "new"}), 201),
        "saveDraft" => (json!({"document": changed}), 200),
        "publishDraft" => {
            let mut document = changed["workflow"].clone();
            document["sinks"] = json!([sink]);
            (json!({"document": document}), 403)
        }
        "saveSetting" => (json!({"value": 1}), 200),
        "updateUser" => (json!({"role": "Editor"}), 200),
        "resetPassword" => (json!({"new": PASSWORD}), 204),
        "rollBack" | "startWorkflow" | "stopWorkflow" | "drainWorker" => (Value::Null, 200),
        "deleteWorkflow" | "deleteUser" | "deleteWorker" | "deleteSetting" => (Value::Null, 204),
        _ => return None,
    })
}

#[tokio::test]
async fn i10_no_route_changes_or_exports_an_object_of_another_scope() {
    let (api, ann) = start_with_fixtures().await;
    let mut tokens = BTreeMap::new();
    let mut routes = operations();
    routes.retain(|(_, path, operation)| {
        let is_stream = path == "/api/events" || path.ends_with("/tap");
        !is_stream && operation["x-role"] != "Public" && operation["x-role"] != "Own"
    });
    // Reads first and deletions last, so that each route finds its objects.
    routes.sort_by_key(|(method, ..)| (method != "GET", method == "DELETE"));
    for (method, path, operation) in routes {
        let name = operation["operationId"].as_str().unwrap();
        let scope = path.split('/').nth(2).unwrap().to_owned();
        if !tokens.contains_key(&scope) {
            tokens.insert(scope.clone(), token(&api, &ann, &[&scope]).await);
        }
        let object_path: Vec<_> = path.split('/').take(4).collect();
        let mut caller = tokens[&scope].clone();
        if method != "GET" {
            let current = api.get(&ann, &object_path.join("/")).await;
            caller = caller.with("if-match", current.header("etag").unwrap_or("\"0\""));
        }
        let (body, status) = request(name).unzip();
        let body = match body {
            Some(Value::Null) => String::new(),
            Some(body) => body.to_string(),
            None if method == "GET" => String::new(),
            None => "{}".to_owned(),
        };
        let query = if name == "importBundle" {
            "?replace=true"
        } else {
            ""
        };
        let before = versions_outside_scope(&api, &scope).await;
        let response = api
            .send(&caller, &method, &format!("{path}{query}"), &body)
            .await;
        let text = String::from_utf8_lossy(&response.body);
        assert_eq!(versions_outside_scope(&api, &scope).await, before, "{name}");
        match status {
            Some(status) => assert_eq!(response.status, status, "{name}: {text}"),
            None => assert_ne!(response.status, 403, "{name}: {text}"),
        }
        // The audit log describes changes to objects of every kind; that is what its scope is for.
        if method == "GET" && scope != "audit" {
            for (_, marker_scope, marker) in SCOPED_KINDS {
                assert!(
                    marker_scope == scope || !text.contains(marker),
                    "{name}: {text}"
                );
            }
        }
    }
}

#[tokio::test]
async fn import_requires_scope_of_every_changed_object() {
    let (api, ann) = start_with_fixtures().await;
    let (import_path, all_scopes) = (
        "/api/workflows/import?replace=true",
        ["workflows", "sources", "sinks", "schemas"],
    );
    for missing in &all_scopes[1..] {
        let scopes: Vec<_> = all_scopes
            .into_iter()
            .filter(|scope| scope != missing)
            .collect();
        let (caller, before) = (
            token(&api, &ann, &scopes).await,
            versions_outside_scope(&api, "").await,
        );
        let rejected = api.post(&caller, import_path, &bundle("-2")).await;
        assert_eq!(rejected.status, 403, "{missing}");
        let detail = rejected.json()["detail"].to_string();
        assert!(detail.contains(&format!("scope `{missing}`")), "{detail}");
        assert_eq!(versions_outside_scope(&api, "").await, before, "{missing}");
        let export = api.get(&caller, "/api/workflows/id/export").await;
        assert_eq!(export.status, 403, "{missing}");
    }
    // Unchanged parts need no scope, and are not written.
    let full_access = token(&api, &ann, &all_scopes).await;
    let mut exported = api
        .get(&full_access, "/api/workflows/id/export")
        .await
        .json();
    exported["workflow"]["name"] = "Renamed".into();
    let (caller, before) = (
        token(&api, &ann, &all_scopes[..1]).await,
        versions_outside_scope(&api, "workflows").await,
    );
    let imported = api.post(&caller, import_path, &exported).await;
    assert_eq!(imported.status, 201, "{}", imported.json());
    assert_eq!(versions_outside_scope(&api, "workflows").await, before);
    assert_eq!(
        api.post(&full_access, import_path, &bundle("-2"))
            .await
            .status,
        201
    );
}

#[tokio::test]
async fn deleting_user_deletes_drafts_and_denied_transaction_writes_nothing() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    let draft = json!({"document": {}});
    api.put(&bob, "/api/workflows/w/draft", &draft).await;
    let caller = token(&api, &ann, &["users"]).await;
    let caller = caller.if_match(&api.get(&caller, "/api/users/bob").await);
    let deleted = api.send(&caller, "DELETE", "/api/users/bob", "").await;
    assert_eq!(deleted.status, 204);
    assert!(
        api.registry
            .all(ObjectKind::Draft)
            .await
            .unwrap()
            .is_empty()
    );

    let registry = api.registry.with_write_check(|key| match key.kind {
        ObjectKind::Sink => Err("no sinks".to_owned()),
        _ => Ok(()),
    });
    let transaction = StoreTransaction::new()
        .put(
            ObjectKey::new(ObjectKind::Source, "a"),
            ObjectPrecondition::Any,
            "{}",
        )
        .delete(
            ObjectKey::new(ObjectKind::Sink, "b"),
            ObjectPrecondition::Any,
        );
    let denied = registry.commit(transaction).await;
    assert!(
        matches!(denied, Err(RegistryError::Denied { .. })),
        "{denied:?}"
    );
    assert!(registry.all(ObjectKind::Source).await.unwrap().is_empty());
}
