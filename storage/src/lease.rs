//! Leases, which grant time-limited ownership under an epoch (I5).

use std::fmt;

use bytestring::ByteString;
use serde::{Deserialize, Serialize};

/// The holder of a lease. It identifies a process, not a machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeaseOwner {
    /// The node's ID, generated when its data directory was created.
    pub node: u64,
    /// How many times the data directory had been opened. The process that holds the directory lock
    /// has the highest value.
    pub start: u64,
}

impl fmt::Display for LeaseOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}.{}", self.node, self.start)
    }
}

/// A lease record. It is never deleted, so its epoch never decreases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The name of the leased resource.
    pub name: ByteString,
    /// The current owner; `None` after a release.
    pub owner: Option<LeaseOwner>,
    /// The node that held the lease last, even after a release.
    pub node: u64,
    /// Increases with every grant, and is at least the store time of the grant in milliseconds.
    pub epoch: u64,
    /// When the lease expires unless renewed, in store time (milliseconds since the Unix epoch).
    pub until_ms: u64,
    /// The first epoch of the current node's uninterrupted ownership. A buffer with an older epoch
    /// has been fenced.
    pub since: u64,
}

impl Lease {
    /// Returns the owner if the lease has not expired at `now_ms`.
    pub fn live_owner(&self, now_ms: u64) -> Option<&LeaseOwner> {
        self.owner.as_ref().filter(|_| now_ms < self.until_ms)
    }
}

/// A granted lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseGrant {
    /// The epoch for all work done under this grant.
    pub epoch: u64,
    /// See [`Lease::since`].
    pub since: u64,
    /// When the lease expires unless renewed, in store time (milliseconds since the Unix epoch).
    /// The owner measures the TTL on its own clock, starting before it sent the request.
    pub until_ms: u64,
    /// The previous node, if its lease expired and was taken over.
    pub stolen_from: Option<u64>,
}
