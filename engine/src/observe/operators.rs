//! The status of stateful operators.

use std::collections::BTreeMap;

use crate::primitives::mutex::Mutex;

pub use hermod_model::operations::OperatorStatus;

/// The latest status of each open operator, by its index among the sinks.
#[derive(Default)]
pub(crate) struct OperatorStatuses(Mutex<BTreeMap<usize, OperatorStatus>>);

impl OperatorStatuses {
    pub(crate) fn set(&self, index: usize, status: OperatorStatus) {
        let mut statuses = self.0.lock();
        statuses.insert(index, status);
    }

    pub(crate) fn get(&self, index: usize) -> Option<OperatorStatus> {
        let statuses = self.0.lock();
        statuses.get(&index).cloned()
    }
}
