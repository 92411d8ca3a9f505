//! Requests to the identity provider.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::cause_of_request;
use reqwest::{Client, RequestBuilder, header::AUTHORIZATION};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use url::{Url, form_urlencoded::Serializer};

use super::{
    LoginFailure, SignInError,
    claims::OidcClaims,
    id_token,
    settings::{OidcSettings, is_loopback, is_secure},
};

/// Maximum size of a response, in bytes (I9).
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// The provider's discovery document.
#[derive(Deserialize)]
pub(super) struct OidcProviderMetadata {
    pub(super) issuer: String,
    authorization_endpoint: Url,
    token_endpoint: Url,
    #[serde(default)]
    jwks_uri: Option<Url>,
    #[serde(default)]
    userinfo_endpoint: Option<Url>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct TokenResponse {
    id_token: String,
    #[serde(default)]
    access_token: Option<String>,
}

/// The values that tie an authorization request to one sign-in attempt.
#[derive(Clone, Copy)]
pub(super) struct AuthorizationRequest<'a> {
    pub(super) state: &'a str,
    pub(super) nonce: &'a str,
    /// The PKCE code challenge.
    pub(super) challenge: &'a str,
}

/// An authorization code, and the PKCE verifier that redeems it.
#[derive(Clone, Copy)]
pub(super) struct AuthorizationGrant<'a> {
    pub(super) code: &'a str,
    pub(super) verifier: &'a str,
}

impl OidcProviderMetadata {
    /// Fetches and validates the discovery document.
    pub(super) async fn discover(
        http: &Client,
        settings: &OidcSettings,
    ) -> Result<Self, SignInError> {
        let issuer = settings.issuer_url.as_str().trim_end_matches('/');
        let url = format!("{issuer}/.well-known/openid-configuration");
        let provider: Self = fetch_json(http.get(url), "discovery").await?;
        provider
            .validate(&settings.issuer_url)
            .map_err(provider_error)?;
        Ok(provider)
    }

    fn validate(&self, issuer_url: &Url) -> Result<(), String> {
        // Source: OpenID Connect Discovery 1.0, section 4.3
        if self.issuer.trim_end_matches('/') != issuer_url.as_str().trim_end_matches('/') {
            return Err(format!(
                "the provider's issuer is `{}`, which differs from `issuer_url`",
                self.issuer
            ));
        }
        let optional = self.jwks_uri.iter().chain(&self.userinfo_endpoint);
        let mut endpoints = optional.chain([&self.token_endpoint]);
        if let Some(url) = endpoints.find(|url| !is_secure(url)) {
            return Err(format!("the provider's endpoint `{url}` does not use TLS"));
        }
        // A local development provider may omit signing keys, just as it may omit TLS.
        let is_local = is_loopback(issuer_url) && is_loopback(&self.token_endpoint);
        if self.jwks_uri.is_none() && !is_local {
            let message =
                "the provider publishes no `jwks_uri`, so its ID tokens cannot be verified";
            return Err(message.to_owned());
        }
        Ok(())
    }

