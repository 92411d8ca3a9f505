//! The leases held by this process: acquired, renewed in time, and abandoned before they can expire
//! (I5).
//!
//! The owner measures a lease from just before it sent the request, on a clock that keeps running
//! while the machine is suspended. A lease that is not renewed within `TTL - max(1 s, TTL / 10)` is
//! lost, and the work that depends on it is cancelled.

mod renewal;
#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_storage::{
    Lease, LeaseGrant, LeaseOwner, OperationOutcome, OperationRejection, RaftStore, Store,
    StoreError, StoreErrorKind, StoreOperation, registry::workflow_id_from_lease,
};
use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry};
use tokio_util::sync::CancellationToken;

use crate::base::fitness::FitnessTable;

/// Interval between checks for expired leases. The check depends only on the clock.
const WATCH_TICK: Duration = Duration::from_millis(100);

/// The store that grants leases.
pub(crate) struct LeaseStore {
    pub(super) store: Arc<dyn Store>,
    /// The same store, if it is a Raft group.
    pub(super) raft: Option<Arc<RaftStore>>,
    /// Gives early warning that the store may become slow.
    pub(super) fitness: Arc<FitnessTable>,
}

/// The leases held by this process.
pub(crate) struct LeaseKeeper {
    grantor: LeaseStore,
    /// [`boot_time`], except in tests.
    clock: fn() -> Duration,
    owner: LeaseOwner,
    ttl: Duration,
    worker: String,
    metrics: LeaseMetrics,
    held: Mutex<HashMap<String, HeldLease>>,
    /// Whether a lease was abandoned because the store did not respond, and it has not responded
    /// since.
    has_abandoned: AtomicBool,
}

struct HeldLease {
    epoch: u64,
    /// The first epoch of this node's uninterrupted ownership.
    first_epoch: u64,
    /// When the last successful request was sent, according to [`boot_time`].
    requested_at: Duration,
    /// When the latest renewal was sent, while it is unanswered.
    renewing_since: Option<Duration>,
    is_renewed: bool,
    lost: CancellationToken,
}

/// A newly acquired lease.
#[derive(Clone, Debug)]
pub(crate) struct AcquiredLease {
    pub grant: LeaseGrant,
    /// Cancelled when the lease is no longer held.
    pub lost: CancellationToken,
}

/// Lease metrics, under the same names as in the Go version of Hermod.
struct LeaseMetrics {
    acquired: IntCounterVec,
    stolen: IntCounterVec,
    renew_errors: IntCounterVec,
    owned: IntGaugeVec,
}

impl LeaseMetrics {
    fn register(registry: &Registry, worker: &str) -> prometheus::Result<Self> {
        let counter =
            |name: &str, help: &str| IntCounterVec::new(Opts::new(name, help), &["worker_id"]);
        let metrics = Self {
            acquired: counter("hermod_lease_acquire_total", "Leases acquired")?,
            stolen: counter(
                "hermod_lease_steal_total",
                "Leases acquired after they expired on another node",
            )?,
            renew_errors: counter("hermod_lease_renew_errors_total", "Failed lease renewals")?,
            owned: IntGaugeVec::new(
                Opts::new(
                    "hermod_worker_leases_owned_total",
                    "Leases held by this worker",
                ),
                &["worker_id"],
            )?,
        };
        for counter in [&metrics.acquired, &metrics.stolen, &metrics.renew_errors] {
            registry.register(Box::new(counter.clone()))?;
            counter.with_label_values(&[worker]);
        }
        registry.register(Box::new(metrics.owned.clone()))?;
        metrics.owned.with_label_values(&[worker]);
        Ok(metrics)
    }
}

impl LeaseKeeper {
    pub(crate) fn new(
        grantor: LeaseStore,
        owner: LeaseOwner,
        ttl: Duration,
        worker: &str,
        registry: &Registry,
    ) -> prometheus::Result<Self> {
        Ok(Self {
            grantor,
            clock: boot_time,
            owner,
            ttl,
            worker: worker.to_owned(),
            metrics: LeaseMetrics::register(registry, worker)?,
            held: Mutex::default(),
            has_abandoned: AtomicBool::new(false),
        })
    }

    /// Acquires a lease. Returns `None` if another node holds it.
    pub(crate) async fn acquire(&self, name: &str) -> Result<Option<AcquiredLease>, StoreError> {
        self.acquire_after(name, Vec::new()).await
    }

    /// Acquires a lease without waiting for another node's to expire. The caller must know that its
    /// holder has stopped (I5). Returns `None` if the lease has changed hands since it was read.
    pub(crate) async fn preempt(&self, lease: &Lease) -> Result<Option<AcquiredLease>, StoreError> {
        let holder = lease
            .owner
            .clone()
            .filter(|owner| owner.node != self.owner.node);
        let release = holder.clone().map(|owner| StoreOperation::Release {
            lease: lease.name.clone(),
            owner,
            epoch: lease.epoch,
        });
        let mut acquired = self
            .acquire_after(&lease.name, release.into_iter().collect())
            .await?;
        if let Some((acquired, holder)) = acquired.as_mut().zip(holder) {
            acquired.grant.stolen_from = Some(holder.node);
            self.metrics
                .stolen
                .with_label_values(&[&*self.worker])
                .inc();
        }
        Ok(acquired)
    }

