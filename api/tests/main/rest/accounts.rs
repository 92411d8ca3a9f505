use hermod_storage::{
    ObjectKind,
    registry::{AccessRole, UserSession},
};
use serde_json::json;

use super::{
    harness::{PASSWORD, TestApi, TestCaller},
    platform::audit,
};

#[tokio::test]
async fn session_authenticates_until_logout() {
    let (api, ann) = TestApi::start_with_admin().await;
    let me = api.get(&ann, "/api/me").await.json();
    assert_eq!(
        (&me["username"], &me["role"]),
        (&json!("ann"), &json!("Administrator"))
    );
    let capabilities = me["capabilities"].as_array().unwrap();
    assert!(capabilities.contains(&json!("createUser")));
    assert_eq!(api.send(&ann, "POST", "/api/logout", "").await.status, 204);
    let after_logout = api.get(&ann, "/api/me").await;
    assert_eq!(
        (after_logout.status, after_logout.code()),
        (401, "HMD-0133".to_owned())
    );
    assert_eq!(after_logout.header("www-authenticate"), Some("Bearer"));
}

#[tokio::test]
async fn session_cookie_is_http_only_and_same_site() {
    let (api, _) = TestApi::start_with_admin().await;
    let login = json!({"username": "Ann", "password": PASSWORD});
    let response = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    let cookie = response.header("set-cookie").unwrap();
    for part in ["HttpOnly", "SameSite=Strict", "Path=/api"] {
        assert!(cookie.contains(part), "{cookie}");
    }
    assert!(!cookie.contains("Secure"));
    let https = TestCaller::anonymous().with("x-forwarded-proto", "https");
    let response = api.post(&https, "/api/login", &login).await;
    assert!(response.header("set-cookie").unwrap().ends_with("; Secure"));
    // The store never holds the cookie value itself.
    let token = cookie.split([':', ';']).nth(1).unwrap();
    for object in api.registry.all(ObjectKind::Session).await.unwrap() {
        assert!(!object.key.id.contains(token));
        assert!(!String::from_utf8_lossy(&object.document).contains(token));
    }
}

#[tokio::test]
async fn sessions_expire_on_idle_and_absolute_timeouts() {
    let (api, ann) = TestApi::start_with_admin().await;
    let hour = 60 * 60 * 1000;
    let now = api.registry.store().now_ms();
    let key = api.registry.all(ObjectKind::Session).await.unwrap()[0]
        .key
        .id
        .clone();
    let hash = key.split_once('/').unwrap().1.to_owned();
    let check = async |age_hours: u64, idle_hours: u64, status: u16| {
        let (version, old) = api.registry.session("ann", &hash).await.unwrap().unwrap();
        let session = UserSession {
            created_ms: now - age_hours * hour,
            seen_ms: now - idle_hours * hour,
            ..old
        };
        let registry = &api.registry;
        registry
            .touch_session("ann", &hash, version, &session)
            .await
            .unwrap();
        assert_eq!(api.get(&ann, "/api/me").await.status, status);
    };
    check(13, 11, 200).await;
    check(13, 12, 401).await;
    check(24 * 7, 0, 401).await;
    // The last-seen time has a resolution of minutes, and is updated when it is older than that.
    check(13, 11, 200).await;
    let (_, session) = api.registry.session("ann", &hash).await.unwrap().unwrap();
    assert!(session.seen_ms >= now);
}

#[tokio::test]
async fn logout_everywhere_revokes_all_sessions() {
    let (api, ann) = TestApi::start_with_admin().await;
    let other_session = api.log_in("ann").await;
    let response = api.send(&ann, "POST", "/api/logout-everywhere", "").await;
    assert_eq!(response.status, 204);
    assert_eq!(api.get(&other_session, "/api/me").await.status, 401);
}

#[tokio::test]
async fn password_change_revokes_other_sessions() {
    let (api, ann) = TestApi::start_with_admin().await;
    let other_session = api.log_in("ann").await;
    let wrong_current = json!({"current": "not this one", "new": "another long password"});
    let response = api.put(&ann, "/api/me/password", &wrong_current).await;
    assert_eq!(response.json()["errors"][0]["pointer"], "/current");
    let valid_change = json!({"current": PASSWORD, "new": "another long password"});
    assert_eq!(
        api.put(&ann, "/api/me/password", &valid_change)
            .await
            .status,
        204
    );
    assert_eq!(api.get(&ann, "/api/me").await.status, 200);
    assert_eq!(api.get(&other_session, "/api/me").await.status, 401);
    let login = json!({"username": "ann", "password": PASSWORD});
    let old_password_login = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    assert_eq!(old_password_login.status, 401);
}

