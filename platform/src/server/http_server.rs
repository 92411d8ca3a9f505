//! Sets up a node's HTTP and gRPC server.

use std::{net::SocketAddr, sync::Arc};

use hermod_api::{
    ApiOptions, ErrorCode, HstsOptions, LogRing, PlatformServices, RestApi, Server, ServerLimits,
    Ui, WorkerGateway,
};
use hermod_host::{
    config::NodeConfig,
    error::CommandError,
    node::{self, GrpcIngress, NodeEndpoints, ServerBackend},
};
use tokio_util::sync::CancellationToken;

use super::api_backend::ApiBackend;
use crate::{
    cluster::worker_gateway::RemoteWorkerGateway, context::PlatformContext,
    metadata::DatabaseSettings, services::handler::NodeRequestHandler,
};

/// What the API serves in addition to the store: the web UI and recent logs.
pub struct FrontendResources {
    pub ui: Ui,
    pub logs: LogRing,
}

/// Builds the API, if the node's mode has one.
pub(crate) fn api(
    config: &NodeConfig,
    context: &Arc<PlatformContext>,
    handler: Arc<NodeRequestHandler>,
    server: Arc<ServerBackend>,
    frontend: FrontendResources,
    stop: CancellationToken,
) -> Result<Option<RestApi>, CommandError> {
    if !context.mode.has_api() {
        return Ok(None);
    }
    let backend = ApiBackend {
        context: context.clone(),
        handler,
        server,
        database: DatabaseSettings::new(config),
        logs: frontend.logs,
        data_dir: config.data_dir.clone(),
    };
    let options = ApiOptions {
        allow_origins: config.cors_allow_origins.clone(),
        hsts: config.hsts_enable,
        worker_registration_token: config.worker_reg_token.clone(),
        stop,
        ui: frontend.ui,
        ..ApiOptions::default()
    };
    let mut hsts = HstsOptions::default();
    hsts.include_subdomains = config.hsts_include_subdomains;
    let services = PlatformServices::new(Arc::new(backend));
    let api = RestApi::with_services(options, hsts, context.registry().clone(), services);
    api.map(Some)
        .map_err(|error| CommandError::new(ErrorCode::Configuration, error))
}

/// Binds the server.
pub(crate) async fn server(
    config: &NodeConfig,
    context: &PlatformContext,
    backend: Arc<ServerBackend>,
    api: Option<RestApi>,
    gateway: Option<Arc<RemoteWorkerGateway>>,
) -> Result<(Server<ServerBackend>, NodeEndpoints), CommandError> {
    let port = if context.mode.has_api() {
        config.port
    } else {
        worker_port(config).await
    };
    let mut options = hermod_api::Options::new(SocketAddr::new(config.listen, port));
    options.connections_max = config.connections_max;
    let grpc = GrpcIngress::for_platform(config).await;
    options.grpc = grpc.address();
    backend.set_grpc_ingress(grpc);
    let mut limits = ServerLimits::default();
    limits.idle_timeout = config.idle_timeout;
    let mut listeners = node::listener_options(config)?;
    listeners.workers = gateway.map(|gateway| gateway as Arc<dyn WorkerGateway>);
    let tls = listeners.tls.clone();
    let server = Server::with_listeners(options, limits, listeners, backend, api).await;
    let server = server.map_err(node::bind_error)?;
    let endpoints = NodeEndpoints::from_server(&server, config, tls.as_ref());
    context
        .metadata
        .http_port
        .get_or_init(|| endpoints.address.port());
    Ok((server, endpoints))
}

/// Returns the worker's port. Several remote workers may share a host, and nothing connects to them
/// directly, so any free port will do if the default is in use.
async fn worker_port(config: &NodeConfig) -> u16 {
    let port = config.worker_port;
    let is_default = port == NodeConfig::DEFAULT_WORKER_PORT && !config.platform_url.is_empty();
    let address = SocketAddr::new(config.listen, port);
    if is_default && tokio::net::TcpListener::bind(address).await.is_err() {
        tracing::info!(%address, "the default worker port is in use; using a free port instead");
        return 0;
    }
    port
}
