//! A mock identity provider on loopback that issues whatever tokens a test configures.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
};

use axum::{
    Json, Router,
    extract::State,
    http::{HeaderMap, Uri},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::{
    hmac,
    rand::SystemRandom,
    signature::{self, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _, RsaKeyPair},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinSet};

/// The documents that the provider serves, and the last token request it received.
#[derive(Default)]
pub(super) struct ProviderState {
    pub(super) metadata: Value,
    pub(super) keys: Vec<Value>,
    pub(super) id_token: String,
    pub(super) userinfo: Value,
    pub(super) authorization: Option<String>,
    pub(super) form: BTreeMap<String, String>,
}

pub(super) struct MockProvider {
    pub(super) issuer: String,
    state: Arc<Mutex<ProviderState>>,
    _server: JoinSet<()>,
}

impl MockProvider {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(Mutex::new(ProviderState {
            metadata: json!({
                "issuer": issuer, "authorization_endpoint": format!("{issuer}/auth"),
                "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
                "userinfo_endpoint": format!("{issuer}/userinfo"),
            }),
            keys: vec![SigningKey::rsa().jwk("rsa")],
            ..ProviderState::default()
        }));
        let router = Router::new().fallback(serve).with_state(state.clone());
        let mut server = JoinSet::new();
        server.spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self {
            issuer,
            state,
            _server: server,
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, ProviderState> {
        self.state.lock().unwrap()
    }
}

async fn serve(
    State(state): State<Arc<Mutex<ProviderState>>>,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> Json<Value> {
    let mut state = state.lock().unwrap();
    Json(match uri.path() {
        "/keys" => json!({"keys": state.keys}),
        "/userinfo" => state.userinfo.clone(),
        "/token" => {
            let authorization = headers.get("authorization");
            state.authorization = authorization.map(|value| value.to_str().unwrap().to_owned());
            let form = url::form_urlencoded::parse(body.as_bytes());
            state.form = form.into_owned().collect();
            let access_token = (!state.userinfo.is_null()).then_some("access");
            json!({"id_token": state.id_token, "access_token": access_token})
        }
        _ => state.metadata.clone(),
    })
}

pub(super) enum SigningKey {
    Rsa(RsaKeyPair),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
    Hmac(Vec<u8>),
    None,
}

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

impl SigningKey {
    pub(super) fn rsa() -> Self {
        Self::Rsa(RsaKeyPair::from_pkcs8(include_bytes!("test-only-rsa-key.der")).unwrap())
    }

    pub(super) fn ecdsa() -> Self {
        let algorithm = &signature::ECDSA_P256_SHA256_FIXED_SIGNING;
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self::Ecdsa(EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).unwrap())
    }

    pub(super) fn ed25519() -> Self {
        Self::Ed25519(Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap())
    }

    pub(super) fn jwk(&self, id: &str) -> Value {
        match self {
            Self::Rsa(key) => {
                let public = signature::RsaPublicKeyComponents::<Vec<u8>>::from(key.public());
                json!({"kid": id, "kty": "RSA", "use": "sig", "n": encoded(public.n), "e": encoded(public.e)})
            }
            Self::Ecdsa(key) => {
                let (x, y) = key.public_key().as_ref()[1..].split_at(32);
                json!({"kid": id, "kty": "EC", "alg": "ES256", "crv": "P-256", "x": encoded(x), "y": encoded(y)})
            }
            Self::Ed25519(key) => {
                json!({"kid": id, "kty": "OKP", "crv": "Ed25519", "x": encoded(key.public_key())})
            }
            Self::Hmac(secret) => json!({"kid": id, "kty": "oct", "k": encoded(secret)}),
            Self::None => json!({"kid": id, "kty": "of the future"}),
        }
    }

    pub(super) fn sign(&self, header: &Value, claims: &Value) -> String {
        let [encoded_header, encoded_claims] =
            [header, claims].map(|part| encoded(part.to_string()));
        let message = format!("{encoded_header}.{encoded_claims}");
        let (bytes, random) = (message.as_bytes(), SystemRandom::new());
        let signature = match self {
            Self::Rsa(key) => {
                let padding: &dyn signature::RsaEncoding = match header["alg"].as_str() {
                    Some("PS256") => &signature::RSA_PSS_SHA256,
                    _ => &signature::RSA_PKCS1_SHA256,
                };
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(padding, &random, bytes, &mut signature).unwrap();
                encoded(signature)
            }
            Self::Ecdsa(key) => encoded(key.sign(&random, bytes).unwrap()),
            Self::Ed25519(key) => encoded(key.sign(bytes)),
            Self::Hmac(secret) => {
                let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
                encoded(hmac::sign(&key, bytes))
            }
            Self::None => String::new(),
        };
        format!("{message}.{signature}")
    }
}
