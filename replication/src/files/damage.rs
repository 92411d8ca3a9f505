//! Collects requests to repair damaged segments.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use tokio::{sync::watch, time::timeout};

use crate::state::GroupState;

/// Maximum number of repairs of one segment, each of which costs a session.
const MAX_ATTEMPTS: u8 = 3;

/// How long a transfer waits for the repair of the segment that it is about to send.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// The segments in which damage has been found.
#[derive(Default)]
pub(crate) struct DamageReports(watch::Sender<ReportedSegments>);

#[derive(Default)]
struct ReportedSegments {
    pending: BTreeSet<u64>,
    attempts: BTreeMap<u64, u8>,
}

impl DamageReports {
    /// Requests a repair. Returns `false` if the segment is beyond repair.
    pub(crate) fn report(&self, segment: u64) -> bool {
        self.0.send_if_modified(|reported| {
            let is_repairable = reported.attempts.get(&segment) < Some(&MAX_ATTEMPTS);
            if is_repairable {
                reported.pending.insert(segment);
            }
            is_repairable
        })
    }

    /// Waits until a repair has been requested.
    pub(crate) async fn requested(&self) {
        let mut updates = self.0.subscribe();
        drop(updates.wait_for(|new| !new.pending.is_empty()).await);
    }

    /// Requests a repair, and waits a limited time for the attempt to end.
    pub(crate) async fn report_and_wait(&self, segment: u64) {
        self.report(segment);
        let mut updates = self.0.subscribe();
        let attempted = updates.wait_for(|new| !new.pending.contains(&segment));
        drop(timeout(REPAIR_TIMEOUT, attempted).await);
    }

    /// Returns the segments whose repair has been requested.
    pub(crate) fn pending(&self) -> BTreeSet<u64> {
        self.0.borrow().pending.clone()
    }

    /// Records an attempt to repair a segment, and forgets the segments that `state` no longer has.
    pub(crate) fn record_attempt(&self, segment: u64, is_beyond_repair: bool, state: &GroupState) {
        let attempts = if is_beyond_repair { MAX_ATTEMPTS } else { 1 };
        self.0.send_modify(|reported| {
            reported.pending.remove(&segment);
            *reported.attempts.entry(segment).or_default() += attempts;
            reported
                .attempts
                .retain(|segment, _| state.segments.contains_key(segment));
        });
    }
}
