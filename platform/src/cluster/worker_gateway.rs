//! The gateway for remote workers, which connect to this node instead of to a database.
//!
//! Anyone with the registration token is trusted as part of the platform: a worker receives the
//! store encryption key, because it decrypts the secrets of its sources and sinks. It has no access
//! to users, sessions or API tokens.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{CallDirection, WorkerGateway};
use hermod_host::{config::NodeConfig, data_dir::write_line};
use hermod_sdk::Secret;
use hermod_storage::{
    ObjectKind, RemoteStoreServer, StoreKey,
    channel::{
        BoxedIo, ConnectionSide, NodeTlsIdentity, RpcError, RpcHandler, RpcRequest, RpcTopic,
        RpcTunnelClient, RpcTunnelServer,
    },
};
use tokio_util::sync::CancellationToken;

use super::peers;
use crate::{
    context::PlatformContext,
    metadata::{PlatformIdentity, WorkerHandshake},
};

/// Domain separator that distinguishes the registration token from other values derived from the
/// store key.
const PURPOSE: &[u8] = b"hermod worker registration v1";

/// File in the data directory that holds the token, for local workers and for operators.
const TOKEN_FILE: &str = "worker.token";

/// Object kinds that workers may not read.
const RESTRICTED_KINDS: &[ObjectKind] = &[ObjectKind::User, ObjectKind::Token, ObjectKind::Session];

/// How long a worker may take to identify itself.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Accepts connections from remote workers.
pub(crate) struct RemoteWorkerGateway {
    context: Arc<PlatformContext>,
    /// The configured registration token.
    token: Option<Secret>,
    directory: PathBuf,
    state: OnceLock<GatewayState>,
}

struct GatewayState {
    identity: NodeTlsIdentity,
    tunnel_server: RpcTunnelServer,
}

impl fmt::Debug for RemoteWorkerGateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RemoteWorkerGateway")
            .finish_non_exhaustive()
    }
}

impl RemoteWorkerGateway {
    pub(crate) fn new(
        context: Arc<PlatformContext>,
        config: &NodeConfig,
        directory: &Path,
    ) -> Self {
        Self {
            context,
            token: config.worker_reg_token.clone(),
            directory: directory.to_owned(),
            state: OnceLock::new(),
        }
    }

    /// Initializes the gateway once the store key is available.
    fn open(&self) -> Result<&GatewayState, String> {
        if let Some(state) = self.state.get() {
            return Ok(state);
        }
        self.context.key.get().ok_or("this node is starting")?;
        let token = match &self.token {
            Some(token) => token.resolve().map_err(|error| error.to_string())?,
            None => self.context.generated_worker_token.get().cloned().ok_or(
                "`HERMOD_ENV=production` accepts workers only if HERMOD_WORKER_REG_TOKEN is set, \
                 and it is not set on this node",
            )?,
        };
        let identity = NodeTlsIdentity::from_secret(token.trim().as_bytes(), &self.context.name);
        let identity = identity.map_err(|_| {
            "this node's registration token is too short for remote workers; it must be at least 16 bytes"
        })?;
        let handler = WorkerRequestHandler {
            context: self.context.clone(),
            store: RemoteStoreServer::new(self.context.store().clone(), RESTRICTED_KINDS),
        };
        let tunnel_server = RpcTunnelServer::new(&identity, Arc::new(handler));
        Ok(self.state.get_or_init(|| GatewayState {
            identity,
            tunnel_server,
        }))
    }

    /// Performs the handshake with a worker, and keeps the connection open for calls to it.
    async fn register_connection(
        &self,
        connection: BoxedIo,
        identity: &NodeTlsIdentity,
    ) -> anyhow::Result<()> {
        let tunnel =
            RpcTunnelClient::open("a worker", connection, ConnectionSide::Accepted, identity)
                .await?;
        let context = &self.context;
        let handshake = WorkerHandshake {
            node: context.node_hex(),
            address: context.metadata.address(),
        };
        let call = RpcRequest {
            cluster: context.metadata.cluster(),
            from: context.owner.node,
            to: 0,
            topic: RpcTopic::Meet,
            body: serde_json::to_vec(&handshake)?.into(),
        };
        let response = tunnel.call(call, HANDSHAKE_TIMEOUT).await?;
        let worker: WorkerHandshake = serde_json::from_slice(&response)?;
        let node = worker.id();
        let node = node.ok_or_else(|| anyhow::anyhow!("the worker did not identify itself"))?;
        tracing::info!(node = worker.node, "worker connected");
        context.metadata.relay.register(node, tunnel).await;
        tracing::info!(node = worker.node, "worker disconnected");
        Ok(())
    }
}

