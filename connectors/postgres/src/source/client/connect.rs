//! Connects to a server for CDC, using the same connection settings as the sink.

use std::{io, path::Path, sync::Arc, time::Duration};

use hermod_connectors_kit::connection::proxy::dial;
use hermod_sdk::{ConnectorError, ErrorKind};
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpStream, UnixStream},
    time::timeout,
};
use tokio_postgres::{
    config::{ChannelBinding, SslMode, SslNegotiation},
    tls::MakeTlsConnect,
};

use super::{
    auth::{PgLogin, PgSessionMode},
    connection::PgWireConnection,
    error::PgWireError,
    session_mark::SessionMark,
    transport::PgTransport,
};
use crate::error::hints;
use crate::{
    config::address::{PgConnectSettings, PgHost},
    source::{PostgresCdcConfig, PostgresSnapshot},
};

/// Oldest supported major version. It is the first whose `pgoutput` streams logical messages, which
/// incremental snapshots need as watermarks.
///
/// Source: PostgreSQL manual, "Release 14", logical replication.
const VERSION_MIN: u32 = 14;

/// The database to capture and the credentials for it.
#[derive(Clone)]
pub(crate) struct PgCdcEndpoint {
    settings: PgConnectSettings,
    /// The configuration, if it has secret references. They are resolved again for each connection.
    config: Option<Arc<PostgresCdcConfig>>,
    /// Set if the sessions belong to a running source.
    pub(crate) mark: Option<SessionMark>,
    /// Whether a standby will do, because the sessions only read tables.
    accepts_standby: bool,
}

impl PgCdcEndpoint {
    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn from_config(config: &PostgresCdcConfig) -> Result<Self, ConnectorError> {
        let proxy_password = config
            .proxy
            .as_ref()
            .and_then(|settings| settings.password.as_ref());
        let credentials = [config.connection_string.as_ref(), config.password.as_ref()];
        let mut secrets = credentials.into_iter().chain([proxy_password]).flatten();
        let may_rotate = secrets.any(|secret| secret.literal().is_none());
        Ok(Self {
            settings: PgConnectSettings::resolve(&config.connection_fields())?,
            config: may_rotate.then(|| Arc::new(config.clone())),
            mark: None,
            accepts_standby: config.snapshot == PostgresSnapshot::Only,
        })
    }

    /// Returns `host:port/database`, for error messages.
    pub(crate) fn display_name(&self) -> &str {
        &self.settings.display_name
    }

