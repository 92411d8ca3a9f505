//! Loads a stream of blocks in one transaction, or declines it.
//!
//! Declined blocks come back as rows, so existing keys, rejected rows and columns that need altering
//! are all left to the ordinary write.

use std::sync::Arc;

use hermod_sdk::{Batch, BlockStream, BlockWriteResult, ConnectorError, SinkWriteResult};

use super::{SqlBatchWrite, segment::resolve_tables};
use crate::sink::{
    backend::store::SqlSinkConnection,
    backend::stream_offset::WritePath,
    model::error::SqlTransactionError,
    rows::mapping::SqlTableMapping,
    tables::target::end_transaction,
    write::{
        block_load::load_blocks,
        preload::{PreloadTarget, PreloadTransaction},
    },
};

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    pub(crate) async fn write_blocks(
        mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        if !self.takes_blocks() || self.count_committed(batch).await? > 0 {
            return Ok(BlockWriteResult::Declined);
        }
        let Some(mapping) = self.resolve_blocks(batch).await? else {
            return Ok(BlockWriteResult::Declined);
        };
        if !self.state.fast_path.should_try() {
            return Ok(BlockWriteResult::Declined);
        }

        match self.attempt_blocks(batch, more, &mapping).await {
            Ok(()) => {
                self.record_loaded(batch);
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

    /// Prepares the table of blocks that are not due yet, unless the order of the loads could matter.
    pub(in crate::sink::write) async fn prepare_preload(
        mut self,
        batch: &Batch,
    ) -> Result<Option<PreloadTarget>, ConnectorError> {
        let first = &batch.records[0];
        let is_uncommitted = self.highest_seq.is_some_and(|highest| highest < first.seq);
        if !is_uncommitted || !self.takes_blocks() || !self.tables(batch).separates_tables() {
            return Ok(None);
        }
        let Some(mapping) = self.resolve_blocks(batch).await? else {
            return Ok(None);
        };

        let table = &mapping.table;
        let checks_parents =
            !table.parents.is_empty() && (!mapping.is_replica || mapping.checks_references);
        if table.effects.has_triggers || checks_parents || !table.unique_indexes.is_empty() {
            return Ok(None);
        }

        let may_lock = self.catalog.begin_bulk_load(&first.message);
        Ok(Some(PreloadTarget { mapping, may_lock }))
    }

    /// Commits a preload, if `batch` and `more` are exactly its blocks.
    pub(in crate::sink::write) async fn commit_preload(
        mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
        preload: &mut PreloadTransaction<S>,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let loaded_last = preload.blocks.token.last;
        let mut token = batch.token.clone();
        while token.last < loaded_last
            && let Some(next) = self.deadline.suspend(more.next_batch()).await
        {
            token = next.token;
        }
        if token.last != loaded_last {
            return Ok(BlockWriteResult::Declined);
        }

        // I5: this fails for a fenced writer. The server also ends a transaction that has waited for long.
        let store = &mut preload.connection.store;
        let Ok(offset) = store.lock_offset(self.cx, batch).await else {
            return Ok(BlockWriteResult::Declined);
        };
        self.cx.watch().observe(offset.last)?;
        if offset.unwritten(batch).len() < batch.records.len() {
            return Ok(BlockWriteResult::Declined);
        }

        if preload.blocks.has_new_key {
            self.catalog.forget(&preload.mapping.target_name);
        }
        *self.highest_seq = (*self.highest_seq).max(Some(token.last));
        let end = (token.last, token.position.as_ref());
        match self.cx.commit(store, batch, end, WritePath::Blocks).await {
            Ok(()) => {
                self.record_loaded(batch);
                Ok(BlockWriteResult::Written)
            }
            Err(SqlTransactionError::Other(error)) => Err(error),
            Err(_) => Ok(BlockWriteResult::Declined),
        }
    }

    fn takes_blocks(&self) -> bool {
        self.settings.stores_rows_unchanged() && self.catalog.configured.is_none()
    }

    /// Returns the mapping to the blocks' table, if the server can load them as they are.
    async fn resolve_blocks(
        &mut self,
        batch: &Batch,
    ) -> Result<Option<Arc<SqlTableMapping>>, ConnectorError> {
        self.tables(batch).survey(&batch.records).await?;
        let mappings = resolve_tables(self.tables(batch), &batch.records).await?;
        let Some(Ok(Some(mapping))) = mappings.into_iter().next() else {
            return Ok(None);
        };

        let is_loadable = mapping
            .block_load(&batch.records)
            .is_some_and(|load| self.store.can_load_blocks(&load));
        Ok(is_loadable.then_some(mapping))
    }

    /// Loads the blocks of `batch` and `more`.
    async fn attempt_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
        mapping: &SqlTableMapping,
    ) -> Result<(), SqlTransactionError> {
        // I5: this fails for a fenced writer, and no other can commit until the transaction ends.
        let offset = self.cx.begin(&mut *self.store, batch).await?;
        if offset.unwritten(batch).len() < batch.records.len() {
            return Err(SqlTransactionError::NeedsFallback);
        }

        let loaded = load_blocks(
            &mut *self.store,
            mapping,
            batch,
            more,
            self.deadline,
            || {
                // Only `hermod copy` may keep readers out of a table.
                self.definitions.is_some()
                    && self.catalog.begin_bulk_load(&batch.records[0].message)
            },
        )
        .await?;
        if loaded.has_new_key {
            self.catalog.forget(&mapping.target_name);
        }

        let token = loaded.token;
        // Beforehand, because a commit can succeed without its response arriving.
        *self.highest_seq = (*self.highest_seq).max(Some(token.last));
        let end = (token.last, token.position.as_ref());
        self.cx
            .commit(&mut *self.store, batch, end, WritePath::Blocks)
            .await
    }

    fn record_loaded(&mut self, batch: &Batch) {
        let state = &mut *self.state;
        state.fast_path.record_success();
        state.fault_attribution.record_success();
        state.failing_tables.record_success();
        state
            .streaks
            .end(&batch.records, &SinkWriteResult::All, &mut state.notices);
    }
}
