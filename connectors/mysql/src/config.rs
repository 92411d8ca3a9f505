//! Connection settings: server address, credentials and TLS.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_host, check_transport},
    identity::{Identity, IdentitySettings, IdentityTarget},
    proxy::{ProxySelector, ProxySettings},
    tls::{DisabledTlsVersions, ServerTrust, TlsClientIdentity, build_client_config},
};
use hermod_connectors_sql::{query::config::SqlReaderConfig, tls_mode::PostgresTlsMode};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret, internal::MessageSizeLimit};
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

/// The TLS mode of the connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum MysqlTlsMode {
    /// Never use TLS.
    Disable,
    /// Use TLS if the server offers it, without verifying its certificate.
    #[default]
    Prefer,
    /// Always use TLS. The server's certificate is verified only if `sslrootcert` is set.
    Require,
    /// Always use TLS, and verify that the certificate is signed by a CA in `sslrootcert`.
    VerifyCa,
    /// Always use TLS, and verify both the certificate and the host name.
    VerifyFull,
}

/// Everything needed to connect.
#[derive(Clone)]
pub(crate) struct MysqlConnectOptions {
    /// Host name, IP address, or the path of a Unix socket.
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) user: String,
    pub(crate) password: Option<String>,
    /// The source of tokens that replace the password.
    pub(crate) identity: Option<Identity>,
    pub(crate) database: Option<String>,
    pub(crate) mode: MysqlTlsMode,
    /// Present unless the mode is `disable`.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    pub(crate) proxy: Option<ProxySelector>,
    /// Timeout for connecting and for short queries.
    pub(crate) timeout: Duration,
    /// The size above which a source refuses a row.
    pub(crate) size_limit: MessageSizeLimit,
}

/// The inputs to the connection options, with secrets resolved.
#[derive(Default)]
pub(crate) struct MysqlConnectParams {
    pub(crate) url: Option<String>,
    pub(crate) host: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) identity: Option<IdentitySettings>,
    pub(crate) database: Option<String>,
    pub(crate) mode: Option<MysqlTlsMode>,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) tls: TlsSettings,
    pub(crate) proxy: Option<ProxySettings>,
}

const DEFAULT_PORT: u16 = 3306;

/// Copies the connection settings, which have the same names in the source and in the sink.
macro_rules! reader_config {
    ($config:expr) => {
        hermod_connectors_sql::query::config::SqlReaderConfig {
            connection_string: $config.connection_string.clone(),
            path: None,
            host: $config.host.clone(),
            port: $config.port,
            user: $config.user.clone(),
            password: $config.password.clone(),
            identity: $config.identity.clone(),
            dbname: $config.dbname.clone(),
            sslmode: $config.sslmode.map($crate::config::reader_tls_mode),
            sslrootcert: $config.sslrootcert.clone(),
            tls: $config.tls.clone(),
            proxy: $config.proxy.clone(),
            timeout_ms: hermod_connectors_sql::scan::STATEMENT_TIMEOUT_MS,
            connect_timeout_ms: $config.connect_timeout_ms,
        }
    };
}
pub(crate) use reader_config;

pub(crate) fn reader_tls_mode(mode: MysqlTlsMode) -> PostgresTlsMode {
    match mode {
        MysqlTlsMode::Disable => PostgresTlsMode::Disable,
        MysqlTlsMode::Prefer => PostgresTlsMode::Prefer,
        MysqlTlsMode::Require => PostgresTlsMode::Require,
        MysqlTlsMode::VerifyCa => PostgresTlsMode::VerifyCa,
        MysqlTlsMode::VerifyFull => PostgresTlsMode::VerifyFull,
    }
}

/// Validates the host, the identity, TLS and the proxy.
pub(crate) fn check_server(config: &SqlReaderConfig, problems: &mut ConfigProblems) {
    let ca = config.sslrootcert.as_ref().map(|_| "sslrootcert");
    check_transport((config.tls.as_ref(), config.proxy.as_ref()), ca, problems);
    check_host(config.host.as_deref(), problems);
    if let Some(identity) = &config.identity {
        identity.check(
            IdentityTarget::Database,
            &[("password", config.password.is_some())],
            problems,
        );
    }
}

