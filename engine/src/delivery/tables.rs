//! Records what a sink writer does that makes a copy differ from its table (I12).

use hermod_sdk::{
    ColumnChange, CommittedOffset, DeliveryGuarantee, Message, Sink, SinkRecord, TableEvent,
    TableEventKind, TableNotice,
};

use super::SinkDelivery;
use crate::{
    dead_letter::DeadLetterEntry,
    graph::DIVERGED_REASON,
    plan::stores_rows,
    primitives::stop::StopReason,
    tables::{SaveUrgency, is_table_change, status::DivergenceCause},
};

pub(super) const LATE_REPLAY_REASON: &str =
    "a dead letter was replayed after a later change of its row, a truncate or a schema change";

impl SinkDelivery {
    /// Takes the sink's notices about the records it was just given, and stores any new divergence.
    pub(super) async fn collect_notices(
        &self,
        sink: &mut dyn Sink,
        records: &[SinkRecord],
    ) -> Result<Vec<TableNotice>, StopReason> {
        self.duplicates
            .record(&self.workflow, &self.id, &sink.take_duplicates());
        let notices = sink.take_notices();
        self.tables.tracker.apply_notices(Some(&self.id), &notices);
        // After the notices, because the reset for such a truncate repairs nothing.
        self.record_unfollowed(records, TableEventKind::Truncate);
        self.save_divergences().await?;
        Ok(notices)
    }

    /// I12: a divergence is durable before the cursor passes the message that caused it.
    pub(super) async fn save_divergences(&self) -> Result<(), StopReason> {
        self.tables.save(SaveUrgency::Now).await
    }

    pub(super) fn diverge(&self, message: &Message, cause: DivergenceCause, reason: &str) {
        if is_table_change(message) {
            let table = message.qualified_table();
            self.tables.tracker.diverge(&table, cause, &self.id, reason);
        }
    }

    /// Records the events of one kind that a step could not follow.
    pub(super) fn record_unfollowed(&self, records: &[SinkRecord], kind: TableEventKind) {
        for SinkRecord { message, .. } in records {
            if message.table_event().map(TableEvent::kind) == Some(kind)
                && let Some(reason) = message.metadata.get(DIVERGED_REASON)
            {
                self.diverge(message, DivergenceCause::Step, reason);
            }
        }
    }

    /// Records and removes the changes that a step has sent only to say that it could not follow them.
    pub(super) fn take_row_notices(&self, records: &mut Vec<SinkRecord>) {
        let terms = self.factory.terms();
        if !terms.replaces_rows && !terms.keeps_history {
            return;
        }
        records.retain(|SinkRecord { message, .. }| {
            let reason = message.metadata.get(DIVERGED_REASON);
            let reason =
                reason.filter(|_| message.row().is_some() && message.table_event().is_none());
            if let Some(reason) = reason {
                self.diverge(message, DivergenceCause::Step, reason);
            }
            reason.is_none()
        });
    }

    pub(super) fn stores_rows(&self) -> bool {
        stores_rows(&*self.factory)
    }

    /// Returns whether the sink's target holds tables together with their committed offset.
    fn commits_tables(&self) -> bool {
        self.factory.repeats() == DeliveryGuarantee::Transactional
            && self.stores_rows()
            && self
                .factory
                .terms()
                .events
                .contains(&TableEventKind::Truncate)
    }

    /// Marks all tables as diverged if a sink that was just opened has lost what it had committed.
    pub(super) async fn check_committed(
        &self,
        found: &[CommittedOffset],
    ) -> Result<(), StopReason> {
        if !self.commits_tables() {
            return Ok(());
        }
        self.tables.tracker.check_committed(&self.id, found);
        self.save_divergences().await
    }

    /// Records that the sink has written all of these records.
    pub(super) fn record_committed(&self, records: &[SinkRecord]) {
        if let Some(last) = records.last().filter(|_| self.commits_tables()) {
            let tracker = &self.tables.tracker;
            tracker.record_committed(&self.id, &self.context.stream, last.seq);
        }
    }

