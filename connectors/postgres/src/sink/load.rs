//! Loads a batch in one transaction: lock the offset row, write the data, update the offset.
//!
//! There are three strategies. `Direct` copies the rows straight into the table; it is the fastest,
//! but fails if a key already exists. `Staged` copies them into a temporary table, then inserts,
//! replaces and deletes from there. `Narrow` does the same in ever smaller parts to isolate the row
//! that the server rejects.

mod parts;
pub(crate) mod transaction;

use hermod_connectors_sql::sink::{
    batch_limit::{self, AdaptiveBatchLimit},
    error::{SqlRowRejection, SqlTransactionError},
    fast_path::FastPathBackoff,
    fault::FaultAttribution,
    search::RejectionSearch,
};
use hermod_sdk::{Batch, ConnectorError, ErrorKind, Operation, SinkRecord, SinkWriteResult};

use super::{PostgresOperationMode, session::PgSinkSession};
use crate::error::connector_error;

/// Adaptive state that persists across batches and reconnects.
#[derive(Debug, Default)]
pub(crate) struct PgLoadState {
    backoff: FastPathBackoff,
    fault_attribution: FaultAttribution,
    search: RejectionSearch,
    size_limit: AdaptiveBatchLimit,
}

impl PgLoadState {
    /// Records that a batch timed out.
    pub(crate) fn record_timeout(&mut self, batch: &Batch) {
        self.size_limit.halve(batch.records.len());
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PgLoadStrategy {
    Direct,
    Staged,
    Narrow,
}

impl PgSinkSession {
    /// Writes a batch, or only a prefix of it if whole batches have timed out.
    ///
    /// After an error, the transaction and possibly the connection are in an unknown state, so the
    /// session must be dropped.
    pub(crate) async fn load(
        &self,
        batch: &Batch,
        state: &mut PgLoadState,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let Some(prefix) = state.size_limit.prefix(batch) else {
            return self.load_all(batch, state).await;
        };
        let count = prefix.records.len();
        let written = self.load_all(&prefix, state).await?;
        state.size_limit.grow(count);
        Ok(batch_limit::pad_outcomes(
            written,
            count,
            batch.records.len(),
        ))
    }

    async fn load_all(
        &self,
        batch: &Batch,
        state: &mut PgLoadState,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let mut strategy = if state.search.is_dense() {
            PgLoadStrategy::Narrow
        } else {
            self.initial_strategy(batch, &mut state.backoff)
        };
        loop {
            let result = match strategy {
                PgLoadStrategy::Direct => self.attempt_whole(batch, None).await,
                PgLoadStrategy::Staged => self.attempt_whole(batch, self.staged.as_ref()).await,
                PgLoadStrategy::Narrow => {
                    self.attempt_narrow(batch, &mut state.fault_attribution, state.search)
                        .await
                }
            };
            let rejection = match result {
                Ok(written) => {
                    if strategy == PgLoadStrategy::Direct {
                        state.backoff.record_success();
                    }
                    if written == SinkWriteResult::All {
                        state.fault_attribution.record_success();
                    }
                    state.search.record(&written);
                    return Ok(written);
                }
                Err(SqlTransactionError::Other(error)) => return Err(error),
                Err(SqlTransactionError::NeedsFallback) => None,
                Err(SqlTransactionError::Rejected(rejection)) => Some(rejection),
            };
            self.client
                .batch_execute("ROLLBACK")
                .await
                .map_err(connector_error)?;
            strategy = match (strategy, rejection) {
                (PgLoadStrategy::Direct, rejection)
                    if self.should_fall_back_to_staging(rejection.as_ref()) =>
                {
                    state.backoff.record_failure();
                    PgLoadStrategy::Staged
                }
                // Deadlock. Staged rows are written in key order, unlike direct ones, so there is
                // no better strategy left.
                (_, None) => {
                    let message =
                        "PostgreSQL aborted the transaction because of a deadlock (40P01)";
                    return Err(ConnectorError::new(ErrorKind::Unavailable, message));
                }
                // Rejected by a check that applies to the transaction as a whole.
                (PgLoadStrategy::Narrow, Some(rejection)) => {
                    return Err(match rejection.ambiguous {
                        Some(ambiguous) => ambiguous.to_error(),
                        None => ConnectorError::new(ErrorKind::Rejected, rejection.reason),
                    });
                }
                _ => PgLoadStrategy::Narrow,
            };
        }
    }

    /// Returns whether staging may succeed where a direct COPY failed.
    fn should_fall_back_to_staging(&self, rejection: Option<&SqlRowRejection>) -> bool {
        rejection.is_none_or(|rejection| rejection.is_unique_violation && self.upserts())
    }

    fn upserts(&self) -> bool {
        self.target.mode != PostgresOperationMode::Insert
    }

    fn initial_strategy(&self, batch: &Batch, backoff: &mut FastPathBackoff) -> PgLoadStrategy {
        let is_new = |record: &SinkRecord| {
            matches!(
                record.message.operation,
                Operation::Event | Operation::Create | Operation::Snapshot
            )
        };
        let direct = self.target.supports_copy
            && (!self.upserts() || batch.records.iter().all(is_new))
            && backoff.should_try();
        if direct {
            PgLoadStrategy::Direct
        } else {
            PgLoadStrategy::Staged
        }
    }
}
