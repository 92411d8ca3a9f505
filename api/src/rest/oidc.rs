//! Signing in with OpenID Connect: the authorization code flow with PKCE, a state and a nonce.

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
    Key, Kind,
    registry::{self, Identity},
};
use hyper::{
    StatusCode,
    header::{COOKIE, SET_COOKIE},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::{
    Shared,
    call::{Call, Reply},
    login_audit::{self, FailedLogin, LoginFailure},
    session,
};
use crate::{
    Code,
    access::{random, same},
    problem::Problem,
};
use provider::Provider;
use settings::OidcSettings;
pub(crate) use settings::check;

/// Name of the setting.
pub(crate) const SETTING: &str = "oidc";

/// The cookie of somebody who is on the way, and how long that may take.
const COOKIE_NAME: &str = "hermod_oidc";
const WAY_MS: u64 = 10 * 60 * 1_000;

/// Longest error message that is shown or logged, in characters.
const MESSAGE_MAX: usize = 300;

/// What a browser keeps while it is away, sealed.
#[derive(Serialize, Deserialize)]
struct OnTheWay {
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
    /// The existing account that the attempt concerned.
    account: Option<String>,
    /// Known once the ID token is verified.
    identity: Option<Box<Identity>>,
}

impl SignInError {
    fn new(reason: LoginFailure, message: impl Display) -> Self {
        Self {
            reason,
            message: message.to_string().chars().take(MESSAGE_MAX).collect(),
            account: None,
            identity: None,
        }
    }

    fn internal(error: impl Display) -> Self {
        Self::new(LoginFailure::InternalError, error)
    }

    fn of_account(mut self, name: &str) -> Self {
        self.account = Some(name.to_owned());
        self
    }
}

impl From<registry::Error> for SignInError {
    fn from(error: registry::Error) -> Self {
        Self::internal(error)
    }
}

fn key() -> Key {
    Key::new(Kind::Setting, SETTING)
}

async fn settings(shared: &Shared) -> Result<Option<OidcSettings>, Problem> {
    let Some(setting) = shared.registry.find(Kind::Setting, SETTING).await? else {
        return Ok(None);
    };
    let value = setting.document.get("value").cloned().unwrap_or_default();
    let opened = shared.platform.unseal(&key(), &value)?;
    Ok(serde_json::from_value(opened).ok())
}

/// Returns what the button says that leads to the provider; none where there is no provider.
pub(crate) async fn name(shared: &Shared) -> Option<String> {
    let settings = settings(shared).await.ok()??;
    let host = settings.issuer_url.host_str().map(str::to_owned);
    settings.name.or(host)
}

/// Sends a browser to the provider.
pub(crate) async fn begin(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let Some(settings) = settings(&shared).await? else {
        return Err(super::failure::missing(
            "no provider of identities is set up",
        ));
    };
    let secret = || random().map_err(|_| unavailable("the system has no random numbers"));
    let way = OnTheWay {
        state: secret()?,
        nonce: secret()?,
        verifier: secret()?,
        to: return_path::sanitize(call.text("to").unwrap_or_default()),
        until_ms: shared.registry.store().now_ms() + WAY_MS,
    };
    let http = web_client().map_err(|error| unavailable(&error))?;
    let provider = Provider::discover(&http, &settings).await;
    let provider = provider.map_err(|error| unavailable(&error.message))?;
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(way.verifier.as_bytes()));
    let url = provider.authorization_url(&settings, (&way.state, &way.nonce, &challenge));
    let sealed = shared.platform.seal(&key(), &json!(way))?;
    let sealed = sealed
        .get("$sealed")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let cookie = cookie(&shared, &call, sealed, WAY_MS / 1_000);
    Ok(Reply::moved(url.as_str()).header(SET_COOKIE, &cookie))
}

