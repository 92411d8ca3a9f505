//! Moves a workflow's data into and out of the cluster buffer, with the help of other nodes.

use std::time::Duration;

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use futures_util::future::join_all;
use hermod_api::platform::{PlatformError, PlatformErrorKind};
use hermod_engine::{
    ClusterLog, DeadLetterChunk, LogError, MigrationError, MigrationSource, WorkflowManifest,
    internal::RecordDigest,
};
use hermod_host::admin::dead_letters::to_json;
use hermod_model::operations::MigrationTarget;
use hermod_storage::{
    ObjectKind, ObjectPrecondition, ReadConsistency,
    internal::AuditKind,
    registry::{RegistryError, WorkflowWrite},
};
use hermod_wal::AppendError;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::timeout;

use super::{
    key_transfer,
    peers::{self, PeerNode},
    rpc::{NodeRuntimeRequest, buffer::BufferMigrationRequest, call_peer},
    tombstones,
};
use crate::{
    base::error::{conflict, invalid},
    cluster_buffer::placement::{self, RequestedBuffer},
    context::{PlatformContext, workflow_lease_name},
};

/// How long a request waits for a new leader to open its group's log.
const SESSION_TIMEOUT: Duration = Duration::from_secs(3);

/// Reason why a workflow's data has not been moved.
pub(crate) enum BufferMoveError {
    /// Another node has yet to stop the workflow or to take over a group, which takes a moment.
    Pending,
    Failed(String),
}

fn failed(reason: impl std::fmt::Display) -> BufferMoveError {
    BufferMoveError::Failed(reason.to_string())
}

/// Moves a workflow's data from its previous owner's log into its buffer group. No lease is
/// acquired until that is done, so the previous owner never considers its data orphaned.
pub(crate) async fn move_in(
    context: &PlatformContext,
    workflow: &str,
    log: &ClusterLog,
) -> Result<(), BufferMoveError> {
    let lease_name = workflow_lease_name(workflow);
    let placed = placement::place(context.registry(), workflow).await;
    placed.map_err(|_| BufferMoveError::Pending)?;
    let lease = context
        .store()
        .lease(&lease_name, ReadConsistency::Latest)
        .await;
    let Some(lease) = lease.map_err(|_| BufferMoveError::Pending)? else {
        return log.import(workflow, None).await.map_err(failed);
    };
    let is_local = lease.node == context.owner.node;
    let owner = lease.live_owner(context.store().now_ms());
    // A lease of this node's previous process says nothing about whether the workflow runs.
    if owner.is_some_and(|owner| !is_local || *owner == context.owner) {
        return Err(BufferMoveError::Pending);
    }
    let source = PreviousOwner {
        context,
        peer: peers::find(context, lease.node).await,
        workflow,
        since: lease.since,
    };
    // A node that has left the cluster took its data with it.
    let exists = is_local || source.peer.is_some();
    let mut imported = log.import(workflow, exists.then_some(&source as _)).await;
    // The lease is that of a deleted workflow with the same ID, so its node need not be up.
    if imported.is_err() && has_never_run(context, workflow).await {
        imported = log.import(workflow, None).await;
    }
    if let Err(MigrationError::Log(LogError::Failed(AppendError::TooLarge { bytes, max }))) =
        imported
    {
        let reason = format!(
            "canceled the move to the cluster buffer: a message or dead letter has {bytes} bytes, \
             and its limit is {max}. Raise `data_quota`, or deliver or discard that one first"
        );
        return Err(match cancel_move(context, workflow, reason).await {
            Ok(()) => BufferMoveError::Pending,
            Err(error) => failed(error),
        });
    }
    if let Err(error) = imported {
        let node = peers::node_name(context, lease.node).await;
        return Err(failed(format!(
            "cannot move its backlog from node `{node}` to the cluster buffer: {error}. It starts \
             once that succeeds. To cancel the move, run `hermod workflow migrate {workflow} \
             --buffer file`. If that node is gone for good, remove it from the cluster"
        )));
    }
    tracing::info!(workflow, "moved the workflow's data to the cluster buffer");
    Ok(())
}

