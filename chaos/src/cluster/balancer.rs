//! Spreads requests over the nodes that are ready.

use std::{net::SocketAddr, path::Path, sync::Arc};

use super::{ClusterTestOptions, TestServers};

mod haproxy;
mod pool;

use haproxy::Haproxy;
pub(super) use pool::NodePool;

/// The load balancer of a run.
pub(super) enum LoadBalancer {
    Haproxy(Haproxy),
    ClientSide(Arc<NodePool>),
}

/// Where a client sends its requests.
#[derive(Clone)]
pub(super) enum Route {
    Address(SocketAddr),
    Pool(Arc<NodePool>),
    /// Like `Pool`, but a request fails if its node refuses the connection.
    NoRetries(Arc<NodePool>),
}

impl LoadBalancer {
    pub(super) fn start(
        options: &ClusterTestOptions,
        dir: &Path,
        nodes: &[SocketAddr],
    ) -> anyhow::Result<Self> {
        let check_timeout = options.health_check_timeout();
        Ok(match options.servers {
            TestServers::External => Self::Haproxy(Haproxy::start(dir, nodes, check_timeout)?),
            TestServers::Embedded => Self::ClientSide(NodePool::start(nodes, check_timeout)),
        })
    }

    pub(super) fn route(&self) -> Route {
        match self {
            Self::Haproxy(haproxy) => Route::Address(haproxy.address()),
            Self::ClientSide(pool) => Route::Pool(pool.clone()),
        }
    }
}

impl Route {
    /// Returns the addresses for the next request. It goes to the first that accepts a connection.
    pub(super) fn candidates(&self) -> Vec<SocketAddr> {
        match self {
            Self::Address(address) => vec![*address],
            Self::Pool(pool) => pool.rotate(),
            Self::NoRetries(pool) => pool.rotate().into_iter().take(1).collect(),
        }
    }
}

impl From<SocketAddr> for Route {
    fn from(address: SocketAddr) -> Self {
        Self::Address(address)
    }
}
