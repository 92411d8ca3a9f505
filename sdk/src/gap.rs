//! What can be done about a source that no longer has everything after its position.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Text;

/// How a source goes on after a [gap](crate::ConnectorError::gap).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GapRemedy {
    /// It starts at the present, with a snapshot that replaces all that it has captured.
    Snapshot,
    /// It goes on with what it still has, or else at the present. The changes in between stay missing.
    Accept,
}

/// What is known about a gap, besides its description.
#[derive(Clone, Debug, Default)]
pub struct GapDetails {
    /// Whether the server has gone back in time. Its later writes can hide that.
    pub is_rollback: bool,
    /// Whether the source's settings ask for a snapshot, which it can only take if it is opened again.
    pub asks_for_snapshot: bool,
    /// The source that has it, if a workflow has several.
    pub member: Option<Text>,
}
