//! Renews leases, also when the store is slow (I14).
//!
//! A renewal that takes long may be slow or lost, and the owner cannot tell which. So it sends
//! another, and keeps waiting for the first. Whichever succeeds counts from the time it was sent.

use std::{sync::atomic::Ordering, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hermod_storage::{
    OperationOutcome, OperationRejection, StoreError, StoreErrorKind, StoreOperation,
    internal::{renew_leases, strain},
};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::LeaseKeeper;

/// Interval between checks for leases that are due for renewal.
const RENEW_TICK: Duration = Duration::from_millis(250);

/// Maximum number of renewals per command.
const RENEWALS_MAX: usize = 1000;

/// A lease's name and epoch.
type DueLease = (String, u64);

impl LeaseKeeper {
    /// Renews leases as they come due, until the future is dropped.
    pub(crate) async fn keep_renewing(&self) {
        let mut ticks = interval(RENEW_TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut attempts = FuturesUnordered::new();
        let mut latency = Duration::ZERO;
        loop {
            tokio::select! {
                Some(took) = attempts.next() => {
                    // One quick answer does not show that the store has recovered.
                    latency = Duration::max(took, latency / 2);
                    continue;
                }
                _ = ticks.tick() => {}
            }

            let now = (self.clock)();
            let due = self.take_due(now, self.renewal_age(latency));
            for chunk in due.chunks(RENEWALS_MAX) {
                attempts.push(self.renew(chunk.to_vec(), now));
            }

            // Without leases, nothing else would show that the store responds again. No lease has
            // epoch 0, but a refusal is a response too.
            if attempts.is_empty() && self.has_abandoned.load(Ordering::Relaxed) {
                attempts.push(self.renew(vec![("answer".to_owned(), 0)], now));
            }
        }
    }

    /// Returns the age at which a lease is renewed: half of the TTL, or less if the store is slow.
    fn renewal_age(&self, latency: Duration) -> Duration {
        let is_strained = self
            .grantor
            .raft
            .as_ref()
            .is_some_and(|raft| !strain(raft).allowance().is_zero());
        if is_strained || latency > self.ttl / 20 || self.grantor.fitness.is_any_disk_slow() {
            self.ttl / 5
        } else {
            self.ttl / 2
        }
    }

    /// Returns all leases if one needs a renewal or another attempt, so that they share a write.
    /// Notes that it is being sent.
    fn take_due(&self, now: Duration, age: Duration) -> Vec<DueLease> {
        let mut leases = self.lock();
        let is_any_due = leases.values().any(|held| {
            let due_at = match held.renewing_since {
                Some(sent_at) => sent_at + self.ttl / 6,
                None => held.requested_at + age,
            };
            held.is_renewed && now + RENEW_TICK >= due_at
        });

        let mut due = Vec::new();
        for (name, held) in leases
            .iter_mut()
            .filter(|(_, held)| is_any_due && held.is_renewed)
        {
            held.renewing_since = Some(now);
            due.push((name.clone(), held.epoch));
        }
        due
    }

    /// Makes one attempt, and returns how long it took.
    async fn renew(&self, due: Vec<DueLease>, sent_at: Duration) -> Duration {
        let response = self.submit_renewals(&due).await;
        if response.is_ok() {
            self.has_abandoned.store(false, Ordering::Relaxed);
        }

        let mut failed = 0;
        let mut held = self.lock();
        for (index, (name, epoch)) in due.iter().enumerate() {
            // I5: a lease that was given up stays so, whatever the answer.
            let Some(lease) = held.get_mut(name).filter(|lease| lease.epoch == *epoch) else {
                continue;
            };
            lease.renewing_since.take_if(|latest| *latest == sent_at);

            match response
                .as_ref()
                .ok()
                .and_then(|outcomes| outcomes.get(index))
            {
                Some(OperationOutcome::Renewed { .. }) => {
                    lease.requested_at = lease.requested_at.max(sent_at);
                }
                Some(OperationOutcome::Refused(
                    refusal @ (OperationRejection::Stale { .. } | OperationRejection::Held(_)),
                )) => {
                    tracing::error!(lease = name, %refusal, "lost lease to another owner");
                    lease.lost.cancel();
                    held.remove(name);
                }
                Some(answer) => {
                    tracing::warn!(lease = name, ?answer, "cannot renew lease; retrying");
                    failed += 1;
                }
                None => failed += 1,
            }
        }
        drop(held);

        if let Err(reason) = &response
            && failed > 0
        {
            tracing::warn!(leases = failed, %reason, "cannot renew leases; retrying");
        }
        self.metrics
            .renew_errors
            .with_label_values(&[&*self.worker])
            .inc_by(failed);
        self.update_gauge();
        (self.clock)().saturating_sub(sent_at)
    }

    /// Waits for as long as an answer could still be of use.
    async fn submit_renewals(&self, due: &[DueLease]) -> Result<Vec<OperationOutcome>, StoreError> {
        let renewals = due
            .iter()
            .map(|(name, epoch)| StoreOperation::Renew {
                lease: name.as_str().into(),
                owner: self.owner.clone(),
                epoch: *epoch,
                ttl_ms: self.ttl.as_millis() as u64,
            })
            .collect();

        if let Some(raft) = &self.grantor.raft {
            return renew_leases(raft, renewals, self.ttl).await;
        }
        timeout(self.ttl, self.grantor.store.submit(renewals))
            .await
            .unwrap_or_else(|_| Err(StoreError::new(StoreErrorKind::Unknown, "timed out")))
    }
}
