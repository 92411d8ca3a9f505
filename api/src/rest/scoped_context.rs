//! Limits a handler to the objects that the caller's token may change.

use std::sync::Arc;

use hermod_model::document::ConnectorRef;
use hermod_storage::{ObjectKey, ObjectKind};

use super::{context::ApiContext, request::ApiRequest, route::ApiRoute};
use crate::http::problem::HttpProblem;

/// Returns the context for a request's handler.
///
/// I10: for a scoped token, the registry rejects every transaction that changes an object outside
/// its scopes, whichever handler commits it.
pub(crate) async fn scoped_context(
    context: &Arc<ApiContext>,
    route: &ApiRoute,
    request: &ApiRequest,
) -> Result<Arc<ApiContext>, HttpProblem> {
    let scopes = request.caller.as_ref().map(|caller| &caller.scopes);
    let Some(scopes) = scopes.filter(|scopes| scopes.is_restricted()).cloned() else {
        return Ok(context.clone());
    };
    if let Some(key) = connection_used_for_discovery(route, request)
        && context.registry.object(&key).await?.is_some()
    {
        scopes.authorize_object("use", &key)?;
    }
    let check = move |key: &ObjectKey| scopes.check_object("change", key);
    Ok(Arc::new(ApiContext {
        registry: context.registry.with_write_check(check),
        services: context.services.clone(),
    }))
}

/// Returns the source or sink whose stored secrets a discovery request would connect with.
fn connection_used_for_discovery(route: &ApiRoute, request: &ApiRequest) -> Option<ObjectKey> {
    let kind = match (route.area(), request.path_param("direction")) {
        ("connectors", "source") => ObjectKind::Source,
        ("connectors", "sink") => ObjectKind::Sink,
        _ => return None,
    };
    Some(ObjectKey::new(
        kind,
        ConnectorRef::from(&request.body).id()?,
    ))
}
