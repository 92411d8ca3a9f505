//! Calls every route with every role.

use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};

use super::harness::{REGISTRATION, TestApi, TestCaller};

/// Returns every operation in the OpenAPI document as its method, its path with parameters filled
/// in, and its definition.
pub(super) fn operations() -> Vec<(String, String, Value)> {
    let document = hermod_api::openapi();
    let mut operations = Vec::new();
    let paths = document["paths"].as_object().unwrap().iter();
    // Sink streams are not in the route table and have their own tokens.
    for (path, methods) in paths.filter(|(path, _)| path.starts_with("/api/")) {
        for (method, operation) in methods.as_object().unwrap() {
            let path = path
                .replace("{version}", "1")
                .replace("{seq}", "1")
                .replace("{direction}", "sink")
                .replace(['{', '}'], "");
            operations.push((method.to_uppercase(), path, operation.clone()));
        }
    }
    assert!(
        operations.len() > 60,
        "the spec lists all routes: {}",
        operations.len()
    );
    operations
}

/// Returns whether a response is anything other than an authentication or authorization failure.
fn was_authorized(status: u16, code: &str) -> bool {
    status != 401 && !matches!(code, "HMD-0120" | "HMD-0121")
}

async fn call_route(api: &TestApi, caller: &TestCaller, method: &str, path: &str) -> (u16, String) {
    let response = if path == "/api/events" {
        // The event stream never ends, so only the response head is read.
        let mut client = crate::raw_http::RawHttpClient::connect(api.server.address).await;
        client.send(caller.head(method, path) + "\r\n").await;
        client.read_response().await
    } else {
        let body = if method == "GET" { "" } else { "[]" };
        api.send(caller, method, path, body).await
    };
    let code = match response.header("content-type") {
        Some("application/problem+json") => response.code(),
        _ => String::new(),
    };
    (response.status, code)
}

fn allowed(required_role: &str, caller_role: AccessRole) -> bool {
    match required_role {
        "Public" | "Own" | "Viewer" => true,
        "Editor" => caller_role >= AccessRole::Editor,
        "Administrator" | "Registration" => caller_role >= AccessRole::Administrator,
        other => panic!("unknown role: {other}"),
    }
}

#[tokio::test]
async fn every_route_enforces_its_required_role() {
    let (api, _) = TestApi::start_with_admin().await;
    for role in AccessRole::ALL {
        api.add_user(role.as_str().to_lowercase().as_str(), role)
            .await;
    }
    for (method, path, operation) in operations() {
        let role = operation["x-role"].as_str().unwrap();
        let name = operation["operationId"].as_str().unwrap();
        let (status, code) = call_route(&api, &TestCaller::anonymous(), &method, &path).await;
        if role == "Public" {
            // A public route may only reject a request for its content.
            assert_ne!(code, "HMD-0120", "{name}");
            // Without an identity provider, there is nowhere to redirect users to.
            let is_expected = [200, 302, 422].contains(&status) || name == "signInElsewhere";
            assert!(is_expected, "{name}: {status}");
            continue;
        }
        assert_eq!(
            (status, code.as_str()),
            (401, "HMD-0133"),
            "{name} as anonymous"
        );
        for caller_role in AccessRole::ALL {
            // Some routes revoke the calling session, so each call gets a new one.
            let caller = fresh_session(&api, caller_role).await;
            if method != "GET" {
                let mut without_csrf = caller.clone();
                without_csrf.csrf = None;
                let (_, code) = call_route(&api, &without_csrf, &method, &path).await;
                let denial_code = if allowed(role, caller_role) {
                    "HMD-0121"
                } else {
                    "HMD-0120"
                };
                assert_eq!(
                    code, denial_code,
                    "{name} as {caller_role} without a CSRF token"
                );
                let wrong_csrf = TestCaller {
                    csrf: Some("0".repeat(64)),
                    ..caller.clone()
                };
                let (_, code) = call_route(&api, &wrong_csrf, &method, &path).await;
                assert_eq!(
                    code, denial_code,
                    "{name} as {caller_role} with a bad CSRF token"
                );
            }
            let (status, code) = call_route(&api, &caller, &method, &path).await;
            if allowed(role, caller_role) {
                assert!(
                    was_authorized(status, &code),
                    "{name} as {caller_role}: {status} {code}"
                );
            } else {
                assert_eq!(
                    (status, code.as_str()),
                    (403, "HMD-0120"),
                    "{name} as {caller_role}"
                );
            }
            assert!(status < 500, "{name} as {caller_role}: {status} {code}");
        }
    }
}

