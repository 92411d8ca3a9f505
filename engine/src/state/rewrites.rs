//! Asks running operators to write their state anew, and tells how far they have come (I15).

use std::{
    collections::HashMap,
    sync::atomic::{AtomicI64, Ordering},
};

use hermod_wal::{Log, StreamId};

use crate::primitives::mutex::Mutex;

/// Shared by all operators of an engine. A request is identified by its time, in milliseconds since
/// the Unix epoch.
#[derive(Default)]
pub(crate) struct StateRewrites {
    requested_ms: AtomicI64,
    /// The latest request that each state stream has met, by the stream's name.
    finished_ms: Mutex<HashMap<String, i64>>,
}

impl StateRewrites {
    pub(crate) fn request(&self, now_ms: i64) {
        self.requested_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(super) fn requested_ms(&self) -> i64 {
        self.requested_ms.load(Ordering::Relaxed)
    }

    pub(super) fn finish(&self, stream: String, requested_ms: i64) {
        self.finished_ms.lock().insert(stream, requested_ms);
    }

    /// Returns the time before which a stream has none of its operator's former entries, or 0.
    pub(crate) fn finished_ms(&self, stream: &str) -> i64 {
        self.finished_ms.lock().get(stream).copied().unwrap_or(0)
    }

    /// Forgets all streams but these (I9).
    pub(crate) fn retain(&self, streams: &[String]) {
        self.finished_ms
            .lock()
            .retain(|stream, _| streams.contains(stream));
    }
}

/// I8: a rewrite must leave the last of the space to messages and cursors.
pub(crate) fn has_space_for_rewrite(log: &Log, stream: StreamId) -> bool {
    log.fullness_unless_free(1 << 30) < 0.9
        && log
            .quota_usage(stream)
            .is_none_or(|usage| usage.used_bytes < usage.limit_bytes / 10 * 9)
}
