use std::{future::Future, pin::Pin, sync::Mutex};

use async_trait::async_trait;
use serde_json::json;

use super::*;
use crate::{AuditEntry, AuditQuery, Lease, MemoryStore, StoreHealth, StoreWatch};

type Interruption = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A store that runs an interruption right after the first listing of `kind`.
struct InterruptingStore {
    inner: Arc<MemoryStore>,
    kind: ObjectKind,
    interruption: Mutex<Option<Interruption>>,
}

#[async_trait]
impl Store for InterruptingStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        self.inner.submit(operations).await
    }

    async fn get(
        &self,
        key: &ObjectKey,
        consistency: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        self.inner.get(key, consistency).await
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        let objects = self.inner.list(range, consistency).await;
        if range.kind == self.kind {
            let interruption = self.interruption.lock().unwrap().take();
            if let Some(interruption) = interruption {
                interruption.await;
            }
        }
        objects
    }

    async fn lease(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Option<Lease>, StoreError> {
        self.inner.lease(name, consistency).await
    }

    async fn leases(&self, consistency: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        self.inner.leases(consistency).await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        consistency: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.inner.entries(query, consistency).await
    }

    fn watch(&self) -> StoreWatch {
        self.inner.watch()
    }

    fn now_ms(&self) -> u64 {
        self.inner.now_ms()
    }

    fn health(&self) -> StoreHealth {
        self.inner.health()
    }

    async fn close(&self) {}
}

/// Returns a registry over the same store that runs `interruption` right after the first listing of
/// `kind`.
fn interrupted_registry(
    inner: &Arc<MemoryStore>,
    kind: ObjectKind,
    interruption: impl Future<Output = ()> + Send + 'static,
) -> MetadataRegistry {
    let interruption: Interruption = Box::pin(interruption);
    MetadataRegistry::new(Arc::new(InterruptingStore {
        inner: inner.clone(),
        kind,
        interruption: Mutex::new(Some(interruption)),
    }))
}

#[tokio::test]
async fn delete_fails_when_sink_becomes_referenced_concurrently() {
    let inner = Arc::new(MemoryStore::new());
    let registry = MetadataRegistry::new(inner.clone());
    create_connections(&registry).await;
    let other = registry.clone();
    let interrupted = interrupted_registry(&inner, ObjectKind::Workflow, async move {
        other
            .save_workflow("w", draft(workflow("out"), ObjectPrecondition::Absent))
            .await
            .unwrap();
    });
    let rejected = interrupted
        .delete_connection(
            ObjectKind::Sink,
            "out",
            ObjectPrecondition::Present,
            &audit("delete"),
        )
        .await
        .unwrap_err();
    assert!(matches!(&rejected, RegistryError::InUse { workflows, .. } if workflows == &["w"]));
    registry.get(ObjectKind::Sink, "out").await.unwrap();
}

#[tokio::test]
async fn two_administrators_cannot_delete_each_other_concurrently() {
    let inner = Arc::new(MemoryStore::new());
    let registry = MetadataRegistry::new(inner.clone());
    let (ann, bob) = (
        user("ann", AccessRole::Administrator),
        user("bob", AccessRole::Administrator),
    );
    registry
        .create_first_administrator(&ann, &audit("setup"))
        .await
        .unwrap();
    let bob_version = registry.add_user(&bob, &audit("add")).await.unwrap();
    let (ann_version, _) = registry.user("ann").await.unwrap().unwrap();
    let other = registry.clone();
    let interrupted = interrupted_registry(&inner, ObjectKind::User, async move {
        other
            .delete_user("ann", ann_version, &audit("delete"))
            .await
            .unwrap();
    });
    let rejected = interrupted
        .delete_user("bob", bob_version, &audit("delete"))
        .await;
    assert!(rejected.is_err());
    assert!(registry.user("bob").await.unwrap().is_some());
}