/// Saves the workflow with a file buffer, so that it runs again where its data still is.
async fn cancel_move(
    context: &PlatformContext,
    workflow: &str,
    reason: String,
) -> Result<(), RegistryError> {
    let registry = context.registry();
    let mut entity = registry.get(ObjectKind::Workflow, workflow).await?;
    if RequestedBuffer::of(&entity.document) == RequestedBuffer::Other {
        return Ok(());
    }

    tracing::warn!(workflow, reason, "the workflow stays on its file buffer");
    let file = MigrationTarget::File;
    file.write_to(&mut entity.document);
    let write = WorkflowWrite {
        document: entity.document,
        expect: ObjectPrecondition::Version(entity.version),
        message: reason,
        ends_draft: false,
        audit: AuditKind::WorkflowMigrate
            .of_node()
            .with("buffer", file.as_str()),
    };
    registry.save_workflow(workflow, write).await.map(drop)
}

/// A workflow's first owner creates its checkpoint, which is deleted with it.
pub(crate) async fn has_never_run(context: &PlatformContext, workflow: &str) -> bool {
    let (registry, prefix) = (context.registry(), format!("{workflow}/"));
    let checkpoints =
        registry.list_by_prefix(ObjectKind::Checkpoint, &prefix, ReadConsistency::Latest);
    checkpoints.await.is_ok_and(|all| all.is_empty())
}

/// Has the leader of a workflow's group remove its data, which it does only if nothing is lost.
pub(crate) async fn move_out(
    context: &PlatformContext,
    workflow: &str,
) -> Result<(), BufferMoveError> {
    let request = BufferMigrationRequest::Release {
        workflow: workflow.to_owned(),
    };
    let peers = peers::all(context).await;
    let nodes = peers.iter().map(Some).chain([None]);
    let responses = join_all(nodes.map(|peer| call::<bool>(context, peer, request.clone()))).await;
    let mut result = Err(BufferMoveError::Pending);
    for response in responses {
        match response {
            Ok(true) => result = Ok(()),
            Err(error) if error.kind == PlatformErrorKind::Conflict => {
                return Err(BufferMoveError::Failed(error.message));
            }
            Ok(false) | Err(_) => {}
        }
    }
    result?;
    let removed = placement::remove(context.registry(), workflow).await;
    removed.map_err(|_| BufferMoveError::Pending)?;
    tracing::info!(workflow, "the workflow no longer uses the cluster buffer");
    Ok(())
}

/// Handles a request about this node's data.
pub(crate) async fn handle(
    context: &PlatformContext,
    request: BufferMigrationRequest,
) -> Result<Value, PlatformError> {
    let engine = &context.engine;
    match request {
        BufferMigrationRequest::Manifest { workflow, since } => {
            manifest(context, &workflow, since).await
        }
        BufferMigrationRequest::Records { stream, from } => {
            let records = engine.export_records(&stream, from).await;
            let records = records.map_err(conflict)?;
            to_json(&encode_records(&records))
        }
        BufferMigrationRequest::RecordDigest {
            group,
            stream,
            from,
        } => record_digest(context, group, &stream, from).await,
        BufferMigrationRequest::Remove { workflow, digest } => {
            let removed = engine.remove_exported(&workflow, digest).await;
            to_json(&removed.map_err(conflict)?)
        }
        BufferMigrationRequest::AdoptDeadLetters {
            workflow,
            is_replicated,
            id,
            records,
        } => {
            let records = decode_records(&records).map_err(conflict)?;
            let chunk = DeadLetterChunk { id, records };
            let adoption = engine.adopt_dead_letters(&workflow, is_replicated, chunk);
            write_dead_letters(context, &workflow, is_replicated, adoption).await
        }
        BufferMigrationRequest::FinishAdoption {
            workflow,
            is_replicated,
        } => {
            let finish = engine.finish_adoption(&workflow, is_replicated);
            write_dead_letters(context, &workflow, is_replicated, finish).await
        }
        BufferMigrationRequest::AdoptKeys { workflow, record } => {
            let adopted = key_transfer::adopt(context, &workflow, &record).await;
            to_json(&adopted.map_err(conflict)?)
        }
        BufferMigrationRequest::SendKeys {
            workflow,
            since,
            to,
        } => {
            let sent = key_transfer::send_on_request(context, &workflow, since, to).await;
            to_json(&sent.map_err(conflict)?)
        }
        BufferMigrationRequest::Release { workflow } => release(context, &workflow).await,
    }
}

