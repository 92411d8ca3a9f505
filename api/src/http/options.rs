//! Listen addresses, connection limits and timeouts.

use std::{net::SocketAddr, time::Duration};

/// Listen addresses, connection limit and timeouts of the server.
#[derive(Clone, Debug)]
pub struct Options {
    /// Address to listen on. Port 0 picks a free port.
    pub address: SocketAddr,
    /// Address of the gRPC listener, conventionally port 50051. Port 0 picks a free port. Default:
    /// none.
    pub grpc: Option<SocketAddr>,
    /// Maximum number of concurrent connections per address. Excess connections get a 503 (no
    /// response for gRPC) and are closed. Default: 4,096. For gRPC this also limits concurrent
    /// calls across all connections.
    pub connections_max: usize,
    /// Timeout for reading a request head, and for the first request on a connection to start.
    /// Default: 75 s.
    pub head_timeout: Duration,
    /// Timeout for reading a request body. Default: 30 s.
    pub body_timeout: Duration,
    /// Grace period for in-flight requests during shutdown. Default: 5 s.
    pub stop_timeout: Duration,
}

impl Options {
    /// Creates options for `address` with the default limits.
    pub fn new(address: SocketAddr) -> Self {
        Self {
            address,
            grpc: None,
            connections_max: 4096,
            head_timeout: Duration::from_secs(75),
            body_timeout: Duration::from_secs(30),
            stop_timeout: Duration::from_secs(5),
        }
    }
}

/// Server limits in addition to those in [`Options`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ServerLimits {
    /// Keep-alive timeout between requests, as long as the listener is not short of connections.
    /// Default: 620 s. Load balancers keep idle connections for up to 600 s and must close first,
    /// or they may send a request on a connection that is being closed.
    pub idle_timeout: Duration,
    /// Maximum number of concurrent stream readers. Excess readers get a 429. Default: 1,024.
    pub readers_max: usize,
}

impl Default for ServerLimits {
    fn default() -> Self {
        Self {
            idle_timeout: Duration::from_secs(620),
            readers_max: 1024,
        }
    }
}