fn registry() -> MetadataRegistry {
    MetadataRegistry::new(Arc::new(MemoryStore::new()))
}

fn audit(action: &'static str) -> AuditAction {
    AuditAction {
        user: "ann".into(),
        address: "127.0.0.1".to_owned(),
        action,
        details: Map::new(),
    }
}

fn object(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(map) => map,
        other => panic!("not an object: {other}"),
    }
}

fn workflow(sink: &str) -> Map<String, Value> {
    object(
        json!({"name": "w", "later": 9_007_199_254_740_993_u64, "nodes": [
            {"id": "a", "type": "source", "ref_id": "in"},
            {"id": "b", "type": "sink", "ref_id": sink},
        ]}),
    )
}

fn draft(document: Map<String, Value>, expect: ObjectPrecondition) -> WorkflowWrite {
    WorkflowWrite {
        document,
        expect,
        message: "why".to_owned(),
        ends_draft: true,
        audit: audit("workflow.save"),
    }
}

async fn with_connections() -> MetadataRegistry {
    let registry = registry();
    create_connections(&registry).await;
    registry
}

async fn create_connections(registry: &MetadataRegistry) {
    for (kind, id) in [
        (ObjectKind::Source, "in"),
        (ObjectKind::Sink, "out"),
        (ObjectKind::Sink, "other"),
    ] {
        let document = object(json!({"type": "file", "config": {}}));
        registry
            .save_connection(
                kind,
                id,
                document,
                ObjectPrecondition::Absent,
                &audit("save"),
            )
            .await
            .unwrap();
    }
}

fn user(name: &str, role: AccessRole) -> User {
    User {
        username: name.to_owned(),
        full_name: String::new(),
        email: String::new(),
        role,
        disabled: false,
        password: PasswordHash::new("$argon2id$secret"),
        password_changed_ms: 0,
    }
}

#[tokio::test]
async fn each_save_creates_version_and_each_change_is_audited() {
    let registry = with_connections().await;
    let first = registry
        .save_workflow("w", draft(workflow("out"), ObjectPrecondition::Absent))
        .await
        .unwrap();
    assert_eq!(first.version, 1);
    let stale = registry
        .save_workflow(
            "w",
            draft(workflow("out"), ObjectPrecondition::Version(Revision(1))),
        )
        .await
        .unwrap_err();
    assert!(
        matches!(stale, RegistryError::Conflict { found: Some(found), .. } if found == first.revision)
    );
    registry
        .set_active("w", true, &audit("workflow.start"))
        .await
        .unwrap();
    let started = registry.get(ObjectKind::Workflow, "w").await.unwrap();
    let second = registry
        .save_workflow(
            "w",
            draft(
                workflow("other"),
                ObjectPrecondition::Version(started.version),
            ),
        )
        .await
        .unwrap();
    assert_eq!(second.version, 2);
    let entity = registry.get(ObjectKind::Workflow, "w").await.unwrap();
    assert!(entity.is("active"), "a save does not stop it");
    assert_eq!(entity.document["changed_by"], "ann");
    assert_eq!(entity.document["later"].to_string(), "9007199254740993");
    let versions = registry.versions("w").await.unwrap();
    let numbers: Vec<_> = versions.iter().map(|version| version.version).collect();
    assert_eq!(numbers, [2, 1]);
    assert_eq!(versions[1].author, "ann");
    assert_eq!(
        registry.version("w", 1).await.unwrap().document["nodes"],
        workflow("out")["nodes"]
    );
    let entries = registry.entries(&AuditQuery::default()).await.unwrap();
    let actions: Vec<_> = entries.iter().map(|entry| &*entry.draft.action).collect();
    assert_eq!(
        actions[..3],
        ["workflow.save", "workflow.start", "workflow.save"]
    );
}

