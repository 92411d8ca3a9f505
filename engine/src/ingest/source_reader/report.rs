//! Publishes what a source reports about itself: its gauges, warnings and tables.

use std::time::Duration;

use hermod_sdk::{Source, SourceReport};
use tokio::time::{Interval, MissedTickBehavior};

use super::SourceReader;

/// Interval between polls of a source's report.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Schedules polls of a source's report. A source that has never reported anything is not polled,
/// because that would interrupt its reads needlessly.
pub(crate) struct SourceReportTimer {
    interval: Interval,
    pub(super) has_reported: bool,
}

impl SourceReportTimer {
    pub(crate) fn new() -> Self {
        let mut interval = tokio::time::interval(REPORT_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            interval,
            has_reported: false,
        }
    }

    /// Waits until the next poll is due.
    pub(super) async fn tick(&mut self) {
        if !self.has_reported {
            return std::future::pending().await;
        }
        self.interval.tick().await;
    }
}

impl SourceReader {
    pub(super) fn collect_notices(&self, source: &mut dyn Source) {
        let notices = source.take_notices();
        self.tables.tracker.apply_notices(None, &notices);
    }

    /// Publishes the source's report, gauges and tables.
    pub(super) fn publish_report(&mut self, source: &mut dyn Source) {
        // First, so that the report is not older than a reset.
        self.collect_notices(source);
        let mut report = source.report();
        if report.warning.is_none() {
            report.warning.clone_from(&self.oversized.latest_warning);
        }
        self.report_timer.has_reported |= report != SourceReport::default();
        let tables = std::mem::take(&mut report.tables);
        self.tables.tracker.apply_listing(&tables);
        for gauge in &report.gauges {
            let labels = [&*self.context.workflow, &*self.context.source, &*gauge.name];
            let metric = self.metrics.source_gauges.with_label_values(&labels);
            metric.set(gauge.value);
        }
        self.mailbox.set_report(report);
    }
}
