//! What every node has, with a metadata store or without: a runtime, an engine, its face to the HTTP server, metrics, and
//! the time in which it ends.

pub(crate) mod announce;
mod closing;
mod grpc;
pub(crate) mod log_metrics;
mod server_view;
mod site;
mod worker_metrics;

use std::{future::Future, time::Duration};

use hermod_api::Code;
use hermod_connectors::IdempotencyKeys;
use hermod_engine::{Engine, EngineOptions, Metrics};
use hermod_wal::Log;

use crate::{
    config::Config,
    failure::{Exit, Failure},
};
pub(crate) use closing::{Closing, delivery_time};
pub(crate) use grpc::GrpcIngress;
pub(crate) use server_view::{ServerView, Surroundings};
pub(crate) use site::{Site, bind_failure, entrances};
pub(crate) use worker_metrics::WorkerMetrics;

/// How long the server and the control socket may take to finish open requests.
pub(crate) const SERVER_TIMEOUT: Duration = Duration::from_secs(7);

/// Runs a node to its end.
pub(crate) fn block_on(node: impl Future<Output = Result<Exit, Failure>>) -> Result<Exit, Failure> {
    raise_file_limit();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| Failure::new(Code::Configuration, error))?;
    let outcome = runtime.block_on(node);
    // Threads that still block, on a disk that does not answer for example, do not hold the process.
    runtime.shutdown_timeout(Duration::from_secs(1));
    outcome
}

/// Makes the engine of a node's worker.
pub(crate) fn engine(config: &Config, log: &Log, metrics: Metrics, worker: &str) -> Engine {
    IdempotencyKeys::new(config.idempotency_ttl, &*config.idempotency_namespace).install();
    let dropped = config.drop_removed_sinks.iter();
    Engine::new(EngineOptions {
        log: Some(log.clone()),
        metrics,
        idempotency_required: config.idempotency_required,
        worker: worker.into(),
        drop_removed_sinks: dropped.map(|id| id.as_str().into()).collect(),
    })
}

/// Lifts the soft limit of open files to the hard one: each connection and each segment takes one.
fn raise_file_limit() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current == limit.maximum {
        return;
    }
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::debug!(%error, "the limit of open files stays as it is");
    }
}
