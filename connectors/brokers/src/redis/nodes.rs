//! A sink's connections: one to the primary, or one to each cluster node in use.
//!
//! A cluster answers `MOVED` if a slot has another owner, and `ASK` if a slot is being migrated and
//! its owner does not have the key. Only the former changes where later commands go.
//!
//! Source: `getNodeByQuery` in Redis's `src/cluster.c`.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use hermod_sdk::ConnectorError;

use super::{
    client::{RedisConnection, RedisMode},
    config::RedisServer,
    error::RedisErrorReply,
    protocol::{RedisPipeline, RespValue},
    replication::{ReplicaQuorum, WriteEffect},
    slot::{SLOT_COUNT, slot_of},
    topology::{self, REDIRECTS_MAX},
};

/// A connection and what is known about its server.
pub(super) struct RedisNode {
    pub(super) connection: RedisConnection,
    /// Whether the sink has checked its permissions on this server.
    pub(super) is_probed: bool,
    /// The latest write, until the replicas have confirmed it.
    pub(super) unconfirmed: Option<WriteEffect>,
    replicas: ReplicaQuorum,
}

/// Where a command is sent. The default is the node that was connected first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RedisRoute {
    node: usize,
    /// Whether the node is still importing the slot, and serves it only after `ASKING`.
    pub(super) is_importing: bool,
}

/// The final reply to one of several commands.
pub(super) struct RoutedReply {
    /// The index of the command's key.
    pub(super) index: usize,
    pub(super) route: RedisRoute,
    pub(super) result: Result<RespValue, RedisErrorReply>,
}

/// Valid until the first error, which may mean that a primary was replaced.
pub(super) struct RedisNodes {
    server: RedisServer,
    wait_replicas: Option<u32>,
    nodes: Vec<RedisNode>,
    /// For each slot, the index of its presumed owner. Empty if the server is not a cluster.
    owners: Vec<usize>,
}

impl RedisRoute {
    /// Starts a pipeline for one command or one transaction.
    pub(super) fn pipeline(self) -> RedisPipeline {
        let mut commands = RedisPipeline::default();
        if self.is_importing {
            commands.cmd("ASKING");
        }
        commands
    }
}

impl RedisNodes {
    pub(super) async fn connect(
        server: &RedisServer,
        wait_replicas: Option<u32>,
    ) -> Result<Self, ConnectorError> {
        let seed = topology::connect(server).await?;
        let mut nodes = Self {
            server: server.clone(),
            wait_replicas,
            nodes: Vec::new(),
            owners: Vec::new(),
        };
        if seed.mode() == RedisMode::Cluster {
            nodes.owners = vec![0; SLOT_COUNT];
        }

        nodes.add(seed).await?;
        Ok(nodes)
    }

    /// Looks up the owners of all slots, which saves a redirection for each.
    pub(super) async fn load_owners(&mut self) -> Result<(), ConnectorError> {
        if !self.is_cluster() {
            return Ok(());
        }
        let seed = &self.nodes[0].connection;
        let (ranges, connections) = topology::connect_primaries(&self.server, seed).await?;

        if !connections.is_empty() {
            self.nodes.clear();
        }
        for connection in connections {
            self.add(connection).await?;
        }
        for range in ranges {
            if let Some(owners) = self.owners.get_mut(range.slots) {
                owners.fill(range.connection);
            }
        }
        Ok(())
    }

    pub(super) fn is_cluster(&self) -> bool {
        !self.owners.is_empty()
    }

    /// Returns the route to the presumed owner of a key's slot.
    pub(super) fn route(&self, key: &str) -> RedisRoute {
        let mut route = RedisRoute::default();
        if self.is_cluster() {
            route.node = self.owners[slot_of(key)];
        }
        route
    }

    pub(super) fn node(&mut self, route: RedisRoute) -> &mut RedisNode {
        &mut self.nodes[route.node]
    }

