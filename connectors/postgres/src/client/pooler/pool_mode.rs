//! Tells a transaction pooler from a session pooler, without changing any session.

use hermod_sdk::{ConnectorError, ErrorKind};

use crate::{
    client::{PgClient, connect_read_only, session::first_column},
    config::address::PgConnectSettings,
    error::connector_error,
};

/// An idle pool shows its mode in the first round. In a busy one, each client may get its previous
/// session again by chance, but hardly this many times.
const ROUNDS: usize = 8;

const BACKEND: &str = "SELECT pg_catalog.pg_backend_pid()";

/// The server has no address if the pooler reaches it through a Unix socket.
const SERVER_ADDRESS: &str = "SELECT format('port %s of %s', current_setting('port'), \
    coalesce(host(inet_server_addr()), 'its own host'))";

/// Fails if the address lends a client's server session to others between its transactions.
///
/// I11: `pg_dump` empties the `search_path` of its session, which would break their queries.
pub(crate) async fn ensure_dedicated_sessions(
    settings: &PgConnectSettings,
) -> Result<(), ConnectorError> {
    let (first, _first_tasks) = connect_read_only(settings, 0).await?;
    if !first.is_pooled() {
        return Ok(());
    }

    let (second, _second_tasks) = connect_read_only(settings, 0).await?;
    if keep_their_backends(&first, &second).await? {
        return Ok(());
    }

    let message = format!(
        "`{}` is a transaction pooler, where `pg_dump` would break the queries of other clients; \
         the pooler reaches the server at {}",
        settings.display_name,
        query_text(&first, SERVER_ADDRESS).await?
    );
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
}

/// Returns whether each client has a backend of its own in every transaction.
async fn keep_their_backends(first: &PgClient, second: &PgClient) -> Result<bool, ConnectorError> {
    let first_backend = query_text(first, BACKEND).await?;
    let second_backend = query_text(second, BACKEND).await?;
    if first_backend == second_backend {
        return Ok(false);
    }

    for _ in 0..ROUNDS {
        // In reverse order, or a pool of two that takes turns would seem to be dedicated.
        for (client, backend) in [(second, &second_backend), (first, &first_backend)] {
            if query_text(client, BACKEND).await? != *backend {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

async fn query_text(client: &PgClient, sql: &str) -> Result<String, ConnectorError> {
    let messages = client.simple_query(sql).await.map_err(connector_error)?;
    Ok(first_column(messages).concat())
}
