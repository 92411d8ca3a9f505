//! The state of all tables. Every change is logged, added to the timeline and marked for saving here.

use std::collections::{BTreeMap, VecDeque};

use hermod_sdk::{TablePhase, TableReport, Text};

use super::{
    SaveUrgency, TABLES_MAX,
    entry::{DEAD_LETTERS_REASON, RepairProgress, TableEntry, TableListing},
    status::{
        DivergenceCause, TableSchemaChange, TableTimelineEntry, TableTimelineKind,
        TableVerification, VerificationVerdict,
    },
    stored::{ConfirmedOffset, StoredTables, TableRecord},
};
use crate::primitives::clock;

/// Maximum number of timeline entries that wait to be taken (I9). The oldest are dropped.
const TIMELINE_MAX: usize = 10_000;

/// Maximum length of a stored reason or detail, in bytes.
const DETAIL_BYTES_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct TrackerState {
    workflow: String,
    stream: String,
    pub(super) tables: BTreeMap<String, TableEntry>,
    /// Whether the source lists its tables, as far as this or an earlier run has seen.
    pub(super) is_listed: bool,
    pub(super) sinks: BTreeMap<String, Option<ConfirmedOffset>>,
    pub(super) steps: BTreeMap<String, u64>,
    /// When a change of an offset in `sinks` last counted as a revision, and whether one has
    /// happened since.
    pub(super) offsets_touched_ms: i64,
    pub(super) has_newer_offsets: bool,
    /// Number of listings in this run.
    listings: u64,
    /// Whether the latest listing has a table whose snapshot has not finished.
    is_snapshotting: bool,
    pub(super) latest_rewrite_ms: i64,
    pub(super) timeline: VecDeque<TableTimelineEntry>,
    /// Counts the changes to what is stored.
    pub(super) revision: u64,
    pub(super) urgent_revision: u64,
    pub(super) saved_revision: u64,
}

