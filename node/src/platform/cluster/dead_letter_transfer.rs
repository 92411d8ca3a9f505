//! Moves dead letters from this node's own log to the cluster buffer.
//!
//! A migration moves only what the workflow's last owner has. Its earlier owners may hold dead
//! letters too, and may be down at the time, so each of them sends its own.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_engine::MigrationError;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{buffer_migration, peers, rpc::buffer::BufferMigrationRequest};
use crate::platform::{cluster_buffer::placement, context::PlatformContext};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until `stop` is canceled.
pub(crate) async fn run(context: Arc<PlatformContext>, stop: CancellationToken) {
    while stop
        .run_until_cancelled(sleep(CHECK_INTERVAL))
        .await
        .is_some()
    {
        for workflow in context.engine.workflows_with_local_dead_letters() {
            let is_placed = placement::is_placed(context.registry(), &workflow).await;
            if stop.is_cancelled() || !is_placed.unwrap_or(false) {
                continue;
            }
            match transfer(&context, &workflow).await {
                Ok(()) => tracing::info!(
                    workflow,
                    "moved this node's dead letters to the cluster buffer"
                ),
                Err(error) => {
                    tracing::debug!(workflow, %error, "cannot move dead letters to the cluster buffer; retrying");
                }
            }
        }
    }
}

async fn transfer(context: &PlatformContext, workflow: &str) -> Result<(), MigrationError> {
    // Finding the leader first avoids locking the queue while a migration is still copying it.
    let peers = peers::all(context).await;
    for node in [None].into_iter().chain(peers.iter().map(Some)) {
        let adopt = move |records: Vec<Bytes>| async move {
            let request = BufferMigrationRequest::AdoptDeadLetters {
                workflow: workflow.to_owned(),
                records: buffer_migration::encode_records(&records),
            };
            match buffer_migration::call(context, node, request).await {
                Ok(true) => Ok(()),
                Ok(false) => Err(not_ready()),
                Err(error) => Err(MigrationError::Source(error.message)),
            }
        };
        if adopt(Vec::new()).await.is_ok() {
            let engine = &context.engine;
            return engine.hand_over_dead_letters(workflow, adopt).await;
        }
    }
    Err(not_ready())
}

fn not_ready() -> MigrationError {
    MigrationError::Source("no leader of its buffer group has its data".to_owned())
}
