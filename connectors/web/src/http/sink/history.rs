//! What a sink remembers of earlier requests, in order to interpret the responses to later ones.

use std::{
    collections::{HashMap, HashSet},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hermod_sdk::fingerprint;

/// The most idempotency keys that are remembered of each kind (I9).
const KEYS_MAX: usize = 16_384;

/// Once writes to this many URLs in a row are not found, the service may be away.
const MISSING_URLS_SUSPICIOUS: usize = 3;

/// The suspicion ends by itself, or a replay of deletes whose resources are gone could never succeed.
const SUSPICION_PERIOD: Duration = Duration::from_mins(10);

/// Shared by a sink's writers, because any of them may retry a request.
#[derive(Default)]
pub(super) struct RequestHistory(Mutex<RememberedKeys>);

#[derive(Default)]
struct RememberedKeys {
    /// The requests that got no response, and until when the server may still be processing each.
    unanswered: HashMap<u64, Instant>,
    /// The messages that were rejected since the last success.
    rejected: HashSet<u64>,
    /// The URLs that writes have not found since the last 2xx.
    missing: HashSet<u64>,
    missed_at: Option<Instant>,
}

impl RequestHistory {
    /// Returns whether the server may still be processing an earlier request with this key.
    pub(super) fn may_be_processing(&self, key: &str) -> bool {
        self.lock()
            .unanswered
            .get(&fingerprint(key.as_bytes()))
            .is_some_and(|until| Instant::now() < *until)
    }

    pub(super) fn record_unanswered(&self, key: &str, patience: Duration) {
        let now = Instant::now();
        let mut keys = self.lock();
        keys.unanswered.retain(|_, until| now < *until);
        if keys.unanswered.len() < KEYS_MAX {
            keys.unanswered
                .entry(fingerprint(key.as_bytes()))
                .or_insert(now + patience);
        }
    }

    /// Returns how many different messages were rejected since the last success.
    pub(super) fn rejections(&self) -> u32 {
        self.lock().rejected.len() as u32
    }

    pub(super) fn record_rejection(&self, key: &str) {
        let mut keys = self.lock();
        if keys.rejected.len() < KEYS_MAX {
            keys.rejected.insert(fingerprint(key.as_bytes()));
        }
    }

    pub(super) fn record_success(&self) {
        self.lock().rejected.clear();
    }

    pub(super) fn finds_nothing(&self) -> bool {
        let keys = self.lock();
        keys.missing.len() >= MISSING_URLS_SUSPICIOUS
            && keys
                .missed_at
                .is_some_and(|time| time.elapsed() < SUSPICION_PERIOD)
    }

    pub(super) fn record_missing(&self, url: &str) {
        let mut keys = self.lock();
        keys.missed_at = Some(Instant::now());
        if keys.missing.len() < MISSING_URLS_SUSPICIOUS {
            keys.missing.insert(fingerprint(url.as_bytes()));
        }
    }

    pub(super) fn record_found(&self) {
        self.lock().missing.clear();
    }

    fn lock(&self) -> MutexGuard<'_, RememberedKeys> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
