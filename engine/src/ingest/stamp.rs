//! Stamps each incoming message with an ingest time, and with an ID if it has none.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{Message, Text};
use prometheus::IntCounter;

use crate::{
    observe::{metrics::EngineMetrics, spans::SpanRecorder},
    primitives::clock,
};

/// Minimum interval between warnings about missing idempotency keys.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(crate) struct IngestStamper {
    workflow: Text,
    // `HERMOD_IDEMPOTENCY_REQUIRED`: warn about messages without a key.
    keys_required: bool,
    present: IntCounter,
    missing: IntCounter,
    last_warning_ms: Arc<AtomicI64>,
    spans: SpanRecorder,
}

impl IngestStamper {
    pub(crate) fn new(workflow: &Text, metrics: &EngineMetrics, required: bool) -> Self {
        Self {
            present: metrics.idempotency_keys.with_label_values(&[&**workflow]),
            missing: metrics
                .idempotency_missing
                .with_label_values(&[&**workflow]),
            workflow: workflow.clone(),
            keys_required: required,
            last_warning_ms: Arc::default(),
            spans: metrics.spans().clone(),
        }
    }

    /// Stamps messages that have no ingest time yet.
    pub(crate) fn apply(&self, messages: &mut [Message]) {
        let now_ms = clock::now_ms();
        let (mut present, mut missing) = (0, 0);
        let is_tracing = self.spans.is_enabled();
        // A message with an ingest time has already been stamped.
        for message in messages
            .iter_mut()
            .filter(|message| message.ingest_time_ms == 0)
        {
            message.ingest_time_ms = now_ms;
            if message.id.is_empty() {
                missing += 1;
                message.id = uuid::Uuid::now_v7().to_string().into();
            } else {
                present += message.row_count() as u64;
            }
            if is_tracing {
                self.spans.received(&self.workflow, message);
            }
        }
        self.present.inc_by(present);
        if missing > 0 {
            self.missing.inc_by(missing);
            self.warn(now_ms, missing);
        }
    }

    fn warn(&self, now_ms: i64, missing: u64) {
        let elapsed_ms = now_ms - self.last_warning_ms.load(Ordering::Relaxed);
        if self.keys_required && elapsed_ms >= WARN_INTERVAL.as_millis() as i64 {
            self.last_warning_ms.store(now_ms, Ordering::Relaxed);
            tracing::warn!(
                workflow = %self.workflow, messages = missing, total = self.missing.get(),
                "messages without an idempotency key were assigned new IDs; resending them will \
                 create duplicates"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_once_and_counts_missing_keys() {
        let metrics = EngineMetrics::new();
        let stamper = IngestStamper::new(&"w".into(), &metrics, true);
        let mut messages = [
            Message::new("mine", ""),
            Message::new("", ""),
            Message::new("", ""),
        ];
        stamper.apply(&mut messages);
        let stamped_once = messages.clone();
        stamper.apply(&mut messages);
        assert_eq!(messages, stamped_once);
        assert_eq!(messages[0].id, "mine");
        assert!(messages[1].id < messages[2].id, "new ids increase");
        assert!(messages.iter().all(|message| message.ingest_time_ms > 0));
        assert_eq!((stamper.present.get(), stamper.missing.get()), (1, 2));
    }
}
