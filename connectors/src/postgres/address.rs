//! Where the database is and how it is spoken to.

use std::{io, net::IpAddr, path::Path, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};
use rustls::ClientConfig;
use socket2::TcpKeepalive;
use tokio::net::TcpStream;
use tokio_postgres::config::{SslMode, SslNegotiation};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::{
    PostgresTlsMode,
    access::{Access, default_application_name, default_connect_timeout_ms},
    keyword::{Keepalive, Settings, TlsSettings},
};
use crate::connection::{
    self,
    proxy::{Proxy, ProxySettings},
    tls::{Trust, client_config_as},
    watch::{self, COUNT, IDLE, INTERVAL},
};

/// Longest time for connecting to one server: without any limit nobody would hear of it.
const CONNECT_MAX: Duration = Duration::from_mins(10);

/// A database's address with everything that connecting needs.
#[derive(Clone)]
pub(super) struct Address {
    pub(super) servers: Vec<Server>,
    /// Whether they are tried in a random order.
    pub(super) is_random: bool,
    /// User, database and so on, without a server.
    pub(super) options: tokio_postgres::Config,
    /// What is tried on each server: the next only where the server refuses the one before for how it is encrypted.
    pub(super) modes: &'static [SslMode],
    pub(super) tls: MakeRustlsConnect,
    pub(super) proxy: Option<Proxy>,
    /// Longest time for connecting to one server.
    pub(super) limit: Duration,
    /// `host:port/database`, for errors.
    pub(super) shown: String,
}

/// One of the servers that may hold the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Server {
    /// Host name, IP address, or the folder of a Unix socket.
    pub(super) host: String,
    /// Where it is, if that is not to be found out from its name.
    pub(super) address: Option<IpAddr>,
    pub(super) port: u16,
}

impl Server {
    pub(super) fn is_local(&self) -> bool {
        self.host.starts_with('/')
    }

    pub(super) fn shown(&self) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            return format!("[{host}]:{port}");
        }
        format!("{host}:{port}")
    }
}

impl Address {
    /// Resolves secrets and reads the certificates that are named.
    pub(super) fn of(access: &Access<'_>) -> Result<Self, ConnectorError> {
        let wrong = |message: String| ConnectorError::new(ErrorKind::Auth, message);
        let mut settings = access.settings()?;
        // What stands in a key of its own counts more.
        settings.tls.mode = access.sslmode.or(settings.tls.mode);
        if let Some(authorities) = access.authorities() {
            settings.tls.authorities = Some(authorities.to_owned());
        }
        if let Some(identity) = access
            .tls
            .and_then(connection::access::TlsSettings::identity)
        {
            settings.tls.certificate = Some(identity.certificate);
            settings.tls.key = Some(identity.key);
        }
        if access.connect_timeout_ms != default_connect_timeout_ms() {
            let limit = Duration::from_millis(access.connect_timeout_ms);
            settings.connect_timeout = Some(limit);
        }
        if access.application_name != default_application_name() {
            settings.application_name = Some(access.application_name.to_owned());
        }
        let servers = servers(&settings).map_err(wrong)?;
        let timeout = Duration::from_millis(access.timeout_ms);
        let mut options = options(&settings, timeout);
        let (modes, tls) = encryption(&settings.tls)?;
        if settings.tls.is_direct {
            options.ssl_negotiation(SslNegotiation::Direct);
        }
        let ours = Duration::from_millis(default_connect_timeout_ms());
        Ok(Self {
            shown: shown(&servers, &options),
            proxy: access.proxy.map(ProxySettings::open).transpose()?,
            limit: settings
                .connect_timeout
                .map_or(ours, |limit| limit.min(CONNECT_MAX)),
            is_random: settings.is_random,
            tls: MakeRustlsConnect::new(tls),
            servers,
            options,
            modes,
        })
    }

    /// Has the machine find out that the server vanished without a word.
    pub(super) fn watch(&self, stream: &TcpStream) -> io::Result<()> {
        let options = &self.options;
        let mut keepalive = TcpKeepalive::new().with_time(options.get_keepalives_idle());
        if let Some(interval) = options.get_keepalives_interval() {
            keepalive = keepalive.with_interval(interval);
        }
        if let Some(count) = options.get_keepalives_retries() {
            keepalive = keepalive.with_retries(count);
        }
        let keepalive = options.get_keepalives().then_some(&keepalive);
        watch::watch(stream, keepalive, options.get_tcp_user_timeout().copied())
    }
}