    /// Returns where a reply redirects a command for `key`, or `None` if it is another error.
    pub(super) async fn follow(
        &mut self,
        key: &str,
        from: RedisRoute,
        reply: &RedisErrorReply,
    ) -> Result<Option<RedisRoute>, ConnectorError> {
        let sender = self.nodes[from.node].connection.address();
        let Some(address) = reply.redirection(sender).filter(|_| self.is_cluster()) else {
            return Ok(None);
        };

        let known = self
            .nodes
            .iter()
            .position(|node| *node.connection.address() == address);
        let node = known.unwrap_or(self.nodes.len());
        if known.is_none() {
            let connection = RedisConnection::open_at(&self.server, &address).await?;
            self.add(connection).await?;
        }

        let is_importing = reply.code == "ASK";
        if !is_importing {
            self.owners[slot_of(key)] = node;
        }
        Ok(Some(RedisRoute { node, is_importing }))
    }

    /// Runs one command for each key, wherever that key is. `encode` adds the command for a key's
    /// index. The replies of each route are in the order in which its commands ran.
    pub(super) async fn run_each(
        &mut self,
        keys: &[&str],
        encode: impl Fn(usize, &mut RedisPipeline) + Sync,
        operation: &str,
    ) -> Result<Vec<RoutedReply>, ConnectorError> {
        let mut pending = BTreeMap::<RedisRoute, Vec<usize>>::new();
        for (index, key) in keys.iter().enumerate() {
            pending.entry(self.route(key)).or_default().push(index);
        }

        let mut finished = Vec::with_capacity(keys.len());
        for redirects in 0..=REDIRECTS_MAX {
            let requests = std::mem::take(&mut pending)
                .into_iter()
                .map(|(route, indexes)| self.send(route, indexes, &encode, operation));
            let replies = try_join_all(requests).await?;

            for reply in replies.into_iter().flatten() {
                if let Err(error) = &reply.result
                    && let Some(route) = self.follow(keys[reply.index], reply.route, error).await?
                {
                    if redirects == REDIRECTS_MAX {
                        return Err(error.to_error(operation));
                    }
                    pending.entry(route).or_default().push(reply.index);
                } else {
                    finished.push(reply);
                }
            }
        }
        Ok(finished)
    }

    /// Waits for the replicas of each node that has an unconfirmed write.
    pub(super) async fn confirm(&mut self) -> Result<(), ConnectorError> {
        let mut confirmations = Vec::new();
        for node in &mut self.nodes {
            if let Some(effect) = node.unconfirmed.take() {
                confirmations.push(node.replicas.confirm(&node.connection, effect));
            }
        }
        try_join_all(confirmations).await.map(drop)
    }

    async fn send(
        &self,
        route: RedisRoute,
        indexes: Vec<usize>,
        encode: &(impl Fn(usize, &mut RedisPipeline) + Sync),
        operation: &str,
    ) -> Result<Vec<RoutedReply>, ConnectorError> {
        let mut commands = RedisPipeline::default();
        for index in &indexes {
            commands.append(route.pipeline());
            encode(*index, &mut commands);
        }
        let connection = &self.nodes[route.node].connection;
        let results = connection.pipeline(commands, operation).await?;

        // If `ASKING` fails, its command is redirected again.
        let skipped = route.pipeline().count();
        Ok(results
            .into_iter()
            .skip(skipped)
            .step_by(skipped + 1)
            .zip(indexes)
            .map(|(result, index)| RoutedReply {
                index,
                route,
                result,
            })
            .collect())
    }

    async fn add(&mut self, connection: RedisConnection) -> Result<(), ConnectorError> {
        let mut replicas = ReplicaQuorum::new(self.wait_replicas);
        replicas.observe(&connection).await?;

        self.nodes.push(RedisNode {
            connection,
            is_probed: false,
            unconfirmed: None,
            replicas,
        });
        Ok(())
    }
}
