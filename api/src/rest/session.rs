//! Handlers for initial setup, login, logout and the caller's own account.

use std::{sync::Arc, time::Duration};

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency,
    registry::{self, AccessRole, User},
};
use hyper::{StatusCode, header::SET_COOKIE};

use super::{
    context::ApiContext,
    dto::{CurrentUserView, InitialSetupRequest, LoginRequest, PasswordChange, SetupState},
    error::{invalid_at, password_problem, precondition_failed, unauthenticated},
    login_audit::{self, FailedLogin, LoginFailure},
    oidc,
    permission::RouteAccess,
    request::{ApiRequest, ApiResponse, CallerCredential},
    scope::TokenScopes,
    sign_in::{cookie, count_attempt, needs_secure_cookie, open},
    two_factor,
};
use crate::{
    ErrorCode,
    access::{administrator, constant_time_eq, derive_csrf_token, hash_token, is_username},
    http::problem::HttpProblem,
};

/// The name under which setup attempts are rate-limited. It is not a valid username.
const SETUP_NAME: &str = "SETUP";

pub(crate) async fn state(
    context: Arc<ApiContext>,
    _: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let required = !context.registry.is_set_up().await?;
    let sign_in_with = oidc::provider_name(&context).await;
    Ok(ApiResponse::json(&SetupState {
        needed: required,
        sign_in_with,
    }))
}

pub(crate) async fn setup(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: InitialSetupRequest = call.body()?;
    if context.registry.is_set_up().await? {
        return Err(registry::RegistryError::SetUp.into());
    }
    count_attempt(&context, &call, SETUP_NAME)?;
    let now_ms = context.registry.store().now_ms();
    let stored = context.registry.setup_token().await?;
    let matches = stored.is_some_and(|stored| {
        constant_time_eq(&stored.hash, &hash_token(&body.token)) && now_ms < stored.expires_ms
    });
    if !matches {
        return Err(registry::RegistryError::SetupToken.into());
    }
    if !is_username(&body.username) {
        return Err(invalid_at(
            "/username",
            "the username must contain a letter or digit",
        ));
    }
    let password_hash = context.passwords.hash(&body.username, &body.password).await;
    let password_hash = password_hash.map_err(|error| password_problem(error, "/password"))?;
    let user = administrator(&body.username, &body.full_name, password_hash, now_ms);
    let audit = call.audit(AuditKind::PlatformSetup);
    context
        .registry
        .create_first_administrator(&user, &audit)
        .await?;
    context.login_limiter.succeeded(call.address, SETUP_NAME);
    respond_with_session(
        &context,
        &call,
        &body.username,
        ObjectPrecondition::Present,
        StatusCode::CREATED,
    )
    .await
}

pub(crate) async fn login(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: LoginRequest = call.body()?;
    let name = body.username.to_ascii_lowercase();
    if let Err(lockout_error) = count_attempt(&context, &call, &name) {
        retry_locked_out(&context, &call, &name, lockout_error).await?;
    }
    let existing = if is_username(&name) {
        context.registry.user(&name).await?
    } else {
        None
    };
    let account = existing
        .as_ref()
        .map_or(ObjectPrecondition::Present, |(version, _)| {
            ObjectPrecondition::Version(*version)
        });
    let existing = existing.map(|(_, user)| user);
    let enabled_user = existing.as_ref().filter(|user| !user.disabled);
    let stored_hash = enabled_user.map(|user| &user.password);
    let matches = context.passwords.verify(&body.password, stored_hash).await;
    if !matches.map_err(|error| password_problem(error, "/password"))? {
        let reason = match &existing {
            None => LoginFailure::UnknownUser,
            Some(user) if user.disabled => LoginFailure::AccountDisabled,
            Some(_) => LoginFailure::WrongPassword,
        };
        let account = existing.as_ref().map(|user| user.username.as_str());
        login_audit::record(
            &context.login_audit,
            &context.registry,
            &call,
            FailedLogin::password(reason, account),
        )
        .await;
        let detail = "incorrect username or password";
        return Err(HttpProblem::new(
            ErrorCode::SignIn,
            StatusCode::UNAUTHORIZED,
            detail,
        ));
    }
    let code = body.code.as_deref().filter(|code| !code.trim().is_empty());
    if let Err(problem) = two_factor::verify_login(&context, &name, code).await {
        // Prompting for the code is the normal first step of a login, not a failure.
        if code.is_some() && problem.status() == StatusCode::UNAUTHORIZED {
            let failure = FailedLogin::password(LoginFailure::WrongSecondFactor, Some(&name));
            login_audit::record(&context.login_audit, &context.registry, &call, failure).await;
        }
        return Err(problem);
    }
    context.login_limiter.succeeded(call.address, &name);
    respond_with_session(&context, &call, &name, account, StatusCode::OK).await
}

