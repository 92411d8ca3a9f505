//! What all ways of signing in share: the limit on attempts, and the session cookie.

use std::time::Duration;

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectPrecondition,
    registry::{self, UserSession},
};
use hyper::StatusCode;

use super::{
    context::ApiContext,
    error::{random_unavailable, unauthenticated},
    identity::{COOKIE_NAME, SESSION_LIFETIME_MS},
    request::ApiRequest,
};
use crate::{
    ErrorCode,
    access::{generate_token, hash_token},
    http::problem::HttpProblem,
};

/// I9: counts a login attempt in a bounded table, and fails if the limit has been reached.
pub(super) fn count_attempt(
    context: &ApiContext,
    request: &ApiRequest,
    name: &str,
) -> Result<(), HttpProblem> {
    context
        .login_limiter
        .begin(request.address, name)
        .map_err(|wait| {
            let status = StatusCode::TOO_MANY_REQUESTS;
            HttpProblem::new(
                ErrorCode::TooManyAttempts,
                status,
                "too many failed attempts",
            )
            .retry_after(Some(wait))
        })
}

/// Creates a session if the account is still at the expected version. Returns its cookie and token.
pub(super) async fn open(
    context: &ApiContext,
    request: &ApiRequest,
    user: &str,
    precondition: ObjectPrecondition,
) -> Result<(String, String), HttpProblem> {
    let token = generate_token()
        .map_err(|_| random_unavailable().retry_after(Some(Duration::from_secs(1))))?;
    let now_ms = context.registry.store().now_ms();
    let session = UserSession {
        created_ms: now_ms,
        seen_ms: now_ms,
        address: request.address.to_string(),
    };
    let mut audit = request.audit(AuditKind::UserLogin);
    audit.user = user.into();
    let (registry, hash) = (&context.registry, hash_token(&token));
    match registry
        .open_session_if((user, precondition), &hash, &session, &audit)
        .await
    {
        // I10: the password was changed while it was being verified.
        Err(registry::RegistryError::Conflict { .. }) => return Err(unauthenticated()),
        result => result?,
    };
    let cookie = cookie(
        &format!("{user}:{token}"),
        SESSION_LIFETIME_MS / 1000,
        needs_secure_cookie(context, request),
    );
    Ok((cookie, token))
}

pub(super) fn needs_secure_cookie(context: &ApiContext, request: &ApiRequest) -> bool {
    request.https || context.options.hsts
}

/// Builds the session cookie. `SameSite=Strict` omits it from all cross-site requests. Links from
/// other sites still work, because the UI pages are public and their API calls are same-site.
pub(super) fn cookie(value: &str, max_age_s: u64, secure: bool) -> String {
    let secure = if secure { "; Secure" } else { "" };
    format!(
        "{COOKIE_NAME}={value}; Path=/api; Max-Age={max_age_s}; HttpOnly; SameSite=Strict{secure}"
    )
}
