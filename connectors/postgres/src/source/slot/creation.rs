//! Creates the slot, which waits for every transaction that is running, but blocks none.

use std::{convert::Infallible, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Text, internal::OpenWait};
use tokio::time::sleep;

use crate::{
    quote::name,
    source::{
        catalog::PgCatalog,
        client::{
            connect::PgCdcEndpoint,
            connection::{LONG_READ_TIMEOUT, PgTextRow, PgWireConnection, READ_TIMEOUT},
        },
        position::lsn::Lsn,
    },
};

/// Interval between looks at what the creation waits for.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the slot's consistent point and the exported snapshot, which is valid until the connection is
/// next used.
pub(crate) async fn create(
    connection: &mut PgWireConnection,
    endpoint: &PgCdcEndpoint,
    slot: &str,
    is_failover: bool,
) -> Result<(Lsn, String), ConnectorError> {
    let options = match (connection.version(), is_failover) {
        (17.., true) => "(SNAPSHOT 'export', FAILOVER)",
        (15.., _) => "(SNAPSHOT 'export')",
        _ => "EXPORT_SNAPSHOT",
    };
    let command = format!(
        "CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {options}",
        name(slot)
    );

    // I11: the session must end with its connection. The next statement starts this timer; see
    // `start_xact_command` in PostgreSQL's `postgres.c`. A server on Windows refuses the setting.
    if let Err(error) = connection
        .query("SET client_connection_check_interval = '2s'")
        .await
    {
        tracing::debug!(%error, "the server cannot notice a closed connection while it waits");
    }
    // The server must time out before the client does, or a half-created slot would remain.
    let pid = connection
        .query_value("SET lock_timeout = '50min'; SELECT pg_backend_pid()")
        .await?
        .and_then(|pid| pid.parse().ok());

    connection.read_timeout = LONG_READ_TIMEOUT;
    let rows = tokio::select! {
        rows = connection.query(&command) => rows?,
        never = report_wait(endpoint, slot, pid.unwrap_or(0)) => match never {},
    };
    connection.read_timeout = READ_TIMEOUT;
    tracing::info!(
        slot,
        "created replication slot; it retains WAL on the server until it is dropped"
    );

    let parse_row = |row: PgTextRow| {
        let [_, consistent_point, snapshot, _] = row.try_into().ok()?;
        Some((consistent_point?.parse().ok()?, snapshot?))
    };
    rows.into_iter().next().and_then(parse_row).ok_or_else(|| {
        ConnectorError::new(
            ErrorKind::Internal,
            "PostgreSQL did not return the consistent point of the new slot",
        )
    })
}

/// Keeps saying whose transaction a session waits for.
async fn report_wait(endpoint: &PgCdcEndpoint, slot: &str, pid: u32) -> Infallible {
    let mut catalog = PgCatalog::new(endpoint.clone(), Text::new());
    let mut wait = OpenWait::begin();
    let query = format!(
        "SELECT blocker, concat_ws(', ', 'user ' || quote_literal(usename), 'application ' || \
         quote_literal(nullif(application_name, '')), 'open since ' || date_trunc('second', xact_start)) \
         FROM unnest(pg_blocking_pids({pid})) blocker LEFT JOIN pg_stat_activity ON pid = blocker LIMIT 1"
    );
    loop {
        sleep(POLL_INTERVAL).await;
        let row = catalog
            .query(&query)
            .await
            .ok()
            .and_then(|mut rows| rows.pop());
        let blocker = match row.as_deref() {
            Some([Some(pid), _]) if pid == "0" => {
                "a prepared transaction (see `pg_prepared_xacts`)".to_owned()
            }
            Some([Some(pid), Some(facts)]) => format!("the transaction of PID {pid} ({facts})"),
            _ => "its running transactions".to_owned(),
        };

        let description =
            format!("PostgreSQL waits for {blocker} to end before it creates the slot `{slot}`");
        if wait.describe(&description) {
            tracing::warn!(slot, "{description}");
        }
    }
}
