//! What the metadata store records about the cluster buffer. The keys are internal settings, which
//! older versions ignore.

use std::collections::BTreeMap;

use hermod_replication::{GroupId, GroupMember};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
    registry::{MetadataRegistry, RegistryError},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::json;

use crate::base::{
    buffer_records::{GROUP_PREFIX, REPLICA_PREFIX},
    node_id::{hex, parse_hex},
};

#[derive(Serialize, Deserialize)]
struct ReplicaRecord {
    replica: u64,
}

/// How a group was founded. Its current membership is in its own Raft log.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct GroupRecord {
    pub(super) id: GroupId,
    pub(super) founders: Vec<GroupMember>,
    /// The record's revision in the store.
    #[serde(skip)]
    pub(super) revision: Option<Revision>,
}

/// Reads the records below a prefix, with the rest of their keys and their revisions.
pub(super) async fn read_all<T: DeserializeOwned>(
    registry: &MetadataRegistry,
    prefix: &str,
) -> Result<Vec<(String, Revision, T)>, RegistryError> {
    let objects = registry.list_by_prefix(ObjectKind::Setting, prefix, ReadConsistency::Local);
    let records = objects.await?.into_iter().filter_map(|object| {
        let name = object.key.id.strip_prefix(prefix)?.to_owned();
        Some((
            name,
            object.version,
            serde_json::from_slice(&object.document).ok()?,
        ))
    });
    Ok(records.collect())
}

pub(super) async fn write(
    registry: &MetadataRegistry,
    key: String,
    precondition: ObjectPrecondition,
    record: &impl Serialize,
) -> Result<(), RegistryError> {
    let key = ObjectKey::new(ObjectKind::Setting, key);
    let transaction = StoreTransaction::new().put(key, precondition, json!(record).to_string());
    registry.commit(transaction).await.map(drop)
}

/// Returns the replica ID of each node that has published one.
pub(super) async fn replicas(
    registry: &MetadataRegistry,
) -> Result<BTreeMap<u64, u64>, RegistryError> {
    let records = read_all::<ReplicaRecord>(registry, REPLICA_PREFIX).await?;
    let records = records.into_iter();
    Ok(records
        .filter_map(|(node, _, record)| Some((parse_hex(&node)?, record.replica)))
        .collect())
}

/// Publishes a node's replica ID, which supersedes any replica that it had before.
pub(super) async fn publish_replica(
    registry: &MetadataRegistry,
    GroupMember { replica, node }: GroupMember,
) -> Result<(), RegistryError> {
    let key = format!("{REPLICA_PREFIX}{}", hex(node));
    write(
        registry,
        key,
        ObjectPrecondition::Any,
        &ReplicaRecord { replica },
    )
    .await
}

/// Returns the groups by number.
pub(super) async fn groups(
    registry: &MetadataRegistry,
) -> Result<BTreeMap<usize, GroupRecord>, RegistryError> {
    let records = read_all::<GroupRecord>(registry, GROUP_PREFIX).await?;
    let records = records
        .into_iter()
        .filter_map(|(number, revision, record)| {
            let revision = Some(revision);
            Some((number.parse().ok()?, GroupRecord { revision, ..record }))
        });
    Ok(records.collect())
}

/// Founds a group, replacing the record with the given revision. If several nodes try at once, one
/// succeeds and the others get a conflict.
pub(super) async fn found_group(
    registry: &MetadataRegistry,
    number: usize,
    founders: Vec<GroupMember>,
    replaces: Option<Revision>,
) -> Result<(), RegistryError> {
    let record = GroupRecord {
        id: GroupId(rand::random()),
        founders,
        revision: None,
    };
    let precondition = replaces.map_or(ObjectPrecondition::Absent, ObjectPrecondition::Version);
    write(
        registry,
        format!("{GROUP_PREFIX}{number}"),
        precondition,
        &record,
    )
    .await
}
