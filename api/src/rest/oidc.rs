//! OpenID Connect sign-in: the authorization code flow with PKCE, state and nonce.

mod account;
mod claims;
mod id_token;
mod provider;
mod return_path;
mod ring_backend;
mod settings;

use std::{fmt::Display, sync::Arc};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use hermod_alerts::web_client;
use hermod_storage::{
    ObjectKey, ObjectKind,
    registry::{self, ExternalIdentity},
};
use hyper::header::SET_COOKIE;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::{
    context::ApiContext,
    error::{node_unavailable, random_unavailable},
    identity::find_cookie,
    login_audit::{self, FailedLogin, LoginFailure},
    request::{ApiRequest, ApiResponse},
    sign_in,
};
use crate::{
    access::{constant_time_eq, generate_token},
    http::problem::HttpProblem,
};
use provider::{AuthorizationGrant, AuthorizationRequest, OidcProviderMetadata};
use settings::OidcSettings;

pub(crate) use settings::check;

/// Name of the setting.
pub(crate) const SETTING: &str = "oidc";

/// The cookie that holds a pending sign-in, and its lifetime.
const COOKIE_NAME: &str = "hermod_oidc";
const SIGN_IN_TTL_MS: u64 = 10 * 60 * 1_000;

/// Maximum length of an error message that is shown or logged, in characters.
const MAX_MESSAGE_CHARS: usize = 300;

/// The state of a pending sign-in, stored in an encrypted cookie.
#[derive(Serialize, Deserialize)]
struct PendingSignIn {
    state: String,
    nonce: String,
    verifier: String,
    to: String,
    until_ms: u64,
}

/// Why a sign-in failed.
struct SignInError {
    reason: LoginFailure,
    /// Shown on the login page.
    message: String,
    /// The existing account that the attempt was for.
    account: Option<String>,
    /// Known once the ID token is verified.
    identity: Option<Box<ExternalIdentity>>,
}

impl SignInError {
    fn new(reason: LoginFailure, message: impl Display) -> Self {
        Self {
            reason,
            message: message
                .to_string()
                .chars()
                .take(MAX_MESSAGE_CHARS)
                .collect(),
            account: None,
            identity: None,
        }
    }

    fn internal(error: impl Display) -> Self {
        Self::new(LoginFailure::InternalError, error)
    }

    fn with_account(mut self, name: &str) -> Self {
        self.account = Some(name.to_owned());
        self
    }
}

impl From<registry::RegistryError> for SignInError {
    fn from(error: registry::RegistryError) -> Self {
        Self::internal(error)
    }
}

fn key() -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, SETTING)
}

async fn settings(context: &ApiContext) -> Result<Option<OidcSettings>, HttpProblem> {
    let Some(setting) = context.registry.find(ObjectKind::Setting, SETTING).await? else {
        return Ok(None);
    };
    let value = setting.setting().cloned().unwrap_or_default();
    let decrypted = context.platform.secrets.decrypt(&key(), &value)?;
    Ok(serde_json::from_value(decrypted).ok())
}

/// Returns the label for the sign-in button, or `None` if no provider is configured.
pub(crate) async fn provider_name(context: &ApiContext) -> Option<String> {
    let settings = settings(context).await.ok()??;
    let host = settings.issuer_url.host_str().map(str::to_owned);
    settings.name.or(host)
}

/// Redirects the browser to the provider.
pub(crate) async fn begin(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let Some(settings) = settings(&context).await? else {
        return Err(super::error::not_found(
            "no identity provider is configured",
        ));
    };
    let random_token = || generate_token().map_err(|_| random_unavailable());
    let pending = PendingSignIn {
        state: random_token()?,
        nonce: random_token()?,
        verifier: random_token()?,
        to: return_path::sanitize(request.query_param("to").unwrap_or_default()),
        until_ms: context.registry.store().now_ms() + SIGN_IN_TTL_MS,
    };
    let http = web_client().map_err(node_unavailable)?;
    let provider = OidcProviderMetadata::discover(&http, &settings).await;
    let provider = provider.map_err(|error| node_unavailable(error.message))?;
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(pending.verifier.as_bytes()));
    let url = provider.authorization_url(
        &settings,
        AuthorizationRequest {
            state: &pending.state,
            nonce: &pending.nonce,
            challenge: &challenge,
        },
    );
    let encrypted = context.platform.secrets.encrypt(&key(), &json!(pending))?;
    let encrypted = encrypted
        .get("$sealed")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let cookie = cookie(&context, &request, encrypted, SIGN_IN_TTL_MS / 1_000);
    Ok(ApiResponse::redirect(url.as_str()).header(SET_COOKIE, &cookie))
}

