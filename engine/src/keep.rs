//! Messages that every sink has and that stay for a while, so that people can look at them and send them again.
//!
//! They are given up first: where the log or the workflow's own buffer becomes full, they make room before anybody is refused.

use std::{
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use crate::{
    buffer::{Buffer, FileBuffer},
    clock,
    document::{KeepPlan, WorkflowPlan},
    seek,
};

/// How full the log may be before nothing is kept that is delivered.
const FULL: f64 = 0.9;

/// Between two looks at what has to go.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// What keeps delivered messages in a buffer.
pub(crate) struct Keep {
    plan: KeepPlan,
    file: Arc<FileBuffer>,
    /// The first number that was kept at the last look.
    first: AtomicU64,
    looked: Mutex<Option<Instant>>,
}

impl Keep {
    /// Makes one for a workflow that keeps what is delivered.
    pub(crate) fn of(plan: &WorkflowPlan, buffer: &Buffer) -> Option<Self> {
        let Buffer::File(file) = buffer else {
            return None;
        };
        Some(Self {
            plan: plan.keeps()?,
            file: file.clone(),
            first: AtomicU64::new(0),
            looked: Mutex::default(),
        })
    }

    /// Returns the first number that stays, where all sinks have everything below `low`.
    pub(crate) async fn first(self: &Arc<Self>, low: u64) -> u64 {
        if !self.is_due() {
            return self.first.load(Relaxed).min(low);
        }
        let keep = self.clone();
        // It reads from the disk.
        let found = tokio::task::spawn_blocking(move || keep.find(low)).await;
        // A look that did not come to its end, as while the process stops, gives nothing up.
        let found = found.unwrap_or_default().min(low);
        self.first.fetch_max(found, Relaxed);
        self.first.load(Relaxed).min(low)
    }

    fn is_due(&self) -> bool {
        let mut looked = self.looked.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = looked.is_none_or(|at| at.elapsed() >= LOOK_EVERY);
        if is_due {
            *looked = Some(Instant::now());
        }
        is_due
    }

    fn find(&self, low: u64) -> u64 {
        let (log, stream) = (self.file.log(), self.file.stream_id());
        let (first, end) = self.file.bounds();
        if first >= low || log.fullness() >= FULL {
            return low;
        }
        let bytes = log.stream_bytes(stream).unwrap_or_default();
        let each = (bytes / (end - first).max(1)).max(1);
        let waiting = (end - low) * each;
        // I8: a quarter of the workflow's quota stays free for what comes until the next look.
        let room = log.quota_usage(stream).map_or(u64::MAX, |usage| {
            let needed = waiting + usage.used_bytes.saturating_sub(bytes);
            (usage.limit_bytes / 4 * 3).saturating_sub(needed)
        });
        let by_size = low.saturating_sub(self.plan.bytes.min(room) / each);
        let from = first.max(by_size);
        let oldest = clock::now_ms() - i64::try_from(self.plan.for_ms).unwrap_or(i64::MAX);
        seek::first_at(log, stream, (from, low), oldest)
    }
}
