//! How far a table's snapshot has come on its way from the source to the sinks.

use std::collections::BTreeMap;

use hermod_model::operations::TableStatus;
use hermod_sdk::{TablePhase, TableReport};
use serde::{Deserialize, Serialize};

/// How long rows must have been arriving before their rate is trusted.
const RATE_WINDOW_MS_MIN: u64 = 1_000;

/// Where the rows of a table's latest snapshot are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum SnapshotStage {
    /// The source has never listed the table.
    #[default]
    Unlisted,
    /// The source has yet to start.
    Pending,
    /// The source is reading.
    Reading,
    /// The source has read all rows, and some are still in the buffer.
    Delivering,
    /// Every sink has settled them.
    Delivered,
}

/// The progress of a table's latest snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct TableSnapshot {
    pub(super) stage: SnapshotStage,
    /// Whether no changes follow it.
    pub(super) is_final: bool,
    /// Number of its rows that each sink has written.
    pub(super) rows: BTreeMap<String, u64>,
    rows_estimated: Option<u64>,
    /// Sequence number of its first message, until every sink has passed that.
    first_seq: Option<u64>,
    /// Sequence number after its last message so far.
    end_seq: Option<u64>,
    /// Number of rows that the source has read, which corrects an estimate that is too low.
    #[serde(skip)]
    rows_read: u64,
    /// When the first rows of this run arrived, and how many the sinks had then.
    #[serde(skip)]
    rate_origin: Option<(i64, u64)>,
    /// Whether a truncate has been read since, so that further rows start a new snapshot.
    #[serde(skip)]
    is_truncated: bool,
    /// Whether some of its messages are waiting for space in the buffer.
    #[serde(skip)]
    is_appending: bool,
}

/// What one batch of the source has for a table's snapshot.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SnapshotMessages {
    pub(super) has_rows: bool,
    pub(super) has_truncate: bool,
    /// The first and the last of its rows and table events, as indexes in the batch.
    pub(super) first: u64,
    pub(super) last: u64,
}

impl TableSnapshot {
    pub(super) fn is_under_way(&self) -> bool {
        !matches!(
            self.stage,
            SnapshotStage::Unlisted | SnapshotStage::Delivered
        )
    }

    /// Forgets the stored sequence numbers that may no longer hold.
    pub(super) fn resume(&mut self, is_same_buffer: bool) {
        if !is_same_buffer {
            self.first_seq = None;
        }
        if !is_same_buffer || self.stage != SnapshotStage::Delivering {
            self.end_seq = None;
        }
    }

    pub(super) fn apply_report(&mut self, report: &TableReport) {
        self.rows_read = report.rows_copied;
        self.rows_estimated = report.rows_estimated.or(self.rows_estimated);
        self.is_final = report.phase == TablePhase::Copied;
        match report.phase {
            TablePhase::Pending => self.enter(SnapshotStage::Pending),
            TablePhase::Snapshotting => self.enter(SnapshotStage::Reading),
            _ if self.stage == SnapshotStage::Delivered => {}
            _ => self.stage = SnapshotStage::Delivering,
        }
    }

    fn enter(&mut self, stage: SnapshotStage) {
        if self.stage == SnapshotStage::Delivered {
            self.rows.clear();
        }
        self.stage = stage;
    }

    /// Notes messages that are about to be appended to the buffer. Returns whether they belong to a
    /// snapshot, unlike the rows that a repair reads again.
    pub(super) fn begin_append(&mut self, messages: SnapshotMessages) -> bool {
        if self.stage == SnapshotStage::Delivered {
            self.is_truncated |= messages.has_truncate;
            if !(self.is_truncated && messages.has_rows) {
                return false;
            }
            // The snapshot of a small table starts and ends between two reports.
            self.enter(SnapshotStage::Reading);
        }
        self.is_appending = true;
        true
    }

    /// Notes that the batch is in the buffer, starting at `batch_seq`.
    pub(super) fn end_append(&mut self, messages: SnapshotMessages, batch_seq: u64) {
        self.is_appending = false;
        if self.end_seq.is_none() && self.rows.is_empty() {
            self.first_seq.get_or_insert(batch_seq + messages.first);
        }
        self.end_seq = Some(batch_seq + messages.last + 1);
    }

