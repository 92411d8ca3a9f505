//! Waits for replicas. Redis replicates asynchronously, so a failover loses what only the primary has.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::time::Instant;

use super::{
    client::RedisConnection,
    entry::{text, unexpected_reply},
    protocol::{RedisPipeline, RespValue, cmd},
};

const OPERATION: &str = "waiting for replicas";
/// How long replicas may take. After that, the write is retried on a new connection.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long replicas get to report their offsets before these are read again.
const OFFSET_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What a connection's latest write did.
///
/// In recent versions of Redis, `WAIT` covers only what preceded the connection's last change. A
/// write that changes nothing, such as a repeated `DEL`, relies on a change that may be later.
///
/// Source: `call` in `src/server.c`, and `waitCommand` in `src/replication.c`.
pub(crate) enum WriteEffect {
    Changed,
    /// It may have changed nothing. `probe` makes a harmless change on the same server.
    Unchanged {
        probe: RedisPipeline,
    },
}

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
            _ => wait(connection, 0, WAIT_TIMEOUT).await?,
        };
        self.seen = self.seen.max(count);
        Ok(())
    }

    /// Returns once enough replicas have all that the server had after the latest write through
    /// `connection` (I3).
    pub(crate) async fn confirm(
        &mut self,
        connection: &RedisConnection,
        effect: WriteEffect,
    ) -> Result<(), ConnectorError> {
        self.observe(connection).await?;
        let required = self.configured.map_or(self.seen, |count| count as usize);
        if required == 0 {
            return Ok(());
        }

        let has_changed = match effect {
            WriteEffect::Changed => true,
            WriteEffect::Unchanged { probe } => {
                let replies = connection.pipeline(probe, OPERATION).await?;
                replies.first().is_some_and(Result::is_ok)
            }
        };
        let confirmed = if has_changed {
            wait(connection, required, WAIT_TIMEOUT).await?
        } else {
            wait_for_offset(connection, required).await?
        };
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

/// Waits until `count` replicas reach the primary's current offset, and returns how many did. This
/// is slower than `WAIT`, but works if the server refuses a probe, as it does when it is full.
async fn wait_for_offset(
    connection: &RedisConnection,
    count: usize,
) -> Result<usize, ConnectorError> {
    let deadline = Instant::now() + WAIT_TIMEOUT.min(connection.timeout());
    let mut goal = None;
    loop {
        let role = connection.query(cmd("ROLE"), OPERATION).await?;
        let Some([_, RespValue::Int(offset), RespValue::Array(replicas)]) = role.as_array() else {
            // The server is no longer a primary.
            return Ok(0);
        };

        let goal = *goal.get_or_insert(*offset);
        let confirmed = replicas
            .iter()
            .filter_map(|replica| text(replica.as_array()?.get(2)?)?.parse::<i64>().ok())
            .filter(|offset| *offset >= goal)
            .count();
        if confirmed >= count || Instant::now() >= deadline {
            return Ok(confirmed);
        }

        // A `WAIT` that cannot be satisfied makes the primary ask its replicas for their offsets.
        wait(connection, replicas.len() + 1, OFFSET_POLL_INTERVAL).await?;
    }
}

async fn wait(
    connection: &RedisConnection,
    count: usize,
    timeout: Duration,
) -> Result<usize, ConnectorError> {
    let limit = timeout.min(connection.timeout());
    let mut command = cmd("WAIT");
    command.number(count).number(limit.as_millis());
    match connection
        .query_with_timeout(command, OPERATION, limit + connection.timeout())
        .await?
    {
        Ok(RespValue::Int(confirmed)) => Ok(confirmed as usize),
        // A user or proxy without `WAIT` cannot wait, unless that was configured.
        _ if count == 0 => Ok(0),
        Ok(_) => Err(unexpected_reply()),
        Err(reply) => Err(reply.to_error(OPERATION)),
    }
}
