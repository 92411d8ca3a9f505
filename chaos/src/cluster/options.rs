//! The options of a chaos run.

use std::{path::PathBuf, time::Duration};

use anyhow::{bail, ensure};
use serde::Serialize;

use super::FaultKind;

/// The buffer of the workflows under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum TestedBuffer {
    /// The replicated buffer, which must keep each key's order across owners and write no
    /// duplicates.
    Cluster,
    /// The owner's own log, which must keep order only among the messages of one owner.
    File,
}

/// The load balancer and the database of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum TestServers {
    /// Client-side load balancing and a SQLite file. Nothing needs to be installed.
    Embedded,
    /// HAProxy and PostgreSQL, which must be installed.
    External,
}

/// Options for a chaos run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterTestOptions {
    /// Path of the node binary.
    pub program: PathBuf,
    /// The faults to inject. Each occurs once before any is repeated.
    pub faults: Vec<FaultKind>,
    /// The buffer of the workflows.
    pub buffer: TestedBuffer,
    /// Whether to hold the file buffer to the guarantees of the cluster buffer.
    pub strict: bool,
    /// The load balancer and the database.
    pub servers: TestServers,
    /// Number of rounds, at least 1.
    pub rounds: u32,
    /// If set, rounds are started for this long, regardless of `rounds`.
    pub duration: Option<Duration>,
    /// Seed for all random choices. `None` picks a random seed, which is included in the report.
    pub seed: Option<u64>,
    /// Lease TTL, at least 8 s.
    pub lease_ttl: Duration,
    /// Working directory, which must be empty or not exist. `None` uses a temporary directory,
    /// which is kept unless the run passes.
    pub dir: Option<PathBuf>,
    /// How long slow syncs, CPU limits and slow links last.
    pub slowdown_duration: Duration,
    /// The rate of messages and metadata changes, from 1 to 100 percent of the full load.
    pub load_percent: u32,
    /// Whether every round targets the workflow's owner and outlasts the failover.
    pub targets_owner: bool,
    /// Whether consumers also pull the pushed messages from a queue. It applies to the cluster buffer.
    pub consumers: bool,
}

/// Scales the load to a percentage.
#[derive(Clone, Copy)]
pub(super) struct LoadPace(u32);

impl LoadPace {
    pub(super) fn pause(self, at_full_load: Duration) {
        std::thread::sleep(at_full_load * 100 / self.0);
    }

    pub(super) fn rate(self, at_full_load: u64) -> u64 {
        (at_full_load * u64::from(self.0)).div_ceil(100)
    }
}

impl ClusterTestOptions {
    /// Creates the options of a short run that needs neither root nor other servers.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        Self {
            program: program.into(),
            faults: FaultKind::UNPRIVILEGED.to_vec(),
            buffer: TestedBuffer::Cluster,
            strict: false,
            servers: TestServers::Embedded,
            rounds: FaultKind::UNPRIVILEGED.len() as u32,
            duration: None,
            seed: None,
            lease_ttl: Duration::from_secs(8),
            dir: None,
            slowdown_duration: Duration::from_mins(1),
            load_percent: 100,
            targets_owner: false,
            consumers: false,
        }
    }

    pub(super) fn validate(&self) -> anyhow::Result<()> {
        ensure!(self.rounds > 0, "at least one round is required");
        ensure!(!self.faults.is_empty(), "at least one fault is required");
        ensure!(
            (1..=100).contains(&self.load_percent),
            "the load must be from 1 to 100 percent"
        );

        for fault in &self.faults {
            let name = fault.name();
            if *fault == FaultKind::RestoreTarget && self.buffer != TestedBuffer::Cluster {
                bail!(
                    "`{name}` needs the cluster buffer, whose messages every owner can deliver again"
                );
            }
            if !fault.is_tolerated_by(self.buffer) {
                bail!("`{name}` discards a disk, which only the cluster buffer survives");
            }
            if fault.needs_own_networks() && self.faults.contains(&FaultKind::SlowLinks) {
                bail!(
                    "`{name}` cannot be combined with `slow-links`, whose relays would bypass it"
                );
            }
            if fault.needs_root() && !rustix::process::geteuid().is_root() {
                bail!("`{name}` requires root");
            }
        }
        Ok(())
    }

    pub(super) fn pace(&self) -> LoadPace {
        LoadPace(self.load_percent)
    }

    /// Returns how long the load balancer waits for `/readyz`. It must not take slow nodes for dead
    /// ones, or the senders would see its errors instead of the cluster's.
    pub(super) fn health_check_timeout(&self) -> Duration {
        if self.faults.iter().any(|fault| fault.slowdown().is_some()) {
            Duration::from_secs(5)
        } else {
            Duration::from_millis(500)
        }
    }

    pub(super) fn has_consumers(&self) -> bool {
        self.consumers && self.buffer == TestedBuffer::Cluster
    }

    pub(super) fn is_strict(&self) -> bool {
        self.strict || self.buffer == TestedBuffer::Cluster
    }

    pub(super) fn is_finished(&self, completed_rounds: u32, elapsed: Duration) -> bool {
        match self.duration {
            Some(duration) => completed_rounds > 0 && elapsed >= duration,
            None => completed_rounds >= self.rounds,
        }
    }
}
