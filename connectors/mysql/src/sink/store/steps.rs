//! Runs write steps in the open transaction.

use hermod_connectors_sql::sink::{
    error::SqlTransactionError,
    step::{SqlStatementKind, SqlWriteStep},
    table::{ColumnWritability, SqlTargetTable},
};
use hermod_sdk::fingerprint;

use super::MysqlSinkConnection;
use crate::{
    client::quote_identifier,
    sink::{
        error::classify_error,
        statement::{GuardedStatement, MysqlStatementBuilder, needs_staging},
    },
};

impl MysqlSinkConnection {
    /// Runs steps without the checks and actions of foreign keys.
    pub(super) async fn apply_unchecked(
        &mut self,
        steps: &[SqlWriteStep<'_>],
    ) -> Result<(), SqlTransactionError> {
        self.write("SET SESSION foreign_key_checks = 0", None)
            .await?;
        let result = self.apply_steps(steps).await;

        // A rollback does not restore the setting. After any other error, the connection is closed.
        if !matches!(result, Err(SqlTransactionError::Other(_))) {
            self.write("SET SESSION foreign_key_checks = 1", None)
                .await?;
        }
        result
    }

    pub(super) async fn apply_steps(
        &mut self,
        steps: &[SqlWriteStep<'_>],
    ) -> Result<(), SqlTransactionError> {
        for step in steps {
            if self.is_trace_due(step) {
                self.apply_traced(step).await?;
            } else {
                self.apply_step(step).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn apply_step(
        &mut self,
        step: &SqlWriteStep<'_>,
    ) -> Result<(), SqlTransactionError> {
        let staging = if needs_staging(step) && !step.rows.is_empty() {
            self.ensure_staging_table(step.table).await?
        } else {
            String::new()
        };
        let builder = MysqlStatementBuilder::new(step, self.max_packet, &staging);
        let statements = builder.statements();
        let statements = statements.map_err(SqlTransactionError::rejected)?;
        for GuardedStatement { guard, sql } in statements {
            if let Some(query) = guard
                && self.finds_no_rows(&query, step.table).await?
            {
                continue;
            }
            self.write(&sql, Some(step.table)).await?;
            let unchanged = "SELECT 1 FROM DUAL WHERE ROW_COUNT() < 1";
            if matches!(step.action, SqlStatementKind::DeleteMatching { .. })
                && !self.finds_no_rows(unchanged, step.table).await?
            {
                return Err(SqlTransactionError::no_matching_row(&step.table.name));
            }
        }
        Ok(())
    }

    /// Returns whether a query returns no rows.
    pub(super) async fn finds_no_rows(
        &mut self,
        query: &str,
        table: &SqlTargetTable,
    ) -> Result<bool, SqlTransactionError> {
        let rows = self.session.rows(query).await;
        let rows = rows.map_err(|error| {
            self.is_broken |= error.code().is_none();
            classify_error(error, Some(table))
        })?;
        Ok(rows.is_empty())
    }

    /// Creates the staging table for a target table. It is dropped when the session ends.
    async fn ensure_staging_table(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<String, SqlTransactionError> {
        let columns = table
            .columns
            .iter()
            .filter(|column| column.writability != ColumnWritability::Never);
        let columns: Vec<_> = columns
            .map(|column| {
                format!(
                    "{} {} NULL",
                    quote_identifier(&column.spec.name),
                    column.type_name
                )
            })
            .collect();
        let columns = columns.join(", ");
        // Adding a column requires a new staging table. Hash the definition, since table names are
        // limited to 64 characters.
        let definition = format!("{} ({columns})", table.sql);
        let name = format!("hermod_{:016x}", fingerprint(definition.as_bytes()));
        let schema = self.offset_table.trim_end_matches("hermod_tokens");
        let staging = format!("{schema}{}", quote_identifier(&name));
        if self.staging.contains(&name) {
            return Ok(staging);
        }
        // The server may require a primary key even here.
        let sql = format!(
            "CREATE TEMPORARY TABLE {staging} ({columns}, _hermod_staged_row bigint unsigned NOT NULL AUTO_INCREMENT \
             PRIMARY KEY) ENGINE = InnoDB"
        );
        self.write(&sql, None).await?;
        self.staging.insert(name);
        Ok(staging)
    }
}
