use hermod_storage::registry::AccessRole;
use serde_json::{Value, json};
use totp_rs::{Builder, Secret, Totp};

use super::desk::{Desk, PASSWORD, Visitor};

/// An app that makes codes.
fn app(secret: &Value) -> Totp {
    let secret = Secret::try_from_base32(secret.as_str().unwrap()).unwrap();
    let builder = Builder::new().with_secret(secret);
    builder.with_account_name("ann").build().unwrap()
}

/// Gives somebody a second factor; returns the app, the second that its last code was of, and the spare codes.
pub(super) async fn armed(desk: &Desk, who: &Visitor) -> (Totp, u64, Vec<String>) {
    let proof = json!({"password": PASSWORD});
    let offer = desk.post(who, "/api/me/second-factor", &proof).await;
    assert_eq!(offer.status, 201, "{}", offer.json());
    let app = app(&offer.json()["secret"]);
    let now = desk.registry.store().now_ms() / 1_000;
    let code = json!({"code": app.generate(now).to_string()});
    let spare = desk.put(who, "/api/me/second-factor", &code).await;
    assert_eq!(spare.status, 200, "{}", spare.json());
    let spare = serde_json::from_value(spare.json()["spare_codes"].clone());
    (app, now, spare.unwrap())
}

async fn log_in(desk: &Desk, code: Option<&str>) -> u16 {
    let login = json!({"username": "ann", "password": PASSWORD, "code": code});
    let answer = desk.post(&Visitor::nobody(), "/api/login", &login).await;
    if answer.status == 401 {
        assert_eq!(answer.json()["errors"][0]["pointer"], "/code");
    }
    answer.status
}

#[tokio::test]
async fn a_password_alone_is_not_enough_and_no_code_is_taken_twice() {
    let (desk, ann) = Desk::administered().await;
    let (app, now, spare) = armed(&desk, &ann).await;
    assert_eq!(log_in(&desk, None).await, 401);
    assert_eq!(log_in(&desk, Some("000 000")).await, 401);
    assert_eq!(
        log_in(&desk, Some(&app.generate(now).to_string())).await,
        401
    );
    let next = app.generate(now + 30).to_string();
    assert_eq!(log_in(&desk, Some(&next)).await, 200);
    assert_eq!(log_in(&desk, Some(&next)).await, 401);
    assert_eq!(log_in(&desk, Some(&spare[0])).await, 200);
    assert_eq!(log_in(&desk, Some(&spare[0])).await, 401);
    let state = desk.get(&ann, "/api/me/second-factor").await.json();
    assert_eq!(
        state,
        json!({"active": true, "spare_codes": spare.len() - 1})
    );
}

#[tokio::test]
async fn a_second_factor_is_changed_by_who_has_the_password_and_reset_by_an_administrator() {
    let (desk, ann) = Desk::administered().await;
    let wrong = json!({"password": "not this one"});
    let refused = desk.post(&ann, "/api/me/second-factor", &wrong).await;
    assert_eq!(refused.json()["errors"][0]["pointer"], "/password");
    armed(&desk, &ann).await;
    let twice = json!({"password": PASSWORD});
    let twice = desk.post(&ann, "/api/me/second-factor", &twice).await;
    assert_eq!(twice.status, 409);
    let bob = desk.visitor("bob", AccessRole::Editor).await;
    let path = "/api/users/ann/second-factor";
    assert_eq!(desk.send(&bob, "DELETE", path, "").await.status, 403);
    assert_eq!(log_in(&desk, None).await, 401);
    assert_eq!(desk.send(&ann, "DELETE", path, "").await.status, 204);
    assert_eq!(log_in(&desk, None).await, 200);
}

#[tokio::test]
async fn what_a_second_factor_is_made_of_is_sealed_and_goes_with_its_person() {
    let (desk, ann) = Desk::administered().await;
    desk.visitor("bob", AccessRole::Editor).await;
    let bob = desk.log_in("bob").await;
    armed(&desk, &bob).await;
    let (_, factor) = desk.registry.second_factor("bob").await.unwrap().unwrap();
    assert!(
        factor.secret.get("$sealed").is_some(),
        "{:?}",
        factor.secret
    );
    let read = desk.get(&ann, "/api/users/bob").await;
    let who = ann.if_match(&read);
    let gone = desk.send(&who, "DELETE", "/api/users/bob", "").await;
    assert_eq!(gone.status, 204);
    assert_eq!(desk.registry.second_factor("bob").await.unwrap(), None);
}

#[tokio::test]
async fn the_setting_of_a_provider_is_checked_before_it_is_kept() {
    let (desk, ann) = Desk::administered().await;
    let good = json!({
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
        let mut bad = good.clone();
        bad[key] = value;
        let body = json!({"value": bad});
        let answer = desk
            .put(
                &ann.clone().with("if-match", "\"0\""),
                "/api/settings/oidc",
                &body,
            )
            .await;
        assert_eq!(answer.status, 422, "{}", answer.json());
        assert_eq!(answer.json()["errors"][0]["pointer"], pointer);
    }
    let body = json!({"value": good});
    let answer = desk
        .put(&ann.with("if-match", "\"0\""), "/api/settings/oidc", &body)
        .await;
    assert_eq!(answer.status, 200, "{}", answer.json());
    assert_eq!(
        answer.json()["value"]["client_secret"],
        json!({"$secret": "set"})
    );
    let setup = desk.get(&Visitor::nobody(), "/api/setup").await;
    assert_eq!(setup.json()["sign_in_with"], "id.example");
}

#[tokio::test]
async fn recovering_an_administrator_removes_the_second_factor_and_the_sessions() {
    let (desk, ann) = Desk::administered().await;
    armed(&desk, &ann).await;
    assert_eq!(log_in(&desk, None).await, 401);
    let hash = hermod_api::hash_password("ann", PASSWORD).unwrap();
    let audit = super::platform::audit();
    let recovered = desk.registry.recover_administrator("ann", hash, &audit);
    recovered.await.unwrap();
    assert_eq!(desk.get(&ann, "/api/me").await.status, 401);
    assert_eq!(log_in(&desk, None).await, 200);
}
