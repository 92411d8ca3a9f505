//! Regression tests for security holes in the Go Hermod. Where a hole is in a feature that does not
//! exist here (scripts in workflows, second factors, email, server-side fetches, ad hoc SQL), the
//! tests check that its routes are absent.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use hermod_storage::{
    AuditEntry, AuditQuery, Lease, MemoryStore, ObjectKey, ObjectKind, ObjectRange,
    OperationOutcome as StoreAnswer, ReadConsistency, Store, StoreError, StoreErrorKind,
    StoreHealth, StoreObject, StoreOperation, StoreWatch, registry::AccessRole,
};
use serde_json::json;

use super::harness::{PASSWORD, TestApi, TestCaller, api_options};

/// A store that fails on demand.
#[derive(Default)]
struct FaultyStore {
    inner: MemoryStore,
    unavailable: AtomicBool,
    times_out: AtomicBool,
}

impl FaultyStore {
    fn check(&self) -> Result<(), StoreError> {
        if self.times_out.load(Ordering::Relaxed) {
            return Err(StoreError::new(
                StoreErrorKind::Unknown,
                "no answer in time",
            ));
        }
        if self.unavailable.load(Ordering::Relaxed) {
            let wait = Duration::from_secs(3);
            return Err(StoreError::unavailable("there is no leader", wait));
        }
        Ok(())
    }
}

#[async_trait]
impl Store for FaultyStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<StoreAnswer>, StoreError> {
        self.check()?;
        self.inner.submit(operations).await
    }

    async fn get(
        &self,
        key: &ObjectKey,
        read: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        self.check()?;
        self.inner.get(key, read).await
    }

    async fn list(
        &self,
        range: &ObjectRange,
        read: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        self.check()?;
        self.inner.list(range, read).await
    }

    async fn lease(&self, name: &str, read: ReadConsistency) -> Result<Option<Lease>, StoreError> {
        self.inner.lease(name, read).await
    }

    async fn leases(&self, read: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        self.inner.leases(read).await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        read: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.inner.entries(query, read).await
    }

    fn watch(&self) -> StoreWatch {
        self.inner.watch()
    }

    fn now_ms(&self) -> u64 {
        self.inner.now_ms()
    }

    fn health(&self) -> StoreHealth {
        let fails = self.unavailable.load(Ordering::Relaxed);
        StoreHealth {
            writable: !fails,
            age: Duration::from_secs(if fails { 60 } else { 0 }),
            ..self.inner.health()
        }
    }

    async fn close(&self) {}
}

#[tokio::test]
async fn path_prefix_does_not_make_route_public() {
    let (api, _) = TestApi::start_with_admin().await;
    let anonymous = TestCaller::anonymous();
    for path in [
        "/api/webhooks/requests",
        "/api/setup/tokens",
        "/api/login/users",
        "/api//users",
    ] {
        let response = api.get(&anonymous, path).await;
        assert!(
            matches!(response.status, 401 | 404),
            "{path}: {}",
            response.status
        );
    }
    for path in [
        "/api/users",
        "/api/workflows",
        "/api/logs",
        "/api/events",
        "/api/audit",
    ] {
        assert_eq!(api.get(&anonymous, path).await.status, 401, "{path}");
    }
}

