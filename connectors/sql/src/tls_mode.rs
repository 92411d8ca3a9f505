//! The TLS modes of libpq, which the `sql_query` source accepts for MySQL too.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// TLS mode of the connection. The values are those of libpq's `sslmode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PostgresTlsMode {
    /// Never use TLS.
    Disable,
    /// Use TLS only if the server requires it. The server certificate is not verified.
    Allow,
    /// Use TLS if the server supports it. The server certificate is verified only if `sslrootcert`
    /// is set.
    Prefer,
    /// Always use TLS. The server certificate is verified only if `sslrootcert` is set.
    Require,
    /// Always use TLS, and verify that the server certificate is signed by a CA in `sslrootcert`.
    VerifyCa,
    /// Always use TLS, and verify the server certificate and its host name.
    VerifyFull,
}

impl PostgresTlsMode {
    /// All mode names, for error messages.
    #[doc(hidden)]
    pub const NAMES: &'static str =
        "`disable`, `allow`, `prefer`, `require`, `verify-ca` or `verify-full`";

    #[doc(hidden)]
    pub fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "disable" => Self::Disable,
            "allow" => Self::Allow,
            "prefer" => Self::Prefer,
            "require" => Self::Require,
            "verify-ca" => Self::VerifyCa,
            "verify-full" => Self::VerifyFull,
            _ => return None,
        })
    }
}
