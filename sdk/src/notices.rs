//! Collects what the sink reports about tables (I12).

use std::collections::{BTreeMap, HashSet};

use crate::{Message, SinkRecord, TableNotice, TableNoticeKind, Text, fingerprint};

/// I9: maximum number of notices that wait for the engine, and of problems that are remembered.
const NOTICES_MAX: usize = 10_000;

/// The notices that the engine has yet to take.
#[derive(Debug, Default)]
pub struct TableNotices {
    pending: Vec<TableNotice>,
    /// The source table and a hash of each problem that has been reported.
    reported: HashSet<(Text, u64)>,
    /// For each source table and problem, hashes of the IDs of the rows with a replaced value. A row
    /// may be encoded several times before it is written, and counts once.
    replaced: BTreeMap<(Text, String), HashSet<u64>>,
}

impl TableNotices {
    /// Returns the notices since the last call.
    pub fn take(&mut self) -> Vec<TableNotice> {
        for ((table, detail), rows) in std::mem::take(&mut self.replaced) {
            self.pending
                .push(TableNotice::replaced(table, detail, rows.len() as u64));
        }
        std::mem::take(&mut self.pending)
    }

    fn push(&mut self, table: Text, kind: TableNoticeKind, detail: String) {
        if self.pending.len() < NOTICES_MAX {
            self.pending.push(TableNotice::new(table, kind, detail));
        }
    }

    fn is_new(&mut self, table: Text, detail: &str) -> bool {
        if self.reported.len() >= NOTICES_MAX {
            self.reported.clear();
        }
        self.reported
            .insert((table, fingerprint(detail.as_bytes())))
    }

    /// Reports that the target of a message's table was altered.
    pub fn changed(&mut self, source: &Message, detail: String) {
        self.changed_columns(source, detail, Vec::new());
    }

    /// Like [`changed`](Self::changed), with the names of the altered columns.
    pub fn changed_columns(&mut self, source: &Message, detail: String, columns: Vec<String>) {
        let table = source.qualified_table();
        if table.is_empty() {
            tracing::info!("{detail}");
        } else if self.pending.len() < NOTICES_MAX {
            self.pending
                .push(TableNotice::schema_changed(table, detail, columns));
        }
    }

    /// Reports once that the target of a message's table can no longer equal it.
    pub fn diverged(&mut self, source: &Message, detail: String) {
        let table = source.qualified_table();
        if table.is_empty() {
            self.warn(source, &detail);
        } else if self.is_new(table.clone(), &detail) {
            self.push(table, TableNoticeKind::Diverged, detail);
        }
    }

    /// Counts a value that `on_unsupported_value` has replaced, and logs the first of its kind.
    /// `detail` names the column.
    pub fn replaced(&mut self, source: &Message, detail: String) {
        self.warn(source, &detail);
        self.replaced
            .entry((source.qualified_table(), detail))
            .or_default()
            .insert(fingerprint(source.id.as_bytes()));
    }

    /// Stops counting the replaced values of rows that are about to be decoded for other columns.
    pub fn retract_replaced(&mut self, records: &[SinkRecord]) {
        self.replaced.retain(|_, rows| {
            for record in records {
                rows.remove(&fingerprint(record.message.id.as_bytes()));
            }
            !rows.is_empty()
        });
    }

    /// The same for values that the sink has counted itself.
    pub fn replaced_many(&mut self, source: &Message, detail: String, values: u64) {
        self.warn(source, &detail);
        if self.pending.len() < NOTICES_MAX {
            self.pending.push(TableNotice::replaced(
                source.qualified_table(),
                detail,
                values,
            ));
        }
    }

    /// Reports a change in the state of a message's table.
    pub fn report(&mut self, source: &Message, kind: TableNoticeKind, detail: String) {
        let table = source.qualified_table();
        if !table.is_empty() {
            self.push(table, kind, detail);
        }
    }

    /// Reports that the target no longer has transactions that it had committed.
    pub fn rolled_back(&mut self) {
        let detail = "the target lacks changes that it had committed, so it was restored from a \
                      backup or failed over";
        tracing::error!("{detail}");
        let detail = format!("{detail}. Run `hermod verify --repair`");
        self.push(Text::new(), TableNoticeKind::Diverged, detail);
    }

    /// Logs once a problem that may well be intended.
    pub fn warn(&mut self, source: &Message, detail: &str) {
        let table = source.qualified_table();
        if self.is_new(table.clone(), detail) {
            tracing::warn!(source_table = %table, "{detail}");
        }
    }

    /// Lets the problems of a table that is about to be truncated be reported again.
    pub fn forget(&mut self, source: &Message) {
        let table = source.qualified_table();
        self.reported.retain(|(other, _)| *other != table);
    }

    /// Returns the position at which the next notice is added.
    pub fn position(&self) -> usize {
        self.pending.len()
    }

    /// Reports that a table was truncated. The notice goes before those added since `position`,
    /// which may concern rows that follow the truncate.
    pub fn reset(&mut self, source: &Message, position: usize) {
        if self.pending.len() < NOTICES_MAX {
            let detail = "the target table was truncated";
            let notice = TableNotice::new(source.qualified_table(), TableNoticeKind::Reset, detail);
            self.pending
                .insert(position.min(self.pending.len()), notice);
        }
    }
}