#[tokio::test]
async fn authentication_fails_closed_when_the_store_cannot_be_read() {
    let store = Arc::new(FaultyStore::default());
    let api = TestApi::with_store(api_options(), store.clone()).await;
    api.add_user("ann", AccessRole::Administrator).await;
    let ann = api.log_in("ann").await;
    let token = json!({"name": "t", "role": "Viewer"});
    let token = api.post(&ann, "/api/tokens", &token).await.json()["token"].clone();
    store.unavailable.store(true, Ordering::Relaxed);
    for caller in [ann.clone(), TestCaller::bearer(token.as_str().unwrap())] {
        let response = api.get(&caller, "/api/me").await;
        assert_eq!(
            (response.status, response.code()),
            (503, "HMD-0127".to_owned())
        );
        assert_eq!(response.header("retry-after"), Some("3"));
        assert_eq!(response.header("hermod-store-age-ms"), Some("60000"));
    }
    let login = json!({"username": "ann", "password": PASSWORD});
    assert_eq!(
        api.post(&TestCaller::anonymous(), "/api/login", &login)
            .await
            .status,
        503
    );
    store.times_out.store(true, Ordering::Relaxed);
    let response = api.get(&ann, "/api/me").await;
    assert_eq!(
        (response.status, response.code()),
        (504, "HMD-0128".to_owned())
    );
    store.times_out.store(false, Ordering::Relaxed);
    store.unavailable.store(false, Ordering::Relaxed);
    assert_eq!(api.get(&ann, "/api/me").await.status, 200);
}

#[tokio::test]
async fn viewer_cannot_modify_workers_logs_or_workflows() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.create_fixtures(&ann).await;
    let eve = api.add_and_log_in("eve", AccessRole::Viewer).await;
    let worker = json!({"id": "w1"});
    assert_eq!(api.post(&eve, "/api/workers", &worker).await.status, 403);
    for (method, path) in [
        ("POST", "/api/workflows/w/start"),
        ("POST", "/api/workflows/w/stop"),
        ("DELETE", "/api/workflows/w"),
        ("POST", "/api/workers/w1/drain"),
        ("POST", "/api/audit/trim"),
    ] {
        let response = api.send(&eve, method, path, "{}").await;
        assert_eq!(
            (response.status, response.code()),
            (403, "HMD-0120".to_owned()),
            "{path}"
        );
    }
    assert_eq!(api.send(&eve, "DELETE", "/api/logs", "").await.status, 405);
    assert_eq!(
        api.send(&eve, "PATCH", "/api/workflows/w", "").await.status,
        405
    );
}

#[tokio::test]
async fn worker_registration_issues_no_token() {
    let (api, ann) = TestApi::start_with_admin().await;
    let created = api.post(&ann, "/api/workers", &json!({"id": "w1"})).await;
    assert_eq!(created.status, 201);
    assert!(created.json().get("token").is_none());
    assert!(
        api.registry
            .all(ObjectKind::Token)
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test]
async fn encryption_failure_does_not_store_plaintext() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.platform.encryption_fails.store(true, Ordering::Relaxed);
    let sink = json!({"id": "s", "type": "http", "config": {"token": "hunter2"}});
    assert_eq!(api.post(&ann, "/api/sinks", &sink).await.status, 503);
    let create_only = ann.clone().with("if-match", "\"0\"");
    let setting = json!({"value": {"client_secret": "hunter2"}});
    assert_eq!(
        api.put(&create_only, "/api/settings/oidc", &setting)
            .await
            .status,
        503
    );
    assert!(api.registry.all(ObjectKind::Sink).await.unwrap().is_empty());
    assert!(api.registry.settings().await.unwrap().is_empty());
}

#[tokio::test]
async fn first_visitor_cannot_create_administrator_without_setup_token() {
    let api = TestApi::start().await;
    let anonymous = TestCaller::anonymous();
    let body = json!({"token": "", "username": "eve", "password": PASSWORD});
    assert_eq!(api.post(&anonymous, "/api/setup", &body).await.status, 403);
    let user = json!({"username": "eve", "password": PASSWORD, "role": "Administrator"});
    assert_eq!(api.post(&anonymous, "/api/users", &user).await.status, 401);
    let login = json!({"username": "admin", "password": "admin"});
    assert_eq!(api.post(&anonymous, "/api/login", &login).await.status, 401);
    assert!(!api.registry.is_set_up().await.unwrap());
}

