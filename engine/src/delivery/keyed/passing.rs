//! Lets the next version or owner go on with the other keys while one is stuck (I13).
//!
//! Without such a key, the earlier messages are soon settled anyway, and need not run through the steps twice.

use std::time::Duration;

use tokio::time::Instant;

use super::{
    KeyedDelivery,
    comparison::EditComparison,
    handover::{self, HandoverKeys},
};
use crate::primitives::stop::StopReason;

#[derive(Default)]
pub(super) struct KeyPassing {
    pub(super) comparison: EditComparison,
    handover: HandoverKeys,
}

impl KeyPassing {
    pub(super) async fn advance(&mut self, keyed: &mut KeyedDelivery) -> Result<(), StopReason> {
        let Self {
            comparison,
            handover,
        } = self;
        let now = Instant::now();
        let is_edited = keyed.scheduler.queues().waiting_version().is_some();
        let is_handing_over = keyed.is_handing_over(now);
        let is_needed = (is_edited || is_handing_over) && keyed.scheduler.has_stuck_key(now);

        if is_needed
            && is_handing_over
            && let Some(keys) = handover.find(keyed, comparison, Duration::ZERO, now)
        {
            Box::pin(handover::publish_after_checkpoint(keyed, keys)).await?;
        }
        if is_needed || comparison.is_active() {
            Box::pin(comparison.advance(keyed)).await?;
        }

        // All keys wait for such a message, so it may have to be given up.
        let barrier_keys = comparison.barrier_keys();
        if keyed.scheduler.is_any_stuck(&barrier_keys, now) {
            keyed.scheduler.queues_mut().fence();
        }
        Ok(())
    }
}
