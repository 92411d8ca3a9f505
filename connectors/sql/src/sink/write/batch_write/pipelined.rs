//! Writes a small batch in a single round trip.

use hermod_sdk::Batch;

use super::{
    SqlBatchWrite,
    altered::by_definition,
    decoding::{bodies, decode_changes},
    is_snapshot, merged_keys,
};
use crate::sink::{
    backend::store::SqlSinkConnection, model::error::SqlTransactionError,
    rows::apply::unconditional_steps, tables::catalog::ResolvedTableMapping,
};

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    /// Writes the whole batch, or nothing if it needs an ordinary attempt. Returns whether it was written.
    pub(super) async fn attempt_pipelined(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
        is_direct: bool,
    ) -> Result<bool, SqlTransactionError> {
        let first = batch.records.first().map_or(0, |record| record.seq);
        let Some(confirmed) = self.cx.watch().confirmed().filter(|last| *last < first) else {
            return Ok(false);
        };
        if !self.store.can_pipeline(batch)
            || is_snapshot(batch)
            || merged_keys::are_possible(mappings)
        {
            return Ok(false);
        }

        let records: Vec<_> = batch.records.iter().collect();
        let bodies = bodies(&records, mappings);
        let mut needs = Vec::new();
        let (changes, rejected) =
            decode_changes(&records, mappings, &bodies, &mut needs, self.state);
        if rejected.is_some() || !needs.is_empty() || changes.len() < records.len() {
            return Ok(false);
        }
        let Some(steps) = unconditional_steps(&changes, is_direct) else {
            return Ok(false);
        };

        let distinct = by_definition(mappings);
        let tables: Vec<_> = distinct.values().map(|mapping| &*mapping.table).collect();
        let committed = self
            .store
            .commit_pipelined(self.cx, batch, confirmed, &steps, &tables);
        let Some(path) = committed.await? else {
            return Ok(false);
        };

        self.cx.record_commit(batch.token.last, path);
        self.state.dropped_fields.report();
        if changes.iter().any(Option::is_some) {
            self.state.failing_tables.record_success();
        }
        Ok(true)
    }
}
