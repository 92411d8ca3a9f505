//! Publishes the source's status and its notices.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use hermod_sdk::{SnapshotProgress, SourceGauge, SourceReport, TablePhase, TableReport};

use super::{BinlogTask, BinlogTaskState};
use crate::source::{
    catalog::{TableName, qualified_name},
    position::{MysqlCdcPosition, timestamp_after},
    snapshot::ChunkedSnapshot,
    stream::decoder::BinlogDecoder,
};

/// Minimum interval between routine updates.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

impl BinlogTask {
    /// Updates the status report if it is due, or if there are notices.
    pub(super) fn update_report(&self, state: &mut BinlogTaskState, decoder: &mut BinlogDecoder) {
        state.is_report_stale = true;
        if !decoder.notices.is_empty() || state.next_report_at <= Instant::now() {
            self.publish_report(state, decoder);
        }
    }

    /// Updates the status report, and only then hands out the notices that it reflects.
    pub(super) fn publish_report(&self, state: &mut BinlogTaskState, decoder: &mut BinlogDecoder) {
        state.is_report_stale = false;
        state.next_report_at = Instant::now() + REPORT_INTERVAL;
        let position = decoder.position();
        let mut report = SourceReport::default();
        report.phase = "streaming changes".into();
        report.warning = warning(&position, decoder.warning.as_deref());
        report.tables = table_reports(&position, state.snapshot.as_ref(), decoder);
        let lag = (timestamp_after(0) / 1000) as i64 - i64::from(decoder.last_event_seconds);
        if decoder.last_event_seconds > 0 {
            let gauge = SourceGauge::new("last_change_age_seconds", lag.max(0) as f64);
            report.gauges.push(gauge);
        }
        if let Some(snapshot) = &state.snapshot {
            report.phase = "snapshotting and streaming changes".into();
            let mut progress = SnapshotProgress::default();
            progress.rows_done = snapshot.progress().rows;
            progress.rows = state.total_rows.max(progress.rows_done);
            progress.tables = state.total_tables;
            progress.tables_done = state.total_tables.saturating_sub(snapshot.tables_left());
            progress.began_ms = state.started_ms;
            report.snapshot = Some(progress);
        }
        self.report.send_replace(report);
        for notice in decoder.notices.drain(..) {
            // I9: if nobody takes the notices, the report still shows the diverged tables.
            self.notices.try_send(notice).ok();
        }
    }

    /// Shows that a queued table is being snapshotted. A new report lists all tables, so the last one
    /// is amended if it already has the table as pending.
    pub(super) fn report_snapshot_start(
        &self,
        table: &TableName,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) {
        let name = qualified_name(table);
        let is_current = decoder.notices.is_empty() && Instant::now() < state.next_report_at;
        if is_current && self.start_pending(&name) {
            state.is_report_stale = true;
        } else {
            self.publish_report(state, decoder);
            self.start_pending(&name);
        }
    }

    fn start_pending(&self, name: &str) -> bool {
        self.report.send_if_modified(|report| {
            let tables = &mut report.tables;
            match tables.binary_search_by(|table| (*table.name).cmp(name)) {
                Ok(index) if tables[index].phase == TablePhase::Pending => {
                    tables[index].phase = TablePhase::Snapshotting;
                    true
                }
                _ => false,
            }
        })
    }
}

fn warning(position: &MysqlCdcPosition, latest: Option<&str>) -> Option<String> {
    let Some((table, reason)) = position.diverged.first() else {
        return latest.map(str::to_owned);
    };
    let name = qualified_name(table);
    let others = match position.diverged.len() - 1 {
        0 => String::new(),
        count => format!(", like {count} more"),
    };
    let mut text =
        format!("`{name}` has diverged{others} (re-snapshot it, or stop capturing it): {reason}");
    if let Some(latest) = latest {
        text.push_str(&format!("; {latest}"));
    }
    Some(text)
}

fn table_reports(
    position: &MysqlCdcPosition,
    snapshot: Option<&ChunkedSnapshot>,
    decoder: &BinlogDecoder,
) -> Vec<TableReport> {
    let mut reports = TableReports::default();
    for (name, tracked) in &decoder.schemas.tables {
        let report = reports.entry(name);
        report.rows_copied = tracked.rows_copied;
        report.rows_estimated = tracked.rows_estimated;
    }
    for request in &position.again {
        reports.entry(&request.table_name()).phase = TablePhase::Pending;
    }
    for (name, phase) in snapshot.map_or_default(ChunkedSnapshot::phases) {
        reports.entry(&name).phase = phase;
    }
    // A diverged table is listed even if it no longer exists.
    for (name, reason) in &position.diverged {
        reports.entry(name).diverged = Some(reason.clone());
    }
    reports.0.into_values().collect()
}

/// Reports by qualified name.
#[derive(Default)]
struct TableReports(BTreeMap<String, TableReport>);

impl TableReports {
    fn entry(&mut self, table: &TableName) -> &mut TableReport {
        let entry = self.0.entry(qualified_name(table));
        entry.or_insert_with_key(|name| TableReport::new(name.as_str(), TablePhase::Streaming))
    }
}
