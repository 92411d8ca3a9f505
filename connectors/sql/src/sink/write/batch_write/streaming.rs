//! Loads new rows in parts, so that the server inserts one while the next is decoded.

use std::sync::Arc;

use hermod_connectors_kit::outcome::{TransactionProgress, batch_outcome, offset_to_commit};
use hermod_sdk::{Batch, SinkRecord, SinkWriteResult};

use super::{
    SqlBatchWrite,
    decoding::{bodies, decode_changes},
    is_snapshot,
};
use crate::sink::{
    backend::store::SqlSinkConnection, backend::stream_offset::WritePath,
    model::error::SqlTransactionError, rows::coalesce::plain_insert,
    tables::catalog::ResolvedTableMapping,
};

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    /// Returns whether a batch consists of several parts of one table's snapshot, or of new rows
    /// for a configured table.
    pub(super) fn can_stream(&self, batch: &Batch, mappings: &[ResolvedTableMapping]) -> bool {
        let Some(Ok(Some(first))) = mappings.first() else {
            return false;
        };
        if first.configured.is_some() {
            return self.store.can_stream_into(&first.table)
                && batch
                    .records
                    .iter()
                    .all(|record| first.adds_row(&record.message));
        }

        let is_same = |mapping: &ResolvedTableMapping| matches!(mapping, Ok(Some(other)) if Arc::ptr_eq(first, other));
        mappings.len() > S::STREAM_PART_ROWS
            && self.store.can_stream_into(&first.table)
            && !first.table.has_narrowed_key
            && is_snapshot(batch)
            && mappings.iter().all(is_same)
    }

    /// Writes all records in one transaction. Fails with `NeedsFallback` if any of them is not a
    /// complete new row that the table can hold as it is.
    pub(super) async fn attempt_streamed(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> Result<SinkWriteResult, SqlTransactionError> {
        let offset = self.cx.begin(&mut *self.store, batch).await?;
        let unwritten = offset.unwritten(batch);
        let progress = TransactionProgress {
            count: unwritten.len(),
            rejected: None,
        };
        let Some(end) = offset_to_commit(batch, offset.last, &unwritten, &progress) else {
            return Err(SqlTransactionError::NeedsFallback);
        };
        let mappings = &mappings[batch.records.len() - unwritten.len()..];
        self.stream_rows(&unwritten, mappings).await?;
        self.check_definitions(batch, mappings).await?;
        self.cx
            .commit(&mut *self.store, batch, end, WritePath::Streamed)
            .await?;
        self.state.failing_tables.record_success();
        Ok(batch_outcome(batch, offset.last, &progress))
    }

    async fn stream_rows(
        &mut self,
        records: &[&SinkRecord],
        mappings: &[ResolvedTableMapping],
    ) -> Result<(), SqlTransactionError> {
        let mut columns = None;
        for (records, mappings) in records
            .chunks(S::STREAM_PART_ROWS)
            .zip(mappings.chunks(S::STREAM_PART_ROWS))
        {
            let bodies = bodies(records, mappings);
            let (changes, rejected) =
                decode_changes(records, mappings, &bodies, &mut self.needs, self.state);
            let part = plain_insert(&changes).filter(|part| {
                rejected.is_none()
                    && self.needs.is_empty()
                    && *columns.get_or_insert_with(|| part.columns.clone()) == part.columns
            });
            let Some(part) = part else {
                self.store.abort_stream();
                return Err(SqlTransactionError::NeedsFallback);
            };
            self.store.stream_insert(&part).await?;
        }
        Ok(())
    }
}
