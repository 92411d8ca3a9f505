//! The number of retries that a retry policy allows for each kind of failure.

use super::RetryPlan;

/// Number of retries if none is configured. Applies during an outage with `on_outage: dead_letter`,
/// and with a `retry` section that sets only intervals.
const DEFAULT_RETRIES: u32 = 3;

impl RetryPlan {
    /// The value of [`max_retries`](Self::max_retries) when it is not set. A rejected message then
    /// becomes a dead letter immediately, and
    /// [`OnOutage::DeadLetter`](super::OnOutage::DeadLetter) gives up after 3 retries.
    pub const UNSET: u32 = u32::MAX - 1;

    /// Returns the number of retries for a message that the sink rejected.
    pub fn rejection_retries(&self) -> u32 {
        self.explicit_retries().unwrap_or(0)
    }

    /// Returns the number of retries during an outage before
    /// [`OnOutage::DeadLetter`](super::OnOutage::DeadLetter) gives up.
    pub fn outage_retries(&self) -> u32 {
        self.explicit_retries().unwrap_or(DEFAULT_RETRIES)
    }

    pub(crate) fn explicit_retries(&self) -> Option<u32> {
        (self.max_retries != Self::UNSET).then_some(self.max_retries)
    }
}
