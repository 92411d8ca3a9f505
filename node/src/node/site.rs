//! Where a node is reached: what its configuration says of it, and how links name it.

use std::net::SocketAddr;

use hermod_api::{BindError, Code, Entrances, Server, Tls, TlsFiles};

use super::{ServerView, announce::reachable};
use crate::{config::Config, data_dir, failure::Failure};

/// Reads how the server is reached beside its main address.
///
/// # Errors
/// The files of TLS cannot be used.
pub(crate) fn entrances(config: &Config) -> Result<Entrances, Failure> {
    let mut entrances = Entrances::default();
    entrances.ingress = config.ingress_listen;
    entrances.probes = config.metrics_listen;
    entrances.socket.clone_from(&config.listen_socket);
    entrances.proxies = config.trusted_proxies.clone();
    if let Some((certificate, key)) = config.tls_cert.as_ref().zip(config.tls_key.as_ref()) {
        let mut files = TlsFiles::new(certificate, key);
        files.client_authority.clone_from(&config.tls_client_ca);
        let tls = Tls::load(files).map_err(|error| {
            Failure::new(Code::Configuration, format!("TLS: {error}")).with_hint(
                "`tls_cert`, `tls_key` and `tls_client_ca` name PEM files that the node's user may read",
            )
        })?;
        entrances.tls = Some(tls);
    }
    Ok(entrances)
}

/// Reports an address that cannot be bound.
pub(crate) fn bind_failure(error: BindError) -> Failure {
    match error {
        BindError::SocketUnusable { path, source } if data_dir::is_out_of_space(&source) => {
            data_dir::file_failure(&path, &source)
        }
        error => Failure::new(error.code(), error),
    }
}

/// A node's addresses, as links begin.
pub(crate) struct Site {
    /// The main address.
    pub(crate) address: SocketAddr,
    /// Where API and web interface are.
    pub(crate) front: String,
    /// Where webhooks are.
    pub(crate) ingress: String,
    /// Where gRPC sources are.
    pub(crate) grpc: Option<SocketAddr>,
    /// What it shows clients.
    pub(crate) tls: Option<Tls>,
}

impl Site {
    /// Describes a server that listens, and logs the addresses that have a purpose.
    pub(crate) fn of(server: &Server<ServerView>, config: &Config, tls: Option<&Tls>) -> Self {
        let (address, ingress) = (server.address(), server.ingress_address());
        if let Some(address) = server.grpc_address() {
            tracing::info!(%address, "gRPC push ingress listens");
        }
        if ingress != address {
            tracing::info!(address = %ingress, "push ingress has an address of its own");
        }
        let probes = server.probes_address();
        if probes != address {
            tracing::info!(address = %probes, "probes and metrics have an address of their own");
        }
        if let Some(socket) = &config.listen_socket {
            tracing::info!(socket = %socket.display(), "a Unix socket listens");
        }
        Self {
            address,
            front: link(address, tls),
            ingress: link(ingress, tls),
            grpc: server.grpc_address().map(reachable),
            tls: tls.cloned(),
        }
    }
}

/// Returns how a link to an address begins. A certificate is made out to a name, so the name is what clients have to use.
fn link(address: SocketAddr, tls: Option<&Tls>) -> String {
    let address = reachable(address);
    match tls.map(Tls::name) {
        None => format!("http://{address}"),
        Some(None) => format!("https://{address}"),
        Some(Some(name)) => format!("https://{name}:{}", address.port()),
    }
}
