//! Converts roles between the API and the store.

use hermod_storage::registry::AccessRole;

use super::dto::RoleName;

pub(super) fn stored(name: RoleName) -> AccessRole {
    match name {
        RoleName::Viewer => AccessRole::Viewer,
        RoleName::Editor => AccessRole::Editor,
        RoleName::Administrator => AccessRole::Administrator,
    }
}

pub(super) fn name(role: AccessRole) -> RoleName {
    match role {
        AccessRole::Viewer => RoleName::Viewer,
        AccessRole::Editor => RoleName::Editor,
        AccessRole::Administrator => RoleName::Administrator,
    }
}
