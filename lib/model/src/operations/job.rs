//! Background jobs that replay or discard dead letters in bulk.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DeadLetterSelection;

/// A job that has not been updated for this long is considered abandoned. Running jobs are updated
/// at least every five seconds.
const ABANDONED_AFTER_MS: u64 = 20_000;

/// Maximum number of dead letter sequence numbers stored in a job's record.
const MAX_STORED_SEQS: usize = 100;

/// The action to apply to dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobAction {
    /// Replays them into their workflow as new messages.
    Replay,
    /// Discards them.
    Discard,
}

/// The state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(extend("x-fallback" = "interrupted"))]
pub enum JobState {
    /// The job is running.
    Running,
    /// The job has finished.
    Done,
    /// The job was cancelled. Completed work is not rolled back.
    Cancelled,
    /// Some dead letters could not be reached or changed. See `message` for details.
    Failed,
    /// The job's node stopped. Completed work is not rolled back.
    Interrupted,
}

/// A request to start a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "JobDraft")]
pub struct DeadLetterJobRequest {
    /// The action to apply.
    pub action: JobAction,
    /// The dead letters to replay or discard.
    pub which: DeadLetterSelection,
    /// Maximum number of dead letters per second. Unlimited if omitted.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100_000))]
    pub rate_per_second: Option<u32>,
    /// Whether to only count the matching dead letters.
    #[serde(default)]
    pub dry_run: bool,
}

/// Extension fields for [`DeadLetterJobRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeadLetterJobOptions {
    /// A VRL program that corrects each message before it is replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub correct: Option<String>,
    /// Only dead letters whose ID, key or payload contains this string.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// Whether a replay overwrites a row that a newer message has written.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overwrite: bool,
}

impl DeadLetterJobOptions {
    /// Creates options from a correction program and a substring filter.
    pub fn new(correct: Option<String>, contains: Option<String>) -> Self {
        Self {
            correct,
            contains,
            overwrite: false,
        }
    }
}

/// The number of dead letters destined for one sink.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobShare")]
pub struct JobSinkCount {
    /// Sink ID.
    pub sink: String,
    /// Number of dead letters.
    pub count: u64,
}

/// A job's progress on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobPart")]
pub struct JobNodeProgress {
    /// Node name.
    pub node: String,
    /// Whether the node responded. If not, its data is unknown and must not be taken as empty.
    pub answered: bool,
    /// Number of matching dead letters on the node.
    pub matched: u64,
    /// Number of those that were replayed or discarded.
    pub changed: u64,
}

/// A background job that replays or discards dead letters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(bound(deserialize = "Part: Deserialize<'de>"))]
#[schemars(rename = "Job")]
pub struct DeadLetterJob<Part = JobNodeProgress> {
    /// Job ID. IDs sort by creation time.
    pub id: String,
    /// The workflow that the dead letters belong to.
    pub workflow: String,
    /// The action being applied.
    pub action: JobAction,
    /// The selected dead letters. At most the first 100 sequence numbers are listed.
    pub which: DeadLetterSelection,
    /// Maximum number of dead letters per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_per_second: Option<u32>,
    /// Whether the matching dead letters are only counted.
    pub dry_run: bool,
    /// Job state.
    pub state: JobState,
    /// Number of open dead letters that matched when the job started.
    pub matched: u64,
    /// Number of dead letters replayed or discarded.
    pub changed: u64,
    /// Number of dead letters that did not exist or were no longer open when the job reached them.
    pub skipped: u64,
    /// Number of dead letters left unchanged because of an error.
    pub failed: u64,
    /// The sinks that the matching dead letters are replayed to. A dead letter may count toward
    /// several sinks.
    #[serde(default)]
    pub sinks: Vec<JobSinkCount>,
    /// The nodes that were queried.
    #[serde(default)]
    #[schemars(extend("default" = []))]
    pub nodes: Vec<Part>,
    /// The user who started the job.
    pub by: String,
    /// Start time, in milliseconds since the Unix epoch.
    pub started_ms: u64,
    /// End time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The node that coordinates the job.
    pub node: String,
    /// Details about the job's state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

impl DeadLetterJob {
    /// Creates a running job that starts at `now_ms`.
    pub fn new(
        id: String,
        workflow: &str,
        request: DeadLetterJobRequest,
        username: &str,
        node: &str,
        now_ms: u64,
    ) -> Self {
        Self {
            id,
            workflow: workflow.to_owned(),
            action: request.action,
            which: request.which,
            rate_per_second: request.rate_per_second,
            dry_run: request.dry_run,
            state: JobState::Running,
            matched: 0,
            changed: 0,
            skipped: 0,
            failed: 0,
            sinks: Vec::new(),
            nodes: Vec::new(),
            by: username.to_owned(),
            started_ms: now_ms,
            ended_ms: None,
            node: node.to_owned(),
            message: None,
        }
    }
}

impl<Part> DeadLetterJob<Part> {
    /// Returns the job as it is stored. The list of sequence numbers is truncated, because it is
    /// rewritten on every update.
    #[must_use]
    pub fn record(&self) -> Self
    where
        Part: Clone,
    {
        let mut record = self.clone();
        if let Some(seqs) = &mut record.which.seqs {
            seqs.truncate(MAX_STORED_SEQS);
        }
        record
    }

