//! Reaching a server, and setting the session up for what is done there: rows are written, or only read.

use std::{
    hash::{BuildHasher as _, RandomState},
    io,
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::{net::TcpStream, task::JoinSet, time::timeout};
use tokio_postgres::{
    Client, Connection,
    config::SslMode,
    error::{Error, SqlState},
    tls::MakeTlsConnect,
};

use super::{
    address::{Address, Server},
    failure::{connector_error, timed_out},
};
use crate::connection::proxy::{Proxy, dial};

/// How long a transaction may wait for its client. It ends the transaction of an owner that is suspended while
/// it holds the token's row, so that the next owner does not wait for it.
const IDLE_IN_TRANSACTION: Duration = Duration::from_secs(15);

/// Settings of the session by which the server finds out that this machine is gone, even in the middle of a COPY,
/// for which the limit above does not count: after 10 s without a word it asks, and gives up after 15 s more.
const KEEPALIVE: &str = "('tcp_keepalives_idle', '10'), ('tcp_keepalives_interval', '5'), \
                         ('tcp_keepalives_count', '3'), ('tcp_user_timeout', '25000')";

/// Settings of a session that only reads: values are spelled as captures have them, whatever the server's defaults are.
const READING: &str = "SET default_transaction_read_only = on; SET TimeZone = 'UTC'; SET DateStyle = 'ISO, YMD'; \
                       SET IntervalStyle = 'postgres'; SET bytea_output = 'hex'; SET extra_float_digits = 3";

/// What a session is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Writing,
    Reading,
}

/// A connection and the task that drives it. Dropping the task ends the connection.
pub(super) type Connected = (Client, JoinSet<()>);

/// Connects to the first server that takes writes.
pub(super) async fn connect(
    address: &Address,
    statement_timeout_ms: u64,
) -> Result<Connected, ConnectorError> {
    connect_for(Purpose::Writing, address, statement_timeout_ms).await
}

/// Connects to the first server that answers, which may be a standby, and writes nothing there.
pub(super) async fn connect_to_read(
    address: &Address,
    statement_timeout_ms: u64,
) -> Result<Connected, ConnectorError> {
    connect_for(Purpose::Reading, address, statement_timeout_ms).await
}

async fn connect_for(
    purpose: Purpose,
    address: &Address,
    statement_timeout_ms: u64,
) -> Result<Connected, ConnectorError> {
    let mut servers: Vec<_> = address.servers.iter().collect();
    if address.is_random {
        let random = RandomState::new();
        servers.sort_by_cached_key(|server| random.hash_one(server.shown()));
    }
    let mut failures = Vec::new();
    for server in servers {
        let reaching = reach(purpose, address, server, statement_timeout_ms);
        let reached = timeout(address.limit, reaching).await;
        let what = || format!("connecting to `{}`", server.shown());
        match reached.unwrap_or_else(|_| Err(timed_out(&what(), address.limit))) {
            Ok(connected) => return Ok(connected),
            Err(error) => failures.push(error),
        }
    }
    if failures.len() > 1 {
        let reports: Vec<_> = failures.iter().map(ConnectorError::report).collect();
        let message = format!(
            "no server of `{}` can be used: {}",
            address.shown,
            reports.join("; ")
        );
        return Err(ConnectorError::new(failures[0].kind(), message));
    }
    let nobody = || ConnectorError::new(ErrorKind::Internal, "the address names no server");
    Err(failures.pop().unwrap_or_else(nobody))
}

async fn reach(
    purpose: Purpose,
    address: &Address,
    server: &Server,
    statement_timeout_ms: u64,
) -> Result<Connected, ConnectorError> {
    let mut options = address.options.clone();
    options.host(&server.host).port(server.port);
    if let Some(ip) = server.address {
        options.hostaddr(ip);
    }
    // A Unix socket is not encrypted.
    let modes = if server.is_local() {
        &[SslMode::Disable]
    } else {
        address.modes
    };
    let mut modes = modes.iter().peekable();
    let (client, task) = loop {
        let Some(mode) = modes.next() else {
            return Err(ConnectorError::new(
                ErrorKind::Internal,
                "no way to connect is left",
            ));
        };
        let stream = match &address.proxy {
            Some(proxy) if !server.is_local() => Some(detour(address, server, proxy).await?),
            _ => None,
        };
        match open(address, server, options.ssl_mode(*mode), stream).await {
            Ok(connected) => break connected,
            // `pg_hba.conf` may want it encrypted, or not.
            Err(error)
                if modes.peek().is_some()
                    && error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION) => {}
            Err(error) => return Err(reach_error(address, server, error)),
        }
    };
    if purpose == Purpose::Reading {
        let limit = format!("SET statement_timeout = {statement_timeout_ms}; {READING}");
        let set = client.batch_execute(&limit).await;
        set.map_err(connector_error)?;
        return Ok((client, task));
    }
    refuse_standby(&client, server).await?;
    set_up(&client, statement_timeout_ms)
        .await
        .map_err(connector_error)?;
    Ok((client, task))
}

