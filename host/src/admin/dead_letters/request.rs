//! Dead-letter requests, sent between nodes and by CLI commands over the control socket.

use hermod_api::platform::{
    DeadLetterQuery, DeadLetterSelection, PlatformError, PlatformErrorKind,
    extended::ExtendedDeadLetter,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A request about the dead letters on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocalDeadLetterRequest {
    /// Lists the IDs of all workflows that have dead letters, open or closed.
    Workflows,
    /// Lists a page of dead letters.
    DeadLetters {
        workflow: String,
        query: DeadLetterQuery,
        /// Selects only dead letters whose ID, key or payload contains this text.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        contains: Option<String>,
    },
    /// Returns one dead letter.
    DeadLetter { workflow: String, seq: u64 },
    /// Replays the selected dead letters.
    Replay {
        workflow: String,
        #[serde(rename = "which")]
        selection: DeadLetterSelection,
        /// Whether to overwrite newer rows.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        overwrite: bool,
    },
    /// Discards the selected dead letters.
    Discard {
        workflow: String,
        #[serde(rename = "which")]
        selection: DeadLetterSelection,
    },
    /// Groups open dead letters by cause, for one workflow or for all.
    Groups { workflow: Option<String> },
    /// Replays one dead letter, optionally with a base64-encoded replacement payload.
    ReplayOne {
        workflow: String,
        seq: u64,
        payload: Option<String>,
    },
}

impl LocalDeadLetterRequest {
    /// Returns the workflow whose dead letters this request modifies, if any.
    pub fn modified_workflow(&self) -> Option<&str> {
        match self {
            Self::Replay { workflow, .. }
            | Self::Discard { workflow, .. }
            | Self::ReplayOne { workflow, .. } => Some(workflow),
            Self::Workflows
            | Self::DeadLetters { .. }
            | Self::DeadLetter { .. }
            | Self::Groups { .. } => None,
        }
    }
}

/// A page of dead letters from one node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NodeDeadLetterPage {
    pub data: Vec<ExtendedDeadLetter>,
    /// Total number that match the query.
    pub total: u64,
    /// Total number that are open.
    #[serde(default)]
    pub open: u64,
    /// Records that cannot be read (I6).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<String>,
}

/// Serializes a response.
pub fn to_json(value: &impl Serialize) -> Result<Value, PlatformError> {
    serde_json::to_value(value)
        .map_err(|error| PlatformError::new(PlatformErrorKind::Unavailable, error.to_string()))
}
