//! Failed logins in the audit log.

use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};

use super::{
    desk::{Desk, PASSWORD, Visitor},
    factor::armed,
};

async fn log_in(desk: &Desk, name: &str, password: &str, code: Option<&str>) -> u16 {
    let login = json!({"username": name, "password": password, "code": code});
    let answer = desk.post(&Visitor::nobody(), "/api/login", &login).await;
    answer.status
}

/// Returns the entries as `USER REASON`, oldest first, and the whole response.
async fn failures(desk: &Desk, admin: &Visitor) -> (Vec<String>, Value) {
    let page = desk.get(admin, "/api/audit?action=user.login_failed").await;
    let page = page.json();
    let entries = page["data"].as_array().unwrap().iter().rev();
    let line = |entry: &Value| format!("{} {}", entry["user"], entry["details"]["reason"]);
    let lines = entries.map(|entry| line(entry).replace('"', ""));
    (lines.collect(), page)
}

#[tokio::test]
async fn i10_every_failure_is_audited_without_what_was_typed() {
    let (desk, ann) = Desk::administered().await;
    desk.add("bob", AccessRole::Viewer).await;
    let change = json!({"role": "Viewer", "disabled": true});
    let admin = ann.if_match(&desk.get(&ann, "/api/users/bob").await);
    desk.put(&admin, "/api/users/bob", &change).await;
    armed(&desk, &ann).await;

    assert_eq!(log_in(&desk, "Ann", "hunter2", None).await, 401);
    assert_eq!(log_in(&desk, "hunter2", PASSWORD, None).await, 401);
    assert_eq!(log_in(&desk, "bob", PASSWORD, None).await, 401);
    assert_eq!(log_in(&desk, "ann", PASSWORD, None).await, 401);
    assert_eq!(log_in(&desk, "ann", PASSWORD, Some("hunter2")).await, 401);
    let (lines, page) = failures(&desk, &ann).await;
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
async fn i9_a_flood_leaves_few_entries_and_a_new_password_ends_the_lockout() {
    let (desk, ann) = Desk::administered().await;
    desk.add("bob", AccessRole::Viewer).await;
    for attempt in 0..60 {
        let expected = if attempt < 10 { 401 } else { 429 };
        assert_eq!(log_in(&desk, "bob", "wrong", None).await, expected);
    }
    let (lines, page) = failures(&desk, &ann).await;
    assert_eq!(lines[..10], ["bob wrong_password"; 10]);
    assert_eq!(lines[10..], ["bob locked_out"; 3]);
    assert_eq!(page["data"][0]["details"]["rate_limited"], true);

    let new = "another long password";
    let reset = json!({"new": new});
    desk.put(&ann, "/api/users/bob/password", &reset).await;
    assert_eq!(log_in(&desk, "bob", new, None).await, 200);
    // Guesses at the new password are limited like before.
    for attempt in 0..12 {
        let expected = if attempt < 10 { 401 } else { 429 };
        assert_eq!(log_in(&desk, "bob", "wrong", None).await, expected);
    }
}
