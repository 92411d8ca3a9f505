//! Connection settings of a reader.

use std::path::PathBuf;

use hermod_connectors_kit::connection::{
    access::TlsSettings, identity::IdentitySettings, proxy::ProxySettings,
};
use hermod_sdk::Secret;

use crate::tls_mode::PostgresTlsMode;

/// The part of the `sql_query` configuration that a reader needs to connect to its database.
#[derive(Clone, Debug, Default)]
pub struct SqlReaderConfig {
    /// URL or connection string of the database.
    pub connection_string: Option<Secret>,
    /// Path of a SQLite file.
    pub path: Option<PathBuf>,
    /// Host name or address of the server.
    pub host: Option<String>,
    /// Port of the server.
    pub port: Option<u16>,
    /// User name.
    pub user: Option<String>,
    /// The user's password.
    pub password: Option<Secret>,
    /// The source of tokens that replace the password.
    pub identity: Option<IdentitySettings>,
    /// Name of the database.
    pub dbname: Option<String>,
    /// Whether TLS is used and the server certificate is verified.
    pub sslmode: Option<PostgresTlsMode>,
    /// File with the trusted CA certificates.
    pub sslrootcert: Option<PathBuf>,
    /// Further TLS settings.
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through.
    pub proxy: Option<ProxySettings>,
    /// Time limit for a statement.
    pub timeout_ms: u64,
    /// Time limit for connecting.
    pub connect_timeout_ms: u64,
}