#[tokio::test]
async fn declared_bundle_sets_active_flag_and_is_recorded_atomically() {
    let registry = with_connections().await;
    let note = ObjectKey::new(ObjectKind::Setting, ".note");
    let record_note =
        || StoreTransaction::new().put(note.clone(), ObjectPrecondition::Absent, "{}");
    let declared = |active: bool| {
        let mut document = workflow("out");
        document.insert("active".to_owned(), active.into());
        draft(document, ObjectPrecondition::Any)
    };
    registry
        .declare_bundle("w", declared(true), Vec::new(), record_note())
        .await
        .unwrap();
    assert!(
        registry
            .get(ObjectKind::Workflow, "w")
            .await
            .unwrap()
            .is("active")
    );
    let rejected = registry.declare_bundle("w", declared(false), Vec::new(), record_note());
    let rejected = rejected.await.unwrap_err();
    assert!(matches!(rejected, RegistryError::Conflict { key, .. } if key == note));
    assert!(
        registry
            .get(ObjectKind::Workflow, "w")
            .await
            .unwrap()
            .is("active"),
        "all or nothing"
    );
    registry
        .declare_bundle("w", declared(false), Vec::new(), StoreTransaction::new())
        .await
        .unwrap();
    assert!(
        !registry
            .get(ObjectKind::Workflow, "w")
            .await
            .unwrap()
            .is("active")
    );
}

#[tokio::test]
async fn i9_retained_versions_are_bounded() {
    let registry = with_connections().await;
    for _ in 0..VERSIONS_MAX + 3 {
        registry
            .save_workflow("w", draft(workflow("out"), ObjectPrecondition::Any))
            .await
            .unwrap();
    }
    let versions = registry.versions("w").await.unwrap();
    assert_eq!(versions.len() as u64, VERSIONS_MAX);
    assert_eq!(versions[0].version, VERSIONS_MAX + 3);
    registry
        .delete_workflow("w", ObjectPrecondition::Present, &audit("workflow.delete"))
        .await
        .unwrap();
    assert!(registry.versions("w").await.unwrap().is_empty());
}

#[tokio::test]
async fn connections_referenced_by_workflow_must_exist_and_cannot_be_deleted() {
    let registry = with_connections().await;
    let dangling = registry
        .save_workflow("w", draft(workflow("nowhere"), ObjectPrecondition::Absent))
        .await
        .unwrap_err();
    assert!(matches!(dangling, RegistryError::Dangling(key) if &*key.id == "nowhere"));
    registry
        .save_workflow("w", draft(workflow("out"), ObjectPrecondition::Absent))
        .await
        .unwrap();
    let in_use = registry
        .delete_connection(
            ObjectKind::Sink,
            "out",
            ObjectPrecondition::Present,
            &audit("delete"),
        )
        .await
        .unwrap_err();
    assert!(matches!(&in_use, RegistryError::InUse { workflows, .. } if workflows == &["w"]));
    assert!(in_use.to_string().contains("`w`"), "{in_use}");
    registry
        .delete_connection(
            ObjectKind::Sink,
            "other",
            ObjectPrecondition::Present,
            &audit("delete"),
        )
        .await
        .unwrap();
    let bundle = registry.bundle("w").await.unwrap();
    assert_eq!(bundle["sources"][0]["id"], "in");
    assert_eq!(bundle["sinks"][0]["id"], "out");
    assert!(bundle["workflow"].get("version").is_none());
}

