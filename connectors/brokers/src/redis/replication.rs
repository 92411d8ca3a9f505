//! Waits for replicas. Redis replicates asynchronously, so a failover loses what only the primary has.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    client::RedisConnection,
    protocol::{RespValue, cmd},
};

const OPERATION: &str = "waiting for replicas";
/// How long replicas may take. After that, the write is retried on a new connection.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// How many replicas must have a connection's writes.
#[derive(Clone, Copy)]
pub(crate) struct ReplicaQuorum {
    configured: Option<u32>,
    /// The most replicas seen so far. One that disappears may be the one being promoted, so the
    /// count drops only with a new connection, for which the primary is looked up again.
    seen: usize,
}

impl ReplicaQuorum {
    /// With `None`, requires all connected replicas if one of them can be promoted automatically.
    pub(crate) fn new(configured: Option<u32>) -> Self {
        Self {
            configured,
            seen: 0,
        }
    }

    /// Counts the replicas. Call it when connecting, before the first write.
    pub(crate) async fn observe(
        &mut self,
        connection: &RedisConnection,
    ) -> Result<(), ConnectorError> {
        if self.configured.is_some() || !connection.can_fail_over() {
            return Ok(());
        }
        let role = connection.try_query(cmd("ROLE"), OPERATION).await?;
        let count = match role.as_ref().map(RespValue::as_array) {
            Ok(Some([_, _, RespValue::Array(replicas)])) => replicas.len(),
            // Without the permission, count those that are up to date.
            _ => wait(connection, 0).await?,
        };
        self.seen = self.seen.max(count);
        Ok(())
    }

    /// Returns once enough replicas have everything that was written through `connection`.
    pub(crate) async fn confirm(
        &mut self,
        connection: &RedisConnection,
    ) -> Result<(), ConnectorError> {
        self.observe(connection).await?;
        let required = self.configured.map_or(self.seen, |count| count as usize);
        if required == 0 {
            return Ok(());
        }
        let confirmed = wait(connection, required).await?;
        if confirmed >= required {
            return Ok(());
        }
        let message = format!(
            "only {confirmed} of {required} replicas of `{}` confirmed the write",
            connection.address()
        );
        Err(
            ConnectorError::new(ErrorKind::Unavailable, message).with_remedy(
                "unless a failover is in progress, check the replicas or lower `wait_replicas`",
            ),
        )
    }
}

async fn wait(connection: &RedisConnection, count: usize) -> Result<usize, ConnectorError> {
    let limit = WAIT_TIMEOUT.min(connection.timeout());
    let mut command = cmd("WAIT");
    command.number(count).number(limit.as_millis());
    match connection
        .query_with_timeout(command, OPERATION, limit + connection.timeout())
        .await?
    {
        Ok(RespValue::Int(confirmed)) => Ok(confirmed as usize),
        // A user or proxy without `WAIT` cannot wait, unless that was configured.
        _ if count == 0 => Ok(0),
        Ok(_) => Err(super::entry::unexpected_reply()),
        Err(reply) => Err(reply.to_error(OPERATION)),
    }
}