/// Derives the default registration token, which is the same on every node of a store.
fn derive_token(key: &StoreKey) -> String {
    key.current().mark(PURPOSE)
}

/// Generates the registration token and writes it for local workers to find, unless one is
/// configured. It stays valid until this node restarts, even if the key is rotated.
pub(crate) fn generate_token(
    context: &PlatformContext,
    config: &NodeConfig,
    directory: &Path,
    key: &StoreKey,
) -> io::Result<()> {
    if config.worker_reg_token.is_none() && !config.is_production {
        let token = context
            .generated_worker_token
            .get_or_init(|| derive_token(key));
        return write_line(directory, TOKEN_FILE, token);
    }
    match fs::remove_file(directory.join(TOKEN_FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[async_trait]
impl WorkerGateway for RemoteWorkerGateway {
    fn refuses(&self) -> Option<String> {
        self.open().err()
    }

    fn token_file(&self) -> Option<PathBuf> {
        let file = std::path::absolute(self.directory.join(TOKEN_FILE)).ok()?;
        file.exists().then_some(file)
    }

    async fn serve(&self, connection: BoxedIo, direction: CallDirection, stop: CancellationToken) {
        let Ok(state) = self.open() else { return };
        let result = match direction {
            CallDirection::ByWorker => {
                let session = state
                    .tunnel_server
                    .over(connection, ConnectionSide::Accepted, stop);
                session.await.map_err(Into::into)
            }
            CallDirection::ByPlatform => stop
                .run_until_cancelled(self.register_connection(connection, &state.identity))
                .await
                .unwrap_or(Ok(())),
        };
        if let Err(error) = result {
            tracing::debug!(%error, "worker connection closed");
        }
    }
}

/// Handles requests from remote workers.
struct WorkerRequestHandler {
    context: Arc<PlatformContext>,
    store: RemoteStoreServer,
}

impl WorkerRequestHandler {
    /// Relays a call to its destination node, as if this node had made it.
    async fn relay(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let context = &self.context;
        let is_local = [0, context.owner.node].contains(&call.to);
        if is_local {
            return context.metadata.router.admitted(call, timeout).await;
        }
        let peer = peers::find(context, call.to).await;
        let peer = peer.ok_or("the destination node is unknown")?;
        let call = peers::call(context, &peer, call.topic, call.body);
        match context
            .metadata
            .channel
            .call(&peer.address, call, timeout)
            .await
        {
            Ok(body) => Ok(body),
            Err(RpcError::Unknown { .. }) => std::future::pending().await,
            Err(error) => Err(error.to_string()),
        }
    }
}

#[async_trait]
impl RpcHandler for WorkerRequestHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let metadata = &self.context.metadata;
        if call.cluster != 0 && call.cluster != metadata.cluster() {
            return Err("the worker belongs to a different platform".to_owned());
        }
        match call.topic {
            RpcTopic::Meet => {
                let platform = PlatformIdentity {
                    store: metadata.id(),
                    cluster: metadata.cluster(),
                };
                let response = serde_json::to_vec(&platform).map_err(|error| error.to_string())?;
                Ok(response.into())
            }
            RpcTopic::Store => self.store.handle(call, timeout).await,
            RpcTopic::StoreKey => {
                let key = self.context.key.get().ok_or("this node is starting")?;
                Ok(Bytes::copy_from_slice(key.current().expose()))
            }
            RpcTopic::Push | RpcTopic::Question | RpcTopic::Listen => {
                self.relay(call, timeout).await
            }
            _ => Err(format!("workers may not send `{:?}` requests", call.topic)),
        }
    }
}
