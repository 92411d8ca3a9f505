//! Marks the tables whose changes a sink cannot follow, before their records are written (I12).

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{ColumnChange, Message, MessageMetadata, SinkRecord, TableEvent, TableEventKind};

use super::{LATE_REPLAY_REASON, SinkTables};
use crate::{
    graph::DIVERGED_REASON, plan::follows_row_exits, primitives::stop::StopReason,
    tables::is_table_change,
};

impl SinkTables {
    /// Removes the records that the sink must not receive, and marks the tables that this affects.
    pub(in crate::delivery) async fn screen(
        &self,
        records: &mut Vec<SinkRecord>,
    ) -> Result<(), StopReason> {
        if !records.iter().any(|SinkRecord { message, .. }| {
            is_table_change(message) || message.row().is_some() || message.table_event().is_some()
        }) {
            return Ok(());
        }

        Box::pin(self.resends.drop_outdated_changes(self, records)).await?;
        records.retain(|record| {
            let is_supported = self.unsupported_event(&record.message).is_none();
            if !is_supported {
                self.record_unsupported(&record.message);
                self.record_left_out(record.seq);
            }
            is_supported
        });
        self.record_unfollowed(records, TableEventKind::SchemaChange);
        self.take_row_notices(records);
        self.check_replay_order(records);
        self.overtaking
            .check_unindexed_replays(self, records)
            .await?;
        self.save_marks().await
    }

    /// Records the outcome of a message that is kept from the sink.
    pub(super) fn record_left_out(&self, seq: u64) {
        self.progress.outcomes().record_skipped(&self.sink, seq);
    }

    /// Returns the kind of a message's event, if the user's change would be lost on this sink. A
    /// truncate that only precedes a snapshot is nothing that the user did.
    pub(in crate::delivery) fn unapplicable_change(
        &self,
        message: &Message,
    ) -> Option<TableEventKind> {
        self.unsupported_event(message)
            .filter(|kind| kind.changes_rows() && !precedes_snapshot(message))
    }

    fn unsupported_event(&self, message: &Message) -> Option<TableEventKind> {
        let kind = message.table_event()?.kind();
        let is_supported = self.terms.events.contains(&kind)
            || (self.terms.truncates_before_snapshot && precedes_snapshot(message));
        (!is_supported).then_some(kind)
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
    fn take_row_notices(&self, records: &mut Vec<SinkRecord>) {
        if !follows_row_exits(&self.terms) {
            return;
        }
        records.retain(|SinkRecord { seq, message }| {
            let reason = message.metadata.get(DIVERGED_REASON);
            let reason =
                reason.filter(|_| message.row().is_some() && message.table_event().is_none());
            if let Some(reason) = reason {
                self.diverge(message, DivergenceCause::Step, reason);
                self.record_left_out(*seq);
            }
            reason.is_none()
        });
    }

    /// Records an event that is skipped because the sink does not support it.
    fn record_unsupported(&self, message: &Message) {
        let reason = match message.table_event() {
            Some(TableEvent::Truncate {
                before_snapshot: false,
                ..
            }) => "a truncate was skipped because of `on_table_event: ignore`".to_owned(),
            Some(TableEvent::Truncate { .. })
                if self.stores_rows || follows_row_exits(&self.terms) =>
            {
                "the table is snapshotted again, but the sink cannot truncate its copy first, so \
                 rows that no longer exist may remain"
                    .to_owned()
            }
            Some(TableEvent::SchemaChange { changes, .. }) if self.stores_rows => {
                let Some(change) = changes.iter().find_map(describe_rewrite) else {
                    return;
                };
                format!("{change}, but the sink cannot update the rows it already has")
            }
            _ => return,
        };
        self.diverge(message, DivergenceCause::Skipped, &reason);
    }

    /// Handles dead letters that are replayed on the wrong side of an event that changes a table's
    /// existing rows (I4: a dead letter leaves the order).
    ///
    /// A replayed truncate is removed, because it would delete the rows written since. Other
    /// replays are written, and mark the table as diverged.
    fn check_replay_order(&self, records: &mut Vec<SinkRecord>) {
        let tracker = &self.store.tracker;
        let queue = self.dead_letters.as_ref();
        let has_dead_letters = queue.is_some_and(|queue| queue.bounds().1 > 0);
        let mut rewrite_ms = tracker.latest_rewrite_ms();
        records.retain_mut(|SinkRecord { seq, message }| {
            // The last test reads the log.
            let is_replay = || {
                has_dead_letters
                    && message.position.is_none()
                    && self.buffer.replay_of(*seq).is_some()
            };
            let Some(event) = message.table_event() else {
                if has_dead_letters
                    && message.ingest_time_ms <= rewrite_ms
                    && self.stores_rows
                    && tracker.precedes_rewrite(message)
                    && is_replay()
                {
                    self.diverge(message, DivergenceCause::Replay, LATE_REPLAY_REASON);
                    if self.terms.keeps_history {
                        message.metadata.set(MessageMetadata::OVERTAKEN, "true");
                    }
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
            if is_truncate {
                self.record_left_out(*seq);
            }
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

fn precedes_snapshot(message: &Message) -> bool {
    matches!(
        message.table_event(),
        Some(TableEvent::Truncate {
            before_snapshot: true,
            ..
        })
    )
}