#[tokio::test]
async fn failed_login_does_not_reveal_whether_user_exists() {
    let (api, _) = TestApi::start_with_admin().await;
    let mut responses = Vec::new();
    for name in ["ann", "nobody", "No Name At All"] {
        let login = json!({"username": name, "password": "a wrong password"});
        let response = api
            .post(&TestCaller::anonymous(), "/api/login", &login)
            .await;
        assert_eq!(response.status, 401);
        responses.push(response.json());
    }
    assert!(responses.windows(2).all(|pair| pair[0] == pair[1]));
}

#[tokio::test]
async fn logins_are_rate_limited() {
    let (api, _) = TestApi::start_with_admin().await;
    let login = json!({"username": "nobody", "password": "a wrong password"});
    for _ in 0..10 {
        let response = api
            .post(&TestCaller::anonymous(), "/api/login", &login)
            .await;
        assert_eq!(response.status, 401);
    }
    let response = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    assert_eq!(
        (response.status, response.code()),
        (429, "HMD-0126".to_owned())
    );
    assert!(response.header("retry-after").is_some());
    api.log_in("ann").await;
}

#[tokio::test]
async fn creates_updates_and_deletes_users() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = json!({"username": "bob", "password": PASSWORD, "role": "Editor", "email": "b@x"});
    let created = api.post(&ann, "/api/users", &bob).await;
    assert_eq!(created.status, 201, "{}", created.json());
    assert!(created.json().get("password").is_none());
    let duplicate = api.post(&ann, "/api/users", &bob).await;
    assert_eq!(
        (duplicate.status, duplicate.code()),
        (409, "HMD-0122".to_owned())
    );
    let session = api.log_in("bob").await;
    let viewer = json!({"role": "Viewer", "disabled": false});
    let changed = api
        .put(&ann.if_match(&created), "/api/users/bob", &viewer)
        .await;
    assert_eq!(changed.status, 200, "{}", changed.json());
    // A session always has the user's current role.
    assert_eq!(api.get(&session, "/api/me").await.json()["role"], "Viewer");
    let disable = json!({"role": "Viewer", "disabled": true});
    let changed = api
        .put(&ann.if_match(&changed), "/api/users/bob", &disable)
        .await;
    assert_eq!(api.get(&session, "/api/me").await.status, 401);
    let login = json!({"username": "bob", "password": PASSWORD});
    let denied = api
        .post(&TestCaller::anonymous(), "/api/login", &login)
        .await;
    assert_eq!(denied.status, 401);
    let deleted = api
        .send(&ann.if_match(&changed), "DELETE", "/api/users/bob", "")
        .await;
    assert_eq!(deleted.status, 204);
    assert_eq!(api.get(&ann, "/api/users/bob").await.status, 404);
}

#[tokio::test]
async fn last_administrator_cannot_be_demoted_disabled_or_deleted() {
    let (api, ann) = TestApi::start_with_admin().await;
    let fetched = api.get(&ann, "/api/users/ann").await;
    let caller = ann.if_match(&fetched);
    let demoted = api
        .put(&caller, "/api/users/ann", &json!({"role": "Editor"}))
        .await;
    assert_eq!(
        (demoted.status, demoted.code()),
        (409, "HMD-0122".to_owned())
    );
    let disabled = json!({"role": "Administrator", "disabled": true});
    assert_eq!(
        api.put(&caller, "/api/users/ann", &disabled).await.status,
        409
    );
    assert_eq!(
        api.send(&caller, "DELETE", "/api/users/ann", "")
            .await
            .status,
        409
    );
}

#[tokio::test]
async fn password_reset_revokes_all_sessions() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Viewer).await;
    let reset = json!({"new": "another long password"});
    assert_eq!(
        api.put(&ann, "/api/users/bob/password", &reset)
            .await
            .status,
        204
    );
    assert_eq!(api.get(&bob, "/api/me").await.status, 401);
}

