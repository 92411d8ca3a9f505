//! Handlers for user management.

use std::sync::Arc;

use hermod_storage::{
    ObjectKind, Revision,
    registry::{self, User},
};

use super::{
    ApiContext,
    dto::{NewUser, PasswordReset, UserChange, UserView},
    error::{invalid_at, not_found, password_problem, precondition_failed},
    page::paginate,
    request::{ApiRequest, ApiResponse, etag},
};
use crate::{access::is_username, clock::rfc3339_ms, http::problem::HttpProblem};

fn view(user: User, version: Revision, created_ms: u64, changed_ms: u64) -> UserView {
    UserView {
        username: user.username,
        full_name: user.full_name,
        email: user.email,
        role: user.role.into(),
        disabled: user.disabled,
        etag: etag(version),
        created_at: rfc3339_ms(created_ms as i64),
        changed_at: rfc3339_ms(changed_ms as i64),
    }
}

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let mut users = shared.registry.users().await?;
    if let Some(search) = call.query_param("search").map(str::to_lowercase) {
        users.retain(|(_, user)| {
            user.username.contains(&search) || user.full_name.to_lowercase().contains(&search)
        });
    }
    let page = paginate(&call, users);
    Ok(ApiResponse::json(&page.map(|(object, user)| {
        view(user, object.version, object.created_ms, object.changed_ms)
    })))
}

async fn load_view(shared: &ApiContext, id: &str) -> Result<(UserView, Revision), HttpProblem> {
    let entity = shared.registry.get(ObjectKind::User, id).await?;
    let Some((version, user)) = shared.registry.user(id).await? else {
        return Err(not_found("there is no such user"));
    };
    Ok((
        view(user, version, entity.created_ms, entity.changed_ms),
        version,
    ))
}

pub(crate) async fn read(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (user, version) = load_view(&shared, call.id()).await?;
    Ok(ApiResponse::json(&user).etag(version))
}

pub(crate) async fn create(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: NewUser = call.body()?;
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
    let user = User {
        username: request.username,
        full_name: request.full_name,
        email: request.email,
        role: request.role.into(),
        disabled: false,
        password: hashed.map_err(|error| password_problem(error, "/password"))?,
        password_changed_ms: shared.registry.store().now_ms(),
    };
    let audit = call.audit("user.create").with("role", user.role.as_str());
    shared.registry.add_user(&user, &audit).await?;
    let (user, version) = load_view(&shared, &user.username).await?;
    Ok(ApiResponse::created(&user).etag(version))
}

/// Returns a user and the version that the caller's change is based on.
async fn load_for_update(
    shared: &ApiContext,
    call: &ApiRequest,
) -> Result<(Revision, User), HttpProblem> {
    let Some((version, user)) = shared.registry.user(call.id()).await? else {
        return Err(not_found("there is no such user"));
    };
    Ok((call.if_match.unwrap_or(version), user))
}

pub(crate) async fn update(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: UserChange = call.body()?;
    let (version, before) = load_for_update(&shared, &call).await?;
    let user = User {
        full_name: request.full_name,
        email: request.email,
        role: request.role.into(),
        disabled: request.disabled,
        ..before.clone()
    };
    let audit = call
        .audit("user.update")
        .with("role_before", before.role.as_str())
        .with("role", user.role.as_str())
        .with("disabled", user.disabled);
    // Disabling an account ends its sessions immediately.
    let kept_session = user.disabled.then_some("");
    let saved = shared
        .registry
        .save_user(&user, version, kept_session, &audit)
        .await;
    saved.map_err(precondition_failed)?;
    let (user, version) = load_view(&shared, call.id()).await?;
    Ok(ApiResponse::json(&user).etag(version))
}

pub(crate) async fn delete(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (version, _) = load_for_update(&shared, &call).await?;
    let audit = call.audit("user.delete");
    let deleted = shared
        .registry
        .delete_user(call.id(), version, &audit)
        .await;
    deleted.map_err(precondition_failed)?;
    Ok(ApiResponse::no_content())
}

pub(crate) async fn reset_password(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let request: PasswordReset = call.body()?;
    let (version, mut user) = load_for_update(&shared, &call).await?;
    let hashed = shared.passwords.hash(&user.username, &request.new).await;
    user.password = hashed.map_err(|error| password_problem(error, "/new"))?;
    user.password_changed_ms = shared.registry.store().now_ms();
    let audit = call.audit("user.password_reset");
    let saved = shared
        .registry
        .save_user(&user, version, Some(""), &audit)
        .await;
    match saved {
        Err(registry::RegistryError::Conflict { .. }) => Err(super::error::conflict(
            "the user is being modified concurrently; try again",
        )),
        other => other.map_err(HttpProblem::from),
    }?;
    Ok(ApiResponse::no_content())
}
