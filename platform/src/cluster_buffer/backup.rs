//! Holds this node's replicas while `hermod backup` copies them.

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use futures_util::future::join_all;
use hermod_host::admin::control::{MissingReplica, ReplicaFileList, ReplicaListing};
use hermod_replication::{HeldReplica, ReplicaHost, ReplicationError};
use hermod_storage::registry::RegistryError;
use hermod_wal::LogSnapshot;

use super::{
    ClusterBuffer,
    records::{self, GroupRecord},
};
use crate::base::buffer_records::name_workflows;

/// The replicas that a backup copies.
pub(crate) struct HeldReplicas {
    host: Arc<ReplicaHost>,
    replicas: Vec<HeldReplica>,
}

impl HeldReplicas {
    /// Pins the Raft log, which must be copied after the replicas' segments.
    pub(crate) async fn snapshot_raft_log(&self) -> Result<LogSnapshot, ReplicationError> {
        self.host.snapshot_raft_log(&self.replicas).await
    }
}

impl ClusterBuffer {
    /// Holds this node's replica of every group that has workflows. Needs no quorum. The listing
    /// names the groups that this node cannot provide.
    pub(crate) async fn hold_replicas(
        &self,
    ) -> Result<(Option<HeldReplicas>, ReplicaListing), RegistryError> {
        let records = records::groups(&self.registry).await?;
        let mut needed: BTreeMap<_, _> = self.workflows_by_group().await?;
        needed.retain(|number, _| records.contains_key(number));
        let holds = records
            .iter()
            .filter(|(number, _)| needed.contains_key(*number))
            .map(|(_, record)| self.hold_replica(record));
        let holds = join_all(holds.collect::<Vec<_>>()).await;
        let (mut replicas, mut listing) = (Vec::new(), ReplicaListing::default());
        for ((group, workflows), held) in needed.into_iter().zip(holds) {
            match held {
                Ok(held) => {
                    listing.replicas.push(list_files(&held));
                    replicas.push(held);
                }
                Err(reason) => listing.missing.push(MissingReplica {
                    group,
                    workflows: name_workflows(&workflows),
                    reason,
                }),
            }
        }
        let host = self.host.get().filter(|_| !replicas.is_empty()).cloned();
        Ok((host.map(|host| HeldReplicas { host, replicas }), listing))
    }

    async fn hold_replica(&self, record: &GroupRecord) -> Result<HeldReplica, String> {
        // A node that started without a quorum has not started its replicas yet.
        let Some(host) = self.open_host().await else {
            let error = self.state().host_error.clone();
            return Err(error.unwrap_or_else(|| "this node hosts no replicas".to_owned()));
        };
        let group = host.start_group(record.id, &record.founders);
        let held = group.hold_for_backup().await;
        held.map_err(|error| error.to_string())
    }
}

fn list_files(held: &HeldReplica) -> ReplicaFileList {
    let directory = held.dir.file_name().unwrap_or_default();
    let checkpoint = held.checkpoint.as_ref();
    ReplicaFileList {
        directory: directory.to_string_lossy().into_owned(),
        checkpoint: checkpoint
            .map(|(name, contents)| ((*name).to_owned(), BASE64.encode(contents))),
        segments: held.segments.clone(),
        is_current: held.is_current,
    }
}
