//! Single sign-on with OpenID Connect.

mod provider;

use std::collections::BTreeMap;

use hermod_storage::registry::{AccessRole, ExternalIdentity};
use serde_json::{Value, json};
use url::Url;

use super::harness::{TestApi, TestCaller};
use crate::raw_http::RawHttpResponse;
use provider::{MockProvider, SigningKey};

struct Fixture {
    api: TestApi,
    admin: TestCaller,
    provider: MockProvider,
}

fn merged(mut base: Value, overrides: &Value) -> Value {
    let overrides = overrides.as_object().unwrap().clone();
    base.as_object_mut().unwrap().extend(overrides);
    base
}

fn cookie(response: &RawHttpResponse, name: &str) -> Option<String> {
    let mut cookies = response.headers.iter().map(|(_, value)| value);
    let cookie = cookies.find(|value| value.starts_with(name))?;
    cookie.split(';').next().map(str::to_owned)
}

fn signed(claims: &Value) -> String {
    SigningKey::rsa().sign(&json!({"alg": "RS256", "kid": "rsa"}), claims)
}

impl Fixture {
    async fn new(setting: Value) -> Self {
        let (api, admin) = TestApi::start_with_admin().await;
        let provider = MockProvider::start().await;
        let base = json!({
            "issuer_url": provider.issuer, "client_id": "hermod", "client_secret": "secret",
            "redirect_url": "https://hermod.example/api/auth/callback", "default_role": "Viewer",
            "roles": {"data team": "Editor", "admins": "Administrator"},
        });
        let body = json!({"value": merged(base, &setting)});
        let create_only = admin.clone().with("if-match", "\"0\"");
        let saved = api.put(&create_only, "/api/settings/oidc", &body).await;
        assert_eq!(saved.status, 200, "{}", saved.json());
        Self {
            api,
            admin,
            provider,
        }
    }

    /// Runs the whole flow and returns the callback's response.
    async fn callback(
        &self,
        redirect_to: &str,
        claims: &Value,
        sign: impl Fn(&Value) -> String,
    ) -> RawHttpResponse {
        let start_path = format!("/api/auth/oidc?to={redirect_to}");
        let started = self.api.get(&TestCaller::anonymous(), &start_path).await;
        let location = Url::parse(started.header("location").unwrap()).unwrap();
        let query: BTreeMap<_, _> = location.query_pairs().into_owned().collect();
        let expires = self.api.registry.store().now_ms() / 1_000 + 300;
        let base = json!({"iss": self.provider.issuer, "aud": "hermod", "nonce": query["nonce"], "exp": expires, "sub": "17"});
        self.provider.state().id_token = sign(&merged(base, claims));
        let browser = TestCaller {
            cookie: cookie(&started, "hermod_oidc="),
            ..TestCaller::anonymous()
        };
        let path = format!("/api/auth/callback?code=c&state={}", query["state"]);
        self.api.get(&browser, &path).await
    }

    /// Returns `NAME ROLE` of the session, or the reason that the audit log gives for the failure.
    async fn outcome(&self, claims: &Value, sign: impl Fn(&Value) -> String) -> String {
        let response = self.callback("/", claims, sign).await;
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let Some(session) = cookie(&response, "hermod_session=") else {
            let audit = self.api.get(&self.admin, "/api/audit").await.json();
            assert_eq!(audit["data"][0]["action"], "user.login_failed");
            assert_eq!(audit["data"][0]["details"]["method"], "oidc");
            return text(&audit["data"][0]["details"]["reason"]);
        };
        let browser = TestCaller {
            cookie: Some(session),
            ..TestCaller::anonymous()
        };
        let me = self.api.get(&browser, "/api/me").await.json();
        format!("{} {}", text(&me["username"]), text(&me["role"]))
    }

    async fn sign_in(&self, claims: Value) -> String {
        self.outcome(&claims, signed).await
    }

    async fn disable(&self, name: &str) {
        let path = format!("/api/users/{name}");
        let admin = self.admin.if_match(&self.api.get(&self.admin, &path).await);
        let body = json!({"role": "Viewer", "disabled": true});
        assert_eq!(self.api.put(&admin, &path, &body).await.status, 200);
    }

    async fn link(&self, name: &str, issuer: &str, subject: &str) {
        let (issuer, subject) = (issuer.to_owned(), subject.to_owned());
        let (registry, identity) = (&self.api.registry, ExternalIdentity { issuer, subject });
        registry.save_identity(name, &identity).await.unwrap();
    }
}

