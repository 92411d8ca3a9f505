//! The alert record, retained for several days after the alert resolves.

use hermod_sdk::ErrorCause;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{AlertKind, snapshot::RuleViolation};

/// Maximum length of an alert ID, in characters.
const MAX_ID_LEN: usize = 90;

/// A firing or recently resolved alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Alert {
    /// Alert ID. The same kind and subject always produce the same ID.
    pub id: String,
    /// The rule that raised the alert.
    pub kind: AlertKind,
    /// The affected workflow or node.
    pub subject: String,
    /// Description of the problem.
    pub text: String,
    /// Why the workflow has failed or stalled. Absent for other alerts, and if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<ErrorCause>,
    /// When the condition started, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// When the last notification was issued, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub told_ms: Option<u64>,
    /// When the silence expires, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silenced_until_ms: Option<u64>,
    /// When the alert resolved, in milliseconds since the Unix epoch. Absent while it is firing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub solved_ms: Option<u64>,
}

impl Alert {
    /// Derives the alert ID from the kind and subject.
    pub(crate) fn id(kind: AlertKind, subject: &str) -> String {
        let is_url_safe = |c: char| c.is_ascii_alphanumeric() || "-_.@".contains(c);
        let id = format!("{}.{subject}", kind.name());
        if id.len() <= MAX_ID_LEN && id.chars().all(is_url_safe) {
            return id;
        }
        // IDs appear in URLs. Shorten long or unsafe subjects and append part of their digest to
        // keep them distinct.
        let prefix = subject.chars().filter(|c| is_url_safe(*c)).take(40);
        let digest = Sha256::digest(subject.as_bytes());
        let digest = digest.iter().take(6).map(|byte| format!("{byte:02x}"));
        let (prefix, digest): (String, String) = (prefix.collect(), digest.collect());
        format!("{}.{prefix}-{digest}", kind.name())
    }

    pub(crate) fn from_violation(violation: RuleViolation, since_ms: u64) -> Self {
        Self {
            id: Self::id(violation.kind, &violation.subject),
            kind: violation.kind,
            subject: violation.subject,
            text: violation.text,
            cause: None,
            since_ms,
            told_ms: None,
            silenced_until_ms: None,
            solved_ms: None,
        }
    }

    /// Returns whether the alert is still firing.
    pub fn is_firing(&self) -> bool {
        self.solved_ms.is_none()
    }

    /// Returns whether notifications are silenced at `now_ms`.
    pub fn is_silenced(&self, now_ms: u64) -> bool {
        self.silenced_until_ms.is_some_and(|until| now_ms < until)
    }

    /// Returns whether the subject is a workflow rather than a node or the cluster buffer.
    pub fn is_workflow_alert(&self) -> bool {
        !matches!(
            self.kind,
            AlertKind::Disk
                | AlertKind::Quota
                | AlertKind::NodeGone
                | AlertKind::Certificate
                | AlertKind::BufferUnavailable
                | AlertKind::BufferUnderReplicated
                | AlertKind::ClockSkew
                | AlertKind::SlowDisk
                | AlertKind::AuditLog
                | AlertKind::StoreClock
                | AlertKind::ReplicaConflict
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_url_safe_and_distinct() {
        assert_eq!(Alert::id(AlertKind::Lag, "orders-1"), "lag.orders-1");
        let (with_space, with_slash) = (
            Alert::id(AlertKind::Disk, "a b"),
            Alert::id(AlertKind::Disk, "a/b"),
        );
        assert_ne!(with_space, with_slash);
        for id in [
            with_space,
            with_slash,
            Alert::id(AlertKind::WorkflowStalled, &"ä".repeat(500)),
        ] {
            assert!(id.len() <= 100 && id.is_ascii(), "{id}");
        }
    }
}
