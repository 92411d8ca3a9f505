//! Runs the peer libraries in a separate binary, which keeps their dependencies out of the
//! workspace.
//!
//! `benches/peers` documents each peer's capabilities and settings. One process per peer and
//! workload does its setup and then takes one measurement per input line, so that the repetitions
//! of all subjects can be interleaved.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    path::PathBuf,
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use anyhow::{Context as _, ensure};
use serde::Deserialize;
use tempfile::TempDir;

use super::cold;
use crate::report::BenchReport;

/// Environment variable with the path of the binary, set by the Makefile.
const BINARY_VARIABLE: &str = "HERMOD_PEERS";

/// The peer binary and the workloads it supports.
pub(super) struct PeerCatalog {
    binary: PathBuf,
    /// Pairs of peer name and workload.
    supported: Vec<(&'static str, String)>,
}

/// A peer process that is ready to run one workload.
pub(super) struct PeerProcess {
    pub(super) name: &'static str,
    child: Child,
    /// Closing this makes the process exit.
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
    is_cold: bool,
    dir: TempDir,
}

#[derive(Deserialize)]
struct PeerMeasurement {
    value: f64,
}

impl PeerCatalog {
    /// Queries the binary for its peers and workloads. Returns `None` if no binary is configured.
    pub(super) fn find() -> anyhow::Result<Option<Self>> {
        let Some(binary) = std::env::var_os(BINARY_VARIABLE).filter(|path| !path.is_empty()) else {
            return Ok(None);
        };
        let binary = PathBuf::from(binary);
        let output = Command::new(&binary)
            .output()
            .with_context(|| format!("cannot run `{}` ({BINARY_VARIABLE})", binary.display()))?;
        ensure!(output.status.success(), "`{}` failed", binary.display());
        let supported = parse_supported(&String::from_utf8(output.stdout)?)?;
        Ok(Some(Self { binary, supported }))
    }

    /// Returns the peers that support `workload`.
    pub(super) fn supporting(&self, workload: &str) -> impl Iterator<Item = &'static str> {
        let supports = move |(name, supported_workload): &(&'static str, String)| {
            (supported_workload == workload).then_some(*name)
        };
        self.supported.iter().filter_map(supports)
    }

    /// Starts a peer and waits until it is ready. `amount` is in seconds, or in MiB for size-based
    /// workloads.
    pub(super) fn start(
        &self,
        name: &'static str,
        workload: &str,
        amount: f64,
        report: &BenchReport,
    ) -> anyhow::Result<PeerProcess> {
        let dir = report.fresh_dir()?;
        let mut child = Command::new(&self.binary)
            .args([name, workload])
            .arg(dir.path())
            .arg(amount.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let (stdin, stdout) = (child.stdin.take(), child.stdout.take());
        let mut peer = PeerProcess {
            name,
            child,
            stdin,
            stdout: BufReader::new(stdout.context("the peer's stdout is not piped")?),
            is_cold: workload == "open",
            dir,
        };
        ensure!(
            peer.read_line()?.trim() == "ready",
            "the peer did not report that it is ready"
        );
        Ok(peer)
    }
}

impl PeerProcess {
    /// Takes one measurement.
    pub(super) fn measure(&mut self) -> anyhow::Result<f64> {
        if self.is_cold {
            cold::evict_from_cache(self.dir.path())?;
        }
        let stdin = self
            .stdin
            .as_mut()
            .context("the peer's stdin is not piped")?;
        writeln!(stdin)?;
        let line = self.read_line()?;
        let measurement: PeerMeasurement = serde_json::from_str(&line)
            .with_context(|| format!("unexpected output from the peer: `{}`", line.trim()))?;
        Ok(measurement.value)
    }

    fn read_line(&mut self) -> anyhow::Result<String> {
        let mut line = String::new();
        self.stdout.read_line(&mut line)?;
        // The peer has printed the cause to stderr.
        ensure!(!line.is_empty(), "the peer exited");
        Ok(line)
    }
}

impl Drop for PeerProcess {
    fn drop(&mut self) {
        drop(self.stdin.take());
        if let Err(error) = self.child.wait() {
            eprintln!("cannot wait for `{}`: {error}", self.name);
        }
    }
}

/// Parses lines of the form `PEER WORKLOAD`.
fn parse_supported(text: &str) -> anyhow::Result<Vec<(&'static str, String)>> {
    let parse_line = |line: &str| {
        let (peer, workload) = line
            .split_once(' ')
            .context("expected a peer name and a workload")?;
        // Results hold subject names as `&'static str`.
        let peer: &'static str = peer.to_owned().leak();
        Ok((peer, workload.to_owned()))
    };
    text.lines().map(parse_line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_peers_by_supported_workload() {
        let peers = PeerCatalog {
            binary: PathBuf::new(),
            supported: parse_supported("one w1\none w2-64\ntwo w1\n").unwrap(),
        };
        assert_eq!(peers.supporting("w1").collect::<Vec<_>>(), ["one", "two"]);
        assert_eq!(peers.supporting("w2-64").collect::<Vec<_>>(), ["one"]);
        assert!(parse_supported("nonsense\n").is_err());
    }
}
