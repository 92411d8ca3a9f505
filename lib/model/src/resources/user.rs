//! Request and response types for users, sessions and API tokens.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// The areas that have role-protected routes. A test compares them with the route table.
pub const TOKEN_SCOPES: &[&str] = &[
    "alerts",
    "audit",
    "backlogs",
    "cluster",
    "config",
    "connections",
    "connectors",
    "dead-letters",
    "drafts",
    "events",
    "history",
    "jobs",
    "logs",
    "notices",
    "overview",
    "schemas",
    "settings",
    "sinks",
    "sources",
    "tags",
    "timeline",
    "uploads",
    "users",
    "workers",
    "workflows",
];

/// The role of a user or token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RoleName {
    /// Read-only access.
    Viewer,
    /// Can change workflows, sources and sinks.
    Editor,
    /// Full access.
    Administrator,
}

/// The state of initial setup.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SetupState {
    /// Whether setup is required because there is no administrator yet.
    pub needed: bool,
    /// Display name of the identity provider, if one is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sign_in_with: Option<String>,
}

/// A request to create the first administrator, using the setup token that the node printed.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Setup")]
pub struct InitialSetupRequest {
    /// The token from the setup link.
    #[schemars(length(max = 200), extend("writeOnly" = true))]
    pub token: String,
    /// Username, consisting of lowercase letters, digits, `.`, `_`, `-` and `@`.
    #[schemars(regex(pattern = r"^[a-z0-9._@-]{1,64}$"))]
    pub username: String,
    /// Password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub password: String,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub full_name: String,
}

/// A request to log in with a username and password.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Login")]
pub struct LoginRequest {
    /// Username.
    #[schemars(length(max = 200))]
    pub username: String,
    /// Password.
    #[schemars(length(max = 1024), extend("writeOnly" = true))]
    pub password: String,
    /// A two-factor code, if the account requires one.
    #[serde(default)]
    #[schemars(length(max = 40), extend("writeOnly" = true))]
    pub code: Option<String>,
}

/// The current user.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Me")]
pub struct CurrentUserView {
    /// Username.
    pub username: String,
    /// The user's full name.
    pub full_name: String,
    /// The effective role of this session or token.
    pub role: RoleName,
    /// The value to send as `X-CSRF-Token`. Absent when authenticated with an API token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub csrf_token: Option<String>,
    /// IDs of the API operations that the caller may use.
    pub capabilities: Vec<String>,
}

/// A request to change the caller's own password.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordChange {
    /// The current password.
    #[schemars(length(max = 1024), extend("writeOnly" = true))]
    pub current: String,
    /// The new password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub new: String,
}

/// A request to reset another user's password.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordReset {
    /// The new password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub new: String,
}

/// A user.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserView {
    /// The login name, which is also the user's ID.
    pub username: String,
    /// The user's full name.
    pub full_name: String,
    /// Email address.
    pub email: String,
    /// The user's role.
    pub role: RoleName,
    /// Whether the account is disabled and cannot log in.
    pub disabled: bool,
    /// Object version, for use in `If-Match`.
    pub etag: String,
    /// Creation time.
    pub created_at: String,
    /// Last modification time.
    pub changed_at: String,
}

/// A request to create a user.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewUser {
    /// Username, consisting of lowercase letters, digits, `.`, `_`, `-` and `@`.
    #[schemars(regex(pattern = r"^[a-z0-9._@-]{1,64}$"))]
    pub username: String,
    /// Password, at least 12 characters long.
    #[schemars(length(min = 12, max = 256), extend("writeOnly" = true))]
    pub password: String,
    /// The user's role.
    pub role: RoleName,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub full_name: String,
    /// Email address.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub email: String,
}

/// A request to update a user.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserChange {
    /// The user's role.
    pub role: RoleName,
    /// The user's full name.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub full_name: String,
    /// Email address.
    #[serde(default)]
    #[schemars(length(max = 200))]
    pub email: String,
    /// Whether the account is disabled and cannot log in.
    #[serde(default)]
    pub disabled: bool,
}

/// A browser session.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SessionView {
    /// Session ID. It cannot be used to authenticate.
    pub id: String,
    /// The user who owns the session.
    pub user: String,
    /// The IP address from which the session was created.
    pub address: String,
    /// Creation time.
    pub opened_at: String,
    /// Time of last use, accurate to a few minutes.
    pub seen_at: String,
    /// Whether this is the caller's current session.
    pub current: bool,
}

/// An API token, without its secret.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct TokenView {
    /// Token ID.
    pub id: String,
    /// Display name.
    pub name: String,
    /// The user who owns the token.
    pub user: String,
    /// The highest role that the token grants.
    pub role: RoleName,
    /// The API areas that the token can access. Absent if it can access all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    /// Creation time.
    pub created_at: String,
    /// Expiry time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<String>,
}

/// A newly created API token.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TokenMade")]
pub struct CreatedTokenResponse {
    /// Token ID.
    pub id: String,
    /// The secret token. It is not stored and cannot be shown again.
    pub token: String,
}

/// A request to create an API token.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// Display name.
    #[schemars(length(min = 1, max = 100))]
    pub name: String,
    /// The highest role that the token grants. Cannot exceed the caller's own role.
    pub role: RoleName,
    /// Number of days until the token expires. If omitted, it is valid until revoked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(!skip_serializing_if)]
    #[schemars(range(min = 1, max = 3650))]
    pub expires_in_days: Option<u32>,
    /// The API areas that the token can access, each named by the path segment after `/api/`. If
    /// omitted, it can access all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(!skip_serializing_if)]
    #[schemars(schema_with = "scopes_schema")]
    pub scopes: Option<Vec<String>>,
}

/// Returns the schema of a new token's scopes: the areas that have role-protected routes. Account
/// routes are available only to sessions and unscoped tokens.
fn scopes_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": ["array", "null"],
        "items": {"type": "string", "enum": TOKEN_SCOPES},
        "minItems": 1,
        "uniqueItems": true,
    })
}
