//! Request and response types for users, sessions and API tokens.

use hermod_storage::registry::AccessRole;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rest::scope;

/// The role of a user or token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) enum RoleName {
    /// Read-only access.
    Viewer,
    /// Can change workflows, sources and sinks.
    Editor,
    /// Full access.
    Administrator,
}

impl From<RoleName> for AccessRole {
    fn from(name: RoleName) -> Self {
        match name {
            RoleName::Viewer => Self::Viewer,
            RoleName::Editor => Self::Editor,
            RoleName::Administrator => Self::Administrator,
        }
    }
}

impl From<AccessRole> for RoleName {
    fn from(role: AccessRole) -> Self {
        match role {
            AccessRole::Viewer => Self::Viewer,
            AccessRole::Editor => Self::Editor,
            AccessRole::Administrator => Self::Administrator,
        }
    }
}

/// The state of initial setup.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SetupState {
    /// Whether setup is required because there is no administrator yet.
    pub(crate) needed: bool,
    /// Display name of the identity provider, if one is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sign_in_with: Option<String>,
}

/// A request to create the first administrator, using the setup token that the node printed.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Setup")]
pub(crate) struct InitialSetupRequest {
    /// The token from the setup link.
    #[schemars(length(max = 200), extend("writeOnly" = true))]
    pub(crate) token: String,
    /// Username, consisting of lowercase letters, digits, `.`, `_`, `-` and `@`.
    #[schemars(regex(pattern = r"^[a-z0-9._@-]{1,64}$"))]
    pub(crate) username: String,
    /// Password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub(crate) password: String,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub(crate) full_name: String,
}

/// A request to log in with a username and password.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Login")]
pub(crate) struct LoginRequest {
    /// Username.
    #[schemars(length(max = 200))]
    pub(crate) username: String,
    /// Password.
    #[schemars(length(max = 1024), extend("writeOnly" = true))]
    pub(crate) password: String,
    /// A two-factor code, if the account requires one.
    #[serde(default)]
    #[schemars(length(max = 40), extend("writeOnly" = true))]
    pub(crate) code: Option<String>,
}

/// The current user.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Me")]
pub(crate) struct CurrentUserView {
    /// Username.
    pub(crate) username: String,
    /// The user's full name.
    pub(crate) full_name: String,
    /// The effective role of this session or token.
    pub(crate) role: RoleName,
    /// The value to send as `X-CSRF-Token`. Absent when authenticated with an API token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) csrf_token: Option<String>,
    /// IDs of the API operations that the caller may use.
    pub(crate) capabilities: Vec<String>,
}

/// A request to change the caller's own password.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PasswordChange {
    /// The current password.
    #[schemars(length(max = 1024), extend("writeOnly" = true))]
    pub(crate) current: String,
    /// The new password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub(crate) new: String,
}

/// A request to reset another user's password.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PasswordReset {
    /// The new password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub(crate) new: String,
}

/// A user.
#[derive(Serialize, JsonSchema)]
pub(crate) struct UserView {
    /// The login name, which is also the user's ID.
    pub(crate) username: String,
    /// The user's full name.
    pub(crate) full_name: String,
    /// Email address.
    pub(crate) email: String,
    /// The user's role.
    pub(crate) role: RoleName,
    /// Whether the account is disabled and cannot log in.
    pub(crate) disabled: bool,
    /// Object version, for use in `If-Match`.
    pub(crate) etag: String,
    /// Creation time.
    pub(crate) created_at: String,
    /// Last modification time.
    pub(crate) changed_at: String,
}

/// A request to create a user.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewUser {
    /// Username, consisting of lowercase letters, digits, `.`, `_`, `-` and `@`.
    #[schemars(regex(pattern = r"^[a-z0-9._@-]{1,64}$"))]
    pub(crate) username: String,
    /// Password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub(crate) password: String,
    /// The user's role.
    pub(crate) role: RoleName,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub(crate) full_name: String,
    /// Email address.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub(crate) email: String,
}

/// A request to update a user.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct UserChange {
    /// The user's role.
    pub(crate) role: RoleName,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub(crate) full_name: String,
    /// Email address.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub(crate) email: String,
    /// Whether the account is disabled and cannot log in.
    #[serde(default)]
    pub(crate) disabled: bool,
}

/// A browser session.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SessionView {
    /// Session ID. It cannot be used to authenticate.
    pub(crate) id: String,
    /// The user who owns the session.
    pub(crate) user: String,
    /// The IP address from which the session was created.
    pub(crate) address: String,
    /// Creation time.
    pub(crate) opened_at: String,
    /// Time of last use, accurate to a few minutes.
    pub(crate) seen_at: String,
    /// Whether this is the caller's current session.
    pub(crate) current: bool,
}

/// An API token, without its secret.
#[derive(Serialize, JsonSchema)]
pub(crate) struct TokenView {
    /// Token ID.
    pub(crate) id: String,
    /// Display name.
    pub(crate) name: String,
    /// The user who owns the token.
    pub(crate) user: String,
    /// The highest role that the token grants.
    pub(crate) role: RoleName,
    /// The API areas that the token can access. Absent if it can access all of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) scopes: Vec<String>,
    /// Creation time.
    pub(crate) created_at: String,
    /// Expiry time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expires_at: Option<String>,
}

/// A newly created API token.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TokenMade")]
pub(crate) struct CreatedTokenResponse {
    /// Token ID.
    pub(crate) id: String,
    /// The secret token. It is not stored and cannot be shown again.
    pub(crate) token: String,
}

/// A request to create an API token.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewToken {
    /// Display name.
    #[schemars(length(min = 1, max = 100))]
    pub(crate) name: String,
    /// The highest role that the token grants. Cannot exceed the caller's own role.
    pub(crate) role: RoleName,
    /// Number of days until the token expires. If omitted, it is valid until revoked.
    #[serde(default)]
    #[schemars(range(min = 1, max = 3650))]
    pub(crate) expires_in_days: Option<u32>,
    /// The API areas that the token can access, each named by the path segment after `/api/`. If
    /// omitted, it can access all of them.
    #[serde(default)]
    #[schemars(schema_with = "scope::schema")]
    pub(crate) scopes: Option<Vec<String>>,
}
