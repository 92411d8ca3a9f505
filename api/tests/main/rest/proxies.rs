//! Forwarding headers set by reverse proxies.

use std::sync::Arc;

use hermod_api::{ListenerOptions, TrustedProxies};
use hermod_storage::{MemoryStore, registry::AccessRole};
use serde_json::json;

use super::harness::{PASSWORD, TestApi, TestCaller, api_options};
use crate::node::options;

async fn start_behind_proxies(trusted: &[&str]) -> TestApi {
    let mut listeners = ListenerOptions::default();
    listeners.proxies = TrustedProxies::new(trusted).unwrap();
    let store = Arc::new(MemoryStore::new());
    let api = TestApi::with_listeners(api_options(), store, options(), listeners).await;
    api.add_user("ann", AccessRole::Administrator).await;
    api
}

/// Logs in through a proxy. Returns the client address in the audit log, and whether the cookie is
/// `Secure`.
async fn log_in_through_proxy(api: &TestApi) -> (String, bool) {
    let caller = TestCaller::anonymous()
        .with("x-forwarded-for", "192.0.2.7")
        .with("x-forwarded-proto", "https");
    let login = json!({"username": "ann", "password": PASSWORD});
    let response = api.post(&caller, "/api/login", &login).await;
    assert_eq!(response.status, 200);
    let is_secure = response.header("set-cookie").unwrap().contains("; Secure");
    let ann = super::harness::caller_from_login(&response);
    let audit_log = api.get(&ann, "/api/audit?action=user.login").await.json();
    let address = audit_log["data"][0]["details"]["address"].as_str();
    (address.unwrap().to_owned(), is_secure)
}

#[tokio::test]
async fn audit_log_records_address_from_trusted_proxy() {
    for (trusted, address, is_secure) in [
        (vec!["127.0.0.0/8"], "192.0.2.7", true),
        (vec!["10.0.0.1"], "127.0.0.1", false),
        (vec![], "127.0.0.1", true),
    ] {
        let observed = log_in_through_proxy(&start_behind_proxies(&trusted).await).await;
        assert_eq!(observed, (address.to_owned(), is_secure), "{trusted:?}");
    }
}

#[tokio::test]
async fn failed_logins_are_counted_per_client_not_per_proxy() {
    let api = start_behind_proxies(&["127.0.0.1"]).await;
    let attempt = async |address: &str| {
        let caller = TestCaller::anonymous().with("x-forwarded-for", address);
        let login = json!({"username": "nobody", "password": "x"});
        api.post(&caller, "/api/login", &login).await.status
    };
    for _ in 0..10 {
        assert_eq!(attempt("192.0.2.7").await, 401);
    }
    assert_eq!(attempt("192.0.2.7").await, 429);
    assert_eq!(attempt("192.0.2.8").await, 401);
}