#[tokio::test]
async fn failover_members_must_exist_cannot_be_deleted_and_are_bundled() {
    let registry = with_connections().await;
    let group = |second: &str| {
        let config = json!({"primary_id": "out", "fallback_ids": [second]});
        object(json!({"type": "failover", "config": config}))
    };
    let save = async |second: &str| {
        let audit = audit("save");
        let saved = registry.save_connection(
            ObjectKind::Sink,
            "both",
            group(second),
            ObjectPrecondition::Any,
            &audit,
        );
        saved.await
    };
    let dangling = save("nowhere").await.unwrap_err();
    assert!(matches!(dangling, RegistryError::Dangling(key) if &*key.id == "nowhere"));
    save("other").await.unwrap();
    let remove = async || {
        let audit = audit("delete");
        let removed = registry.delete_connection(
            ObjectKind::Sink,
            "other",
            ObjectPrecondition::Present,
            &audit,
        );
        removed.await
    };
    let in_use = remove().await.unwrap_err();
    assert!(matches!(&in_use, RegistryError::InUse { workflows, .. } if workflows == &["both"]));
    registry
        .save_workflow("w", draft(workflow("both"), ObjectPrecondition::Absent))
        .await
        .unwrap();
    let in_use = remove().await.unwrap_err();
    assert!(matches!(&in_use, RegistryError::InUse { workflows, .. } if workflows == &["w"]));
    let bundle = registry.bundle("w").await.unwrap();
    let sinks = bundle["sinks"].as_array().unwrap().iter();
    let ids: Vec<_> = sinks.map(|sink| sink["id"].as_str().unwrap()).collect();
    assert_eq!(ids, ["both", "other", "out"]);
}

#[test]
fn rename_member_updates_every_reference() {
    let config = json!({"primary_id": "a", "fallback_ids": ["b", "a"]});
    let mut sink = object(json!({"type": "failover", "config": config}));
    rename_member(&mut sink, "a", "w.a");
    let renamed = json!({"primary_id": "w.a", "fallback_ids": ["b", "w.a"]});
    assert_eq!(sink["config"], renamed);
    // Another sink type may use the same key for a different purpose.
    let mut other = object(json!({"type": "file", "config": {"primary_id": "a"}}));
    rename_member(&mut other, "a", "w.a");
    assert_eq!(other["config"]["primary_id"], "a");
}

#[tokio::test]
async fn active_workflow_cannot_be_deleted() {
    let registry = with_connections().await;
    let mut document = workflow("out");
    document.insert("active".to_owned(), true.into());
    registry
        .save_workflow("w", draft(document, ObjectPrecondition::Absent))
        .await
        .unwrap();
    let rejected = registry
        .delete_workflow("w", ObjectPrecondition::Present, &audit("delete"))
        .await;
    assert!(matches!(rejected, Err(RegistryError::Active { .. })));
}

#[tokio::test]
async fn setup_creates_one_administrator_and_last_one_cannot_be_removed() {
    let registry = registry();
    let ann = user("ann", AccessRole::Administrator);
    let bob = user("bob", AccessRole::Administrator);
    assert!(!registry.is_set_up().await.unwrap());
    let setup = audit("setup");
    let (first, second) = tokio::join!(
        registry.create_first_administrator(&ann, &setup),
        registry.create_first_administrator(&bob, &setup),
    );
    assert!(first.is_ok() != second.is_ok(), "{first:?} {second:?}");
    let (version, ann) = registry.user("ann").await.unwrap().unwrap();
    let deleted = registry.delete_user("ann", version, &audit("delete")).await;
    assert!(matches!(
        deleted,
        Err(RegistryError::LastAdministrator { .. })
    ));
    let viewer = User {
        role: AccessRole::Viewer,
        ..ann.clone()
    };
    let demoted = registry
        .save_user(&viewer, version, None, &audit("save"))
        .await;
    assert!(matches!(
        demoted,
        Err(RegistryError::LastAdministrator { .. })
    ));
    registry.add_user(&bob, &audit("add")).await.unwrap();
    registry
        .save_user(&viewer, version, None, &audit("save"))
        .await
        .unwrap();
    assert!(!format!("{ann:?}").contains("secret"));
}

