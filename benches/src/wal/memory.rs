//! Peak memory use when serving a large backlog. Runs in a child process so that earlier workloads
//! do not affect the peak.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, ensure};
use hermod_wal::{Log, LogOptions, LogReadLimit, Seq};

/// Number of lagging readers, spread evenly over the backlog, followed by each reader's read size
/// and read count.
const READERS: u64 = 20;
const READ_BYTES: usize = 1 << 20;
const READS: usize = 50;

/// Subcommand that makes this binary serve a log.
pub(crate) const COMMAND: &str = "serve-log";

/// Serves the log in `dir` from a child process and returns its peak memory use in MB (10^6 bytes).
pub(super) fn measure_peak_mb(dir: &Path) -> anyhow::Result<f64> {
    let output = Command::new(std::env::current_exe()?)
        .arg(COMMAND)
        .arg(dir)
        .output()?;
    ensure!(
        output.status.success(),
        "the child process failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let text = String::from_utf8(output.stdout)?;
    let kib: f64 = text
        .trim()
        .parse()
        .context("the child process did not print a number")?;
    Ok(kib * 1024.0 / 1e6)
}

/// Opens a log, serves lagging readers, and returns the peak memory use of this process in KiB.
pub(crate) fn serve(dir: &Path) -> anyhow::Result<u64> {
    let log = Log::open(LogOptions::new(dir))?;
    let stream = log
        .find_stream("bench")
        .context("the stream does not exist")?;
    let bounds = log.bounds(stream).context("the stream does not exist")?;
    let step = (bounds.next.0 - bounds.first.0) / READERS;
    let starts = (0..READERS).map(|n| Seq(bounds.first.0 + n * step));
    let mut readers: Vec<_> = starts.map(|from| log.reader(stream, from)).collect();
    for _ in 0..READS {
        for reader in &mut readers {
            let records = reader.read(LogReadLimit {
                records: usize::MAX,
                bytes: READ_BYTES,
            })?;
            ensure!(
                !records.is_empty(),
                "a reader reached the end of the log too early"
            );
        }
    }
    let status = fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = peak.and_then(|peak| peak.trim().strip_suffix(" kB"));
    kib.context("no `VmHWM` in `/proc/self/status`")?
        .parse()
        .context("`VmHWM` is not a number")
}
