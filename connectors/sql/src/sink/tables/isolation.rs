//! Keeps a table that accepts no rows from pausing the sink's other tables (I13).
//!
//! Its rows become dead letters instead. That would be wrong if the whole target is at fault, so the
//! sink still pauses once several tables have failed and no row has been written in between.

use std::collections::{HashMap, HashSet};

use hermod_sdk::{ConnectorError, ErrorKind, Message, internal::TableNotices};

use super::catalog::SqlTableCatalog;
use crate::{
    name::SqlTableName,
    sink::{
        backend::origins::source_hash,
        model::{
            config::SqlWriteSettings,
            error::{SqlTransactionError, TableWriteFault},
        },
        rows::change::{RowOperation, SqlRowChange},
    },
};

/// Maximum number of tables that may fail without any row being written in between.
const FAILING_TABLES_MAX: usize = 4;
/// Number of suspicious failures after which a table's rows are rejected without being tried.
const SUSPICIONS_MAX: u32 = 3;

/// The source tables whose targets have failed since a row was last written.
#[derive(Debug, Default)]
pub(crate) struct FailingTables(HashSet<u64>);

impl FailingTables {
    pub(crate) fn record_success(&mut self) {
        self.0.clear();
    }
}

/// The target tables that have failed since the catalog last expired.
#[derive(Debug, Default)]
pub(crate) struct UnwritableTables {
    suspicions: HashMap<SqlTableName, u32>,
    reasons: HashMap<SqlTableName, String>,
}

impl UnwritableTables {
    /// Returns the reason a table's rows are rejected, if they are.
    pub(crate) fn reason(&self, name: &SqlTableName) -> Option<&String> {
        self.reasons.get(name)
    }

    pub(crate) fn remove(&mut self, name: &SqlTableName) {
        self.suspicions.remove(name);
        self.reasons.remove(name);
    }
}

/// Decides what happens when a table, rather than a row, makes a write fail.
pub(crate) struct TableIsolation<'a> {
    pub(crate) catalog: &'a mut SqlTableCatalog,
    pub(crate) failing: &'a mut FailingTables,
    pub(crate) notices: &'a mut TableNotices,
    pub(crate) settings: &'a SqlWriteSettings,
}

impl TableIsolation<'_> {
    /// Succeeds if the change is to be rejected. Otherwise the sink pauses, or the transaction is
    /// repeated with a current description of the table.
    pub(crate) fn isolate(
        &mut self,
        source: &Message,
        change: &SqlRowChange<'_>,
        fault: TableWriteFault,
    ) -> Result<(), SqlTransactionError> {
        let (catalog, name) = (&mut *self.catalog, &change.mapping.target_name);
        if self.settings.route.is_fixed() || !catalog.origins.own().has_other_source(source) {
            return Err(fault.error.into());
        }
        if !catalog.current.contains(name) {
            catalog.forget(name);
            catalog.version += 1;
            return Err(SqlTransactionError::NeedsFallback);
        }
        let mut failing = self.failing.0.clone();
        failing.insert(source_hash(source));
        if failing.len() > FAILING_TABLES_MAX || !catalog.origins.own().has_source_outside(&failing)
        {
            // Any other kind would have the sink reopened, which forgets the failed tables.
            let message = format!("several tables accept no rows: {}", fault.error.report());
            return Err(ConnectorError::new(ErrorKind::Unavailable, message).into());
        }
        self.failing.0 = failing;
        if matches!(change.operation, RowOperation::Truncate { .. }) {
            return Ok(());
        }
        catalog.has_failure = true;
        let unwritable = &mut catalog.unwritable;
        let suspicions = unwritable.suspicions.entry(name.clone()).or_default();
        *suspicions += 1;
        if fault.is_certain || *suspicions >= SUSPICIONS_MAX {
            let reason = format!("table `{name}` accepts no rows: {}", fault.reason);
            self.notices.diverged(source, reason.clone());
            unwritable.reasons.insert(name.clone(), reason);
            catalog.forget(name);
        }
        Ok(())
    }
}
