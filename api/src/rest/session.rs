//! Handlers for initial setup, login, logout and the caller's own account.

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency,
    registry::{self, AccessRole, User, UserSession},
};
use hyper::{StatusCode, header::SET_COOKIE};

use super::{
    ApiContext,
    dto::{CurrentUserView, InitialSetupRequest, LoginRequest, PasswordChange, SetupState},
    error::{invalid_at, password_problem, precondition_failed, unauthenticated},
    identity::{COOKIE_NAME, SESSION_LIFETIME_MS},
    login_audit::{self, FailedLogin, LoginFailure},
    oidc,
    request::{ApiRequest, ApiResponse, CallerCredential},
    route::RouteAccess,
    routes,
    scope::TokenScopes,
    two_factor,
};
use crate::{
    ErrorCode,
    access::{
        administrator, constant_time_eq, derive_csrf_token, generate_token, hash_token, is_username,
    },
    http::problem::HttpProblem,
};

/// The name under which setup attempts are rate-limited. It is not a valid username.
const SETUP_NAME: &str = "SETUP";

pub(crate) async fn state(
    shared: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let required = !shared.registry.is_set_up().await?;
    let sign_in_with = oidc::provider_name(&shared).await;
    Ok(ApiResponse::json(&SetupState {
        needed: required,
        sign_in_with,
    }))
}

pub(crate) async fn setup(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: InitialSetupRequest = call.body()?;
    if shared.registry.is_set_up().await? {
        return Err(registry::RegistryError::SetUp.into());
    }
    count_attempt(&shared, &call, SETUP_NAME)?;
    let now_ms = shared.registry.store().now_ms();
    let stored = shared.registry.setup_token().await?;
    let matches = stored.is_some_and(|stored| {
        constant_time_eq(&stored.hash, &hash_token(&request.token)) && now_ms < stored.expires_ms
    });
    if !matches {
        return Err(registry::RegistryError::SetupToken.into());
    }
    if !is_username(&request.username) {
        return Err(invalid_at(
            "/username",
            "the username must contain a letter or digit",
        ));
    }
    let hashed = shared
        .passwords
        .hash(&request.username, &request.password)
        .await;
    let hashed = hashed.map_err(|error| password_problem(error, "/password"))?;
    let user = administrator(&request.username, &request.full_name, hashed, now_ms);
    let audit = call.audit("platform.setup");
    shared
        .registry
        .create_first_administrator(&user, &audit)
        .await?;
    shared.login_limiter.succeeded(call.address, SETUP_NAME);
    respond_with_session(
        &shared,
        &call,
        (&request.username, ObjectPrecondition::Present),
        StatusCode::CREATED,
    )
    .await
}

pub(crate) async fn login(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: LoginRequest = call.body()?;
    let name = request.username.to_ascii_lowercase();
    if let Err(locked) = count_attempt(&shared, &call, &name) {
        retry_locked_out(&shared, &call, &name, locked).await?;
    }
    let found = if is_username(&name) {
        shared.registry.user(&name).await?
    } else {
        None
    };
    let account = found
        .as_ref()
        .map_or(ObjectPrecondition::Present, |(version, _)| {
            ObjectPrecondition::Version(*version)
        });
    let found = found.map(|(_, user)| user);
    let enabled = found.as_ref().filter(|user| !user.disabled);
    let stored = enabled.map(|user| &user.password);
    let matches = shared.passwords.verify(&request.password, stored).await;
    if !matches.map_err(|error| password_problem(error, "/password"))? {
        let reason = match &found {
            None => LoginFailure::UnknownUser,
            Some(user) if user.disabled => LoginFailure::AccountDisabled,
            Some(_) => LoginFailure::WrongPassword,
        };
        let account = found.as_ref().map(|user| user.username.as_str());
        login_audit::record(&shared, &call, FailedLogin::password(reason, account)).await;
        let detail = "incorrect username or password";
        return Err(HttpProblem::new(
            ErrorCode::SignIn,
            StatusCode::UNAUTHORIZED,
            detail,
        ));
    }
    let code = request
        .code
        .as_deref()
        .filter(|code| !code.trim().is_empty());
    if let Err(problem) = two_factor::verify_login(&shared, &name, code).await {
        // Prompting for the code is the normal first step of a login, not a failure.
        if code.is_some() && problem.status() == StatusCode::UNAUTHORIZED {
            let failed = FailedLogin::password(LoginFailure::WrongSecondFactor, Some(&name));
            login_audit::record(&shared, &call, failed).await;
        }
        return Err(problem);
    }
    shared.login_limiter.succeeded(call.address, &name);
    respond_with_session(&shared, &call, (&name, account), StatusCode::OK).await
}

