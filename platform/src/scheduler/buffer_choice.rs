//! Decides for each workflow whether it runs on the cluster buffer.

use std::collections::HashMap;

use hermod_api::platform::DocumentDiagnostic;
use hermod_engine::internal::Edition;
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_storage::registry::RegistryError;
use serde_json::{Map, Value};

use crate::{
    base::{assignment::ShardingStrategy, worker_record},
    cluster_buffer::{
        Topology,
        placement::{self, PlacementRecord, RequestedBuffer},
    },
    context::{NodeMode, PlatformContext},
    documents::{
        catalog,
        compatibility::{CLUSTER_BUFFER, LEADER_MOVES_OUT},
    },
};

/// The facts about a workflow that determine its buffer.
pub(super) struct BufferCandidate<'a> {
    pub(super) id: &'a str,
    pub(super) requested: RequestedBuffer,
    pub(super) is_pinned: bool,
    /// Whether it has never run, and [prefers the cluster buffer](prefers_cluster).
    pub(super) wants_default: bool,
}

/// Returns whether a new workflow that names no buffer gets the cluster buffer where there is one.
pub(super) fn prefers_cluster(workflow: &Map<String, Value>, sources: &[ConnectorRef<'_>]) -> bool {
    let has_push_source = sources
        .iter()
        .filter_map(|source| source.members())
        .any(|source| catalog::push_path(source).is_some());
    has_push_source
        || (Edition::of_workflow(workflow).replicates_every_source()
            && local_source(workflow, sources).is_none())
}

/// Returns the ID of a source whose messages come from one node's own files or input. Sources that
/// only serve lookups do not count.
pub(super) fn local_source<'a>(
    workflow: &Map<String, Value>,
    sources: &[ConnectorRef<'a>],
) -> Option<&'a str> {
    sources
        .iter()
        .filter(|source| catalog::is_local_source(**source))
        .filter_map(|source| source.id())
        .find(|id| {
            WorkflowRef::from(workflow)
                .steps_of("source")
                .any(|step| step.ref_id() == Some(id))
        })
}

/// Says why a workflow does not get the cluster buffer that its edition would give it.
pub(crate) fn local_source_warning(
    context: &PlatformContext,
    bundle: &Value,
) -> Option<DocumentDiagnostic> {
    let sources: Vec<_> = BundleRef::from(bundle).sources().collect();
    let workflow = BundleRef::from(bundle).workflow().members()?;
    let is_passed_over = context.metadata.has_peers()
        && context.metadata.has_raft_store()
        && Edition::of_workflow(workflow).replicates_every_source()
        && RequestedBuffer::of(workflow) == RequestedBuffer::Unspecified
        && !prefers_cluster(workflow, &sources);
    let source = local_source(workflow, &sources).filter(|_| is_passed_over)?;

    Some(DocumentDiagnostic {
        pointer: "/workflow".to_owned(),
        message: format!(
            "source `{source}` reads one node's own files or input, so the workflow gets a file \
             buffer, and its dead letters are on one disk. Files are acknowledged once they are \
             `delivered`. Write `buffer: {{type: file}}` to accept that, or \
             `buffer: {{type: cluster}}` if every node has the same files"
        ),
        warning: true,
    })
}

/// Says what a file buffer means for a queue in a cluster.
pub(crate) fn queue_warning(
    context: &PlatformContext,
    bundle: &Value,
) -> Option<DocumentDiagnostic> {
    let bundle = BundleRef::from(bundle);
    let queue = bundle.sinks().find(|sink| sink.kind() == "queue")?.id()?;
    let sources: Vec<_> = bundle.sources().collect();
    let workflow = bundle.workflow().members()?;
    let has_file_buffer = match RequestedBuffer::of(workflow) {
        RequestedBuffer::Cluster => false,
        RequestedBuffer::Unspecified => !prefers_cluster(workflow, &sources),
        RequestedBuffer::Other => {
            matches!(
                bundle.workflow().buffer().kind(),
                Some("file" | "file_buffer")
            )
        }
    };

    (has_file_buffer && context.metadata.has_peers()).then(|| DocumentDiagnostic {
        pointer: "/workflow".to_owned(),
        message: format!(
            "with a file buffer, the messages and receipts of sink `{queue}` stay on one node. \
             After a failover, a key can have two workers at once. Write \
             `buffer: {{type: cluster}}`"
        ),
        warning: true,
    })
}

/// The cluster-wide facts that determine a workflow's buffer.
pub(super) struct BufferChooser {
    placed: HashMap<String, PlacementRecord>,
    /// Whether new workflows can get the cluster buffer; `None` until a new member has reported
    /// whether it supports it.
    is_default: Option<bool>,
    leader_moves_out: bool,
}

impl BufferChooser {
    pub(super) async fn read(context: &PlatformContext) -> Result<Self, RegistryError> {
        let has_host = has_replica_host(context).await?;
        let compatibility = &context.compatibility;
        // Checked on both sides, because a member may join or report in between.
        let was_awaiting = compatibility.is_awaiting_report();
        let is_default = compatibility.all_support(CLUSTER_BUFFER)
            && context.sharding == ShardingStrategy::Live
            && has_host;
        let is_known = !was_awaiting && !compatibility.is_awaiting_report();
        Ok(Self {
            placed: placement::records(context.registry()).await?,
            is_default: (is_known || !context.metadata.has_raft_store()).then_some(is_default),
            leader_moves_out: compatibility.all_support(LEADER_MOVES_OUT),
        })
    }

    /// Returns whether a workflow stays with its group's leader although it asks for another buffer. Only
    /// there can the running version go on if the cluster buffer is not empty (I16).
    pub(super) fn is_yet_to_leave(&self, workflow: &str) -> bool {
        self.leader_moves_out && self.placed.contains_key(workflow)
    }

    /// Returns whether a workflow should run on the cluster buffer, or `None` if it must not start
    /// yet.
    pub(super) fn chooses_cluster(&self, workflow: &BufferCandidate<'_>) -> Option<bool> {
        let placed = self.placed.get(workflow.id);
        if placed.is_some_and(|record| record.is_deleted) {
            // It must not get the data of the deleted workflow that had its ID.
            return None;
        }
        match workflow.requested {
            RequestedBuffer::Cluster => Some(true),
            RequestedBuffer::Unspecified if !workflow.is_pinned && placed.is_some() => Some(true),
            RequestedBuffer::Unspecified if !workflow.is_pinned && workflow.wants_default => {
                self.is_default
            }
            RequestedBuffer::Unspecified | RequestedBuffer::Other => Some(false),
        }
    }
}

/// Returns whether this is a cluster in which some node can host replicas. Their number does not
/// matter: the choice of a buffer is permanent, and a group gains replicas as nodes join.
async fn has_replica_host(context: &PlatformContext) -> Result<bool, RegistryError> {
    let metadata = &context.metadata;
    if !metadata.has_peers() || !metadata.has_raft_store() {
        return Ok(false);
    }
    if !metadata.is_remote() {
        return Ok(Topology::read(&context.cluster_buffer).await?.has_hosts());
    }

    // A remote worker does not know the membership, but must not claim a workflow that the members
    // put in the cluster buffer. A standalone node with a cluster address is always a host.
    let workers = context.registry().workers().await?;
    Ok(workers.iter().any(|(_, worker)| {
        let mode = worker.more.get("mode");
        mode.is_some_and(|mode| mode == NodeMode::Standalone.as_str())
            && worker.more.contains_key("address")
            && !worker_record::is_remote(worker)
    }))
}
