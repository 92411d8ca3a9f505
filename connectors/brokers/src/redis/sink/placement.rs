//! Finds the node on which a stream can be written while its slot is being migrated.
//!
//! A migration moves a stream and its deduplication hashes one by one, and a transaction needs them
//! on one node. Creating a hash that the other node still has would miss duplicates, and make the
//! migration fail.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};

use super::entries::RedisEntryEncoder;
use crate::redis::{
    client::RedisConnection,
    entry::{text, unexpected_reply},
    nodes::{RedisNodes, RedisRoute, RoutedReply},
    protocol::cmd,
    topology::locating_command,
};

const OPERATION: &str = "locating a stream";

/// Where a transaction runs.
pub(super) struct StreamPlacement {
    pub(super) route: RedisRoute,
    /// During a migration, the current and the previous deduplication hash.
    pub(super) hashes: Option<[String; 2]>,
}

impl StreamPlacement {
    pub(super) fn at(route: RedisRoute) -> Self {
        Self {
            route,
            hashes: None,
        }
    }

    /// Locates each key of a stream.
    ///
    /// # Errors
    /// Fails as unavailable while they are on different nodes.
    pub(super) async fn in_migration(
        nodes: &mut RedisNodes,
        encoder: &RedisEntryEncoder,
        stream: &str,
    ) -> Result<Self, ConnectorError> {
        let route = locate(nodes, stream).await?.route;
        let Some(ttl) = encoder.ttl else {
            return Ok(Self::at(route));
        };

        let period = current_period(&nodes.node(route).connection, ttl).await?;
        let prefix = encoder.dedup_key_prefix(stream);
        let current = format!("{prefix}:{period}");
        let mut previous = format!("{prefix}:{}", period.saturating_sub(1));

        // A script fails if it reads a key that the migrating node does not have.
        let found = locate(nodes, &previous).await?;
        if found
            .result
            .is_err_and(|reply| reply.detail.contains("no such key"))
        {
            previous.clone_from(&current);
        }

        let hashes = [current, previous];
        for hash in &hashes {
            if locate(nodes, hash).await?.route != route {
                let message = format!(
                    "`{stream}` and its deduplication keys are on different nodes while their slot is migrated"
                );
                return Err(ConnectorError::new(ErrorKind::Unavailable, message)
                    .with_remedy("if this persists, complete the slot's migration"));
            }
        }
        Ok(Self {
            route,
            hashes: Some(hashes),
        })
    }
}

async fn locate(nodes: &mut RedisNodes, key: &str) -> Result<RoutedReply, ConnectorError> {
    let mut replies = nodes
        .run_each(
            &[key],
            |_, commands| {
                commands.append(locating_command(key));
            },
            OPERATION,
        )
        .await?;
    replies.pop().ok_or_else(unexpected_reply)
}

/// Returns the number of the retention period by the server's clock, as the script computes it.
async fn current_period(
    connection: &RedisConnection,
    ttl: Duration,
) -> Result<u128, ConnectorError> {
    let time = connection.query(cmd("TIME"), OPERATION).await?;
    let parts: Vec<u128> = time
        .as_array()
        .unwrap_or_default()
        .iter()
        .filter_map(|part| text(part)?.parse().ok())
        .collect();

    let [seconds, microseconds] = parts[..] else {
        return Err(unexpected_reply());
    };
    Ok((seconds * 1000 + microseconds / 1000) / ttl.as_millis().max(1))
}
