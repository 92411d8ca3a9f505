//! The report of a crash test.

use serde::Serialize;

use super::check::CrashTestVerdict;
use crate::MachineInfo;

/// Result of a crash test.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CrashTestReport {
    /// Number of start-and-kill cycles.
    pub cycles: u32,
    /// Number of times the node was killed with SIGKILL.
    pub kills: u32,
    /// Distinct messages sent.
    pub sent: u64,
    /// Messages that got a 200 response.
    pub acknowledged: u64,
    /// Requests retried after a dropped connection or a retryable response.
    pub repeated: u64,
    /// The checker's verdict.
    #[serde(flatten)]
    pub verdict: CrashTestVerdict,
    /// Seed for the kill times.
    pub seed: u64,
    /// Number of concurrent connections.
    pub connections: usize,
    /// Number of message keys.
    pub keys: usize,
    /// Start time in RFC 3339 format.
    pub started_at: String,
    /// Duration in seconds.
    pub duration_s: f64,
    /// The machine that ran the test.
    pub machine: MachineInfo,
    /// The command line of the run.
    pub command: String,
}

impl CrashTestReport {
    /// Returns whether the node upheld its guarantees: no message was lost, reordered or altered.
    pub fn holds(&self) -> bool {
        let CrashTestVerdict {
            lost,
            order_inversions,
            altered,
            ..
        } = self.verdict;
        lost == 0 && order_inversions == 0 && altered == 0
    }
}
