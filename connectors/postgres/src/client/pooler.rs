//! Connections through a transaction pooler, such as PgBouncer.
//!
//! A pooler lends a server session for one transaction, and then lends it to another client, with
//! all that was left in it. The driver names every statement, also those that it runs by itself to
//! look up types, and in another session that name means another client's statement. Behind a
//! pooler, the driver therefore talks to a [`relay`], whose [`rewriter`] makes each transaction
//! self-contained. Code that uses the client is the same for both kinds of connection.

mod pool_mode;
mod relay;
mod rewriter;
mod secured;

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::{
    io::{duplex, join},
    sync::watch,
    task::JoinSet,
};
use tokio_postgres::{
    Client, Config, Error,
    config::{SslMode, SslNegotiation},
};

use super::{
    PgClient, PgClientHandle, connect_error, drive, session::first_column, transport::PgTransport,
};
use crate::{
    config::address::{PgConnectSettings, PgHost},
    error::connector_error,
};
pub(crate) use pool_mode::ensure_dedicated_sessions;
use rewriter::SessionRewriter;
use secured::AlreadySecured;

/// The settings that decide which table a name refers to, and with whose privileges it is used.
const DECISIVE_OPTIONS: [&str; 2] = ["search_path", "role"];

/// Returns whether a client may share its server session. A wrong `true` costs only speed.
///
/// A pooler makes up the process ID that it announces at login, and applies a client's startup
/// parameters with `SET`. Either sign is enough.
pub(super) async fn is_pooled(client: &Client) -> Result<bool, Error> {
    let sql = "SET LOCAL statement_timeout = 0; \
               SELECT pg_backend_pid() FROM pg_settings WHERE name = 'application_name' AND source = 'client'";
    let actual = first_column(client.simple_query(sql).await?);
    Ok(actual != [announced_pid(client).await?.to_string()])
}

/// Logs in to a pooler through a relay, and fails if it cannot do what `options` ask for.
pub(super) async fn connect(
    settings: &PgConnectSettings,
    server: &PgHost,
    mut options: Config,
) -> Result<PgClientHandle, ConnectorError> {
    let transport = PgTransport::open(settings, server, options.get_ssl_mode()).await?;
    let secured = AlreadySecured::new(transport.channel_binding.clone());

    let (driver_end, relay_end) = duplex(relay::BUFFER_BYTES);
    let local_settings = watch::Sender::new(String::new());
    let rewriter = SessionRewriter::new(local_settings.subscribe());
    let mut tasks = JoinSet::new();
    tasks.spawn(drive(relay::run(relay_end, transport, rewriter)));

    let (client, connection) = options
        .ssl_mode(SslMode::Require)
        .ssl_negotiation(SslNegotiation::Direct)
        .connect_raw(driver_end, secured)
        .await
        .map_err(|error| connect_error(settings, server, error))?;
    tasks.spawn(drive(connection));

    check_transactions(&client, server).await?;
    check_options(&client, server, options.get_options().unwrap_or_default()).await?;
    Ok((PgClient::pooled(client, local_settings), tasks))
}

/// Returns the error for a pooler whose response to `BEGIN` says that it is in statement mode.
/// PgBouncer gives all its errors the same SQLSTATE.
pub(crate) fn statement_mode_error(server: &PgHost, response: &str) -> Option<ConnectorError> {
    response.contains("statement pooling").then(|| {
        let message = format!(
            "`{}` is a connection pooler in statement mode, which allows no transactions",
            server.display_name()
        );
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("set its `pool_mode` to `transaction`, or connect directly to the server")
    })
}

/// The driver reveals the process ID only in a cancel request, so one is written to memory.
async fn announced_pid(client: &Client) -> Result<i32, Error> {
    let mut request = Vec::new();
    let accepts_tls = &b"S"[..];
    client
        .cancel_token()
        .cancel_query_raw(join(accepts_tls, &mut request), AlreadySecured::new(None))
        .await?;

    // The request ends with the process ID and the secret key.
    let pid = request.last_chunk::<8>().and_then(|end| end.first_chunk());
    Ok(pid.map_or(0, |bytes| i32::from_be_bytes(*bytes)))
}

async fn check_transactions(client: &Client, server: &PgHost) -> Result<(), ConnectorError> {
    for statement in ["BEGIN", "COMMIT"] {
        client.batch_execute(statement).await.map_err(|error| {
            error
                .as_db_error()
                .and_then(|response| statement_mode_error(server, response.message()))
                .unwrap_or_else(|| connector_error(error))
        })?;
    }
    Ok(())
}

/// A pooler may be set to discard the startup parameter `options`, which could send rows to a table
/// in another schema.
async fn check_options(
    client: &Client,
    server: &PgHost,
    options: &str,
) -> Result<(), ConnectorError> {
    let normalize = |value: &str| value.replace([' ', '"', '\''], "").to_lowercase();
    let options = options.replace("\\ ", "");

    for name in DECISIVE_OPTIONS {
        let requested = options.split_whitespace().rev().find_map(|word| {
            let (key, value) = word.split_once('=')?;
            let key = key.trim_start_matches("--").trim_start_matches("-c");
            key.replace('-', "_")
                .eq_ignore_ascii_case(name)
                .then_some(value)
        });
        let Some(requested) = requested else { continue };

        let actual = client
            .simple_query(&format!("SHOW {name}"))
            .await
            .map_err(connector_error)?;
        if normalize(&first_column(actual).concat()) != normalize(requested) {
            let message = format!(
                "`{}` is a connection pooler that ignores `{name}` in the connection string's `options`",
                server.display_name()
            );
            let remedy = format!(
                "remove it, and use `ALTER ROLE … SET {name}` if you need it; or connect directly to the server"
            );
            return Err(
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy)
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
