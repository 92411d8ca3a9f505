//! Terminates the session of a former owner that is frozen while holding locks on the sink's offset
//! rows.
//!
//! A suspended process keeps its locks: its kernel still answers keepalives, and no server timeout
//! applies during a COPY. Its lease has expired, so its transaction must never commit (I5).
//! Terminating it loses nothing, because its batch is written again.

use std::time::Duration;

use hermod_connectors_kit::offset::to_db_integer;
use hermod_sdk::{ConnectorError, ErrorKind, SinkContext, SinkOwnership};
use tokio::time::sleep;
use tokio_postgres::Client;

use crate::error::connector_error;

/// How long a former owner's transaction may hold the locks before it is terminated.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
const POLL_COUNT: u32 = 50;

/// Terminates a backend only if it is still in the given transaction. Once that ends, a pooler lends
/// the backend to someone else, and this statement may itself have waited long for a session.
const TERMINATE: &str = "SELECT pg_terminate_backend(pid) FROM pg_locks WHERE pid = $1 \
    AND locktype = 'transactionid' AND transactionid::text = $2 AND mode = 'ExclusiveLock' AND granted";

/// Which sessions may be terminated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EvictionScope {
    /// Those of all previous writers of the sink.
    WholeSink,
    /// Those that write this node's stream.
    OwnStream,
}

impl EvictionScope {
    pub(crate) fn for_ownership(ownership: SinkOwnership) -> Self {
        match ownership {
            SinkOwnership::Owner => Self::WholeSink,
            SinkOwnership::Drain => Self::OwnStream,
        }
    }
}

/// The PID and transaction ID of a session that has locked a row of the offset table.
type OffsetLockHolder = (i32, String);

/// Waits until the rows that `cx` is about to lock are free, and terminates sessions that hold them
/// for too long.
///
/// Rows with a higher epoch are left alone, because in that case this writer is the stale one.
pub(crate) async fn evict(
    client: &Client,
    offset_table: &str,
    cx: &SinkContext,
    scope: EvictionScope,
    limit: Duration,
) -> Result<(), ConnectorError> {
    let poll_interval = GRACE_PERIOD.min(limit / 2) / POLL_COUNT;
    let mut blocking = lock_holders(client, offset_table, cx, scope).await?;
    for _ in 0..POLL_COUNT {
        if blocking.is_empty() {
            return Ok(());
        }
        sleep(poll_interval).await;
        let current = lock_holders(client, offset_table, cx, scope).await?;
        blocking.retain(|lock_holder| current.contains(lock_holder));
    }

    for (process, transaction) in blocking {
        let terminated = client
            .execute(TERMINATE, &[&process, &transaction])
            .await
            .map_err(|error| {
                let error = connector_error(error);
                if !error.is_denied() {
                    return error;
                }
                let message = format!(
                    "a former owner's session has locked the sink's offset rows, and this user is \
                 not allowed to terminate it. Run: SELECT pg_terminate_backend({process}) \
                 FROM pg_stat_activity WHERE pid = {process} AND backend_xid = '{transaction}'"
                );
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
            })?;
        if terminated > 0 {
            tracing::warn!(
                workflow = %cx.workflow, sink = %cx.sink, process,
                "terminated a former owner's session that had locked the sink's offset rows"
            );
        }
    }
    Ok(())
}

async fn lock_holders(
    client: &Client,
    offset_table: &str,
    cx: &SinkContext,
    scope: EvictionScope,
) -> Result<Vec<OffsetLockHolder>, ConnectorError> {
    // A transaction that locks or updates a row stores its ID in `xmax`, and holds a lock on that
    // ID.
    let query = format!(
        "SELECT DISTINCT l.pid, l.transactionid::text FROM {offset_table} t \
         JOIN pg_locks l ON l.locktype = 'transactionid' AND l.transactionid = t.xmax AND l.granted \
         WHERE t.workflow = $1 AND t.sink = $2 AND ($3 OR t.stream = $4) AND t.epoch <= $5 \
         AND l.mode = 'ExclusiveLock' AND l.pid <> pg_backend_pid()"
    );
    let (workflow, sink, stream) = (&*cx.workflow, &*cx.sink, &*cx.stream);
    let (is_whole_sink, epoch) = (scope == EvictionScope::WholeSink, to_db_integer(cx.epoch)?);
    let rows = client
        .query(&query, &[&workflow, &sink, &is_whole_sink, &stream, &epoch])
        .await
        .map_err(connector_error)?;
    let lock_holder = |row: &tokio_postgres::Row| Ok((row.try_get(0)?, row.try_get(1)?));
    let holders: Result<Vec<OffsetLockHolder>, tokio_postgres::Error> =
        rows.iter().map(lock_holder).collect();
    holders.map_err(connector_error)
}

#[cfg(test)]
mod tests {
    use hermod_testkit::PostgresTestServer;

    use super::*;
    use crate::{PostgresOptions, client::connect, config::address::PgConnectSettings};

    #[tokio::test]
    async fn i11_backend_that_has_moved_on_to_another_transaction_is_spared() {
        let config = serde_json::json!({"connection_string": PostgresTestServer::shared().url()});
        let options: PostgresOptions = serde_json::from_value(config).unwrap();
        let settings = PgConnectSettings::resolve(&options.connection_fields()).unwrap();
        let (evictor, _evictor_tasks) = connect(&settings, 0).await.unwrap();
        let (holder, _holder_tasks) = connect(&settings, 0).await.unwrap();

        let identify = "SELECT pg_backend_pid(), txid_current()::text";
        let ended = holder.query_one(identify, &[]).await.unwrap();
        holder.batch_execute("BEGIN").await.unwrap();
        let open = holder.query_one(identify, &[]).await.unwrap();

        for (row, expected) in [(ended, 0), (open, 1)] {
            let process: i32 = row.get(0);
            let transaction: String = row.get(1);
            let terminated = evictor.execute(TERMINATE, &[&process, &transaction]).await;
            assert_eq!(terminated.unwrap(), expected);
        }
    }
}
