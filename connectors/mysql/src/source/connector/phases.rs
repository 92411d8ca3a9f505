//! Keeps the tables' phases in step with what has been read from the source. The task that reports
//! them runs several batches ahead.

use std::collections::HashSet;

use hermod_sdk::{SourceReport, TablePhase, TableReport};

use crate::source::{
    catalog::{MysqlCatalogTable, TableName, qualified_name},
    position::{MysqlCdcPosition, MysqlSnapshotProgress},
};

/// Returns the report of a source whose task has yet to publish one.
pub(super) fn first_report(tables: &[MysqlCatalogTable]) -> SourceReport {
    let mut report = SourceReport::default();
    report.phase = "connecting".into();
    for table in tables {
        let mut entry =
            TableReport::new(qualified_name(&table.table_name()), TablePhase::Streaming);
        entry.rows_estimated = Some(table.rows);
        report.tables.push(entry);
    }
    report
}

/// The snapshots whose rows have not all been read from the source.
#[derive(Default)]
pub(super) struct OwedSnapshots {
    /// Requests that no position may reflect yet, each with the ID of the latest snapshot at the time.
    requested: Vec<(TableName, u64)>,
}

impl OwedSnapshots {
    pub(super) fn request(&mut self, table: TableName, position: &MysqlCdcPosition) {
        self.requested.push((table, position.copies));
    }

    /// Forgets the requests that a position has queued or started.
    pub(super) fn advance(&mut self, position: &MysqlCdcPosition) {
        self.requested.retain(|(table, latest)| {
            *latest == position.copies
                && !position
                    .again
                    .iter()
                    .any(|it| it.is_for(&table.0, &table.1))
        });
    }

    /// Takes back the phase `Streaming` of each table whose snapshot is incomplete at `position`.
    pub(super) fn hold_back(&self, tables: &mut [TableReport], position: &MysqlCdcPosition) {
        let requested = self
            .requested
            .iter()
            .map(|(table, _)| qualified_name(table));
        let queued: HashSet<_> = position
            .again
            .iter()
            .map(|it| qualified_name(&it.table_name()))
            .chain(requested)
            .collect();

        for table in tables
            .iter_mut()
            .filter(|it| it.phase == TablePhase::Streaming)
        {
            if position
                .copy
                .as_ref()
                .is_some_and(|it| has_rows_left(it, &table.name))
            {
                table.phase = TablePhase::Snapshotting;
            } else if table.diverged.is_none() && queued.contains(&*table.name) {
                table.phase = TablePhase::Pending;
            }
        }
    }
}

fn has_rows_left(progress: &MysqlSnapshotProgress, name: &str) -> bool {
    match (&progress.only, &progress.table) {
        (Some(only), _) => qualified_name(only) == name,
        (None, Some(current)) if qualified_name(current) == name => !progress.after.is_empty(),
        (None, Some((database, table))) => {
            name.split_once('.') > Some((database.as_str(), table.as_str()))
        }
        (None, None) => true,
    }
}
