//! API token scopes. A request requires the scope of its route, and the scope of every object that
//! it changes or exports.

use std::{collections::BTreeSet, sync::Arc};

use hermod_storage::{ObjectKey, ObjectKind};
use schemars::{Schema, SchemaGenerator, json_schema};

use super::{
    ApiContext,
    error::forbidden,
    request::ApiRequest,
    route::{ApiRoute, RouteAccess},
    routes,
};
use crate::http::problem::HttpProblem;

/// The API area (the path segment after `/api/`) that every token may access, so that callers can look up their own identity.
const UNSCOPED_AREA: &str = "me";

/// The scopes of a caller's token. An empty list allows everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TokenScopes(Vec<String>);

impl From<Vec<String>> for TokenScopes {
    fn from(names: Vec<String>) -> Self {
        Self(names)
    }
}

impl TokenScopes {
    /// Returns whether the scopes cover a route.
    pub(crate) fn covers(&self, route: &ApiRoute) -> bool {
        let area = route.area();
        area == UNSCOPED_AREA || self.contains(area)
    }

    fn contains(&self, scope: &str) -> bool {
        self.0.is_empty() || self.0.iter().any(|name| name == scope)
    }

    /// Rejects an object outside the scopes. `action` is a verb such as `export`.
    pub(crate) fn authorize_object(
        &self,
        action: &str,
        key: &ObjectKey,
    ) -> Result<(), HttpProblem> {
        self.check_object(action, key).map_err(forbidden)
    }

    fn check_object(&self, action: &str, key: &ObjectKey) -> Result<(), String> {
        let accepted_scopes = scopes_of(key);
        match accepted_scopes.first() {
            Some(required) if !accepted_scopes.iter().any(|scope| self.contains(scope)) => {
                Err(format!(
                    "this token cannot {action} {} `{}`: that requires the scope `{required}`, but \
                 the token has `{}`",
                    key.kind,
                    key.id,
                    self.0.join("`, `")
                ))
            }
            _ => Ok(()),
        }
    }

    /// Rejects a route outside the scopes.
    pub(crate) fn authorize_route(&self, route: &ApiRoute) -> Result<(), HttpProblem> {
        if self.covers(route) {
            return Ok(());
        }
        let (area, names) = (route.area(), self.0.join("`, `"));
        Err(forbidden(format!(
            "this operation requires the scope `{area}`, but the token has `{names}`"
        )))
    }
}

/// Returns the scopes that cover an object, any one of which suffices. Empty if only the route's
/// scope applies.
fn scopes_of(key: &ObjectKey) -> &'static [&'static str] {
    match key.kind {
        ObjectKind::Workflow
        | ObjectKind::WorkflowVersion
        | ObjectKind::Status
        | ObjectKind::Checkpoint => &["workflows"],
        ObjectKind::Source => &["sources"],
        ObjectKind::Sink => &["sinks"],
        ObjectKind::Schema | ObjectKind::SchemaVersion => &["schemas"],
        ObjectKind::Worker => &["workers"],
        ObjectKind::User | ObjectKind::Session | ObjectKind::Token => &["users"],
        // A draft is private to its author and is deleted with the account.
        ObjectKind::Draft => &["workflows", "users"],
        ObjectKind::Job => &["jobs", "workflows"],
        ObjectKind::Backlog | ObjectKind::Barred => &["backlogs"],
        // Internal records, such as favorites and paused sinks, which `/api/settings` does not
        // expose.
        ObjectKind::Setting if key.id.starts_with('.') => &[],
        ObjectKind::Setting => &["settings"],
    }
}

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
    let Some(scopes) = scopes.filter(|scopes| !scopes.0.is_empty()).cloned() else {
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
    Some(ObjectKey::new(kind, request.body.get("id")?.as_str()?))
}

/// Returns the schema of a new token's scopes: the areas that have role-protected routes. Account
/// routes are available only to sessions and unscoped tokens.
pub(crate) fn schema(_: &mut SchemaGenerator) -> Schema {
    let routes = routes::routes();
    let requires_role = |route: &&ApiRoute| matches!(route.access, RouteAccess::Role(_));
    let areas: BTreeSet<_> = routes
        .iter()
        .filter(requires_role)
        .map(ApiRoute::area)
        .collect();
    json_schema!({
        "type": ["array", "null"],
        "items": {"type": "string", "enum": areas},
        "minItems": 1,
        "uniqueItems": true,
    })
}
