//! Selects the address for gRPC push ingress.

use std::net::SocketAddr;

use hermod_api::ErrorCode;
use hermod_engine::WorkflowPlan;
use hermod_sdk::{PushProtocol, SourceOpener};

use crate::{
    config::{GrpcPort, NodeConfig},
    error::CommandError,
};

/// The conventional port of gRPC servers.
const DEFAULT_PORT: u16 = 50051;

/// Whether this node accepts gRPC calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrpcIngress {
    /// The node listens on this address.
    Listening(SocketAddr),
    /// `grpc_port` is `off`.
    Off,
    /// `grpc_port` is not set, and the default port is in use by another process.
    PortTaken(SocketAddr),
}

impl GrpcIngress {
    /// Selects the address for a node with a metadata store. Most have no gRPC source, so startup
    /// continues if the default port is in use.
    pub async fn for_platform(config: &NodeConfig) -> Self {
        let Some(address) = configured_address(config) else {
            return Self::Off;
        };
        let is_default = config.grpc_port == GrpcPort::Default;
        if is_default && tokio::net::TcpListener::bind(address).await.is_err() {
            tracing::warn!(%address, "the default gRPC port is in use, so gRPC push ingress is disabled; set `grpc_port` to another port");
            return Self::PortTaken(address);
        }
        Self::Listening(address)
    }

    /// Selects the address for `hermod run`, which opens the port only if its workflow has a gRPC
    /// source.
    ///
    /// # Errors
    /// Fails if the workflow has a gRPC source and `grpc_port` is `off`.
    pub fn for_workflow(config: &NodeConfig, plan: &WorkflowPlan) -> Result<Self, CommandError> {
        let is_grpc = |source: &SourceOpener| match source {
            SourceOpener::Push { protocol, .. } => *protocol == PushProtocol::Grpc,
            SourceOpener::Pull(_) => false,
        };
        if !plan.pushed().iter().any(is_grpc) {
            return Ok(Self::Off);
        }
        configured_address(config).map(Self::Listening).ok_or_else(|| {
            let message = format!(
                "workflow `{}` has a `grpc` source, but `grpc_port` is `off`, so it would be unreachable",
                plan.id
            );
            CommandError::new(ErrorCode::Configuration, message)
                .with_hint("set `grpc_port` to a port, for example `--grpc-port 50051`")
        })
    }

    /// Returns the address to listen on.
    pub fn address(self) -> Option<SocketAddr> {
        match self {
            Self::Listening(address) => Some(address),
            Self::Off | Self::PortTaken(_) => None,
        }
    }
}

fn configured_address(config: &NodeConfig) -> Option<SocketAddr> {
    let port = match config.grpc_port {
        GrpcPort::Off => return None,
        GrpcPort::Fixed(port) => port,
        GrpcPort::Default => DEFAULT_PORT,
    };
    Some(SocketAddr::new(config.listen, port))
}
