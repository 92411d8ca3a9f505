//! What became of replayed dead letters.

use std::{collections::BTreeSet, time::Duration};

use serde::{Deserialize, Serialize};

/// How long a command waits for replayed messages, so that it can say whether they failed again.
pub const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);

/// How far a workflow has got with the replayed messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplayProgress {
    /// It has processed all of them.
    #[default]
    Processed,
    /// It is running, but some are still in its buffer.
    Pending,
    /// It is not running, so they wait in its buffer.
    NotRunning,
}

/// What is known about replayed messages shortly after the replay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplayOutcome {
    /// Number of replayed dead letters that have failed again.
    #[serde(rename = "again")]
    pub failed_again: u64,
    /// Why the first of them failed.
    #[serde(rename = "again_reason", skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    pub progress: ReplayProgress,
}

impl ReplayOutcome {
    /// Adds the failures on one node. A message that fails at several sinks counts once.
    pub fn add_failures(&mut self, failures: RepeatedFailures) {
        self.failed_again += failures.originals.len() as u64;
        self.reason = self.reason.take().or(failures.first_reason);
    }
}

/// Collects the dead letters that result from a replay on one node.
pub struct RepeatedFailures {
    /// The sequence number after the node's last dead letter, before the replay.
    end: u64,
    originals: BTreeSet<u64>,
    first_reason: Option<String>,
}

impl RepeatedFailures {
    pub fn after(end: u64) -> Self {
        Self {
            end,
            originals: BTreeSet::new(),
            first_reason: None,
        }
    }

    /// Considers a new dead letter, which is a replay of `original`, if any.
    pub fn add(&mut self, original: Option<u64>, reason: &str) {
        if let Some(original) = original.filter(|original| *original < self.end) {
            self.originals.insert(original);
            self.first_reason.get_or_insert_with(|| reason.to_owned());
        }
    }
}
