//! The ways in which a node can be slow without being down (I14).

use std::time::Duration;

use super::millis;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Slowness {
    pub(crate) sync_time: Duration,
    /// Whether the node is frozen for 90 ms of every 100. Work itself takes no simulated time, so
    /// only the chaos suite shows what a saturated processor does.
    pub(crate) is_throttled: bool,
}

impl Slowness {
    pub(crate) const NONE: Self = Self::syncs(0);
    pub(crate) const TENTH_OF_A_CORE: Self = Self::NONE.throttled();

    /// What a cluster must bear on all of its nodes at once.
    pub(crate) const BEARABLE: [Self; 4] = [
        Self::syncs(300),
        Self::syncs(600),
        Self::TENTH_OF_A_CORE,
        Self::syncs(300).throttled(),
    ];

    pub(crate) const fn syncs(sync_millis: u64) -> Self {
        Self {
            sync_time: millis(sync_millis),
            is_throttled: false,
        }
    }

    /// Returns how long a sync takes for a node that may be frozen when it ends.
    pub(crate) fn longest_sync(self) -> Duration {
        let is_late = self.is_throttled && !self.sync_time.is_zero();
        self.sync_time + millis(if is_late { 100 } else { 0 })
    }

    const fn throttled(self) -> Self {
        Self {
            is_throttled: true,
            ..self
        }
    }
}
