//! The status of stateful operators.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The status of a stateful operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct OperatorStatus {
    /// The watermark of an `aggregate` or `join` step, in milliseconds since the Unix epoch. Absent
    /// until every input has sent a message or is idle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watermark_ms: Option<i64>,
    /// Number of late events in the current run.
    pub late_events: u64,
    /// Approximate size of the state in memory.
    pub state_bytes: u64,
}

/// The latest status of each open operator, by its index among the sinks.
#[derive(Default)]
pub(crate) struct OperatorStatuses(Mutex<BTreeMap<usize, OperatorStatus>>);

impl OperatorStatuses {
    pub(crate) fn set(&self, index: usize, status: OperatorStatus) {
        let mut statuses = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        statuses.insert(index, status);
    }

    pub(crate) fn get(&self, index: usize) -> Option<OperatorStatus> {
        let statuses = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        statuses.get(&index).cloned()
    }
}
