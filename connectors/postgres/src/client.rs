//! Connects to a server and configures the session for writing or for read-only use.

pub(crate) mod frame;
pub(crate) mod pipeline;
pub(crate) mod pooler;
mod session;
pub(crate) mod transport;

use std::{
    fmt::Display,
    hash::{BuildHasher as _, RandomState},
    io,
};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::connection::proxy::{ProxySelector, dial};
use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::{net::TcpStream, task::JoinSet, time::timeout};
use tokio_postgres::{
    Client, Connection,
    config::SslMode,
    error::{Error, SqlState},
    tls::MakeTlsConnect,
};

use super::error::{connector_error, hints, timed_out};
use crate::config::address::{PgConnectSettings, PgHost};
use session::first_column;

pub(crate) use session::PgClient;

/// Settings of every session, so that statements mean the same whatever the server's defaults are.
const COMMON_SETTINGS: [(&str, &str); 6] = [
    ("TimeZone", "UTC"),
    ("default_transaction_isolation", "read committed"),
    ("array_nulls", "on"),
    ("xmloption", "content"),
    ("quote_all_identifiers", "off"),
    ("exit_on_error", "off"),
];

const WRITE_SETTINGS: [(&str, &str); 5] = [
    // Aborts the transaction of an owner that is suspended while holding the lock on the offset row,
    // so that the next owner is not blocked.
    ("idle_in_transaction_session_timeout", "15s"),
    // These let the server detect a dead client even during a COPY, where that timeout does not
    // apply. The server probes after 10 s of inactivity and gives up 15 s later.
    ("tcp_keepalives_idle", "10"),
    ("tcp_keepalives_interval", "5"),
    ("tcp_keepalives_count", "3"),
    ("tcp_user_timeout", "25000"),
];

/// Settings of a read-only session. Values use the same text format as in CDC.
pub(crate) const READ_ONLY_SETTINGS: [(&str, &str); 6] = [
    ("default_transaction_read_only", "on"),
    ("idle_in_transaction_session_timeout", "1min"),
    ("DateStyle", "ISO, YMD"),
    ("IntervalStyle", "postgres"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
];

/// Queries the [`InheritedSettings`], one value per row.
const INHERITED_SETTINGS: &str = "SET LOCAL statement_timeout = 0; SHOW synchronous_commit; \
    SELECT name FROM pg_settings \
    WHERE name IN ('lock_timeout', 'transaction_timeout', 'idle_session_timeout') \
    AND source <> 'client' AND setting <> '0'";

/// What a session has got from the server's, the database's and the user's settings.
struct InheritedSettings {
    synchronous_commit: String,
    /// The limits that are lifted, unless the connection string's `options` set them. They are meant
    /// for the application, and would make the same statement fail every time.
    limits: Vec<String>,
}

/// Whether a session writes or only reads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PgAccessMode {
    ReadWrite,
    ReadOnly,
}

/// A client and the tasks that drive its connection. Dropping them closes the connection.
pub(crate) type PgClientHandle = (PgClient, JoinSet<()>);

/// Connects to the first writable server.
pub(crate) async fn connect(
    settings: &PgConnectSettings,
    statement_timeout_ms: u64,
) -> Result<PgClientHandle, ConnectorError> {
    connect_any(PgAccessMode::ReadWrite, settings, statement_timeout_ms).await
}

/// Opens a read-only session on the first reachable server, which may be a standby.
pub(crate) async fn connect_read_only(
    settings: &PgConnectSettings,
    statement_timeout_ms: u64,
) -> Result<PgClientHandle, ConnectorError> {
    connect_any(PgAccessMode::ReadOnly, settings, statement_timeout_ms).await
}