/// Lifts a lockout that predates the account's current password, so that a reset takes effect
/// immediately on every node. Otherwise audits the attempt and returns the lockout error.
async fn retry_locked_out(
    context: &ApiContext,
    request: &ApiRequest,
    name: &str,
    lockout_error: HttpProblem,
) -> Result<(), HttpProblem> {
    let store = context.registry.store();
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
        context.login_limiter.password_replaced(name, age);
        if count_attempt(context, request, name).is_ok() {
            return Ok(());
        }
    }
    let failure = FailedLogin::password(LoginFailure::LockedOut, user.map(|_| name));
    login_audit::record(&context.login_audit, &context.registry, request, failure).await;
    Err(lockout_error)
}

/// Creates a session and responds with its cookie.
async fn respond_with_session(
    context: &ApiContext,
    request: &ApiRequest,
    user: &str,
    precondition: ObjectPrecondition,
    status: StatusCode,
) -> Result<ApiResponse, HttpProblem> {
    let (cookie, token) = open(context, request, user, precondition).await?;
    let Some((_, record)) = context.registry.user(user).await? else {
        return Err(unauthenticated());
    };
    let me = describe_caller(
        context,
        &record.username,
        &record.full_name,
        record.role,
        &TokenScopes::default(),
        Some(derive_csrf_token(&token)),
    );
    let response = match status {
        StatusCode::CREATED => ApiResponse::created(&me),
        _ => ApiResponse::json(&me),
    };
    Ok(response.header(SET_COOKIE, &cookie))
}

pub(crate) async fn logout(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = request.caller()?;
    if let CallerCredential::Session { hash, .. } = &caller.credential {
        let audit = request.audit(AuditKind::UserLogout);
        context
            .registry
            .close_session(&caller.user, hash, &audit)
            .await?;
    }
    let expired_cookie = cookie("", 0, needs_secure_cookie(&context, &request));
    Ok(ApiResponse::no_content().header(SET_COOKIE, &expired_cookie))
}

pub(crate) async fn logout_everywhere(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let audit = request.audit(AuditKind::UserLogoutEverywhere);
    context
        .registry
        .close_sessions(&request.caller()?.user, &audit)
        .await?;
    let expired_cookie = cookie("", 0, needs_secure_cookie(&context, &request));
    Ok(ApiResponse::no_content().header(SET_COOKIE, &expired_cookie))
}

pub(crate) async fn me(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = request.caller()?;
    let Some((_, user)) = context.registry.user(&caller.user).await? else {
        return Err(unauthenticated());
    };
    let csrf = match &caller.credential {
        CallerCredential::Session { csrf, .. } => Some(csrf.clone()),
        CallerCredential::Token | CallerCredential::Registration => None,
    };
    Ok(ApiResponse::json(&describe_caller(
        &context,
        &user.username,
        &user.full_name,
        caller.role,
        &caller.scopes,
        csrf,
    )))
}

fn describe_caller(
    context: &ApiContext,
    username: &str,
    full_name: &str,
    role: AccessRole,
    scopes: &TokenScopes,
    csrf: Option<String>,
) -> CurrentUserView {
    let role_allows = |access| match access {
        RouteAccess::Public | RouteAccess::Own => true,
        RouteAccess::Role(required) => role >= required,
        RouteAccess::Registration => role >= AccessRole::Administrator,
    };
    let permitted = context.permissions.iter().filter(|route| {
        role_allows(route.access)
            && (route.access == RouteAccess::Public || scopes.covers(route.area))
    });
    CurrentUserView {
        username: username.to_owned(),
        full_name: full_name.to_owned(),
        role: super::role::name(role),
        csrf_token: csrf,
        capabilities: permitted.map(|route| route.id.to_owned()).collect(),
    }
}

pub(crate) async fn change_password(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: PasswordChange = call.body()?;
    let caller = call.caller()?;
    // A stolen token must not be able to take over the account.
    let CallerCredential::Session { hash, .. } = &caller.credential else {
        return Err(super::error::forbidden(
            "the password can be changed only in a browser session, not with a token",
        ));
    };
    count_attempt(&context, &call, &caller.user)?;
    let Some((version, mut user)) = context.registry.user(&caller.user).await? else {
        return Err(unauthenticated());
    };
    let matches = context
        .passwords
        .verify(&body.current, Some(&user.password))
        .await;
    if !matches.map_err(|error| password_problem(error, "/current"))? {
        return Err(invalid_at("/current", "the current password is incorrect"));
    }
    context.login_limiter.succeeded(call.address, &caller.user);
    let password_hash = context.passwords.hash(&user.username, &body.new).await;
    user.password = password_hash.map_err(|error| password_problem(error, "/new"))?;
    user.password_changed_ms = context.registry.store().now_ms();
    let audit = call.audit(AuditKind::UserPassword);
    let saved = context
        .registry
        .save_user(&user, version, Some(hash), &audit)
        .await;
    saved.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}
