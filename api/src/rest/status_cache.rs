//! Caches workflow statuses for all event streams, and tracks which updates each client still
//! needs.

use std::{
    collections::HashMap,
    future::Future,
    sync::{Arc, PoisonError, Weak},
    time::Duration,
};

use tokio::{sync::Mutex, time::Instant};

use crate::platform::{PlatformServices, extended::ExtendedWorkflowStatus};

/// Interval between polls. Faster changes are coalesced into the latest state.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long to wait for a workflow's owner before falling back to the locally known status.
const OWNER_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a status is resent after a change, so that the rates that clients compute over the last
/// few seconds can fall to zero.
const SETTLING_PERIOD: Duration = Duration::from_secs(6);

/// Interval at which a status is resent if only its timestamp has changed. Clients treat a stale
/// status as unknown.
const REFRESH_INTERVAL: Duration = Duration::from_secs(4);

/// A status and the last time that anything other than its timestamp changed.
pub(crate) struct TrackedWorkflowStatus {
    status: ExtendedWorkflowStatus,
    changed_at: Instant,
}

impl TrackedWorkflowStatus {
    fn new(mut status: ExtendedWorkflowStatus, previous: Option<&Self>, now: Instant) -> Self {
        let unchanged = previous.filter(|previous| {
            let at_ms = std::mem::replace(&mut status.at_ms, previous.status.at_ms);
            let is_same = status == previous.status;
            status.at_ms = at_ms;
            is_same
        });
        let changed_at = unchanged.map_or(now, |previous| previous.changed_at);
        Self { status, changed_at }
    }
}

/// Statuses by workflow ID.
pub(crate) type WorkflowStatusMap = Arc<HashMap<String, TrackedWorkflowStatus>>;

fn track_changes(
    statuses: Vec<ExtendedWorkflowStatus>,
    previous: Option<&WorkflowStatusMap>,
    now: Instant,
) -> WorkflowStatusMap {
    let statuses = statuses.into_iter().map(|status| {
        let previous = previous.and_then(|previous| previous.get(&status.workflow));
        (
            status.workflow.clone(),
            TrackedWorkflowStatus::new(status, previous, now),
        )
    });
    Arc::new(statuses.collect())
}

/// The most recently fetched statuses, so that additional clients cause no additional queries.
#[derive(Default)]
pub(crate) struct StatusCacheEntry(Mutex<Option<(Instant, WorkflowStatusMap)>>);

impl StatusCacheEntry {
    async fn get_or_fetch(
        &self,
        fetch: impl Future<Output = Vec<ExtendedWorkflowStatus>>,
    ) -> WorkflowStatusMap {
        let mut cache = self.0.lock().await;
        if let Some((fetched_at, statuses)) = cache.as_ref()
            && fetched_at.elapsed() < POLL_INTERVAL / 2
        {
            return statuses.clone();
        }
        let fetched = fetch.await;
        let now = Instant::now();
        let previous = cache.as_ref().map(|(_, statuses)| statuses);
        let statuses = track_changes(fetched, previous, now);
        *cache = Some((now, statuses.clone()));
        statuses
    }
}

/// The status cache shared by all event streams.
#[derive(Default)]
pub(crate) struct WorkflowStatusCache {
    all: StatusCacheEntry,
    /// Entries for individual workflows, kept while they have subscribers.
    by_workflow: std::sync::Mutex<HashMap<String, Weak<StatusCacheEntry>>>,
}

impl WorkflowStatusCache {
    pub(crate) async fn all(&self, platform: &PlatformServices) -> WorkflowStatusMap {
        self.all.get_or_fetch(platform.workflows.statuses()).await
    }

    /// Returns one workflow's status from its owner, the only node that has its per-step counts.
    pub(crate) async fn for_workflow(
        &self,
        platform: &PlatformServices,
        workflow: &str,
        cache: &StatusCacheEntry,
    ) -> WorkflowStatusMap {
        let fetch = async {
            let request = platform.workflows.status(workflow);
            if let Ok(Ok(status)) = tokio::time::timeout(OWNER_TIMEOUT, request).await {
                return status.into_iter().collect();
            }
            let all_statuses = self.all(platform).await;
            let tracked = all_statuses
                .get(workflow)
                .map(|tracked| tracked.status.clone());
            tracked.into_iter().collect()
        };
        cache.get_or_fetch(fetch).await
    }

    /// Returns the cache entry shared by the subscribers of one workflow.
    pub(crate) fn entry(&self, workflow: &str) -> Arc<StatusCacheEntry> {
        let mut by_workflow = self
            .by_workflow
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        by_workflow.retain(|_, cache| cache.strong_count() > 0);
        if let Some(cache) = by_workflow.get(workflow).and_then(Weak::upgrade) {
            return cache;
        }
        let cache = Arc::new(StatusCacheEntry::default());
        by_workflow.insert(workflow.to_owned(), Arc::downgrade(&cache));
        cache
    }
}

