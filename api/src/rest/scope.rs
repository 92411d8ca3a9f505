//! Scopes of API tokens. A request needs the scope of its route, and the scope of every object that it changes or exports.

use std::{collections::BTreeSet, sync::Arc};

use hermod_storage::{Key, Kind};
use schemars::{Schema, SchemaGenerator, json_schema};

use super::{
    Shared,
    call::Call,
    failure::forbidden,
    route::{Access, Route},
    routes,
};
use crate::problem::Problem;

/// Where every caller learns who they are.
const ALWAYS: &str = "me";

/// What a caller's token is for; everything where it names nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Scopes(Vec<String>);

impl From<Vec<String>> for Scopes {
    fn from(names: Vec<String>) -> Self {
        Self(names)
    }
}

impl Scopes {
    /// Returns whether a route is among them.
    pub(crate) fn hold(&self, route: &Route) -> bool {
        let area = route.area();
        area == ALWAYS || self.include(area)
    }

    fn include(&self, scope: &str) -> bool {
        self.0.is_empty() || self.0.iter().any(|name| name == scope)
    }

    /// Rejects an object outside of the scopes; `action` is a verb such as `export`.
    pub(crate) fn admit_object(&self, action: &str, key: &Key) -> Result<(), Problem> {
        self.check_object(action, key).map_err(forbidden)
    }

    fn check_object(&self, action: &str, key: &Key) -> Result<(), String> {
        let accepted = scopes_of(key);
        match accepted.first() {
            Some(needed) if !accepted.iter().any(|scope| self.include(scope)) => Err(format!(
                "this token cannot {action} {} `{}`: that needs the scope `{needed}`, and the token has `{}`",
                key.kind,
                key.id,
                self.0.join("`, `")
            )),
            _ => Ok(()),
        }
    }

    /// Refuses a route that is not among them.
    pub(crate) fn admit(&self, route: &Route) -> Result<(), Problem> {
        if self.hold(route) {
            return Ok(());
        }
        let (area, names) = (route.area(), self.0.join("`, `"));
        Err(forbidden(format!(
            "this token is for `{names}`, and this needs `{area}`"
        )))
    }
}

/// Returns the scopes that cover an object; any one of them suffices. Empty where the route's own scope decides.
fn scopes_of(key: &Key) -> &'static [&'static str] {
    match key.kind {
        Kind::Workflow | Kind::WorkflowVersion | Kind::Status | Kind::Checkpoint => &["workflows"],
        Kind::Source => &["sources"],
        Kind::Sink => &["sinks"],
        Kind::Schema | Kind::SchemaVersion => &["schemas"],
        Kind::Worker => &["workers"],
        Kind::User | Kind::Session | Kind::Token => &["users"],
        // A draft is private to its author and is deleted with the account.
        Kind::Draft => &["workflows", "users"],
        Kind::Job => &["jobs", "workflows"],
        Kind::Backlog | Kind::Barred => &["backlogs"],
        // Internal records, such as favourites and paused sinks, which `/api/settings` does not expose.
        Kind::Setting if key.id.starts_with('.') => &[],
        Kind::Setting => &["settings"],
    }
}

/// Returns the state that a request's handler works with.
///
/// I10: for a token with scopes the registry rejects every transaction that changes an object outside of them, whichever
/// handler commits it.
pub(crate) async fn confine(
    shared: &Arc<Shared>,
    route: &Route,
    call: &Call,
) -> Result<Arc<Shared>, Problem> {
    let scopes = call.caller.as_ref().map(|caller| &caller.scopes);
    let Some(scopes) = scopes.filter(|scopes| !scopes.0.is_empty()).cloned() else {
        return Ok(shared.clone());
    };
    if let Some(key) = discovered_connection(route, call)
        && shared.registry.object(&key).await?.is_some()
    {
        scopes.admit_object("use", &key)?;
    }
    let check = move |key: &Key| scopes.check_object("change", key);
    Ok(Arc::new(Shared {
        registry: shared.registry.with_write_check(check),
        services: shared.services.clone(),
    }))
}

/// Returns the source or sink whose stored secrets a discovery request would connect with.
fn discovered_connection(route: &Route, call: &Call) -> Option<Key> {
    let kind = match (route.area(), call.name("direction")) {
        ("connectors", "source") => Kind::Source,
        ("connectors", "sink") => Kind::Sink,
        _ => return None,
    };
    Some(Key::new(kind, call.body.get("id")?.as_str()?))
}

/// Returns what the scopes of a new token may be: whatever has a role in the table. What is about one's own account is for
/// people, and for tokens that open all.
pub(crate) fn schema(_: &mut SchemaGenerator) -> Schema {
    let routes = routes::routes();
    let is_for_roles = |route: &&Route| matches!(route.access, Access::Role(_));
    let areas: BTreeSet<_> = routes
        .iter()
        .filter(is_for_roles)
        .map(Route::area)
        .collect();
    json_schema!({
        "type": ["array", "null"],
        "items": {"type": "string", "enum": areas},
        "minItems": 1,
        "uniqueItems": true,
    })
}
