//! Tails the sink's file until it contains all acknowledged messages.

use std::{
    fs::File,
    io::{self, Read as _},
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};

use super::{check::OutputChecker, node::CrashTestNode};
use crate::http;

/// How long the file may stop growing, with messages still missing, before the node's backlog is
/// checked.
const QUIET_PERIOD: Duration = Duration::from_secs(5);

/// Overall time limit for draining, even while it makes progress.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(10);

/// Reads the sink's file incrementally as it grows.
pub(super) struct SinkFileReader {
    path: PathBuf,
    file: Option<File>,
    /// The incomplete last line.
    partial_line: Vec<u8>,
    bytes_read: u64,
}

impl SinkFileReader {
    pub(super) fn open(path: PathBuf) -> Self {
        Self {
            path,
            file: None,
            partial_line: Vec::new(),
            bytes_read: 0,
        }
    }

    /// Passes new complete lines to the checker. Returns whether any bytes were read.
    pub(super) fn read(&mut self, checker: &mut OutputChecker) -> anyhow::Result<bool> {
        let context = || format!("cannot read `{}`", self.path.display());
        if self.file.is_none() {
            match File::open(&self.path) {
                Ok(file) => self.file = Some(file),
                // The sink creates the file on its first write.
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
                Err(error) => return Err(error).with_context(context),
            }
        }
        let Some(file) = &mut self.file else {
            return Ok(false);
        };
        let bytes_before = self.bytes_read;
        let mut chunk = vec![0; 1 << 20];
        loop {
            let bytes_read = file
                .read(&mut chunk)
                .with_context(|| "cannot read the sink's file")?;
            if bytes_read == 0 {
                return Ok(self.bytes_read > bytes_before);
            }
            self.bytes_read += bytes_read as u64;
            let mut lines = chunk[..bytes_read].split(|byte| *byte == b'\n').peekable();
            while let Some(part) = lines.next() {
                self.partial_line.extend_from_slice(part);
                if lines.peek().is_some() {
                    checker.check_line(&self.partial_line);
                    self.partial_line.clear();
                }
            }
        }
    }

    /// Returns whether the file ends with an incomplete line.
    pub(super) fn has_partial_line(&self) -> bool {
        !self.partial_line.is_empty()
    }
}

/// Waits until all acknowledged messages are in the file, or until the missing ones can no longer
/// arrive.
///
/// # Errors
/// Fails if the node's backlog does not drain in time, which leaves the outcome of those messages
/// unknown.
pub(super) fn wait(
    node: &CrashTestNode<'_>,
    sink_file: &mut SinkFileReader,
    checker: &mut OutputChecker,
    stuck_after: Duration,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut quiet_since = Instant::now();
    loop {
        if sink_file.read(checker)? {
            quiet_since = Instant::now();
        }
        if checker.missing() == 0 {
            return Ok(());
        }
        node.ensure_running()?;
        let timed_out = started.elapsed() > DRAIN_TIMEOUT;
        if timed_out || quiet_since.elapsed() > QUIET_PERIOD {
            let buffered = query_backlog(node.port()).context("cannot query the node's backlog")?;
            if buffered == 0 {
                // The node reports an empty backlog, so the missing messages are lost.
                return Ok(());
            }
            ensure!(
                !timed_out && quiet_since.elapsed() < stuck_after,
                node.with_log_tail(&format!(
                    "delivery has stalled: {} acknowledged messages are missing and the node's \
                     backlog is {buffered}",
                    checker.missing()
                ))
            );
            std::thread::sleep(Duration::from_millis(200));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Queries the number of messages that the node has not delivered yet.
fn query_backlog(port: u16) -> anyhow::Result<u64> {
    let response = http::get(port, "/metrics")?;
    ensure!(
        response.status == 200,
        "`/metrics` returned {}",
        response.status
    );
    parse_backlog(&String::from_utf8_lossy(&response.body))
        .context("`/metrics` does not report the workflow's backlog")
}

/// Parses the backlog from the Prometheus text format.
fn parse_backlog(text: &str) -> Option<u64> {
    let mut lines = text
        .lines()
        .filter(|line| line.starts_with("hermod_engine_buffered_messages{"));
    lines.find_map(|line| line.rsplit_once(' ')?.1.parse().ok())
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;
    use crate::prove::{
        check::KeyProgress,
        message::{RunMessageKey, RunMessages},
    };

    #[test]
    fn reassembles_lines_across_partial_reads() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("delivered.ndjson");
        let messages = RunMessages::new(5);
        let mut checker = OutputChecker::new(
            messages,
            &[KeyProgress {
                sent: 3,
                acknowledged: 3,
            }],
        );
        let mut sink_file = SinkFileReader::open(path.clone());
        assert!(
            !sink_file.read(&mut checker).unwrap(),
            "there is no file yet"
        );
        let text: String = (1..=3)
            .map(|n| messages.text(RunMessageKey { key: 0, n }) + "\n")
            .collect();
        let mut file = File::create(&path).unwrap();
        for (index, byte) in text.bytes().enumerate() {
            file.write_all(&[byte]).unwrap();
            assert!(sink_file.read(&mut checker).unwrap(), "{index}");
        }
        assert!(!sink_file.read(&mut checker).unwrap());
        assert!(!sink_file.has_partial_line());
        file.write_all(b"{\"key\":0,").unwrap();
        assert!(sink_file.read(&mut checker).unwrap());
        assert!(sink_file.has_partial_line());
        let verdict = checker.verdict();
        assert_eq!(
            (verdict.delivered, verdict.lost, verdict.altered),
            (3, 0, 0)
        );
    }

    #[test]
    fn parses_backlog_from_metrics() {
        let text = "# TYPE hermod_engine_buffered_messages gauge\n\
                    hermod_engine_buffered_messages{workflow_id=\"prove\"} 12\n";
        assert_eq!(parse_backlog(text), Some(12));
        assert_eq!(parse_backlog("hermod_other 1\n"), None);
    }
}