impl TrackerState {
    pub(super) fn new(workflow: &str, stream: &str) -> Self {
        Self {
            workflow: workflow.to_owned(),
            stream: stream.to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn restore(&mut self, stored: StoredTables) {
        (self.is_listed, self.sinks) = (stored.is_listed, stored.sinks);
        self.steps = stored.steps;
        let has_moved = stored.stream != self.stream;
        for (name, record) in stored.tables {
            for divergence in record.divergences.iter().filter(|_| !record.is_retired) {
                tracing::warn!(
                    workflow = self.workflow,
                    table = name,
                    sink = divergence.sink.as_deref(),
                    reason = divergence.reason,
                    "table is still diverged"
                );
            }
            self.latest_rewrite_ms = self.latest_rewrite_ms.max(record.rewritten_ms);
            let is_repairing = record.divergences.iter().any(|known| known.repairing);
            let entry = TableEntry {
                is_unseen: record.is_captured,
                inherited_dead_letters: if has_moved { record.dead_letters } else { 0 },
                repair: is_repairing.then_some(RepairProgress::Reading { after_listing: 0 }),
                record,
                ..TableEntry::default()
            };
            self.tables.insert(name, entry);
        }
    }

    pub(super) fn to_stored(&self) -> StoredTables {
        let tables = self.tables.iter();
        // A table that has left the workflow is remembered only while it is diverged.
        let tables = tables.filter(|(_, entry)| {
            let record = &entry.record;
            record.is_diverged() || (!record.is_retired && *record != TableRecord::default())
        });
        StoredTables {
            stream: self.stream.clone(),
            is_listed: self.is_listed,
            sinks: self.sinks.clone(),
            steps: self.steps.clone(),
            tables: tables
                .map(|(name, entry)| (name.clone(), entry.record.clone()))
                .collect(),
        }
    }

    /// Returns the tables that are part of the workflow.
    pub(super) fn current(&self) -> impl Iterator<Item = (&String, &TableEntry)> {
        let tables = self.tables.iter();
        tables.filter(|(_, entry)| !entry.record.is_retired)
    }

    /// Returns a table's entry, creating it unless there are too many.
    pub(super) fn entry(&mut self, table: &str) -> Option<&mut TableEntry> {
        self.entry_within(table, TABLES_MAX)
    }

    fn entry_within(&mut self, table: &str, tables_max: usize) -> Option<&mut TableEntry> {
        if self.tables.len() < tables_max && !self.tables.contains_key(table) {
            self.tables.insert(table.to_owned(), TableEntry::default());
        }
        let entry = self.tables.get_mut(table)?;
        (entry.is_unseen, entry.record.is_retired) = (false, false);
        Some(entry)
    }

    pub(super) fn touch(&mut self, urgency: SaveUrgency) {
        self.revision += 1;
        if urgency == SaveUrgency::Now {
            self.urgent_revision = self.revision;
        }
    }

    fn add_to_timeline(
        &mut self,
        table: &str,
        kind: TableTimelineKind,
        sink: Option<&str>,
        detail: &str,
    ) {
        let mut at_ms = now_ms();
        if let Some(entry) = self.tables.get_mut(table) {
            at_ms = at_ms.max(entry.timeline_ms + 1);
            entry.timeline_ms = at_ms;
        }
        if self.timeline.len() >= TIMELINE_MAX {
            self.timeline.pop_front();
        }
        self.timeline.push_back(TableTimelineEntry {
            at_ms,
            table: table.to_owned(),
            kind,
            detail: match sink {
                Some(sink) => format!("sink `{sink}`: {detail}"),
                None => detail.to_owned(),
            },
        });
    }

    pub(super) fn record_schema_change(&mut self, table: &str, sink: Option<&str>, detail: &str) {
        tracing::info!(
            workflow = self.workflow,
            table,
            sink,
            detail,
            "table schema changed"
        );
        let detail = shorten(detail);
        // If the source describes the change, a sink only reports how it followed.
        let entry = self.entry(table);
        if let Some(entry) = entry.filter(|entry| sink.is_none() || !entry.record.is_captured) {
            entry.record.schema_change = Some(TableSchemaChange {
                at_ms: now_ms(),
                detail: detail.to_owned(),
            });
            self.touch(SaveUrgency::Eventually);
        }
        self.add_to_timeline(table, TableTimelineKind::SchemaChanged, sink, detail);
    }

    pub(super) fn diverge(
        &mut self,
        table: &str,
        cause: DivergenceCause,
        sink: Option<&str>,
        reason: &str,
    ) {
        let entry = self.entry_within(table, 2 * TABLES_MAX);
        if entry.is_none_or(|entry| entry.diverge(cause, sink, shorten(reason), now_ms())) {
            self.announce_divergence(table, sink, reason);
        } else {
            self.touch(SaveUrgency::Eventually);
        }
    }

    /// Marks every table that the source captures as diverged in one sink.
    pub(super) fn diverge_all(&mut self, cause: DivergenceCause, sink: Option<&str>, reason: &str) {
        let captured = self.current().filter(|(_, entry)| entry.record.is_captured);
        let captured = captured.map(|(name, entry)| (name.clone(), entry.is_unseen));
        for (table, is_unseen) in captured.collect::<Vec<_>>() {
            self.diverge(&table, cause, sink, reason);
            // This is no sign that the table is still part of the workflow.
            if let Some(entry) = self.tables.get_mut(&table) {
                entry.is_unseen = is_unseen;
            }
        }
    }

    fn announce_divergence(&mut self, table: &str, sink: Option<&str>, reason: &str) {
        tracing::warn!(
            workflow = self.workflow,
            table,
            sink,
            reason,
            "table has diverged"
        );
        self.add_to_timeline(table, TableTimelineKind::Diverged, sink, shorten(reason));
        self.touch(SaveUrgency::Now);
    }

    /// Follows the removal of a divergence. The table is repaired if that was its last.
    fn announce_repair(&mut self, table: &str, how: &str) {
        self.touch(SaveUrgency::Now);
        let entry = self.tables.get(table);
        if entry.is_some_and(|entry| !entry.record.is_diverged()) {
            tracing::info!(
                workflow = self.workflow,
                table,
                how,
                "table is no longer diverged"
            );
            self.add_to_timeline(table, TableTimelineKind::Repaired, None, how);
        }
    }

    pub(super) fn begin_repair(&mut self, table: &str, sink: Option<&str>, detail: &str) {
        let listings = self.listings;
        let entry = self.tables.get_mut(table);
        if entry.is_some_and(|entry| entry.begin_repair(sink, listings)) {
            tracing::info!(
                workflow = self.workflow,
                table,
                sink,
                detail,
                "copying a diverged table again"
            );
            self.touch(SaveUrgency::Now);
        } else {
            tracing::debug!(
                workflow = self.workflow,
                table,
                sink,
                detail,
                "copying a table again"
            );
        }
    }

    pub(super) fn apply_listing(&mut self, reports: &[TableReport]) {
        self.listings += 1;
        self.is_listed = true;
        self.is_snapshotting = reports
            .iter()
            .any(|report| report.phase != TablePhase::Streaming);
        for entry in self.tables.values_mut() {
            entry.is_in_listing = false;
        }
        for report in reports {
            self.apply_report(report);
        }
        let mut retired = Vec::new();
        let entries = self.tables.iter_mut();
        for (name, entry) in entries.filter(|(_, entry)| !entry.is_in_listing) {
            // A table that the source has stopped listing has left the workflow. If it diverged in
            // this run, that may be the very reason, so it stays.
            let has_left = entry.listing.take().is_some() && !entry.record.is_diverged();
            if (has_left || entry.is_unseen) && !entry.record.is_retired {
                entry.record.is_retired = true;
                retired.push(name.clone());
            }
        }
        for table in retired {
            let detail = "the source no longer lists the table; its rows stay in the targets";
            tracing::warn!(workflow = self.workflow, table, "{detail}");
            self.add_to_timeline(&table, TableTimelineKind::SchemaChanged, None, detail);
            self.touch(SaveUrgency::Eventually);
        }
    }

    fn apply_report(&mut self, report: &TableReport) {
        let table = &*report.name;
        let is_diverged = report.diverged.is_some();
        let tables_max = TABLES_MAX * (1 + usize::from(is_diverged));
        let Some(entry) = self.entry_within(table, tables_max) else {
            return;
        };
        let previous = entry.listing.replace(TableListing {
            phase: report.phase,
            rows_copied: report.rows_copied,
            rows_estimated: report.rows_estimated,
            is_diverged,
        });
        (entry.is_in_listing, entry.record.is_captured) = (true, true);
        let is_known = entry.has_divergence(DivergenceCause::Source);
        match &report.diverged {
            Some(reason) if !is_known => self.diverge(table, DivergenceCause::Source, None, reason),
            None if previous.is_some_and(|previous| previous.is_diverged) => {
                self.begin_repair(table, None, "the source no longer reports a divergence");
            }
            _ if previous.is_none() => self.touch(SaveUrgency::Eventually),
            _ => {}
        }
    }

    /// I12: a repair ends only when the source has read the whole table after the reset, and every
    /// sink has been given what was read until then.
    pub(super) fn advance_repairs(&mut self, delivered: u64, end: u64) {
        let mut repaired = Vec::new();
        for (name, entry) in &mut self.tables {
            if let Some(RepairProgress::Reading { after_listing }) = entry.repair {
                // A step may have given the table a name that the source does not know.
                let is_read = entry.listing.map_or(!self.is_snapshotting, |listing| {
                    listing.phase == TablePhase::Streaming
                });
                if !self.is_listed || (self.listings > after_listing && is_read) {
                    entry.repair = Some(RepairProgress::Delivering { until: end });
                }
            }
            if let Some(RepairProgress::Delivering { until }) = entry.repair
                && delivered >= until
            {
                entry.repair = None;
                if entry.clear(|divergence| divergence.repairing) {
                    repaired.push(name.clone());
                }
                for remaining in &mut entry.record.divergences {
                    remaining.repairing = false;
                }
            }
        }
        for table in repaired {
            self.announce_repair(&table, "it was copied again");
        }
    }

    pub(super) fn record_verification(&mut self, table: &str, verification: TableVerification) {
        let (sink, outcome) = (verification.sink.clone(), verification.outcome);
        let reason = match verification.differences {
            1 => "a verification found 1 row that differs".to_owned(),
            rows => format!("a verification found {rows} rows that differ"),
        };
        let entry = self.entry(table);
        let is_cleared = entry.is_some_and(|entry| entry.verify(verification));
        self.touch(SaveUrgency::Eventually);
        if outcome == VerificationVerdict::Different {
            self.diverge(table, DivergenceCause::Verification, Some(&sink), &reason);
        } else if is_cleared {
            self.announce_repair(table, "a verification found it equal");
        }
    }

    pub(super) fn mark_repaired(&mut self, table: &str) -> bool {
        let Some(entry) = self.tables.get_mut(table) else {
            return false;
        };
        if entry.clear(|_| true) {
            self.announce_repair(table, "a user marked it as repaired");
        }
        true
    }

    pub(super) fn record_rewrite(&mut self, table: &str, ingest_ms: i64) {
        self.latest_rewrite_ms = self.latest_rewrite_ms.max(ingest_ms);
        if let Some(entry) = self.entry(table) {
            entry.record.rewritten_ms = entry.record.rewritten_ms.max(ingest_ms);
            // Only dead letters can be replayed after it.
            let urgency = if entry.has_had_dead_letters || entry.record.dead_letters > 0 {
                SaveUrgency::Now
            } else {
                SaveUrgency::Eventually
            };
            self.touch(urgency);
        }
    }

    pub(super) fn set_dead_letters(&mut self, counts: &BTreeMap<Text, u64>) {
        for table in counts.keys() {
            if !self.tables.contains_key(&**table) {
                self.entry_within(table, 2 * TABLES_MAX);
            }
        }
        let mut changed = Vec::new();
        for (name, entry) in &mut self.tables {
            let count = counts.get(name.as_str()).copied().unwrap_or(0);
            let previous = std::mem::replace(&mut entry.record.dead_letters, count);
            let is_stranded = std::mem::take(&mut entry.inherited_dead_letters) > count;
            if previous == 0 && count > 0 {
                entry.record.dead_letters_since_ms = now_ms();
            }
            if previous != count {
                changed.push((name.clone(), previous, count, is_stranded));
            }
        }
        for (table, previous, count, is_stranded) in changed {
            if is_stranded {
                let reason = "some of its changes were dead letters on the node that ran the \
                              workflow before";
                self.diverge(&table, DivergenceCause::Skipped, None, reason);
            }
            match (previous, count) {
                (0, _) => self.announce_divergence(&table, None, DEAD_LETTERS_REASON),
                (_, 0) => {
                    self.announce_repair(&table, "its dead letters were replayed or superseded");
                }
                _ => self.touch(SaveUrgency::Eventually),
            }
        }
    }
}

fn now_ms() -> u64 {
    clock::now_ms().cast_unsigned()
}

fn shorten(text: &str) -> &str {
    &text[..text.floor_char_boundary(DETAIL_BYTES_MAX)]
}