#[tokio::test]
async fn i10_account_is_bound_to_subject_and_cannot_be_taken_over_by_name() {
    let fixture = Fixture::new(json!({})).await;
    let sign_in =
        |sub: &str, name: &str| fixture.sign_in(json!({"sub": sub, "preferred_username": name}));
    assert_eq!(sign_in("17", "bob").await, "bob Viewer");
    assert_eq!(sign_in("17", "robert").await, "bob Viewer");
    assert_eq!(sign_in("17", "ann").await, "bob Viewer");
    assert_eq!(sign_in("18", "BOB").await, "name_unavailable");
    assert_eq!(sign_in("18", "ann").await, "name_unavailable");
    assert_eq!(fixture.api.registry.identity("ann").await.unwrap(), None);
    assert_eq!(sign_in("", "eve").await, "invalid_token");
    fixture.disable("bob").await;
    assert_eq!(sign_in("17", "bobby").await, "account_disabled");
}

#[tokio::test]
async fn accounts_from_earlier_releases_are_matched_by_subject() {
    let fixture = Fixture::new(json!({})).await;
    let issuer = &fixture.provider.issuer;
    // A link without a user, left by an interrupted sign-in, must not claim a local account created later.
    fixture.link("local", issuer, "19").await;
    for name in ["bob", "robert", "carol", "local"] {
        fixture.api.add_user(name, AccessRole::Editor).await;
    }
    fixture.link("bob", issuer, "17").await;
    fixture.link("robert", issuer, "17").await;
    fixture.link("carol", "https://other.example", "18").await;
    let sign_in =
        |sub: &str, name: &str| fixture.sign_in(json!({"sub": sub, "preferred_username": name}));
    assert_eq!(sign_in("17", "bob").await, "bob Editor");
    assert_eq!(sign_in("17", "rob").await, "robert Editor");
    assert_eq!(sign_in("18", "carol").await, "name_unavailable");
    assert_eq!(sign_in("19", "local").await, "name_unavailable");
    fixture.disable("bob").await;
    assert_eq!(sign_in("17", "robert").await, "account_disabled");
}

#[tokio::test]
async fn i10_id_token_must_be_signed_by_published_key() {
    let fixture = Fixture::new(json!({})).await;
    let (rsa, ecdsa, ed25519) = (
        SigningKey::rsa(),
        SigningKey::ecdsa(),
        SigningKey::ed25519(),
    );
    let (unpublished, unsigned) = (SigningKey::ecdsa(), SigningKey::None);
    let secret = SigningKey::Hmac(b"secret".to_vec());
    let public_key_as_secret = SigningKey::Hmac(rsa.jwk("rsa").to_string().into_bytes());
    let published = [
        (&unsigned, "new"),
        (&secret, "oct"),
        (&rsa, "rsa"),
        (&ecdsa, "ec"),
        (&ed25519, "ed"),
    ];
    fixture.provider.state().keys = published.map(|(key, id)| key.jwk(id)).into();
    let (accepted, rejected) = ("17 Viewer", "invalid_token");
    let outcome = async |key: &SigningKey, header: &Value| {
        let sign = |claims: &Value| key.sign(header, claims);
        fixture.outcome(&json!({}), sign).await
    };
    for (key, header, expected) in [
        (&rsa, json!({"alg": "RS256", "kid": "rsa"}), accepted),
        (&rsa, json!({"alg": "PS256"}), accepted),
        (&ecdsa, json!({"alg": "ES256", "kid": "ec"}), accepted),
        (&ed25519, json!({"alg": "EdDSA", "kid": "ed"}), accepted),
        (&unpublished, json!({"alg": "ES256", "kid": "ec"}), rejected),
        (
            &unpublished,
            json!({"alg": "ES256", "jwk": unpublished.jwk("x")}),
            rejected,
        ),
        (&rsa, json!({"alg": "RS256", "kid": "ec"}), rejected),
        (
            &rsa,
            json!({"alg": "RS256", "crit": ["x"], "x": 1}),
            rejected,
        ),
        (&unsigned, json!({"alg": "none"}), rejected),
        (&unsigned, json!({"alg": "RS256", "kid": "rsa"}), rejected),
        (&secret, json!({"alg": "HS256", "kid": "oct"}), rejected),
        (
            &public_key_as_secret,
            json!({"alg": "HS256", "kid": "rsa"}),
            rejected,
        ),
    ] {
        assert_eq!(outcome(key, &header).await, expected, "{header}");
    }
    // The provider rotates its keys.
    fixture.provider.state().keys = vec![unpublished.jwk("ec")];
    let header = json!({"alg": "ES256", "kid": "ec"});
    assert_eq!(outcome(&unpublished, &header).await, accepted);
    assert_eq!(outcome(&ecdsa, &header).await, rejected);
    fixture.provider.state().keys.clear();
    assert_eq!(outcome(&unpublished, &header).await, rejected);
}

