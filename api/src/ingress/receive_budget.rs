//! Limits the memory of the push requests that are still arriving. A signature covers the whole
//! body, so until its last byte a stranger's request looks like any other.

use std::{sync::Arc, time::Duration};

use hermod_sdk::internal::MemoryBudget;
use hyper::StatusCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{ErrorCode, http::problem::HttpProblem};

/// Maximum total size of the bodies that are arriving (I9): ten of the largest that a source takes.
const BYTES_MAX: usize = 256 << 20;

/// The part of each body that does not count, so that large requests cannot lock out ordinary ones.
/// The limit on connections bounds it.
const FREE_BYTES: usize = 64 << 10;

/// The memory budget for arriving bodies, shared by all connections.
#[derive(Clone)]
pub(super) struct ReceiveBudget(Arc<Semaphore>);

impl ReceiveBudget {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(BYTES_MAX)))
    }

    /// Grows a reservation to cover `bytes` of a body. It fails rather than waits, because
    /// half-received bodies would wait for each other.
    pub(super) fn grow(
        &self,
        reservation: &mut ReceiveReservation,
        bytes: usize,
    ) -> Result<(), HttpProblem> {
        let held = reservation
            .0
            .as_ref()
            .map_or(0, OwnedSemaphorePermit::num_permits);
        let missing = bytes.saturating_sub(FREE_BYTES + held);
        if missing == 0 {
            return Ok(());
        }

        // However short memory is, one body at a time may have any size.
        let share = MemoryBudget::share(BYTES_MAX);
        let others = (BYTES_MAX - held).saturating_sub(self.0.available_permits());
        if others > 0 && others + held + missing > share {
            return Err(exhausted(share));
        }

        let permit = Arc::clone(&self.0)
            .try_acquire_many_owned(u32::try_from(missing).unwrap_or(u32::MAX))
            .map_err(|_| exhausted(BYTES_MAX))?;
        match &mut reservation.0 {
            Some(held) => held.merge(permit),
            None => reservation.0 = Some(permit),
        }
        Ok(())
    }
}

/// One body's share of the budget, which is returned on drop.
#[derive(Default)]
pub(super) struct ReceiveReservation(Option<OwnedSemaphorePermit>);

fn exhausted(bytes_max: usize) -> HttpProblem {
    let detail = format!(
        "the requests being received exceed the limit of {bytes_max} bytes; no messages were stored"
    );
    HttpProblem::new(ErrorCode::Full, StatusCode::SERVICE_UNAVAILABLE, detail)
        .retry_after(Some(Duration::from_secs(1)))
        .close_connection()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i9_full_budget_refuses_only_large_bodies_until_it_is_released() {
        let budget = ReceiveBudget::new();
        let mut first = ReceiveReservation::default();
        budget.grow(&mut first, BYTES_MAX / 2).unwrap();
        budget.grow(&mut first, BYTES_MAX + FREE_BYTES).unwrap();

        let mut second = ReceiveReservation::default();
        budget.grow(&mut second, FREE_BYTES).unwrap();
        let problem = budget.grow(&mut second, FREE_BYTES + 1).unwrap_err();
        assert_eq!(problem.status(), StatusCode::SERVICE_UNAVAILABLE);

        drop(first);
        budget.grow(&mut second, BYTES_MAX).unwrap();
    }
}
