//! Loads a stream of blocks in one transaction, or declines it.
//!
//! Declined blocks come back as rows, so existing keys, rejected rows and columns that need altering
//! are all left to the ordinary write.

use std::sync::Arc;

use hermod_sdk::{Batch, BlockStream, BlockWriteResult, ConnectorError, SinkWriteResult};

use super::{SqlBatchWrite, segment::resolve_tables};
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{block::SqlBlockLoad, error::SqlTransactionError},
    rows::mapping::SqlTableMapping,
    tables::target::end_transaction,
};

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    pub(crate) async fn write_blocks(
        mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let takes_blocks =
            self.settings.stores_rows_unchanged() && self.catalog.configured.is_none();
        if !takes_blocks || self.count_committed(batch).await? > 0 {
            return Ok(BlockWriteResult::Declined);
        }

        self.tables(batch).survey(&batch.records).await?;
        let mappings = resolve_tables(self.tables(batch), &batch.records).await?;
        let Some(Ok(Some(mapping))) = mappings.first() else {
            return Ok(BlockWriteResult::Declined);
        };
        let Some(load) = mapping.block_load(&batch.records) else {
            return Ok(BlockWriteResult::Declined);
        };
        if !self.store.can_load_blocks(&load) || !self.state.fast_path.should_try() {
            return Ok(BlockWriteResult::Declined);
        }

        match self.attempt_blocks(batch, &load, more, mapping).await {
            Ok(last) => {
                self.record_loaded(batch, last);
                return Ok(BlockWriteResult::Written);
            }
            Err(SqlTransactionError::Other(error)) => return Err(error),
            Err(SqlTransactionError::Rejected(rejection)) if rejection.is_unique_violation => {
                self.state.fast_path.record_failure();
            }
            // The table may have been altered since it was described.
            Err(_) => {
                self.catalog.forget(&mapping.target_name);
            }
        }
        self.store.abort_stream();
        end_transaction(&mut *self.store, "ROLLBACK").await?;
        Ok(BlockWriteResult::Declined)
    }

    /// Loads the blocks of `batch` and `more`. Returns the committed sequence number.
    async fn attempt_blocks(
        &mut self,
        batch: &Batch,
        load: &SqlBlockLoad<'_>,
        more: &mut dyn BlockStream,
        mapping: &Arc<SqlTableMapping>,
    ) -> Result<u64, SqlTransactionError> {
        // I5: this fails for a fenced writer, and no other can commit until the transaction ends.
        let offset = self.store.begin(self.cx, batch).await?;
        if offset.unwritten(batch).len() < batch.records.len() {
            return Err(SqlTransactionError::NeedsFallback);
        }

        // The write times out only if the server stops taking blocks.
        let mut following = self.deadline.suspend(more.next_batch()).await;
        // Only `hermod copy` may keep readers out of a table.
        let lacks_key = following.is_some()
            && self.definitions.is_some()
            && self.catalog.begin_bulk_load(&batch.records[0].message)
            && self.store.suspend_key(load.table).await?;

        self.store.load_blocks(load).await?;
        let mut token = batch.token.clone();
        while let Some(next) = following {
            let load = mapping
                .block_load(&next.records)
                .ok_or(SqlTransactionError::NeedsFallback)?;
            self.store.load_blocks(&load).await?;
            token = next.token;
            following = self.deadline.suspend(more.next_batch()).await;
        }

        if lacks_key {
            self.store.restore_key(load.table).await?;
            self.catalog.forget(&mapping.target_name);
        } else {
            self.check_definitions(batch, &[Ok(Some(mapping.clone()))])
                .await?;
        }

        // Beforehand, because a commit can succeed without its response arriving.
        *self.highest_seq = (*self.highest_seq).max(Some(token.last));
        self.store
            .commit(self.cx, batch, token.last, token.position.as_ref())
            .await?;
        Ok(token.last)
    }

    fn record_loaded(&mut self, batch: &Batch, last: u64) {
        let state = &mut *self.state;
        state.fast_path.record_success();
        state.fault_attribution.record_success();
        state.failing_tables.record_success();
        state
            .streaks
            .end(&batch.records, &SinkWriteResult::All, &mut state.notices);
        state.confirmed = state.confirmed.max(Some(last));
    }
}
