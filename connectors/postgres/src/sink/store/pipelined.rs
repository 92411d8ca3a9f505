//! Sends the whole transaction of a small batch at once.
//!
//! Every check is a statement that fails the transaction, which turns its `COMMIT` into a rollback.
//! A frequent insert or upsert is first tried as a single statement, which needs no such checks.

use futures_util::{FutureExt as _, TryFutureExt as _};
use hermod_connectors_sql::sink::{
    WritePath, error::SqlTransactionError, step::SqlWriteStep, store::SqlSinkConnection as _,
    table::SqlTargetTable,
};
use hermod_sdk::Batch;
use tokio_postgres::{Error, error::SqlState};

use super::{
    PgStoreConnection, replica::KEEP_REPLICA_ROLE, statement::PgBoundStatement,
    steps::may_interrupt_pipeline,
};
use crate::{
    client::pipeline::try_pipeline,
    error::{connector_error, transaction_error},
    sink::offsets::{BEGIN, OffsetAdvance},
};

/// Why a transaction was not committed.
enum PipelineError {
    /// The offset or a table is not as expected. An ordinary write finds out more.
    Unexpected,
    Failed(SqlTransactionError),
}

impl PipelineError {
    fn of_check(error: Error) -> Self {
        if error.code() == Some(&SqlState::DIVISION_BY_ZERO) {
            return Self::Unexpected;
        }
        Self::Failed(connector_error(error).into())
    }
}

impl PgStoreConnection {
    /// Returns how the steps were committed, if they were.
    pub(super) async fn commit_steps(
        &mut self,
        batch: &Batch,
        advance: &OffsetAdvance<'_>,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Option<WritePath>, SqlTransactionError> {
        if steps.iter().any(may_interrupt_pipeline) {
            return Ok(None);
        }
        self.checked_keys.begin(batch);
        self.reuses_plans = true;

        let pending = self.apply_up_to_last_pipeline(steps).await?;
        // Only the client can check how many rows a statement has affected.
        if pending.iter().any(|bound| bound.rows_min > 0) {
            return Ok(None);
        }

        let sole = sole_write(steps, &pending, tables);
        if let Some((step, write)) = sole
            && self.commit_single_statement(advance, step, write).await?
        {
            return Ok(Some(WritePath::SingleStatement));
        }

        match self.send_transaction(advance, &pending, tables).await {
            Ok(true) => {}
            Ok(false) => return Ok(None),
            // After a very early response, the `COMMIT` was never sent.
            Err(PipelineError::Unexpected) => {
                return self.execute("ROLLBACK").await.map(|()| None);
            }
            Err(PipelineError::Failed(error)) => return Err(error),
        }

        let mut prepared = self.record_uses(&pending).await;
        if let (Ok(()), Some((step, write))) = (&prepared, sole) {
            prepared = self.prepare_single_statement(step, write).await;
        }
        if let Err(error) = prepared {
            tracing::warn!(%error, "cannot prepare the statements of a committed batch");
        }
        Ok(Some(WritePath::Pipelined))
    }

    /// Returns `false`, having sent nothing, if the server cannot check a table yet.
    async fn send_transaction(
        &self,
        advance: &OffsetAdvance<'_>,
        mut pending: &[PgBoundStatement<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<bool, PipelineError> {
        let client = &self.client;
        // Each request costs the server a response.
        let mut begin = BEGIN.to_owned();
        if let [first, rest @ ..] = pending
            && first.sql == KEEP_REPLICA_ROLE
        {
            begin = format!("{begin}; {KEEP_REPLICA_ROLE}");
            pending = rest;
        }
        let advance = self.offset_statements.advance(client, advance);

        let mut requests = vec![
            client
                .batch_execute(&begin)
                .map_err(PipelineError::of_check)
                .boxed(),
            advance
                .map_ok(drop)
                .map_err(PipelineError::of_check)
                .boxed(),
        ];
        for bound in pending {
            requests.push(self.run_one(bound).map_err(PipelineError::Failed).boxed());
        }
        // I12: these follow the writes, whose locks keep the tables from changing.
        for table in tables {
            let Some(assertion) = self.definitions.assertion(client, table) else {
                return Ok(false);
            };
            requests.push(
                assertion
                    .map_ok(drop)
                    .map_err(PipelineError::of_check)
                    .boxed(),
            );
        }
        requests.push(
            client
                .batch_execute("COMMIT")
                .map_err(|error| PipelineError::Failed(transaction_error(error)))
                .boxed(),
        );

        try_pipeline(requests).await.map(|()| true)
    }
}

/// Returns the batch's only step and its statement, if the batch needs nothing else but a role that
/// the session keeps.
fn sole_write<'a, 's, 'b>(
    steps: &'a [SqlWriteStep<'s>],
    pending: &'a [PgBoundStatement<'b>],
    tables: &[&SqlTargetTable],
) -> Option<(&'a SqlWriteStep<'s>, &'a PgBoundStatement<'b>)> {
    let statements = match pending {
        [role, rest @ ..] if role.sql == KEEP_REPLICA_ROLE => rest,
        all => all,
    };
    match (steps, statements, tables) {
        ([step], [write], [_]) if write.has_stable_plan && write.target.is_some() => {
            Some((step, write))
        }
        _ => None,
    }
}