#[tokio::test]
async fn scoped_token_reaches_only_routes_in_its_scopes() {
    let (api, ann) = TestApi::start_with_admin().await;
    let request = json!({"name": "ci", "role": "Administrator", "scopes": ["workflows", "sinks"]});
    let created = api.post(&ann, "/api/tokens", &request).await.json();
    let token_client = TestCaller::bearer(created["token"].as_str().unwrap());
    let mut permitted = Vec::new();
    for (method, path, operation) in operations() {
        let name = operation["operationId"].as_str().unwrap();
        let scope = path.split('/').nth(2).unwrap();
        if operation["x-role"] == "Public" || name == "changePassword" {
            continue;
        }
        let (status, code) = call_route(&api, &token_client, &method, &path).await;
        if ["workflows", "sinks", "me"].contains(&scope) {
            assert!(was_authorized(status, &code), "{name}: {status} {code}");
            permitted.push(name.to_owned());
        } else {
            assert_eq!((status, code.as_str()), (403, "HMD-0120"), "{name}");
        }
    }
    let me = api.get(&token_client, "/api/me").await.json();
    let capabilities = me["capabilities"].as_array().unwrap();
    for name in &permitted {
        assert!(capabilities.contains(&json!(name)), "{name}");
    }
    assert!(!capabilities.contains(&json!("listUsers")));
}

/// Opens a session directly, skipping the slow password hash.
async fn fresh_session(api: &TestApi, role: AccessRole) -> TestCaller {
    use hermod_storage::registry::UserSession;
    use sha2::{Digest, Sha256};
    use std::sync::atomic::{AtomicU64, Ordering};

    static NEXT: AtomicU64 = AtomicU64::new(0);
    let token = format!("{:043}", NEXT.fetch_add(1, Ordering::Relaxed));
    let hex = |bytes: &[u8]| {
        bytes
            .iter()
            .fold(String::new(), |text, b| text + &format!("{b:02x}"))
    };
    let now_ms = api.registry.store().now_ms();
    let session = UserSession {
        created_ms: now_ms,
        seen_ms: now_ms,
        address: String::new(),
    };
    let user = role.as_str().to_lowercase();
    let hash = hex(&Sha256::digest(token.as_bytes()));
    let audit = super::platform::audit();
    api.registry
        .open_session(&user, &hash, &session, &audit)
        .await
        .unwrap();
    let csrf = hex(&Sha256::digest(format!("hermod csrf\0{token}").as_bytes()));
    TestCaller {
        cookie: Some(format!("hermod_session={user}:{token}")),
        csrf: Some(csrf),
        headers: Vec::new(),
    }
}

#[tokio::test]
async fn unlisted_routes_and_methods_are_rejected() {
    let (api, ann) = TestApi::start_with_admin().await;
    for path in ["/api", "/api/", "/api/debug", "/api/workflows/w/secret"] {
        let response = api.get(&ann, path).await;
        assert_eq!(response.status, 404, "{path}");
    }
    // A trailing slash names the same route and has the same access rules.
    for path in ["/api/workflows", "/api/workflows/"] {
        assert_eq!(api.get(&ann, path).await.status, 200, "{path}");
        let response = api.get(&TestCaller::anonymous(), path).await;
        assert_eq!(response.status, 401, "{path}");
    }
    let response = api.send(&ann, "PATCH", "/api/workflows/w", "").await;
    assert_eq!(response.status, 405);
    assert_eq!(response.header("allow"), Some("GET, PUT, DELETE"));
}

#[tokio::test]
async fn registration_token_only_allows_worker_registration() {
    let (api, ann) = TestApi::start_with_admin().await;
    let worker = TestCaller::anonymous().with("x-worker-registration-token", REGISTRATION);
    let body = json!({"id": "w1", "host": "10.0.0.1", "port": 3000});
    let created = api.post(&worker, "/api/workers", &body).await;
    assert_eq!(created.status, 201, "{}", created.json());
    assert_eq!(created.json()["name"], "w1");
    let empty_token = TestCaller::anonymous().with("x-worker-registration-token", "");
    assert_eq!(
        api.post(&empty_token, "/api/workers", &body).await.status,
        401
    );
    for (method, path, operation) in operations() {
        let role = operation["x-role"].as_str().unwrap();
        if role != "Public" && role != "Registration" {
            let (status, _) = call_route(&api, &worker, &method, &path).await;
            assert_eq!(status, 401, "{method} {path}");
        }
    }
    assert_eq!(api.get(&ann, "/api/workers/w1").await.status, 200);
}

#[tokio::test]
async fn served_openapi_document_matches_generated_one() {
    let api = TestApi::start().await;
    let served = api
        .get(&TestCaller::anonymous(), "/api/openapi.json")
        .await
        .json();
    assert_eq!(served, hermod_api::openapi());
    assert_eq!(served["openapi"], "3.1.0");
    // Every `$ref` resolves.
    let text = served.to_string();
    for piece in text.split("\"$ref\":\"#").skip(1) {
        let pointer = piece.split('"').next().unwrap();
        assert!(served.pointer(pointer).is_some(), "{pointer}");
    }
}

#[test]
fn every_area_with_role_protected_routes_is_a_scope() {
    let areas: std::collections::BTreeSet<_> = operations()
        .into_iter()
        .filter(|(_, _, operation)| {
            matches!(
                operation["x-role"].as_str(),
                Some("Viewer" | "Editor" | "Administrator")
            )
        })
        .map(|(_, path, _)| path.split('/').nth(2).unwrap().to_owned())
        .collect();

    let token = &hermod_api::openapi()["components"]["schemas"]["NewToken"];
    assert_eq!(token["properties"]["scopes"]["items"]["enum"], json!(areas));
}
