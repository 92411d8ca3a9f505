//! State shared by the connections of a server or of one listener.

use std::sync::{Arc, atomic::AtomicBool};

use axum::Router;
use hyper::{Request, body::Incoming};
use tokio_util::sync::CancellationToken;

use super::{listener_roles::ListenerRoles, worker::WorkerGateway};
use crate::{
    Options, RestApi, ServerLimits, TrustedProxies,
    http::{
        accept::accept_tls,
        proxies::RequestPeer,
        tls::{Tls, TlsProfile},
        transport::ClientTransport,
    },
    ingress::state::IngressState,
};

/// State shared by all connections.
pub(crate) struct HttpServerState<N> {
    pub(crate) ingress: Arc<IngressState<N>>,
    pub(crate) router: Router,
    /// The REST API, if the node has a metadata store.
    pub(crate) api: Option<RestApi>,
    pub(crate) options: Options,
    pub(crate) limits: ServerLimits,
    /// Proxies trusted to report the client's address.
    pub(crate) proxies: TrustedProxies,
    /// Accepts connections from remote workers, which have no direct access to the metadata store.
    pub(crate) workers: Option<Arc<dyn WorkerGateway>>,
}

impl<N> HttpServerState<N> {
    /// Returns whether the client uses HTTPS, either directly or through a trusted proxy.
    pub(super) fn is_https(&self, peer: RequestPeer, request: &Request<Incoming>) -> bool {
        self.proxies.origin(peer, request.headers()).https
    }
}

/// State shared by all connections of one listener.
pub(crate) struct ListenerContext {
    pub(crate) roles: ListenerRoles,
    /// TLS configuration and profile, if the listener uses TLS.
    pub(crate) tls: Option<(Tls, TlsProfile)>,
    /// Whether the listener is short of connections, in which case idle ones are closed early.
    pub(crate) is_under_pressure: AtomicBool,
}

impl ListenerContext {
    /// Performs the TLS handshake if the listener uses TLS. Returns `None` if the connection was
    /// not established.
    pub(crate) async fn establish(
        &self,
        stream: ClientTransport,
        stop: &CancellationToken,
    ) -> Option<ClientTransport> {
        match (stream, &self.tls) {
            (ClientTransport::Tcp(stream), Some((tls, profile))) => {
                accept_tls(tls, *profile, stream, stop).await
            }
            (stream, _) => Some(stream),
        }
    }
}
