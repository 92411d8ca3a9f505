//! Starts a node's components in order, and keeps them running until it must shut down.

mod assembly;
mod shutdown;
mod tasks;

use std::{fmt, sync::Arc};

use hermod_api::{ErrorCode, HoldQueue};
use hermod_engine::TaskGroup;
use hermod_host::{
    admin::control::ControlListener,
    config::NodeConfig,
    data_dir::DataDir,
    error::CommandError,
    node::{NodeEndpoints, ServerBackend, WorkerMetrics, banner},
    process::{
        reload::{self, ReloadReceiver},
        signals::SignalListener,
        telemetry,
    },
};
use hermod_storage::channel::{RpcHandler, RpcTopic};
use tokio_util::sync::CancellationToken;

use super::{
    base::cluster_runtime::OffloadedHandler,
    cluster::{
        fitness_monitor, level_reports, link_probes,
        push::{self, PushForwarder},
        remote_metrics,
        subscriptions::{self, StreamProxy},
        worker_gateway,
    },
    context::PlatformContext,
    scheduler::{
        owner_outlook::{self, OwnerOutlook},
        resend::ResendPolicy,
        worker::{WorkerIdClaim, WorkflowWorker},
    },
    server::{
        cluster_context::PlatformClusterContext,
        control_handler::PlatformControlHandler,
        http_server::{self, FrontendResources},
    },
    services::{
        access_policy,
        handler::NodeRequestHandler,
        jobs,
        provision::{self, directory::WorkflowDirectory},
        singletons,
    },
    startup,
};
use crate::services::{logs::ClusterLogs, queues::QueueRouter};

pub(crate) use assembly::run;

/// The components of a running node.
struct PlatformNode {
    context: Arc<PlatformContext>,
    backend: Arc<ServerBackend>,
    tasks: TaskGroup,
    worker_tasks: TaskGroup,
    stop_worker: CancellationToken,
    stop_server: CancellationToken,
    reloads: ReloadReceiver,
    // Dropped last, so that the directory stays locked until the log is closed.
    directory: DataDir,
}

pub(crate) fn startup_error(error: impl fmt::Display) -> CommandError {
    CommandError::new(ErrorCode::Configuration, error)
}

/// Creates the backend of the node's HTTP server.
fn server_backend(
    context: &Arc<PlatformContext>,
    config: &NodeConfig,
) -> Result<ServerBackend, CommandError> {
    // I13: held requests leave half of the connections to other workflows and to the probes.
    let hold_queue = HoldQueue::new(
        owner_outlook::hold_timeout(config.lease_ttl),
        config.connections_max.div_ceil(2),
        context.engine.metrics().registry(),
    );
    let cluster = PlatformClusterContext {
        hold_queue: hold_queue.map_err(startup_error)?,
        outlook: OwnerOutlook::default(),
        resend_policy: ResendPolicy::default(),
        forwarder: Arc::new(PushForwarder::new(context.clone(), context.paths.clone())),
        queues: QueueRouter::new(context.clone()),
        stream_proxy: StreamProxy::new(context.clone(), context.paths.clone()),
        context: context.clone(),
        remote_metrics: remote_metrics::RemoteMetrics::default(),
        leases_required: config.ready_leases_required,
        data_dir: config.data_dir.clone(),
        last_writable: std::sync::Mutex::default(),
    };
    let engine = context.engine.clone();
    let log = context.log.clone();
    Ok(ServerBackend::new(engine, log, Some(Box::new(cluster))))
}

impl PlatformNode {
    fn new(
        context: Arc<PlatformContext>,
        config: &NodeConfig,
        reloads: ReloadReceiver,
        directory: DataDir,
    ) -> Result<Self, CommandError> {
        let tasks = context.tasks.clone();
        Ok(Self {
            backend: Arc::new(server_backend(&context, config)?),
            stop_server: tasks.cancelled().child_token(),
            context,
            tasks,
            worker_tasks: TaskGroup::new(),
            stop_worker: CancellationToken::new(),
            reloads,
            directory,
        })
    }

    /// Runs until a signal arrives or a fatal error occurs.
    async fn serve(
        &self,
        config: &NodeConfig,
        worker_metrics: &WorkerMetrics,
        declared: WorkflowDirectory,
        frontend: FrontendResources,
        signals: &mut SignalListener,
    ) -> Result<(), CommandError> {
        let context = &self.context;
        telemetry::start(config, context.engine.metrics(), &self.tasks)?;
        let worker = context.mode.has_worker().then(|| {
            let backend = self.backend.clone();
            let paths = context.paths.clone();
            WorkflowWorker::new(context.clone(), backend, paths, worker_metrics)
        });
        let handler = Arc::new(NodeRequestHandler {
            context: context.clone(),
            worker: worker.as_ref().map(WorkflowWorker::handle),
            jobs: jobs::JobService::new(context.clone()),
            taps: Arc::default(),
            waits: Arc::default(),
            logs: ClusterLogs::new(frontend.logs.clone()),
        });
        self.register_peer_handlers(&handler);
        link_probes::spawn(context);
        fitness_monitor::spawn(context, self.directory.path()).map_err(startup_error)?;
        let has_ui = frontend.ui.is_built();
        self.backend.set_starting(true);
        let endpoints = self.listen(config, handler.clone(), frontend).await?;
        self.spawn_lease_tasks();
        let paths = context.paths.clone();
        let stop = self.tasks.cancelled().clone();
        self.tasks
            .spawn("paths", paths.follow(context.registry().clone(), stop));
        let startup = async {
            self.ready(config).await?;
            self.start_cluster_buffer().await;
            level_reports::init(context, !declared.plans().is_empty()).await;
            access_policy::enforce(context.registry(), &self.tasks).await;
            let claim = match &worker {
                Some(_) => Some(WorkerIdClaim::acquire(context).await?),
                None => None,
            };
            let provisioned = provision::provision(context, &declared).await?;
            Ok::<_, CommandError>((claim, provisioned))
        };
        let (claim, provisioned) = tokio::select! {
            startup = startup => startup?,
            signal = signals.next() => {
                tracing::info!(name: "stopping", signal = signal.name(), "stopping");
                return Ok(());
            }
        };
        let banner = banner::StartupBanner::new(&declared.plans());
        self.spawn_housekeeping(config, &handler);
        self.start_sink_controls().await;
        singletons::spawn_all(
            context,
            singletons::VitalsReporter::new(config, &endpoints),
            &self.tasks,
        );
        self.spawn_history(worker.as_ref().map(WorkflowWorker::handle));
        self.start_worker(worker.zip(claim)).await;
        tokio::select! {
            () = startup::wait_for_workflows(context, &provisioned, &handler) => {}
            signal = signals.next() => {
                tracing::info!(name: "stopping", signal = signal.name(), "stopping");
                return Ok(());
            }
        }
        self.backend.set_starting(false);
        banner.print(&endpoints, self.directory.path());
        startup::offer_setup(context, self.directory.path(), &endpoints, has_ui).await;
        tracing::info!(name: "ready", address = %endpoints.address, node = context.name, mode = context.mode.as_str(), store = context.metadata.id(), "ready");
        self.wait_for_shutdown(config, signals).await
    }

