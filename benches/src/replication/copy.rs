//! Runs Hermod from one database to another, and watches the target.

use std::{
    fs,
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use hermod_testkit::DatabaseServer;
use serde_json::{Value, json};

use super::polling::{PolledServer, TIMEOUT, wait_for_each};

/// The measurements of one repetition of a snapshot.
pub(super) struct SnapshotResult {
    pub(super) theirs: Duration,
    pub(super) ours: Duration,
    /// Hermod's peak resident memory.
    pub(super) peak_mb: f64,
}

/// A `hermod run` process, killed on drop.
pub(crate) struct RunningHermod {
    child: Child,
    started: Instant,
}

impl RunningHermod {
    /// Starts a workflow, given the type and configuration of its source and sink.
    pub(crate) fn start(
        binary: &Path,
        dir: &Path,
        source: (&str, &Value),
        sink: (&str, &Value),
    ) -> anyhow::Result<Self> {
        let bundle = json!({
            "workflow": {
                "id": "copy",
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": "from"},
                    {"id": "out", "type": "sink", "ref_id": "to"},
                ],
                "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
            },
            "sources": [{"id": "from", "type": source.0, "config": source.1}],
            "sinks": [{"id": "to", "type": sink.0, "config": sink.1}],
        });
        fs::write(dir.join("copy.json"), bundle.to_string())?;

        let started = Instant::now();
        let child = Command::new(binary)
            .current_dir(dir)
            .args(["run", "copy.json", "--port", "0", "--data-dir", "data"])
            .stdout(Stdio::null())
            .stderr(fs::File::create(dir.join("log"))?)
            .spawn()?;
        Ok(Self { child, started })
    }

    /// Waits until the table `orders` has all rows. `theirs` is the time that the reference took.
    pub(super) fn finish_snapshot(
        self,
        target: &impl PolledServer,
        rows: u64,
        theirs: Duration,
    ) -> anyhow::Result<SnapshotResult> {
        // Queries slow the copy down, so each costlier one waits for a cheaper one: the last row,
        // then a row in every percent, then the count.
        let last_row = format!("SELECT count(*) FROM orders WHERE id = {rows}");
        let ids: Vec<_> = (1..=100)
            .map(|percent| (rows * percent / 100).to_string())
            .collect();
        let samples = format!(
            "SELECT count(*) FROM orders WHERE id IN ({})",
            ids.join(",")
        );
        wait_for_each(target, "ours", &[(&last_row, "1"), (&samples, "100")])?;

        let mut ours = self.started.elapsed();
        while query(target, "ours", "SELECT count(*) FROM orders")? != rows.to_string() {
            ours = self.started.elapsed();
            ensure!(ours < TIMEOUT, "the copy lacks rows");
        }
        Ok(SnapshotResult {
            theirs,
            ours,
            peak_mb: self.peak_mb()?,
        })
    }

    fn peak_mb(&self) -> anyhow::Result<f64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.child.id()))?;
        let kib: f64 = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next())
            .context("`hermod` has exited")?
            .parse()?;
        Ok(kib * 1024.0 / 1e6)
    }
}

impl Drop for RunningHermod {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

pub(super) fn query(
    server: &impl DatabaseServer,
    database: &str,
    sql: &str,
) -> anyhow::Result<String> {
    server.run(database, sql).map_err(anyhow::Error::msg)
}

/// Fails unless a checksum query returns the source's result for both copies.
pub(super) fn check_copies(
    target: &impl DatabaseServer,
    checksum: &str,
    expected: &str,
) -> anyhow::Result<()> {
    for database in ["theirs", "ours"] {
        ensure!(
            query(target, database, checksum)? == expected,
            "the copy in `{database}` differs from the source"
        );
    }
    Ok(())
}
