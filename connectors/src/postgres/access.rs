//! Connection settings shared by the configurations of all PostgreSQL connectors.

use std::path::Path;

use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{conninfo, keyword::ConninfoSettings};
use crate::connection::{
    access::{TlsSettings, check_transport},
    proxy::ProxySettings,
};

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
    pub(super) const NAMES: &'static str =
        "`disable`, `allow`, `prefer`, `require`, `verify-ca` or `verify-full`";

    pub(super) fn parse(name: &str) -> Option<Self> {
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

/// The connection fields common to all PostgreSQL connector configurations.
#[derive(Clone, Copy)]
pub(super) struct PgConnectionFields<'a> {
    /// Alternative to `host` and its related fields.
    pub(super) connection_string: Option<&'a Secret>,
    pub(super) host: Option<&'a str>,
    pub(super) port: u16,
    pub(super) user: Option<&'a str>,
    pub(super) password: Option<&'a Secret>,
    pub(super) dbname: Option<&'a str>,
    pub(super) sslmode: Option<PostgresTlsMode>,
    pub(super) sslrootcert: Option<&'a Path>,
    pub(super) tls: Option<&'a TlsSettings>,
    pub(super) proxy: Option<&'a ProxySettings>,
    pub(super) application_name: &'a str,
    pub(super) timeout_ms: u64,
    pub(super) connect_timeout_ms: u64,
}

pub(super) fn default_port() -> u16 {
    5432
}

pub(super) fn default_application_name() -> String {
    "hermod".to_owned()
}

pub(super) fn default_timeout_ms() -> u64 {
    60_000
}

pub(super) fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl<'a> PgConnectionFields<'a> {
    /// Returns the path of the CA file used to verify the server.
    pub(super) fn ca_file(&self) -> Option<&'a Path> {
        let other = self.tls.and_then(|tls| tls.ca_file.as_deref());
        self.sslrootcert.or(other)
    }

    /// Validates the settings without resolving secrets.
    pub(super) fn check(&self, problems: &mut ConfigProblems) {
        let verifies = [
            PostgresTlsMode::Require,
            PostgresTlsMode::VerifyCa,
            PostgresTlsMode::VerifyFull,
        ];
        let may_verify = match self.sslmode {
            Some(mode) => verifies.contains(&mode),
            // The connection string may set the mode.
            None => self.connection_string.is_some(),
        };
        let ca = self.sslrootcert.map(|_| "sslrootcert");
        check_transport((self.tls, self.proxy), ca, problems);
        let pointer = ca.map_or("/tls/ca_file", |_| "/sslrootcert");
        if self.ca_file().is_some() && !may_verify {
            let message = "only applies when `sslmode` is `require`, `verify-ca` or `verify-full`";
            problems.add(pointer, message);
        }
        let conflicting = [
            ("/host", self.host.is_some()),
            ("/user", self.user.is_some()),
            ("/password", self.password.is_some()),
            ("/dbname", self.dbname.is_some()),
        ];
        for (pointer, is_set) in conflicting {
            if is_set && self.connection_string.is_some() {
                problems.add(
                    pointer,
                    "cannot be combined with `connection_string`; set it there instead",
                );
            }
        }
        self.check_connectable(problems);
    }

    /// Reports only the problems that make every connection attempt fail.
    pub(super) fn check_connectable(&self, problems: &mut ConfigProblems) {
        if self.sslmode == Some(PostgresTlsMode::VerifyCa)
            && self.ca_file().is_none()
            && self.connection_string.is_none()
        {
            let message = "`verify-ca` requires `sslrootcert`, because anyone can obtain a certificate from a \
             public CA; set it, or use `verify-full`";
            problems.add("/sslmode", message);
        }
        // A secret reference is resolved only when the connector is opened.
        if let Some(text) = self.connection_string.and_then(Secret::literal) {
            let parsed = conninfo::parse(text).map_err(|error| error.to_string());
            if let Err(message) = parsed.and_then(|pairs| ConninfoSettings::from_pairs(&pairs)) {
                problems.add("/connection_string", message);
            }
        }
    }

    /// Resolves secrets and parses the connection string, if there is one.
    pub(super) fn settings(&self) -> Result<ConninfoSettings, ConnectorError> {
        let Some(secret) = self.connection_string else {
            return self.settings_from_fields();
        };
        let config_error = |message: String| ConnectorError::new(ErrorKind::Auth, message);
        let pairs = conninfo::parse(&secret.resolve()?);
        let pairs = pairs.map_err(|error| config_error(error.to_string()))?;
        ConninfoSettings::from_pairs(&pairs).map_err(config_error)
    }

    fn settings_from_fields(&self) -> Result<ConninfoSettings, ConnectorError> {
        let hosts = self.host.unwrap_or_default().split(',');
        Ok(ConninfoSettings {
            hosts: hosts.map(|host| host.trim().to_owned()).collect(),
            ports: vec![Some(self.port)],
            user: self.user.map(str::to_owned),
            password: self.password.map(Secret::resolve).transpose()?,
            dbname: self.dbname.map(str::to_owned),
            ..ConninfoSettings::default()
        })
    }
}
