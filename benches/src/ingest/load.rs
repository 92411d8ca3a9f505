//! Generates load with `wrk` and parses its output.

use std::{fs, process::Command};

use anyhow::{Context as _, bail, ensure};
use tempfile::TempDir;

use super::IngestSubject;

/// Sends 1 KiB bodies with unique IDs. A `PREFIX` keeps the IDs of different runs apart.
const SCRIPT: &str = r#"
local method, path, prefix
local n = 0
local fill = string.rep("0123456789abcdef", 64)
function init(args)
  method, path, prefix = args[1], args[2], args[3]
end
function request()
  n = n + 1
  local head = '{"id":"' .. prefix .. "-" .. n .. '","fill":"'
  local body = head .. string.sub(fill, 1, 1022 - #head) .. '"}'
  return wrk.format(method, path, {["Content-Type"] = "application/json"}, body)
end
function done(summary, latency, requests)
  local e = summary.errors
  io.write(string.format("\nRESULT %d %d %d %d\n", summary.requests, summary.duration, e.status,
    e.connect + e.read + e.write + e.timeout))
end
"#;

/// Runs `wrk` against a subject.
pub(super) struct LoadGenerator {
    dir: TempDir,
    seconds: u64,
}

/// Result of a load run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct LoadResult {
    /// Requests that returned 200, including the warm-up.
    pub(super) acknowledged: u64,
    /// Successful requests per second, excluding the warm-up.
    pub(super) rate: f64,
}

struct WrkResult {
    acknowledged: u64,
    rate: f64,
}

impl LoadGenerator {
    pub(super) fn new(dir: TempDir, seconds: u64) -> anyhow::Result<Self> {
        fs::write(dir.path().join("load.lua"), SCRIPT)?;
        Ok(Self { dir, seconds })
    }

    /// Warms the subject up for one second, then measures it.
    pub(super) fn run(&self, subject: &IngestSubject) -> anyhow::Result<LoadResult> {
        let warm_up = self.wrk(subject, 1, "warm")?;
        let WrkResult { acknowledged, rate } = self.wrk(subject, self.seconds, "main")?;
        Ok(LoadResult {
            acknowledged: warm_up.acknowledged + acknowledged,
            rate,
        })
    }

    fn wrk(
        &self,
        subject: &IngestSubject,
        seconds: u64,
        prefix: &str,
    ) -> anyhow::Result<WrkResult> {
        let output = Command::new("wrk")
            .args(["-t1", "-c64", &format!("-d{seconds}s"), "-s"])
            .arg(self.dir.path().join("load.lua"))
            .arg(format!("http://127.0.0.1:{}/", subject.port()))
            .args(["--", subject.method, subject.path, prefix])
            .output()
            .context("cannot run `wrk`; on Debian: apt-get install wrk")?;
        let text = String::from_utf8_lossy(&output.stdout);
        ensure!(
            output.status.success(),
            "wrk: {text}{}",
            String::from_utf8_lossy(&output.stderr)
        );
        parse_result(&text)
            .with_context(|| format!("invalid wrk result for `{}`: {text}", subject.name))
    }
}

/// Parses the result line that the script prints.
fn parse_result(text: &str) -> anyhow::Result<WrkResult> {
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("RESULT "))
        .context("no `RESULT` line")?;
    let numbers: Result<Vec<u64>, _> = line.split(' ').map(str::parse).collect();
    let [requests, micros, rejected, socket_errors] = numbers?[..] else {
        bail!("expected four numbers in `{line}`");
    };
    ensure!(socket_errors == 0, "{socket_errors} requests failed");
    // The request count of wrk includes error responses.
    let acknowledged = requests - rejected;
    ensure!(acknowledged > 0, "none of {requests} requests returned 200");
    ensure!(
        rejected == 0,
        "{rejected} of {requests} requests were rejected"
    );
    Ok(WrkResult {
        acknowledged,
        rate: acknowledged as f64 / (micros as f64 / 1e6),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_result_and_fails_on_rejected_requests() {
        let result = parse_result("Running 2s test\n\nRESULT 5000 2000000 0 0\n").unwrap();
        assert_eq!((result.acknowledged, result.rate), (5000, 2500.0));
        assert!(parse_result("RESULT 5000 2000000 1 0\n").is_err());
        assert!(parse_result("RESULT 5000 2000000 0 1\n").is_err());
        assert!(parse_result("RESULT 5000 2000000 0\n").is_err());
        assert!(parse_result("Running 2s test\n").is_err());
    }
}
