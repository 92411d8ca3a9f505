//! The `tls` and `auth` settings shared by all connectors.

use std::path::PathBuf;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{ConfigProblems, ConnectorError, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    proxy::ProxySettings,
    tls::{ServerTrust, TlsClientIdentity},
};

/// TLS certificates for the connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TlsSettings {
    /// Path to a PEM file with the CA certificates used to verify the server, instead of the system
    /// trust store.
    #[serde(default)]
    #[schemars(extend("x-role" = ["tls_file"]))]
    pub ca_file: Option<PathBuf>,
    /// Path to a PEM file with the client certificate, for servers that require mutual TLS.
    #[serde(default)]
    #[schemars(extend("x-role" = ["tls_file"]))]
    pub certificate_file: Option<PathBuf>,
    /// Path to a PEM file with the private key of the client certificate.
    #[serde(default)]
    #[schemars(extend("x-role" = ["tls_file"]))]
    pub key_file: Option<PathBuf>,
}

impl TlsSettings {
    /// Validates the settings, reporting errors at `pointer`.
    fn check(&self, pointer: &str, problems: &mut ConfigProblems) {
        let missing = match (&self.certificate_file, &self.key_file) {
            (Some(_), None) => "key_file",
            (None, Some(_)) => "certificate_file",
            _ => return,
        };
        let message = format!(
            "`{missing}` is missing: a client certificate and its key must be set together"
        );
        problems.add(pointer, message);
    }

    #[doc(hidden)]
    pub fn trust(&self) -> ServerTrust {
        match &self.ca_file {
            Some(path) => ServerTrust::CaFile(path.clone()),
            None => ServerTrust::Platform,
        }
    }

    #[doc(hidden)]
    pub fn identity(&self) -> Option<TlsClientIdentity> {
        Some(TlsClientIdentity {
            certificate: self.certificate_file.clone()?,
            key: self.key_file.clone()?,
        })
    }
}

/// Validates the TLS and proxy settings. `legacy_ca_key` is the name of the legacy CA file key, if
/// that key is set.
pub fn check_transport(
    (tls, proxy): (Option<&TlsSettings>, Option<&ProxySettings>),
    legacy_ca_key: Option<&str>,
    problems: &mut ConfigProblems,
) {
    if let Some(tls) = tls {
        tls.check("/tls", problems);
        if let (Some(_), Some(name)) = (&tls.ca_file, legacy_ca_key) {
            problems.add(
                "/tls/ca_file",
                format!("conflicts with `{name}`. Set only one of them"),
            );
        }
    }
    if let Some(proxy) = proxy {
        proxy.check("/proxy", problems);
    }
}

/// Validates the `host` option of a connector that has a separate `port`: a comma-separated list of
/// host names, IP addresses or socket paths. I10: the error omits the value, because a URL may
/// contain a password.
pub fn check_host(hosts: Option<&str>, problems: &mut ConfigProblems) {
    let has_port = |host: &str| {
        host.trim().rsplit_once(':').is_some_and(|(name, port)| {
            let is_bare_ipv6 = name.contains(':') && !name.ends_with(']');
            !is_bare_ipv6 && !name.starts_with('/') && port.parse::<u16>().is_ok()
        })
    };
    let hosts = hosts.unwrap_or_default();
    if hosts.contains("://") {
        problems.add("/host", "is a URL. Move it to `connection_string`");
    } else if hosts.split(',').any(has_port) {
        problems.add("/host", "includes a port. Move the port to `port`");
    }
}

/// The authentication strategy for HTTP requests.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum AuthSettings {
    /// Basic authentication with a username and password.
    Basic {
        /// The username.
        username: String,
        /// The password.
        #[serde(default)]
        password: Option<Secret>,
    },
    /// Bearer token authentication.
    Bearer {
        /// The token, without the `Bearer` prefix.
        token: Secret,
    },
}

impl AuthSettings {
    /// Resolves secrets and returns the value of the `Authorization` header.
    #[doc(hidden)]
    pub fn header(&self) -> Result<String, ConnectorError> {
        Ok(match self {
            Self::Basic { username, password } => {
                let password = password.as_ref().map(Secret::resolve).transpose()?;
                let pair = format!("{username}:{}", password.as_deref().unwrap_or_default());
                format!("Basic {}", BASE64_STANDARD.encode(pair))
            }
            Self::Bearer { token } => format!("Bearer {}", token.resolve()?.trim()),
        })
    }

    /// Returns any secret that must be redacted in addition to the header value.
    #[doc(hidden)]
    pub fn credentials(&self) -> Result<Option<String>, ConnectorError> {
        match self {
            Self::Basic { password, .. } => {
                Ok(password.as_ref().map(Secret::resolve).transpose()?)
            }
            Self::Bearer { .. } => Ok(None),
        }
    }
}
