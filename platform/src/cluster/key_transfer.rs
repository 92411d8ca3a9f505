//! Moves the idempotency keys of a file buffer to the workflow's next owner, so that it recognizes
//! the retries of requests that a former owner stored.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_engine::{MigrationError, Workflow};
use hermod_storage::ReadConsistency;

use super::{
    peers::{self, PeerNode},
    rpc::{NodeRuntimeRequest, buffer::BufferMigrationRequest, call_peer},
    tombstones,
};
use crate::{context::PlatformContext, documents::compatibility::CLUSTER_BUFFER};

/// How long a new owner waits for the keys before it accepts requests. The rest follows later.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);

fn failed(reason: &dyn ToString) -> MigrationError {
    MigrationError::Source(reason.to_string())
}

/// Has the node that released a workflow send its keys, before requests are accepted here.
pub(crate) async fn fetch(
    context: &PlatformContext,
    workflow: &Workflow,
    previous_owner: u64,
    since: u64,
) {
    let plan = workflow.plan();
    let is_shared = plan.uses_cluster_buffer() || workflow.remote_buffer().is_some();
    if is_shared
        || workflow.idempotency().is_none()
        || !context.compatibility.all_support(CLUSTER_BUFFER)
    {
        return;
    }
    let Some(peer) = peers::find(context, previous_owner).await else {
        return;
    };
    let request = BufferMigrationRequest::SendKeys {
        workflow: plan.id.to_string(),
        since,
        to: context.owner.node,
    };
    let sent = tokio::time::timeout(FETCH_TIMEOUT, call(context, &peer, request)).await;
    if !matches!(sent, Ok(Ok(()))) {
        tracing::info!(
            workflow = %plan.id,
            node = peer.name,
            "the previous owner has not sent all idempotency keys yet; until it has, a repeated \
             request may be stored again"
        );
    }
}

/// Handles the request that [`fetch`] makes.
pub(super) async fn send_on_request(
    context: &PlatformContext,
    workflow: &str,
    since: u64,
    to: u64,
) -> Result<(), MigrationError> {
    let store = context.metadata.id();
    let retired = context.engine.retire_if_fenced(workflow, &store, since);
    retired.await.map_err(|error| failed(&error))?;
    send(context, workflow, to).await
}

/// Sends the keys that a workflow has left in this node's log to its owner, which may be this node.
pub(crate) async fn send(
    context: &PlatformContext,
    workflow: &str,
    owner: u64,
) -> Result<(), MigrationError> {
    tombstones::apply(context, workflow, ReadConsistency::Latest)
        .await
        .map_err(|error| failed(&error))?;

    let peer = &peers::find(context, owner).await;
    let store = move |record: Bytes| async move {
        let record = BASE64.encode(record);
        match peer {
            Some(peer) => {
                let workflow = workflow.to_owned();
                let request = BufferMigrationRequest::AdoptKeys { workflow, record };
                call(context, peer, request).await
            }
            None if owner == context.owner.node => adopt(context, workflow, &record).await,
            None => Err(failed(&"its owner is unreachable")),
        }
    };
    context.engine.hand_over_keys(workflow, store).await
}

/// Stores a record of keys, in Base64, in a workflow that runs on this node.
pub(super) async fn adopt(
    context: &PlatformContext,
    workflow: &str,
    record: &str,
) -> Result<(), MigrationError> {
    let record = BASE64.decode(record).map_err(|error| failed(&error))?;
    let running = context.engine.workflow(workflow);
    let running = running.ok_or_else(|| failed(&"its owner has not started it"))?;
    running.adopt_keys(&record.into()).await
}

async fn call(
    context: &PlatformContext,
    peer: &PeerNode,
    request: BufferMigrationRequest,
) -> Result<(), MigrationError> {
    let response = call_peer(context, peer, NodeRuntimeRequest::BufferMigration(request)).await;
    response.map_err(|error| failed(&error.message))
}
