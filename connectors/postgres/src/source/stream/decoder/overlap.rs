//! I12: handles the changes that a resumed initial snapshot has already seen; see
//! [`SnapshotOverlap`](crate::source::position::SnapshotOverlap).

use super::PgoutputDecoder;
use crate::source::{codec::relation::PgTableSchema, position::lsn::Lsn};

impl PgoutputDecoder {
    /// Has a table read again if the snapshot may lack the row that is about to be updated or
    /// deleted. The change is then withheld.
    #[inline]
    pub(super) fn reload_if_row_was_missed(&mut self, table: &PgTableSchema) {
        let (Some(overlap), Some(transaction)) = (self.output.base().overlap, &self.transaction)
        else {
            return;
        };
        let is_missed = table.key.is_empty() && overlap.contains(table.id, transaction.commit);
        if !is_missed || self.is_withheld(table) {
            return;
        }

        tracing::warn!(
            table = format!("{}.{}", table.schema, table.name),
            "a table without a key changed before its snapshot resumed; it is snapshotted again"
        );
        let mut base = self.output.base().clone();
        base.reload(table.id, |_| false);
        self.update_queue(base);
    }

    /// Removes the overlap from the position, if the output has been sent up to its end.
    pub(super) fn forget_overlap(&mut self, sent: Lsn) {
        let base = self.output.base();
        if base.overlap.is_some_and(|overlap| overlap.until <= sent) {
            let mut base = base.clone();
            base.overlap = None;
            self.output.set_base(base);
        }
    }
}
