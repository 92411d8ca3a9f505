//! The backlogs that each node reports for its own disk.

use hermod_model::operations::UnreplicatedData;
use hermod_storage::{ObjectKey, ObjectKind, ReadConsistency, registry::RegistryError};
use serde::{Deserialize, Serialize};

use super::tombstones;
use crate::{base::node_id::hex, context::PlatformContext};

/// Key prefix of the records of handovers. The workflow ID and the stream's instance follow.
pub(crate) const HANDOVER_PREFIX: &str = "handover/";

/// A backlog on a node's disk, as recorded in the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportedBacklog {
    pub workflow: String,
    pub stream: String,
    pub epoch: u64,
    pub cursor: u64,
    pub end: u64,
    /// How many of the messages between those are undelivered, while the backlog is being drained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undelivered: Option<u64>,
    /// Whether it was orphaned by a newer owner, as far as its node knows.
    #[serde(rename = "set_aside")]
    pub is_orphaned: bool,
}

impl ReportedBacklog {
    /// Returns whether it was discarded with its workflow, which its node may not know yet.
    pub(crate) async fn is_discarded(&self, context: &PlatformContext) -> bool {
        let Ok(tombstone) = tombstones::read(context, &self.workflow, ReadConsistency::Local).await
        else {
            return false;
        };
        let may_be_reused = tombstone.has_older_members && self.epoch > tombstone.epoch;
        tombstone.discards_stream(&self.stream) && !may_be_reused
    }
}

/// The backlogs that a node last reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportedDisk {
    /// The node's name.
    pub name: String,
    pub reported_ms: u64,
    pub streams: Vec<ReportedBacklog>,
    /// Absent in the reports of releases before 0.6.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreplicated: Vec<UnreplicatedData>,
}

impl ReportedDisk {
    /// Returns what a node last reported, which is nothing if it never has.
    pub(crate) async fn of_node(
        context: &PlatformContext,
        node: u64,
    ) -> Result<Self, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Backlog, hex(node));
        let report = context.local_object(&key).await?;
        Ok(report.map_or_default(|report| {
            serde_json::from_slice(&report.document).unwrap_or_else(|error| {
                tracing::warn!(%key, %error, "cannot read a node's report of its backlogs");
                Self::default()
            })
        }))
    }
}

/// Returns whether the store still says that a node has a backlog.
pub(super) async fn shows_backlog(
    context: &PlatformContext,
    node: u64,
) -> Result<bool, RegistryError> {
    #[derive(Deserialize)]
    struct Handover {
        node: String,
    }

    let records = context
        .registry()
        .list_by_prefix(ObjectKind::Backlog, HANDOVER_PREFIX, ReadConsistency::Local)
        .await?;
    let mut handovers = (records.iter())
        .filter_map(|record| serde_json::from_slice::<Handover>(&record.document).ok());
    let disk = ReportedDisk::of_node(context, node).await?;
    Ok(handovers.any(|handover| handover.node == hex(node))
        || disk.streams.iter().any(|stream| stream.end > stream.cursor))
}

/// Undelivered messages that only one member has, outside their workflow's current buffer.
pub(super) struct OrphanedBacklog {
    pub(super) node_id: u64,
    pub(super) node_name: String,
    pub(super) workflow: String,
}

/// Lists the orphaned backlogs that the members of a Raft cluster last reported.
pub(super) async fn orphaned_backlogs(
    context: &PlatformContext,
) -> Result<Vec<OrphanedBacklog>, RegistryError> {
    let Some(raft) = &context.metadata.raft else {
        return Ok(Vec::new());
    };

    let mut backlogs = Vec::new();
    for member in raft.status().members {
        let mut orphaned = ReportedDisk::of_node(context, member.id).await?.streams;
        orphaned.retain(|stream| stream.is_orphaned && stream.end > stream.cursor);
        for stream in orphaned {
            if !stream.is_discarded(context).await {
                backlogs.push(OrphanedBacklog {
                    node_id: member.id,
                    node_name: member.name.clone(),
                    workflow: stream.workflow,
                });
            }
        }
    }
    Ok(backlogs)
}