/// Lifts a lockout that predates the account's current password, so that a reset takes effect
/// immediately on every node. Otherwise audits the attempt and returns `locked`.
async fn retry_locked_out(
    shared: &ApiContext,
    call: &ApiRequest,
    name: &str,
    locked: HttpProblem,
) -> Result<(), HttpProblem> {
    let store = shared.registry.store();
    // Read locally, because attempts during a lockout are unlimited and must stay cheap.
    let object = store
        .get(
            &ObjectKey::new(ObjectKind::User, name),
            ReadConsistency::Local,
        )
        .await;
    let object = object.ok().flatten();
    let user = object.and_then(|object| serde_json::from_slice::<User>(&object.document).ok());
    if let Some(user) = &user
        && let Some(age_ms) = store.now_ms().checked_sub(user.password_changed_ms)
    {
        let age = Duration::from_millis(age_ms);
        shared.login_limiter.password_replaced(name, age);
        if count_attempt(shared, call, name).is_ok() {
            return Ok(());
        }
    }
    let failed = FailedLogin::password(LoginFailure::LockedOut, user.map(|_| name));
    login_audit::record(shared, call, failed).await;
    Err(locked)
}

/// I9: counts a login attempt in a bounded table, and fails if the limit has been reached.
pub(super) fn count_attempt(
    shared: &ApiContext,
    call: &ApiRequest,
    name: &str,
) -> Result<(), HttpProblem> {
    shared
        .login_limiter
        .begin(call.address, name)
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
    shared: &ApiContext,
    call: &ApiRequest,
    (user, account): (&str, ObjectPrecondition),
) -> Result<(String, String), HttpProblem> {
    let token = generate_token().map_err(|_| {
        let detail = "the system random number generator is unavailable";
        HttpProblem::new(
            ErrorCode::NodeUnavailable,
            StatusCode::SERVICE_UNAVAILABLE,
            detail,
        )
        .retry_after(Some(Duration::from_secs(1)))
    })?;
    let now_ms = shared.registry.store().now_ms();
    let session = UserSession {
        created_ms: now_ms,
        seen_ms: now_ms,
        address: call.address.to_string(),
    };
    let mut audit = call.audit("user.login");
    audit.user = user.into();
    let (registry, hash) = (&shared.registry, hash_token(&token));
    match registry
        .open_session_if((user, account), &hash, &session, &audit)
        .await
    {
        // I10: the password was changed while it was being verified.
        Err(registry::RegistryError::Conflict { .. }) => return Err(unauthenticated()),
        opened => opened?,
    };
    let cookie = cookie(
        &format!("{user}:{token}"),
        SESSION_LIFETIME_MS / 1000,
        needs_secure_cookie(shared, call),
    );
    Ok((cookie, token))
}

/// Creates a session and responds with its cookie.
async fn respond_with_session(
    shared: &ApiContext,
    call: &ApiRequest,
    (user, account): (&str, ObjectPrecondition),
    status: StatusCode,
) -> Result<ApiResponse, HttpProblem> {
    let (cookie, token) = open(shared, call, (user, account)).await?;
    let Some((_, found)) = shared.registry.user(user).await? else {
        return Err(unauthenticated());
    };
    let me = describe_caller(
        &found.username,
        &found.full_name,
        found.role,
        &TokenScopes::default(),
        Some(derive_csrf_token(&token)),
    );
    let reply = match status {
        StatusCode::CREATED => ApiResponse::created(&me),
        _ => ApiResponse::json(&me),
    };
    Ok(reply.header(SET_COOKIE, &cookie))
}

