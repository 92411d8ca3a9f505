//! Decides for each workflow whether it runs on the cluster buffer.

use std::collections::HashSet;

use hermod_storage::registry::RegistryError;

use crate::platform::{
    base::assignment::ShardingStrategy,
    cluster_buffer::placement::{self, RequestedBuffer},
    context::PlatformContext,
    documents::compatibility::CLUSTER_BUFFER,
};

/// The facts about a workflow that determine its buffer.
pub(super) struct BufferCandidate<'a> {
    pub(super) id: &'a str,
    pub(super) requested: RequestedBuffer,
    pub(super) is_pinned: bool,
    /// Whether it has a push source and has never run.
    pub(super) is_new_push_workflow: bool,
}

/// The cluster-wide facts that determine a workflow's buffer.
pub(super) struct BufferChooser {
    placed: HashSet<String>,
    is_default: bool,
}

impl BufferChooser {
    pub(super) async fn read(context: &PlatformContext) -> Result<Self, RegistryError> {
        Ok(Self {
            placed: placement::placed_workflows(context.registry()).await?,
            is_default: context.compatibility.all_support(CLUSTER_BUFFER)
                && context.sharding == ShardingStrategy::Live
                && context
                    .cluster_buffer
                    .topology()
                    .await
                    .is_highly_available(),
        })
    }

    /// Returns whether a workflow should run on the cluster buffer.
    pub(super) fn chooses_cluster(&self, workflow: &BufferCandidate<'_>) -> bool {
        match workflow.requested {
            RequestedBuffer::Cluster => true,
            RequestedBuffer::Other => false,
            RequestedBuffer::Unspecified => {
                !workflow.is_pinned
                    && (self.placed.contains(workflow.id)
                        || (self.is_default && workflow.is_new_push_workflow))
            }
        }
    }
}
