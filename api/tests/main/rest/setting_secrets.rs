//! Secrets in settings are bound to the address they were saved for.

use hermod_testkit::MockHttpServer;
use serde_json::{Value, json};

use super::harness::{TestApi, TestCaller};
use crate::raw_http::RawHttpResponse;

const NOTIFICATIONS: &str = "/api/settings/notification_settings";
const OIDC: &str = "/api/settings/oidc";

/// Reads a setting, with placeholders for its secrets, and saves it with some keys changed.
async fn change(api: &TestApi, admin: &TestCaller, path: &str, changes: &Value) -> RawHttpResponse {
    let current = api.get(admin, path).await;
    let mut value = current.json()["value"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    value.extend(changes.as_object().unwrap().clone());
    let version = current.header("etag").unwrap_or("\"0\"");
    let admin = admin.clone().with("if-match", version);
    api.put(&admin, path, &json!({"value": value})).await
}

#[tokio::test]
async fn i10_changing_address_requires_reentering_secret() {
    let (api, ann) = TestApi::start_with_admin().await;
    let channels = json!({"smtp_host": "mail.test", "smtp_port": 465, "smtp_ssl": true, "smtp_password": "p", "telegram_token": "t"});
    let oidc = json!({
        "issuer_url": "https://id.test", "client_id": "hermod", "client_secret": "s",
        "redirect_url": "https://hermod.test/api/auth/callback",
    });
    for (path, value) in [(NOTIFICATIONS, channels), (OIDC, oidc)] {
        assert_eq!(change(&api, &ann, path, &value).await.status, 200);
    }
    for (path, mut changes, secret) in [
        (
            NOTIFICATIONS,
            json!({"smtp_host": "other.test"}),
            "smtp_password",
        ),
        (NOTIFICATIONS, json!({"smtp_port": 25}), "smtp_password"),
        (NOTIFICATIONS, json!({"smtp_ssl": false}), "smtp_password"),
        (
            NOTIFICATIONS,
            json!({"telegram_api_url": "https://other.test"}),
            "telegram_token",
        ),
        (
            OIDC,
            json!({"issuer_url": "https://id.test/other"}),
            "client_secret",
        ),
    ] {
        let rejected = change(&api, &ann, path, &changes).await;
        assert_eq!(rejected.status, 422, "{changes}");
        let pointer = &rejected.json()["errors"][0]["pointer"];
        assert_eq!(*pointer, format!("/value/{secret}"));
        changes[secret] = "entered again".into();
        assert_eq!(change(&api, &ann, path, &changes).await.status, 200);
    }
    for (changes, status) in [
        (
            json!({"smtp_port": "25", "smtp_ssl": null, "default_email": "a@b.test"}),
            200,
        ),
        // Clearing the host first does not bypass the check.
        (json!({"smtp_host": ""}), 200),
        (json!({"smtp_host": "third.test"}), 422),
    ] {
        let response = change(&api, &ann, NOTIFICATIONS, &changes).await;
        assert_eq!(response.status, status, "{changes}");
    }
}

#[tokio::test]
async fn i10_testing_unsaved_channels_sends_no_stored_secret_to_a_new_address() {
    let (api, ann) = TestApi::start_with_admin().await;
    let original = MockHttpServer::start();
    let other = MockHttpServer::start();
    let mut channels = json!({
        "telegram_api_url": original.url(""), "telegram_token": "t", "telegram_chat_id": "1",
    });
    let saved = change(&api, &ann, NOTIFICATIONS, &channels).await.json();
    let path = "/api/settings/notifications/test";

    channels["telegram_token"] = json!({"$secret": "set"});
    channels["telegram_api_url"] = other.url("").into();
    let rejected = api
        .post(&ann, path, &json!({"value": channels}))
        .await
        .json();
    assert_eq!(rejected["errors"][0]["pointer"], "/value/telegram_token");
    assert!(other.seen().is_empty());

    channels["telegram_api_url"] = original.url("").into();
    channels["webhook_url"] = other.url("/typed").into();
    api.post(&ann, path, &json!({"value": channels})).await;
    assert_eq!(original.seen().len(), 1);
    assert_eq!(other.seen().len(), 1);
    assert_eq!(api.get(&ann, NOTIFICATIONS).await.json(), saved);
}
