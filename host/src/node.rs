//! Components shared by all nodes, with or without a metadata store: the runtime, the engine, the
//! HTTP server backend, metrics and the shutdown deadline.

pub mod banner;
mod directory_guard;
mod endpoints;
pub mod erasure;
mod grpc;
pub mod log_metrics;
mod memory;
pub mod pull_sources;
mod server_view;
mod shutdown;
mod worker_metrics;

use std::{future::Future, time::Duration};

use hermod_api::ErrorCode;
use hermod_connectors_kit::idempotency::IdempotencyKeys;
use hermod_engine::{Engine, EngineMetrics, EngineOptions};
use hermod_wal::Log;

use crate::{
    config::NodeConfig,
    error::{CommandError, ProcessExit},
};
pub use directory_guard::DirectoryGuard;
pub use endpoints::{NodeEndpoints, bind_error, listener_options};
pub use grpc::GrpcIngress;
pub use server_view::{ClusterContext, ServerBackend};
pub use shutdown::{ShutdownDeadline, delivery_time};
pub use worker_metrics::WorkerMetrics;

/// How long the server and the control socket may take to finish in-flight requests.
pub const SERVER_TIMEOUT: Duration = Duration::from_secs(7);

/// Runs a node to completion.
pub fn block_on(
    node: impl Future<Output = Result<ProcessExit, CommandError>>,
) -> Result<ProcessExit, CommandError> {
    raise_file_limit();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| CommandError::new(ErrorCode::Configuration, error))?;
    let outcome = runtime.block_on(node);
    // Threads that are still blocked, for example on an unresponsive disk, must not prevent the
    // process from exiting.
    runtime.shutdown_timeout(Duration::from_secs(1));
    outcome
}

/// Creates the engine for a node's worker.
pub fn engine(config: &NodeConfig, log: &Log, metrics: EngineMetrics, worker: &str) -> Engine {
    IdempotencyKeys::new(config.idempotency_ttl, &*config.idempotency_namespace).install();
    memory::install(config.memory_budget, metrics.registry());

    let dropped = config.drop_removed_sinks.iter();
    Engine::new(EngineOptions {
        log: Some(log.clone()),
        metrics,
        idempotency_required: config.idempotency_required,
        worker: worker.into(),
        drop_removed_sinks: dropped.map(|id| id.as_str().into()).collect(),
    })
}

/// Raises the soft limit on open files to the hard limit, because every connection and segment
/// needs a descriptor.
fn raise_file_limit() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current == limit.maximum {
        return;
    }
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::debug!(%error, "cannot raise the open file limit");
    }
}
