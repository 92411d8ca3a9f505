//! The HTTP and gRPC server: listen addresses, limits and shared state.

mod listener;
mod socket;

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    ErrorCode, Node, RestApi, TrustedProxies,
    connection::HttpServerState,
    listener_roles::ListenerRoles,
    push::{forward::ForwardBudget, grpc::GrpcIngressListener},
    rest::IngressAddresses,
    router,
    tls::{self, Tls, TlsProfile},
    worker::WorkerGateway,
};
use listener::HttpListener;
pub(crate) use listener::{ListenerContext, accept_tls};
use socket::ListenSocket;
pub(crate) use socket::listen;

/// Delay after a failed `accept`, for example when the process is out of file descriptors.
pub(crate) const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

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

/// Listeners in addition to the address in [`Options`], along with TLS settings and trusted
/// proxies.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ListenerOptions {
    /// Dedicated address for data traffic: HTTP push sources and sink streams. Default: the main
    /// address.
    pub ingress: Option<SocketAddr>,
    /// Dedicated address for health probes and metrics. Default: the main address.
    pub probes: Option<SocketAddr>,
    /// Unix socket that serves the same routes as the main address, without TLS. Default: none.
    pub socket: Option<PathBuf>,
    /// TLS configuration for all TCP ports. Default: none.
    pub tls: Option<Tls>,
    /// Proxies trusted to report the client address.
    pub proxies: TrustedProxies,
    /// Gateway for remote workers that can reach only the main address. Default: none.
    pub workers: Option<Arc<dyn WorkerGateway>>,
}

/// Error returned when the server cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address is already in use.
    #[error("address `{address}` is already in use by another process")]
    InUse {
        /// The listen address.
        address: SocketAddr,
    },
    /// The address cannot be bound.
    #[error("cannot listen on `{address}`: {source}")]
    Unusable {
        /// The listen address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// Another process is listening on the Unix socket.
    #[error("socket `{}` is already in use by another process", path.display())]
    SocketInUse {
        /// The socket path.
        path: PathBuf,
    },
    /// The Unix socket cannot be created.
    #[error("cannot listen on socket `{}`: {source}", path.display())]
    SocketUnusable {
        /// The socket path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The server's metrics are already registered in the node's registry.
    #[error("cannot register the server metrics: {0}")]
    Metrics(#[from] prometheus::Error),
    /// The service descriptors for gRPC reflection cannot be decoded.
    #[error("cannot read the gRPC service descriptors: {reason}")]
    Descriptors {
        /// The underlying error.
        reason: String,
    },
}

impl BindError {
    /// Returns the error code shown to operators.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::InUse { .. } | Self::SocketInUse { .. } => ErrorCode::PortInUse,
            Self::Unusable { .. }
            | Self::SocketUnusable { .. }
            | Self::Metrics(_)
            | Self::Descriptors { .. } => ErrorCode::AddressUnusable,
        }
    }
}

/// A bound server. It serves no requests until [`Server::run`] is called.
pub struct Server<N> {
    listeners: Vec<HttpListener>,
    address: SocketAddr,
    ingress: Option<SocketAddr>,
    probes: Option<SocketAddr>,
    shared: Arc<HttpServerState<N>>,
    grpc: Option<GrpcIngressListener<N>>,
    tls: Option<(Tls, tls::TlsMetrics)>,
}

impl<N: Node> Server<N> {
    /// Binds the listen address.
    ///
    /// # Errors
    /// Returns [`BindError`] if the address cannot be bound.
    pub async fn bind(options: Options, node: Arc<N>) -> Result<Self, BindError> {
        Self::with_api(options, node, None).await
    }

    /// Binds the listen address and also serves `api`, if given.
    ///
    /// # Errors
    /// Returns [`BindError`] if the address cannot be bound.
    pub async fn with_api(
        options: Options,
        node: Arc<N>,
        api: Option<RestApi>,
    ) -> Result<Self, BindError> {
        Self::with_limits(options, ServerLimits::default(), node, api).await
    }

    /// Binds the listen address with custom limits.
    ///
    /// # Errors
    /// Returns [`BindError`] if the address cannot be bound.
    pub async fn with_limits(
        options: Options,
        limits: ServerLimits,
        node: Arc<N>,
        api: Option<RestApi>,
    ) -> Result<Self, BindError> {
        Self::with_entrances(options, limits, ListenerOptions::default(), node, api).await
    }

