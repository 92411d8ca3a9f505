//! Where gRPC push ingress listens.

use std::net::SocketAddr;

use hermod_api::Code;
use hermod_engine::WorkflowPlan;
use hermod_sdk::{PushProtocol, SourceOpener};

use crate::{
    config::{Config, GrpcPort},
    failure::Failure,
};

/// The conventional port of gRPC servers.
const DEFAULT_PORT: u16 = 50051;

/// Whether this node accepts gRPC calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GrpcIngress {
    /// It listens at this address.
    At(SocketAddr),
    /// `grpc_port` is `off`.
    Off,
    /// `grpc_port` is not set, and another process has the default port.
    PortTaken(SocketAddr),
}

impl GrpcIngress {
    /// Decides for a node with a metadata store. Most have no gRPC source, so a default port that is taken does not stop the start.
    pub(crate) async fn of_platform(config: &Config) -> Self {
        let Some(address) = configured(config) else {
            return Self::Off;
        };
        let is_default = config.grpc_port == GrpcPort::Usual;
        if is_default && tokio::net::TcpListener::bind(address).await.is_err() {
            tracing::warn!(%address, "another process has the usual port of gRPC; there is no gRPC push ingress; choose another with `grpc_port`");
            return Self::PortTaken(address);
        }
        Self::At(address)
    }

    /// Decides for `hermod run`, which opens the port only if its workflow has a gRPC source.
    ///
    /// # Errors
    /// The workflow has one, and `grpc_port` is `off`.
    pub(crate) fn of_workflow(config: &Config, plan: &WorkflowPlan) -> Result<Self, Failure> {
        let is_grpc = |source: &SourceOpener| match source {
            SourceOpener::Push { protocol, .. } => *protocol == PushProtocol::Grpc,
            SourceOpener::Pull(_) => false,
        };
        if !plan.pushed().iter().any(is_grpc) {
            return Ok(Self::Off);
        }
        configured(config).map(Self::At).ok_or_else(|| {
            let message = format!(
                "workflow `{}` has a `grpc` source, but `grpc_port` is `off`, so nothing could reach it",
                plan.id
            );
            Failure::new(Code::Configuration, message)
                .with_hint("set `grpc_port` to a port, for example `--grpc-port 50051`")
        })
    }

    /// Returns the address to listen on.
    pub(crate) fn address(self) -> Option<SocketAddr> {
        match self {
            Self::At(address) => Some(address),
            Self::Off | Self::PortTaken(_) => None,
        }
    }
}

fn configured(config: &Config) -> Option<SocketAddr> {
    let port = match config.grpc_port {
        GrpcPort::Off => return None,
        GrpcPort::Is(port) => port,
        GrpcPort::Usual => DEFAULT_PORT,
    };
    Some(SocketAddr::new(config.listen, port))
}