impl MysqlConnectOptions {
    /// Resolves secrets and builds the options.
    pub(crate) fn from_config(config: &SqlReaderConfig) -> Result<Self, ConnectorError> {
        let resolve = |secret: &Option<Secret>| secret.as_ref().map(Secret::resolve).transpose();
        let mode = config.sslmode.map(|mode| match mode {
            PostgresTlsMode::Disable => MysqlTlsMode::Disable,
            PostgresTlsMode::Allow | PostgresTlsMode::Prefer => MysqlTlsMode::Prefer,
            PostgresTlsMode::Require => MysqlTlsMode::Require,
            PostgresTlsMode::VerifyCa => MysqlTlsMode::VerifyCa,
            // `verify-full`, and any mode added later, gets the strictest checks.
            _ => MysqlTlsMode::VerifyFull,
        });
        let params = MysqlConnectParams {
            url: resolve(&config.connection_string)?,
            host: config.host.clone(),
            port: config.port,
            user: config.user.clone(),
            password: resolve(&config.password)?,
            identity: config.identity.clone(),
            database: config.dbname.clone(),
            mode,
            ca_file: config.sslrootcert.clone(),
            tls: config.tls.clone().unwrap_or_default(),
            proxy: config.proxy.clone(),
        };
        Self::from_params(params, Duration::from_millis(config.connect_timeout_ms))
    }

    /// Builds the options, loading the configured certificates.
    pub(crate) fn from_params(
        params: MysqlConnectParams,
        timeout: Duration,
    ) -> Result<Self, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        let url = params.url.as_deref().map(parse_url).transpose();
        let params = match url.map_err(invalid)? {
            Some(url) => params.with_url(&url),
            None => params,
        };
        let mode = match params.mode.unwrap_or_default() {
            // I10: the server asks for a token as a cleartext password.
            MysqlTlsMode::Prefer if params.identity.is_some() => MysqlTlsMode::Require,
            mode => mode,
        };
        let host = params.host.unwrap_or_else(|| "localhost".to_owned());
        let identity = params
            .identity
            .map(|identity| identity.open(IdentityTarget::Database, &host, params.proxy.as_ref()));
        let ca_file = params.ca_file.or(params.tls.ca_file.clone());
        let tls = tls_config(mode, ca_file.as_deref(), params.tls.identity().as_ref())?;
        Ok(Self {
            host,
            identity,
            port: params.port.unwrap_or(DEFAULT_PORT),
            user: params.user.unwrap_or_else(|| "root".to_owned()),
            password: params.password,
            database: params.database,
            mode,
            tls: tls.map(Arc::new),
            proxy: params.proxy.as_ref().map(ProxySettings::open).transpose()?,
            timeout,
            size_limit: MessageSizeLimit::default(),
        })
    }

    pub(crate) fn is_local(&self) -> bool {
        self.host.starts_with('/')
    }
}

/// Formats the server as `host:port` or the socket path, for use in messages.
impl fmt::Display for MysqlConnectOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.host {
            socket if self.is_local() => f.write_str(socket),
            ip if ip.contains(':') => write!(f, "[{ip}]:{}", self.port),
            name => write!(f, "{name}:{}", self.port),
        }
    }
}

/// Parses `mysql://user:password@host:port/database`. The scheme `mariadb://` is equivalent.
pub(crate) fn parse_url(text: &str) -> Result<Url, String> {
    // Discard the parser's error, because it may quote part of the password.
    let url = Url::parse(text.trim()).map_err(|_| {
        "the connection string is not a valid URL. Use \
         `mysql://user:password@host:3306/database`, with `%40` for an `@` in the password"
            .to_owned()
    })?;
    if !matches!(url.scheme(), "mysql" | "mariadb") {
        return Err("the connection string must start with `mysql://` or `mariadb://`".to_owned());
    }
    Ok(url)
}

/// Returns the server and TLS file of a connection string; `None` if it is malformed. `port` overrides its port.
pub fn connection_targets(
    text: &str,
    port: Option<u16>,
) -> Option<hermod_connectors_kit::connection::ConnectionTargets> {
    let params = MysqlConnectParams::default().with_url(&parse_url(text).ok()?);
    let port = port.or(params.port).unwrap_or(DEFAULT_PORT);
    let server = (params.host.unwrap_or_default(), port);
    Some((vec![server], params.ca_file.into_iter().collect()))
}

