//! Tells the user what happened to tables, and records those that have diverged (I12).

use hermod_sdk::{TableNotice, TableNoticeKind};

use super::BinlogDecoder;
use crate::source::{
    catalog::{TableName, qualified_name},
    position::MysqlSnapshotRequest,
};

impl BinlogDecoder {
    /// Warns the user about a change that produces no message.
    pub(super) fn warn(&mut self, start: u64, warning: &str) {
        let place = format!("{}:{start}", self.position.file);
        tracing::warn!(%place, "{warning}");
        self.warning = Some(format!("at binlog position `{place}`: {warning}"));
    }

    pub(crate) fn notify(
        &mut self,
        table: &TableName,
        kind: TableNoticeKind,
        detail: impl Into<String>,
    ) {
        let notice = TableNotice::new(qualified_name(table), kind, detail);
        self.notices.push(notice);
    }

    pub(super) fn notify_change(
        &mut self,
        table: &TableName,
        detail: String,
        columns: Vec<String>,
    ) {
        let notice = TableNotice::schema_changed(qualified_name(table), detail, columns);
        self.notices.push(notice);
    }

    /// Marks a table as diverged until its copies are truncated. The first reason is kept.
    pub(crate) fn diverge(&mut self, table: &TableName, reason: String) {
        if self.position.has_diverged(&table.0, &table.1) {
            return;
        }
        tracing::warn!(
            table = qualified_name(table),
            "table has diverged: {reason}"
        );
        self.notify(table, TableNoticeKind::Diverged, reason.clone());
        self.position.diverged.push((table.clone(), reason));
        self.has_unsaved_request = true;
    }

    pub(super) fn diverge_without_snapshot(&mut self, table: &TableName, reason: &str) {
        let reason = format!("{reason}, and `snapshot` does not allow automatic snapshots");
        self.diverge(table, reason);
    }

    /// Records that a table's copies are about to be truncated.
    pub(crate) fn reset(&mut self, table: &TableName, reason: &str) {
        self.position.diverged.retain(|(other, _)| other != table);
        // The workflow may have marked it too, as after a gap.
        self.notify(table, TableNoticeKind::Reset, reason);
    }

    /// Queues a snapshot of a table whose copies have wrong rows, or marks it as diverged.
    pub(crate) fn resnapshot(&mut self, table: &TableName, reason: &str) {
        if !self.settings.snapshots_automatically {
            self.diverge_without_snapshot(table, reason);
            return;
        }
        tracing::warn!(
            table = qualified_name(table),
            "{reason}; queuing a snapshot"
        );
        self.request_snapshot(MysqlSnapshotRequest::following(table.clone(), true));
    }
}
