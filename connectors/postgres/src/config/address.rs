//! Resolved connection settings: servers, driver options and TLS.

use std::{io, net::IpAddr, path::Path, time::Duration};

use hermod_connectors_kit::connection::{
    self,
    identity::{Identity, IdentityTarget},
    keepalive::{self, COUNT, IDLE, INTERVAL},
    proxy::{ProxySelector, ProxySettings},
    tls::{ServerTrust, build_client_config},
};
use hermod_connectors_sql::tls_mode::PostgresTlsMode;
use hermod_sdk::{ConnectorError, ErrorKind};
use rustls::ClientConfig;
use socket2::TcpKeepalive;
use tokio::net::TcpStream;
use tokio_postgres::config::{SslMode, SslNegotiation};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    PgConnectionFields, default_application_name, default_connect_timeout_ms,
    keyword::{ConninfoKeepalive, ConninfoSettings, ConninfoTls},
};

/// Upper bound on the connect timeout for one server. Without one, a hung attempt would never be
/// reported.
const CONNECT_TIMEOUT_MAX: Duration = Duration::from_mins(10);

/// Everything needed to connect to a database.
#[derive(Clone)]
pub(crate) struct PgConnectSettings {
    pub(crate) servers: Vec<PgHost>,
    /// Whether the servers are tried in random order.
    pub(crate) shuffle_servers: bool,
    /// Driver options such as user and database, without a host.
    pub(crate) options: tokio_postgres::Config,
    /// TLS modes to try on each server. The next one is tried only if the server rejects the
    /// previous one because of its encryption.
    pub(crate) modes: &'static [SslMode],
    pub(crate) tls: MakeRustlsConnect,
    pub(crate) proxy: Option<ProxySelector>,
    /// The source of tokens that replace the password.
    identity: Option<Identity>,
    /// Connect timeout for one server.
    pub(crate) connect_timeout: Duration,
    /// `host:port/database`, for error messages.
    pub(crate) display_name: String,
}

/// One of the servers that may host the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PgHost {
    /// Host name, IP address, or Unix socket directory.
    pub(crate) host: String,
    /// IP address to use instead of resolving the host name.
    pub(crate) address: Option<IpAddr>,
    pub(crate) port: u16,
}

impl PgHost {
    pub(crate) fn is_unix_socket(&self) -> bool {
        self.host.starts_with('/')
    }

    pub(crate) fn display_name(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            return format!("[{host}]:{port}");
        }
        format!("{host}:{port}")
    }
}

impl PgConnectSettings {
    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn resolve(fields: &PgConnectionFields<'_>) -> Result<Self, ConnectorError> {
        let config_error =
            |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        let mut settings = fields.settings()?;
        // Separate fields take precedence over the connection string.
        settings.tls.mode = fields.sslmode.or(settings.tls.mode);
        // I10: the server asks for a token as a cleartext password.
        let is_optional = matches!(
            settings.tls.mode,
            None | Some(PostgresTlsMode::Allow | PostgresTlsMode::Prefer)
        );
        let uses_system_roots =
            fields.ca_file().or(settings.tls.ca_file.as_deref()) == Some(Path::new("system"));
        if fields.identity.is_some() && is_optional && !uses_system_roots {
            settings.tls.mode = Some(PostgresTlsMode::Require);
        }
        if let Some(ca_file) = fields.ca_file() {
            settings.tls.ca_file = Some(ca_file.to_owned());
        }
        if let Some(identity) = fields
            .tls
            .and_then(connection::access::TlsSettings::identity)
        {
            settings.tls.certificate = Some(identity.certificate);
            settings.tls.key = Some(identity.key);
        }
        if fields.connect_timeout_ms != default_connect_timeout_ms() {
            let connect_timeout = Duration::from_millis(fields.connect_timeout_ms);
            settings.connect_timeout = Some(connect_timeout);
        }
        if fields.application_name != default_application_name() {
            settings.application_name = Some(fields.application_name.to_owned());
        }
        let servers = servers(&settings).map_err(config_error)?;
        let timeout = Duration::from_millis(fields.timeout_ms);
        let mut options = driver_options(&settings, timeout);
        let (modes, tls) = tls_config(&settings.tls)?;
        if settings.tls.is_direct {
            options.ssl_negotiation(SslNegotiation::Direct);
        }
        let default_timeout = Duration::from_millis(default_connect_timeout_ms());
        Ok(Self {
            display_name: display_name(&servers, &options),
            proxy: fields.proxy.map(ProxySettings::open).transpose()?,
            connect_timeout: settings
                .connect_timeout
                .map_or(default_timeout, |connect_timeout| {
                    connect_timeout.min(CONNECT_TIMEOUT_MAX)
                }),
            identity: fields.identity.map(|identity| {
                let host = servers.first().map_or("", |server| &server.host);
                identity.open(IdentityTarget::Database, host, fields.proxy)
            }),
            shuffle_servers: settings.shuffle_servers,
            tls: MakeRustlsConnect::new(tls),
            servers,
            options,
            modes,
        })
    }