    /// Binds all configured addresses.
    ///
    /// # Errors
    /// Returns [`BindError`] if any address cannot be bound.
    pub async fn with_entrances(
        options: Options,
        limits: ServerLimits,
        listener_options: ListenerOptions,
        node: Arc<N>,
        api: Option<RestApi>,
    ) -> Result<Self, BindError> {
        let router = router::router(node.clone())?;
        let tls = match listener_options.tls {
            Some(tls) => Some((tls, tls::TlsMetrics::register(node.registry())?)),
            None => None,
        };
        let tls_for = |purpose| tls.as_ref().map(|(tls, _)| (tls.clone(), purpose));
        let main_routes = ListenerRoles {
            ingress: listener_options.ingress.is_none(),
            probes: listener_options.probes.is_none(),
            platform: true,
        };
        let mut listeners = Vec::new();
        let mut open = async |address, routes, purpose| {
            let (listener, address) = listen(address).await?;
            listeners.push(HttpListener::new(
                ListenSocket::Tcp(listener),
                routes,
                tls_for(purpose),
            ));
            Ok::<_, BindError>(address)
        };
        let address = open(options.address, main_routes, TlsProfile::Http).await?;
        let ingress = match listener_options.ingress {
            Some(address) => Some(open(address, ListenerRoles::INGRESS, TlsProfile::Http).await?),
            None => None,
        };
        let probes = match listener_options.probes {
            Some(address) => Some(open(address, ListenerRoles::PROBES, TlsProfile::Probes).await?),
            None => None,
        };
        if let Some(path) = &listener_options.socket {
            listeners.push(HttpListener::new(
                ListenSocket::bind_unix(path).await?,
                main_routes,
                None,
            ));
        }
        let readers = Arc::new(Semaphore::new(limits.readers_max));
        let shared = Arc::new(HttpServerState {
            node,
            router,
            api,
            options,
            limits,
            proxies: listener_options.proxies,
            workers: listener_options.workers,
            forward_budget: ForwardBudget::new(),
            readers,
        });
        let grpc = match shared.options.grpc {
            Some(address) => {
                let tls = tls.as_ref().map(|(tls, _)| tls.clone());
                Some(GrpcIngressListener::bind(address, tls, shared.clone()).await?)
            }
            None => None,
        };
        if let Some(api) = &shared.api {
            api.set_ingress_address(IngressAddresses {
                http: ingress,
                grpc: grpc.as_ref().map(GrpcIngressListener::address),
            });
        }
        Ok(Self {
            listeners,
            address,
            ingress,
            probes,
            shared,
            grpc,
            tls,
        })
    }

    /// Returns the bound main address, with the actual port.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the bound address for HTTP push ingress, with the actual port.
    pub fn ingress_address(&self) -> SocketAddr {
        self.ingress.unwrap_or(self.address)
    }

    /// Returns the bound address for probes and metrics, with the actual port.
    pub fn probes_address(&self) -> SocketAddr {
        self.probes.unwrap_or(self.address)
    }

    /// Returns the bound gRPC address, with the actual port.
    pub fn grpc_address(&self) -> Option<SocketAddr> {
        self.grpc.as_ref().map(GrpcIngressListener::address)
    }

    /// Serves until `stop` is cancelled. It then stops accepting connections, waits up to the stop
    /// timeout for in-flight requests, and aborts the rest.
    pub async fn run(self, stop: CancellationToken) {
        let listeners = self.listeners.into_iter();
        let http = join_all(listeners.map(|listener| listener.run(self.shared.clone(), &stop)));
        let grpc = async {
            if let Some(grpc) = self.grpc {
                grpc.run(&stop).await;
            }
        };
        let tls = async {
            if let Some((tls, metrics)) = &self.tls {
                tls.watch_files(metrics, &stop).await;
            }
        };
        tokio::join!(http, grpc, tls);
    }
}

pub(crate) fn log_task_panic(result: Result<(), tokio::task::JoinError>) {
    if let Err(error) = result
        && error.is_panic()
    {
        tracing::error!(%error, "connection task panicked; other connections are unaffected");
    }
}
