//! Failed logins in the audit log.

use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};

use super::{
    harness::{PASSWORD, TestApi, TestCaller},
    two_factor::enable_two_factor,
};

async fn log_in(api: &TestApi, name: &str, password: &str, code: Option<&str>) -> u16 {
    let login = json!({"username": name, "password": password, "code": code});
    let response = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    response.status
}

/// Returns the entries as `USER REASON`, oldest first, and the whole response.
async fn failures(api: &TestApi, admin: &TestCaller) -> (Vec<String>, Value) {
    let page = api.get(admin, "/api/audit?action=user.login_failed").await;
    let page = page.json();
    let entries = page["data"].as_array().unwrap().iter().rev();
    let line = |entry: &Value| format!("{} {}", entry["user"], entry["details"]["reason"]);
    let lines = entries.map(|entry| line(entry).replace('"', ""));
    (lines.collect(), page)
}

#[tokio::test]
async fn i10_failed_logins_are_audited_without_submitted_credentials() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.add_user("bob", AccessRole::Viewer).await;
    let change = json!({"role": "Viewer", "disabled": true});
    let admin = ann.if_match(&api.get(&ann, "/api/users/bob").await);
    api.put(&admin, "/api/users/bob", &change).await;
    enable_two_factor(&api, &ann).await;

    assert_eq!(log_in(&api, "Ann", "hunter2", None).await, 401);
    assert_eq!(log_in(&api, "hunter2", PASSWORD, None).await, 401);
    assert_eq!(log_in(&api, "bob", PASSWORD, None).await, 401);
    assert_eq!(log_in(&api, "ann", PASSWORD, None).await, 401);
    assert_eq!(log_in(&api, "ann", PASSWORD, Some("hunter2")).await, 401);
    let (lines, page) = failures(&api, &ann).await;
    let expected = [
        "ann wrong_password",
        "(unknown) unknown_user",
        "bob account_disabled",
        "ann wrong_second_factor",
    ];
    assert_eq!(lines, expected);
    assert_eq!(page["data"][0]["details"]["address"], "127.0.0.1");
    assert!(!page.to_string().contains("hunter2"), "{page}");
}

#[tokio::test]
async fn i9_login_flood_writes_few_entries_and_password_reset_ends_lockout() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.add_user("bob", AccessRole::Viewer).await;
    for attempt in 0..60 {
        let expected = if attempt < 10 { 401 } else { 429 };
        assert_eq!(log_in(&api, "bob", "wrong", None).await, expected);
    }
    let (lines, page) = failures(&api, &ann).await;
    assert_eq!(lines[..10], ["bob wrong_password"; 10]);
    assert_eq!(lines[10..], ["bob locked_out"; 3]);
    assert_eq!(page["data"][0]["details"]["rate_limited"], true);

    let new_password = "another long password";
    let reset = json!({"new": new_password});
    api.put(&ann, "/api/users/bob/password", &reset).await;
    assert_eq!(log_in(&api, "bob", new_password, None).await, 200);
    // Attempts against the new password are rate limited as before.
    for attempt in 0..12 {
        let expected = if attempt < 10 { 401 } else { 429 };
        assert_eq!(log_in(&api, "bob", "wrong", None).await, expected);
    }
}