    /// Records an event that is skipped because the sink does not support it.
    pub(super) fn record_unsupported(&self, message: &Message) {
        let reason = match message.table_event() {
            Some(TableEvent::Truncate {
                before_snapshot: false,
                ..
            }) => "a truncate was skipped because of `on_table_event: ignore`".to_owned(),
            _ if !self.stores_rows() => return,
            Some(TableEvent::Truncate { .. }) => {
                "the table is snapshotted again, but the sink cannot truncate its copy first, so \
                 rows that no longer exist may remain"
                    .to_owned()
            }
            Some(TableEvent::SchemaChange { changes, .. }) => {
                let Some(change) = changes.iter().find_map(describe_rewrite) else {
                    return;
                };
                format!("{change}, but the sink cannot update the rows it already has")
            }
            _ => return,
        };
        self.diverge(message, DivergenceCause::Skipped, &reason);
    }

    /// Records the messages that a user chose to skip.
    pub(super) fn record_skipped(&self, records: &[SinkRecord]) {
        let reason = "some of its changes were skipped at a user's request";
        for run in records.chunk_by(|a, b| a.message.has_same_table(&b.message)) {
            if let Some(record) = run.iter().find(|record| is_table_change(&record.message)) {
                self.diverge(&record.message, DivergenceCause::Skipped, reason);
            }
        }
    }

    /// Makes the tables of new dead letters known, so that those are counted.
    pub(super) fn track_dead_letters(&self, entries: &[DeadLetterEntry]) {
        for entry in entries {
            if is_table_change(&entry.message) {
                self.tables.tracker.track_dead_letter(&entry.message);
            }
        }
    }

    /// Handles dead letters that are replayed on the wrong side of an event that changes a table's
    /// existing rows (I4: a dead letter leaves the order).
    ///
    /// A replayed truncate is removed, because it would delete the rows written since. Other
    /// replays are written, and mark the table as diverged.
    pub(super) fn check_replay_order(&self, records: &mut Vec<SinkRecord>) {
        let tracker = &self.tables.tracker;
        let queue = self.dead_letters.as_ref();
        let has_dead_letters = queue.is_some_and(|queue| queue.bounds().1 > 0);
        let mut rewrite_ms = tracker.latest_rewrite_ms();
        records.retain(|SinkRecord { seq, message }| {
            // The last test reads the log.
            let is_replay = || {
                has_dead_letters
                    && message.position.is_none()
                    && self.buffer.replay_of(*seq).is_some()
            };
            let Some(event) = message.table_event() else {
                if has_dead_letters
                    && message.ingest_time_ms <= rewrite_ms
                    && self.stores_rows()
                    && tracker.precedes_rewrite(message)
                    && is_replay()
                {
                    self.diverge(message, DivergenceCause::Replay, LATE_REPLAY_REASON);
                }
                return true;
            };
            if !rewrites_rows(event) || !is_table_change(message) {
                return true;
            }
            if !is_replay() {
                tracker.record_rewrite(message);
                rewrite_ms = rewrite_ms.max(message.ingest_time_ms);
                return true;
            }
            let is_truncate = event.kind().changes_rows();
            let reason = if is_truncate {
                "a replayed truncate was skipped, because it would delete newer rows"
            } else {
                "a schema change was replayed after newer rows"
            };
            self.diverge(message, DivergenceCause::Replay, reason);
            !is_truncate
        });
    }
}

/// Returns whether an event changes the rows that a target already has.
fn rewrites_rows(event: &TableEvent) -> bool {
    match event {
        TableEvent::SchemaChange { changes, .. } => changes
            .iter()
            .any(|change| describe_rewrite(change).is_some()),
        _ => event.kind().changes_rows(),
    }
}

/// Describes a column change, if it affects existing rows.
fn describe_rewrite(change: &ColumnChange) -> Option<String> {
    match change {
        ColumnChange::Added { column, value } if !value.is_null() => {
            Some(format!("column `{column}` was added with a default"))
        }
        ColumnChange::Renamed { from, to } => {
            Some(format!("column `{from}` was renamed to `{to}`"))
        }
        _ => None,
    }
}
