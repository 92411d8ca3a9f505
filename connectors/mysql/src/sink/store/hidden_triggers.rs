//! Notices triggers that the catalog does not list, before their effects are committed (I12).
//!
//! MySQL lists a trigger only for a user with the `TRIGGER` privilege. The optimizer trace of the
//! sink's own statement, however, is flagged if the statement ran another user's code.

use std::{
    collections::HashMap,
    mem::{Discriminant, discriminant},
    slice,
};

use hermod_connectors_sql::sink::{
    error::SqlTransactionError,
    replica::triggers_error,
    step::{SqlStatementKind, SqlWriteStep},
};

use super::MysqlSinkConnection;

/// Tracing costs three round trips, so it covers the first steps of each kind and table, and then
/// one in this many.
const SAMPLE_STEPS: u64 = 32;

/// Keeps the flags of the next statements, but no text.
const START_TRACE: &str = "SET SESSION optimizer_trace = 'enabled=on', optimizer_trace_offset = 0, \
    optimizer_trace_limit = 64, optimizer_trace_max_mem_size = 0";
const STOP_TRACE: &str = "SET SESSION optimizer_trace = 'enabled=off'";
const FLAGGED: &str =
    "SELECT 1 FROM information_schema.OPTIMIZER_TRACE WHERE INSUFFICIENT_PRIVILEGES";

/// Chooses the steps to trace.
#[derive(Default)]
pub(super) struct TriggerWatch {
    /// Whether the open transaction writes only captured rows.
    pub(super) is_active: bool,
    steps: HashMap<(String, Discriminant<SqlStatementKind>), u64>,
}

impl TriggerWatch {
    fn is_due(&mut self, step: &SqlWriteStep<'_>) -> bool {
        if !self.is_active {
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

    /// Runs a step, and fails if it is seen to fire a trigger that `apply_as` does not accept.
    pub(super) async fn apply_traced(
        &mut self,
        step: &SqlWriteStep<'_>,
    ) -> Result<(), SqlTransactionError> {
        self.write(START_TRACE, None).await?;
        let result = self.apply_step(step).await;
        if matches!(result, Err(SqlTransactionError::Other(_))) {
            return result;
        }

        let has_fired = !self.finds_no_rows(FLAGGED, step.table).await?;
        self.write(STOP_TRACE, None).await?;
        if has_fired {
            return Err(triggers_error(slice::from_ref(&step.table.name)).into());
        }
        result
    }

    /// Starts watching, unless the server lists its triggers anyway or has no optimizer trace.
    pub(super) async fn watch_triggers(&mut self) {
        let is_possible = !self.session.is_mariadb()
            && self.run(STOP_TRACE).await.is_ok()
            && self.run(FLAGGED).await.is_ok();
        self.trigger_watch = is_possible.then(TriggerWatch::default);
    }
}
