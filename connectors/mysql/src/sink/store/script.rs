//! Turns write steps into the statements that are sent together.

use std::collections::HashSet;

use hermod_connectors_sql::sink::{
    error::SqlTransactionError,
    step::{SqlStatementKind, SqlWriteStep},
    table::{ColumnWritability, SqlTargetTable},
};
use hermod_sdk::fingerprint;

use super::{
    MysqlSinkConnection,
    hidden_triggers::{FLAGGED, START_TRACE, STOP_TRACE},
};
use crate::{
    client::quote_identifier,
    sink::statement::{GuardedStatement, MysqlStatementBuilder, needs_staging},
};

/// The statements for some steps. If all succeed, the session's settings are as before.
#[derive(Default)]
pub(super) struct WriteScript<'a> {
    pub(super) statements: Vec<ScriptStatement<'a>>,
    /// The staging tables that it creates.
    pub(super) staging: HashSet<String>,
    /// The statement that restores `foreign_key_checks`, if the script changes that.
    pub(super) restore_checks: Option<&'static str>,
}

pub(super) struct ScriptStatement<'a> {
    pub(super) sql: String,
    pub(super) purpose: StatementPurpose,
    /// The table whose rows may be the reason if it fails.
    pub(super) table: Option<&'a SqlTargetTable>,
    /// Whether the optimizer trace is on while it runs.
    pub(super) is_traced: bool,
}

/// What a statement's response means.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StatementPurpose {
    /// It only has to succeed.
    Plain,
    /// It must affect a row.
    RemoveMatch,
    /// If it returns a row, the next statement is needed.
    Guard,
    /// It is left out until its guard has returned a row.
    Guarded,
    /// If it returns a row, a hidden trigger has fired.
    FindTriggers,
    /// It reads the definitions of the tables.
    HashDefinitions,
}

impl<'a> WriteScript<'a> {
    pub(super) fn push(
        &mut self,
        sql: impl Into<String>,
        purpose: StatementPurpose,
        table: Option<&'a SqlTargetTable>,
    ) {
        self.statements.push(ScriptStatement {
            sql: sql.into(),
            purpose,
            table,
            is_traced: false,
        });
    }

    fn push_step(&mut self, step: &SqlWriteStep<'a>, statements: Vec<GuardedStatement>) {
        let table = Some(step.table);
        let purpose = match step.action {
            SqlStatementKind::DeleteMatching { .. } => StatementPurpose::RemoveMatch,
            _ => StatementPurpose::Plain,
        };

        for GuardedStatement { guard, sql } in statements {
            if let Some(guard) = guard {
                self.push(guard, StatementPurpose::Guard, table);
                self.push(sql, StatementPurpose::Guarded, table);
            } else {
                self.push(sql, purpose, table);
            }
        }
    }

    fn push_traced_step(&mut self, step: &SqlWriteStep<'a>, statements: Vec<GuardedStatement>) {
        self.push(START_TRACE, StatementPurpose::Plain, None);
        let first = self.statements.len();
        self.push_step(step, statements);
        self.push(FLAGGED, StatementPurpose::FindTriggers, Some(step.table));
        self.push(STOP_TRACE, StatementPurpose::Plain, None);

        for statement in &mut self.statements[first..] {
            statement.is_traced = true;
        }
    }
}

impl MysqlSinkConnection {
    /// Builds the statements for steps. Fails if a row does not fit in one.
    pub(super) fn build_script<'a>(
        &mut self,
        steps: &[SqlWriteStep<'a>],
        is_traced: fn(&mut Self, &SqlWriteStep<'_>) -> bool,
    ) -> Result<WriteScript<'a>, SqlTransactionError> {
        let mut script = WriteScript::default();
        let skipped_before = self.stream_skips_foreign_keys();
        let mut skips_foreign_keys = skipped_before;

        for step in steps {
            let staging = if needs_staging(step) && !step.rows.is_empty() {
                self.add_staging_table(&mut script, step.table)
            } else {
                String::new()
            };
            let statements = MysqlStatementBuilder::new(step, self.max_packet, &staging)
                .statements()
                .map_err(SqlTransactionError::rejected)?;
            if statements.is_empty() {
                continue;
            }

            if step.as_replica != skips_foreign_keys {
                skips_foreign_keys = step.as_replica;
                script.push(set_checks(step.as_replica), StatementPurpose::Plain, None);
                script.restore_checks = Some(set_checks(skipped_before));
            }
            if is_traced(self, step) {
                script.push_traced_step(step, statements);
            } else {
                script.push_step(step, statements);
            }
        }

        if skips_foreign_keys != skipped_before {
            script.push(set_checks(skipped_before), StatementPurpose::Plain, None);
        }
        Ok(script)
    }

    /// Returns the name of a table's staging table, and has the script create it if necessary. It is
    /// dropped when the session ends.
    fn add_staging_table(&self, script: &mut WriteScript<'_>, table: &SqlTargetTable) -> String {
        let columns = table
            .columns
            .iter()
            .filter(|column| column.writability != ColumnWritability::Never)
            .map(|column| {
                let name = quote_identifier(&column.spec.name);
                format!("{name} {} NULL", column.type_name)
            })
            .collect::<Vec<_>>()
            .join(", ");

        // Adding a column requires a new staging table. Hash the definition, since table names are
        // limited to 64 characters.
        let definition = format!("{} ({columns})", table.sql);
        let name = format!("hermod_{:016x}", fingerprint(definition.as_bytes()));
        let schema = self.offset_table.trim_end_matches("hermod_tokens");
        let staging = format!("{schema}{}", quote_identifier(&name));

        if !self.staging.contains(&name) && script.staging.insert(name) {
            // A script that failed later may have created it. The server may require a primary key
            // even here.
            let create = format!(
                "CREATE TEMPORARY TABLE IF NOT EXISTS {staging} ({columns}, _hermod_staged_row bigint unsigned \
                 NOT NULL AUTO_INCREMENT PRIMARY KEY) ENGINE = InnoDB"
            );
            script.push(create, StatementPurpose::Plain, None);
        }
        staging
    }
}

/// Returns the statement that turns the checks and actions of foreign keys off or on.
pub(super) fn set_checks(skips_foreign_keys: bool) -> &'static str {
    if skips_foreign_keys {
        "SET SESSION foreign_key_checks = 0"
    } else {
        "SET SESSION foreign_key_checks = 1"
    }
}
