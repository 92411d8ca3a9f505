//! Handlers for listing and revoking sessions.

use std::sync::Arc;

use hermod_storage::registry::{AccessRole, UserSession};

use super::{
    ApiContext,
    dto::{SessionView, UnpagedList},
    error::not_found,
    identity::{is_expired, token_id},
    request::{ApiCaller, ApiRequest, ApiResponse, CallerCredential},
};
use crate::{clock::rfc3339_ms, http::problem::HttpProblem};

pub(crate) async fn list(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let caller = call.caller()?;
    let mut sessions = visible_sessions(&shared, caller).await?;
    sessions.sort_by_key(|(_, _, session)| std::cmp::Reverse(session.seen_ms));
    let view = |(user, hash, session): (String, String, UserSession)| SessionView {
        id: token_id(&hash).to_owned(),
        user,
        address: session.address,
        opened_at: rfc3339_ms(session.created_ms as i64),
        seen_at: rfc3339_ms(session.seen_ms as i64),
        current: matches!(&caller.credential, CallerCredential::Session { hash: own, .. } if *own == hash),
    };
    let data = sessions.into_iter().map(view).collect();
    Ok(ApiResponse::json(&UnpagedList { data }))
}

pub(crate) async fn revoke(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let sessions = visible_sessions(&shared, call.caller()?).await?;
    let found = sessions
        .into_iter()
        .find(|(_, hash, _)| token_id(hash) == call.id());
    let Some((user, hash, _)) = found else {
        return Err(not_found("there is no such session"));
    };
    let audit = call.audit("user.end_session");
    shared.registry.close_session(&user, &hash, &audit).await?;
    Ok(ApiResponse::no_content())
}

/// Returns the active sessions that the caller may see: their own, or all of them for an
/// administrator.
async fn visible_sessions(
    shared: &ApiContext,
    caller: &ApiCaller,
) -> Result<Vec<(String, String, UserSession)>, HttpProblem> {
    let now_ms = shared.registry.store().now_ms();
    let mut sessions = shared.registry.sessions().await?;
    sessions.retain(|(user, _, session)| {
        let is_visible = *user == caller.user || caller.role == AccessRole::Administrator;
        is_visible && !is_expired(session, now_ms)
    });
    Ok(sessions)
}
