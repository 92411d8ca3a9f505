//! Runs write steps in the open transaction, normally in one round trip.
//!
//! The server stops at a statement that fails. A failure that only shows in a response, such as a
//! delete that found no row, does not stop it. The caller's rollback then undoes the later
//! statements too.

use std::slice;

use hermod_connectors_sql::sink::{
    error::SqlTransactionError, replica::triggers_error, step::SqlWriteStep, table::SqlTargetTable,
};

use super::{
    MysqlSinkConnection,
    hidden_triggers::{FLAGGED, STOP_TRACE},
    script::{ScriptStatement, StatementPurpose, WriteScript},
};
use crate::{
    client::{MysqlResponse, MysqlTextRow},
    error::MysqlSessionError,
    sink::{
        describe,
        error::{classify_error, with_hint},
    },
};

/// The result of sending a script once.
enum ScriptPass {
    /// Holds the rows of the last statement.
    Done(Vec<MysqlTextRow>),
    /// The guarded statement with this index was left out, but is needed.
    Needs(usize),
}

impl MysqlSinkConnection {
    /// Runs steps, and then returns the hashes of the definitions of `tables`.
    pub(super) async fn run_steps(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        if !steps.is_empty() {
            self.close_prepared_insert().await?;
        }
        let script = self.build_script(steps, Self::is_trace_due)?;
        self.run_script(script, tables).await
    }

    /// Like [`run_steps`](Self::run_steps), for statements that are already built.
    pub(super) async fn run_script(
        &mut self,
        mut script: WriteScript<'_>,
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        if !tables.is_empty() {
            let query = describe::definition_hashes_sql(tables);
            script.push(query, StatementPurpose::HashDefinitions, None);
        }

        // A guarded statement is rarely needed, so waiting for each guard would cost more than
        // starting over does.
        let has_guards = script
            .statements
            .iter()
            .any(|statement| statement.purpose == StatementPurpose::Guard);
        let mut opening = has_guards.then_some("SAVEPOINT guarded");
        let rows = loop {
            match self.send_script(opening, &script).await? {
                ScriptPass::Done(rows) => break rows,
                ScriptPass::Needs(index) => {
                    script.statements[index - 1].purpose = StatementPurpose::Plain;
                    script.statements[index].purpose = StatementPurpose::Plain;
                    opening = Some("ROLLBACK TO SAVEPOINT guarded");
                }
            }
        };

        self.staging.extend(script.staging);
        Ok(rows.iter().map(describe::definition_hash).collect())
    }

    async fn send_script(
        &mut self,
        opening: Option<&str>,
        script: &WriteScript<'_>,
    ) -> Result<ScriptPass, SqlTransactionError> {
        let sent: Vec<_> = script
            .statements
            .iter()
            .enumerate()
            .filter(|(_, statement)| statement.purpose != StatementPurpose::Guarded)
            .collect();
        let texts: Vec<&str> = opening
            .into_iter()
            .chain(sent.iter().map(|(_, statement)| &*statement.sql))
            .collect();
        let outcome = self.session.run_script(&texts).await;

        let skipped = usize::from(opening.is_some());
        let Some(responses) = outcome.responses.get(skipped..) else {
            let error = outcome.error.expect("a missing response has a reason");
            self.is_broken = true;
            return Err(with_hint(error).into());
        };
        let failure = match outcome.error {
            Some(error) => Some(self.recover(script, sent[responses.len()].1, error).await),
            None => None,
        };
        judge(&sent, responses, failure)
    }

    /// Restores the session's settings, which a rollback does not, and classifies a statement's error.
    async fn recover(
        &mut self,
        script: &WriteScript<'_>,
        failed: &ScriptStatement<'_>,
        error: MysqlSessionError,
    ) -> SqlTransactionError {
        if error.code().is_none() {
            self.is_broken = true;
            return classify_error(error, None);
        }

        let mut statements = Vec::new();
        if failed.is_traced {
            statements.extend([FLAGGED, STOP_TRACE]);
        }
        statements.extend(script.restore_checks);
        let restored = self.session.rows_of_all(&statements).await;
        self.is_broken |= restored.is_err();

        let failure = match failed.purpose {
            StatementPurpose::HashDefinitions => with_hint(error).into(),
            _ => classify_error(error, failed.table),
        };
        match (restored, failed.table) {
            _ if matches!(failure, SqlTransactionError::Other(_)) => failure,
            (Err(error), _) => with_hint(error).into(),
            (Ok(results), Some(table)) if failed.is_traced && !results[0].is_empty() => {
                hidden_trigger(table)
            }
            (Ok(_), _) => failure,
        }
    }
}

/// Finds the first statement whose response is not the expected one. `failure` is that of the
/// statement after the last response.
fn judge(
    sent: &[(usize, &ScriptStatement<'_>)],
    responses: &[MysqlResponse],
    failure: Option<SqlTransactionError>,
) -> Result<ScriptPass, SqlTransactionError> {
    let answered = || {
        sent.iter()
            .zip(responses)
            .filter_map(|((index, statement), response)| {
                Some((*index, statement.purpose, statement.table?, response))
            })
    };

    // I12: a hidden trigger may be the cause of anything else.
    for (_, purpose, table, response) in answered() {
        if purpose == StatementPurpose::FindTriggers && !response.rows.is_empty() {
            return Err(hidden_trigger(table));
        }
    }

    // Only after a rejection is the transaction certain to be still open.
    let rejection = match failure {
        Some(failure) if !matches!(failure, SqlTransactionError::Rejected(_)) => {
            return Err(failure);
        }
        rejection => rejection,
    };
    for (index, purpose, table, response) in answered() {
        if purpose == StatementPurpose::Guard && !response.rows.is_empty() {
            return Ok(ScriptPass::Needs(index + 1));
        }
        if purpose == StatementPurpose::RemoveMatch && response.affected_rows == 0 {
            return Err(SqlTransactionError::no_matching_row(&table.name));
        }
    }

    let last_rows = responses.last().map(|response| response.rows.clone());
    rejection.map_or(Ok(ScriptPass::Done(last_rows.unwrap_or_default())), Err)
}

fn hidden_trigger(table: &SqlTargetTable) -> SqlTransactionError {
    triggers_error(slice::from_ref(&table.name)).into()
}