    /// Submits `operations`, followed by the request for a lease.
    async fn acquire_after(
        &self,
        name: &str,
        mut operations: Vec<StoreOperation>,
    ) -> Result<Option<AcquiredLease>, StoreError> {
        let requested_at = (self.clock)();
        let acquire = StoreOperation::Acquire {
            lease: name.into(),
            owner: self.owner.clone(),
            ttl_ms: self.ttl.as_millis() as u64,
        };
        operations.push(acquire);
        let mut results = self.grantor.store.submit(operations).await?;
        self.has_abandoned.store(false, Ordering::Relaxed);
        let grant = match results.pop() {
            Some(OperationOutcome::Granted(grant)) => grant,
            Some(OperationOutcome::Refused(OperationRejection::Held(_))) => return Ok(None),
            // The lease limit is reached or the name is invalid; retrying fixes neither.
            Some(OperationOutcome::Refused(rejection)) => {
                let message = format!("lease `{name}`: {rejection}");
                return Err(StoreError::new(StoreErrorKind::Invalid, message));
            }
            other => {
                let message =
                    format!("lease `{name}`: unexpected response from the store: {other:?}");
                return Err(StoreError::new(StoreErrorKind::Unknown, message));
            }
        };
        if !self.is_valid(requested_at) {
            // I5: another node may have it by now.
            let message = format!("lease `{name}` was granted too late to be used");
            return Err(StoreError::new(StoreErrorKind::Unknown, message));
        }

        let worker = [&*self.worker];
        self.metrics.acquired.with_label_values(&worker).inc();
        if grant.stolen_from.is_some() {
            self.metrics.stolen.with_label_values(&worker).inc();
        }
        let lost = CancellationToken::new();
        let lease = HeldLease {
            epoch: grant.epoch,
            first_epoch: grant.since,
            requested_at,
            renewing_since: None,
            is_renewed: true,
            lost: lost.clone(),
        };
        if let Some(previous) = self.lock().insert(name.to_owned(), lease) {
            // Work under the previous epoch must stop.
            previous.lost.cancel();
        }
        self.update_gauge();
        Ok(Some(AcquiredLease { grant, lost }))
    }

    /// Releases a lease. This process stops holding it even if the store does not respond.
    pub(crate) async fn release(&self, name: &str) {
        let Some(held) = self.lock().remove(name) else {
            return;
        };
        held.lost.cancel();
        self.update_gauge();
        let release = StoreOperation::Release {
            lease: name.into(),
            owner: self.owner.clone(),
            epoch: held.epoch,
        };
        let limit = self.ttl / 4;
        match tokio::time::timeout(limit, self.grantor.store.submit(vec![release])).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                tracing::warn!(lease = name, %error, "cannot release lease; it will expire");
            }
            Err(_) => tracing::warn!(lease = name, "timed out releasing lease; it will expire"),
        }
    }

    /// Returns whether a lease is held, and has been held without interruption since `epoch` (I5).
    pub(crate) fn covers(&self, name: &str, epoch: u64) -> bool {
        let held = self.lock();
        held.get(name)
            .is_some_and(|held| (held.first_epoch..=held.epoch).contains(&epoch))
    }

    /// Like [`covers`](Self::covers), but false as soon as the lease is overdue.
    pub(crate) fn covers_now(&self, name: &str, epoch: u64) -> bool {
        self.lock().get(name).is_some_and(|held| {
            (held.first_epoch..=held.epoch).contains(&epoch) && self.is_valid(held.requested_at)
        })
    }

    /// Returns the number of leases held, and whether all were renewed in time. An abandoned lease
    /// counts as not renewed.
    pub(crate) fn state(&self) -> (usize, bool) {
        let now = (self.clock)();
        let held = self.lock();
        let is_late = |lease: &HeldLease| now.saturating_sub(lease.requested_at) > self.ttl * 3 / 4;
        let has_abandoned = self.has_abandoned.load(Ordering::Relaxed);
        (
            count_workflow_leases(&held),
            !has_abandoned && !held.values().any(is_late),
        )
    }

    /// Stops renewing a lease, so that it ends even if it is never released.
    pub(crate) fn let_expire(&self, name: &str) {
        if let Some(held) = self.lock().get_mut(name) {
            held.is_renewed = false;
        }
    }

    pub(crate) fn holds(&self, name: &str) -> bool {
        self.lock().contains_key(name)
    }

    /// Returns whether work may still rely on a request that was sent at this time.
    fn is_valid(&self, requested_at: Duration) -> bool {
        let margin = (self.ttl / 10).max(Duration::from_secs(1));
        (self.clock)() + margin < requested_at + self.ttl
    }

    /// Abandons leases that were not renewed in time, until the future is dropped.
    pub(crate) async fn abandon_when_overdue(&self) {
        loop {
            tokio::time::sleep(WATCH_TICK).await;
            let overdue: Vec<_> = self
                .lock()
                .extract_if(|_, held| !self.is_valid(held.requested_at))
                .collect();
            if overdue.is_empty() {
                continue;
            }

            // I5: the work stops before another node can acquire the lease.
            for (_, held) in &overdue {
                held.lost.cancel();
            }
            for (lease, _) in &overdue {
                tracing::error!(lease, "abandoning lease that could not be renewed in time");
            }
            self.metrics
                .renew_errors
                .with_label_values(&[&*self.worker])
                .inc_by(overdue.len() as u64);
            self.has_abandoned.store(true, Ordering::Relaxed);
            self.update_gauge();
        }
    }

    fn update_gauge(&self) {
        let owned = count_workflow_leases(&self.lock());
        self.metrics
            .owned
            .with_label_values(&[&*self.worker])
            .set(i64::try_from(owned).unwrap_or(i64::MAX));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, HeldLease>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Counts workflow leases, excluding those on the worker's own ID and on singleton tasks.
fn count_workflow_leases(held: &HashMap<String, HeldLease>) -> usize {
    let workflow_leases = held
        .keys()
        .filter(|name| workflow_id_from_lease(name).is_some());
    workflow_leases.count()
}

/// Returns the time since boot, including time spent suspended.
fn boot_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let nanoseconds = u32::try_from(time.tv_nsec).unwrap_or(0);
    Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), nanoseconds)
}
