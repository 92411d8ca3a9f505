//! Notices triggers that the catalog does not list, before their effects are committed (I12).
//!
//! MySQL lists a trigger only for a user with the `TRIGGER` privilege. The optimizer trace of the
//! sink's own statement, however, is flagged if the statement ran another user's code.

use std::{
    collections::HashMap,
    mem::{Discriminant, discriminant},
};

use hermod_connectors_sql::sink::step::{SqlStatementKind, SqlWriteStep};

use super::MysqlSinkConnection;
use crate::{client::MysqlQueryResult, error::MysqlSessionError, sink::check::IS_GRANTEE};

/// Tracing costs three statements, so it covers the first steps of each kind and table, and then
/// one in this many.
const SAMPLE_STEPS: u64 = 32;

/// Keeps the flags of the next statements, but no text.
pub(super) const START_TRACE: &str = "SET SESSION optimizer_trace = 'enabled=on', optimizer_trace_offset = 0, \
    optimizer_trace_limit = 64, optimizer_trace_max_mem_size = 0";
pub(super) const STOP_TRACE: &str = "SET SESSION optimizer_trace = 'enabled=off'";
pub(super) const FLAGGED: &str =
    "SELECT 1 FROM information_schema.OPTIMIZER_TRACE WHERE INSUFFICIENT_PRIVILEGES";

/// Chooses the steps to trace.
pub(super) struct TriggerWatch {
    /// Whether the open transaction writes only captured rows.
    pub(super) is_active: bool,
    /// A database whose triggers the user can list.
    listed_database: Option<String>,
    steps: HashMap<(String, Discriminant<SqlStatementKind>), u64>,
}

impl TriggerWatch {
    fn is_due(&mut self, step: &SqlWriteStep<'_>) -> bool {
        let is_listed =
            self.listed_database.is_some() && self.listed_database == step.table.name.schema;
        if !self.is_active || is_listed {
            return false;
        }

        let count = self
            .steps
            .entry((step.table.sql.clone(), discriminant(&step.action)))
            .or_default();
        *count += 1;
        *count < SAMPLE_STEPS || count.is_multiple_of(SAMPLE_STEPS)
    }
}

impl MysqlSinkConnection {
    /// Counts a step, and returns whether to trace it.
    pub(super) fn is_trace_due(&mut self, step: &SqlWriteStep<'_>) -> bool {
        self.trigger_watch
            .as_mut()
            .is_some_and(|watch| watch.is_due(step))
    }

    /// Starts watching, unless the server lists all triggers anyway or has no optimizer trace. A
    /// privilege that the user has only through a role is not recognized.
    pub(super) async fn watch_triggers(&mut self, database: &str) -> Result<(), MysqlSessionError> {
        if self.session.is_mariadb() {
            return Ok(());
        }

        // With partial revokes, a global privilege may have exceptions, and patterns do not apply.
        let revokes =
            "SHOW GLOBAL VARIABLES WHERE Variable_name = 'partial_revokes' AND Value = 'ON'";
        let global = format!(
            "SELECT 1 FROM information_schema.USER_PRIVILEGES WHERE {IS_GRANTEE} AND PRIVILEGE_TYPE = 'TRIGGER'"
        );
        // The server applies only one of the grants whose patterns match, so all must have it.
        let local = format!(
            "SELECT 1 FROM (SELECT MAX(PRIVILEGE_TYPE = 'TRIGGER') AS can_list, MAX(BINARY TABLE_SCHEMA = DATABASE() \
             OR BINARY REPLACE(TABLE_SCHEMA, '\\\\', '') = DATABASE()) AS is_named \
             FROM information_schema.SCHEMA_PRIVILEGES WHERE {IS_GRANTEE} AND DATABASE() LIKE TABLE_SCHEMA \
             GROUP BY HEX(TABLE_SCHEMA)) grants HAVING MIN(can_list) AND MAX(is_named)"
        );
        let results = self
            .session
            .rows_of_each(&[STOP_TRACE, FLAGGED, revokes, &global, &local])
            .await?;

        let has_rows = |result: &MysqlQueryResult| result.as_ref().is_ok_and(|it| !it.is_empty());
        let can_trace = results[..2].iter().all(Result::is_ok);
        let grants_are_plain = results[2].as_ref().is_ok_and(Vec::is_empty);
        let lists_all = grants_are_plain && has_rows(&results[3]);
        let lists_database = grants_are_plain && has_rows(&results[4]);
        self.trigger_watch = (can_trace && !lists_all).then(|| TriggerWatch {
            is_active: false,
            listed_database: lists_database.then(|| database.to_owned()),
            steps: HashMap::new(),
        });
        Ok(())
    }
}
