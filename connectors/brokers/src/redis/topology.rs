//! Finds the server for a key: directly, through Sentinel, or in a Redis Cluster.
//!
//! Nothing is cached. After any error, the caller connects again and so follows a failover or a
//! slot migration.

use std::{ops::RangeInclusive, time::Duration};

use futures_util::future::join_all;
use hermod_sdk::{ConnectorError, ErrorKind};

use super::{
    client::{RedisConnection, RedisMode},
    config::{RedisAddress, RedisServer},
    entry::{field, text, unexpected_reply},
    protocol::{RedisPipeline, RespValue, cmd},
};

/// Timeout for one of several sentinels or seed nodes, so that a dead one delays little.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
/// Nodes can disagree about a slot for a moment, and then redirect to each other.
pub(crate) const REDIRECTS_MAX: usize = 5;

/// Connects to the primary or, in a cluster, to any node.
pub(crate) async fn connect(server: &RedisServer) -> Result<RedisConnection, ConnectorError> {
    let addresses = server.addresses()?;
    if let Some(name) = &server.sentinel_master {
        let primary = ask_sentinels(server, &addresses, name).await?;
        let connection = RedisConnection::open_at(server, &primary).await?;
        if connection.is_replica() {
            return Err(failing_over(name));
        }
        return Ok(connection);
    }
    let (mut replica, mut errors) = (None, Vec::new());
    for address in &addresses {
        match RedisConnection::open_at(server, address).await {
            Ok(connection) if connection.mode() == RedisMode::Sentinel => {
                let error = ConnectorError::new(
                    ErrorKind::ACTION_REQUIRED,
                    format!("`{address}` is a sentinel"),
                );
                return Err(error.with_remedy(
                    "set `sentinel_master` to the name of the primary that it monitors",
                ));
            }
            Ok(connection)
                if connection.is_replica() && connection.mode() == RedisMode::Standalone =>
            {
                replica = replica.or(Some(connection));
            }
            Ok(connection) => return Ok(connection),
            Err(error) => errors.push(error),
        }
    }
    // A source can read from a replica.
    replica.ok_or_else(|| most_telling(errors))
}

/// Connects to the server that has `key`.
pub(crate) async fn connect_for(
    server: &RedisServer,
    key: &str,
) -> Result<RedisConnection, ConnectorError> {
    let mut connection = connect(server).await?;
    if connection.mode() != RedisMode::Cluster {
        return Ok(connection);
    }
    for _ in 0..REDIRECTS_MAX {
        match redirect_for(&connection, key).await? {
            Some(address) => connection = RedisConnection::open_at(server, &address).await?,
            None => break,
        }
    }
    Ok(connection)
}

/// Asks a cluster node for the address of the node that has `key`. Returns `None` if it has the key
/// itself, or cannot tell; the next command then reports why.
async fn redirect_for(
    connection: &RedisConnection,
    key: &str,
) -> Result<Option<RedisAddress>, ConnectorError> {
    let reply = connection
        .try_query(locating_command(key), "locating a stream")
        .await?;
    let moved = reply.err().filter(|reply| reply.code == "MOVED");
    Ok(moved.and_then(|moved| moved.redirection(connection.address())))
}

/// Returns a read that a cluster redirects like any other, and that the stream sink and source may
/// both run.
pub(crate) fn locating_command(key: &str) -> RedisPipeline {
    let mut command = cmd("XINFO");
    command.arg("GROUPS").arg(key);
    command
}

/// Connects to every primary.
pub(crate) async fn connect_all(
    server: &RedisServer,
) -> Result<Vec<RedisConnection>, ConnectorError> {
    let seed = connect(server).await?;
    if seed.mode() != RedisMode::Cluster {
        return Ok(vec![seed]);
    }
    let (_, connections) = connect_primaries(server, &seed).await?;
    Ok(connections)
}

/// Consecutive slots of a cluster that one primary serves.
pub(crate) struct SlotRange {
    pub(crate) slots: RangeInclusive<usize>,
    /// The index of the primary's connection.
    pub(crate) connection: usize,
}

