//! Reaching a server: all that capture takes from the address that sinks use as well.

use std::{io, path::Path, sync::Arc, time::Duration};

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
    PostgresCaptureConfig,
    connection::Connection,
    failure::Failure,
    login::{Login, Purpose},
    transport::Transport,
};
use crate::{
    connection::proxy::dial,
    postgres::address::{Address, Server},
};

/// The first main version whose stream tells of marks, without which nothing can be read beside it.
///
/// Source: PostgreSQL manual, "Release 14", logical replication.
const VERSION_MIN: u32 = 14;

/// Where the database is, and who asks.
#[derive(Clone)]
pub(crate) struct Origin {
    address: Address,
    /// The configuration, where its secrets are references: they are read again for each connection.
    config: Option<Arc<PostgresCaptureConfig>>,
}

impl Origin {
    /// Resolves secrets and reads the certificates that are named.
    pub(super) fn of(config: &PostgresCaptureConfig) -> Result<Self, ConnectorError> {
        let proxy = config.proxy.as_ref().and_then(|it| it.password.as_ref());
        let own = [config.connection_string.as_ref(), config.password.as_ref()];
        let mut secrets = own.into_iter().chain([proxy]).flatten();
        let may_rotate = secrets.any(|secret| secret.literal().is_none());
        Ok(Self {
            address: Address::of(&config.access())?,
            config: may_rotate.then(|| Arc::new(config.clone())),
        })
    }

    /// Returns `host:port/database`, for messages.
    pub(super) fn shown(&self) -> &str {
        &self.address.shown
    }

    /// Connects to the first server that is no standby.
    pub(super) async fn connect(&self, purpose: Purpose) -> Result<Connection, ConnectorError> {
        let current = self.config.as_deref().map(Self::of).transpose()?;
        current.as_ref().unwrap_or(self).dial(purpose).await
    }

    async fn dial(&self, purpose: Purpose) -> Result<Connection, ConnectorError> {
        let mut failures = Vec::new();
        for server in &self.address.servers {
            let limit = self.address.limit;
            let reached = timeout(limit, self.reach(server, purpose)).await;
            match reached.unwrap_or_else(|_| Err(too_long(server, limit))) {
                Ok(connection) => return Ok(connection),
                Err(error) => failures.push(error),
            }
        }
        if failures.len() > 1 {
            let reports: Vec<_> = failures.iter().map(ConnectorError::report).collect();
            let shown = self.shown();
            let message = format!("no server of `{shown}` can be used: {}", reports.join("; "));
            return Err(ConnectorError::new(failures[0].kind(), message));
        }
        let nobody = || ConnectorError::new(ErrorKind::Internal, "the address names no server");
        Err(failures.pop().unwrap_or_else(nobody))
    }

    async fn reach(&self, server: &Server, purpose: Purpose) -> Result<Connection, ConnectorError> {
        // A Unix socket is not encrypted.
        let modes = if server.is_local() {
            &[SslMode::Disable]
        } else {
            self.address.modes
        };
        let login = self.login(purpose)?;
        let mut modes = modes.iter().peekable();
        while let Some(mode) = modes.next() {
            let transport = self.transport(server, *mode).await?;
            match Connection::open(transport, &login).await {
                // `pg_hba.conf` may want it encrypted, or not.
                Err(failure) if modes.peek().is_some() && failure.code() == Some("28000") => {}
                Err(failure) => return Err(refused(server, failure)),
                Ok(mut connection) => {
                    check(&mut connection, server).await?;
                    return Ok(connection);
                }
            }
        }
        let message = "no way to connect is left";
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }

    fn login(&self, purpose: Purpose) -> Result<Login, ConnectorError> {
        let options = &self.address.options;
        let user = match options.get_user() {
            Some(user) => user.to_owned(),
            // As libpq does it: the one that Hermod runs as.
            None => std::env::var("USER").map_err(|_| {
                let message =
                    "the address names no `user`, and the machine does not say who runs Hermod";
                ConnectorError::new(ErrorKind::Auth, message)
            })?,
        };
        Ok(Login {
            user,
            password: options.get_password().unwrap_or_default().to_vec(),
            database: options.get_dbname().map(str::to_owned),
            options: options.get_options().map(str::to_owned),
            application_name: options.get_application_name().map(str::to_owned),
            binds: options.get_channel_binding() != ChannelBinding::Disable,
            must_bind: options.get_channel_binding() == ChannelBinding::Require,
            purpose,
        })
    }

