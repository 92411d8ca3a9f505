//! The `approve` step: holds messages until a user approves them.
//!
//! Pending messages are stored as dead letters, where users can inspect, edit, replay or discard
//! them. The audit log records who did so.

use hermod_sdk::ConnectorConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{ConfiguredStep, StepAction, StepType, typed};
use crate::graph::branch::OutputBranches;

/// Configuration for the `approve` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
struct ApproveConfig {
    /// The question shown to the approver.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    question: String,
}

impl ConnectorConfig for ApproveConfig {
    fn example() -> Value {
        json!({"question": "Is this refund right?"})
    }
}

pub(super) const TYPE: StepType = StepType {
    is_stateful: false,
    kind: "approve",
    transformations: &["approval"],
    describe: Some(|| {
        typed::describe_config::<ApproveConfig>(
            "Approve",
            "Holds each message until a user approves it. Pending messages appear in the \
             dead-letter queue with kind `approval`. Replay a message to approve it, editing it \
             first if needed, or discard it.",
        )
    }),
    read: |section, report| {
        let (config, normal) = typed::parse_config::<ApproveConfig>(section, report, |_, _| {})?;
        let reason = if config.question.is_empty() {
            "waiting for approval".to_owned()
        } else {
            format!("waiting for approval: {}", config.question)
        };
        Some(ConfiguredStep {
            action: StepAction::Approve(reason),
            branches: OutputBranches::single(),
            reads_payload: false,
            normalized: normal,
        })
    },
};
