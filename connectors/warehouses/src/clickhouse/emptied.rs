//! Notices that somebody else has emptied a copy (I12).
//!
//! The sink deletes and truncates with tombstones, so a copy that has had a row always stores one.

use std::collections::HashMap;

use hermod_sdk::{Message, TableNoticeKind, internal::TableNotices};

use super::{
    syntax::TableName,
    table::{TargetTable, captured_schema},
};

/// The copies that the sink has written to since it was opened, with their fingerprints.
#[derive(Default)]
pub(super) struct FilledTables(HashMap<TableName, String>);

impl FilledTables {
    pub(super) fn record(&mut self, table: &TargetTable) {
        // A TTL may remove every row.
        if table.versioning.is_some() && !table.is_distributed && !table.engine.contains(" TTL ") {
            self.0.insert(table.name.clone(), table.fingerprint.clone());
        }
    }

    /// Records that a table's rows are no longer expected.
    pub(super) fn forget(&mut self, name: &TableName) {
        self.0.remove(name);
    }

    /// Marks a message's table, which stores no row, if it has had one.
    pub(super) fn report_empty(
        &self,
        table: &TargetTable,
        message: &Message,
        notices: &mut TableNotices,
    ) {
        if self.0.get(&table.name) == Some(&table.fingerprint) && captured_schema(message).is_some()
        {
            let detail = format!("table `{}` was emptied by another client", table.name);
            notices.report(message, TableNoticeKind::Unverified, detail);
        }
    }
}
