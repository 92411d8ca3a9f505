//! The chaos test's first entry point, which covers the file buffer and three kinds of fault.

use std::{path::PathBuf, time::Duration};

pub use self::ChaosOptions as Options;
use crate::cluster::{
    ChaosReport, ClusterTestOptions, FaultKind, TestServers, TestedBuffer, run_test,
};
pub use crate::cluster::{ChaosReport as Report, DurationSummary as Times};

/// The kind of fault that a run injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Nemesis {
    /// See [`FaultKind::Kill`].
    Kill,
    /// See [`FaultKind::Pause`].
    Pause,
    /// See [`FaultKind::Partition`].
    Partition,
    /// All of the other three.
    Mix,
}

impl Nemesis {
    /// Returns the name used on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Mix => "mix",
        }
    }
}

/// A subset of [`ClusterTestOptions`].
#[derive(Clone, Debug)]
pub struct ChaosOptions {
    /// Path of the node binary.
    pub program: PathBuf,
    /// The fault to inject.
    pub nemesis: Nemesis,
    /// Number of rounds, at least 1.
    pub rounds: u32,
    /// Seed for all random choices.
    pub seed: Option<u64>,
    /// Lease TTL, at least 8 s.
    pub lease_ttl: Duration,
    /// Working directory.
    pub dir: Option<PathBuf>,
}

/// Calls [`run_test`] with the file buffer, HAProxy and PostgreSQL.
pub fn run(options: &ChaosOptions) -> anyhow::Result<ChaosReport> {
    let buffer = TestedBuffer::File;
    let report = run_test(&ClusterTestOptions {
        faults: FaultKind::parse_list(options.nemesis.name(), buffer)?,
        buffer,
        servers: TestServers::External,
        rounds: options.rounds,
        seed: options.seed,
        lease_ttl: options.lease_ttl,
        dir: options.dir.clone(),
        ..ClusterTestOptions::new(&options.program)
    })?;
    Ok(report.totals)
}
