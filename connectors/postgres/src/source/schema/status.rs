//! The status of each captured table, and the notices for the timeline.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{TableNotice, TableNoticeKind, TablePhase, TableReport, Text};

use crate::source::{
    PostgresCdcPosition,
    catalog::{generated::OMISSION_CAUSE, layout::TableLayout},
    position::{PgCdcOffset, pending},
};

/// I9: maximum number of notices that wait to be taken, and of remembered former tables.
const ENTRIES_MAX: usize = 1_000;

/// Shared between the source and its tasks.
#[derive(Debug, Default)]
pub(crate) struct TableStatuses(Mutex<Statuses>);

#[derive(Debug, Default)]
struct Statuses {
    tables: BTreeMap<u32, TableStatus>,
    /// Tables whose changes no longer arrive, with the reason.
    uncaptured: BTreeMap<Text, String>,
    /// Those of `uncaptured` that exist, but cannot be published.
    refused: BTreeSet<Text>,
    /// Selected tables that cannot be captured, with the reason.
    omitted: BTreeMap<Text, String>,
    notices: VecDeque<TableNotice>,
}

#[derive(Debug, Default)]
struct TableStatus {
    name: Text,
    /// The OIDs of the tables that hold its rows, in ascending order.
    leaves: Vec<u32>,
    rows_copied: u64,
    rows_estimated: Option<u64>,
    /// Why the position lists the table as diverged, if that happened in this run.
    reason: Option<String>,
    /// Why the stream cannot keep its copies exact.
    defect: Option<String>,
}

impl Statuses {
    fn notify(&mut self, table: Text, kind: TableNoticeKind, detail: String) {
        if kind == TableNoticeKind::Diverged {
            tracing::warn!(table = &*table, "table `{table}` has diverged: {detail}");
        }
        self.add(TableNotice::new(table, kind, detail));
    }

    fn add(&mut self, notice: TableNotice) {
        if self.notices.len() == ENTRIES_MAX {
            self.notices.pop_front();
        }
        self.notices.push_back(notice);
    }
}

impl TableStatuses {
    fn lock(&self) -> MutexGuard<'_, Statuses> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds or updates a captured table.
    pub(crate) fn track(&self, layout: &TableLayout) {
        let (name, defect) = (layout.display_name(), defect(layout));
        let mut statuses = self.lock();
        statuses.refused.remove(&name);
        if statuses.uncaptured.remove(&name).is_some() {
            let detail = "the table is captured again".to_owned();
            statuses.notify(name.clone(), TableNoticeKind::Reset, detail);
        }
        let status = statuses.tables.entry(layout.id).or_default();
        let new_defect = defect.clone().filter(|_| defect != status.defect);
        status.name = name.clone();
        status.leaves = layout.files().map(|(id, _)| id).collect();
        status.defect = defect;
        if let Some(defect) = new_defect {
            statuses.notify(name, TableNoticeKind::Diverged, defect);
        }
    }

    pub(crate) fn forget(&self, table: u32) {
        self.lock().tables.remove(&table);
    }

    /// Reports a table whose changes no longer arrive.
    pub(crate) fn mark_uncaptured(&self, name: Text, reason: String) {
        let mut statuses = self.lock();
        if statuses.uncaptured.len() < ENTRIES_MAX {
            statuses.uncaptured.insert(name.clone(), reason.clone());
        }
        statuses.notify(name, TableNoticeKind::Diverged, reason);
    }

    /// Reports a table that cannot be published. No snapshot of it can be taken either.
    pub(crate) fn mark_refused(&self, name: Text, reason: String) {
        self.mark_uncaptured(name.clone(), reason);

        let mut statuses = self.lock();
        if statuses.uncaptured.contains_key(&name) {
            statuses.refused.insert(name);
        }
    }

    pub(crate) fn set_omitted(&self, omitted: BTreeMap<Text, String>) {
        self.lock().omitted = omitted;
    }

    /// Reports why a table is being added to the position's diverged tables.
    pub(crate) fn mark_diverged(&self, table: u32, reason: String) {
        let mut statuses = self.lock();
        if let Some(status) = statuses.tables.get_mut(&table) {
            status.reason = Some(reason.clone());
            let name = status.name.clone();
            statuses.notify(name, TableNoticeKind::Diverged, reason);
        }
    }

    pub(crate) fn add(&self, notice: TableNotice) {
        self.lock().add(notice);
    }

