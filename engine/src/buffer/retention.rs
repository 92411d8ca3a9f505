//! Retains delivered messages for a while, so that users can inspect and resend them.
//!
//! Retained messages are evicted first: when the log or the workflow's buffer fills up, they are
//! dropped before any new message is rejected.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use hermod_sdk::Text;
use hermod_wal::{Batch, Log, StreamId};

use super::{FileBuffer, WorkflowBuffer, seek};
use crate::{
    plan::{ExecutionPlan, RetentionPlan},
    primitives::{clock, mutex::Mutex},
    storage::{keys, log::stored_number},
};

/// Log utilization at which delivered messages are no longer retained.
const UTILIZATION_MAX: f64 = 0.9;

/// A disk with this much free space is not short of it, however large and full it is.
pub(super) const AMPLE_FREE_BYTES: u64 = 8 << 30;

/// Interval between retention checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Enforces the retention policy of a buffer.
pub(crate) struct BufferRetention {
    workflow: Text,
    plan: RetentionPlan,
    file: Arc<FileBuffer>,
    /// First retained sequence number as of the last check.
    first: AtomicU64,
    last_check: Mutex<Option<Instant>>,
    is_nearly_full: AtomicBool,
}

impl BufferRetention {
    /// Returns `None` unless the workflow has a file buffer and retains delivered messages.
    pub(crate) fn new(plan: &ExecutionPlan, buffer: &WorkflowBuffer) -> Option<Self> {
        let WorkflowBuffer::File(file) = buffer else {
            return None;
        };
        Some(Self {
            workflow: plan.id.clone(),
            plan: plan.options.retention?,
            file: file.clone(),
            first: AtomicU64::new(0),
            last_check: Mutex::default(),
            is_nearly_full: AtomicBool::new(false),
        })
    }

    /// Returns the first sequence number to retain, given that all sinks have passed everything
    /// below `low`. From `lost` on, messages give way only to a lack of space (I17).
    pub(crate) async fn first_retained(self: &Arc<Self>, low: u64, lost: Option<u64>) -> u64 {
        if !self.is_due() {
            return self.first.load(Relaxed).min(low);
        }
        let first = self.first_retained_at(low, lost).await;
        self.first.fetch_max(first, Relaxed);
        self.first.load(Relaxed).min(low)
    }

    /// The same, but checks at once and remembers nothing.
    pub(super) async fn first_retained_at(self: &Arc<Self>, low: u64, lost: Option<u64>) -> u64 {
        let retention = self.clone();
        // This reads from disk.
        let first =
            tokio::task::spawn_blocking(move || retention.compute_first_retained(low, lost)).await;
        // If the check did not finish, for example during shutdown, evict nothing.
        first.unwrap_or_default().min(low)
    }

    fn is_due(&self) -> bool {
        let mut last_check = self.last_check.lock();
        let is_due = last_check.is_none_or(|checked_at| checked_at.elapsed() >= CHECK_INTERVAL);
        if is_due {
            *last_check = Some(Instant::now());
        }
        is_due
    }

    fn compute_first_retained(&self, low: u64, lost: Option<u64>) -> u64 {
        let (log, stream) = (self.file.log(), self.file.stream_id());
        let (first, end) = self.file.bounds();
        if first >= low {
            return low;
        }
        let is_nearly_full = log.fullness_unless_free(AMPLE_FREE_BYTES) >= UTILIZATION_MAX;
        let was_nearly_full = self.is_nearly_full.swap(is_nearly_full, Relaxed);
        if is_nearly_full {
            if !was_nearly_full {
                tracing::warn!(
                    workflow = %self.workflow,
                    "not retaining delivered messages, because the disk or `data_quota` is 90% full"
                );
            }
            return low;
        }
        let bytes = log.stream_bytes(stream).unwrap_or_default();
        let bytes_per_message = (bytes / (end - first).max(1)).max(1);
        let backlog_bytes = (end - low) * bytes_per_message;
        // I8: keep a quarter of the workflow's quota free for messages that arrive before the next
        // check.
        let available = log.quota_usage(stream).map_or(u64::MAX, |usage| {
            let needed = backlog_bytes + usage.used_bytes.saturating_sub(bytes);
            (usage.limit_bytes / 4 * 3).saturating_sub(needed)
        });
        let first_by_size = low.saturating_sub(self.plan.bytes.min(available) / bytes_per_message);
        let from = first.max(first_by_size);
        let by_policy = first_unexpired(log, stream, from..low, self.plan.duration_ms);
        let by_quota = low.saturating_sub(available / bytes_per_message);
        lost.map_or(by_policy, |lost| by_policy.min(lost.max(by_quota)))
    }
}

/// Returns the first of the delivered messages that is younger than the period. Blocks on disk I/O.
pub(crate) fn first_unexpired(
    log: &Log,
    stream: StreamId,
    delivered: Range<u64>,
    period_ms: u64,
) -> u64 {
    if period_ms == 0 {
        return delivered.end;
    }
    let oldest_ms = clock::now_ms() - i64::try_from(period_ms).unwrap_or(i64::MAX);
    seek::first_at(log, stream, delivered, oldest_ms)
}

/// I15: adds a run's retention period to `batch`, so that it outlives the run and the workflow.
pub(crate) fn record_period(plan: &ExecutionPlan, batch: &mut Batch) {
    let name = keys::retention(&plan.id);
    match plan.options.retention {
        Some(retention) => batch.set(&name, &retention.duration_ms.to_le_bytes()),
        None => batch.unset(&name),
    }
}

/// Returns the retention period of a buffer's last run, if it has recorded one.
pub(crate) fn stored_period_ms(log: &Log, scope: &str) -> Option<u64> {
    stored_number(log, &keys::retention(scope))
}
