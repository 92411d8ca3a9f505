//! Type configuration of a buffer group, and the contents of its entries.

use std::fmt;

use bytes::Bytes;
use hermod_storage::internal::ConsensusTypes;
pub(crate) use hermod_storage::internal::{
    RaftLogId as GroupLogId, RaftVote as GroupVote, quorum_value,
};
use openraft::type_config::alias::{EntryOf, StoredMembershipOf};
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// A Raft group that replicates one write-ahead log.
    pub(crate) GroupTypes:
        D = GroupCommand,
        R = CommandOutcome,
        NodeId = u64,
        Node = ReplicaNode,
);

impl ConsensusTypes for GroupTypes {}

pub(crate) type GroupEntry = EntryOf<GroupTypes>;
pub(crate) type GroupMembership = openraft::Membership<u64, ReplicaNode>;
pub(crate) type StoredGroupMembership = StoredMembershipOf<GroupTypes>;
pub(crate) type GroupMetrics = openraft::RaftMetrics<GroupTypes>;

/// Identifies a buffer group. It is random, so a group that is founded again is a different group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(pub u64);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A replica, and the node that hosts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupMember {
    /// The Raft ID. It is generated with the replica's directory, so a node that lost that
    /// directory is a different member.
    pub replica: u64,
    /// The node's ID in the cluster.
    pub node: u64,
}

/// What the membership records about a replica. Addresses are looked up by node ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicaNode {
    pub(crate) node: u64,
}

/// The payload of a normal entry. Variants are encoded by index, so their order must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum GroupCommand {
    /// Starts a session, identified by this entry's index, and fences all earlier ones (I5).
    OpenSession { replica: u64 },
    /// Changes segment files, unless the session has been fenced.
    Write { session: u64, ops: Vec<SegmentOp> },
    /// Ends a session whose owner has stopped all work, so that its successor need not wait.
    CloseSession { session: u64 },
}

impl fmt::Display for GroupCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { session, ops } => write!(f, "{} changes in session {session}", ops.len()),
            other => write!(f, "{other:?}"),
        }
    }
}

/// A change to a segment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SegmentOp {
    /// Creates a zero-filled segment that starts with its header and table.
    Create {
        segment: u64,
        capacity: u64,
        preamble: PaddedBytes,
    },
    Write {
        segment: u64,
        offset: u64,
        data: PaddedBytes,
    },
    Remove {
        segment: u64,
    },
}

impl SegmentOp {
    pub(crate) fn segment(&self) -> u64 {
        match self {
            Self::Create { segment, .. }
            | Self::Write { segment, .. }
            | Self::Remove { segment } => *segment,
        }
    }

    /// Returns the approximate encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        32 + match self {
            Self::Create { preamble: data, .. } | Self::Write { data, .. } => data.bytes.len(),
            Self::Remove { .. } => 0,
        }
    }
}

/// Bytes followed by a run of zeros, which is stored as its length.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PaddedBytes {
    #[serde(
        serialize_with = "crate::codec::lend",
        deserialize_with = "crate::codec::payload"
    )]
    pub(crate) bytes: Bytes,
    pub(crate) zeros: u64,
}

/// Returns how many zeros end the data, in whole blocks.
fn trailing_zeros(data: &[u8]) -> usize {
    const BLOCK: [u8; 256] = [0; 256];
    let blocks = data.rchunks(BLOCK.len());
    blocks.take_while(|block| *block == BLOCK).count() * BLOCK.len()
}

impl From<Vec<u8>> for PaddedBytes {
    fn from(mut data: Vec<u8>) -> Self {
        let zeros = trailing_zeros(&data);
        data.truncate(data.len() - zeros);
        Self {
            bytes: data.into(),
            zeros: zeros as u64,
        }
    }
}

impl PaddedBytes {
    pub(crate) fn new(data: &[u8]) -> Self {
        let zeros = trailing_zeros(data);
        Self {
            bytes: Bytes::copy_from_slice(&data[..data.len() - zeros]),
            zeros: zeros as u64,
        }
    }

    /// Returns the length including the zeros.
    pub(crate) fn padded_len(&self) -> u64 {
        self.bytes.len() as u64 + self.zeros
    }
}

/// The result of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CommandOutcome {
    Applied,
    /// A session was opened. Holds the replica whose session was still open, if any.
    Opened {
        previous_owner: Option<u64>,
    },
    /// The command's session is no longer current, so it had no effect.
    Fenced,
}

/// Returns the index after a log ID, or 0 if there is none.
pub(crate) fn next_index(id: Option<GroupLogId>) -> u64 {
    id.map_or(0, |id| id.index + 1)
}

/// Returns all voters and learners.
pub(crate) fn members(membership: &GroupMembership) -> impl Iterator<Item = GroupMember> {
    membership.nodes().map(|(replica, host)| GroupMember {
        replica: *replica,
        node: host.node,
    })
}

pub(crate) fn is_voter(membership: &GroupMembership, replica: u64) -> bool {
    membership.voter_ids().any(|voter| voter == replica)
}
