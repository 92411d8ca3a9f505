//! Notices that somebody else has altered a target table (I12).
//!
//! Values are checked and encoded for the columns as they were last described. Each transaction
//! therefore compares the definitions of its tables after its writes, whose locks keep them from
//! changing until the commit. If one differs, the batch is written again with a new description.

use std::collections::HashMap;

use hermod_sdk::{Batch, ConnectorError, ErrorKind};

use super::SqlBatchWrite;
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{error::SqlTransactionError, step::SqlWriteStep},
    rows::mapping::SqlTableMapping,
    tables::catalog::ResolvedTableMapping,
};

type MappingsByDefinition<'a> = HashMap<u64, &'a SqlTableMapping>;

/// Returns one mapping for each table, by the hash of its definition.
pub(super) fn by_definition(mappings: &[ResolvedTableMapping]) -> MappingsByDefinition<'_> {
    let mut distinct = HashMap::new();
    let mut previous = None;
    for mapping in mappings.iter().flatten().flatten() {
        let hash = mapping.table.definition_hash;
        if previous.replace(hash) != Some(hash) {
            distinct.insert(hash, &**mapping);
        }
    }
    distinct
}

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    /// Fails with `NeedsFallback` if a table was altered, and removes it from the catalog.
    pub(super) async fn check_definitions(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> Result<(), SqlTransactionError> {
        self.apply_and_check(&[], batch, mappings).await
    }

    /// Runs the last steps of a transaction, and then [checks](Self::check_definitions) its tables.
    pub(super) async fn apply_and_check(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> Result<(), SqlTransactionError> {
        let distinct = by_definition(mappings);
        if distinct.is_empty() {
            return Ok(());
        }

        let tables: Vec<_> = distinct.values().map(|mapping| &*mapping.table).collect();
        let hashes = match steps {
            [] => self.store.definition_hashes(&tables),
            _ => self.store.apply_and_hash_definitions(steps, &tables),
        };
        let hashes = hashes.await?;
        self.compare_definitions(batch, distinct, hashes)
    }

    /// Fails with `NeedsFallback` unless each definition has one of the current hashes.
    fn compare_definitions(
        &mut self,
        batch: &Batch,
        mut distinct: MappingsByDefinition<'_>,
        hashes: Vec<u64>,
    ) -> Result<(), SqlTransactionError> {
        for hash in hashes {
            distinct.remove(&hash);
        }
        if distinct.is_empty() {
            self.state.dropped_fields.report();
            return Ok(());
        }

        for mapping in distinct.values() {
            tracing::info!(table = %mapping.target_name, "the target table was altered; reading its definition again");
            self.catalog.forget(&mapping.target_name);
        }
        self.catalog.version += 1;

        // These were found for the former columns.
        self.needs.clear();
        self.state.dropped_fields.retract();
        self.state.notices.retract_replaced(&batch.records);
        Err(SqlTransactionError::NeedsFallback)
    }

    /// Checks the definitions after a rollback, because an outdated one may have caused it.
    pub(super) async fn forget_altered_tables(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> Result<(), ConnectorError> {
        match self.check_definitions(batch, mappings).await {
            Ok(()) | Err(SqlTransactionError::NeedsFallback) => Ok(()),
            Err(SqlTransactionError::Other(error)) => Err(error),
            Err(SqlTransactionError::Rejected(rejection)) => Err(ConnectorError::new(
                ErrorKind::Unavailable,
                rejection.reason,
            )),
        }
    }
}
