//! A target that lacks messages which it had committed, because it was restored or has failed over.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Messages that a sink's target had committed and has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TargetLoss {
    /// What has become of it.
    pub state: TargetLossState,
    /// When it was noticed, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// How many messages the target lacked. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// When the oldest of them was received. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
    /// Why a marked loss was not healed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<HealingObstacle>,
}

/// What has become of a target's loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TargetLossState {
    /// It may be a restore on purpose, so the sink waits for a user to heal or accept it.
    Waiting,
    /// The messages are being delivered again.
    Healing,
    /// The target has them again.
    Healed,
    /// A user has decided that they stay out.
    Accepted,
    /// They cannot be delivered again, and the sink has gone on. The mark stays until a user accepts it.
    #[serde(other)]
    Marked,
}

/// Why a loss cannot be healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HealingObstacle {
    /// The target has lost the row of its offset too.
    NoOffset,
    /// The log no longer has the messages, or does not know which of them were delivered.
    NotRetained,
    /// The steps that they had are gone.
    NoSteps,
    /// Their steps give another result now.
    OtherOutput,
    /// A node has been removed before it had finished with a file buffer. What the target lacks is unknown.
    NodeRemoved,
    /// The sink does not heal its target.
    #[serde(other)]
    Disabled,
}

/// What a user decides about a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TargetLossDecision {
    /// Delivers the messages again.
    Heal,
    /// Leaves them out.
    Accept,
}

/// A request to heal or accept a target's loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TargetLossRequest {
    /// The loss's `since_ms` in the status that you saw. If the target has changed again, the request fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
}

impl TargetLoss {
    /// Creates a loss of unknown size.
    pub fn new(state: TargetLossState, since_ms: u64) -> Self {
        Self {
            state,
            since_ms,
            messages: None,
            oldest_ms: None,
            obstacle: None,
        }
    }

    /// Returns whether a user has yet to decide about it.
    pub fn is_open(&self) -> bool {
        matches!(
            self.state,
            TargetLossState::Waiting | TargetLossState::Marked
        )
    }
}

impl fmt::Display for TargetLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.messages {
            _ if self.obstacle == Some(HealingObstacle::NodeRemoved) => {
                f.write_str("the target may lack acknowledged messages")?;
            }
            Some(1) => f.write_str("the target has lost 1 message that it had committed")?,
            Some(count) => write!(
                f,
                "the target has lost {count} messages that it had committed"
            )?,
            None => f.write_str("the target has lost messages that it had committed")?,
        }
        f.write_str(match (self.state, self.obstacle) {
            (TargetLossState::Waiting, _) => ", and the sink waits for you to heal or accept that",
            (TargetLossState::Healing, _) => ", and is being healed",
            (TargetLossState::Healed, _) => ", and is healed",
            (TargetLossState::Accepted, _) => ", which a user has accepted",
            (_, None | Some(HealingObstacle::Disabled)) => ", and this sink does not heal it",
            (_, Some(HealingObstacle::NoOffset)) => ", along with the offset that says which",
            (_, Some(HealingObstacle::NotRetained)) => ", and the buffer no longer has all of that",
            (_, Some(HealingObstacle::NoSteps)) => ", and the steps that they had are gone",
            (_, Some(HealingObstacle::OtherOutput)) => ", and their steps give another result now",
            (_, Some(HealingObstacle::NodeRemoved)) => {
                ", because the node with their buffer will not return"
            }
        })
    }
}