#[tokio::test]
async fn api_tokens_are_shown_once_and_authenticate() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Editor).await;
    let escalated = json!({"name": "ci", "role": "Administrator"});
    assert_eq!(api.post(&bob, "/api/tokens", &escalated).await.status, 403);
    let request = json!({"name": "ci", "role": "Editor", "expires_in_days": 1});
    let created = api.post(&bob, "/api/tokens", &request).await;
    assert_eq!(created.status, 201);
    let (id, token) = (
        created.json()["id"].clone(),
        created.json()["token"].clone(),
    );
    let (id, token) = (id.as_str().unwrap(), token.as_str().unwrap());
    assert!(token.starts_with("hmd_"));
    let token_client = TestCaller::bearer(token);
    // A bearer token needs no CSRF protection, because browsers never send it automatically.
    let source = json!({"id": "s", "type": "webhook"});
    assert_eq!(
        api.post(&token_client, "/api/sources", &source)
            .await
            .status,
        201
    );
    let nested = api.post(&token_client, "/api/tokens", &request).await;
    assert_eq!(nested.status, 403, "a token cannot create tokens");
    let listed = api.get(&bob, "/api/tokens").await.json();
    assert_eq!(listed["data"][0]["id"], id);
    assert!(!listed.to_string().contains(&token[4..]));
    for object in api.registry.all(ObjectKind::Token).await.unwrap() {
        assert!(!String::from_utf8_lossy(&object.document).contains(&token[4..]));
    }
    // A token is limited by its owner's current role.
    let (version, mut user) = api.registry.user("bob").await.unwrap().unwrap();
    user.role = AccessRole::Viewer;
    api.registry
        .save_user(&user, version, None, &audit())
        .await
        .unwrap();
    let source = json!({"id": "s2", "type": "webhook"});
    assert_eq!(
        api.post(&token_client, "/api/sources", &source)
            .await
            .status,
        403
    );
    let path = format!("/api/tokens/{id}");
    let eve = api.add_and_log_in("eve", AccessRole::Editor).await;
    assert_eq!(api.send(&eve, "DELETE", &path, "").await.status, 404);
    assert_eq!(api.send(&ann, "DELETE", &path, "").await.status, 204);
    assert_eq!(api.get(&token_client, "/api/me").await.status, 401);
}

#[tokio::test]
async fn expired_token_is_rejected() {
    let (api, ann) = TestApi::start_with_admin().await;
    let request = json!({"name": "ci", "role": "Viewer", "expires_in_days": 1});
    let created = api.post(&ann, "/api/tokens", &request).await.json();
    let token_client = TestCaller::bearer(created["token"].as_str().unwrap());
    assert_eq!(api.get(&token_client, "/api/me").await.status, 200);
    let id = created["id"].as_str().unwrap();
    let (_, mut token) = api.registry.token(id).await.unwrap().unwrap();
    token.expires_ms = Some(api.registry.store().now_ms());
    api.registry.delete_token(id, &audit()).await.unwrap();
    api.registry.add_token(id, &token, &audit()).await.unwrap();
    assert_eq!(api.get(&token_client, "/api/me").await.status, 401);
}

#[tokio::test]
async fn token_scopes_are_validated_and_listed() {
    let (api, ann) = TestApi::start_with_admin().await;
    for scopes in [json!([]), json!(["everything"]), json!(["tokens"])] {
        let request = json!({"name": "ci", "role": "Viewer", "scopes": scopes});
        let rejected = api.post(&ann, "/api/tokens", &request).await;
        assert_eq!(rejected.status, 422, "{scopes}");
    }
    for scopes in [json!(null), json!(["overview", "audit"])] {
        let request = json!({"name": "ci", "role": "Viewer", "scopes": scopes});
        let created = api.post(&ann, "/api/tokens", &request).await;
        assert_eq!(created.status, 201, "{scopes}");
        let listed = api.get(&ann, "/api/tokens").await.json();
        let mut listed = listed["data"].as_array().unwrap().iter();
        let shown = listed.find(|token| token["id"] == created.json()["id"]);
        assert_eq!(shown.unwrap()["scopes"], scopes, "defaults to all scopes");
    }
}

#[tokio::test]
async fn revoking_one_session_leaves_others_valid() {
    let (api, ann) = TestApi::start_with_admin().await;
    let bob = api.add_and_log_in("bob", AccessRole::Viewer).await;
    let bob_sessions = api.get(&bob, "/api/sessions").await.json();
    let bob_sessions = bob_sessions["data"].as_array().unwrap();
    assert!(bob_sessions.iter().all(|session| session["user"] == "bob"));
    let current = bob_sessions
        .iter()
        .find(|session| session["current"] == true);
    let path = format!("/api/sessions/{}", current.unwrap()["id"].as_str().unwrap());
    let eve = api.add_and_log_in("eve", AccessRole::Editor).await;
    assert_eq!(api.send(&eve, "DELETE", &path, "").await.status, 404);
    assert_eq!(api.get(&bob, "/api/me").await.status, 200);
    assert_eq!(api.send(&ann, "DELETE", &path, "").await.status, 204);
    assert_eq!(api.get(&bob, "/api/me").await.status, 401);
    assert_eq!(api.get(&eve, "/api/me").await.status, 200);
    assert_eq!(api.send(&ann, "DELETE", &path, "").await.status, 404);
}
