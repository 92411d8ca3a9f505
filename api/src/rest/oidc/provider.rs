//! What the provider is asked.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::cause_of_request;
use reqwest::{Client, RequestBuilder, header::AUTHORIZATION};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use url::{Url, form_urlencoded::Serializer};

use super::{Refusal, Settings, claims::Claims, is_safe};

/// Bytes of an answer (I9).
const ANSWER_BYTES: u64 = 1 << 20;

/// What the provider says of itself.
#[derive(Deserialize)]
pub(super) struct Provider {
    pub(super) issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    #[serde(default)]
    userinfo_endpoint: Option<Url>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    #[serde(default)]
    access_token: Option<String>,
}

impl Provider {
    /// Asks the provider where it is asked for what.
    pub(super) async fn find(http: &Client, settings: &Settings) -> Result<Self, Refusal> {
        let issuer = settings.issuer_url.as_str().trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let found: Self = read(http.get(url)).await?;
        // Source: OpenID Connect Discovery 1.0, section 4.3
        if found.issuer.trim_end_matches('/') != issuer {
            let name = &found.issuer;
            return Err(Refusal(format!(
                "the provider calls itself `{name}`, and `issuer_url` is another"
            )));
        }
        if !is_safe(&found.token_endpoint) {
            return Err("the provider answers without TLS".into());
        }
        Ok(found)
    }

    /// Returns where a browser signs in.
    pub(super) fn ask(
        &self,
        settings: &Settings,
        (state, nonce, challenge): (&str, &str, &str),
    ) -> Url {
        let usual = || ["openid", "profile", "email"].map(str::to_owned).to_vec();
        let scopes = settings.scopes.clone().unwrap_or_else(usual).join(" ");
        let mut url = self.authorization_endpoint.clone();
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &settings.client_id)
            .append_pair("redirect_uri", settings.redirect_url.as_str())
            .append_pair("scope", &scopes)
            .append_pair("state", state)
            .append_pair("nonce", nonce)
            .append_pair("code_challenge", challenge)
            .append_pair("code_challenge_method", "S256");
        url
    }

    /// Exchanges a code for what the provider says of somebody.
    pub(super) async fn exchange(
        &self,
        http: &Client,
        settings: &Settings,
        (code, verifier): (&str, &str),
    ) -> Result<Claims, Refusal> {
        let tokens: Tokens = read(self.request(http, settings, (code, verifier))).await?;
        let mut claims = Claims::of_token(&tokens.id_token)?;
        if let (Some(url), Some(token)) = (&self.userinfo_endpoint, tokens.access_token) {
            // Many providers say only here in which groups somebody is.
            let request = http.get(url.clone());
            let request = request.header(AUTHORIZATION, format!("Bearer {token}"));
            let more: Map<String, Value> = read(request).await?;
            claims.add(more)?;
        }
        Ok(claims)
    }
}

impl Provider {
    fn request(
        &self,
        http: &Client,
        settings: &Settings,
        (code, verifier): (&str, &str),
    ) -> RequestBuilder {
        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", code)
            .append_pair("redirect_uri", settings.redirect_url.as_str())
            .append_pair("code_verifier", verifier)
            .append_pair("client_id", &settings.client_id);
        let mut request = http.post(self.token_endpoint.clone());
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        // Without a list there is one way. Source: OpenID Connect Discovery 1.0, section 3
        let is_basic = methods.is_none_or(|all| all.iter().any(|one| one == "client_secret_basic"));
        match &settings.client_secret {
            Some(secret) if is_basic => {
                // Source: RFC 6749, section 2.3.1: both are encoded as in a form first.
                let encoded = |text: &str| {
                    Serializer::new(String::new())
                        .append_key_only(text)
                        .finish()
                };
                let pair = format!("{}:{}", encoded(&settings.client_id), encoded(secret));
                request = request.header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(pair)));
            }
            Some(secret) => {
                form.append_pair("client_secret", secret);
            }
            None => {}
        }
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        request.body(form.finish())
    }
}

async fn read<T: DeserializeOwned>(request: RequestBuilder) -> Result<T, Refusal> {
    let answer = request.header("accept", "application/json").send().await;
    let answer = answer.map_err(|error| {
        let cause = cause_of_request(&error.without_url());
        format!("the provider does not answer: {cause}")
    })?;
    let status = answer.status();
    if answer
        .content_length()
        .is_some_and(|bytes| bytes > ANSWER_BYTES)
    {
        return Err("the provider's answer is too long".into());
    }
    let body = answer.bytes().await.map_err(reqwest::Error::without_url)?;
    if !status.is_success() {
        let said: Value = serde_json::from_slice(&body).unwrap_or_default();
        let error = said
            .get("error")
            .and_then(Value::as_str)
            .unwrap_or_default();
        return Err(Refusal(format!("the provider answers {status} {error}")));
    }
    let read = serde_json::from_slice(&body);
    read.map_err(|error| Refusal(format!("the provider's answer is not readable: {error}")))
}
