//! Connection settings shared by the source and the sink.

pub(crate) mod connection_string;

use std::{sync::Arc, time::Duration};

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    proxy::{ProxySelector, ProxySettings},
    tls::{DisabledTlsVersions, ServerTrust, build_client_config},
};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use rustls::ClientConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use connection_string::{MongodbConnectionString, MongodbHost};

/// The servers and credentials.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct MongodbServer {
    /// A MongoDB connection string, such as
    /// `mongodb://user:password@host:27017,other:27017/?replicaSet=rs0`. Options that are set
    /// separately take precedence.
    #[serde(default)]
    pub uri: Option<Secret>,
    /// Host name or IP address of a server. Defaults to the hosts in `uri`, or `localhost`.
    /// Separate several replica set members with commas; the primary is discovered from any of
    /// them.
    #[serde(default)]
    pub host: Option<String>,
    /// The port for hosts that do not specify one. Defaults to 27017.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// The username. If unset, Hermod does not authenticate.
    #[serde(default)]
    pub user: Option<String>,
    /// The user's password.
    #[serde(default)]
    pub password: Option<Secret>,
    /// The database in which the user is defined. Defaults to the one in `uri`, or `admin`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub auth_source: Option<String>,
    /// The database to read from or write to.
    #[schemars(example = &"shop")]
    pub database: String,
    /// TLS settings, for a custom CA or a client certificate. Setting this, even to
    /// `{}`, enables TLS, as does `tls=true` in `uri`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub proxy: Option<ProxySettings>,
    /// Connection timeout per server in milliseconds, including the TLS handshake and
    /// authentication.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub connect_timeout_ms: u64,
    /// Timeout for the response to a command, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub timeout_ms: u64,
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

fn default_timeout_ms() -> u64 {
    60_000
}

/// The credentials to authenticate with.
#[derive(Clone)]
pub(crate) struct MongodbCredentials {
    pub(crate) user: String,
    pub(crate) password: String,
    /// The authentication database.
    pub(crate) source: String,
}

/// Everything needed to connect, with secrets resolved.
#[derive(Clone)]
pub(crate) struct MongodbConnectOptions {
    pub(crate) hosts: Vec<MongodbHost>,
    pub(crate) credentials: Option<MongodbCredentials>,
    /// The required name of the replica set.
    pub(crate) replica_set: Option<String>,
    /// Whether to contact only the listed servers, without discovering other members.
    pub(crate) is_direct: bool,
    pub(crate) tls: Option<Arc<ClientConfig>>,
    pub(crate) proxy: Option<ProxySelector>,
    pub(crate) database: String,
    pub(crate) connect_timeout: Duration,
    pub(crate) command_timeout: Duration,
}

impl MongodbServer {
    /// Creates settings for a connection string and a database, with default values for all other
    /// options.
    pub fn new(uri: Secret, database: impl Into<String>) -> Self {
        Self {
            uri: Some(uri),
            host: None,
            port: None,
            user: None,
            password: None,
            auth_source: None,
            database: database.into(),
            tls: None,
            proxy: None,
            connect_timeout_ms: default_connect_timeout_ms(),
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        // Secret references are resolved only when the connector is opened.
        let uri = self.uri.as_ref().and_then(Secret::literal);
        if let Some(Err(message)) = uri.map(MongodbConnectionString::parse) {
            problems.add("/uri", message);
        }
        if self.database.is_empty()
            || self
                .database
                .contains(['/', '\\', '.', ' ', '"', '$', '\0'])
        {
            problems.add("/database", "is not a valid database name");
        }
        if let Some(Err(message)) = self
            .host
            .as_deref()
            .map(|host| MongodbHost::parse_all(host, self.port))
        {
            problems.add("/host", message);
        }
        if self.password.is_some() && self.user.is_none() && self.uri.is_none() {
            problems.add("/password", "requires `user`");
        }
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn connect_options(&self) -> Result<MongodbConnectOptions, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        let resolve = |secret: &Option<Secret>| secret.as_ref().map(Secret::resolve).transpose();
        let uri = resolve(&self.uri)?;
        let parsed = uri
            .as_deref()
            .map(MongodbConnectionString::parse)
            .transpose();
        let parsed = parsed.map_err(invalid)?.unwrap_or_default();
        let hosts = match &self.host {
            Some(host) => MongodbHost::parse_all(host, self.port).map_err(invalid)?,
            None => parsed.hosts(self.port),
        };
        let password = resolve(&self.password)?.or(parsed.password);
        let source = self.auth_source.clone().or(parsed.auth_source);
        let credentials = self
            .user
            .clone()
            .or(parsed.user)
            .map(|user| MongodbCredentials {
                user,
                password: password.unwrap_or_default(),
                // Source: the MongoDB driver specification "Connection String".
                source: source
                    .or(parsed.database)
                    .unwrap_or_else(|| "admin".to_owned()),
            });
        let is_encrypted = self.tls.is_some() || parsed.is_encrypted;
        let tls = is_encrypted.then(|| {
            let trust = match (&self.tls, parsed.ca_file) {
                (Some(tls), _) if tls.ca_file.is_some() => tls.trust(),
                (_, Some(file)) => ServerTrust::CaFile(file),
                _ => ServerTrust::Platform,
            };
            let identity = self.tls.as_ref().and_then(TlsSettings::identity);
            build_client_config(&trust, identity.as_ref(), DisabledTlsVersions::default())
        });
        Ok(MongodbConnectOptions {
            hosts,
            credentials,
            replica_set: parsed.replica_set,
            is_direct: parsed.is_direct,
            tls: tls.transpose()?.map(Arc::new),
            proxy: self.proxy.as_ref().map(ProxySettings::open).transpose()?,
            database: self.database.clone(),
            connect_timeout: Duration::from_millis(self.connect_timeout_ms),
            command_timeout: Duration::from_millis(self.timeout_ms),
        })
    }
}
