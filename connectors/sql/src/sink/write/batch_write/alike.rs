//! Rejects rows that fail alike together, and pauses a table in which all do (I13).
//!
//! A rejected row normally costs a transaction, which would let one table hold up all others. Of a
//! paused table, only a sample from each batch is tried, and it resumes as soon as a row succeeds.

use std::slice;

use hermod_sdk::{Batch, ConnectorError, Operation, RecordOutcome, SinkRecord, TableNoticeKind};

use super::{
    SqlBatchWrite,
    decoding::{bodies, decode_changes},
    segment::has_same_mapping,
    unavailable,
};
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::error::SqlTransactionError,
    rows::apply::apply_changes,
    tables::{catalog::ResolvedTableMapping, target::end_transaction},
};

/// Length of a streak from which on the next rows are tried in the same write.
const LOOK_AHEAD_FROM: usize = 8;
/// Maximum number of those rows, which keeps a write to a distant server within its time limit.
const LOOK_AHEAD_ROWS: usize = 64;
/// Length of a streak from which on its table is paused.
const PAUSE_FROM: usize = 200;
/// Number of rows of a batch that must fail for the table's others to be rejected untried.
const SAMPLE_ROWS: usize = 16;

/// The first rejected record of a batch. All earlier ones are committed.
struct FirstRejection<'a> {
    index: usize,
    reason: String,
    mapping: &'a ResolvedTableMapping,
}

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    /// Adds to a write's outcomes the rejections of later rows that fail like the one at `index`.
    pub(super) async fn reject_alike(
        &mut self,
        batch: &Batch,
        index: usize,
        mapping: &ResolvedTableMapping,
        outcomes: &mut [RecordOutcome],
    ) -> Result<(), ConnectorError> {
        let (RecordOutcome::Rejected { reason }, Ok(Some(_))) = (&outcomes[index], mapping) else {
            return Ok(());
        };
        let length = self
            .state
            .streaks
            .extend(&batch.records[index], reason)
            .length;
        if length < LOOK_AHEAD_FROM {
            return Ok(());
        }

        let first = FirstRejection {
            index,
            reason: reason.clone(),
            mapping,
        };
        self.cx.begin(&mut *self.store, batch).await?;
        let rejected = match self.find_alike(&batch.records, &first, length).await {
            Ok(rejected) => rejected,
            Err(SqlTransactionError::Other(error)) => return Err(error),
            Err(SqlTransactionError::NeedsFallback) => {
                return Err(unavailable("the transaction deadlocked"));
            }
            // A trigger has rolled back the whole transaction.
            Err(SqlTransactionError::Rejected(_)) => Vec::new(),
        };
        end_transaction(&mut *self.store, "ROLLBACK").await?;

        for later in rejected {
            self.state
                .streaks
                .extend(&batch.records[later], &first.reason);
            outcomes[later] = outcomes[index].clone();
        }
        Ok(())
    }

    async fn find_alike(
        &mut self,
        records: &[SinkRecord],
        first: &FirstRejection<'_>,
        streak_length: usize,
    ) -> Result<Vec<usize>, SqlTransactionError> {
        self.store.check_constraints_immediately().await?;
        self.store.execute("SAVEPOINT alike").await?;
        let mut rows = similar_rows(records, first.index);

        if streak_length >= PAUSE_FROM && !rows.is_empty() {
            let sample: Vec<_> = rows
                .iter()
                .copied()
                .rev()
                .step_by(rows.len().div_ceil(SAMPLE_ROWS))
                .collect();
            if self.count_failing(records, &sample, first).await? == sample.len() {
                self.pause(&records[first.index], &first.reason);
                return Ok(rows);
            }
        }

        // A row of another table in between may be just what the later ones lack.
        let adjacent = rows
            .iter()
            .zip(first.index + 1..)
            .take_while(|(row, next)| **row == *next)
            .count();
        rows.truncate(adjacent.min(LOOK_AHEAD_ROWS));
        let failing = self.count_failing(records, &rows, first).await?;
        rows.truncate(failing);
        Ok(rows)
    }

    /// Tries rows one at a time, and returns how many fail like the first before one does not.
    async fn count_failing(
        &mut self,
        records: &[SinkRecord],
        rows: &[usize],
        first: &FirstRejection<'_>,
    ) -> Result<usize, SqlTransactionError> {
        for (count, row) in rows.iter().enumerate() {
            let reason = self.try_row(&records[*row], first.mapping).await?;
            if reason.as_ref() != Some(&first.reason) {
                return Ok(count);
            }
        }
        Ok(rows.len())
    }

    /// Returns the reason for which a row's data is rejected, if it is. Nothing stays written.
    async fn try_row(
        &mut self,
        record: &SinkRecord,
        mapping: &ResolvedTableMapping,
    ) -> Result<Option<String>, SqlTransactionError> {
        let mappings = slice::from_ref(mapping);
        let bodies = bodies(&[record], mappings);
        let mut needs = Vec::new();
        let (changes, rejected) =
            decode_changes(&[record], mappings, &bodies, &mut needs, self.state);
        if !needs.is_empty() {
            return Ok(None);
        }
        if let Some(rejected) = rejected {
            return Ok(Some(rejected.reason));
        }

        let reason = match apply_changes(&mut *self.store, &changes, false).await {
            Ok(()) => None,
            // Any other ambiguous error is for `FaultAttribution` to judge.
            Err(SqlTransactionError::Rejected(rejection)) => rejection
                .ambiguous
                .is_none_or(|error| error.null_column.is_some())
                .then_some(rejection.reason),
            Err(error) => return Err(error),
        };
        self.store.execute("ROLLBACK TO SAVEPOINT alike").await?;
        Ok(reason)
    }

    fn pause(&mut self, record: &SinkRecord, reason: &str) {
        self.state.streaks.extend(record, reason).is_paused = true;
        let detail = format!(
            "its rows become dead letters because they all fail alike: {reason}. Fix the target, \
             then replay them"
        );
        self.state
            .notices
            .report(&record.message, TableNoticeKind::Paused, detail);
    }
}

/// Returns the indexes of the later rows of a record's table, up to its first change of another kind.
/// I4: that change may succeed, and no dead letter may overtake it.
fn similar_rows(records: &[SinkRecord], index: usize) -> Vec<usize> {
    let first = &records[index].message;
    let is_delete = first.operation == Operation::Delete;

    (index + 1..records.len())
        .filter(|later| records[*later].message.has_same_table(first))
        .take_while(|later| {
            let message = &records[*later].message;
            has_same_mapping(first, message)
                && (message.operation == Operation::Delete) == is_delete
        })
        .collect()
}
