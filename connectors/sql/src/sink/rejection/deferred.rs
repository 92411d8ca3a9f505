//! Finds the record that violates a deferred constraint, which the database checks only at commit.
//!
//! A row may reference a later one, so no row can be blamed until all have been written. Any
//! remaining violation is then located by bisection: the record that introduces it is at fault.

use std::ops::Range;

use hermod_connectors_kit::outcome::{
    RejectedSqlRecord, TransactionProgress, seq_group_end, seq_group_start,
};
use hermod_sdk::SinkRecord;

use super::{
    bisect::{BisectTransaction as _, try_write_range},
    transaction::OpenBatchTransaction,
};
use crate::sink::{backend::store::SqlSinkConnection, model::error::SqlTransactionError};

/// Tracks violations of deferred constraints.
pub(crate) struct DeferredViolations {
    /// Violations that existed before anything was written.
    preexisting: Vec<String>,
}

impl DeferredViolations {
    /// Records the existing violations and creates a savepoint.
    pub(crate) async fn baseline<S: SqlSinkConnection>(
        transaction: &mut OpenBatchTransaction<'_, S>,
    ) -> Result<Self, SqlTransactionError> {
        let preexisting = transaction.store.deferred_violations().await?;
        transaction.savepoint("whole").await?;
        Ok(Self { preexisting })
    }

    async fn new_violation<S: SqlSinkConnection>(
        &self,
        transaction: &mut OpenBatchTransaction<'_, S>,
    ) -> Result<Option<String>, SqlTransactionError> {
        let violations = transaction.store.deferred_violations().await?;
        Ok(violations
            .into_iter()
            .find(|violation| !self.preexisting.contains(violation)))
    }

    /// Returns the transaction's progress, given that `progress` is its progress under all other
    /// constraints.
    pub(crate) async fn limit_progress<S: SqlSinkConnection>(
        &self,
        transaction: &mut OpenBatchTransaction<'_, S>,
        records: &[&SinkRecord],
        progress: TransactionProgress,
        reason: &str,
    ) -> Result<TransactionProgress, SqlTransactionError> {
        let Some(violation) = self.new_violation(transaction).await? else {
            return Ok(progress);
        };
        transaction.rollback_to_savepoint("whole").await?;
        if progress.rejected.is_some() {
            // The referenced row may come after the rejected record, which must be dealt with
            // first.
            return Ok(TransactionProgress {
                count: 0,
                ..progress
            });
        }
        let index = find_violating_record(transaction, records, &violation).await?;
        let rejected = Some(RejectedSqlRecord {
            index,
            reason: reason.to_owned(),
        });
        let mut count = seq_group_start(records, index);
        // Earlier rows may reference rows after it.
        if self.new_violation(transaction).await?.is_some() {
            count = 0;
        }
        Ok(TransactionProgress { count, rejected })
    }
}

/// Finds the record that introduces a violation, and writes all records before its sequence number.
async fn find_violating_record<S: SqlSinkConnection>(
    transaction: &mut OpenBatchTransaction<'_, S>,
    records: &[&SinkRecord],
    violation: &String,
) -> Result<usize, SqlTransactionError> {
    // Invariant: the rows before the start of the search range do not produce the violation, and
    // the rows before `end` do.
    let (mut written, mut end) = (0, transaction.row_count());
    while seq_group_end(records, written) < end {
        let middle = seq_group_end(records, written + (end - written - 1) / 2);
        let middle = if middle < end {
            middle
        } else {
            seq_group_end(records, written)
        };
        transaction.savepoint("half").await?;
        rewrite_range(transaction, written..middle).await?;
        if transaction
            .store
            .deferred_violations()
            .await?
            .contains(violation)
        {
            transaction.rollback_to_savepoint("half").await?;
            end = middle;
        } else {
            transaction.release_savepoint("half").await?;
            written = middle;
        }
    }
    let mut index = written;
    transaction.savepoint("half").await?;
    while index + 1 < end {
        rewrite_range(transaction, index..index + 1).await?;
        if transaction
            .store
            .deferred_violations()
            .await?
            .contains(violation)
        {
            break;
        }
        index += 1;
    }
    transaction.rollback_to_savepoint("half").await?;
    Ok(index)
}

/// Rewrites records that succeeded earlier, possibly in differently sized ranges.
async fn rewrite_range<S: SqlSinkConnection>(
    transaction: &mut OpenBatchTransaction<'_, S>,
    range: Range<usize>,
) -> Result<(), SqlTransactionError> {
    if try_write_range(transaction, range.clone()).await?.is_none() {
        return Ok(());
    }
    for index in range {
        transaction.write_range(index..index + 1).await?;
    }
    Ok(())
}
