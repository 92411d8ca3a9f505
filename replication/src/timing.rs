//! The timeouts of a buffer group, and the clock they are measured on.

use std::time::Duration;

/// Interval between the leader's heartbeats, and between checks of its lease.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// How long a replica refuses to vote after it has heard from a leader.
pub(crate) const VOTER_LEASE: Duration = Duration::from_millis(500);

/// How long a follower waits for a silent leader before it asks the others about an election.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(700);

/// How long a leader keeps its session after sending the last request that a quorum confirmed.
pub(crate) const OWNER_LEASE: Duration = Duration::from_millis(1200);

/// How long a session can outlast the last request that a quorum confirmed. The margin covers the
/// interval between lease checks and clock drift.
pub(crate) const SESSION_EXPIRY: Duration = OWNER_LEASE
    .saturating_add(HEARTBEAT_INTERVAL)
    .saturating_add(Duration::from_millis(50));

/// How long a new leader waits before it serves, unless its predecessor closed its session.
///
/// I5: one of its voters was in the predecessor's last quorum, and did not vote for
/// [`VOTER_LEASE`] after that. If that voter is the new leader itself, it waits for
/// [`SESSION_EXPIRY`] after its own last confirmation.
pub(crate) const TAKEOVER_DELAY: Duration = SESSION_EXPIRY.saturating_sub(VOTER_LEASE);

/// For how long after a follower's last response to Raft the leader may renew its lease without
/// Raft, beyond the time that the follower's syncs explain.
pub(crate) const MAX_STALL: Duration = Duration::from_secs(2);

/// Timeout for appending entries on a follower, including its fsync.
pub(crate) const APPEND_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for asking a replica about its state.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the time since boot, including time spent suspended (I5).
pub(crate) fn boot_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    Duration::try_from(time).unwrap_or_default()
}
