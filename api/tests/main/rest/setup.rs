use std::sync::Arc;

use hermod_api::{SetupOffer, create_first_administrator, offer_setup};
use hermod_storage::{MemoryStore, ObjectKind, registry::SetupToken};
use serde_json::json;

use super::harness::{PASSWORD, TestApi, TestCaller, caller_from_login};

async fn create_setup_token(api: &TestApi) -> String {
    match offer_setup(&api.registry, false).await.unwrap() {
        SetupOffer::Made { token } => token,
        other => panic!("no token: {other:?}"),
    }
}

#[tokio::test]
async fn setup_token_creates_one_administrator_and_is_single_use() {
    let api = TestApi::start().await;
    let anonymous = TestCaller::anonymous();
    let state = api.get(&anonymous, "/api/setup").await;
    assert_eq!(state.json(), json!({"needed": true}));
    let token = create_setup_token(&api).await;
    let pending = offer_setup(&api.registry, false).await.unwrap();
    assert!(matches!(pending, SetupOffer::Pending { .. }));

    let mut body = json!({"token": "wrong", "username": "ann", "password": PASSWORD});
    let wrong_token = api.post(&anonymous, "/api/setup", &body).await;
    assert_eq!(
        (wrong_token.status, wrong_token.code()),
        (403, "HMD-0129".to_owned())
    );
    body["token"] = token.into();
    body["password"] = "short".into();
    let weak = api.post(&anonymous, "/api/setup", &body).await;
    assert_eq!(weak.status, 422);
    assert_eq!(weak.json()["errors"][0]["pointer"], "/password");
    body["password"] = PASSWORD.into();
    let created = api.post(&anonymous, "/api/setup", &body).await;
    assert_eq!(created.status, 201, "{}", created.json());
    assert_eq!(created.json()["role"], "Administrator");
    let ann = caller_from_login(&created);
    assert_eq!(api.get(&ann, "/api/users").await.status, 200);

    body["username"] = "eve".into();
    let repeated = api.post(&anonymous, "/api/setup", &body).await;
    assert_eq!(repeated.status, 409);
    assert_eq!(
        api.get(&anonymous, "/api/setup").await.json(),
        json!({"needed": false})
    );
    let done = offer_setup(&api.registry, true).await.unwrap();
    assert_eq!(done, SetupOffer::Done);
}

#[tokio::test]
async fn setup_token_expires_and_is_stored_only_as_hash() {
    let api = TestApi::start().await;
    let token = create_setup_token(&api).await;
    for object in api.registry.all(ObjectKind::Setting).await.unwrap() {
        let text = String::from_utf8(object.document.to_vec()).unwrap();
        assert!(!text.contains(&token));
    }
    let old = api.registry.setup_token().await.unwrap().unwrap();
    let expired = SetupToken {
        expires_ms: 1,
        ..old
    };
    api.registry.offer_setup(&expired, true).await.unwrap();
    let body = json!({"token": token, "username": "ann", "password": PASSWORD});
    let rejected = api
        .post(&TestCaller::anonymous(), "/api/setup", &body)
        .await;
    assert_eq!(rejected.status, 403);
    assert!(matches!(
        offer_setup(&api.registry, false).await.unwrap(),
        SetupOffer::Made { .. }
    ));
}

#[tokio::test]
async fn setup_token_guesses_are_rate_limited() {
    let api = TestApi::start().await;
    create_setup_token(&api).await;
    let body = json!({"token": "wrong", "username": "ann", "password": PASSWORD});
    let mut last_status = 0;
    for _ in 0..11 {
        let response = api
            .post(&TestCaller::anonymous(), "/api/setup", &body)
            .await;
        last_status = response.status;
    }
    assert_eq!(last_status, 429);
}

#[tokio::test]
async fn creates_first_administrator_without_the_api() {
    let api =
        TestApi::with_store(super::harness::api_options(), Arc::new(MemoryStore::new())).await;
    create_first_administrator(&api.registry, "ann", PASSWORD)
        .await
        .unwrap();
    api.log_in("ann").await;
    let second = create_first_administrator(&api.registry, "bob", PASSWORD).await;
    assert!(second.is_err());
}
