//! Admission control for nodes that share a database, where there is no Raft membership to check
//! against.

use hermod_storage::channel::{self, RpcRequest};
use sha2::{Digest, Sha256};

/// Derives the cluster ID that calls carry from a database's store ID.
pub(super) fn cluster_id(id: &str) -> u64 {
    let digest = Sha256::digest(id.as_bytes());
    digest
        .first_chunk::<8>()
        .copied()
        .map_or(0, u64::from_le_bytes)
}

/// Admits nodes that use the same database.
pub(super) struct SharedDatabaseGate {
    cluster: u64,
}

impl SharedDatabaseGate {
    pub(super) fn new(id: &str) -> Self {
        Self {
            cluster: cluster_id(id),
        }
    }
}

impl channel::RpcAuthorizer for SharedDatabaseGate {
    fn admit(&self, call: &RpcRequest) -> Result<(), String> {
        if call.cluster == self.cluster {
            return Ok(());
        }
        Err("the caller uses a different store".to_owned())
    }
}
