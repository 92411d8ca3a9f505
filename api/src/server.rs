//! The server: where it is reached, and what all of it shares.

mod entrance;
mod socket;

use std::{io, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    Api, Code, Node, Proxies,
    connection::Shared,
    purpose::Offer,
    push::{forward::Room, grpc::Grpc},
    rest::Apart,
    router,
    tls::{self, Tls, Use},
    worker::WorkerDock,
};
use entrance::Entrance;
pub(crate) use entrance::{Door, secured};
use socket::Socket;
pub(crate) use socket::listen;

/// How long to wait after an accept that failed, for example because no file descriptor was left.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The server's address and limits.
#[derive(Clone, Debug)]
pub struct Options {
    /// Address to listen on; port 0 takes a free one.
    pub address: SocketAddr,
    /// Address to take gRPC on, by custom port 50051; port 0 takes a free one. Default: none.
    pub grpc: Option<SocketAddr>,
    /// Most connections at a time, for each address; more are answered 503, or for gRPC nothing, and closed.
    /// Default 4,096. Of gRPC it is the most calls at a time, too, over all connections.
    pub connections_max: usize,
    /// Longest time for a request's head, and for the first one of a connection to begin. Default 75 s.
    pub head_timeout: Duration,
    /// Longest time for a body. Default 30 s.
    pub body_timeout: Duration,
    /// How long open requests may take after the server was told to stop. Default 5 s.
    pub stop_timeout: Duration,
}

impl Options {
    /// Returns the defaults for an address.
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

/// Limits beside those of [`Options`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// How long a connection may have nothing to do between two requests, while there are connections enough. Default 620 s:
    /// a load balancer keeps its connections for up to 600 s and must be the first to close them, or it sends into one that
    /// is just being closed.
    pub idle_timeout: Duration,
    /// How many may read streams at a time; more are answered 429. Default 1,024.
    pub readers_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            idle_timeout: Duration::from_secs(620),
            readers_max: 1024,
        }
    }
}

/// How the server is reached beside the address of [`Options`], and whom it believes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Entrances {
    /// Address that alone takes what other programs send and read: push sources over HTTP, and streams of sinks. Default: that
    /// of the options.
    pub ingress: Option<SocketAddr>,
    /// Address that alone answers probes and gives metrics. Default: that of the options.
    pub probes: Option<SocketAddr>,
    /// Unix socket that answers what the address of the options does, without TLS. Default: none.
    pub socket: Option<PathBuf>,
    /// TLS of all ports. Default: none.
    pub tls: Option<Tls>,
    /// Who may say where a request comes from.
    pub proxies: Proxies,
    /// Where workers are taken in that reach nothing but the address of the options. Default: nowhere.
    pub workers: Option<Arc<dyn WorkerDock>>,
}