    /// Returns the driver options for a login at `server`, with a fresh token as the password if
    /// there is an identity.
    pub(crate) async fn login_options(
        &self,
        server: &PgHost,
    ) -> Result<tokio_postgres::Config, ConnectorError> {
        let mut options = self.options.clone();
        if let Some(identity) = &self.identity {
            let user = self.options.get_user().ok_or_else(|| {
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, "`identity` requires a `user`")
            })?;
            options.password(
                identity
                    .database_password((&server.host, server.port), user)
                    .await?,
            );
        }
        Ok(options)
    }

    /// Enables TCP keepalive and the user timeout, so that the OS detects a dead server.
    pub(crate) fn set_keepalive(&self, stream: &TcpStream) -> io::Result<()> {
        let options = &self.options;
        let mut keepalive = TcpKeepalive::new().with_time(options.get_keepalives_idle());
        if let Some(interval) = options.get_keepalives_interval() {
            keepalive = keepalive.with_interval(interval);
        }
        if let Some(count) = options.get_keepalives_retries() {
            keepalive = keepalive.with_retries(count);
        }
        let keepalive = options.get_keepalives().then_some(&keepalive);
        keepalive::set_keepalive(stream, keepalive, options.get_tcp_user_timeout().copied())
    }
}

/// Returns the servers and TLS files of a connection string; `None` if it is malformed.
pub fn connection_targets(text: &str) -> Option<connection::ConnectionTargets> {
    let settings = ConninfoSettings::from_pairs(&super::conninfo::parse(text).ok()?).ok()?;
    let mut hosts = Vec::new();
    for server in servers(&settings).ok()? {
        if server.address.is_none() || server.is_unix_socket() {
            hosts.push((server.host, server.port));
        }
        hosts.extend(server.address.map(|ip| (ip.to_string(), server.port)));
    }
    let tls = settings.tls;
    let files = [tls.ca_file, tls.certificate, tls.key];
    Some((hosts, files.into_iter().flatten().collect()))
}

/// Pairs hosts with their IP addresses and ports, as libpq does.
fn servers(settings: &ConninfoSettings) -> Result<Vec<PgHost>, String> {
    let (hosts, addresses, ports) = (&settings.hosts, &settings.addresses, &settings.ports);
    let count = hosts.len().max(addresses.len()).max(1);
    let is_mismatched = |length: usize| length > 1 && length != count;
    if is_mismatched(hosts.len()) || is_mismatched(addresses.len()) || is_mismatched(ports.len()) {
        return Err(format!(
            "the connection settings list {} hosts, {} IP addresses and {} ports, which do not \
             match. Specify either one port or one per host",
            hosts.len(),
            addresses.len(),
            ports.len()
        ));
    }
    let server = |index: usize| {
        let address = addresses.get(index).copied().flatten();
        let host = hosts.get(index).filter(|host| !host.is_empty()).cloned();
        let port = ports.get(index).or(ports.first()).copied().flatten();
        PgHost {
            host: host.unwrap_or_else(|| {
                address.map_or_else(|| "localhost".to_owned(), |address| address.to_string())
            }),
            address,
            port: port.unwrap_or(5432),
        }
    };
    Ok((0..count).map(server).collect())
}

