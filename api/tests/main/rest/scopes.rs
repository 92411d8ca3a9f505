//! A token's scopes apply to the objects that a request changes or exports.

use std::collections::BTreeMap;

use hermod_storage::{
    Expect, Key, Kind, Revision, Transaction,
    registry::{AccessRole, Error},
};
use serde_json::{Value, json};

use super::{
    desk::{Desk, PASSWORD, Visitor, workflow},
    roles::operations,
};

/// Kinds of objects, each with its scope and a text that only the stored object of that kind contains.
const AREAS: [(Kind, &str, &str); 7] = [
    (Kind::Workflow, "workflows", "in-the-workflow"),
    (Kind::Source, "sources", "in-the-source"),
    (Kind::Sink, "sinks", "in-the-sink"),
    (Kind::Schema, "schemas", "in-the-schema"),
    (Kind::Worker, "workers", "in-the-worker"),
    (Kind::User, "users", "in-the-user"),
    (Kind::Setting, "settings", "in-the-setting"),
];

async fn token(desk: &Desk, admin: &Visitor, scopes: &[&str]) -> Visitor {
    let wanted = json!({"name": "ci", "role": "Administrator", "scopes": scopes});
    let made = desk.post(admin, "/api/tokens", &wanted).await.json();
    Visitor::bearing(made["token"].as_str().unwrap())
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

async fn furnished() -> (Desk, Visitor) {
    let (desk, ann) = Desk::administered().await;
    let user = json!({"username": "id", "password": PASSWORD, "role": "Viewer", "full_name": "in-the-user"});
    for (path, body) in [
        ("/api/workflows/import", bundle("")),
        ("/api/workers", json!({"id": "id", "host": "in-the-worker"})),
        ("/api/users", user),
    ] {
        let made = desk.post(&ann, path, &body).await;
        assert_eq!(made.status, 201, "{path}: {}", made.json());
    }
    let creating = ann.clone().with("if-match", "\"0\"");
    let setting = json!({"value": "in-the-setting"});
    desk.put(&creating, "/api/settings/name", &setting).await;
    (desk, ann)
}

/// Returns the versions of all objects that other scopes cover.
async fn outside(desk: &Desk, scope: &str) -> BTreeMap<String, Revision> {
    let mut versions = BTreeMap::new();
    for (kind, ..) in AREAS.iter().filter(|(_, area, _)| *area != scope) {
        let objects = desk.registry.all(*kind).await.unwrap().into_iter();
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
    let (desk, ann) = furnished().await;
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
            tokens.insert(scope.clone(), token(&desk, &ann, &[&scope]).await);
        }
        let object: Vec<_> = path.split('/').take(4).collect();
        let mut caller = tokens[&scope].clone();
        if method != "GET" {
            let read = desk.get(&ann, &object.join("/")).await;
            caller = caller.with("if-match", read.header("etag").unwrap_or("\"0\""));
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
        let before = outside(&desk, &scope).await;
        let answer = desk
            .send(&caller, &method, &format!("{path}{query}"), &body)
            .await;
        let text = String::from_utf8_lossy(&answer.body);
        assert_eq!(outside(&desk, &scope).await, before, "{name}");
        match status {
            Some(status) => assert_eq!(answer.status, status, "{name}: {text}"),
            None => assert_ne!(answer.status, 403, "{name}: {text}"),
        }
        // The audit log describes changes to objects of every kind; that is what its scope is for.
        if method == "GET" && scope != "audit" {
            for (_, area, marker) in AREAS {
                assert!(area == scope || !text.contains(marker), "{name}: {text}");
            }
        }
    }
}

#[tokio::test]
async fn an_import_needs_the_scope_of_each_object_that_it_changes() {
    let (desk, ann) = furnished().await;
    let (import, all) = (
        "/api/workflows/import?replace=true",
        ["workflows", "sources", "sinks", "schemas"],
    );
    for missing in &all[1..] {
        let scopes: Vec<_> = all.into_iter().filter(|scope| scope != missing).collect();
        let (caller, before) = (token(&desk, &ann, &scopes).await, outside(&desk, "").await);
        let rejected = desk.post(&caller, import, &bundle("-2")).await;
        assert_eq!(rejected.status, 403, "{missing}");
        let detail = rejected.json()["detail"].to_string();
        assert!(detail.contains(&format!("scope `{missing}`")), "{detail}");
        assert_eq!(outside(&desk, "").await, before, "{missing}");
        let export = desk.get(&caller, "/api/workflows/id/export").await;
        assert_eq!(export.status, 403, "{missing}");
    }
    // Unchanged parts need no scope, and are not written.
    let full = token(&desk, &ann, &all).await;
    let mut exported = desk.get(&full, "/api/workflows/id/export").await.json();
    exported["workflow"]["name"] = "Renamed".into();
    let (caller, before) = (
        token(&desk, &ann, &all[..1]).await,
        outside(&desk, "workflows").await,
    );
    let imported = desk.post(&caller, import, &exported).await;
    assert_eq!(imported.status, 201, "{}", imported.json());
    assert_eq!(outside(&desk, "workflows").await, before);
    assert_eq!(desk.post(&full, import, &bundle("-2")).await.status, 201);
}

#[tokio::test]
async fn deleting_a_user_takes_their_drafts_along_and_a_denied_transaction_writes_nothing() {
    let (desk, ann) = Desk::administered().await;
    let bob = desk.visitor("bob", AccessRole::Editor).await;
    let draft = json!({"document": {}});
    desk.put(&bob, "/api/workflows/w/draft", &draft).await;
    let caller = token(&desk, &ann, &["users"]).await;
    let caller = caller.if_match(&desk.get(&caller, "/api/users/bob").await);
    let deleted = desk.send(&caller, "DELETE", "/api/users/bob", "").await;
    assert_eq!(deleted.status, 204);
    assert!(desk.registry.all(Kind::Draft).await.unwrap().is_empty());

    let registry = desk.registry.with_write_check(|key| match key.kind {
        Kind::Sink => Err("no sinks".to_owned()),
        _ => Ok(()),
    });
    let transaction = Transaction::new()
        .put(Key::new(Kind::Source, "a"), Expect::Any, "{}")
        .delete(Key::new(Kind::Sink, "b"), Expect::Any);
    let denied = registry.commit(transaction).await;
    assert!(matches!(denied, Err(Error::Denied { .. })), "{denied:?}");
    assert!(registry.all(Kind::Source).await.unwrap().is_empty());
}