/// The server cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Another process listens there.
    #[error("another process listens on `{address}`")]
    InUse {
        /// The address.
        address: SocketAddr,
    },
    /// The address cannot be listened on.
    #[error("cannot listen on `{address}`: {source}")]
    Unusable {
        /// The address.
        address: SocketAddr,
        /// Why.
        source: io::Error,
    },
    /// Another process listens on the Unix socket.
    #[error("another process listens on the socket `{}`", path.display())]
    SocketInUse {
        /// Its path.
        path: PathBuf,
    },
    /// The Unix socket cannot be made.
    #[error("cannot listen on the socket `{}`: {source}", path.display())]
    SocketUnusable {
        /// Its path.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The node's registry already has the server's metrics.
    #[error("the server's metrics cannot be registered: {0}")]
    Metrics(#[from] prometheus::Error),
    /// What gRPC clients are told of its services cannot be read.
    #[error("the descriptors of the gRPC services cannot be read: {reason}")]
    Descriptors {
        /// Why.
        reason: String,
    },
}

impl BindError {
    /// Returns the code that an operator sees.
    pub fn code(&self) -> Code {
        match self {
            Self::InUse { .. } | Self::SocketInUse { .. } => Code::PortInUse,
            Self::Unusable { .. }
            | Self::SocketUnusable { .. }
            | Self::Metrics(_)
            | Self::Descriptors { .. } => Code::AddressUnusable,
        }
    }
}

/// A server that listens; nothing is answered until [`Server::run`].
pub struct Server<N> {
    entrances: Vec<Entrance>,
    address: SocketAddr,
    ingress: Option<SocketAddr>,
    probes: Option<SocketAddr>,
    shared: Arc<Shared<N>>,
    grpc: Option<Grpc<N>>,
    tls: Option<(Tls, tls::Metrics)>,
}

impl<N: Node> Server<N> {
    /// Takes the address.
    ///
    /// # Errors
    /// [`BindError`] if it cannot be had.
    pub async fn bind(options: Options, node: Arc<N>) -> Result<Self, BindError> {
        Self::with_api(options, node, None).await
    }

    /// Takes the address, and serves the API too, if there is one.
    ///
    /// # Errors
    /// [`BindError`] if it cannot be had.
    pub async fn with_api(
        options: Options,
        node: Arc<N>,
        api: Option<Api>,
    ) -> Result<Self, BindError> {
        Self::with_limits(options, Limits::default(), node, api).await
    }

    /// Takes the address, with limits of one's own.
    ///
    /// # Errors
    /// [`BindError`] if it cannot be had.
    pub async fn with_limits(
        options: Options,
        limits: Limits,
        node: Arc<N>,
        api: Option<Api>,
    ) -> Result<Self, BindError> {
        Self::with_entrances(options, limits, Entrances::default(), node, api).await
    }

    /// Takes all addresses.
    ///
    /// # Errors
    /// [`BindError`] if one cannot be had.
    pub async fn with_entrances(
        options: Options,
        limits: Limits,
        entrances: Entrances,
        node: Arc<N>,
        api: Option<Api>,
    ) -> Result<Self, BindError> {
        let router = router::router(node.clone())?;
        let tls = match entrances.tls {
            Some(tls) => Some((tls, tls::Metrics::register(node.registry())?)),
            None => None,
        };
        let speaks = |purpose| tls.as_ref().map(|(tls, _)| (tls.clone(), purpose));
        let rest = Offer {
            ingress: entrances.ingress.is_none(),
            probes: entrances.probes.is_none(),
            platform: true,
        };
        let mut doors = Vec::new();
        let mut open = async |address, offer, purpose| {
            let (listener, address) = listen(address).await?;
            doors.push(Entrance::new(
                Socket::Port(listener),
                offer,
                speaks(purpose),
            ));
            Ok::<_, BindError>(address)
        };
        let address = open(options.address, rest, Use::Http).await?;
        let ingress = match entrances.ingress {
            Some(address) => Some(open(address, Offer::INGRESS, Use::Http).await?),
            None => None,
        };
        let probes = match entrances.probes {
            Some(address) => Some(open(address, Offer::PROBES, Use::Probes).await?),
            None => None,
        };
        if let Some(path) = &entrances.socket {
            doors.push(Entrance::new(Socket::at(path).await?, rest, None));
        }
        let readers = Arc::new(Semaphore::new(limits.readers_max));
        let shared = Arc::new(Shared {
            node,
            router,
            api,
            options,
            limits,
            proxies: entrances.proxies,
            workers: entrances.workers,
            room: Room::new(),
            readers,
        });
        let grpc = match shared.options.grpc {
            Some(address) => {
                let tls = tls.as_ref().map(|(tls, _)| tls.clone());
                Some(Grpc::bind(address, tls, shared.clone()).await?)
            }
            None => None,
        };
        if let Some(api) = &shared.api {
            api.senders_at(Apart {
                http: ingress,
                grpc: grpc.as_ref().map(Grpc::address),
            });
        }
        Ok(Self {
            entrances: doors,
            address,
            ingress,
            probes,
            shared,
            grpc,
            tls,
        })
    }

    /// Returns the address with the port that was really taken.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address of push ingress over HTTP with the port that was really taken.
    pub fn ingress_address(&self) -> SocketAddr {
        self.ingress.unwrap_or(self.address)
    }

    /// Returns the address of probes and metrics with the port that was really taken.
    pub fn probes_address(&self) -> SocketAddr {
        self.probes.unwrap_or(self.address)
    }

    /// Returns the address of gRPC with the port that was really taken.
    pub fn grpc_address(&self) -> Option<SocketAddr> {
        self.grpc.as_ref().map(Grpc::address)
    }

    /// Serves until `stop` is cancelled; then no connection is accepted any more, open requests are
    /// finished within the stop timeout, and the rest is cut off.
    pub async fn run(self, stop: CancellationToken) {
        let entrances = self.entrances.into_iter();
        let http = join_all(entrances.map(|entrance| entrance.run(self.shared.clone(), &stop)));
        let grpc = async {
            if let Some(grpc) = self.grpc {
                grpc.run(&stop).await;
            }
        };
        let tls = async {
            if let Some((tls, metrics)) = &self.tls {
                tls.follow(metrics, &stop).await;
            }
        };
        tokio::join!(http, grpc, tls);
    }
}

pub(crate) fn report(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!(%error, "a connection's task panicked; the others go on");
    }
}