fn driver_options(settings: &ConninfoSettings, timeout: Duration) -> tokio_postgres::Config {
    let mut options = tokio_postgres::Config::new();
    if let Some(user) = &settings.user {
        options.user(user);
    }
    // Without a password, send an empty one, so that the server reports that one is required.
    options.password(settings.password.as_deref().unwrap_or_default());
    if let Some(dbname) = &settings.dbname {
        options.dbname(dbname);
    }
    if let Some(text) = &settings.options {
        options.options(text);
    }
    if let Some(binding) = settings.channel_binding {
        options.channel_binding(binding);
    }
    let name = settings.application_name.clone();
    let name = name.or_else(|| settings.fallback_application_name.clone());
    options.application_name(name.unwrap_or_else(default_application_name));
    // Detect a dead server on both idle and busy connections.
    let ConninfoKeepalive {
        is_disabled: is_off,
        idle,
        interval,
        count,
        user_timeout,
    } = settings.keepalive;
    options
        .keepalives(!is_off)
        .keepalives_idle(idle.unwrap_or(IDLE))
        .keepalives_interval(interval.unwrap_or(INTERVAL))
        .keepalives_retries(count.unwrap_or(COUNT))
        .tcp_user_timeout(user_timeout.unwrap_or(timeout));
    options
}

fn tls_config(
    settings: &ConninfoTls,
) -> Result<(&'static [SslMode], ClientConfig), ConnectorError> {
    use PostgresTlsMode::{Allow, Disable, Prefer, Require, VerifyCa, VerifyFull};
    let config_error = |message: &str| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
    let ca_file = settings.ca_file.as_deref();
    let uses_system_roots = ca_file == Some(Path::new("system"));
    let mode = settings.mode.unwrap_or(if uses_system_roots {
        VerifyFull
    } else {
        Prefer
    });
    let modes: &[SslMode] = match mode {
        Disable => &[SslMode::Disable],
        Allow => &[SslMode::Disable, SslMode::Require],
        Prefer => &[SslMode::Prefer, SslMode::Disable],
        _ => &[SslMode::Require],
    };
    if settings.is_direct && modes != [SslMode::Require] {
        return Err(config_error(
            "`sslnegotiation=direct` requires an `sslmode` of `require` or stronger",
        ));
    }
    let trust = match (mode, ca_file) {
        (Disable, _) => ServerTrust::RejectAll,
        (VerifyFull, Some(_)) if uses_system_roots => ServerTrust::Platform,
        (_, Some(_)) if uses_system_roots => {
            return Err(config_error(
                "`sslrootcert=system` requires `sslmode=verify-full`, because anyone can obtain \
                 a certificate from a public CA",
            ));
        }
        (VerifyFull, Some(file)) => ServerTrust::CaFile(file.to_owned()),
        (VerifyCa, None) => {
            return Err(config_error(
                "`sslmode=verify-ca` requires `sslrootcert`. Set it, or use `verify-full`",
            ));
        }
        (_, Some(file)) => ServerTrust::CaFileAnyHostname(file.to_owned()),
        (Allow | Prefer | Require, None) => ServerTrust::AcceptAll,
        // `verify-full`, and any mode added later.
        (_, None) => ServerTrust::Platform,
    };
    let identity = settings
        .identity()
        .map_err(|message| config_error(&message))?;
    let mut tls = build_client_config(&trust, identity.as_ref(), settings.versions)?;
    tls.enable_sni = !settings.is_sni_disabled;
    if settings.is_direct {
        tls.alpn_protocols = vec![b"postgresql".to_vec()];
    }
    Ok((modes, tls))
}

fn display_name(servers: &[PgHost], options: &tokio_postgres::Config) -> String {
    let servers: Vec<_> = servers.iter().map(PgHost::display_name).collect();
    let servers = servers.join(",");
    match options.get_dbname().or(options.get_user()) {
        Some(name) => format!("{servers}/{name}"),
        None => servers,
    }
}

#[cfg(test)]
mod tests;