pub(super) fn needs_secure_cookie(shared: &ApiContext, call: &ApiRequest) -> bool {
    call.https || shared.options.hsts
}

/// Builds the session cookie. `SameSite=Strict` omits it from all cross-site requests. Links from
/// other sites still work, because the UI pages are public and their API calls are same-site.
fn cookie(value: &str, seconds: u64, secure: bool) -> String {
    let secure = if secure { "; Secure" } else { "" };
    format!(
        "{COOKIE_NAME}={value}; Path=/api; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}"
    )
}

pub(crate) async fn logout(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = call.caller()?;
    if let CallerCredential::Session { hash, .. } = &caller.credential {
        let audit = call.audit("user.logout");
        shared
            .registry
            .close_session(&caller.user, hash, &audit)
            .await?;
    }
    let expired_cookie = cookie("", 0, needs_secure_cookie(&shared, &call));
    Ok(ApiResponse::no_content().header(SET_COOKIE, &expired_cookie))
}

pub(crate) async fn logout_everywhere(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let audit = call.audit("user.logout_everywhere");
    shared
        .registry
        .close_sessions(&call.caller()?.user, &audit)
        .await?;
    let expired_cookie = cookie("", 0, needs_secure_cookie(&shared, &call));
    Ok(ApiResponse::no_content().header(SET_COOKIE, &expired_cookie))
}

pub(crate) async fn me(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = call.caller()?;
    let Some((_, user)) = shared.registry.user(&caller.user).await? else {
        return Err(unauthenticated());
    };
    let csrf = match &caller.credential {
        CallerCredential::Session { csrf, .. } => Some(csrf.clone()),
        CallerCredential::Token | CallerCredential::Registration => None,
    };
    Ok(ApiResponse::json(&describe_caller(
        &user.username,
        &user.full_name,
        caller.role,
        &caller.scopes,
        csrf,
    )))
}

fn describe_caller(
    username: &str,
    full_name: &str,
    role: AccessRole,
    scopes: &TokenScopes,
    csrf: Option<String>,
) -> CurrentUserView {
    let allowed = |access| match access {
        RouteAccess::Public | RouteAccess::Own => true,
        RouteAccess::Role(required) => role >= required,
        RouteAccess::Registration => role >= AccessRole::Administrator,
    };
    let routes = routes::routes();
    let permitted = routes.iter().filter(|route| {
        allowed(route.access) && (route.access == RouteAccess::Public || scopes.covers(route))
    });
    CurrentUserView {
        username: username.to_owned(),
        full_name: full_name.to_owned(),
        role: role.into(),
        csrf_token: csrf,
        capabilities: permitted.map(|route| route.id.to_owned()).collect(),
    }
}

pub(crate) async fn change_password(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: PasswordChange = call.body()?;
    let caller = call.caller()?;
    // A stolen token must not be able to take over the account.
    let CallerCredential::Session { hash, .. } = &caller.credential else {
        return Err(super::error::forbidden(
            "the password can be changed only in a browser session, not with a token",
        ));
    };
    count_attempt(&shared, &call, &caller.user)?;
    let Some((version, mut user)) = shared.registry.user(&caller.user).await? else {
        return Err(unauthenticated());
    };
    let matches = shared
        .passwords
        .verify(&request.current, Some(&user.password))
        .await;
    if !matches.map_err(|error| password_problem(error, "/current"))? {
        return Err(invalid_at("/current", "the current password is incorrect"));
    }
    shared.login_limiter.succeeded(call.address, &caller.user);
    let hashed = shared.passwords.hash(&user.username, &request.new).await;
    user.password = hashed.map_err(|error| password_problem(error, "/new"))?;
    user.password_changed_ms = shared.registry.store().now_ms();
    let audit = call.audit("user.password");
    let saved = shared
        .registry
        .save_user(&user, version, Some(hash), &audit)
        .await;
    saved.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}
