//! API token scopes. A request requires the scope of its route, and the scope of every object that
//! it changes or exports.

use hermod_storage::{ObjectKey, ObjectKind, internal::object_name};

use super::error::forbidden;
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
    /// Returns whether the token is limited to some scopes.
    pub(crate) fn is_restricted(&self) -> bool {
        !self.0.is_empty()
    }

    /// Returns whether the scopes cover the routes of an area.
    pub(crate) fn covers(&self, area: &str) -> bool {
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

    pub(super) fn check_object(&self, action: &str, key: &ObjectKey) -> Result<(), String> {
        let accepted_scopes = scopes_of(key);
        match accepted_scopes.first() {
            Some(required) if !accepted_scopes.iter().any(|scope| self.contains(scope)) => {
                Err(format!(
                    "this token cannot {action} {} `{}`: that requires the scope `{required}`, but \
                 the token has `{}`",
                    object_name(key).0,
                    object_name(key).1,
                    self.0.join("`, `")
                ))
            }
            _ => Ok(()),
        }
    }

    /// Rejects a route outside the scopes.
    pub(crate) fn authorize_route(&self, area: &str) -> Result<(), HttpProblem> {
        if self.covers(area) {
            return Ok(());
        }
        let names = self.0.join("`, `");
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
        ObjectKind::Setting if object_name(key).0 == "connection" => &["connections"],
        // Internal records, such as favorites and paused sinks, which `/api/settings` does not
        // expose.
        ObjectKind::Setting if key.id.starts_with('.') => &[],
        ObjectKind::Setting => &["settings"],
    }
}
