//! Runs write steps in the open transaction.
//!
//! All statements travel in one pipeline, which only a truncate or a large insert interrupts.

use std::mem::take;

use hermod_connectors_sql::sink::{
    error::SqlTransactionError,
    step::{SqlStatementKind, SqlWriteStep},
    store::SqlSinkConnection as _,
    table::SqlTargetTable,
};
use hermod_sdk::ConnectorError;
use tokio_postgres::{error::SqlState, types::Type};

use super::{
    PgStoreConnection,
    ddl::lift_timeout_sql,
    encoding,
    open_copy::OpenCopy,
    replica::{KEEP_REPLICA_ROLE, set_role_sql},
    statement::{self, PgBoundStatement, sparse::needs_defaults},
};
use crate::{
    client::pipeline::pipeline,
    error::{connector_error, transaction_error, write_error},
};

/// Number of rows of a COPY that are encoded at a time.
const COPY_CHUNK_ROWS: usize = 500;

/// From this many rows on, COPY saves more time than its own round trips take nearby.
const COPY_ROWS_MIN: usize = 1024;

impl PgStoreConnection {
    /// Runs steps, and then hashes the definitions of `tables`, if there are any.
    pub(super) async fn apply_steps(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        let pending = self.apply_up_to_last_pipeline(steps).await?;
        let hashes = self
            .definitions
            .hashes(&self.client, tables, self.reuses_plans);

        // I12: the query follows the writes, whose locks keep the tables from changing.
        let (written, hashes) = tokio::join!(biased; self.run(&pending), hashes);
        written?;
        let hashes = hashes?;

        if self.reuses_plans {
            self.record_uses(&pending).await?;
        }
        Ok(hashes)
    }

