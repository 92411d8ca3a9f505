//! Authenticates requests.

use hermod_storage::registry::{AccessRole, UserSession};
use hyper::{
    HeaderMap, StatusCode,
    header::{AUTHORIZATION, COOKIE, HeaderValue},
};

use super::{
    context::ApiContext,
    error::unauthenticated,
    permission::RouteAccess,
    request::{ApiCaller, ApiRequest, CallerCredential},
    route::ApiRoute,
    scope::TokenScopes,
};
use crate::{
    access::{
        API_TOKEN_PREFIX, constant_time_eq, derive_csrf_token, hash_token, is_token, is_username,
    },
    http::problem::HttpProblem,
};

/// The session cookie. Its value is `USERNAME:TOKEN`.
pub(crate) const COOKIE_NAME: &str = "hermod_session";

/// The header that carries the worker registration token.
const REGISTRATION_HEADER: &str = "x-worker-registration-token";

/// Session idle timeout, in milliseconds.
const IDLE_TIMEOUT_MS: u64 = 12 * 60 * 60 * 1000;

/// Maximum session lifetime, in milliseconds.
pub(crate) const SESSION_LIFETIME_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// Minimum interval between updates of a session's last use, in milliseconds. Avoids a write on
/// every request.
const TOUCH_INTERVAL_MS: u64 = 5 * 60 * 1000;

impl ApiContext {
    /// Authenticates a request. Returns `None` if it has no credentials.
    ///
    /// # Errors
    /// Fails if the credentials are invalid. Also fails closed if the store cannot be read.
    pub(crate) async fn authenticate(
        &self,
        route: &ApiRoute,
        headers: &HeaderMap,
    ) -> Result<Option<ApiCaller>, HttpProblem> {
        if route.access == RouteAccess::Registration
            && let Some(presented) = headers.get(REGISTRATION_HEADER)
        {
            return self.authenticate_registration_token(presented.to_str().unwrap_or_default());
        }
        if let Some(presented) = headers.get(AUTHORIZATION) {
            return self.authenticate_token(bearer(presented)).await.map(Some);
        }
        match cookie(headers) {
            Some((user, token)) => self.authenticate_session(user, token).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns whether the client of a long-lived stream still has `role`. Assumes so while the
    /// store cannot be read.
    pub(crate) async fn is_still_authorized(&self, request: &ApiRequest, role: AccessRole) -> bool {
        let result = match (request.headers.get(AUTHORIZATION), cookie(&request.headers)) {
            (Some(presented), _) => self.authenticate_token(bearer(presented)).await,
            (None, Some((user, token))) => self.authenticate_session(user, token).await,
            (None, None) => Err(unauthenticated()),
        };
        match result {
            Ok(caller) => caller.role >= role,
            Err(problem) => problem.status() != StatusCode::UNAUTHORIZED,
        }
    }

    fn authenticate_registration_token(
        &self,
        presented: &str,
    ) -> Result<Option<ApiCaller>, HttpProblem> {
        // Without a token, nothing matches, not even an empty string.
        let matches = self
            .registration_token
            .clone()
            .or_else(|| self.platform.secrets.generated_worker_token())
            .is_some_and(|token| constant_time_eq(&token, presented));
        if !matches {
            return Err(unauthenticated());
        }
        Ok(Some(ApiCaller {
            user: "worker".to_owned(),
            role: AccessRole::Viewer,
            scopes: TokenScopes::default(),
            credential: CallerCredential::Registration,
        }))
    }

    async fn authenticate_token(&self, presented: &str) -> Result<ApiCaller, HttpProblem> {
        let Some(secret) = presented
            .strip_prefix(API_TOKEN_PREFIX)
            .filter(|text| is_token(text))
        else {
            return Err(unauthenticated());
        };
        let hash = hash_token(secret);
        let Some((_, scoped)) = self.registry.scoped_token(token_id(&hash)).await? else {
            return Err(unauthenticated());
        };
        let token = scoped.token;
        let now_ms = self.registry.store().now_ms();
        let is_expired = token.expires_ms.is_some_and(|expiry| expiry <= now_ms);
        if !constant_time_eq(&token.hash, &hash) || is_expired {
            return Err(unauthenticated());
        }
        // The role is read on every request, so a demotion takes effect immediately, even for
        // tokens.
        let role = self.role_of(&token.user).await?;
        Ok(ApiCaller {
            user: token.user,
            role: role.min(token.role),
            scopes: TokenScopes::from(scoped.scopes),
            credential: CallerCredential::Token,
        })
    }

    async fn authenticate_session(
        &self,
        user: &str,
        token: &str,
    ) -> Result<ApiCaller, HttpProblem> {
        let hash = hash_token(token);
        let Some((version, session)) = self.registry.session(user, &hash).await? else {
            return Err(unauthenticated());
        };
        let now_ms = self.registry.store().now_ms();
        if is_expired(&session, now_ms) {
            return Err(unauthenticated());
        }
        let role = self.role_of(user).await?;
        if session.seen_ms + TOUCH_INTERVAL_MS <= now_ms {
            let touched = UserSession {
                seen_ms: now_ms,
                ..session
            };
            let result = self
                .registry
                .touch_session(user, &hash, version, &touched)
                .await;
            // Another request updated it first, or the store is not writable. The next request will
            // retry.
            if let Err(error) = result {
                tracing::debug!(%error, "cannot record the last use of a session");
            }
        }
        Ok(ApiCaller {
            user: user.to_owned(),
            role,
            scopes: TokenScopes::default(),
            credential: CallerCredential::Session {
                hash,
                csrf: derive_csrf_token(token),
            },
        })
    }

    async fn role_of(&self, user: &str) -> Result<AccessRole, HttpProblem> {
        match self.registry.user(user).await? {
            Some((_, user)) if !user.disabled => Ok(user.role),
            _ => Err(unauthenticated()),
        }
    }
}

/// Returns whether a session has expired.
pub(crate) fn is_expired(session: &UserSession, now_ms: u64) -> bool {
    session.seen_ms + IDLE_TIMEOUT_MS <= now_ms
        || session.created_ms + SESSION_LIFETIME_MS <= now_ms
}

/// Derives a token's ID from the first half of its hash, which is enough to look it up.
pub(crate) fn token_id(hash: &str) -> &str {
    &hash[..32]
}

/// Returns the bearer token from an `Authorization` header, or an empty string for other schemes.
fn bearer(header: &HeaderValue) -> &str {
    let token = header.to_str().ok().and_then(|text| {
        let (scheme, token) = text.split_once(' ')?;
        scheme
            .eq_ignore_ascii_case("bearer")
            .then_some(token.trim())
    });
    token.unwrap_or_default()
}

fn cookie(headers: &HeaderMap) -> Option<(&str, &str)> {
    let (user, token) = find_cookie(headers, COOKIE_NAME)?.split_once(':')?;
    (is_username(user) && is_token(token)).then_some((user, token))
}

/// Returns the value of the first cookie with this name.
pub(crate) fn find_cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let cookies = headers.get_all(COOKIE).into_iter();
    cookies
        .filter_map(|value| value.to_str().ok())
        .flat_map(|text| text.split(';'))
        .filter_map(|pair| pair.trim().split_once('='))
        .find_map(|(key, value)| (key == name).then_some(value))
}