impl MysqlConnectParams {
    /// Fills in unset options from a URL. Options that are set separately take precedence.
    fn with_url(self, url: &Url) -> Self {
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let non_empty = |text: &str| (!text.is_empty()).then(|| decode(text));
        let parameter = |names: &[&str]| {
            let mut pairs = url.query_pairs();
            pairs.find_map(|(name, value)| names.contains(&&*name).then(|| value.into_owned()))
        };
        let host = url.host_str().map(|host| host.trim_matches(['[', ']']));
        let socket = parameter(&["socket", "unix_socket"]);
        Self {
            host: self.host.or(socket).or_else(|| non_empty(host?)),
            port: self.port.or(url.port()),
            user: self.user.or_else(|| non_empty(url.username())),
            password: self.password.or_else(|| url.password().map(decode)),
            database: self
                .database
                .or_else(|| non_empty(url.path().trim_start_matches('/'))),
            mode: self.mode.or_else(|| {
                parse_tls_mode(
                    &parameter(&["sslmode", "ssl-mode", "ssl_mode"])?.to_ascii_lowercase(),
                )
            }),
            ca_file: self
                .ca_file
                .or_else(|| parameter(&["sslrootcert", "ssl-ca", "ssl_ca"]).map(PathBuf::from)),
            url: None,
            identity: self.identity,
            tls: self.tls,
            proxy: self.proxy,
        }
    }
}

/// Parses a TLS mode, accepting both Hermod's names and those of the MySQL clients.
fn parse_tls_mode(name: &str) -> Option<MysqlTlsMode> {
    Some(match name {
        "disable" | "disabled" => MysqlTlsMode::Disable,
        "prefer" | "preferred" => MysqlTlsMode::Prefer,
        "require" | "required" => MysqlTlsMode::Require,
        "verify-ca" | "verify_ca" => MysqlTlsMode::VerifyCa,
        "verify-full" | "verify_identity" => MysqlTlsMode::VerifyFull,
        _ => return None,
    })
}

fn tls_config(
    mode: MysqlTlsMode,
    ca_file: Option<&Path>,
    identity: Option<&TlsClientIdentity>,
) -> Result<Option<ClientConfig>, ConnectorError> {
    let trust = match (mode, ca_file) {
        (MysqlTlsMode::Disable, _) => return Ok(None),
        (MysqlTlsMode::VerifyFull, None) => ServerTrust::Platform,
        (MysqlTlsMode::VerifyFull, Some(file)) => ServerTrust::CaFile(file.to_owned()),
        (MysqlTlsMode::VerifyCa, None) => {
            let message =
                "`sslmode: verify-ca` requires `sslrootcert`. Set it, or use `verify-full`";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }
        (MysqlTlsMode::VerifyCa | MysqlTlsMode::Require, Some(file)) => {
            ServerTrust::CaFileAnyHostname(file.to_owned())
        }
        (MysqlTlsMode::Prefer | MysqlTlsMode::Require, _) => ServerTrust::AcceptAll,
    };
    build_client_config(&trust, identity, DisabledTlsVersions::default()).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connect_options(params: MysqlConnectParams) -> MysqlConnectOptions {
        MysqlConnectOptions::from_params(params, Duration::from_secs(1)).unwrap()
    }

    #[test]
    fn separate_options_override_connection_string() {
        let url = "mysql://us%40er:p%3Ass@db.example.com:3307/shop?ssl-mode=REQUIRED";
        let from_url = connect_options(MysqlConnectParams {
            url: Some(url.to_owned()),
            ..MysqlConnectParams::default()
        });
        assert_eq!(from_url.to_string(), "db.example.com:3307");
        assert_eq!(from_url.user, "us@er");
        assert_eq!(from_url.password.as_deref(), Some("p:ss"));
        assert_eq!(from_url.database.as_deref(), Some("shop"));
        assert_eq!(from_url.mode, MysqlTlsMode::Require);
        let overridden = connect_options(MysqlConnectParams {
            url: Some(url.to_owned()),
            host: Some("::1".to_owned()),
            mode: Some(MysqlTlsMode::Disable),
            ..MysqlConnectParams::default()
        });
        assert_eq!(overridden.to_string(), "[::1]:3307");
        assert!(overridden.tls.is_none());
    }

    #[test]
    fn socket_parameter_replaces_host() {
        let url = "mysql://root@localhost/?socket=/run/mysqld/mysqld.sock".to_owned();
        let options = connect_options(MysqlConnectParams {
            url: Some(url),
            ..MysqlConnectParams::default()
        });
        assert!(options.is_local());
        assert_eq!(options.database, None);
    }

    #[test]
    fn invalid_url_error_does_not_leak_password() {
        for text in ["mysql://u:secret@host:port/", "postgres://u:secret@host/"] {
            let error = parse_url(text).unwrap_err();
            assert!(!error.contains("secret"), "{error}");
        }
    }
}
