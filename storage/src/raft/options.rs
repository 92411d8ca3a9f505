//! Settings of a Raft member.

use std::{fmt, path::PathBuf, sync::Arc, time::Duration};

use super::{state_machine::ApplyHook, type_config::RaftPeer};
use crate::{channel::RpcChannel, memory};

/// Timeouts that determine how quickly members detect a failure.
///
/// With the defaults, writes resume well within 3 s (see `make chaos`). Slow disks need no other
/// values, because none of these times includes a sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftTimings {
    /// Interval between the leader's heartbeats.
    pub heartbeat: Duration,
    /// After this much silence, a follower considers its leader lost. After twice as much, it asks
    /// the others about an election.
    pub election_min: Duration,
    /// A leader that has not heard from a quorum for twice this time rejects writes. Must be at
    /// least the minimum, and less than twice the minimum.
    pub election_max: Duration,
}

impl Default for RaftTimings {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(350),
            election_max: Duration::from_millis(600),
        }
    }
}

/// Settings of a Raft member. [`RaftOptions::new`] provides the defaults.
#[derive(Clone)]
pub struct RaftOptions {
    /// Directory for the identity, log and snapshots. Created if it does not exist.
    pub dir: PathBuf,
    /// The node's name within the cluster. It is only a label: a node with a wiped disk is a
    /// different member, even under the same name.
    pub name: String,
    /// The `host:port` at which other members reach this node. `None` for a single-node cluster
    /// that accepts no connections.
    pub address: Option<String>,
    /// Names and addresses of all nodes that bootstrap a new cluster together, including this one.
    /// Empty for a single-node cluster.
    pub founders: Vec<(String, String)>,
    /// The address of any member of the cluster to join. If set, the node never bootstraps a
    /// cluster.
    pub join: Option<String>,
    /// The RPC channel to other members.
    pub channel: Arc<dyn RpcChannel>,
    /// Heartbeat and election timeouts.
    pub timings: RaftTimings,
    /// Timeout for writes. Defaults to 5 s.
    pub write_timeout: Duration,
    /// Timeout for linearizable reads. Defaults to 5 s.
    pub read_timeout: Duration,
    /// Bytes of log entries after which a snapshot is taken. Defaults to 16 MiB.
    pub snapshot_bytes: u64,
    /// Bytes of log entries retained before a snapshot for lagging members. Defaults to 16 MiB.
    pub log_bytes: u64,
    /// How far a member's wall clock may be from the median before it is reported as skewed. Leases
    /// do not depend on it. Defaults to 400 ms.
    pub clock_skew_max: Duration,
    /// Returns the current time in milliseconds since the Unix epoch.
    pub clock: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Called before each operation is applied. Tests use it to inject failures.
    #[doc(hidden)]
    pub probe: Option<ApplyHook>,
}

impl RaftOptions {
    /// Returns the default settings for a single-node cluster in `dir`.
    pub fn new(
        dir: impl Into<PathBuf>,
        name: impl Into<String>,
        channel: Arc<dyn RpcChannel>,
    ) -> Self {
        Self {
            dir: dir.into(),
            name: name.into(),
            address: None,
            founders: Vec::new(),
            join: None,
            channel,
            timings: RaftTimings::default(),
            write_timeout: Duration::from_secs(5),
            read_timeout: Duration::from_secs(5),
            snapshot_bytes: 16 << 20,
            log_bytes: 16 << 20,
            clock_skew_max: Duration::from_millis(400),
            clock: Arc::new(memory::wall_ms),
            probe: None,
        }
    }

    pub(crate) fn founder_peers(&self) -> Vec<RaftPeer> {
        let founders = self.founders.iter().cloned();
        founders
            .map(|(name, address)| RaftPeer { name, address })
            .collect()
    }
}

impl fmt::Debug for RaftOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftOptions")
            .field("dir", &self.dir)
            .field("name", &self.name)
            .field("address", &self.address)
            .field("founders", &self.founders)
            .field("join", &self.join)
            .field("timings", &self.timings)
            .finish_non_exhaustive()
    }
}