/// Connects through a proxy.
async fn detour(
    address: &Address,
    server: &Server,
    proxy: &Proxy,
) -> Result<TcpStream, ConnectorError> {
    let ip = server.address.map(|ip| ip.to_string());
    let place = ip.as_deref().unwrap_or(&server.host);
    let stream = dial(Some(proxy), place, server.port).await;
    stream
        .and_then(|stream| {
            stream.set_nodelay(true)?;
            address.watch(&stream)?;
            Ok(stream)
        })
        .map_err(|error| {
            let message = format!("connecting to `{}` failed", server.shown());
            ConnectorError::new(crate::connection::proxy::failure_kind(&error), message)
                .with_source(error)
        })
}

/// Logs in, over a stream that is open already or over one of the driver's own.
async fn open(
    address: &Address,
    server: &Server,
    options: &tokio_postgres::Config,
    stream: Option<TcpStream>,
) -> Result<Connected, Error> {
    let Some(stream) = stream else {
        let (client, connection) = options.connect(address.tls.clone()).await?;
        return Ok((client, driven(connection)));
    };
    let mut tls = address.tls.clone();
    let Ok(tls) = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls, &server.host);
    let (client, connection) = options.connect_raw(stream, tls).await?;
    Ok((client, driven(connection)))
}

/// Drives a connection until the task is dropped.
fn driven<S, T>(connection: Connection<S, T>) -> JoinSet<()>
where
    Connection<S, T>: Future<Output = Result<(), Error>> + Send + 'static,
{
    let mut task = JoinSet::new();
    task.spawn(async move {
        if let Err(error) = connection.await {
            tracing::debug!(%error, "the connection to PostgreSQL ended");
        }
    });
    task
}

/// Says why a server cannot be reached, and what a person may look at.
fn reach_error(address: &Address, server: &Server, error: Error) -> ConnectorError {
    if error.as_db_error().is_some() {
        return connector_error(error);
    }
    let source = std::error::Error::source(&error);
    let cause = source.and_then(|source| source.downcast_ref::<io::Error>());
    let hint = match cause.map(io::Error::kind) {
        Some(io::ErrorKind::ConnectionRefused) => {
            "; nothing listens there: is the server running, and are host and port right?"
        }
        Some(io::ErrorKind::NotFound) => "; the folder has no socket of this port",
        Some(io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            "; it hung up: is it a PostgreSQL server, and does `sslmode` suit it?"
        }
        _ => "",
    };
    let name = address.options.get_dbname().map(|name| format!("/{name}"));
    let message = format!(
        "connecting to `{}{}` failed{hint}",
        server.shown(),
        name.unwrap_or_default()
    );
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}

async fn refuse_standby(client: &Client, server: &Server) -> Result<(), ConnectorError> {
    let query = "SELECT pg_is_in_recovery(), current_setting('transaction_read_only') = 'on'";
    let row = client
        .query_one(query, &[])
        .await
        .map_err(connector_error)?;
    let is_standby: bool = row.try_get(0).map_err(connector_error)?;
    let is_read_only: bool = row.try_get(1).map_err(connector_error)?;
    let why = match (is_standby, is_read_only) {
        (true, _) => {
            "it is a standby; name the primary, or all servers with commas between them, and the primary is found"
        }
        (false, true) => {
            "`default_transaction_read_only` is on, for the server, the database or the user"
        }
        (false, false) => return Ok(()),
    };
    let message = format!("`{}` takes no writes: {why}", server.shown());
    Err(ConnectorError::new(ErrorKind::Unavailable, message))
}

async fn set_up(client: &Client, statement_timeout_ms: u64) -> Result<(), Error> {
    let idle = IDLE_IN_TRANSACTION.as_millis();
    // Times without a zone are read as UTC, whatever the server's zone is. I3: a commit that is not on disk, here
    // and on the standbys that the server waits for, is no confirmation, so a weaker default is not taken over.
    client
        .batch_execute(&format!(
            "SET statement_timeout = {statement_timeout_ms}; SET idle_in_transaction_session_timeout = {idle}; \
             SET TimeZone = 'UTC'; \
             SELECT set_config(name, value, false) FROM (VALUES {KEEPALIVE}) AS ours (name, value) \
             JOIN pg_settings USING (name); \
             SELECT set_config('synchronous_commit', 'on', false) \
             WHERE current_setting('synchronous_commit') NOT IN ('on', 'remote_apply')"
        ))
        .await
}
