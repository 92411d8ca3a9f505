//! Bisects a batch to find the record that the server rejects.

use std::ops::Range;

use async_trait::async_trait;
use hermod_connectors_kit::outcome::{
    RejectedSqlRecord, TransactionProgress, seq_group_end, seq_group_start,
};
use hermod_sdk::SinkRecord;

use super::{fault::FaultAttribution, search::RejectionSearch};
use crate::sink::model::error::{
    AmbiguousSqlError, SqlRowRejection, SqlTransactionError, TableWriteFault,
};

/// Number of rows after the rejected one to try in search of one that succeeds.
const LOOK_AHEAD: usize = 8;

/// A batch's open transaction, in which rows are written one range at a time.
#[async_trait]
pub(crate) trait BisectTransaction: Send {
    /// Returns the number of rows.
    fn row_count(&self) -> usize;

    /// Runs a statement without parameters.
    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError>;

    /// Creates a named savepoint.
    async fn savepoint(&mut self, name: &'static str) -> Result<(), SqlTransactionError>;

    /// Releases a savepoint, keeping the changes made since.
    async fn release_savepoint(&mut self, name: &'static str) -> Result<(), SqlTransactionError>;

    /// Rolls back to a savepoint and releases it.
    async fn rollback_to_savepoint(
        &mut self,
        name: &'static str,
    ) -> Result<(), SqlTransactionError>;

    /// Writes a range of rows.
    async fn write_range(&mut self, part: Range<usize>) -> Result<(), SqlTransactionError>;

    /// Runs the statements that would write the given row, but with no rows.
    async fn write_empty(&mut self, like: usize) -> Result<(), SqlTransactionError>;

    /// Returns whether two rows perform the same operation on the same table.
    fn is_same_operation(&self, one: usize, other: usize) -> bool;

    /// Returns whether a row is supposed to supply a column. Always true for a column of another
    /// table.
    fn supplies_column(&self, row: usize, table: &str, column: &str) -> bool;

    /// Handles a row that fails because of its table. If this succeeds, the row is rejected.
    fn blame_table(
        &mut self,
        row: usize,
        fault: TableWriteFault,
    ) -> Result<(), SqlTransactionError>;
}

/// Writes all rows before the sequence number of the first rejected row. Returns `None` if no row
/// is rejected individually.
///
/// Bisects the suspect range. A half that succeeds is kept, so each row is sent only a few times,
/// and the transaction ends up holding the rows before the rejected one. Records that share a
/// sequence number are never split.
pub(crate) async fn bisect(
    transaction: &mut dyn BisectTransaction,
    records: &[&SinkRecord],
    attribution: &mut FaultAttribution,
    search: RejectionSearch,
) -> Result<Option<TransactionProgress>, SqlTransactionError> {
    let (mut written, mut suspect_end) = (0, transaction.row_count());
    while written < transaction.row_count() {
        if written == suspect_end {
            suspect_end = transaction.row_count();
        }
        let first_group_end = seq_group_end(records, written);
        let half = (suspect_end - written - 1) / 2;
        let reach = if search.is_dense() {
            half.min(written)
        } else {
            half
        };
        let middle = seq_group_end(records, written + reach);
        let end = if middle < suspect_end {
            middle
        } else {
            first_group_end
        };
        match try_write_range(transaction, written..end).await? {
            None => written = end,
            Some(rejection) if end == first_group_end => {
                let (index, rejection) =
                    find_rejected_row(transaction, written..end, rejection).await?;
                let mut reason = rejection.reason.clone();
                let fault = find_table_fault(transaction, records, index, rejection, attribution);
                if let Some(fault) = fault.await? {
                    reason.clone_from(&fault.reason);
                    transaction.blame_table(index, fault)?;
                }
                return Ok(Some(TransactionProgress {
                    count: written,
                    rejected: Some(RejectedSqlRecord { index, reason }),
                }));
            }
            Some(_) => suspect_end = end,
        }
    }
    Ok(None)
}

/// Finds the rejected row among those that share a sequence number, and rolls all of them back.
async fn find_rejected_row(
    transaction: &mut dyn BisectTransaction,
    range: Range<usize>,
    group_rejection: SqlRowRejection,
) -> Result<(usize, SqlRowRejection), SqlTransactionError> {
    let mut rejected = (range.end - 1, group_rejection);
    if range.len() == 1 {
        return Ok(rejected);
    }
    transaction.savepoint("number").await?;
    for index in range {
        if let Some(rejection) = try_write_range(transaction, index..index + 1).await? {
            rejected = (index, rejection);
            break;
        }
    }
    transaction.rollback_to_savepoint("number").await?;
    Ok(rejected)
}

/// Writes a range of rows, or rolls the range back and returns the rejection.
pub(crate) async fn try_write_range(
    transaction: &mut dyn BisectTransaction,
    range: Range<usize>,
) -> Result<Option<SqlRowRejection>, SqlTransactionError> {
    transaction.savepoint("part").await?;
    let result = transaction.write_range(range).await;
    release_or_rollback(transaction, result).await
}

async fn release_or_rollback(
    transaction: &mut dyn BisectTransaction,
    result: Result<(), SqlTransactionError>,
) -> Result<Option<SqlRowRejection>, SqlTransactionError> {
    match result {
        Ok(()) => {
            transaction.release_savepoint("part").await?;
            Ok(None)
        }
        Err(SqlTransactionError::Rejected(rejection)) => {
            transaction.rollback_to_savepoint("part").await?;
            Ok(Some(rejection))
        }
        Err(failure) => Err(failure),
    }
}

/// Returns the fault if it is the table's rather than the row's.
async fn find_table_fault(
    transaction: &mut dyn BisectTransaction,
    records: &[&SinkRecord],
    index: usize,
    rejection: SqlRowRejection,
    attribution: &mut FaultAttribution,
) -> Result<Option<TableWriteFault>, SqlTransactionError> {
    let Some(mut ambiguous) = rejection.ambiguous else {
        return Ok(None);
    };
    if let Some((table, column)) = &ambiguous.null_column {
        if transaction.supplies_column(index, table, column) {
            return Ok(None);
        }
        *ambiguous = AmbiguousSqlError::unmapped_column(column);
    }
    if ambiguous.affects_all_rows || empty_write_fails(transaction, index).await? {
        return Ok(Some(TableWriteFault {
            error: ambiguous.to_error(),
            reason: ambiguous.to_error().report(),
            is_certain: true,
        }));
    }
    let any_succeeded = similar_row_succeeds(transaction, records, index).await?;
    if attribution.is_row_at_fault(records[index].seq, ambiguous.is_row_level, any_succeeded) {
        return Ok(None);
    }
    Ok(Some(TableWriteFault {
        error: FaultAttribution::pause_error(&ambiguous),
        // I10: the message of a trigger may contain the row's values.
        reason: if ambiguous.is_row_level {
            rejection.reason
        } else {
            ambiguous.message
        },
        is_certain: false,
    }))
}

async fn empty_write_fails(
    transaction: &mut dyn BisectTransaction,
    like: usize,
) -> Result<bool, SqlTransactionError> {
    transaction.savepoint("part").await?;
    let result = transaction.write_empty(like).await;
    Ok(release_or_rollback(transaction, result).await?.is_some())
}

/// Returns whether another row with the same operation succeeds: either an earlier one already
/// written in this transaction, or a later one, which is tried and rolled back.
async fn similar_row_succeeds(
    transaction: &mut dyn BisectTransaction,
    records: &[&SinkRecord],
    index: usize,
) -> Result<bool, SqlTransactionError> {
    if (0..seq_group_start(records, index)).any(|other| transaction.is_same_operation(other, index))
    {
        return Ok(true);
    }
    let later = seq_group_end(records, index)..transaction.row_count();
    let similar: Vec<_> = later
        .filter(|other| transaction.is_same_operation(*other, index))
        .collect();
    for other in similar.into_iter().take(LOOK_AHEAD) {
        transaction.savepoint("other").await?;
        let rejection = try_write_range(transaction, other..other + 1).await?;
        transaction.rollback_to_savepoint("other").await?;
        if rejection.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}