/// Returns the servers and TLS files of a connection string; `None` if it is malformed.
pub(crate) fn connection_targets(text: &str) -> Option<connection::ConnectionTargets> {
    let settings = Settings::of(&super::conninfo::read(text).ok()?).ok()?;
    let mut hosts = Vec::new();
    for server in servers(&settings).ok()? {
        if server.address.is_none() || server.is_local() {
            hosts.push((server.host, server.port));
        }
        hosts.extend(server.address.map(|ip| (ip.to_string(), server.port)));
    }
    let tls = settings.tls;
    let files = [tls.authorities, tls.certificate, tls.key];
    Some((hosts, files.into_iter().flatten().collect()))
}

/// Pairs hosts, their addresses and their ports, as libpq does.
fn servers(settings: &Settings) -> Result<Vec<Server>, String> {
    let (hosts, addresses, ports) = (&settings.hosts, &settings.addresses, &settings.ports);
    let count = hosts.len().max(addresses.len()).max(1);
    let differs = |length: usize| length > 1 && length != count;
    if differs(hosts.len()) || differs(addresses.len()) || differs(ports.len()) {
        return Err(format!(
            "the address names {} hosts, {} IP addresses and {} ports, which do not go together; name one port, or one for each host",
            hosts.len(),
            addresses.len(),
            ports.len()
        ));
    }
    let server = |at: usize| {
        let address = addresses.get(at).copied().flatten();
        let host = hosts.get(at).filter(|host| !host.is_empty()).cloned();
        let port = ports.get(at).or(ports.first()).copied().flatten();
        Server {
            host: host.unwrap_or_else(|| {
                address.map_or_else(|| "localhost".to_owned(), |address| address.to_string())
            }),
            address,
            port: port.unwrap_or(5432),
        }
    };
    Ok((0..count).map(server).collect())
}

fn options(settings: &Settings, timeout: Duration) -> tokio_postgres::Config {
    let mut options = tokio_postgres::Config::new();
    if let Some(user) = &settings.user {
        options.user(user);
    }
    // Without one, the server is to say that it wants one.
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
    // A server that vanished without a word is noticed, whether something is sent or not.
    let Keepalive {
        is_off,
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

fn encryption(
    settings: &TlsSettings,
) -> Result<(&'static [SslMode], ClientConfig), ConnectorError> {
    use PostgresTlsMode::{Allow, Disable, Prefer, Require, VerifyCa, VerifyFull};
    let wrong = |message: &str| ConnectorError::new(ErrorKind::Auth, message);
    let authorities = settings.authorities.as_deref();
    let trusts_machine = authorities == Some(Path::new("system"));
    let mode = settings
        .mode
        .unwrap_or(if trusts_machine { VerifyFull } else { Prefer });
    let modes: &[SslMode] = match mode {
        Disable => &[SslMode::Disable],
        Allow => &[SslMode::Disable, SslMode::Require],
        Prefer => &[SslMode::Prefer, SslMode::Disable],
        Require | VerifyCa | VerifyFull => &[SslMode::Require],
    };
    if settings.is_direct && modes != [SslMode::Require] {
        return Err(wrong(
            "`sslnegotiation=direct` needs `sslmode` `require` or stronger",
        ));
    }
    let trust = match (mode, authorities) {
        (Disable, _) => Trust::Nobody,
        (VerifyFull, None) => Trust::Platform,
        (VerifyFull, Some(_)) if trusts_machine => Trust::Platform,
        (_, Some(_)) if trusts_machine => {
            return Err(wrong(
                "`sslrootcert=system` needs `sslmode=verify-full`: any site has a certificate of some public authority",
            ));
        }
        (VerifyFull, Some(file)) => Trust::Authority(file.to_owned()),
        (VerifyCa, None) => {
            return Err(wrong(
                "`sslmode=verify-ca` needs `sslrootcert`; or write `verify-full`",
            ));
        }
        (_, Some(file)) => Trust::AnyNameOf(file.to_owned()),
        (Allow | Prefer | Require, None) => Trust::Anyone,
    };
    let identity = settings.identity().map_err(|message| wrong(&message))?;
    let mut tls = client_config_as(&trust, identity.as_ref(), settings.versions)?;
    tls.enable_sni = !settings.hides_name;
    if settings.is_direct {
        tls.alpn_protocols = vec![b"postgresql".to_vec()];
    }
    Ok((modes, tls))
}

fn shown(servers: &[Server], options: &tokio_postgres::Config) -> String {
    let servers: Vec<_> = servers.iter().map(Server::shown).collect();
    let servers = servers.join(",");
    match options.get_dbname().or(options.get_user()) {
        Some(name) => format!("{servers}/{name}"),
        None => servers,
    }
}

#[cfg(test)]
mod tests;