fn connect_any(
    access_mode: PgAccessMode,
    settings: &PgConnectSettings,
    statement_timeout_ms: u64,
) -> BoxFuture<'_, Result<PgClientHandle, ConnectorError>> {
    Box::pin(async move {
        let mut servers: Vec<_> = settings.servers.iter().collect();
        if settings.shuffle_servers {
            let random = RandomState::new();
            servers.sort_by_cached_key(|server| random.hash_one(server.display_name()));
        }
        let mut errors = Vec::new();
        for server in servers {
            let attempt = connect_to(access_mode, settings, server, statement_timeout_ms);
            let result = timeout(settings.connect_timeout, attempt).await;
            let operation = || format!("connecting to `{}`", server.display_name());
            match result.unwrap_or_else(|_| Err(timed_out(&operation(), settings.connect_timeout)))
            {
                Ok(connected) => return Ok(connected),
                Err(error) => errors.push(error),
            }
        }
        Err(no_server_error(settings, errors))
    })
}

/// Combines the errors of the attempts to connect to each server.
pub(crate) fn no_server_error(
    settings: &PgConnectSettings,
    mut errors: Vec<ConnectorError>,
) -> ConnectorError {
    if errors.len() > 1 {
        let reports: Vec<_> = errors.iter().map(ConnectorError::report).collect();
        let message = format!(
            "cannot connect to any server of `{}`: {}",
            settings.display_name,
            reports.join("; ")
        );
        return errors[0].reworded(message);
    }
    let no_hosts = || ConnectorError::new(ErrorKind::Internal, "no host is configured");
    errors.pop().unwrap_or_else(no_hosts)
}

async fn connect_to(
    access_mode: PgAccessMode,
    settings: &PgConnectSettings,
    server: &PgHost,
    statement_timeout_ms: u64,
) -> Result<PgClientHandle, ConnectorError> {
    let mut options = settings.login_options(server).await?;
    options.host(&server.host).port(server.port);
    if let Some(ip) = server.address {
        options.hostaddr(ip);
    }
    // Unix sockets do not use TLS.
    let modes = if server.is_unix_socket() {
        &[SslMode::Disable]
    } else {
        settings.modes
    };
    let mut modes = modes.iter().peekable();
    let (client, mut tasks) = loop {
        let Some(mode) = modes.next() else {
            return Err(ConnectorError::new(
                ErrorKind::Internal,
                "no TLS mode is left to try",
            ));
        };
        let stream = match &settings.proxy {
            Some(proxy) if !server.is_unix_socket() => {
                Some(connect_via_proxy(settings, server, proxy).await?)
            }
            _ => None,
        };
        match open(settings, server, options.ssl_mode(*mode), stream).await {
            Ok(connected) => break connected,
            // `pg_hba.conf` may require the other TLS mode.
            Err(error)
                if modes.peek().is_some()
                    && error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION) => {}
            Err(error) => return Err(connect_error(settings, server, error)),
        }
    };

    let (mut client, tasks) = if pooler::is_pooled(&client).await.map_err(connector_error)? {
        // The driver does not give up its socket, so the relay needs another connection.
        drop(client);
        tasks.join_next().await;
        Box::pin(pooler::connect(settings, server, options)).await?
    } else {
        (PgClient::direct(client), tasks)
    };

    let (writable, inherited) = tokio::join!(
        ensure_writable(&client, server, access_mode),
        client.simple_query(INHERITED_SETTINGS),
    );
    writable?;
    let mut values = first_column(inherited.map_err(connector_error)?).into_iter();
    let inherited = InheritedSettings {
        synchronous_commit: values.next().unwrap_or_default(),
        limits: values.collect(),
    };
    configure_session(&mut client, access_mode, statement_timeout_ms, &inherited)
        .await
        .map_err(connector_error)?;
    Ok((client, tasks))
}

/// Connects through a proxy.
async fn connect_via_proxy(
    settings: &PgConnectSettings,
    server: &PgHost,
    proxy: &ProxySelector,
) -> Result<TcpStream, ConnectorError> {
    let ip = server.address.map(|ip| ip.to_string());
    let host = ip.as_deref().unwrap_or(&server.host);
    let stream = dial(Some(proxy), host, server.port).await;
    stream
        .and_then(|stream| {
            stream.set_nodelay(true)?;
            settings.set_keepalive(&stream)?;
            Ok(stream)
        })
        .map_err(|error| {
            let message = format!("cannot connect to `{}`", server.display_name());
            ConnectorError::new(
                hermod_connectors_kit::connection::proxy::connect_error_kind(&error),
                message,
            )
            .denied()
            .with_source(error)
        })
}

