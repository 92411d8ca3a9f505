//! Handlers for user management.

use std::sync::Arc;

use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKind, Revision,
    registry::{self, User},
};

use super::{
    context::ApiContext,
    dto::{NewUser, PasswordReset, UserChange, UserView},
    error::{invalid_at, not_found, password_problem, precondition_failed},
    etag::etag,
    page::paginate,
    request::{ApiRequest, ApiResponse},
};
use crate::{access::is_username, clock::rfc3339_ms, http::problem::HttpProblem};

fn view(user: User, version: Revision, created_ms: u64, changed_ms: u64) -> UserView {
    UserView {
        username: user.username,
        full_name: user.full_name,
        email: user.email,
        role: super::role::name(user.role),
        disabled: user.disabled,
        etag: etag(version),
        created_at: rfc3339_ms(created_ms as i64),
        changed_at: rfc3339_ms(changed_ms as i64),
    }
}

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut users = context.registry.users().await?;
    if let Some(search) = request.query_param("search").map(str::to_lowercase) {
        users.retain(|(_, user)| {
            user.username.contains(&search) || user.full_name.to_lowercase().contains(&search)
        });
    }
    let page = paginate(&request, users);
    Ok(ApiResponse::json(&page.map(|(object, user)| {
        view(user, object.version, object.created_ms, object.changed_ms)
    })))
}

async fn load_view(context: &ApiContext, id: &str) -> Result<(UserView, Revision), HttpProblem> {
    let entity = context.registry.get(ObjectKind::User, id).await?;
    let Some((version, user)) = context.registry.user(id).await? else {
        return Err(not_found("there is no such user"));
    };
    Ok((
        view(user, version, entity.created_ms, entity.changed_ms),
        version,
    ))
}

pub(crate) async fn read(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (user, version) = load_view(&context, request.id()).await?;
    Ok(ApiResponse::json(&user).etag(version))
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: NewUser = call.body()?;
    if !is_username(&body.username) {
        return Err(invalid_at(
            "/username",
            "the username must contain a letter or digit",
        ));
    }
    let password_hash = context.passwords.hash(&body.username, &body.password).await;
    let user = User {
        username: body.username,
        full_name: body.full_name,
        email: body.email,
        role: super::role::stored(body.role),
        disabled: false,
        password: password_hash.map_err(|error| password_problem(error, "/password"))?,
        password_changed_ms: context.registry.store().now_ms(),
    };
    let audit = call
        .audit(AuditKind::UserCreate)
        .with("role", user.role.as_str());
    context.registry.add_user(&user, &audit).await?;
    let (user, version) = load_view(&context, &user.username).await?;
    Ok(ApiResponse::created(&user).etag(version))
}

/// Returns a user and the version that the caller's change is based on.
async fn load_for_update(
    context: &ApiContext,
    request: &ApiRequest,
) -> Result<(Revision, User), HttpProblem> {
    let Some((version, user)) = context.registry.user(request.id()).await? else {
        return Err(not_found("there is no such user"));
    };
    Ok((request.if_match.unwrap_or(version), user))
}

pub(crate) async fn update(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: UserChange = call.body()?;
    let (version, before) = load_for_update(&context, &call).await?;
    let user = User {
        full_name: body.full_name,
        email: body.email,
        role: super::role::stored(body.role),
        disabled: body.disabled,
        ..before.clone()
    };
    let audit = call
        .audit(AuditKind::UserUpdate)
        .with("role_before", before.role.as_str())
        .with("role", user.role.as_str())
        .with("disabled", user.disabled);
    // Disabling an account ends its sessions immediately.
    let kept_session = user.disabled.then_some("");
    let saved = context
        .registry
        .save_user(&user, version, kept_session, &audit)
        .await;
    saved.map_err(precondition_failed)?;
    let (user, version) = load_view(&context, call.id()).await?;
    Ok(ApiResponse::json(&user).etag(version))
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (version, _) = load_for_update(&context, &request).await?;
    let audit = request.audit(AuditKind::UserDelete);
    let deleted = context
        .registry
        .delete_user(request.id(), version, &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn reset_password(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: PasswordReset = call.body()?;
    let (version, mut user) = load_for_update(&context, &call).await?;
    let password_hash = context.passwords.hash(&user.username, &body.new).await;
    user.password = password_hash.map_err(|error| password_problem(error, "/new"))?;
    user.password_changed_ms = context.registry.store().now_ms();
    let audit = call.audit(AuditKind::UserPasswordReset);
    let saved = context
        .registry
        .save_user(&user, version, Some(""), &audit)
        .await;
    match saved {
        Err(registry::RegistryError::Conflict { .. }) => Err(super::error::conflict(
            "the user is being modified concurrently. Try again",
        )),
        other => other.map_err(HttpProblem::from),
    }?;
    Ok(ApiResponse::no_content())
}