/// Handles the provider's callback.
pub(crate) async fn finish(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let reply = match settings(&shared).await {
        Ok(Some(settings)) => match sign_in(&shared, &call, &settings).await {
            Ok((user, to)) => {
                let (cookie, _) =
                    session::open(&shared, &call, (&user, hermod_storage::Expect::Present)).await?;
                // Checked again: a member that runs an earlier release may have started the sign-in.
                Reply::moved(&return_path::sanitize(&to)).header(SET_COOKIE, &cookie)
            }
            Err(error) => reject(&shared, &call, &error).await,
        },
        Ok(None) => login_page("no identity provider is configured"),
        Err(_) => {
            let error = SignInError::internal("cannot read the `oidc` setting; try again");
            reject(&shared, &call, &error).await
        }
    };
    Ok(reply.header(SET_COOKIE, &cookie(&shared, &call, "", 0)))
}

async fn reject(shared: &Shared, call: &Call, error: &SignInError) -> Reply {
    if error.reason != LoginFailure::InvalidState {
        tracing::warn!(address = %call.address, reason = error.message, "a sign-in through the provider has failed");
    }
    let failed = FailedLogin {
        method: "oidc",
        reason: error.reason,
        account: error.account.as_deref(),
        identity: error.identity.as_deref(),
    };
    login_audit::record(shared, call, failed).await;
    login_page(&error.message)
}

fn login_page(message: &str) -> Reply {
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    query.append_pair("refused", message);
    Reply::moved(&format!("/login?{}", query.finish()))
}

/// Returns the name of the user who signed in, and the page that they asked for.
async fn sign_in(
    shared: &Shared,
    call: &Call,
    settings: &OidcSettings,
) -> Result<(String, String), SignInError> {
    let state = call.text("state").unwrap_or_default();
    let way = on_the_way(shared, call).filter(|way| same(&way.state, state));
    let way = way.ok_or_else(|| {
        let message = "this sign-in has expired or was started in another browser; try again";
        SignInError::new(LoginFailure::InvalidState, message)
    })?;
    let Some(code) = call.text("code").filter(|_| call.text("error").is_none()) else {
        let error = call.text("error").unwrap_or("no authorization code");
        let description = call.text("error_description").unwrap_or_default();
        let message = format!("the provider returned: {error} {description}");
        return Err(SignInError::new(LoginFailure::ProviderError, message));
    };
    let http = web_client().map_err(SignInError::internal)?;
    let provider = Provider::discover(&http, settings).await?;
    let claims = provider
        .exchange(&http, settings, (code, &way.verifier))
        .await?;
    let now_s = shared.registry.store().now_ms() / 1_000;
    claims.check(&provider.issuer, &settings.client_id, &way.nonce, now_s)?;
    let user = account::resolve(shared, call, settings, &claims).await;
    let user = user.map_err(|error| SignInError {
        identity: Some(Box::new(claims.identity())),
        ..error
    })?;
    Ok((user, way.to))
}

fn on_the_way(shared: &Shared, call: &Call) -> Option<OnTheWay> {
    let cookies = call.headers.get_all(COOKIE).into_iter();
    let mut pairs = cookies
        .filter_map(|value| value.to_str().ok())
        .flat_map(|text| text.split(';'))
        .filter_map(|pair| pair.trim().split_once('='));
    let (_, sealed) = pairs.find(|(name, _)| *name == COOKIE_NAME)?;
    let opened = shared.platform.unseal(&key(), &json!({"$sealed": sealed}));
    let way: OnTheWay = serde_json::from_value(opened.ok()?).ok()?;
    (shared.registry.store().now_ms() < way.until_ms).then_some(way)
}

/// It has to come along when the provider sends the browser back, so it is not strict.
fn cookie(shared: &Shared, call: &Call, value: &str, seconds: u64) -> String {
    let secure = if session::secure(shared, call) {
        "; Secure"
    } else {
        ""
    };
    format!(
        "{COOKIE_NAME}={value}; Path=/api/auth; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}"
    )
}

fn unavailable(detail: &str) -> Problem {
    let status = StatusCode::SERVICE_UNAVAILABLE;
    Problem::new(Code::NodeUnavailable, status, detail)
}
