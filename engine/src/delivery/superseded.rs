//! Discards the dead letters that a truncate has made obsolete (I12).
//!
//! Had such a change been written, the truncate would have removed it. Left open, it would hold back
//! the new rows with its key, and its replay would restore a row that no longer exists.

use hermod_sdk::{Message, SinkRecord, TableEvent, TableNotice, TableNoticeKind};

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::graph::DIVERGED_REASON;

impl SinkDelivery {
    fn may_supersede(&self, message: &Message) -> bool {
        matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
            && !self.factory.terms().keeps_history
            && message.metadata.get(DIVERGED_REASON).is_none()
            && self.tables.tracker.may_have_dead_letters(message)
    }

    /// Splits a batch after its first truncate that may supersede dead letters. No later row must
    /// become a dead letter before those are discarded.
    pub(super) fn split_after_truncate(
        &self,
        batch: PendingBatch,
    ) -> (PendingBatch, Option<PendingBatch>) {
        let mut records = batch.records().iter();
        match records.position(|record| self.may_supersede(&record.message)) {
            Some(index) => batch.split_leading(index + 1),
            None => (batch, None),
        }
    }

    /// Discards the table's dead letters if the records end with a truncate that the sink has applied.
    pub(super) async fn discard_superseded(&self, records: &[SinkRecord], notices: &[TableNotice]) {
        let (Some(queue), Some(last)) = (&self.dead_letters, records.last()) else {
            return;
        };
        let truncate = &last.message;
        if !self.may_supersede(truncate) {
            return;
        }
        let table = truncate.qualified_table();
        let latest = notices.iter().rfind(|notice| notice.table == table);
        if latest.is_none_or(|notice| notice.kind != TableNoticeKind::Reset) {
            return;
        }
        match queue.discard_before(truncate, &self.id).await {
            Ok(0) => {}
            Ok(count) => {
                let detail = format!(
                    "discarded {count} dead letter{} from before the table was truncated",
                    if count == 1 { "" } else { "s" }
                );
                tracing::warn!(workflow = %self.workflow, sink = %self.id, %table, "{detail}");
                let notice = TableNotice::new(table, TableNoticeKind::SchemaChanged, detail);
                self.tables.tracker.apply_notices(Some(&self.id), &[notice]);
            }
            // They stay open, and keep the table marked.
            Err(error) => tracing::warn!(
                workflow = %self.workflow, sink = %self.id, %table, %error,
                "cannot discard the dead letters from before the table was truncated"
            ),
        }
    }
}
