//! Discards the dead letters that a truncate has made obsolete (I12).
//!
//! Had such a change been written, the truncate would have removed it. Left open, it would hold back
//! the new rows with its key, and its replay would restore a row that no longer exists.

use hermod_sdk::{
    Message, RecordOutcome, SinkRecord, SinkWriteResult, TableNotice, TableNoticeKind,
};

use super::{SinkTables, row_versions::is_truncate};
use crate::{delivery::pending_batch::PendingBatch, graph::DIVERGED_REASON};

impl SinkTables {
    fn empties_copy(&self, message: &Message) -> bool {
        is_followed_truncate(message) && !self.terms.keeps_history
    }

    /// Splits a batch after its first truncate that may supersede dead letters, so that the later
    /// rows do not wait behind those.
    pub(in crate::delivery) fn split_after_truncate(
        &self,
        batch: PendingBatch,
    ) -> (PendingBatch, Option<PendingBatch>) {
        let may_supersede = |message: &Message| {
            self.empties_copy(message) && self.store.tracker.may_have_dead_letters(message)
        };
        let index = batch.messages().position(may_supersede);
        match index {
            Some(index) => batch.split_leading(index + 1),
            None => (batch, None),
        }
    }

    /// For each truncate that the sink has just applied, discards the table's earlier dead letters
    /// and withdraws its earlier rejections in the same batch.
    pub(super) async fn supersede(
        &self,
        records: &[SinkRecord],
        result: &mut SinkWriteResult,
        notices: &[TableNotice],
    ) {
        if notices.is_empty() {
            return;
        }
        for (index, SinkRecord { message, .. }) in records.iter().enumerate() {
            if !is_followed_truncate(message) || !was_reset(message, notices) {
                continue;
            }
            self.store.tracker.record_emptied(message, &self.sink);
            if self.terms.keeps_history {
                continue;
            }

            if let SinkWriteResult::Each(outcomes) = result {
                if !matches!(outcomes.get(index), Some(RecordOutcome::Written)) {
                    continue;
                }
                for (earlier, outcome) in records[..index].iter().zip(outcomes) {
                    if matches!(outcome, RecordOutcome::Rejected { .. })
                        && earlier.message.table_event().is_none()
                        && earlier.message.has_same_table(message)
                    {
                        *outcome = RecordOutcome::Written;
                    }
                }
            }
            if self.store.tracker.may_have_dead_letters(message) {
                self.discard_before(message).await;
            }
        }
    }

    async fn discard_before(&self, truncate: &Message) {
        let Some(queue) = &self.dead_letters else {
            return;
        };
        let table = truncate.qualified_table();
        match queue.discard_before(truncate, &self.sink).await {
            Ok(0) => {}
            Ok(count) => {
                let detail = format!(
                    "discarded {count} dead letter{} from before the table was truncated",
                    if count == 1 { "" } else { "s" }
                );
                tracing::warn!(workflow = %self.workflow, sink = %self.sink, %table, "{detail}");
                let notice = TableNotice::new(table, TableNoticeKind::SchemaChanged, detail);
                self.store
                    .tracker
                    .apply_notices(Some(&self.sink), &[notice]);
            }
            // They stay open, and keep the table marked.
            Err(error) => tracing::warn!(
                workflow = %self.workflow, sink = %self.sink, %table, %error,
                "cannot discard the dead letters from before the table was truncated"
            ),
        }
    }
}

/// Returns whether a message is a truncate that every step could follow.
fn is_followed_truncate(message: &Message) -> bool {
    is_truncate(message) && message.metadata.get(DIVERGED_REASON).is_none()
}

/// Returns whether the sink's last word on a truncate's table is that it was emptied.
fn was_reset(truncate: &Message, notices: &[TableNotice]) -> bool {
    let table = truncate.qualified_table();
    let mut notices = notices.iter().filter(|notice| notice.table == table);
    let latest = notices.rfind(|notice| {
        matches!(
            notice.kind,
            TableNoticeKind::Reset | TableNoticeKind::Diverged
        )
    });
    latest.is_some_and(|notice| notice.kind == TableNoticeKind::Reset)
}
