//! A node with a metadata store: wires up the store, leases, worker and API, and shuts them down in
//! order.
//!
//! Each module depends only on those before it: [`base`], [`metadata`], [`documents`],
//! [`cluster_buffer`], [`context`], [`cluster`], [`scheduler`], [`services`], [`server`], [`startup`].

mod base;
mod cluster;
mod cluster_buffer;
mod context;
mod documents;
mod metadata;
mod scheduler;
mod server;
mod services;
mod startup;

use std::{
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

use hermod_api::{ErrorCode, HoldQueue};
use hermod_engine::{EngineMetrics, TaskGroup};
use hermod_storage::channel::{RpcHandler, RpcTopic};
use serde_json::{Map, Value};
use tokio_util::sync::CancellationToken;

use crate::{
    admin::{audit_log, control::ControlListener, dead_letters::LocalDeadLetters},
    config::NodeConfig,
    console::logging,
    data_dir::{DataDir, reserve},
    data_log,
    error::{CommandError, ProcessExit},
    node::{
        self, NodeEndpoints, SERVER_TIMEOUT, ServerBackend, ShutdownDeadline, WorkerMetrics,
        banner, log_metrics,
    },
    process::{
        reload::{self, ReloadReceiver},
        signals::SignalListener,
        telemetry,
    },
};
use base::{
    assignment::{ShardingStrategy, WorkerShard},
    cluster_runtime::{ClusterRuntime, OffloadedHandler},
    identity,
};
use cluster::{
    fitness_monitor, level_reports, link_probes,
    push::{self, PushForwarder},
    remote_metrics,
    subscriptions::{self, StreamProxy},
    tombstones, worker_gateway,
};
use cluster_buffer::ClusterBuffer;
use context::{NodeMode, PlatformContext, history_store::NodeHistoryService};
use documents::compatibility;
use metadata::{NodeMetadata, leases};
use scheduler::{
    owner_outlook::{self, OwnerOutlook},
    resend::ResendPolicy,
    rotation, source_resources,
    worker::{self, WorkerIdClaim, WorkflowWorker},
};
use server::{
    cluster_context::PlatformClusterContext, control_handler::PlatformControlHandler, http_server,
};
use services::{
    access_policy,
    handler::NodeRequestHandler,
    history, jobs,
    provision::{self, directory::WorkflowDirectory},
    singletons, sink_controls, verification,
};

pub(crate) use cluster::status::{describe_clock_skew, describe_slow_syncs};
pub(crate) use metadata::{
    PendingStoreKey, create_store, rekey, rekey_store, replace_directory, store_key, store_location,
};
pub(crate) use server::http_server::FrontendResources;
pub(crate) use {base::buffer_records, cluster_buffer::rebuild as buffer_rebuild};

/// How long the metadata store may take to transfer leadership and close.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long closing the log may take, so that a disk that hangs does not keep the node alive.
const LOG_TIMEOUT: Duration = Duration::from_secs(20);

/// How long handing over the buffer groups may take, and closing their replicas.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs a node until a signal arrives.
pub(crate) fn serve(
    config: &NodeConfig,
    frontend: FrontendResources,
    reloads: ReloadReceiver,
) -> Result<ProcessExit, CommandError> {
    let Some(mode) = NodeMode::parse(&config.mode) else {
        let message = format!(
            "unknown mode `{}`; expected `api`, `standalone` or `worker`",
            config.mode
        );
        return Err(CommandError::new(ErrorCode::Mode, message));
    };
    let declared = if mode.has_worker() {
        WorkflowDirectory::read(config)?
    } else {
        if let Some(directory) = &config.workflows {
            tracing::warn!(directory = %directory.display(), "the workflows directory is not loaded in mode `api` (the default); restart with `--mode=standalone` to run its workflows");
        }
        WorkflowDirectory::default()
    };

    let (runtime, threads) = ClusterRuntime::start().map_err(startup_error)?;
    let outcome = node::block_on(run(config, mode, declared, frontend, reloads, runtime));
    // A thread may be blocked on an unresponsive disk.
    threads.shutdown_background();
    outcome
}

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

async fn run(
    config: &NodeConfig,
    mode: NodeMode,
    declared: WorkflowDirectory,
    frontend: FrontendResources,
    reloads: ReloadReceiver,
    runtime: ClusterRuntime,
) -> Result<ProcessExit, CommandError> {
    let mut signals = SignalListener::new().map_err(startup_error)?;
    let directory = DataDir::create(&config.data_dir)?;
    reserve::release_if_disk_full(directory.path());
    let log = data_log::open_beside_replicas(config, &directory)?;
    let name = config.node_name();
    let sharding = sharding_strategy(config)?;
    let config = &Box::pin(metadata::apply_pending_move(config, &directory, &runtime)).await?;
    let opening = NodeMetadata::open(config, &directory, &name, runtime.clone());
    let metadata = runtime.adopt(opening).await?;
    let owner = identity::register_start(directory.path(), metadata.raft_id())?;
    let metrics = EngineMetrics::new();
    let (registry, guid) = (metrics.registry(), config.worker_guid());
    log_metrics::register(registry, &log, directory.path(), config.data_quota);
    logging::register_metrics(registry).map_err(startup_error)?;
    let worker_metrics = WorkerMetrics::register(registry, &guid).map_err(startup_error)?;
    let ttl = config.lease_ttl;
    let leases =
        leases::LeaseKeeper::new(metadata.lease_store(), owner.clone(), ttl, &guid, registry);
    let engine = node::engine(config, &log, metrics, &guid);
    hold_back_new_formats(&engine);
    let buffer = ClusterBuffer::new(
        &metadata,
        engine.clone(),
        directory.path(),
        mode.has_worker(),
        config,
    );
    let context = Arc::new(PlatformContext::new(context::PlatformState {
        cluster_buffer: Arc::new(buffer),
        dead_letters: LocalDeadLetters::new(log.clone(), Some(engine.clone()), &name),
        engine,
        history: NodeHistoryService::new(directory.path()),
        leases: Arc::new(leases.map_err(startup_error)?),
        key: OnceLock::new(),
        ttl,
        drain_timeout: node::delivery_time(config.drain_timeout),
        stopping_since: OnceLock::new(),
        tasks: TaskGroup::new(),
        name,
        guid,
        labels: labels(config),
        mode,
        sharding,
        owner,
        compatibility: compatibility::ClusterCompatibility::default(),
        metadata,
        log,
        paths: Arc::default(),
    }));
    let platform_node = PlatformNode::new(context, config, reloads, directory)?;
    let outcome = platform_node
        .serve(config, &worker_metrics, declared, frontend, &mut signals)
        .await;
    let deadline = ShutdownDeadline::start(config.drain_timeout);
    let exit = platform_node.shut_down(&deadline, &mut signals).await;
    match (outcome, exit) {
        (Err(failure), ProcessExit::Success) => Err(failure),
        (_, exit) => Ok(exit),
    }
}

/// Keeps the engine from writing what an older member cannot read, until all levels are known.
fn hold_back_new_formats(engine: &hermod_engine::Engine) {
    hermod_engine::internal::allow_blocks(engine, false);
    hermod_engine::internal::allow_dead_letter_compaction(engine, false);
}

fn startup_error(error: impl fmt::Display) -> CommandError {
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
        stream_proxy: StreamProxy::new(context.clone(), context.paths.clone()),
        context: context.clone(),
        remote_metrics: remote_metrics::RemoteMetrics::default(),
        leases_required: config.ready_leases_required,
        data_dir: config.data_dir.clone(),
        last_writable: std::sync::Mutex::default(),
    };
    let (engine, log) = (context.engine.clone(), context.log.clone());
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
            let (backend, paths) = (self.backend.clone(), context.paths.clone());
            WorkflowWorker::new(context.clone(), backend, paths, worker_metrics)
        });
        let handler = Arc::new(NodeRequestHandler {
            context: context.clone(),
            worker: worker.as_ref().map(WorkflowWorker::handle),
            jobs: jobs::JobService::new(context.clone()),
            taps: Arc::default(),
            waits: Arc::default(),
        });
        self.register_peer_handlers(&handler);
        link_probes::spawn(context);
        fitness_monitor::spawn(context, self.directory.path()).map_err(startup_error)?;
        let has_ui = frontend.ui.is_built();
        self.backend.set_starting(true);
        let endpoints = self.listen(config, handler.clone(), frontend).await?;
        self.spawn_lease_tasks();
        let (paths, stop) = (context.paths.clone(), self.tasks.cancelled().clone());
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
                tracing::info!(signal = signal.name(), "stopping");
                return Ok(());
            }
        };
        let banner = banner::StartupBanner::new(&declared.plans());
        self.spawn_housekeeping(&handler);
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
                tracing::info!(signal = signal.name(), "stopping");
                return Ok(());
            }
        }
        self.backend.set_starting(false);
        banner.print(&endpoints, self.directory.path());
        startup::offer_setup(context, self.directory.path(), &endpoints, has_ui).await;
        tracing::info!(address = %endpoints.address, node = context.name, mode = context.mode.as_str(), store = context.metadata.id(), "ready");
        self.wait_for_shutdown(signals).await
    }

    /// Waits for a signal or a fatal error.
    async fn wait_for_shutdown(&self, signals: &mut SignalListener) -> Result<(), CommandError> {
        let metadata = &self.context.metadata;
        let task_exited = "a node task exited unexpectedly; see the log for details";
        tokio::select! {
            signal = signals.next() => {
                tracing::info!(signal = signal.name(), "stopping");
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

    /// Starts this node's replicas of the cluster buffer. Its replica ID is published before its
    /// compatibility level, so a node that knows all levels also knows all replicas.
    async fn start_cluster_buffer(&self) {
        let buffer = &self.context.cluster_buffer;
        buffer.init(self.context.metadata.has_peers()).await;
        self.tasks
            .spawn("cluster buffer", buffer.clone().run(self.tasks.clone()));
        let (buffer, stop) = (buffer.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("replica catch-up", async move {
            stop.run_until_cancelled(buffer.catch_up()).await;
        });
    }

    /// Spawns the tasks that renew leases for as long as this node may hold any.
    fn spawn_lease_tasks(&self) {
        let leases = self.context.leases.clone();
        let stop = self.tasks.cancelled().clone();
        self.context
            .metadata
            .runtime
            .spawn(&self.tasks, "leases", async move {
                tokio::select! {
                    () = leases.keep_renewing() => {}
                    () = leases.abandon_when_overdue() => {}
                    () = stop.cancelled() => {}
                }
            });
    }

    /// Spawns the tasks that clean up after a previous process and track cluster membership.
    fn spawn_housekeeping(&self, handler: &NodeRequestHandler) {
        let jobs = handler.jobs.clone();
        self.tasks.spawn("interrupted job cleanup", async move {
            jobs.mark_interrupted().await;
        });
        let (context, stop) = (self.context.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("member compatibility levels", async move {
            level_reports::follow(&context, stop).await;
        });
        let context = self.context.clone();
        self.tasks.spawn("deleted workflows", async move {
            let stop = context.tasks.cancelled();
            stop.run_until_cancelled(tombstones::follow(&context)).await;
        });
        if self.context.mode.has_worker() {
            let (context, stop) = (self.context.clone(), self.tasks.cancelled().clone());
            self.tasks.spawn("source resource cleanup", async move {
                source_resources::run_cleanup(&context, stop).await;
            });
            let (context, stop) = (self.context.clone(), self.tasks.cancelled().clone());
            self.tasks
                .spawn("verifications", verification::follow(context, stop));
        }
        let registry = self.context.registry().clone();
        let directory = self.directory.path().to_owned();
        let replenish = reserve::replenish(directory.clone(), self.tasks.cancelled().clone());
        self.tasks.spawn("disk reserve", replenish);
        self.tasks.spawn("pending audit import", async move {
            audit_log::import_pending(&registry, &directory).await;
        });
    }

    /// Loads which sinks are paused and follows later changes, on a node with a worker.
    async fn start_sink_controls(&self) {
        let context = &self.context;
        if context.mode.has_worker() {
            sink_controls::init(context).await;
            let stop = self.tasks.cancelled().clone();
            self.tasks
                .spawn("paused sinks", sink_controls::follow(context.clone(), stop));
        }
    }

    /// Spawns the task that records this node's metrics history and events.
    fn spawn_history(&self, worker: Option<worker::WorkerHandle>) {
        let (context, stop) = (self.context.clone(), self.tasks.cancelled().clone());
        self.tasks
            .spawn("history", history::run(context, worker, stop));
    }

    /// Starts the worker. A node without one logs a warning if the cluster has no workers at all.
    async fn start_worker(&self, worker: Option<(WorkflowWorker, WorkerIdClaim)>) {
        if let Some((worker, claim)) = worker {
            let stop = self.stop_worker.clone();
            let tasks = self.worker_tasks.clone();
            self.worker_tasks
                .spawn("worker", worker.run(claim, stop, tasks));
            return;
        }
        let workers = self.context.registry().workers().await;
        if workers.is_ok_and(|workers| workers.is_empty()) {
            tracing::warn!(
                "no workers are registered, so workflows can be saved but will not run; start \
                 one with `--mode=standalone` or `--mode=worker`"
            );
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
                worker_gateway::write_token_file(config, self.directory.path(), &key)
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
        let (context, stop) = (&self.context, self.tasks.cancelled());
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

    /// Stops the worker and leaves the load balancer's rotation, once the buffer groups can do
    /// without this node.
    async fn stop_workflows(&self, deadline: &ShutdownDeadline) {
        let context = &self.context;
        // The last third is left for stopping the workflows and handing them over.
        let limit = (context.drain_deadline() - tokio::time::Instant::now()) * 2 / 3;
        if !limit.is_zero() && !self.tasks.cancelled().is_cancelled() {
            context.cluster_buffer.wait_until_dispensable(limit).await;
        }
        let push_workflows = rotation::push_workflows(context);
        self.stop_worker.cancel();
        let (backend, stop_server) = (&self.backend, &self.stop_server);
        let leave = rotation::leave(context, push_workflows, backend, stop_server, deadline);
        tokio::join!(leave, self.worker_tasks.ended());
    }

    /// Shuts down in a fixed order: ingest and workflows, then leases, the server, the store and
    /// the log.
    async fn shut_down(
        self,
        deadline: &ShutdownDeadline,
        signals: &mut SignalListener,
    ) -> ProcessExit {
        let forced = tokio::select! {
            () = self.stop_workflows(deadline) => None,
            // The worker reports each step to the store, which may be unreachable.
            () = deadline.worker_deadline() => {
                tracing::warn!("timed out waiting for the worker to stop; its leases will expire");
                self.worker_tasks.cancel();
                None
            }
            signal = signals.next() => {
                tracing::error!(code = ErrorCode::Forced.text(), signal = signal.name(), "shutdown forced by a second signal");
                for workflow in self.context.engine.workflows() {
                    workflow.abort();
                }
                self.worker_tasks.cancel();
                Some(signal.number())
            }
        };
        let has_left_rotation = forced.is_none() && self.stop_server.is_cancelled();
        let marked_down = tokio::time::sleep(deadline.remaining(rotation::MARK_DOWN_TIME));
        self.stop_worker.cancel();
        self.backend.stop();
        let buffer = &self.context.cluster_buffer;
        let handover =
            tokio::time::timeout(deadline.remaining(HANDOVER_TIMEOUT), buffer.hand_over_all());
        if forced.is_none() && handover.await.is_err() {
            tracing::warn!(
                "timed out handing over the buffer groups; the other nodes will elect new leaders"
            );
        }
        self.tasks.cancel();
        if tokio::time::timeout(deadline.remaining(SERVER_TIMEOUT), self.tasks.ended())
            .await
            .is_err()
        {
            tracing::warn!("aborted requests that were still in flight");
        }
        if tokio::time::timeout(deadline.remaining(HANDOVER_TIMEOUT), buffer.close())
            .await
            .is_err()
        {
            tracing::warn!("timed out closing the cluster buffer");
        }
        let limit = deadline.remaining(STORE_TIMEOUT);
        if tokio::time::timeout(limit, self.context.metadata.close())
            .await
            .is_err()
        {
            tracing::warn!("timed out closing the metadata store");
        }
        let closing = data_log::close(self.context.log.clone());
        if tokio::time::timeout(LOG_TIMEOUT, closing).await.is_err() {
            tracing::warn!("timed out closing the log; the next start recovers it");
        }
        if has_left_rotation {
            marked_down.await;
        }
        drop(self.directory);
        forced.map_or(ProcessExit::Success, ProcessExit::Forced)
    }
}

/// Returns the descriptive labels of the worker's registration.
fn labels(config: &NodeConfig) -> Map<String, Value> {
    let host = config.worker_host.as_ref().map(|host| ("host", host));
    let description = config.worker_description.as_ref();
    let description = description.map(|text| ("description", text));
    let labels = host.into_iter().chain(description);
    labels
        .map(|(name, text)| (name.to_owned(), text.as_str().into()))
        .collect()
}

/// Reads the sharding strategy from the configuration.
fn sharding_strategy(config: &NodeConfig) -> Result<ShardingStrategy, CommandError> {
    let message = match (config.worker_id, config.total_workers) {
        (None, None) => return Ok(ShardingStrategy::Live),
        (Some(id), Some(total)) if id < total => {
            return Ok(ShardingStrategy::Static(WorkerShard { id, total }));
        }
        (Some(id), Some(total)) => {
            format!(
                "`worker_id` = `{id}` is out of range: with {total} workers it must be 0 to {}",
                total.saturating_sub(1)
            )
        }
        _ => "`worker_id` and `total_workers` must be set together".to_owned(),
    };
    Err(CommandError::new(ErrorCode::Configuration, message))
}
