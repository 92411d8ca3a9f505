//! What the source reports about itself and its collections (I12).

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{
    SnapshotProgress, SourceReport, TableNotice, TableNoticeKind, TablePhase, TableReport,
};

use super::config::{MongodbSnapshot, MongodbSourceConfig};

/// I9: maximum number of notices that wait for the engine.
const NOTICES_MAX: usize = 10_000;

const REPLACED_REASON: &str = "it was replaced by a rename or `$out`, whose documents appear in \
                               no change event, and `snapshot` is `never`";

/// The status, which stays readable while a fetch is in progress.
#[derive(Clone)]
pub(super) struct SharedSourceStatus(Arc<Mutex<SourceStatus>>);

#[derive(Default)]
pub(super) struct SourceStatus {
    database: String,
    tables: BTreeMap<String, TableReport>,
    /// The phase of a collection that awaits no snapshot.
    pub(super) final_phase: TablePhase,
    /// The selected collections that cannot be read.
    pub(super) uncaptured: Vec<TableReport>,
    pub(super) progress: Option<SnapshotProgress>,
    pub(super) warning: Option<String>,
    pub(super) notices: Vec<TableNotice>,
}

impl SharedSourceStatus {
    pub(super) fn new(config: &MongodbSourceConfig) -> Self {
        Self(Arc::new(Mutex::new(SourceStatus {
            database: config.server.database.clone(),
            final_phase: match config.snapshot {
                MongodbSnapshot::Only => TablePhase::Copied,
                _ => TablePhase::Streaming,
            },
            ..SourceStatus::default()
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, SourceStatus> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SourceStatus {
    /// Returns the report of a collection, and lists it from now on.
    pub(super) fn table(&mut self, collection: &str) -> &mut TableReport {
        let name = format!("{}.{collection}", self.database);
        let entry = self.tables.entry(collection.to_owned());
        entry.or_insert_with(|| TableReport::new(name, self.final_phase))
    }

    pub(super) fn is_listed(&self, collection: &str) -> bool {
        self.tables.contains_key(collection)
    }

    pub(super) fn unlist(&mut self, collection: &str) {
        self.tables.remove(collection);
    }

    pub(super) fn set_replaced(&mut self, collection: &str, is_replaced: bool) {
        self.table(collection).diverged = is_replaced.then(|| REPLACED_REASON.to_owned());
    }

    pub(super) fn notify(&mut self, collection: &str, kind: TableNoticeKind, detail: &str) {
        if self.notices.len() < NOTICES_MAX {
            let name = format!("{}.{collection}", self.database);
            self.notices.push(TableNotice::new(name, kind, detail));
        }
    }

    pub(super) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = match self.progress {
            Some(_) => "snapshotting".into(),
            None if self.final_phase == TablePhase::Copied => "finished".into(),
            None => "streaming changes".into(),
        };
        report.snapshot.clone_from(&self.progress);
        report.warning.clone_from(&self.warning);
        report.tables = self
            .tables
            .values()
            .chain(&self.uncaptured)
            .cloned()
            .collect();
        report
    }
}
