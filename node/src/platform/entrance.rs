//! Where a node is asked over HTTP and gRPC.

use std::{net::SocketAddr, sync::Arc};

use hermod_api::{Api, ApiOptions, Code, Hsts, Limits, LogRing, Server, Ui, WorkerDock};
use tokio_util::sync::CancellationToken;

use super::{
    answerer::Answerer, api_view::ApiView, core::Core, dock::Dock, metadata::DatabaseSettings,
};
use crate::{
    config::Config,
    failure::Failure,
    node::{self, GrpcIngress, ServerView, Site},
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
        database: DatabaseSettings::new(config),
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
    let grpc = GrpcIngress::of_platform(config).await;
    options.grpc = grpc.address();
    view.set_grpc_ingress(grpc);
    let mut limits = Limits::default();
    limits.idle_timeout = config.idle_timeout;
    let mut entrances = node::entrances(config)?;
    entrances.workers = dock.map(|dock| dock as Arc<dyn WorkerDock>);
    let tls = entrances.tls.clone();
    let server = Server::with_entrances(options, limits, entrances, view, api).await;
    let server = server.map_err(node::bind_failure)?;
    let site = Site::of(&server, config, tls.as_ref());
    core.metadata.http_port.get_or_init(|| site.address.port());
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