#[tokio::test]
async fn client_authenticates_with_one_method_that_provider_supports() {
    let basic = Some("Basic aGVybW9kOnNlY3JldA==");
    let (both, post) = (
        json!(["client_secret_post", "client_secret_basic"]),
        json!(["client_secret_post"]),
    );
    for (secret, methods, header, in_form) in [
        (json!("secret"), json!(null), basic, [false, false]),
        (json!("secret"), both.clone(), basic, [false, false]),
        (json!("secret"), post, None, [true, true]),
        (json!(null), both, None, [true, false]),
    ] {
        let fixture = Fixture::new(json!({"client_secret": secret})).await;
        fixture.provider.state().metadata["token_endpoint_auth_methods_supported"] = methods;
        assert_eq!(fixture.sign_in(json!({})).await, "17 Viewer");
        let state = fixture.provider.state();
        assert_eq!(state.authorization.as_deref(), header);
        let sent = ["client_id", "client_secret"].map(|name| state.form.contains_key(name));
        assert_eq!(sent, in_form);
    }
}

#[tokio::test]
async fn group_names_match_exactly_and_incomplete_group_claims_keep_role() {
    let fixture = Fixture::new(json!({})).await;
    for (claims, role) in [
        (json!({}), "Viewer"),
        (json!({"groups": "former admins"}), "Viewer"),
        (json!({"groups": "x,admins"}), "Viewer"),
        (json!({"groups": "data team"}), "Editor"),
        (json!({}), "Editor"),
        (json!({"groups": null}), "Editor"),
        (json!({"groups": [], "hasgroups": true}), "Editor"),
        (
            json!({"groups": ["x"], "_claim_names": {"groups": "src1"}}),
            "Editor",
        ),
        (json!({"groups": []}), "Viewer"),
    ] {
        let outcome = fixture.sign_in(claims.clone()).await;
        assert_eq!(outcome, format!("17 {role}"), "{claims}");
    }
    let strict = Fixture::new(json!({"default_role": null})).await;
    assert_eq!(strict.sign_in(json!({"hasgroups": true})).await, "no_role");
}

#[tokio::test]
async fn rejects_unverified_emails_and_disallowed_domains() {
    let fixture = Fixture::new(json!({"allowed_domains": ["example.org"]})).await;
    for (email, verified, expected) in [
        (
            json!("bob@Example.org"),
            json!(true),
            "bob@example.org Viewer",
        ),
        (json!("bob@example.org"), json!(false), "email_unverified"),
        (json!("bob@example.org"), json!("false"), "email_unverified"),
        (
            json!("bob@notexample.org"),
            json!(true),
            "domain_not_allowed",
        ),
        (
            json!("bob@example.org.test"),
            json!(true),
            "domain_not_allowed",
        ),
        (
            json!("bob@other.test@example.org"),
            json!(true),
            "domain_not_allowed",
        ),
        (json!(null), json!(true), "domain_not_allowed"),
    ] {
        let claims = json!({"email": email, "email_verified": verified});
        assert_eq!(fixture.sign_in(claims).await, expected, "{email}");
    }
    fixture.provider.state().userinfo = json!({"sub": "17", "email_verified": false});
    let claims = json!({"email": "bob@example.org", "email_verified": true});
    assert_eq!(fixture.sign_in(claims).await, "email_unverified");

    let lenient = Fixture::new(json!({"ignore_unverified_email": true})).await;
    let claims = json!({"email": "ceo@example.org", "email_verified": false});
    assert_eq!(lenient.sign_in(claims).await, "17 Viewer");
    let (_, user) = lenient.api.registry.user("17").await.unwrap().unwrap();
    assert_eq!(user.email, "");
}

#[tokio::test]
async fn i10_post_login_redirect_stays_on_this_site() {
    let fixture = Fixture::new(json!({})).await;
    for (redirect_to, expected) in [
        ("/workflows%3Fq%3Da", "/workflows?q=a"),
        ("/%09/other.test", "/"),
    ] {
        let response = fixture.callback(redirect_to, &json!({}), signed).await;
        assert_eq!(response.header("location"), Some(expected));
    }
}
