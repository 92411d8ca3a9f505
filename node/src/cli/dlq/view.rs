//! Output types for local dead letters.

use hermod_api::{ErrorCode, platform::extended::ExtendedDeadLetter, rfc3339_ms};
use hermod_host::error::CommandError;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

/// A dead letter as shown in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DlqListEntry {
    /// The workflow ID, if the list covers several workflows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) workflow: Option<String>,
    pub(super) seq: u64,
    pub(super) time: String,
    pub(super) state: String,
    #[serde(rename = "at")]
    pub(super) origin: String,
    pub(super) sinks: Vec<String>,
    pub(super) kind: String,
    pub(super) attempts: u32,
    /// Total number of attempts, including those before replays.
    #[serde(default)]
    #[serde(rename = "attempts_in_all")]
    pub(super) total_attempts: u32,
    /// Time of the first failure.
    #[serde(default)]
    #[serde(rename = "first")]
    pub(super) first_failed: String,
    /// The original dead letter, if this one results from a failed replay.
    #[serde(default)]
    pub(super) replay_of: Option<u64>,
    pub(super) id: String,
    pub(super) reason: String,
}

/// A page of dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DlqListPage {
    /// The workflow ID. Absent if none was specified and there is not exactly one workflow with
    /// dead letters.
    pub(super) workflow: Option<String>,
    /// Total number of open dead letters across all pages.
    pub(super) open: u64,
    #[serde(rename = "letters")]
    pub(super) dead_letters: Vec<DlqListEntry>,
    /// Start of the next page, if any.
    pub(super) next: Option<u64>,
    /// Unreadable records.
    pub(super) damaged: Vec<String>,
    /// Counts per workflow, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) workflows: Vec<DlqWorkflowCount>,
}

/// The number of open dead letters of a workflow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DlqWorkflowCount {
    pub(super) workflow: String,
    pub(super) open: u64,
    /// Start of the workflow's next page, if any.
    pub(super) next: Option<u64>,
}

impl From<&ExtendedDeadLetter> for DlqListEntry {
    fn from(dead_letter: &ExtendedDeadLetter) -> Self {
        let original = dead_letter.replay_of.as_ref();
        let first_ms = original.and_then(|original| original.more.first_ms);
        let origin_kind = match dead_letter.origin.at.as_str() {
            "log" => "data log",
            origin_kind => origin_kind,
        };
        Self {
            workflow: None,
            seq: dead_letter.seq,
            time: rfc3339_ms(dead_letter.at_ms as i64),
            state: dead_letter.state.clone(),
            origin: format!("{origin_kind} {}", dead_letter.origin.id),
            sinks: dead_letter.sinks.clone(),
            kind: dead_letter.kind.clone(),
            attempts: dead_letter.attempts,
            total_attempts: original
                .map_or(0, |original| original.attempts)
                .saturating_add(dead_letter.attempts),
            first_failed: rfc3339_ms(first_ms.unwrap_or(dead_letter.at_ms) as i64),
            replay_of: original.map(|original| original.seq),
            id: dead_letter.message_id.clone(),
            reason: dead_letter.reason.clone(),
        }
    }
}

/// Decodes the result of a local request.
pub(super) fn decode<T: DeserializeOwned>(response: Value) -> Result<T, CommandError> {
    serde_json::from_value(response).map_err(|error| {
        let message = format!("cannot parse the response: {error}");
        CommandError::new(ErrorCode::Control, message)
    })
}