    /// Waits for a fatal error, or for a signal and the delay that follows it.
    async fn wait_for_shutdown(
        &self,
        config: &NodeConfig,
        signals: &mut SignalListener,
    ) -> Result<(), CommandError> {
        let metadata = &self.context.metadata;
        let task_exited = "a node task exited unexpectedly. See the log for details";
        tokio::select! {
            signal = signals.next() => {
                tracing::info!(name: "stopping", signal = signal.name(), "stopping");
                self.backend.delay_shutdown(config.shutdown_delay, signals.next()).await;
                Ok(())
            }
            never = provision::reload::follow_reloads(&self.context, self.reloads.clone()) => match never {},
            reason = metadata.failed() => {
                Err(CommandError::new(ErrorCode::Store, format!("the metadata store has stopped: {reason}")))
            }
            () = self.tasks.cancelled().cancelled() => Err(CommandError::new(ErrorCode::Store, task_exited)),
            () = metadata.transport_failed().cancelled() => Err(CommandError::new(ErrorCode::Store, task_exited)),
        }
    }

    /// Registers the handlers for requests and forwarded traffic from other nodes.
    fn register_peer_handlers(&self, handler: &Arc<NodeRequestHandler>) {
        let pushes = push::ForwardedPushHandler {
            backend: Arc::downgrade(&self.backend),
            leases: self.context.leases.clone(),
        };
        let streams = subscriptions::StreamPollHandler(self.context.engine.clone());
        let routes: [(RpcTopic, Arc<dyn RpcHandler>); 3] = [
            (RpcTopic::Question, handler.clone()),
            (RpcTopic::Push, Arc::new(pushes)),
            (RpcTopic::Listen, Arc::new(streams)),
        ];
        for (topic, handler) in routes {
            let handler = OffloadedHandler::on_current_runtime(handler);
            self.context.metadata.router.route(&[topic], handler);
        }

        self.context
            .metadata
            .serve_platform(self.context.owner.node);
    }

    /// Waits until the node has joined its cluster and has the store encryption key.
    async fn ready(&self, config: &NodeConfig) -> Result<(), CommandError> {
        let metadata = &self.context.metadata;
        metadata.ready(config, self.directory.path()).await?;
        let stop = self.tasks.cancelled().clone();
        let key = metadata.key(config, &self.directory, &stop).await?;
        let name = &self.context.name;
        metadata.open_loopback(&key, name).await;
        if self.context.mode.has_api()
            && let Err(error) =
                worker_gateway::generate_token(&self.context, config, self.directory.path(), &key)
        {
            tracing::warn!(%error, "cannot write the registration token for workers on this host");
        }
        // This is the only place that sets the key.
        drop(self.context.key.set(key));
        Ok(())
    }

    /// Starts serving HTTP, gRPC and the control socket.
    async fn listen(
        &self,
        config: &NodeConfig,
        handler: Arc<NodeRequestHandler>,
        frontend: FrontendResources,
    ) -> Result<NodeEndpoints, CommandError> {
        let context = &self.context;
        let stop = self.tasks.cancelled();
        let api = http_server::api(
            config,
            context,
            handler,
            self.backend.clone(),
            frontend,
            self.stop_server.clone(),
        )?;
        let gateway = worker_gateway::RemoteWorkerGateway::new(
            context.clone(),
            config,
            self.directory.path(),
        );
        let gateway = context.mode.has_api().then(|| Arc::new(gateway));
        let (server, endpoints) =
            http_server::server(config, context, self.backend.clone(), api, gateway).await?;
        let control = ControlListener::bind(&self.directory)?;
        self.tasks
            .spawn("http server", server.run(self.stop_server.clone()));
        if let Some(tls) = endpoints.tls.clone() {
            let reload = reload::reload_certificates(tls, self.reloads.clone(), stop.clone());
            self.tasks.spawn("TLS reload", reload);
        }
        let control_handler = Arc::new(PlatformControlHandler::new(
            context.clone(),
            self.backend.clone(),
            self.directory.path(),
        ));
        self.tasks
            .spawn("control socket", control.run(control_handler, stop.clone()));
        Ok(endpoints)
    }
}