    /// Connects to the first suitable server.
    pub(crate) async fn connect(
        &self,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        let current = self.config.as_deref().map(Self::from_config).transpose()?;
        let endpoint = current.as_ref().unwrap_or(self);
        let mut connection = endpoint.connect_any(session_mode).await?;

        if let Some(mark) = self.mark {
            match connection.query(&mark.lock_statement()).await {
                // If advisory locks are denied, a successor waits for the server's timeout instead.
                Ok(_) | Err(PgWireError::Server(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(connection)
    }

    async fn connect_any(
        &self,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        let mut errors = Vec::new();
        for server in &self.settings.servers {
            let connect_timeout = self.settings.connect_timeout;
            let result = timeout(connect_timeout, self.connect_to(server, session_mode)).await;
            match result.unwrap_or_else(|_| Err(connect_timeout_error(server, connect_timeout))) {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(error),
            }
        }
        if errors.len() > 1 {
            let reports: Vec<_> = errors.iter().map(ConnectorError::report).collect();
            let display_name = self.display_name();
            let message = format!(
                "cannot connect to any server of `{display_name}`: {}",
                reports.join("; ")
            );
            return Err(errors[0].reworded(message));
        }
        let no_hosts = || ConnectorError::new(ErrorKind::Internal, "no host is configured");
        Err(errors.pop().unwrap_or_else(no_hosts))
    }

    async fn connect_to(
        &self,
        server: &PgHost,
        session_mode: PgSessionMode,
    ) -> Result<PgWireConnection, ConnectorError> {
        // Unix sockets do not use TLS.
        let modes = if server.is_unix_socket() {
            &[SslMode::Disable]
        } else {
            self.settings.modes
        };
        let login = Self::login(&self.settings.login_options(server).await?, session_mode)?;
        let mut modes = modes.iter().peekable();
        while let Some(mode) = modes.next() {
            let transport = self.open_transport(server, *mode).await?;
            match PgWireConnection::open(transport, &login).await {
                // `pg_hba.conf` may require the other TLS mode.
                Err(error) if modes.peek().is_some() && error.code() == Some("28000") => {}
                Err(error) => return Err(startup_error(server, error)),
                Ok(mut connection) => {
                    check_server(&mut connection, server, self.accepts_standby).await?;
                    lift_timeouts(&mut connection).await?;
                    return Ok(connection);
                }
            }
        }
        let message = "no TLS mode is left to try";
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }

    fn login(
        options: &tokio_postgres::Config,
        session_mode: PgSessionMode,
    ) -> Result<PgLogin, ConnectorError> {
        let user = match options.get_user() {
            Some(user) => user.to_owned(),
            // Default to the operating system user, as libpq does.
            None => std::env::var("USER").map_err(|_| {
                let message =
                    "`user` is not set, and the `USER` environment variable is missing; set `user`";
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            })?,
        };
        Ok(PgLogin {
            user,
            password: options.get_password().unwrap_or_default().to_vec(),
            database: options.get_dbname().map(str::to_owned),
            options: options.get_options().map(str::to_owned),
            application_name: options.get_application_name().map(str::to_owned),
            allows_channel_binding: options.get_channel_binding() != ChannelBinding::Disable,
            requires_channel_binding: options.get_channel_binding() == ChannelBinding::Require,
            session_mode,
        })
    }

    async fn open_transport(
        &self,
        server: &PgHost,
        mode: SslMode,
    ) -> Result<PgTransport, ConnectorError> {
        let to_error = |error| connect_error(server, error);
        if server.is_unix_socket() {
            let socket = Path::new(&server.host).join(format!(".s.PGSQL.{}", server.port));
            let stream = UnixStream::connect(socket).await.map_err(to_error)?;
            return Ok(PgTransport::Unix(stream));
        }
        let address = server.address.map(|ip| ip.to_string());
        let host = address.as_deref().unwrap_or(&server.host);
        let stream = dial(self.settings.proxy.as_ref(), host, server.port).await;
        let mut stream = stream.map_err(to_error)?;
        stream.set_nodelay(true).map_err(to_error)?;
        self.settings.set_keepalive(&stream).map_err(to_error)?;
        if mode == SslMode::Disable {
            return Ok(PgTransport::Plain(stream));
        }
        let sends_ssl_request =
            self.settings.options.get_ssl_negotiation() == SslNegotiation::Postgres;
        if sends_ssl_request && !offers_tls(&mut stream).await.map_err(to_error)? {
            if mode == SslMode::Prefer {
                return Ok(PgTransport::Plain(stream));
            }
            return Err(hints::tls_unsupported(&server.display_name()));
        }
        let mut tls = self.settings.tls.clone();
        // Reuse the driver's TLS connector, which holds the configured roots and client
        // certificate.
        let driver = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls, &server.host);
        let Ok(driver) = driver;
        let name = ServerName::try_from(server.host.clone()).map_err(|error| {
            let message = format!("`{}` is not a valid TLS server name", server.host);
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
        })?;
        let stream = driver
            .0
            .connector
            .connect(name, stream)
            .await
            .map_err(to_error)?;
        Ok(PgTransport::Tls(Box::new(stream)))
    }
}

/// Sends an `SSLRequest` and returns whether the server accepts it.
async fn offers_tls(stream: &mut TcpStream) -> io::Result<bool> {
    let mut request = bytes::BytesMut::new();
    frontend::ssl_request(&mut request);
    stream.write_all(&request).await?;
    // Read exactly one byte: anything after it is part of the TLS handshake.
    Ok(stream.read_u8().await? == b'S')
}

/// Rejects standbys (no watermarks or slot), connection poolers (no persistent session) and
/// unsupported versions.
async fn check_server(
    connection: &mut PgWireConnection,
    server: &PgHost,
    accepts_standby: bool,
) -> Result<(), ConnectorError> {
    let query = "SELECT pg_backend_pid(), pg_is_in_recovery()";
    let rows = connection
        .query(query)
        .await
        .map_err(ConnectorError::from)?;
    let cell = |index: usize| rows.first().and_then(|row| row.get(index)?.as_deref());
    if cell(0) != Some(&*connection.backend_pid().to_string()) {
        let message = format!(
            "`{}` is a connection pooler such as PgBouncer, but CDC requires a dedicated \
             session; connect directly to the server, usually on port 5432",
            server.display_name()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    if connection.version() < VERSION_MIN {
        let message = format!(
            "`{}` runs PostgreSQL {}, but CDC requires version {VERSION_MIN} or later",
            server.display_name(),
            connection.version()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    if cell(1) == Some("t") && !accepts_standby {
        let message = format!(
            "`{}` is a standby; connect to the primary, or list all servers separated by commas \
             so that Hermod can find it",
            server.display_name()
        );
        return Err(ConnectorError::new(ErrorKind::Unavailable, message));
    }
    Ok(())
}

/// Disables the timeouts that cannot be startup parameters, because older servers would reject them.
async fn lift_timeouts(connection: &mut PgWireConnection) -> Result<(), ConnectorError> {
    let sql = match connection.version() {
        ..17 => "SET idle_session_timeout = 0",
        _ => "SET idle_session_timeout = 0; SET transaction_timeout = 0",
    };
    connection.query(sql).await?;
    Ok(())
}

fn startup_error(server: &PgHost, wire_error: PgWireError) -> ConnectorError {
    if let PgWireError::Server(response) = &wire_error
        && response.message.contains("unsupported startup parameter")
    {
        let message = format!(
            "`{}` is PgBouncer, which rejects a startup parameter that CDC requires ({}); \
             connect directly to the server, usually on port 5432",
            server.display_name(),
            response.message
        );
        return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
    }
    match wire_error {
        PgWireError::Io(error) => connect_error(server, error),
        wire_error => wire_error.into(),
    }
}

fn connect_error(server: &PgHost, error: io::Error) -> ConnectorError {
    hints::connect_failure(&server.display_name(), &error).with_source(error)
}

fn connect_timeout_error(server: &PgHost, limit: Duration) -> ConnectorError {
    let (display_name, limit) = (server.display_name(), limit.as_millis());
    let message = format!("connecting to `{display_name}` timed out after {limit} ms");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
