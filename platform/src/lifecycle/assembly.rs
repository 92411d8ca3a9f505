//! Opens a node's data, and creates its components.

use std::sync::{Arc, OnceLock};

use hermod_api::ErrorCode;
use hermod_engine::{EngineMetrics, TaskGroup};
use hermod_host::{
    admin::dead_letters::LocalDeadLetters,
    config::NodeConfig,
    console::logging,
    data_dir::{DataDir, reserve},
    data_log,
    error::{CommandError, ProcessExit},
    node::{self, DirectoryGuard, ShutdownDeadline, WorkerMetrics, log_metrics},
    process::{reload::ReloadReceiver, signals::SignalListener},
};
use serde_json::{Map, Value};

use super::{PlatformNode, startup_error};
use crate::{
    base::vacancy::NodeVacancy,
    base::{
        assignment::{ShardingStrategy, WorkerShard},
        cluster_runtime::ClusterRuntime,
        identity,
    },
    cluster_buffer::ClusterBuffer,
    context::{self, NodeMode, PlatformContext, history_store::NodeHistoryService},
    documents::compatibility,
    metadata::{self, NodeMetadata, leases},
    server::http_server::FrontendResources,
    services::provision::directory::WorkflowDirectory,
};

/// Runs a node from its start to the end of its shutdown.
pub(crate) async fn run(
    config: &NodeConfig,
    mode: NodeMode,
    declared: WorkflowDirectory,
    frontend: FrontendResources,
    reloads: ReloadReceiver,
    runtime: ClusterRuntime,
) -> Result<ProcessExit, CommandError> {
    let mut signals = SignalListener::new().map_err(startup_error)?;
    let directory = DataDir::create(&config.data_dir)?;
    let directory_guard = DirectoryGuard::start(&directory, config.log_format)?;
    reserve::release_if_disk_full(directory.path());
    let log = data_log::open_beside_replicas(config, &directory)?;
    let name = config.node_name();
    let sharding = sharding_strategy(config)?;
    let config = &Box::pin(metadata::apply_pending_move(config, &directory, &runtime)).await?;
    let opening = NodeMetadata::open(config, &directory, &name, runtime.clone());
    let metadata = runtime.adopt(opening).await?;
    directory_guard.add_store(&metadata::local_paths(config, directory.path())?);
    let owner = identity::register_start(directory.path(), metadata.raft_id())?;
    let metrics = EngineMetrics::new();
    let registry = metrics.registry();
    let guid = config.worker_guid();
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
        log.options(),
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
        generated_worker_token: OnceLock::new(),
        ttl,
        drain_timeout: node::delivery_time(config.drain_timeout),
        stopping_since: OnceLock::new(),
        vacancy: NodeVacancy::default(),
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
    directory_guard.check().await;
    let exit = platform_node.shut_down(&deadline, &mut signals).await;
    match (outcome, exit) {
        (Err(failure), ProcessExit::Success) => Err(failure),
        (_, exit) => Ok(exit),
    }
}

/// Keeps the engine from writing what an older member cannot read, until all levels are known.
fn hold_back_new_formats(engine: &hermod_engine::Engine) {
    hermod_engine::internal::allow_formats(engine, |_| false);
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
