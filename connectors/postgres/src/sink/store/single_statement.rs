//! Writes a small batch of inserts or upserts, and its offset, in one statement that commits by itself.
//!
//! I12: the statement does not read its table's definition. The server analyzes a prepared statement
//! again after any change to its tables or to `session_replication_role`, and each analysis turns the
//! literal `'now'` into another constant. The statement writes only while that constant is the start
//! of the transaction that prepared it, in which the definition was checked.
//!
//! Source: PostgreSQL manual, the notes on `PREPARE`, "Current Date/Time" and "Statement Behavior".

use std::time::SystemTime;

use hermod_connectors_sql::sink::step::SqlWriteStep;
use hermod_sdk::ConnectorError;
use tokio_postgres::{
    Statement,
    error::{DbError, Severity, SqlState},
    types::ToSql,
};

use super::{
    PgStoreConnection,
    statement::{self, PgBoundStatement},
};
use crate::{
    error::connector_error,
    quote::literal,
    sink::offsets::{BEGIN, OffsetAdvance},
};

/// A write and the offset's update, prepared as one statement.
pub(super) struct SingleStatement {
    statement: Statement,
    prepared_at: SystemTime,
    definition_hash: u64,
}

/// Whether a write has a [`SingleStatement`].
#[derive(Default)]
pub(super) enum SingleStatementState {
    #[default]
    Unprepared,
    Prepared(SingleStatement),
    /// The server has refused it, as it does for a table with rules.
    Refused,
}

impl PgStoreConnection {
    /// Returns whether the batch, which `write` covers, is committed. If not, nothing was written.
    pub(super) async fn commit_single_statement(
        &mut self,
        advance: &OffsetAdvance<'_>,
        step: &SqlWriteStep<'_>,
        write: &PgBoundStatement<'_>,
    ) -> Result<bool, ConnectorError> {
        let Some(SingleStatementState::Prepared(single)) = self.statements.single(&write.sql)
        else {
            return Ok(false);
        };
        if single.definition_hash != step.table.definition_hash {
            return Ok(false);
        }

        let mut values: Vec<&(dyn ToSql + Sync)> = Vec::new();
        values.extend(
            write
                .values
                .iter()
                .map(|value| value as &(dyn ToSql + Sync)),
        );
        values.push(&single.prepared_at);
        values.extend(advance.values());

        match self.client.execute(&single.statement, &values).await {
            Ok(1) => return Ok(true),
            // A transaction finds out whether it was the table, the offset or a row.
            Ok(_) => {}
            Err(error) if is_refusal(&error) => log_refusal(step, &error),
            Err(error) => return Err(connector_error(error)),
        }
        self.statements.remove(&write.sql);
        Ok(false)
    }

    /// Prepares the single statement for a write that has become frequent. The session must have
    /// the role that `step` needs.
    pub(super) async fn prepare_single_statement(
        &mut self,
        step: &SqlWriteStep<'_>,
        write: &PgBoundStatement<'_>,
    ) -> Result<(), ConnectorError> {
        if !matches!(
            self.statements.single(&write.sql),
            Some(SingleStatementState::Unprepared)
        ) {
            return Ok(());
        }

        let prepared = self.prepare_in_transaction(step, write).await;
        self.client
            .batch_execute("ROLLBACK")
            .await
            .map_err(connector_error)?;
        self.statements.set_single(&write.sql, prepared?);
        Ok(())
    }

    /// Leaves the transaction open.
    async fn prepare_in_transaction(
        &self,
        step: &SqlWriteStep<'_>,
        write: &PgBoundStatement<'_>,
    ) -> Result<SingleStatementState, ConnectorError> {
        let client = &self.client;
        let (began, started) = tokio::join!(
            biased;
            client.batch_execute(BEGIN),
            client.query_typed_one("SELECT pg_catalog.now()", &[]),
        );
        let prepared_at = began
            .and(started)
            .and_then(|row| row.try_get(0))
            .map_err(connector_error)?;

        let statement = match client.prepare(&self.single_sql(step, write)).await {
            Ok(statement) => statement,
            Err(error) if is_refusal(&error) => {
                log_refusal(step, &error);
                return Ok(SingleStatementState::Refused);
            }
            Err(error) => return Err(connector_error(error)),
        };

        // Preparing has locked the table, so this is the definition that the server has analyzed.
        let hashes = self.definitions.hashes(client, &[step.table], true).await?;
        if hashes != [step.table.definition_hash] {
            return Ok(SingleStatementState::Unprepared);
        }
        Ok(SingleStatementState::Prepared(SingleStatement {
            statement,
            prepared_at,
            definition_hash: step.table.definition_hash,
        }))
    }

    /// Returns a statement with one row if it has advanced the offset. I5: the write is joined with
    /// that row, so it writes nothing otherwise. It would still fire statement-level triggers, so with
    /// those the statement divides by zero instead. Without them, the server has no error to log.
    ///
    /// Source: `TRIGGER_TYPE_ROW` in PostgreSQL's `pg_trigger.h`.
    fn single_sql(&self, step: &SqlWriteStep<'_>, write: &PgBoundStatement<'_>) -> String {
        let prepared_at = write.values.len() + 1;
        let advance = OffsetAdvance::sql(&self.offset_table, prepared_at + 1);
        let joined = statement::joined_sql(step, "advanced").concat();
        let table = literal(&step.table.sql);
        format!(
            "WITH advanced AS ({advance} AND 'now'::pg_catalog.timestamptz = ${prepared_at} RETURNING 1), \
             written AS ({joined}) SELECT FROM advanced HAVING CASE WHEN count(*) = 1 THEN true \
             ELSE 0 = 1 / (NOT EXISTS (SELECT FROM pg_catalog.pg_trigger \
             WHERE tgrelid = {table}::pg_catalog.regclass AND tgtype & 1 = 0))::int END"
        )
    }
}

/// Returns whether the server has rolled a statement back, and keeps the session.
fn is_refusal(error: &tokio_postgres::Error) -> bool {
    error.as_db_error().and_then(DbError::parsed_severity) == Some(Severity::Error)
}

/// The server's message may quote a row, so only its code is logged.
fn log_refusal(step: &SqlWriteStep<'_>, error: &tokio_postgres::Error) {
    tracing::info!(
        table = step.table.sql,
        sqlstate = error.code().map(SqlState::code),
        "the server has refused to write a batch in one statement; using a transaction"
    );
}