#[tokio::test]
async fn unsupported_database_change_is_rejected_and_audited() {
    let (api, ann) = TestApi::start_with_admin().await;
    let body = json!({"type": "sqlite", "conn": "other.db"}).to_string();
    let rejected = api.send(&ann, "PUT", "/api/config/database", &body).await;
    assert_eq!(rejected.status, 422);
    let audit = api.get(&ann, "/api/audit").await.json().to_string();
    assert!(audit.contains("database.test") && !audit.contains("database.update"));
}

#[tokio::test]
async fn demotion_takes_effect_immediately() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    let source = json!({"id": "s", "type": "webhook"});
    assert_eq!(api.post(&bob, "/api/sources", &source).await.status, 201);
    let fetched = api.get(&ann, "/api/users/bob").await;
    let change = api
        .put(
            &ann.if_match(&fetched),
            "/api/users/bob",
            &json!({"role": "Viewer"}),
        )
        .await;
    assert_eq!(change.status, 200);
    let source = json!({"id": "s2", "type": "webhook"});
    assert_eq!(api.post(&bob, "/api/sources", &source).await.status, 403);
}

#[tokio::test]
async fn token_in_query_string_does_not_authenticate() {
    let (api, ann) = TestApi::start_with_admin().await;
    let token = json!({"name": "t", "role": "Administrator"});
    let token = api.post(&ann, "/api/tokens", &token).await.json()["token"].clone();
    let token = token.as_str().unwrap();
    for path in ["/api/users", "/api/events", "/api/logs"] {
        let path = format!("{path}?token={token}&access_token={token}");
        assert_eq!(api.get(&TestCaller::anonymous(), &path).await.status, 401);
    }
    assert_eq!(
        api.get(&TestCaller::bearer(token), "/api/users")
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn spoofed_client_address_does_not_reset_login_rate_limit() {
    let (api, _) = TestApi::start_with_admin().await;
    let login = json!({"username": "ann", "password": "a wrong password"});
    let mut last_status = 0;
    for number in 0..11 {
        let caller = TestCaller::anonymous()
            .with("x-forwarded-for", &format!("10.0.0.{number}"))
            .with("x-real-ip", &format!("10.0.0.{number}"));
        last_status = api.post(&caller, "/api/login", &login).await.status;
    }
    assert_eq!(last_status, 429);
}

#[tokio::test]
async fn cookie_without_csrf_token_is_rejected() {
    let (api, ann) = TestApi::start_with_admin().await;
    let forged = TestCaller {
        csrf: None,
        ..ann.clone()
    };
    let response = api
        .post(&forged, "/api/sources", &json!({"type": "webhook"}))
        .await;
    assert_eq!(
        (response.status, response.code()),
        (403, "HMD-0121".to_owned())
    );
    // Another session's CSRF token is not accepted.
    let bob = api.add_and_log_in("bob", AccessRole::Administrator).await;
    let mixed = TestCaller {
        csrf: bob.csrf.clone(),
        ..ann
    };
    let response = api
        .post(&mixed, "/api/sources", &json!({"type": "webhook"}))
        .await;
    assert_eq!(response.code(), "HMD-0121");
    // A cross-site form cannot even submit a login.
    let form = TestCaller::anonymous().with("content-type", "application/x-www-form-urlencoded");
    let response = api
        .send(&form, "POST", "/api/login", "username=ann&password=x")
        .await;
    assert_eq!(response.status, 415);
}

#[tokio::test]
async fn routes_exposing_network_or_host_do_not_exist() {
    let (api, ann) = TestApi::start_with_admin().await;
    for path in [
        "/api/proxy/fetch",
        "/api/sources/query",
        "/api/forgot-password",
        "/api/auth/2fa/disable",
        "/api/utils/token",
        "/api/files/upload",
        "/api/ws/debugger",
        "/debug/pprof/",
    ] {
        let response = api.post(&ann, path, &json!({})).await;
        assert!(
            matches!(response.status, 404 | 405),
            "{path}: {}",
            response.status
        );
    }
}