async fn manifest(
    context: &PlatformContext,
    workflow: &str,
    since: u64,
) -> Result<Value, PlatformError> {
    tombstones::apply(context, workflow, ReadConsistency::Latest)
        .await
        .map_err(conflict)?;

    let engine = &context.engine;
    engine
        .retire_if_fenced(workflow, &context.metadata.id(), since)
        .await
        .map_err(conflict)?;
    to_json(&engine.export_manifest(workflow).map_err(conflict)?)
}

async fn release(context: &PlatformContext, workflow: &str) -> Result<Value, PlatformError> {
    let group = context.cluster_buffer.led_group(workflow);
    let Some(group) = group.filter(|_| context.engine.workflow(workflow).is_none()) else {
        return to_json(&false);
    };
    group.log.release(workflow).await.map_err(conflict)?;
    to_json(&true)
}

async fn record_digest(
    context: &PlatformContext,
    group: usize,
    stream: &str,
    from: u64,
) -> Result<Value, PlatformError> {
    let not_leader = || conflict("the buffer group is electing a leader");
    let mut sessions = context
        .cluster_buffer
        .group(group)
        .ok_or_else(not_leader)?
        .sessions();
    let session = timeout(SESSION_TIMEOUT, sessions.wait_for(Option::is_some))
        .await
        .ok()
        .and_then(|session| session.ok()?.clone())
        .ok_or_else(not_leader)?;

    let digest = RecordDigest::read(&session.log, stream, from).await;
    to_json(&digest.map_err(conflict)?)
}

/// Runs `write` and responds with `true`, unless the queue is replicated and not writable here.
async fn write_dead_letters(
    context: &PlatformContext,
    workflow: &str,
    is_replicated: bool,
    write: impl Future<Output = Result<(), MigrationError>>,
) -> Result<Value, PlatformError> {
    let group = context.cluster_buffer.led_group(workflow);
    let group = group.filter(|group| group.log.holds(workflow));
    let lease = group.and_then(|group| group.enter());
    if is_replicated && lease.is_none() {
        return to_json(&false);
    }
    write.await.map_err(conflict)?;
    to_json(&true)
}

pub(crate) fn encode_records(records: &[Bytes]) -> Vec<String> {
    records.iter().map(|record| BASE64.encode(record)).collect()
}

fn decode_records(encoded: &[String]) -> Result<Vec<Bytes>, MigrationError> {
    let decode = |record| BASE64.decode(record).map(Bytes::from);
    let records: Result<_, _> = encoded.iter().map(decode).collect();
    records.map_err(|error| MigrationError::Source(error.to_string()))
}

/// Sends a request to a peer, or handles it on this node.
pub(crate) async fn call<T: DeserializeOwned>(
    context: &PlatformContext,
    peer: Option<&PeerNode>,
    request: BufferMigrationRequest,
) -> Result<T, PlatformError> {
    match peer {
        Some(peer) => call_peer(context, peer, NodeRuntimeRequest::BufferMigration(request)).await,
        None => serde_json::from_value(handle(context, request).await?).map_err(invalid),
    }
}

/// The node that last ran a workflow with a file buffer.
struct PreviousOwner<'a> {
    context: &'a PlatformContext,
    /// `None` if it is this node.
    peer: Option<PeerNode>,
    workflow: &'a str,
    /// The first epoch of its ownership.
    since: u64,
}

impl PreviousOwner<'_> {
    async fn call<T: DeserializeOwned>(
        &self,
        request: BufferMigrationRequest,
    ) -> Result<T, MigrationError> {
        let response = call(self.context, self.peer.as_ref(), request).await;
        response.map_err(|error| MigrationError::Source(error.message))
    }
}

#[async_trait]
impl MigrationSource for PreviousOwner<'_> {
    async fn manifest(&self) -> Result<WorkflowManifest, MigrationError> {
        let (workflow, since) = (self.workflow.to_owned(), self.since);
        self.call(BufferMigrationRequest::Manifest { workflow, since })
            .await
    }

    async fn records(&self, stream: &str, from: u64) -> Result<Vec<Bytes>, MigrationError> {
        let stream = stream.to_owned();
        let encoded: Vec<String> = self
            .call(BufferMigrationRequest::Records { stream, from })
            .await?;
        decode_records(&encoded)
    }

    async fn remove(&self, digest: [u8; 32]) -> Result<(), MigrationError> {
        let workflow = self.workflow.to_owned();
        self.call(BufferMigrationRequest::Remove { workflow, digest })
            .await
    }
}