    /// Returns the URL that the browser is redirected to for sign-in.
    pub(super) fn authorization_url(
        &self,
        settings: &OidcSettings,
        request: AuthorizationRequest<'_>,
    ) -> Url {
        let default_scopes = || ["openid", "profile", "email"].map(str::to_owned).to_vec();
        let scopes = settings
            .scopes
            .clone()
            .unwrap_or_else(default_scopes)
            .join(" ");
        let mut url = self.authorization_endpoint.clone();
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &settings.client_id)
            .append_pair("redirect_uri", settings.redirect_url.as_str())
            .append_pair("scope", &scopes)
            .append_pair("state", request.state)
            .append_pair("nonce", request.nonce)
            .append_pair("code_challenge", request.challenge)
            .append_pair("code_challenge_method", "S256");
        url
    }

    /// Exchanges an authorization code for the user's claims, and verifies the ID token's signature.
    pub(super) async fn exchange(
        &self,
        http: &Client,
        settings: &OidcSettings,
        grant: AuthorizationGrant<'_>,
    ) -> Result<OidcClaims, SignInError> {
        let request = self.token_request(http, settings, grant);
        let tokens: TokenResponse = fetch_json(request, "token").await?;
        let claims = if let Some(url) = &self.jwks_uri {
            // Fetched on every sign-in, so that key rotation and revocation take effect
            // immediately.
            let keys = fetch_json(http.get(url.clone()), "JWKS").await?;
            id_token::verify(&tokens.id_token, &keys)?
        } else {
            tracing::warn!(
                issuer = self.issuer,
                "the local identity provider publishes no `jwks_uri`; the ID token's signature is not verified"
            );
            id_token::read_unverified(&tokens.id_token)?
        };
        let mut claims = OidcClaims::new(claims);
        if let (Some(url), Some(token)) = (&self.userinfo_endpoint, tokens.access_token) {
            // Many providers list groups only here.
            let request = http.get(url.clone()).bearer_auth(token);
            let userinfo: Map<String, Value> = fetch_json(request, "userinfo").await?;
            claims.merge_userinfo(userinfo)?;
        }
        Ok(claims)
    }

    /// Identifies the client in exactly one place: Okta rejects a request with both a header and a `client_id` parameter.
    fn token_request(
        &self,
        http: &Client,
        settings: &OidcSettings,
        grant: AuthorizationGrant<'_>,
    ) -> RequestBuilder {
        let mut form = Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", grant.code)
            .append_pair("redirect_uri", settings.redirect_url.as_str())
            .append_pair("code_verifier", grant.verifier);
        let mut request = http.post(self.token_endpoint.clone());
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        // Basic is the default. Source: OpenID Connect Discovery 1.0, section 3
        let is_basic = methods.is_none_or(|supported| {
            supported
                .iter()
                .any(|method| method == "client_secret_basic")
        });
        let secret = settings.client_secret.as_deref();
        match secret.filter(|secret| !secret.is_empty()) {
            Some(secret) if is_basic => {
                // Both parts are form-encoded first. Source: RFC 6749, section 2.3.1
                let form_encode = |text: &str| {
                    Serializer::new(String::new())
                        .append_key_only(text)
                        .finish()
                };
                let pair = format!(
                    "{}:{}",
                    form_encode(&settings.client_id),
                    form_encode(secret)
                );
                request = request.header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(pair)));
            }
            secret => {
                form.append_pair("client_id", &settings.client_id);
                form.extend_pairs(secret.map(|secret| ("client_secret", secret)));
            }
        }
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        request.body(form.finish())
    }
}

fn provider_error(message: String) -> SignInError {
    SignInError::new(LoginFailure::ProviderError, message)
}

/// Sends a request and parses its response. The client's deadline covers the body too.
async fn fetch_json<T: DeserializeOwned>(
    request: RequestBuilder,
    endpoint: &str,
) -> Result<T, SignInError> {
    let failure = |description: String| {
        provider_error(format!("the provider's {endpoint} endpoint {description}"))
    };
    let unreachable = |error: reqwest::Error| {
        let cause = cause_of_request(&error.without_url());
        failure(format!("is unreachable: {cause}"))
    };
    let response = request.header("accept", "application/json").send().await;
    let mut response = response.map_err(unreachable)?;
    let (status, mut body) = (response.status(), Vec::new());
    while let Some(chunk) = response.chunk().await.map_err(unreachable)? {
        if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Err(failure("returned more than 1 MiB".to_owned()));
        }
        body.extend_from_slice(&chunk);
    }
    if !status.is_success() {
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let error = body["error"].as_str().unwrap_or_default();
        return Err(failure(format!("returned {status} {error}")));
    }
    serde_json::from_slice(&body)
        .map_err(|error| failure(format!("returned an invalid response: {error}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn i10_remote_provider_requires_keys_and_tls() {
        let issuer = "https://id.example.org";
        let validate = |name: &str, value: Value| {
            let mut document = json!({
                "issuer": issuer, "authorization_endpoint": "https://id.example.org/auth",
                "token_endpoint": "https://id.example.org/token", "jwks_uri": "https://id.example.org/keys",
            });
            document[name] = value;
            let provider: OidcProviderMetadata = serde_json::from_value(document).unwrap();
            provider.validate(&issuer.parse().unwrap())
        };
        assert_eq!(validate("userinfo_endpoint", Value::Null), Ok(()));
        assert!(validate("jwks_uri", Value::Null).is_err());
        for name in ["issuer", "token_endpoint", "jwks_uri", "userinfo_endpoint"] {
            let insecure_url = json!("http://id.example.org");
            assert!(validate(name, insecure_url).is_err(), "{name}");
        }
    }
}