/// Tracks the statuses that have been sent to one client.
#[derive(Default)]
pub(crate) struct SentStatusTracker {
    /// The time and statuses of the last poll.
    last_poll: Option<(Instant, WorkflowStatusMap)>,
    /// The time and statuses of the last full refresh.
    last_refresh: Option<(Instant, WorkflowStatusMap)>,
}

/// The updates to send to a client.
pub(crate) struct WorkflowStatusDelta<'a> {
    pub(crate) statuses: Vec<&'a ExtendedWorkflowStatus>,
    /// Workflows that no longer exist.
    pub(crate) removed: Vec<String>,
    /// Whether this is the client's first update.
    pub(crate) is_first: bool,
}

impl SentStatusTracker {
    /// Returns the statuses that changed recently and, periodically, those with only a new
    /// timestamp.
    pub(crate) fn delta<'a>(
        &mut self,
        statuses: &'a WorkflowStatusMap,
        now: Instant,
    ) -> WorkflowStatusDelta<'a> {
        let last_poll = self.last_poll.replace((now, statuses.clone()));
        let is_due = self
            .last_refresh
            .as_ref()
            .is_none_or(|(sent_at, _)| now - *sent_at >= REFRESH_INTERVAL);
        let previous_refresh = if is_due {
            self.last_refresh.replace((now, statuses.clone()))
        } else {
            None
        };
        let is_refreshed = |tracked: &TrackedWorkflowStatus| {
            let sent = previous_refresh
                .as_ref()
                .and_then(|(_, previous_refresh)| previous_refresh.get(&tracked.status.workflow));
            sent.is_some_and(|sent| sent.status.at_ms != tracked.status.at_ms)
        };
        let should_send = |tracked: &&TrackedWorkflowStatus| {
            let is_recent = last_poll
                .as_ref()
                .is_none_or(|(sent_at, _)| tracked.changed_at + SETTLING_PERIOD > *sent_at);
            is_recent || is_refreshed(tracked)
        };
        let sent = statuses.values().filter(should_send);
        let previous = last_poll.iter().flat_map(|(_, previous)| previous.keys());
        WorkflowStatusDelta {
            statuses: sent.map(|tracked| &tracked.status).collect(),
            removed: previous
                .filter(|id| !statuses.contains_key(*id))
                .cloned()
                .collect(),
            is_first: last_poll.is_none(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::platform::{self, WorkflowState};

    fn running(at_ms: u64) -> ExtendedWorkflowStatus {
        platform::WorkflowStatus::new("w", WorkflowState::Running, at_ms).into()
    }

    /// Polls one workflow twice a second, with `next` changing to 1 after the given delay, and
    /// returns the times at which its status was sent.
    fn send_times(change_after: Duration) -> Vec<u128> {
        let (started, mut tracker, mut previous) =
            (Instant::now(), SentStatusTracker::default(), None);
        let mut times = Vec::new();
        for tick in 0..60 {
            let elapsed = tick * POLL_INTERVAL;
            let mut status = running(elapsed.as_millis() as u64);
            status.next = Some(u64::from(elapsed >= change_after));
            let statuses = track_changes(vec![status], previous.as_ref(), started + elapsed);
            if !tracker
                .delta(&statuses, started + elapsed)
                .statuses
                .is_empty()
            {
                times.push(elapsed.as_millis());
            }
            previous = Some(statuses);
        }
        times
    }

    #[test]
    fn changes_are_sent_immediately_and_idle_statuses_periodically() {
        let times = send_times(Duration::from_secs(12));
        let between = |from, to| {
            times
                .iter()
                .filter(|times| (from..to).contains(*times))
                .count()
        };
        assert_eq!(between(0, 6_000), 12, "until rates have settled");
        assert!((1..=2).contains(&between(7_000, 12_000)), "{times:?}");
        assert_eq!(between(12_000, 18_000), 12);
        assert!((2..=3).contains(&between(19_000, 30_000)), "{times:?}");
    }

    #[test]
    fn removed_workflow_is_reported_once() {
        let (now, mut tracker) = (Instant::now(), SentStatusTracker::default());
        let present = track_changes(vec![running(1)], None, now);
        assert!(tracker.delta(&present, now).is_first);
        let empty = WorkflowStatusMap::default();
        assert_eq!(tracker.delta(&empty, now).removed, ["w"]);
        assert!(tracker.delta(&empty, now).removed.is_empty());
    }
}
