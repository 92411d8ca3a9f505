//! The status of a group and of its replicas.

use crate::type_config::GroupMember;

/// The status of a buffer group, as seen from one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupStatus {
    /// The current Raft term, which increases with every election.
    pub term: u64,
    /// Whether a majority of the voters responded.
    pub has_quorum: bool,
    /// The replicas. Empty if this node has never been one of them.
    pub replicas: Vec<ReplicaStatus>,
    /// The self-healing of this node's replica.
    pub repairs: RepairStats,
}

/// The self-healing of one replica since its node started (I6).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RepairStats {
    /// How many times the scrub has verified a segment.
    pub scrubbed_segments: u64,
    /// How many damaged segments were replaced with another replica's copy.
    pub repaired_segments: u64,
    /// How many segments the scrub currently knows to be damaged, and could not repair.
    pub damaged_segments: u64,
    /// How many times the replica was rebuilt, after losing a segment, its checkpoint or its Raft
    /// log.
    pub rebuilds: u64,
}

/// The status of one replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReplicaStatus {
    /// The replica and its node.
    pub member: GroupMember,
    /// Whether it counts toward the quorum. A replica that is new, or whose disk may have been set
    /// back, does not until it has caught up.
    pub is_voter: bool,
    /// Whether it leads the group and has a quorum.
    pub is_leader: bool,
    /// Whether it is out of disk space, so that it cannot complete a quorum for new messages.
    pub is_full: bool,
    /// How many entries it is behind the most advanced replica; `None` if it did not respond.
    pub lag: Option<u64>,
}