    /// Counts rows that a sink has written.
    pub(super) fn count_written(&mut self, sink: &str, rows: u64, now_ms: i64) {
        *self.rows.entry(sink.to_owned()).or_default() += rows;
        if self.rate_origin.is_none() {
            self.rate_origin = Some((now_ms, self.rows_written()));
        }
    }

    pub(super) fn record_truncate(&mut self, sink: &str) {
        self.rows.insert(sink.to_owned(), 0);
        self.rate_origin = None;
    }

    /// Follows the slowest sink's cursor. Returns whether that completes the snapshot.
    pub(super) fn advance(&mut self, delivered: u64, buffer_end: u64) -> bool {
        self.first_seq.take_if(|first| delivered > *first);
        if self.stage != SnapshotStage::Delivering || self.is_appending {
            return false;
        }
        // A crash may have cut off the end of the buffer.
        if delivered < buffer_end.min(*self.end_seq.get_or_insert(buffer_end)) {
            return false;
        }

        *self = Self {
            stage: SnapshotStage::Delivered,
            is_final: self.is_final,
            rows: std::mem::take(&mut self.rows),
            rows_estimated: self.rows_estimated,
            ..Self::default()
        };
        true
    }

    fn rows_written(&self) -> u64 {
        self.rows.values().copied().min().unwrap_or(0)
    }

    /// Returns a status with only the phase and the progress, as the slowest sink has them.
    pub(super) fn to_status(&self, now_ms: i64) -> TableStatus {
        let is_queued = self.is_under_way() && self.first_seq.is_some();
        let rows = if is_queued { 0 } else { self.rows_written() };
        let phase = match self.stage {
            SnapshotStage::Unlisted => None,
            SnapshotStage::Delivered if self.is_final => Some(TablePhase::Copied),
            SnapshotStage::Delivered => Some(TablePhase::Streaming),
            stage if is_queued || (stage == SnapshotStage::Pending && rows == 0) => {
                Some(TablePhase::Pending)
            }
            _ => Some(TablePhase::Snapshotting),
        };

        let total = self
            .expected_rows()
            .filter(|total| self.is_under_way() && *total > 0);
        let mut status = TableStatus::default();
        status.phase = phase;
        status.rows_copied = rows;
        status.rows_estimated = total.map(|total| total.max(rows)).or(self.rows_estimated);
        status.percent = total.map(|total| (rows.saturating_mul(100) / total).min(99) as u8);
        status.time_left_ms = total.and_then(|total| self.time_left_ms(rows, total, now_ms));
        status
    }

    fn expected_rows(&self) -> Option<u64> {
        match self.stage {
            // The source's count is still that of the previous snapshot.
            SnapshotStage::Pending => self.rows_estimated,
            SnapshotStage::Delivering => self.rows_estimated.max(Some(self.rows_read)),
            _ => self.rows_estimated.map(|rows| rows.max(self.rows_read)),
        }
    }

    fn time_left_ms(&self, rows: u64, total: u64, now_ms: i64) -> Option<u64> {
        let (origin_ms, origin_rows) = self.rate_origin?;
        let elapsed_ms = u64::try_from(now_ms - origin_ms)
            .ok()
            .filter(|elapsed_ms| *elapsed_ms >= RATE_WINDOW_MS_MIN)?;
        total
            .checked_sub(rows)?
            .saturating_mul(elapsed_ms)
            .checked_div(rows.checked_sub(origin_rows)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_left_follows_the_rate_of_the_sink() {
        let mut report = TableReport::new("t", TablePhase::Snapshotting);
        report.rows_estimated = Some(1_000);
        let mut snapshot = TableSnapshot::default();
        snapshot.apply_report(&report);

        snapshot.count_written("copy", 100, 0);
        assert_eq!(snapshot.to_status(5_000).time_left_ms, None);
        snapshot.count_written("copy", 300, 3_000);
        assert_eq!(snapshot.to_status(3_000).time_left_ms, Some(6_000));
        assert_eq!(snapshot.to_status(3_000).percent, Some(40));

        snapshot.count_written("copy", 900, 4_000);
        assert_eq!(snapshot.to_status(4_000).time_left_ms, None);
        assert_eq!(snapshot.to_status(4_000).percent, Some(99));
    }
}
