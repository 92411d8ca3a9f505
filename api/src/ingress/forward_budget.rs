//! Limits the memory used by requests being forwarded.

use std::time::Duration;

use hyper::StatusCode;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::{ErrorCode, http::problem::HttpProblem};

/// Maximum total size of all bodies being forwarded (I9), in units of [`UNIT_BYTES`].
const MAX_UNITS: usize = (256 << 20) / UNIT_BYTES;
const UNIT_BYTES: usize = 1 << 10;

/// `Retry-After` when the budget is exhausted.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The memory budget for forwarded bodies, shared by all connections.
pub(crate) struct ForwardBudget(Semaphore);

impl ForwardBudget {
    pub(crate) fn new() -> Self {
        Self(Semaphore::new(MAX_UNITS))
    }

    /// Reserves `bytes` until the permit is dropped.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<SemaphorePermit<'_>, HttpProblem> {
        let units = u32::try_from(units(bytes)).unwrap_or(u32::MAX);
        // I9: unauthenticated clients cannot make the node buffer more than this.
        self.0.try_acquire_many(units).map_err(|_| {
            let detail =
                "too many requests are being forwarded to other nodes; no messages were stored";
            HttpProblem::new(ErrorCode::Full, StatusCode::SERVICE_UNAVAILABLE, detail)
                .retry_after(Some(RETRY_DELAY))
        })
    }
}

/// Shrinks a reservation to the actual size of the body.
pub(crate) fn shrink(permit: &mut SemaphorePermit<'_>, bytes: usize) {
    drop(permit.split(permit.num_permits().saturating_sub(units(bytes))));
}

fn units(bytes: usize) -> usize {
    bytes.div_ceil(UNIT_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ingress::push::forward::MAX_BODY_BYTES;

    #[test]
    fn i9_budget_is_bounded_and_released() {
        let budget = ForwardBudget::new();
        let is_full = || budget.reserve(1).is_err();
        let mut permits: Vec<_> = (0..16)
            .map(|_| budget.reserve(MAX_BODY_BYTES).unwrap())
            .collect();
        let problem = budget.reserve(1).unwrap_err();
        assert_eq!(problem.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert!(budget.reserve(0).is_ok());
        shrink(&mut permits[0], MAX_BODY_BYTES);
        assert!(is_full());
        shrink(&mut permits[0], 1);
        assert!(!is_full());
        permits.truncate(1);
        assert!(budget.reserve(15 * MAX_BODY_BYTES).is_ok());
    }
}
