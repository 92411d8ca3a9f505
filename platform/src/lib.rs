//! A node with a metadata store: wires up the store, leases, worker and API, and shuts them down in
//! order.
//!
//! Each module depends only on those before it: `base`, `metadata`, `documents`,
//! `cluster_buffer`, `context`, `cluster`, `scheduler`, `services`, `server`, `startup`,
//! `lifecycle`.
//!
//! This crate is internal, and promises no API.

#![expect(missing_docs, reason = "items are public only for Hermod's own crates")]

mod base;
mod cluster;
mod cluster_buffer;
mod context;
mod documents;
mod lifecycle;
mod metadata;
mod scheduler;
mod server;
mod services;
mod startup;

use hermod_api::ErrorCode;
use hermod_host::{
    config::NodeConfig,
    error::{CommandError, ProcessExit},
    node,
    process::reload::ReloadReceiver,
};

use base::cluster_runtime::ClusterRuntime;
use context::NodeMode;
use lifecycle::{run, startup_error};
use services::provision::directory::WorkflowDirectory;

pub use cluster::status::{describe_clock_skew, describe_slow_syncs};
pub use metadata::{
    PendingStoreKey, create_store, rekey, rekey_store, replace_directory, store_key, store_location,
};
pub use server::http_server::FrontendResources;
pub use {base::buffer_records, cluster_buffer::rebuild as buffer_rebuild};

/// Runs a node until a signal arrives.
pub fn serve(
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
