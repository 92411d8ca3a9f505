//! Counts and logs the messages that a sink drops as duplicates.

use std::{collections::HashSet, sync::Arc, time::Duration};

use hermod_sdk::{SinkRecord, Text};
use prometheus::IntCounter;
use tokio::time::Instant;

use crate::{buffer::outcomes::OutcomeLedger, primitives::mutex::Mutex};

/// Minimum time between two log lines of one sink.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(super) struct DuplicateTally {
    total: IntCounter,
    logged_at: Arc<Mutex<Option<Instant>>>,
}

impl DuplicateTally {
    pub(super) fn new(total: IntCounter) -> Self {
        Self {
            total,
            logged_at: Arc::default(),
        }
    }

    pub(super) fn record(&self, workflow: &str, sink: &str, ids: &[Text]) {
        let Some(first) = ids.first() else {
            return;
        };
        self.total.inc_by(ids.len() as u64);
        let mut logged_at = self.logged_at.lock();
        if logged_at.is_none_or(|time| time.elapsed() >= LOG_INTERVAL) {
            *logged_at = Some(Instant::now());
            tracing::info!(
                workflow,
                sink,
                count = ids.len(),
                total = self.total.get(),
                first_id = &**first,
                "dropped duplicates: the target already has messages with these IDs"
            );
        }
    }
}

/// Makes the outcome of duplicates unknown: the target has either these messages, from an earlier
/// attempt, or others with the same IDs.
pub(super) fn record_outcomes(
    ledger: &OutcomeLedger,
    sink: &Text,
    ids: &[Text],
    written: &[SinkRecord],
) {
    if ids.is_empty() {
        return;
    }
    let ids: HashSet<&str> = ids.iter().map(|id| &**id).collect();
    for record in written {
        if ids.contains(&*record.message.id) {
            ledger.record_uncertain(sink, record.seq);
        }
    }
}