/// Authenticates over the given stream, or lets the driver open its own.
async fn open(
    settings: &PgConnectSettings,
    server: &PgHost,
    options: &tokio_postgres::Config,
    stream: Option<TcpStream>,
) -> Result<(Client, JoinSet<()>), Error> {
    let Some(stream) = stream else {
        let (client, connection) = options.connect(settings.tls.clone()).await?;
        return Ok((client, spawn_connection(connection)));
    };
    let mut tls = settings.tls.clone();
    let Ok(tls) = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls, &server.host);
    let (client, connection) = options.connect_raw(stream, tls).await?;
    Ok((client, spawn_connection(connection)))
}

/// Spawns a task that drives a connection until the task is dropped.
fn spawn_connection<S, T>(connection: Connection<S, T>) -> JoinSet<()>
where
    Connection<S, T>: Future<Output = Result<(), Error>> + Send + 'static,
{
    let mut task = JoinSet::new();
    task.spawn(drive(connection));
    task
}

async fn drive<E: Display>(connection: impl Future<Output = Result<(), E>>) {
    if let Err(error) = connection.await {
        tracing::debug!(%error, "the connection to PostgreSQL ended");
    }
}

/// Converts a connection failure into an error with a troubleshooting hint.
fn connect_error(settings: &PgConnectSettings, server: &PgHost, error: Error) -> ConnectorError {
    if error.as_db_error().is_some() {
        return connector_error(error);
    }
    let source = std::error::Error::source(&error);
    // The driver identifies this error only by its text.
    if source.is_some_and(|source| source.to_string() == "server does not support TLS") {
        return hints::tls_unsupported(&server.display_name());
    }
    let database = settings.options.get_dbname().map(|name| format!("/{name}"));
    let target = format!("{}{}", server.display_name(), database.unwrap_or_default());
    // The driver's own text adds nothing to the cause.
    if let Some(cause) = source.and_then(|source| source.downcast_ref::<io::Error>()) {
        return hints::connect_failure(&target, cause);
    }
    let message = format!("cannot connect to `{target}`");
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}

async fn ensure_writable(
    client: &Client,
    server: &PgHost,
    access_mode: PgAccessMode,
) -> Result<(), ConnectorError> {
    if access_mode == PgAccessMode::ReadOnly {
        return Ok(());
    }

    let query = "SELECT pg_is_in_recovery(), current_setting('transaction_read_only') = 'on'";
    let row = client
        .query_typed_one(query, &[])
        .await
        .map_err(connector_error)?;
    let is_standby: bool = row.try_get(0).map_err(connector_error)?;
    let is_read_only: bool = row.try_get(1).map_err(connector_error)?;
    let reason = match (is_standby, is_read_only) {
        (true, _) => {
            "it is a standby. Connect to the primary, or list all servers separated by commas \
             so that Hermod can find it"
        }
        (false, true) => "`default_transaction_read_only` is on for the server, database or user",
        (false, false) => return Ok(()),
    };
    let message = format!("`{}` is read-only: {reason}", server.display_name());
    Err(ConnectorError::new(ErrorKind::Unavailable, message))
}

async fn configure_session(
    client: &mut PgClient,
    access_mode: PgAccessMode,
    statement_timeout_ms: u64,
    inherited: &InheritedSettings,
) -> Result<(), Error> {
    let statement_timeout = statement_timeout_ms.to_string();
    let mut settings = vec![("statement_timeout", statement_timeout.as_str())];
    settings.extend(COMMON_SETTINGS);

    if access_mode == PgAccessMode::ReadOnly {
        settings.extend(READ_ONLY_SETTINGS);
    } else {
        settings.extend(WRITE_SETTINGS);
        // I3: a commit confirms a write only once it is on disk, on the primary and on its
        // synchronous standbys, so override a weaker default.
        if inherited.synchronous_commit != "remote_apply" {
            settings.push(("synchronous_commit", "on"));
        }
    }

    settings.extend(inherited.limits.iter().map(|name| (name.as_str(), "0")));
    client.configure(&settings).await
}