    pub(crate) fn notify(&self, table: Text, kind: TableNoticeKind, detail: impl Into<String>) {
        self.lock().notify(table, kind, detail.into());
    }

    pub(crate) fn take_notices(&self) -> Vec<TableNotice> {
        self.lock().notices.drain(..).collect()
    }

    pub(crate) fn set_estimates(&self, estimates: &[(u32, u64)]) {
        let mut statuses = self.lock();
        for (table, rows) in estimates {
            if let Some(status) = statuses.tables.get_mut(table) {
                status.rows_estimated = Some(*rows);
            }
        }
    }

    /// Counts rows that a snapshot has read, from zero if it has just started.
    pub(crate) fn count_rows(&self, table: u32, rows: usize, is_first: bool) {
        if let Some(status) = self.lock().tables.get_mut(&table) {
            status.rows_copied = rows as u64 + if is_first { 0 } else { status.rows_copied };
        }
    }

    /// Returns the reports, ordered by name, for a source that has reached `offset`.
    pub(crate) fn reports(
        &self,
        position: &PostgresCdcPosition,
        offset: PgCdcOffset,
    ) -> Vec<TableReport> {
        let waiting = pending::decode(&position.waiting);
        let diverged = pending::decode(&position.diverged);
        let statuses = self.lock();
        let mut reports = Vec::new();
        for (id, status) in &statuses.tables {
            let mut ids = status.leaves.iter().chain([id]);
            let is_running = |id: &u32| position.again.iter().any(|state| state.table == *id);
            let phase = match initial_phase(&status.leaves, offset) {
                _ if ids.clone().any(is_running) => TablePhase::Snapshotting,
                TablePhase::Streaming if ids.any(|id| waiting.contains_key(id)) => {
                    TablePhase::Pending
                }
                phase => phase,
            };
            let mut report = TableReport::new(status.name.clone(), phase);
            report.rows_copied = status.rows_copied;
            report.rows_estimated = status.rows_estimated;
            let ignored = diverged.contains_key(id).then(|| {
                let reason = status.reason.as_deref();
                let reason = reason
                    .unwrap_or("a change could not be applied to the rows that the targets have");
                format!("{reason}. Request a snapshot of the table")
            });
            report.diverged = status.defect.clone().or(ignored);
            reports.push(report);
        }
        for (name, reason) in &statuses.uncaptured {
            let mut report = TableReport::new(name.clone(), TablePhase::Streaming);
            report.diverged = Some(reason.clone());
            report.not_captured = statuses.refused.contains(name).then(|| reason.clone());
            reports.push(report);
        }
        for (name, reason) in &statuses.omitted {
            match reports.iter_mut().find(|report| report.name == *name) {
                Some(report) => report.not_captured = Some(reason.clone()),
                None => reports.push(TableReport::not_captured(name.clone(), reason)),
            }
        }
        reports.sort_by(|a, b| a.name.cmp(&b.name));
        reports
    }
}

/// Returns a table's phase as far as the initial snapshot determines it.
fn initial_phase(leaves: &[u32], offset: PgCdcOffset) -> TablePhase {
    match (offset, leaves.first().zip(leaves.last())) {
        (PgCdcOffset::Snapshot(row), Some((first, _))) if row.table < *first => TablePhase::Pending,
        (PgCdcOffset::Snapshot(row), Some((_, last))) if row.table <= *last => {
            TablePhase::Snapshotting
        }
        _ => TablePhase::Streaming,
    }
}

fn defect(layout: &TableLayout) -> Option<String> {
    if let Some(column) = layout.unpublished_key() {
        return Some(format!(
            "key column `{}` is not published, so targets cannot tell its rows apart. Set REPLICA \
             IDENTITY FULL and request a snapshot",
            column.name
        ));
    }
    if !layout.omitted.is_empty() {
        return Some(format!(
            "the generated columns `{}` are not captured, because {OMISSION_CAUSE}. List them in \
             `exclude_columns`, or on PostgreSQL 18 give the publication `publish_generated_columns = stored`",
            layout.omitted.join("`, `")
        ));
    }
    let name = &layout.partitions.iter().find(|it| it.is_unlogged)?.name;
    Some(format!(
        "changes of the UNLOGGED partition {name} are not captured. Run `ALTER TABLE {name} SET LOGGED`"
    ))
}