    async fn transport(&self, server: &Server, mode: SslMode) -> Result<Transport, ConnectorError> {
        let failed = |error| unreachable(server, error);
        if server.is_local() {
            let socket = Path::new(&server.host).join(format!(".s.PGSQL.{}", server.port));
            let stream = UnixStream::connect(socket).await.map_err(failed)?;
            return Ok(Transport::Local(stream));
        }
        let address = server.address.map(|ip| ip.to_string());
        let place = address.as_deref().unwrap_or(&server.host);
        let stream = dial(self.address.proxy.as_ref(), place, server.port).await;
        let mut stream = stream.map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        self.address.watch(&stream).map_err(failed)?;
        if mode == SslMode::Disable {
            return Ok(Transport::Plain(stream));
        }
        let asks = self.address.options.get_ssl_negotiation() == SslNegotiation::Postgres;
        if asks && !offers_tls(&mut stream).await.map_err(failed)? {
            if mode == SslMode::Prefer {
                return Ok(Transport::Plain(stream));
            }
            let message = format!(
                "`{}` does not speak TLS, and `sslmode` wants it",
                server.shown()
            );
            return Err(ConnectorError::new(ErrorKind::Auth, message));
        }
        let mut tls = self.address.tls.clone();
        // The connector that the driver would use: it holds the trust and the certificate of this address.
        let driver = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls, &server.host);
        let Ok(driver) = driver;
        let name = ServerName::try_from(server.host.clone()).map_err(|error| {
            let message = format!("`{}` is no name that a certificate could have", server.host);
            ConnectorError::new(ErrorKind::Auth, message).with_source(error)
        })?;
        let stream = driver
            .0
            .connector
            .connect(name, stream)
            .await
            .map_err(failed)?;
        Ok(Transport::Tls(Box::new(stream)))
    }
}

/// Asks whether the server speaks TLS.
async fn offers_tls(stream: &mut TcpStream) -> io::Result<bool> {
    let mut request = bytes::BytesMut::new();
    frontend::ssl_request(&mut request);
    stream.write_all(&request).await?;
    // One byte and no more: what follows it belongs to TLS.
    Ok(stream.read_u8().await? == b'S')
}

/// Refuses a standby, which takes no marks and has no slot, a pooler, behind which no session lasts, and an old server.
async fn check(connection: &mut Connection, server: &Server) -> Result<(), ConnectorError> {
    let query = "SELECT pg_backend_pid(), pg_is_in_recovery()";
    let rows = connection
        .query(query)
        .await
        .map_err(ConnectorError::from)?;
    let cell = |at: usize| rows.first().and_then(|row| row.get(at)?.as_deref());
    if cell(0) != Some(&*connection.process().to_string()) {
        let message = format!(
            "`{}` is a pooler such as PgBouncer: change capture needs a session of its own; name the server itself, often on port 5432",
            server.shown()
        );
        return Err(ConnectorError::new(ErrorKind::Auth, message));
    }
    if connection.version() < VERSION_MIN {
        let message = format!(
            "`{}` runs PostgreSQL {}; change capture needs {VERSION_MIN} or later",
            server.shown(),
            connection.version()
        );
        return Err(ConnectorError::new(ErrorKind::Auth, message));
    }
    if cell(1) == Some("t") {
        let message = format!(
            "`{}` is a standby; name the primary, or all servers with commas between them, and the primary is found",
            server.shown()
        );
        return Err(ConnectorError::new(ErrorKind::Unavailable, message));
    }
    Ok(())
}

fn refused(server: &Server, failure: Failure) -> ConnectorError {
    if let Failure::Refused(refusal) = &failure
        && refusal.message.contains("unsupported startup parameter")
    {
        let message = format!(
            "`{}` is PgBouncer, which refuses what change capture needs ({}); name the server itself, often on port 5432",
            server.shown(),
            refusal.message
        );
        return ConnectorError::new(ErrorKind::Auth, message);
    }
    match failure {
        Failure::Lost(error) => unreachable(server, error),
        failure => failure.into(),
    }
}

fn unreachable(server: &Server, error: io::Error) -> ConnectorError {
    let hint = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "; nothing listens there: is the server running, and are host and port right?"
        }
        io::ErrorKind::NotFound => "; the folder has no socket of this port",
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
            "; it hung up: is it a PostgreSQL server, and does `sslmode` suit it?"
        }
        _ => "",
    };
    let message = format!("connecting to `{}` failed{hint}", server.shown());
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}

fn too_long(server: &Server, limit: Duration) -> ConnectorError {
    let (shown, limit) = (server.shown(), limit.as_millis());
    let message = format!("connecting to `{shown}` took more than {limit} ms");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
