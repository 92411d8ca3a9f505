//! Handlers for listing and revoking sessions.

use std::sync::Arc;

use hermod_storage::internal::AuditKind;
use hermod_storage::registry::{AccessRole, UserSession};

use super::{
    context::ApiContext,
    dto::{SessionView, UnpagedList},
    error::not_found,
    identity::{is_expired, token_id},
    request::{ApiCaller, ApiRequest, ApiResponse, CallerCredential},
};
use crate::{clock::rfc3339_ms, http::problem::HttpProblem};

pub(crate) async fn list(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = request.caller()?;
    let mut sessions = visible_sessions(&context, caller).await?;
    sessions.sort_by_key(|(_, _, session)| std::cmp::Reverse(session.seen_ms));
    let view = |(user, hash, session): (String, String, UserSession)| SessionView {
        id: token_id(&hash).to_owned(),
        user,
        address: session.address,
        opened_at: rfc3339_ms(session.created_ms as i64),
        seen_at: rfc3339_ms(session.seen_ms as i64),
        current: matches!(&caller.credential, CallerCredential::Session { hash: current_hash, .. } if *current_hash == hash),
    };
    let data = sessions.into_iter().map(view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn revoke(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let sessions = visible_sessions(&context, request.caller()?).await?;
    let session = sessions
        .into_iter()
        .find(|(_, hash, _)| token_id(hash) == request.id());
    let Some((user, hash, _)) = session else {
        return Err(not_found("there is no such session"));
    };
    let audit = request.audit(AuditKind::UserEndSession);
    context.registry.close_session(&user, &hash, &audit).await?;
    Ok(ApiResponse::no_content())
}

/// Returns the active sessions that the caller may see: their own, or all of them for an
/// administrator.
async fn visible_sessions(
    context: &ApiContext,
    caller: &ApiCaller,
) -> Result<Vec<(String, String, UserSession)>, HttpProblem> {
    let now_ms = context.registry.store().now_ms();
    let mut sessions = context.registry.sessions().await?;
    sessions.retain(|(user, _, session)| {
        let is_visible = *user == caller.user || caller.role == AccessRole::Administrator;
        is_visible && !is_expired(session, now_ms)
    });
    Ok(sessions)
}
