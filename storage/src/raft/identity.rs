//! A node's persistent identity, generated once and stored in its directory.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{RaftError, codec, error::io_at, state_machine, type_config::RaftPeer};

const FILE: &str = "identity";

/// A founding member's ID, name and address.
pub(crate) type FoundingMember = (u64, RaftPeer);

/// Contents of the identity file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RaftIdentityRecord {
    /// A random ID that is unique to this directory. A node with a wiped disk is a different
    /// member.
    pub(crate) node: u64,
    /// The cluster ID; 0 if the node has not joined one yet.
    pub(crate) cluster: u64,
    /// The peer list the cluster was bootstrapped with; empty if the node joined later.
    pub(crate) founders: Vec<FoundingMember>,
}

/// The identity file.
#[derive(Debug)]
pub(crate) struct RaftIdentityFile {
    dir: PathBuf,
    record: Mutex<RaftIdentityRecord>,
}

impl RaftIdentityFile {
    /// Reads the file, or creates it. It is durable on return.
    pub(crate) fn open(dir: &Path) -> Result<Self, RaftError> {
        let path = dir.join(FILE);
        let (record, is_new) = match fs::read(&path) {
            Ok(bytes) => (parse(&path, &bytes)?, false),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let record = RaftIdentityRecord {
                    // In an RPC, 0 means no specific node.
                    node: rand::random::<u64>().max(1),
                    cluster: 0,
                    founders: Vec::new(),
                };
                (record, true)
            }
            Err(source) => return Err(RaftError::Io { path, source }),
        };
        let identity = Self {
            dir: dir.into(),
            record: Mutex::new(record.clone()),
        };
        if is_new {
            identity.write(&record)?;
        }
        Ok(identity)
    }

    pub(crate) fn record(&self) -> RaftIdentityRecord {
        self.lock().clone()
    }

    /// Gives a new member the node ID it had in another store, so that it still owns its leases.
    pub(crate) fn adopt_node_id(&self, node: u64) -> Result<(), RaftError> {
        let mut record = self.lock();
        let updated = RaftIdentityRecord {
            node,
            ..record.clone()
        };
        self.write(&updated)?;
        *record = updated;
        Ok(())
    }

    /// Records the node's cluster membership. It is durable on return.
    pub(crate) fn set_cluster(
        &self,
        cluster: u64,
        founders: Vec<FoundingMember>,
    ) -> Result<(), RaftError> {
        let mut record = self.lock();
        let mut updated = record.clone();
        updated.cluster = cluster;
        updated.founders = founders;
        if *record != updated {
            self.write(&updated)?;
            *record = updated;
        }
        Ok(())
    }

    fn write(&self, record: &RaftIdentityRecord) -> Result<(), RaftError> {
        let (path, temp_path) = (self.dir.join(FILE), self.dir.join("identity.unfinished"));
        let body =
            codec::encode(record).map_err(|error| RaftError::malformed(path.display(), error))?;
        let io_error = io_at(&path);
        let mut file = File::create(&temp_path).map_err(io_error)?;
        file.write_all(&crc32fast::hash(&body).to_le_bytes())
            .map_err(io_error)?;
        file.write_all(&body).map_err(io_error)?;
        file.sync_all().map_err(io_error)?;
        fs::rename(&temp_path, &path).map_err(io_error)?;
        state_machine::sync_dir(&self.dir).map_err(io_error)
    }

    fn lock(&self) -> MutexGuard<'_, RaftIdentityRecord> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn parse(path: &Path, bytes: &[u8]) -> Result<RaftIdentityRecord, RaftError> {
    let (checksum, body) = bytes
        .split_at_checked(4)
        .ok_or_else(|| RaftError::malformed(path.display(), "the file is truncated"))?;
    if checksum != crc32fast::hash(body).to_le_bytes() {
        // I6: with a wrong ID, the node would be a member that has forgotten its votes.
        return Err(RaftError::malformed(path.display(), "checksum mismatch"));
    }
    codec::decode(body).map_err(|error| RaftError::malformed(path.display(), error))
}

/// Derives the cluster ID from the founding members, regardless of their order.
pub(crate) fn cluster_id(founders: &[FoundingMember]) -> u64 {
    let mut founders = founders.to_vec();
    founders.sort_unstable();
    let mut hash = Sha256::new();
    for (id, peer) in &founders {
        hash.update(id.to_be_bytes());
        hash_peer(&mut hash, peer);
    }
    nonzero_id(hash)
}

/// Hashes a list of names and addresses, regardless of its order.
pub(crate) fn list_hash(peers: &[RaftPeer]) -> u64 {
    let mut peers = peers.to_vec();
    peers.sort_unstable();
    let mut hash = Sha256::new();
    for peer in &peers {
        hash_peer(&mut hash, peer);
    }
    nonzero_id(hash)
}

fn hash_peer(hash: &mut Sha256, peer: &RaftPeer) {
    for text in [&peer.name, &peer.address] {
        hash.update((text.len() as u64).to_be_bytes());
        hash.update(text);
    }
}

/// Truncates a hash to a nonzero ID, since 0 means none.
fn nonzero_id(hash: Sha256) -> u64 {
    let digest = hash.finalize();
    let mut prefix = [0; 8];
    prefix.copy_from_slice(&digest[..8]);
    u64::from_be_bytes(prefix).max(1)
}