#[tokio::test]
async fn deleting_user_revokes_sessions_and_tokens() {
    let registry = registry();
    let ann = user("ann", AccessRole::Administrator);
    registry
        .create_first_administrator(&ann, &audit("setup"))
        .await
        .unwrap();
    let revision = registry
        .add_user(&user("bob", AccessRole::Editor), &audit("add"))
        .await
        .unwrap();
    let session = UserSession {
        created_ms: 1,
        seen_ms: 1,
        address: String::new(),
    };
    for number in 0..SESSIONS_MAX + 5 {
        registry
            .open_session("bob", &number.to_string(), &session, &audit("login"))
            .await
            .unwrap();
    }
    let sessions = registry.all(ObjectKind::Session).await.unwrap();
    assert_eq!(sessions.len(), SESSIONS_MAX, "i9: sessions are bounded");
    let token = ApiTokenRecord {
        name: "ci".to_owned(),
        user: "bob".to_owned(),
        role: AccessRole::Editor,
        hash: String::new(),
        created_ms: 0,
        expires_ms: None,
    };
    registry
        .add_token("t", &token, &audit("token"))
        .await
        .unwrap();
    registry
        .delete_user("bob", revision, &audit("delete"))
        .await
        .unwrap();
    assert!(registry.all(ObjectKind::Session).await.unwrap().is_empty());
    assert!(registry.token("t").await.unwrap().is_none());
}

#[tokio::test]
async fn worker_report_preserves_drain_flag() {
    let registry = registry();
    let fields = object(json!({"name": "n1", "seen_ms": 5, "port": 3000}));
    registry.report_worker("n1", &fields, None).await.unwrap();
    registry
        .drain_worker("n1", true, &audit("worker.drain"))
        .await
        .unwrap();
    registry.report_worker("n1", &fields, None).await.unwrap();
    let workers = registry.workers().await.unwrap();
    assert!(workers[0].1.draining);
    assert_eq!(workers[0].1.more["port"], 3000);
    assert_eq!(
        registry
            .entries(&AuditQuery::default())
            .await
            .unwrap()
            .len(),
        1
    );
}

#[tokio::test]
async fn internal_registry_settings_are_hidden() {
    let registry = with_connections().await;
    registry
        .save_workflow("w", draft(workflow("out"), ObjectPrecondition::Absent))
        .await
        .unwrap();
    registry
        .save_setting(
            "theme",
            &json!("dark"),
            ObjectPrecondition::Absent,
            &audit("setting"),
        )
        .await
        .unwrap();
    let settings = registry.settings().await.unwrap();
    assert_eq!(settings.len(), 1);
    assert_eq!(settings[0].document["value"], "dark");
}

#[test]
fn workflow_references_include_lookup_sources() {
    let document = json!({"nodes": [
        {"type": "source", "ref_id": "orders"},
        {"type": "lookup", "config": {"source": "customers"}},
        {"type": "lookup", "config": {"source": ""}},
        {"type": "lookup"},
        {"type": "filter", "config": {"source": "no"}},
    ]});
    let document = document.as_object().unwrap();
    let sources: Vec<_> = lookup_sources(document).collect();
    assert_eq!(sources, [(1, "customers")]);
    let references = ConnectorReferences::of(document);
    assert_eq!(Vec::from_iter(references.sources), ["customers", "orders"]);
}

#[tokio::test]
async fn maximum_size_transaction_is_accepted_and_held_back_during_store_move() {
    let registry = registry();
    let largest = |name: &str| {
        let keys = (1..crate::limits::CHANGES_MAX)
            .map(|n| ObjectKey::new(ObjectKind::Setting, format!("{name}-{n}")));
        let puts = keys.fold(StoreTransaction::new(), |transaction, key| {
            transaction.put(key, ObjectPrecondition::Absent, "{}")
        });
        puts.record(audit("save").draft(&ObjectKey::new(ObjectKind::Setting, name)))
    };
    registry.commit(largest("a")).await.unwrap();
    hold(&**registry.store()).await.unwrap();
    let error = registry.commit(largest("b")).await.unwrap_err();
    assert!(error.to_string().contains("changes are on hold"), "{error}");
    release(&**registry.store()).await.unwrap();
    registry.commit(largest("b")).await.unwrap();
}