    pub(super) async fn record_uses(
        &mut self,
        succeeded: &[PgBoundStatement<'_>],
    ) -> Result<(), ConnectorError> {
        let reusable = succeeded
            .iter()
            .filter(|bound| bound.has_stable_plan)
            .map(|bound| bound.sql.as_str())
            .collect();
        self.statements
            .record_uses(&self.client, reusable)
            .await
            .map_err(connector_error)
    }

    /// Returns the statements that remain to be sent.
    pub(super) async fn apply_up_to_last_pipeline<'a>(
        &mut self,
        mut steps: &'a [SqlWriteStep<'_>],
    ) -> Result<Vec<PgBoundStatement<'a>>, SqlTransactionError> {
        let mut pending = Vec::new();
        // Unknown at first, because a rollback to a savepoint also restores the role.
        let mut as_replica = None;

        while let Some(step) = steps.first() {
            if self.sets_role && as_replica != Some(step.as_replica) {
                as_replica = Some(step.as_replica);
                let keeps_role = step.as_replica && self.reuses_plans;
                self.may_have_kept_role |= keeps_role;
                let sql = if keeps_role {
                    KEEP_REPLICA_ROLE
                } else {
                    set_role_sql(step.as_replica)
                };
                pending.push(PgBoundStatement::plain(sql.to_owned()));
            }

            // Tables that reference each other can only be truncated together.
            let truncates = steps
                .iter()
                .take_while(|step| matches!(step.action, SqlStatementKind::Truncate { .. }))
                .count();
            if truncates > 0 {
                self.run(&take(&mut pending)).await?;
                self.truncate(&steps[..truncates]).await?;
            } else if statement::action(step) == SqlStatementKind::Insert
                && step.rows.len() >= COPY_ROWS_MIN
                && step.table.allows_bulk_load
                && !needs_defaults(step)
            {
                self.run(&take(&mut pending)).await?;
                let copy = self.copy(step).await?;
                copy.finish()
                    .await
                    .map_err(|error| write_error(error, step.table, &step.columns))?;
            } else {
                if step.action == SqlStatementKind::Fill {
                    self.execute(&lift_timeout_sql(self.timeout)).await?;
                }
                pending.extend(statement::step_statements(step));
            }

            pending.extend(statement::advance_sequences(step));
            steps = &steps[truncates.max(1)..];
        }
        Ok(pending)
    }

    /// Empties tables. Even a replica cannot truncate one that another table references, but it can
    /// delete the rows without affecting that table.
    async fn truncate(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError> {
        let truncate = statement::truncate_sql(steps);
        if !self.sets_role || !steps[0].as_replica {
            return self.execute(&truncate).await;
        }

        self.execute("SAVEPOINT truncating").await?;
        if let Err(error) = self.client.batch_execute(&truncate).await {
            if error.code() != Some(&SqlState::FEATURE_NOT_SUPPORTED) {
                return Err(transaction_error(error));
            }

            self.execute("ROLLBACK TO SAVEPOINT truncating").await?;
            self.execute(&lift_timeout_sql(self.timeout)).await?;
            for step in steps {
                self.execute(&format!("DELETE FROM {}", statement::own_rows(step)))
                    .await?;
                if step.table.row_security.is_some() {
                    let check = format!(
                        "SELECT WHERE NOT EXISTS (SELECT FROM {})",
                        statement::own_rows(step)
                    );
                    self.run(&[PgBoundStatement {
                        target: Some((step.table, &[])),
                        rows_min: 1,
                        ..PgBoundStatement::plain(check)
                    }])
                    .await?;
                }
            }
        }
        self.execute("RELEASE SAVEPOINT truncating").await
    }

    /// Sends rows with COPY, continuing the open one if there is one. Returns the unfinished COPY.
    pub(super) async fn copy(
        &mut self,
        step: &SqlWriteStep<'_>,
    ) -> Result<OpenCopy, SqlTransactionError> {
        let open_copy = self.open_copy.take();
        if needs_defaults(step) {
            return Err(SqlTransactionError::NeedsFallback);
        }

        let mut copy = match open_copy {
            Some(copy) => copy,
            None => {
                self.start_copy(&statement::copy_sql(step), step.table)
                    .await?
            }
        };

        let failed = |error| write_error(error, step.table, &step.columns);
        for first in (0..step.rows.len()).step_by(COPY_CHUNK_ROWS) {
            copy.send(encoding::copy_rows(step, first..first + COPY_CHUNK_ROWS))
                .await
                .map_err(failed)?;
        }
        Ok(copy)
    }

    pub(super) async fn start_copy(
        &mut self,
        sql: &str,
        table: &SqlTargetTable,
    ) -> Result<OpenCopy, SqlTransactionError> {
        let statement = self
            .statements
            .prepare(&self.client, sql)
            .await
            .map_err(transaction_error)?;
        match self.client.copy_in(&statement).await {
            Ok(copy) => Ok(OpenCopy::new(copy)),
            Err(error) => Err(self.copy_start_error(error, table).into()),
        }
    }

    /// Converts the error of a COPY that failed to start. No row has been sent yet, so it concerns
    /// the table. The driver is then out of sync with the server, so no further queries can run on
    /// this connection.
    fn copy_start_error(
        &self,
        error: tokio_postgres::Error,
        table: &SqlTargetTable,
    ) -> ConnectorError {
        let lacks_privilege = error.code() == Some(&SqlState::INSUFFICIENT_PRIVILEGE);
        let error = connector_error(error);
        if !lacks_privilege {
            return error;
        }
        error.with_remedy(grant_sql(table, &self.user))
    }

    /// Pipelines statements. If one fails, the rest fail too.
    async fn run(&self, pending: &[PgBoundStatement<'_>]) -> Result<(), SqlTransactionError> {
        let executions: Vec<_> = pending.iter().map(|bound| self.run_one(bound)).collect();
        pipeline(executions).await.into_iter().collect()
    }

    /// Sends a statement when it is first polled.
    pub(super) async fn run_one(
        &self,
        bound: &PgBoundStatement<'_>,
    ) -> Result<(), SqlTransactionError> {
        let client = &self.client;
        let result = if let Some(prepared) = self.statements.get(&bound.sql) {
            client.execute_raw(prepared, &bound.values).await
        } else {
            // The statement casts each parameter, so it need not be prepared to learn their types.
            let values: Vec<_> = bound
                .values
                .iter()
                .map(|value| (value as _, Type::UNKNOWN))
                .collect();
            client.execute_typed(&bound.sql, &values).await
        };
        match (result, bound.target) {
            (Ok(count), Some((table, _)))
                if count < bound.rows_min && table.row_security.is_some() =>
            {
                Err(SqlTransactionError::rejected(format!(
                    "the row is missing from table `{}`, or its row security keeps the sink from changing it. \
                     Give the sink's user policies for SELECT, UPDATE and DELETE that cover all of its rows, or BYPASSRLS",
                    table.name
                )))
            }
            (Ok(count), Some((table, _))) if count < bound.rows_min => {
                Err(SqlTransactionError::no_matching_row(&table.name))
            }
            (Ok(_), _) => Ok(()),
            (Err(error), Some((table, columns))) => {
                Err(statement_error(error, table, columns, &self.user))
            }
            (Err(error), None) => Err(transaction_error(error)),
        }
    }
}

pub(super) fn may_interrupt_pipeline(step: &SqlWriteStep<'_>) -> bool {
    step.rows.len() >= COPY_ROWS_MIN
        || matches!(
            step.action,
            SqlStatementKind::Truncate { .. } | SqlStatementKind::Fill
        )
}

fn grant_sql(table: &SqlTargetTable, user: &str) -> String {
    format!(
        "GRANT SELECT, INSERT, UPDATE, DELETE ON {} TO {user}",
        table.sql
    )
}

/// Converts the error of a statement that writes rows, and suggests the privileges that it lacks.
fn statement_error(
    error: tokio_postgres::Error,
    table: &SqlTargetTable,
    columns: &[usize],
    user: &str,
) -> SqlTransactionError {
    // Row-level security and triggers report the same SQLSTATE.
    let lacks_privilege = error
        .as_db_error()
        .is_some_and(|db| db.routine() == Some("aclcheck_error") && db.where_().is_none());
    let mut error = write_error(error, table, columns);
    if let SqlTransactionError::Rejected(rejection) = &mut error
        && let Some(ambiguous) = rejection.ambiguous.as_mut().filter(|_| lacks_privilege)
    {
        ambiguous.remedy = Some(grant_sql(table, user));
    }
    error
}
