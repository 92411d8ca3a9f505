//! The leases held by this process: acquired, renewed in time, and abandoned before they can expire
//! (I5).
//!
//! The owner measures a lease from just before it sent the request, on a clock that keeps running
//! while the machine is suspended. A lease that is not renewed within `TTL - max(1 s, TTL / 10)` is
//! lost, and the work that depends on it is cancelled.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_storage::{
    Lease, LeaseGrant, LeaseOwner, OperationOutcome, OperationRejection, Store, StoreError,
    StoreErrorKind, StoreOperation, registry::workflow_id_from_lease,
};
use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry};
use tokio_util::sync::CancellationToken;

/// Interval between checks for leases that are due for renewal.
const RENEW_TICK: Duration = Duration::from_millis(250);

/// Interval between checks for expired leases. The check depends only on the clock.
const WATCH_TICK: Duration = Duration::from_millis(100);

/// The leases held by this process.
pub(crate) struct LeaseKeeper {
    store: Arc<dyn Store>,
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
    lost: CancellationToken,
}

/// A newly acquired lease.
#[derive(Clone, Debug)]
pub(crate) struct AcquiredLease {
    pub(crate) grant: LeaseGrant,
    /// Cancelled when the lease is no longer held.
    pub(crate) lost: CancellationToken,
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
        store: Arc<dyn Store>,
        owner: LeaseOwner,
        ttl: Duration,
        worker: &str,
        registry: &Registry,
    ) -> prometheus::Result<Self> {
        Ok(Self {
            store,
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
        let requested_at = boot_time();
        let acquire = StoreOperation::Acquire {
            lease: name.into(),
            owner: self.owner.clone(),
            ttl_ms: self.ttl.as_millis() as u64,
        };
        operations.push(acquire);
        let mut results = self.store.submit(operations).await?;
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
        match tokio::time::timeout(limit, self.store.submit(vec![release])).await {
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

    /// Returns the number of leases held, and whether all were renewed in time. An abandoned lease
    /// counts as not renewed.
    pub(crate) fn state(&self) -> (usize, bool) {
        let now = boot_time();
        let held = self.lock();
        let is_late = |lease: &HeldLease| now.saturating_sub(lease.requested_at) > self.ttl * 3 / 4;
        let has_abandoned = self.has_abandoned.load(Ordering::Relaxed);
        (
            count_workflow_leases(&held),
            !has_abandoned && !held.values().any(is_late),
        )
    }

    /// Renews leases as they come due, until `stop` is cancelled.
    pub(crate) async fn renew(self: Arc<Self>, stop: CancellationToken) {
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(RENEW_TICK) => {}
            }
            let requested_at = boot_time();
            let due: Vec<(String, u64)> = self
                .lock()
                .iter()
                .filter(|(_, held)| {
                    requested_at.saturating_sub(held.requested_at) + RENEW_TICK >= self.ttl / 2
                })
                .map(|(name, held)| (name.clone(), held.epoch))
                .collect();
            if due.is_empty() && self.has_abandoned.load(Ordering::Relaxed) {
                self.probe_store().await;
            }
            for chunk in due.chunks(RENEWALS_MAX) {
                self.renew_batch(chunk, requested_at).await;
            }
        }
    }

    /// Checks whether the store is responding again, since there may be no further lease request
    /// that would show it.
    async fn probe_store(&self) {
        // The store rejects this because no lease has epoch 0, but a rejection is still a response.
        let release = StoreOperation::Release {
            lease: "answer".into(),
            owner: self.owner.clone(),
            epoch: 0,
        };
        let response = self.store.submit(vec![release]);
        if let Ok(Ok(_)) = tokio::time::timeout(self.ttl / 5, response).await {
            self.has_abandoned.store(false, Ordering::Relaxed);
        }
    }

    async fn renew_batch(&self, due: &[(String, u64)], requested_at: Duration) {
        let operations = due.iter().map(|(name, epoch)| StoreOperation::Renew {
            lease: name.as_str().into(),
            owner: self.owner.clone(),
            epoch: *epoch,
            ttl_ms: self.ttl.as_millis() as u64,
        });
        let submitted = self.store.submit(operations.collect());
        // I5: every call has a timeout short enough for several attempts within the lease's
        // lifetime.
        let results = match tokio::time::timeout(self.ttl / 5, submitted).await {
            Ok(Ok(results)) => results,
            Ok(Err(error)) => return self.record_renewal_failure(due, &error),
            Err(_) => return self.record_renewal_failure(due, &"timed out"),
        };
        self.has_abandoned.store(false, Ordering::Relaxed);
        let mut held = self.lock();
        for ((name, epoch), answer) in due.iter().zip(results) {
            let Some(lease) = held.get_mut(name).filter(|lease| lease.epoch == *epoch) else {
                continue;
            };
            match answer {
                OperationOutcome::Renewed { .. } => lease.requested_at = requested_at,
                OperationOutcome::Refused(
                    refusal @ (OperationRejection::Stale { .. } | OperationRejection::Held(_)),
                ) => {
                    tracing::error!(lease = name, %refusal, "lost lease to another owner");
                    if let Some(lease) = held.remove(name) {
                        lease.lost.cancel();
                    }
                }
                other => {
                    tracing::warn!(lease = name, answer = ?other, "cannot renew lease; retrying");
                    self.metrics
                        .renew_errors
                        .with_label_values(&[&*self.worker])
                        .inc();
                }
            }
        }
        drop(held);
        self.update_gauge();
    }

    fn record_renewal_failure(&self, due: &[(String, u64)], reason: &dyn std::fmt::Display) {
        tracing::warn!(leases = due.len(), %reason, "cannot renew leases; retrying");
        self.metrics
            .renew_errors
            .with_label_values(&[&*self.worker])
            .inc_by(due.len() as u64);
    }

    /// Abandons leases that were not renewed in time, until `stop` is cancelled.
    pub(crate) async fn watch(self: Arc<Self>, stop: CancellationToken) {
        let margin = (self.ttl / 10).max(Duration::from_secs(1));
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(WATCH_TICK) => {}
            }
            let now = boot_time();
            let mut lost = Vec::new();
            self.lock().retain(|name, held| {
                let is_valid = now.saturating_sub(held.requested_at) + margin < self.ttl;
                if !is_valid {
                    held.lost.cancel();
                    lost.push(name.clone());
                }
                is_valid
            });
            for lease in &lost {
                // I5: the work stops before another node can acquire the lease.
                tracing::error!(lease, "abandoning lease that could not be renewed in time");
            }
            if !lost.is_empty() {
                self.has_abandoned.store(true, Ordering::Relaxed);
                self.update_gauge();
            }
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

/// Maximum number of renewals per command.
const RENEWALS_MAX: usize = 1000;

/// Returns the time since boot, including time spent suspended.
fn boot_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let nanoseconds = u32::try_from(time.tv_nsec).unwrap_or(0);
    Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), nanoseconds)
}

#[cfg(test)]
mod tests {
    use hermod_storage::MemoryStore;

    use super::*;

    fn leases(store: &Arc<MemoryStore>, node: u64) -> LeaseKeeper {
        let owner = LeaseOwner { node, start: 1 };
        let ttl = Duration::from_secs(10);
        LeaseKeeper::new(store.clone(), owner, ttl, "worker", &Registry::new()).unwrap()
    }

    #[tokio::test]
    async fn i5_ownership_excludes_epochs_before_another_owner() {
        let store = Arc::new(MemoryStore::new());
        let (ours, theirs) = (leases(&store, 1), leases(&store, 2));
        let first = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
        let second = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
        assert!(ours.covers("l", first) && ours.covers("l", second));
        assert!(!ours.covers("l", second + 1) && !theirs.covers("l", second));
        ours.release("l").await;
        assert!(!ours.covers("l", second));
        let their_epoch = theirs.acquire("l").await.unwrap().unwrap().grant.epoch;
        theirs.release("l").await;
        let last = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
        assert!(ours.covers("l", last));
        assert!(!ours.covers("l", second) && !ours.covers("l", their_epoch));
    }
}
