//! Raft store options, and the listener for cluster traffic.

use std::sync::Arc;

use hermod_api::ErrorCode;
use hermod_engine::TaskGroup;
use hermod_host::{
    config::NodeConfig,
    data_dir::{DataDir, store_dir},
    error::CommandError,
};
use hermod_storage::{
    RaftOptions, RaftStore,
    channel::{NodeTlsIdentity, RpcChannel, RpcListener, RpcRouter, RpcTopic},
};

use super::secret;

/// This node's endpoint for cluster traffic.
pub(super) struct ClusterTransport {
    pub(super) identity: NodeTlsIdentity,
    pub(super) router: Arc<RpcRouter>,
    /// The address advertised to other nodes.
    pub(super) address: String,
}

impl ClusterTransport {
    /// Binds the cluster address, if one is configured. All calls are rejected until the store is
    /// ready to handle them.
    pub(super) async fn open(
        config: &NodeConfig,
        name: &str,
        tasks: &TaskGroup,
    ) -> Result<Option<Self>, CommandError> {
        let Some(listen) = &config.cluster_listen else {
            if config.peers.is_empty() && config.join.is_none() {
                return Ok(None);
            }
            let message = "`peers` and `join` require `cluster_listen`, the address at which other nodes reach this one";
            return Err(CommandError::new(ErrorCode::Configuration, message));
        };
        let identity = secret::identity(config, name)?;
        let router = Arc::new(RpcRouter::new());
        let handler: Arc<dyn hermod_storage::channel::RpcHandler> = router.clone();
        let listener = RpcListener::bind(listen, &identity, handler).await;
        let listener = listener.map_err(|error| {
            CommandError::new(ErrorCode::AddressUnusable, super::format_chain(error))
        })?;
        let bound = listener.local_addr();
        let address = advertised_address(config, name, bound)?;
        tasks.spawn("cluster listener", listener.run(tasks.cancelled().clone()));
        tracing::info!(%bound, address, "listening for cluster traffic");
        Ok(Some(Self {
            identity,
            router,
            address,
        }))
    }
}

/// Returns the address to advertise: `cluster_address`, this node's entry in `peers`, or the bound
/// address.
fn advertised_address(
    config: &NodeConfig,
    name: &str,
    bound: std::net::SocketAddr,
) -> Result<String, CommandError> {
    if let Some(address) = &config.cluster_address {
        return Ok(address.clone());
    }
    if let Some((_, address)) = config.peers.iter().find(|(peer, _)| peer == name) {
        return Ok(address.clone());
    }
    if bound.ip().is_unspecified() {
        let message = format!(
            "`cluster_listen` = `{bound}` is a wildcard address. Set `cluster_address` to the \
             address that other nodes should use"
        );
        return Err(CommandError::new(ErrorCode::Configuration, message));
    }
    Ok(bound.to_string())
}

pub(super) fn options(
    config: &NodeConfig,
    directory: &DataDir,
    name: &str,
    channel: &Arc<dyn RpcChannel>,
    address: Option<&str>,
) -> Result<RaftOptions, CommandError> {
    let mut options = RaftOptions::new(store_dir(directory.path()), name, channel.clone());
    options.address = address.map(str::to_owned);
    options.founders.clone_from(&config.peers);
    options.join.clone_from(&config.join);
    options.clock_skew_max = config.lease_ttl / 25;
    if !config.peers.is_empty() && config.peers.iter().all(|(peer, _)| peer != name) {
        let message = format!(
            "`peers` does not include this node, `{name}`. Set `node_name` or fix the list"
        );
        return Err(CommandError::new(ErrorCode::Configuration, message));
    }
    Ok(options)
}

/// Admits calls from members and routes them to the Raft store.
pub(super) fn register_routes(router: &RpcRouter, raft: &Arc<RaftStore>) {
    router.route(RpcTopic::STORE, raft.clone());
    router.set_authorizer(raft.clone());
}
