//! A node's endpoints: its configured listeners and their base URLs.

use std::net::SocketAddr;

use hermod_api::{BindError, ErrorCode, ListenerOptions, Server, Tls, TlsFiles};

use super::{ServerBackend, banner::reachable};
use crate::{config::NodeConfig, data_dir, error::CommandError};

/// Builds the listener settings other than the main address.
///
/// # Errors
/// Fails if the TLS files cannot be loaded.
pub fn listener_options(config: &NodeConfig) -> Result<ListenerOptions, CommandError> {
    let mut listeners = ListenerOptions::default();
    listeners.ingress = config.ingress_listen;
    listeners.probes = config.metrics_listen;
    listeners.socket.clone_from(&config.listen_socket);
    listeners.proxies = config.trusted_proxies.clone();
    if let Some((certificate, key)) = config.tls_cert.as_ref().zip(config.tls_key.as_ref()) {
        let mut files = TlsFiles::new(certificate, key);
        files.client_authority.clone_from(&config.tls_client_ca);
        let tls = Tls::load(files).map_err(|error| {
            CommandError::new(ErrorCode::Configuration, format!("TLS: {error}")).with_hint(
                "check that `tls_cert`, `tls_key` and `tls_client_ca` point to PEM files that \
                 the node's user can read",
            )
        })?;
        listeners.tls = Some(tls);
    }
    Ok(listeners)
}

/// Converts a bind error to a command error.
pub fn bind_error(error: BindError) -> CommandError {
    match error {
        BindError::SocketUnusable { path, source } if data_dir::is_out_of_space(&source) => {
            data_dir::file_failure(&path, &source)
        }
        error => CommandError::new(error.code(), error),
    }
}

/// The addresses and base URLs of a node.
pub struct NodeEndpoints {
    /// The main address.
    pub address: SocketAddr,
    /// Base URL of the API and the web UI.
    pub base_url: String,
    /// Base URL for webhooks.
    pub ingress_url: String,
    /// Address of gRPC push ingress.
    pub grpc: Option<SocketAddr>,
    /// The TLS configuration presented to clients.
    pub tls: Option<Tls>,
}

impl NodeEndpoints {
    /// Collects the endpoints of a listening server, and logs the dedicated ones.
    pub fn from_server(
        server: &Server<ServerBackend>,
        config: &NodeConfig,
        tls: Option<&Tls>,
    ) -> Self {
        let (address, ingress) = (server.address(), server.ingress_address());
        if let Some(address) = server.grpc_address() {
            tracing::info!(%address, "listening for gRPC push ingress");
        }
        if ingress != address {
            tracing::info!(address = %ingress, "listening for push ingress on a dedicated address");
        }
        let probes = server.probes_address();
        if probes != address {
            tracing::info!(address = %probes, "listening for probes and metrics on a dedicated address");
        }
        if let Some(socket) = &config.listen_socket {
            tracing::info!(socket = %socket.display(), "listening on a Unix socket");
        }
        Self {
            address,
            base_url: url_for(address, tls),
            ingress_url: url_for(ingress, tls),
            grpc: server.grpc_address().map(reachable),
            tls: tls.cloned(),
        }
    }
}

/// Returns the base URL for an address. With TLS it uses the name in the certificate, because
/// clients must connect by that name.
fn url_for(address: SocketAddr, tls: Option<&Tls>) -> String {
    let address = reachable(address);
    match tls.map(Tls::name) {
        None => format!("http://{address}"),
        Some(None) => format!("https://{address}"),
        Some(Some(name)) => format!("https://{name}:{}", address.port()),
    }
}
