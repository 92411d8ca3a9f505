//! Records the replicas that hold committed data which their group has lost (I6).
//!
//! The records are in the metadata store, so a conflict outlasts restarts, elections and the absence
//! of the node that has the data. It ends when an administrator resolves it, or removes that node.

use std::{io, time::Duration};

use hermod_api::platform::{BufferGroupState, BufferGroupStatus, ReplicaConflict};
use hermod_replication::{
    BufferGroup,
    internal::{ForgottenReplica, conflicting_replicas},
};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, RaftStore, StoreTransaction,
    internal::{conflicting_members, kept_copies},
    registry::RegistryError,
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::{ClusterBuffer, records};
use crate::base::node_id::hex;

const PREFIX: &str = ".replica-conflicts/";

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A replica that conflicts with its group.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConflictRecord {
    pub node: u64,
    /// The buffer group's number, or `None` for the metadata store.
    pub group: Option<usize>,
}

impl ConflictRecord {
    fn key(self) -> String {
        let group = self
            .group
            .map_or_else(|| "metadata".to_owned(), |group| group.to_string());
        format!("{PREFIX}{}/{group}", hex(self.node))
    }
}

impl ClusterBuffer {
    /// Returns the recorded conflicts of the cluster's members.
    pub(crate) async fn conflict_records(&self) -> Vec<ConflictRecord> {
        let Some(raft) = &self.raft else {
            return Vec::new();
        };
        // A local read fails only if the store has stopped, which stops the node.
        records::read_all::<ConflictRecord>(&self.registry, PREFIX)
            .await
            .unwrap_or_default()
            .into_iter()
            .map(|(_, _, record)| record)
            .filter(|record| raft.member_address(record.node).is_some())
            .collect()
    }

    /// Describes the recorded conflicts.
    pub(crate) async fn conflicts(&self) -> Vec<ReplicaConflict> {
        let records = self.conflict_records().await;
        records
            .into_iter()
            .filter_map(|record| self.describe_conflict(record))
            .collect()
    }

    /// Sets the state of the groups that have a conflict.
    pub(crate) async fn mark_conflicts(&self, groups: &mut [BufferGroupStatus]) {
        let conflicts = self.conflict_records().await;
        for group in groups {
            if conflicts
                .iter()
                .any(|conflict| conflict.group == Some(group.group as usize))
            {
                group.state = BufferGroupState::Conflict;
            }
        }
    }

    /// Lists this node's replicas of groups whose records the metadata store has lost.
    pub(crate) async fn forgotten_replicas(&self) -> io::Result<Vec<ForgottenReplica>> {
        if !self.has_worker {
            return Ok(Vec::new());
        }
        let host = self
            .open_host()
            .await
            .ok_or_else(|| io::Error::other("this node cannot open its replicas"))?;

        let groups = records::groups(&self.registry)
            .await
            .map_err(io::Error::other)?;
        let known: Vec<_> = groups.values().map(|record| record.id).collect();
        ForgottenReplica::list(host, &known)
    }

    /// Removes a conflict's record, which lets its group continue.
    pub(crate) async fn clear_conflict(&self, record: ConflictRecord) -> Result<(), RegistryError> {
        let key = ObjectKey::new(ObjectKind::Setting, record.key());
        let transaction = StoreTransaction::new().delete(key, ObjectPrecondition::Any);
        self.registry.commit(transaction).await.map(drop)
    }

    /// Waits until a group has a conflict, or with `false`, until it has none.
    pub(super) async fn wait_for_conflict(
        &self,
        number: usize,
        group: &BufferGroup,
        is_expected: bool,
    ) {
        loop {
            let records = self.conflict_records().await;
            let has_conflict = records.iter().any(|record| record.group == Some(number))
                || !conflicting_replicas(group).await.is_empty();
            if has_conflict == is_expected {
                return;
            }
            sleep(self.strain.pace(CHECK_INTERVAL)).await;
        }
    }

    /// Records the conflicts that this node finds, until it is canceled.
    pub(super) async fn record_conflicts(&self, raft: &RaftStore) {
        loop {
            // Read first, so that a conflict which is resolved in between is not recorded again.
            let recorded = self.conflict_records().await;
            for record in self.find_conflicts(raft).await {
                if !recorded.contains(&record)
                    && let Some(conflict) = self.describe_conflict(record)
                    && records::write(
                        &self.registry,
                        record.key(),
                        ObjectPrecondition::Absent,
                        &record,
                    )
                    .await
                    .is_ok()
                {
                    tracing::error!("a node's disk was set back: {conflict}");
                }
            }
            sleep(self.strain.pace(CHECK_INTERVAL)).await;
        }
    }

    async fn find_conflicts(&self, raft: &RaftStore) -> Vec<ConflictRecord> {
        let mut found: Vec<_> = conflicting_members(raft)
            .into_iter()
            .chain((!kept_copies(raft).is_empty()).then(|| raft.id()))
            .map(|node| ConflictRecord { node, group: None })
            .collect();

        let groups = self.state().groups.clone();
        for (number, group) in groups {
            for member in conflicting_replicas(&group).await {
                found.push(ConflictRecord {
                    node: member.node,
                    group: Some(number),
                });
            }
        }
        found
    }

    fn describe_conflict(&self, record: ConflictRecord) -> Option<ReplicaConflict> {
        let members = self.raft.as_ref()?.status().members;
        let member = members
            .into_iter()
            .find(|member| member.id == record.node)?;
        Some(ReplicaConflict::new(
            member.name,
            record.group.map(|group| group as u32),
        ))
    }
}
