//! Who may use a route.

use hermod_storage::registry::AccessRole;

/// Who may use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RouteAccess {
    /// No authentication. Each public route is declared individually; no path prefix is public.
    Public,
    /// Any authenticated user, for their own resources.
    Own,
    /// Users with this role or a higher one.
    Role(AccessRole),
    /// Administrators, and workers that present the registration token.
    Registration,
}

pub(crate) const VIEWER: RouteAccess = RouteAccess::Role(AccessRole::Viewer);

pub(crate) const EDITOR: RouteAccess = RouteAccess::Role(AccessRole::Editor);

pub(crate) const ADMINISTRATOR: RouteAccess = RouteAccess::Role(AccessRole::Administrator);

/// What a caller needs to use an operation.
pub(crate) struct RoutePermission {
    /// The operation's ID.
    pub(crate) id: &'static str,
    pub(crate) access: RouteAccess,
    /// The scope that a scoped token must have.
    pub(crate) area: &'static str,
}