    /// Returns the job as it is reported: a running job that its node has stopped updating becomes
    /// interrupted.
    #[must_use]
    pub fn as_of(mut self, updated_ms: u64, now_ms: u64) -> Self {
        if self.state == JobState::Running && updated_ms + ABANDONED_AFTER_MS < now_ms {
            self.state = JobState::Interrupted;
            self.ended_ms = Some(updated_ms);
            self.message = Some(format!(
                "node `{}` has stopped or cannot reach the metadata store; more dead letters \
                 may have been processed than the counts show",
                self.node
            ));
        }
        self
    }

    /// Converts the per-node progress to another type.
    pub(super) fn map<Other>(self, convert: impl FnMut(Part) -> Other) -> DeadLetterJob<Other> {
        DeadLetterJob {
            id: self.id,
            workflow: self.workflow,
            action: self.action,
            which: self.which,
            rate_per_second: self.rate_per_second,
            dry_run: self.dry_run,
            state: self.state,
            matched: self.matched,
            changed: self.changed,
            skipped: self.skipped,
            failed: self.failed,
            sinks: self.sinks,
            nodes: self.nodes.into_iter().map(convert).collect(),
            by: self.by,
            started_ms: self.started_ms,
            ended_ms: self.ended_ms,
            node: self.node,
            message: self.message,
        }
    }
}

/// A request to start a job.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "JobDraft")]
pub struct JobRequest {
    /// The action to apply.
    pub action: JobAction,
    /// The dead letters to replay or discard.
    pub which: DeadLetterSelection,
    /// Restricts the selection to dead letters whose ID, key or payload contains this string.
    #[serde(default)]
    #[schemars(length(min = 1, max = 200))]
    pub contains: Option<String>,
    /// A VRL program that corrects each payload before it is replayed. If the program fails, the
    /// dead letter is left unchanged.
    #[serde(default)]
    #[schemars(length(min = 1, max = 65_536))]
    pub correct: Option<String>,
    /// Whether a replay overwrites a row that a newer message with the same key has written. Otherwise
    /// the message becomes a dead letter of the kind `overtaken`.
    #[serde(default)]
    pub overwrite: Option<bool>,
    /// Maximum number of dead letters per second. Unlimited if omitted.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100_000))]
    pub rate_per_second: Option<u32>,
    /// Whether to only count the matching dead letters.
    #[serde(default)]
    pub dry_run: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn abandoned_job_is_interrupted_and_keeps_its_counts() {
        let request = DeadLetterJobRequest {
            action: JobAction::Replay,
            which: DeadLetterSelection::default(),
            rate_per_second: None,
            dry_run: false,
        };
        let mut job = DeadLetterJob::new("j".to_owned(), "w", request, "ann", "n1", 1000);
        job.changed = 7;
        let fresh = job.clone().as_of(1000, 1000 + ABANDONED_AFTER_MS);
        assert_eq!(fresh, job);
        let interrupted = job.clone().as_of(1000, 1001 + ABANDONED_AFTER_MS);
        assert_eq!(
            (interrupted.state, interrupted.changed),
            (JobState::Interrupted, 7)
        );
        assert_eq!(interrupted.ended_ms, Some(1000));
        job.state = JobState::Done;
        assert_eq!(job.clone().as_of(0, u64::MAX).state, JobState::Done);
    }
}
