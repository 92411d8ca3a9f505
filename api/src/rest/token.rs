//! Handlers for API tokens.

use std::{sync::Arc, time::Duration};

use hermod_storage::internal::AuditKind;
use hermod_storage::registry::{AccessRole, ApiTokenRecord, ScopedToken};

use super::{
    context::ApiContext,
    dto::{CreatedTokenResponse, NewToken, TokenView, UnpagedList},
    error::{forbidden, not_found, random_unavailable},
    identity::token_id,
    request::{ApiRequest, ApiResponse, CallerCredential},
};
use crate::{
    access::{API_TOKEN_PREFIX, generate_token, hash_token},
    clock::rfc3339_ms,
    http::problem::HttpProblem,
};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = request.caller()?;
    let tokens = context.registry.scoped_tokens().await?.into_iter();
    let visible = tokens.filter(|(_, scoped)| {
        scoped.token.user == caller.user || caller.role == AccessRole::Administrator
    });
    let view = |(id, ScopedToken { token, scopes }): (_, ScopedToken)| TokenView {
        id: format!("{id}"),
        scopes,
        name: token.name,
        user: token.user,
        role: super::role::name(token.role),
        created_at: rfc3339_ms(token.created_ms as i64),
        expires_at: token.expires_ms.map(|expiry| rfc3339_ms(expiry as i64)),
    };
    let data = visible.map(view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn create(
    context: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let body: NewToken = call.body()?;
    let caller = call.caller()?;
    // A stolen token must not be able to create tokens that outlive it.
    if caller.credential == CallerCredential::Token {
        return Err(forbidden(
            "API tokens can be created only in a browser session, not with a token",
        ));
    }
    let role = super::role::stored(body.role);
    if role > caller.role {
        return Err(forbidden(format!(
            "creating a token with the {role} role requires the {role} role"
        )));
    }
    let secret = generate_token()
        .map_err(|_| random_unavailable().retry_after(Some(Duration::from_secs(1))))?;
    let (hash, now_ms) = (hash_token(&secret), context.registry.store().now_ms());
    let id = token_id(&hash).to_owned();
    let expires_ms = body
        .expires_in_days
        .map(|days| now_ms + u64::from(days) * DAY_MS);
    let mut audit = call
        .audit(AuditKind::TokenCreate)
        .with("name", body.name.as_str())
        .with("role", role.as_str());
    if let Some(scopes) = &body.scopes {
        audit = audit.with("scopes", scopes.clone());
    }
    let token = ApiTokenRecord {
        name: body.name,
        user: caller.user.clone(),
        role,
        hash,
        created_ms: now_ms,
        expires_ms,
    };
    let scopes = body.scopes.unwrap_or_default();
    let record = ScopedToken { token, scopes };
    context
        .registry
        .add_scoped_token(&id, &record, &audit)
        .await?;
    let token = format!("{API_TOKEN_PREFIX}{secret}");
    Ok(ApiResponse::created(&CreatedTokenResponse { id, token }))
}

pub(crate) async fn delete(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = request.caller()?;
    let stored = context.registry.token(request.id()).await?;
    // Respond with 404, so that other users' tokens are not revealed.
    let may_revoke = stored.is_some_and(|(_, token)| {
        token.user == caller.user || caller.role == AccessRole::Administrator
    });
    if !may_revoke {
        return Err(not_found("there is no such token"));
    }
    let audit = request.audit(AuditKind::TokenDelete);
    context.registry.delete_token(request.id(), &audit).await?;
    Ok(ApiResponse::no_content())
}
