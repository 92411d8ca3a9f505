//! A remote worker's connection to the platform's HTTP port. Store access, calls to other nodes and
//! calls back to the worker all use connections that the worker opens.

mod dialer;

use std::{
    io,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{CallDirection, ErrorCode};
use hermod_engine::TaskGroup;
use hermod_host::{config::NodeConfig, error::CommandError};
use hermod_storage::{
    RemoteStore, StoreKey,
    channel::{
        ConnectionSide, NodeTlsIdentity, PeerDialer as _, RpcAuthorizer, RpcChannel,
        RpcConnectionPool, RpcHandler, RpcRequest, RpcRouter, RpcTopic, RpcTunnelClient,
        RpcTunnelServer,
    },
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::config_error;
use crate::base::node_id::{hex, parse_hex};
use dialer::PlatformDialer;

/// Name for the platform in errors, regardless of which node responds.
const PLATFORM: &str = "the platform";

/// How long startup waits for an unreachable platform, since both may have been started together.
const CONNECT_DEADLINE: Duration = Duration::from_mins(1);

/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Timeout of the handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The identity of a platform, as reported to workers.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PlatformIdentity {
    /// The identity of its store.
    pub store: String,
    /// The cluster ID that calls between nodes carry.
    pub cluster: u64,
}

/// The handshake message that a gateway node and a remote worker exchange.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct WorkerHandshake {
    /// The sender's node ID.
    pub node: String,
    /// The address at which other nodes reach the gateway, and through it the worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

impl WorkerHandshake {
    /// Returns the sender's node ID.
    pub(crate) fn id(&self) -> Option<u64> {
        parse_hex(&self.node)
    }
}

/// A remote worker's connection to the platform.
pub(super) struct RemotePlatform {
    pub(super) store: Arc<RemoteStore>,
    pub(super) platform: PlatformIdentity,
    pub(super) connections: Arc<RpcConnectionPool>,
    identity: NodeTlsIdentity,
    dialer: Arc<PlatformDialer>,
    /// The cluster address of the gateway node.
    gateway_address: Arc<RwLock<Option<String>>>,
}

impl RemotePlatform {
    /// Connects to the platform and opens its store.
    pub(super) async fn open(config: &NodeConfig, name: &str) -> Result<Self, CommandError> {
        let dialers = [CallDirection::ByWorker, CallDirection::ByPlatform]
            .map(|direction| PlatformDialer::new(&config.platform_url, direction).map(Arc::new));
        let [outbound, inbound] = dialers;
        let (outbound, inbound) = (outbound?, inbound?);
        let started = Instant::now();
        let mut has_warned = false;
        loop {
            let reason = match Self::try_connect(config, name, &outbound, &inbound).await {
                Ok(remote) => return Ok(remote),
                Err(PlatformConnectError::Fatal(failure)) => return Err(failure),
                Err(PlatformConnectError::Retryable(reason)) => reason,
            };
            if started.elapsed() >= CONNECT_DEADLINE {
                let message = format!("cannot connect to {PLATFORM} at {outbound}: {reason}");
                return Err(CommandError::new(ErrorCode::Store, message));
            }
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(platform = %outbound, reason, "cannot connect to the platform yet; retrying");
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn try_connect(
        config: &NodeConfig,
        name: &str,
        outbound: &Arc<PlatformDialer>,
        inbound: &Arc<PlatformDialer>,
    ) -> Result<Self, PlatformConnectError> {
        let token = token(config, outbound).await?;
        let identity = NodeTlsIdentity::from_secret(token.trim().as_bytes(), name);
        let identity =
            identity.map_err(|error| PlatformConnectError::Fatal(config_error(error)))?;
        let retryable =
            |error: &dyn std::fmt::Display| PlatformConnectError::Retryable(error.to_string());
        let connection = outbound
            .dial(PLATFORM)
            .await
            .map_err(|error| retryable(&error))?;
        let tunnel =
            RpcTunnelClient::open(PLATFORM, connection, ConnectionSide::Dialled, &identity).await;
        let tunnel = tunnel.map_err(|error| match error.kind() {
            // Both sides prove that they know the token.
            io::ErrorKind::InvalidData => {
                PlatformConnectError::Fatal(token_required("the configured token does not match"))
            }
            _ => retryable(&error),
        })?;
        let call = RpcRequest {
            cluster: 0,
            from: 0,
            to: 0,
            topic: RpcTopic::Meet,
            body: Bytes::new(),
        };
        let response = tunnel.call(call.clone(), HANDSHAKE_TIMEOUT).await;
        let response = response.map_err(|error| retryable(&error))?;
        let platform: PlatformIdentity =
            serde_json::from_slice(&response).map_err(|error| retryable(&error))?;
        let connections = Arc::new(RpcConnectionPool::with_dialer(&identity, outbound.clone()));
        let call = RpcRequest {
            cluster: platform.cluster,
            ..call
        };
        let store = RemoteStore::open(connections.clone(), PLATFORM, call).await;
        let store = store.map_err(|error| retryable(&error))?;
        Ok(Self {
            store: Arc::new(store),
            platform,
            connections,
            identity,
            dialer: inbound.clone(),
            gateway_address: Arc::default(),
        })
    }

    /// Returns the address at which other nodes reach this one, which is that of its gateway.
    pub(super) fn address(&self) -> Option<String> {
        let gateway_address = self
            .gateway_address
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        gateway_address.clone()
    }

    /// Fetches the store encryption key. It is never written to this machine's disk.
    pub(super) async fn key(&self) -> Result<StoreKey, String> {
        let call = RpcRequest {
            cluster: self.platform.cluster,
            from: 0,
            to: 0,
            topic: RpcTopic::StoreKey,
            body: Bytes::new(),
        };
        let response = self
            .connections
            .call(PLATFORM, call, HANDSHAKE_TIMEOUT)
            .await;
        let response = response.map_err(|error| error.to_string())?;
        StoreKey::from_bytes(&response).map_err(|error| error.to_string())
    }

    /// Serves calls from the platform for as long as this node runs.
    pub(super) fn serve(&self, node: u64, router: Arc<RpcRouter>, tasks: &TaskGroup) {
        router.set_authorizer(Arc::new(AllowAllGate));
        let handshake = HandshakeHandler {
            node,
            gateway_address: self.gateway_address.clone(),
        };
        router.route(&[RpcTopic::Meet], Arc::new(handshake));
        let tunnel_server = RpcTunnelServer::new(&self.identity, router);
        let (dialer, stop) = (self.dialer.clone(), tasks.cancelled().clone());
        tasks.spawn("platform call server", async move {
            stop.run_until_cancelled(serve_calls(&dialer, &tunnel_server, &stop))
                .await
                .unwrap_or_default();
        });
    }
}

/// Serves calls, reconnecting whenever the connection closes.
async fn serve_calls(
    dialer: &PlatformDialer,
    tunnel_server: &RpcTunnelServer,
    stop: &CancellationToken,
) {
    loop {
        let served = async {
            let connection = dialer.dial(PLATFORM).await?;
            tunnel_server
                .over(connection, ConnectionSide::Dialled, stop.clone())
                .await
        };
        if let Err(error) = served.await {
            tracing::debug!(%error, "lost the connection for calls from the platform; reconnecting");
        }
        sleep(RETRY_DELAY).await;
    }
}

enum PlatformConnectError {
    /// A transient failure.
    Retryable(String),
    Fatal(CommandError),
}

/// Returns the configured registration token, or reads it from the token file of a platform on this
/// host.
async fn token(
    config: &NodeConfig,
    dialer: &PlatformDialer,
) -> Result<Zeroizing<String>, PlatformConnectError> {
    if let Some(token) = &config.worker_reg_token {
        let failed = |error: &dyn std::fmt::Display| {
            let message = format!("`worker_reg_token`: {error}");
            PlatformConnectError::Fatal(CommandError::new(ErrorCode::Configuration, message))
        };
        let token = token.resolve().map_err(|error| failed(&error));
        return token.map(Zeroizing::new);
    }
    let file = dialer
        .token_file()
        .await
        .map_err(|error| match error.kind() {
            io::ErrorKind::Other => PlatformConnectError::Fatal(token_required(&error.to_string())),
            _ => PlatformConnectError::Retryable(error.to_string()),
        })?;
    let text = hermod_sdk::read_text(&file);
    text.map(Zeroizing::new).map_err(|error| {
        let reason = format!("`{}`: {error}", file.display());
        PlatformConnectError::Fatal(token_required(&reason))
    })
}

/// Returns the error for a missing or wrong registration token.
fn token_required(reason: &str) -> CommandError {
    let message = format!("the platform requires its registration token: {reason}");
    let hint = "set HERMOD_WORKER_REG_TOKEN to the same value on the platform and this worker, or to the \
     contents of `worker.token` in the platform's data directory";
    CommandError::new(ErrorCode::Configuration, message).with_hint(hint)
}

/// Admits every call, because connections that this node opens to the platform are already
/// authenticated by the token.
struct AllowAllGate;

impl RpcAuthorizer for AllowAllGate {
    fn admit(&self, _: &RpcRequest) -> Result<(), String> {
        Ok(())
    }
}

/// Identifies this worker to its gateway node.
struct HandshakeHandler {
    node: u64,
    gateway_address: Arc<RwLock<Option<String>>>,
}

#[async_trait]
impl RpcHandler for HandshakeHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        let handshake: WorkerHandshake =
            serde_json::from_slice(&call.body).map_err(|error| error.to_string())?;
        *self
            .gateway_address
            .write()
            .unwrap_or_else(PoisonError::into_inner) = handshake.address;
        let response = WorkerHandshake {
            node: hex(self.node),
            address: None,
        };
        let response = serde_json::to_vec(&response).map_err(|error| error.to_string())?;
        Ok(response.into())
    }
}
