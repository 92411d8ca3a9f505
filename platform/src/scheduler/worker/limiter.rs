//! Limits how many workflows are started or stopped at once. Thousands together would keep the
//! store from renewing the leases of running ones.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

/// Maximum number of concurrent lease acquisitions and releases.
const LEASE_OPERATIONS_MAX: usize = 1_000;

/// Maximum number of concurrent starts. Each makes a few store requests and opens its source and
/// sinks.
const STARTS_MAX: usize = 32;

/// Hands out permits for lease operations and starts.
#[derive(Clone)]
pub(super) struct LifecycleLimiter {
    leases: Arc<Semaphore>,
    starts: Arc<Semaphore>,
}

impl LifecycleLimiter {
    pub(super) fn new() -> Self {
        Self {
            leases: Arc::new(Semaphore::new(LEASE_OPERATIONS_MAX)),
            starts: Arc::new(Semaphore::new(STARTS_MAX)),
        }
    }

    /// Waits for a permit to acquire or release a lease. Always `Some`, because the semaphores are
    /// never closed.
    pub(super) async fn lease(&self) -> Option<SemaphorePermit<'_>> {
        self.leases.acquire().await.ok()
    }

    /// Waits for a permit to start a workflow.
    pub(super) async fn start(&self) -> Option<SemaphorePermit<'_>> {
        self.starts.acquire().await.ok()
    }
}