/// Connects to every primary of the cluster that `seed` belongs to.
pub(crate) async fn connect_primaries(
    server: &RedisServer,
    seed: &RedisConnection,
) -> Result<(Vec<SlotRange>, Vec<RedisConnection>), ConnectorError> {
    let mut command = cmd("CLUSTER");
    command.arg("SLOTS");
    let reply = seed.query(command, "listing the cluster's nodes").await?;

    let mut ranges = Vec::new();
    let mut connections: Vec<RedisConnection> = Vec::new();
    for range in reply.as_array().unwrap_or_default() {
        let Some(
            [
                RespValue::Int(first_slot),
                RespValue::Int(last_slot),
                primary,
                ..,
            ],
        ) = range.as_array()
        else {
            return Err(unexpected_reply());
        };
        let Some([host, RespValue::Int(port), ..]) = primary.as_array() else {
            return Err(unexpected_reply());
        };

        let address = seed
            .address()
            .sibling(text(host).unwrap_or_default(), *port as u16);
        let known = connections
            .iter()
            .position(|known| *known.address() == address);
        ranges.push(SlotRange {
            slots: *first_slot as usize..=*last_slot as usize,
            connection: known.unwrap_or(connections.len()),
        });
        if known.is_none() {
            connections.push(RedisConnection::open_at(server, &address).await?);
        }
    }
    Ok((ranges, connections))
}

/// One sentinel's view of a primary.
struct SentinelView {
    primary: RedisAddress,
    /// Grows with every failover.
    epoch: u64,
    is_failing_over: bool,
}

/// Asks all sentinels, because one that lags behind a failover still names the old primary, which
/// accepts writes that will be discarded.
async fn ask_sentinels(
    server: &RedisServer,
    sentinels: &[RedisAddress],
    name: &str,
) -> Result<RedisAddress, ConnectorError> {
    let mut login = server.clone();
    login.username.clone_from(&server.sentinel_username);
    login.password.clone_from(&server.sentinel_password);
    if sentinels.len() > 1 {
        login.timeout_ms = login.timeout_ms.min(PEER_TIMEOUT.as_millis() as u64);
    }
    let answers = join_all(
        sentinels
            .iter()
            .map(|address| ask_sentinel(&login, address, name)),
    )
    .await;
    let (mut views, mut errors) = (Vec::new(), Vec::new());
    for answer in answers {
        match answer {
            Ok(view) => views.push(view),
            Err(error) => errors.push(error),
        }
    }
    if views.iter().any(|view| view.is_failing_over) {
        return Err(failing_over(name));
    }
    let newest = views.into_iter().max_by_key(|view| view.epoch);
    newest.map(|view| view.primary).ok_or_else(|| {
        let error = most_telling(errors);
        if error.is_denied() {
            return error.with_remedy(
                "set `sentinel_password`, and `sentinel_username` if the sentinels use ACLs",
            );
        }
        error
    })
}

async fn ask_sentinel(
    login: &RedisServer,
    address: &RedisAddress,
    name: &str,
) -> Result<SentinelView, ConnectorError> {
    // Sentinels have no databases.
    let sentinel = RedisAddress {
        db: 0,
        ..address.clone()
    };
    let connection = RedisConnection::open_at(login, &sentinel).await?;
    let mut command = cmd("SENTINEL");
    command.arg("MASTER").arg(name);
    let operation = format!("asking the sentinel `{address}` for the primary");
    let reply = connection.try_query(command, &operation).await?.map_err(|reply| {
        let message = if reply.detail.contains("No such master") {
            format!("the sentinel `{address}` does not monitor a primary named `{name}`. See `SENTINEL MASTERS`")
        } else if reply.detail.contains("unknown command") {
            format!("`{address}` is not a sentinel. List the sentinels in `addr`, or remove `sentinel_master`")
        } else {
            return reply.to_error(&operation);
        };
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
    })?;
    let value = |key| field(&reply, key).unwrap_or_default();
    Ok(SentinelView {
        primary: address.sibling(
            value("ip"),
            value("port").parse().map_err(|_| unexpected_reply())?,
        ),
        epoch: value("config-epoch").parse().unwrap_or(0),
        is_failing_over: value("flags")
            .split(',')
            .any(|flag| matches!(flag, "failover_in_progress" | "o_down")),
    })
}

fn failing_over(name: &str) -> ConnectorError {
    let message = format!(
        "the primary `{name}` is down or being replaced; waiting for Sentinel to finish the failover"
    );
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Returns an error that needs attention if there is one, and otherwise the first.
fn most_telling(errors: Vec<ConnectorError>) -> ConnectorError {
    let errors = errors.into_iter();
    let best = errors.min_by_key(|error| error.kind() != ErrorKind::ACTION_REQUIRED);
    best.unwrap_or_else(unexpected_reply)
}
