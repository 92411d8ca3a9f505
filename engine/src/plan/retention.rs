//! How long messages stay in the log after every sink has received them.

use super::{WorkflowPlan, extra_settings::KEEP};

/// A workflow's retention policy for delivered messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RetentionPlan {
    /// Retention period, in milliseconds.
    pub(crate) duration_ms: u64,
    /// Maximum retained size, in bytes.
    pub(crate) bytes: u64,
}

impl RetentionPlan {
    /// Defaults for whichever limit is not set.
    pub(crate) const DEFAULT: Self = Self {
        duration_ms: 86_400_000,
        bytes: 1 << 30,
    };
}

impl WorkflowPlan {
    /// Returns the workflow's retention policy, if it has one.
    pub(crate) fn retention(&self) -> Option<RetentionPlan> {
        let keep = self.workflow_setting(KEEP)?;
        Some(RetentionPlan {
            duration_ms: keep.get("for_ms")?.as_u64()?,
            bytes: keep.get("bytes")?.as_u64()?,
        })
    }
}
