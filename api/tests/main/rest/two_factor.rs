use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};
use totp_rs::{Builder, Secret, Totp};

use super::harness::{PASSWORD, TestApi, TestCaller};

/// Simulates an authenticator app.
fn authenticator(secret: &Value) -> Totp {
    let secret = Secret::try_from_base32(secret.as_str().unwrap()).unwrap();
    let builder = Builder::new().with_secret(secret);
    builder.with_account_name("ann").build().unwrap()
}

/// Enables two-factor authentication for a user. Returns the authenticator, the Unix time of the
/// last code used, and the recovery codes.
pub(super) async fn enable_two_factor(
    api: &TestApi,
    caller: &TestCaller,
) -> (Totp, u64, Vec<String>) {
    let credentials = json!({"password": PASSWORD});
    let enrollment = api
        .post(caller, "/api/me/second-factor", &credentials)
        .await;
    assert_eq!(enrollment.status, 201, "{}", enrollment.json());
    let app = authenticator(&enrollment.json()["secret"]);
    let now = api.registry.store().now_ms() / 1_000;
    let code = json!({"code": app.generate(now).to_string()});
    let recovery_codes = api.put(caller, "/api/me/second-factor", &code).await;
    assert_eq!(recovery_codes.status, 200, "{}", recovery_codes.json());
    let recovery_codes = serde_json::from_value(recovery_codes.json()["spare_codes"].clone());
    (app, now, recovery_codes.unwrap())
}

async fn log_in(api: &TestApi, code: Option<&str>) -> u16 {
    let login = json!({"username": "ann", "password": PASSWORD, "code": code});
    let response = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    if response.status == 401 {
        assert_eq!(response.json()["errors"][0]["pointer"], "/code");
    }
    response.status
}

#[tokio::test]
async fn login_requires_second_factor_and_codes_are_single_use() {
    let (api, ann) = TestApi::start_with_admin().await;
    let (app, now, recovery_codes) = enable_two_factor(&api, &ann).await;
    assert_eq!(log_in(&api, None).await, 401);
    assert_eq!(log_in(&api, Some("000 000")).await, 401);
    assert_eq!(
        log_in(&api, Some(&app.generate(now).to_string())).await,
        401
    );
    let next = app.generate(now + 30).to_string();
    assert_eq!(log_in(&api, Some(&next)).await, 200);
    assert_eq!(log_in(&api, Some(&next)).await, 401);
    assert_eq!(log_in(&api, Some(&recovery_codes[0])).await, 200);
    assert_eq!(log_in(&api, Some(&recovery_codes[0])).await, 401);
    let state = api.get(&ann, "/api/me/second-factor").await.json();
    assert_eq!(
        state,
        json!({"active": true, "spare_codes": recovery_codes.len() - 1})
    );
}

#[tokio::test]
async fn enrollment_requires_password_and_reset_requires_administrator() {
    let (api, ann) = TestApi::start_with_admin().await;
    let wrong_password = json!({"password": "not this one"});
    let rejected = api
        .post(&ann, "/api/me/second-factor", &wrong_password)
        .await;
    assert_eq!(rejected.json()["errors"][0]["pointer"], "/password");
    enable_two_factor(&api, &ann).await;
    let repeated = json!({"password": PASSWORD});
    let repeated = api.post(&ann, "/api/me/second-factor", &repeated).await;
    assert_eq!(repeated.status, 409);
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    let path = "/api/users/ann/second-factor";
    assert_eq!(api.send(&bob, "DELETE", path, "").await.status, 403);
    assert_eq!(log_in(&api, None).await, 401);
    assert_eq!(api.send(&ann, "DELETE", path, "").await.status, 204);
    assert_eq!(log_in(&api, None).await, 200);
}

#[tokio::test]
async fn totp_secret_is_encrypted_and_deleted_with_its_user() {
    let (api, ann) = TestApi::start_with_admin().await;
    api.add_and_log_in("bob", AccessRole::Editor).await;
    let bob = api.log_in("bob").await;
    enable_two_factor(&api, &bob).await;
    let (_, factor) = api.registry.second_factor("bob").await.unwrap().unwrap();
    assert!(
        factor.secret.get("$sealed").is_some(),
        "{:?}",
        factor.secret
    );
    let fetched = api.get(&ann, "/api/users/bob").await;
    let caller = ann.if_match(&fetched);
    let deleted = api.send(&caller, "DELETE", "/api/users/bob", "").await;
    assert_eq!(deleted.status, 204);
    assert_eq!(api.registry.second_factor("bob").await.unwrap(), None);
}

#[tokio::test]
async fn oidc_setting_is_validated_before_it_is_saved() {
    let (api, ann) = TestApi::start_with_admin().await;
    let valid = json!({
        "issuer_url": "https://id.example/realms/us", "client_id": "hermod", "client_secret": "s",
        "redirect_url": "https://hermod.example/api/auth/callback", "roles": {"ops": "Editor"},
    });
    for (key, value, pointer) in [
        (
            "issuer_url",
            json!("http://id.example"),
            "/value/issuer_url",
        ),
        (
            "redirect_url",
            json!("https://hermod.example/"),
            "/value/redirect_url",
        ),
        ("roles", json!({"ops": "Chief"}), "/value"),
    ] {
        let mut invalid = valid.clone();
        invalid[key] = value;
        let body = json!({"value": invalid});
        let response = api
            .put(
                &ann.clone().with("if-match", "\"0\""),
                "/api/settings/oidc",
                &body,
            )
            .await;
        assert_eq!(response.status, 422, "{}", response.json());
        assert_eq!(response.json()["errors"][0]["pointer"], pointer);
    }
    let body = json!({"value": valid});
    let response = api
        .put(&ann.with("if-match", "\"0\""), "/api/settings/oidc", &body)
        .await;
    assert_eq!(response.status, 200, "{}", response.json());
    assert_eq!(
        response.json()["value"]["client_secret"],
        json!({"$secret": "set"})
    );
    let setup = api.get(&TestCaller::anonymous(), "/api/setup").await;
    assert_eq!(setup.json()["sign_in_with"], "id.example");
}

#[tokio::test]
async fn administrator_recovery_removes_second_factor_and_sessions() {
    let (api, ann) = TestApi::start_with_admin().await;
    enable_two_factor(&api, &ann).await;
    assert_eq!(log_in(&api, None).await, 401);
    let hash = hermod_api::hash_password("ann", PASSWORD).unwrap();
    let audit = super::platform::audit();
    let recovered = api.registry.recover_administrator("ann", hash, &audit);
    recovered.await.unwrap();
    assert_eq!(api.get(&ann, "/api/me").await.status, 401);
    assert_eq!(log_in(&api, None).await, 200);
}
