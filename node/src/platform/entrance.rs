//! Where a node is asked over HTTP and gRPC.

use std::{net::SocketAddr, sync::Arc};

use hermod_api::{
    Api, ApiOptions, Code, Hsts, Limits, LogRing, Server, Ui, WorkerDock, platform::Database,
};
use tokio_util::sync::CancellationToken;

use super::{answerer::Answerer, api_view::ApiView, core::Core, dock::Dock, metadata};
use crate::{
    config::{Config, GrpcPort},
    failure::Failure,
    node::{self, ServerView, Site},
};

/// What the API shows beside the store.
pub(crate) struct Front {
    pub(crate) ui: Ui,
    pub(crate) logs: LogRing,
}

/// Makes the API, where the node has one.
pub(super) fn api(
    config: &Config,
    core: &Arc<Core>,
    (answerer, server): (Arc<Answerer>, Arc<ServerView>),
    front: Front,
    stop: CancellationToken,
) -> Result<Option<Api>, Failure> {
    if !core.mode.has_api() {
        return Ok(None);
    }
    let view = ApiView {
        core: core.clone(),
        answerer,
        server,
        database: Database {
            kind: config.db_type.clone(),
            conn: metadata::shown(config),
        },
        logs: front.logs,
        data_dir: config.data_dir.clone(),
    };
    let options = ApiOptions {
        allow_origins: config.cors_allow_origins.clone(),
        hsts: config.hsts_enable,
        worker_registration_token: config.worker_reg_token.clone(),
        stop,
        ui: front.ui,
        ..ApiOptions::default()
    };
    let mut hsts = Hsts::default();
    hsts.include_subdomains = config.hsts_include_subdomains;
    let api = Api::with_hsts(options, hsts, core.registry().clone(), Arc::new(view));
    api.map(Some)
        .map_err(|error| Failure::new(Code::Configuration, error))
}

/// Binds the server.
pub(super) async fn server(
    config: &Config,
    core: &Core,
    view: Arc<ServerView>,
    (api, dock): (Option<Api>, Option<Arc<Dock>>),
) -> Result<(Server<ServerView>, Site), Failure> {
    let port = if core.mode.has_api() {
        config.port
    } else {
        worker_port(config).await
    };
    let mut options = hermod_api::Options::new(SocketAddr::new(config.listen, port));
    options.connections_max = config.connections_max;
    options.grpc = grpc_address(config).await;
    let mut limits = Limits::default();
    limits.idle_timeout = config.idle_timeout;
    let mut entrances = node::entrances(config)?;
    entrances.workers = dock.map(|dock| dock as Arc<dyn WorkerDock>);
    let tls = entrances.tls.clone();
    let server = Server::with_entrances(options, limits, entrances, view, api).await;
    let server = server.map_err(|error| Failure::new(error.code(), error))?;
    let site = Site::of(&server, config, tls.as_ref());
    Ok((server, site))
}

/// Returns the port of a worker. Several that hang on a platform may run on one machine, and nobody calls them there: with the usual port
/// taken, any will do.
async fn worker_port(config: &Config) -> u16 {
    let port = config.worker_port;
    let is_usual = port == Config::USUAL_WORKER_PORT && !config.platform_url.is_empty();
    let address = SocketAddr::new(config.listen, port);
    if is_usual && tokio::net::TcpListener::bind(address).await.is_err() {
        tracing::info!(%address, "another process has the usual port of workers; a free one is taken");
        return 0;
    }
    port
}

/// Returns where gRPC push ingress is to listen.
async fn grpc_address(config: &Config) -> Option<SocketAddr> {
    /// Where gRPC servers listen by custom.
    const USUAL: u16 = 50051;
    let port = match config.grpc_port {
        GrpcPort::Off => return None,
        GrpcPort::Is(port) => port,
        GrpcPort::Usual => USUAL,
    };
    let address = SocketAddr::new(config.listen, port);
    if config.grpc_port == GrpcPort::Usual && tokio::net::TcpListener::bind(address).await.is_err()
    {
        tracing::warn!(%address, "another process has the usual port of gRPC; there is no gRPC push ingress; choose another with `grpc_port`");
        return None;
    }
    Some(address)
}
