//! Connection settings shared by the configurations of all PostgreSQL connectors.

pub(crate) mod address;
mod conninfo;
mod keyword;

use std::path::Path;

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_host, check_transport},
    identity::{IdentitySettings, IdentityTarget},
    proxy::ProxySettings,
};
use hermod_connectors_sql::tls_mode::PostgresTlsMode;
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};

use keyword::ConninfoSettings;

/// The connection fields common to all PostgreSQL connector configurations.
#[derive(Clone, Copy)]
pub(crate) struct PgConnectionFields<'a> {
    /// Alternative to `host` and its related fields.
    pub(crate) connection_string: Option<&'a Secret>,
    pub(crate) host: Option<&'a str>,
    pub(crate) port: u16,
    pub(crate) user: Option<&'a str>,
    pub(crate) password: Option<&'a Secret>,
    pub(crate) identity: Option<&'a IdentitySettings>,
    pub(crate) dbname: Option<&'a str>,
    pub(crate) sslmode: Option<PostgresTlsMode>,
    pub(crate) sslrootcert: Option<&'a Path>,
    pub(crate) tls: Option<&'a TlsSettings>,
    pub(crate) proxy: Option<&'a ProxySettings>,
    pub(crate) application_name: &'a str,
    pub(crate) timeout_ms: u64,
    pub(crate) connect_timeout_ms: u64,
}

pub(crate) fn default_port() -> u16 {
    5432
}

pub(crate) fn default_application_name() -> String {
    "hermod".to_owned()
}

pub(crate) fn default_timeout_ms() -> u64 {
    60_000
}

pub(crate) fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl<'a> PgConnectionFields<'a> {
    /// Returns the path of the CA file used to verify the server.
    pub(crate) fn ca_file(&self) -> Option<&'a Path> {
        let from_tls = self.tls.and_then(|tls| tls.ca_file.as_deref());
        self.sslrootcert.or(from_tls)
    }

    /// Validates the settings without resolving secrets.
    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        let verifying_modes = [
            PostgresTlsMode::Require,
            PostgresTlsMode::VerifyCa,
            PostgresTlsMode::VerifyFull,
        ];
        let may_verify = match self.sslmode {
            Some(mode) => verifying_modes.contains(&mode),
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
                    "cannot be combined with `connection_string`. Set it there instead",
                );
            }
        }
        if let Some(identity) = self.identity {
            identity.check(
                IdentityTarget::Database,
                &[("password", self.password.is_some())],
                problems,
            );
        }
        self.check_connectable(problems);
    }

    /// Reports only the problems that make every connection attempt fail.
    pub(super) fn check_connectable(&self, problems: &mut ConfigProblems) {
        check_host(self.host, problems);
        if self.sslmode == Some(PostgresTlsMode::VerifyCa)
            && self.ca_file().is_none()
            && self.connection_string.is_none()
        {
            let message = "`verify-ca` requires `sslrootcert`, because anyone can obtain a certificate from a \
             public CA. Set it, or use `verify-full`";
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
    pub(crate) fn settings(&self) -> Result<ConninfoSettings, ConnectorError> {
        let Some(secret) = self.connection_string else {
            return self.settings_from_fields();
        };
        let config_error =
            |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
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
