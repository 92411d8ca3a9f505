//! The server: binds the listeners, serves their connections, and dispatches each request to the
//! ingress, the REST API, the probes or the worker gateway.

mod connection;
mod listener;
mod listener_roles;
pub(crate) mod probes;
mod socket;
mod state;
pub(crate) mod worker;

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;

use crate::{
    Node, RestApi, TrustedProxies,
    http::{
        accept::{BindError, listen},
        options::{Options, ServerLimits},
        tls::{self, Tls, TlsProfile},
    },
    ingress::{push::grpc::GrpcIngressListener, state::IngressState},
    rest::IngressAddresses,
};
use listener::HttpListener;
use listener_roles::ListenerRoles;
use socket::ListenSocket;
use state::HttpServerState;
use worker::WorkerGateway;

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

/// A bound server. It serves no requests until [`Server::run`] is called.
pub struct Server<N> {
    listeners: Vec<HttpListener>,
    address: SocketAddr,
    ingress: Option<SocketAddr>,
    probes: Option<SocketAddr>,
    state: Arc<HttpServerState<N>>,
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
        Self::with_listeners(options, limits, ListenerOptions::default(), node, api).await
    }

    /// Binds all configured addresses.
    ///
    /// # Errors
    /// Returns [`BindError`] if any address cannot be bound.
    pub async fn with_listeners(
        options: Options,
        limits: ServerLimits,
        listener_options: ListenerOptions,
        node: Arc<N>,
        api: Option<RestApi>,
    ) -> Result<Self, BindError> {
        let router = probes::router(node.clone())?;
        let tls = match listener_options.tls {
            Some(tls) => Some((tls, tls::TlsMetrics::register(node.registry())?)),
            None => None,
        };
        let tls_for = |profile| tls.as_ref().map(|(tls, _)| (tls.clone(), profile));
        let main_roles = ListenerRoles {
            ingress: listener_options.ingress.is_none(),
            probes: listener_options.probes.is_none(),
            platform: true,
        };
        let mut listeners = Vec::new();
        let mut open = async |address, roles, profile| {
            let (listener, address) = listen(address).await?;
            listeners.push(HttpListener::new(
                ListenSocket::Tcp(listener),
                roles,
                tls_for(profile),
            ));
            Ok::<_, BindError>(address)
        };
        let address = open(options.address, main_roles, TlsProfile::Http).await?;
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
                main_roles,
                None,
            ));
        }
        let state = Arc::new(HttpServerState {
            ingress: Arc::new(IngressState::new(node, options.clone(), &limits)),
            router,
            api,
            options,
            limits,
            proxies: listener_options.proxies,
            workers: listener_options.workers,
        });
        let grpc = match state.options.grpc {
            Some(address) => {
                let tls = tls.as_ref().map(|(tls, _)| tls.clone());
                Some(GrpcIngressListener::bind(address, tls, state.ingress.clone()).await?)
            }
            None => None,
        };
        if let Some(api) = &state.api {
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
            state,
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
        let http = join_all(listeners.map(|listener| listener.run(self.state.clone(), &stop)));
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