/// Handles the provider's callback.
pub(crate) async fn finish(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let response = match settings(&context).await {
        Ok(Some(settings)) => match sign_in(&context, &request, &settings).await {
            Ok((user, redirect_to)) => {
                let (cookie, _) = sign_in::open(
                    &context,
                    &request,
                    &user,
                    hermod_storage::ObjectPrecondition::Present,
                )
                .await?;
                // Sanitize again, because a member running an older release may have started the
                // sign-in.
                ApiResponse::redirect(&return_path::sanitize(&redirect_to))
                    .header(SET_COOKIE, &cookie)
            }
            Err(error) => reject(&context, &request, &error).await,
        },
        Ok(None) => login_page("no identity provider is configured"),
        Err(_) => {
            let error = SignInError::internal("cannot read the `oidc` setting. Try again");
            reject(&context, &request, &error).await
        }
    };
    Ok(response.header(SET_COOKIE, &cookie(&context, &request, "", 0)))
}

async fn reject(context: &ApiContext, request: &ApiRequest, error: &SignInError) -> ApiResponse {
    if error.reason != LoginFailure::InvalidState {
        tracing::warn!(address = %request.address, reason = error.message, "OIDC sign-in failed");
    }
    let failure = FailedLogin {
        method: "oidc",
        reason: error.reason,
        account: error.account.as_deref(),
        identity: error.identity.as_deref(),
    };
    login_audit::record(&context.login_audit, &context.registry, request, failure).await;
    login_page(&error.message)
}

fn login_page(message: &str) -> ApiResponse {
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    query.append_pair("refused", message);
    ApiResponse::redirect(&format!("/login?{}", query.finish()))
}

/// Returns the name of the user who signed in, and the page that they requested.
async fn sign_in(
    context: &ApiContext,
    request: &ApiRequest,
    settings: &OidcSettings,
) -> Result<(String, String), SignInError> {
    let state = request.query_param("state").unwrap_or_default();
    let pending =
        pending_sign_in(context, request).filter(|pending| constant_time_eq(&pending.state, state));
    let pending = pending.ok_or_else(|| {
        let message = "this sign-in has expired or was started in another browser. Try again";
        SignInError::new(LoginFailure::InvalidState, message)
    })?;
    let Some(code) = request
        .query_param("code")
        .filter(|_| request.query_param("error").is_none())
    else {
        let error = request
            .query_param("error")
            .unwrap_or("no authorization code");
        let description = request.query_param("error_description").unwrap_or_default();
        let message = format!("the provider returned: {error} {description}");
        return Err(SignInError::new(LoginFailure::ProviderError, message));
    };
    let http = web_client().map_err(SignInError::internal)?;
    let provider = OidcProviderMetadata::discover(&http, settings).await?;
    let claims = provider
        .exchange(
            &http,
            settings,
            AuthorizationGrant {
                code,
                verifier: &pending.verifier,
            },
        )
        .await?;
    let now_s = crate::clock::system_time_s();
    claims.check(&provider.issuer, &settings.client_id, &pending.nonce, now_s)?;
    let user = account::resolve(context, request, settings, &claims).await;
    let user = user.map_err(|error| SignInError {
        identity: Some(Box::new(claims.identity())),
        ..error
    })?;
    Ok((user, pending.to))
}

fn pending_sign_in(context: &ApiContext, request: &ApiRequest) -> Option<PendingSignIn> {
    let encrypted = find_cookie(&request.headers, COOKIE_NAME)?;
    let decrypted = context
        .platform
        .secrets
        .decrypt(&key(), &json!({"$sealed": encrypted}));
    let pending: PendingSignIn = serde_json::from_value(decrypted.ok()?).ok()?;
    (context.registry.store().now_ms() < pending.until_ms).then_some(pending)
}

/// Builds the cookie. It uses `SameSite=Lax` because it must be sent when the provider redirects
/// back.
fn cookie(context: &ApiContext, request: &ApiRequest, value: &str, max_age_s: u64) -> String {
    let secure = if sign_in::needs_secure_cookie(context, request) {
        "; Secure"
    } else {
        ""
    };
    format!(
        "{COOKIE_NAME}={value}; Path=/api/auth; Max-Age={max_age_s}; HttpOnly; SameSite=Lax{secure}"
    )
}
