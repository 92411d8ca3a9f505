//! The state of all tables. Every change is logged, added to the timeline and marked for saving here.

mod copies;
mod listing;
mod losses;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hermod_model::operations::{
    DivergenceCause, TableSchemaChange, TableVerification, VerificationVerdict,
};
use hermod_sdk::{TableNotice, TableNoticeKind, Text};

use super::{
    SaveUrgency,
    basis::CopyDefinition,
    copy::CopyEvent,
    entry::{DEAD_LETTERS_REASON, RepairProgress, TableEntry},
    losses::{AwaitedOwner, SinkLosses, TargetLossEvent},
    stored::{ConfirmedOffset, StoredTables, TableRecord},
};
use crate::primitives::clock;
use crate::tables::timeline::{TableTimelineEntry, TableTimelineKind};

/// Maximum number of timeline entries that wait to be taken (I9). The oldest are dropped.
const TIMELINE_MAX: usize = 10_000;

/// I9: maximum number of columns that are listed for one schema change.
const CHANGED_COLUMNS_MAX: usize = 20;

/// Maximum length of a stored reason or detail, in bytes.
const DETAIL_BYTES_MAX: usize = 1_000;

/// How a table was repaired, for the timeline.
const COPIED_AGAIN: &str = "it was copied again";
const VERIFIED: &str = "a verification found it equal";
const MARKED_REPAIRED: &str = "a user marked it as repaired";

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct TrackerState {
    pub(super) workflow: String,
    stream: String,
    pub(super) tables_max: usize,
    has_reported_limit: bool,
    pub(super) tables: BTreeMap<String, TableEntry>,
    /// Whether the source lists its tables, as far as this or an earlier run has seen.
    pub(super) is_listed: bool,
    pub(super) sinks: BTreeMap<String, Option<ConfirmedOffset>>,
    pub(super) losses: BTreeMap<String, SinkLosses>,
    pub(super) loss_events: Vec<TargetLossEvent>,
    pub(super) definition: CopyDefinition,
    pub(super) unwritten_sinks: BTreeSet<String>,
    pub(super) may_strand_changes: bool,
    pub(super) has_backlog: bool,
    pub(super) may_leave_buffer: bool,
    pub(super) node: Option<u64>,
    pub(super) awaited_owners: Vec<AwaitedOwner>,
    pub(super) has_newer_commits: bool,
    /// The buffer of the previous run, if that was another.
    pub(super) former_stream: Option<String>,
    /// Whether the source has reached its end, so that no further listing follows.
    has_source_ended: bool,
    /// Whether rows that are written after their snapshot has ended still add to its count.
    pub(super) counts_late_rows: bool,
    /// When a change of an offset in `sinks` last counted as a revision, and whether one has
    /// happened since.
    pub(super) offsets_touched_ms: i64,
    pub(super) has_newer_offsets: bool,
    /// Number of listings in this run.
    pub(super) listings: u64,
    /// Whether the latest listing has a table whose snapshot has not finished.
    is_snapshotting: bool,
    pub(super) latest_rewrite_ms: i64,
    pub(super) timeline: VecDeque<TableTimelineEntry>,
    /// Counts the changes to what is stored.
    pub(super) revision: u64,
    pub(super) urgent_revision: u64,
    pub(super) source_revision: u64,
    /// The latest revision with commits that only this status records.
    pub(super) commits_revision: u64,
    pub(super) saved_revision: u64,
}

impl TrackerState {
    pub(super) fn new(workflow: &str, stream: &str) -> Self {
        Self {
            workflow: workflow.to_owned(),
            stream: stream.to_owned(),
            tables_max: super::TABLES_MAX,
            ..Self::default()
        }
    }

    pub(super) fn restore(&mut self, stored: StoredTables) {
        self.is_listed = stored.is_listed;
        self.sinks = stored.sinks;
        self.losses = stored.losses;
        self.unwritten_sinks = stored.unwritten_sinks;
        self.may_strand_changes = stored.may_strand_changes;
        self.has_backlog = stored.has_backlog;
        self.node = stored.node;
        self.awaited_owners = stored.awaited_owners;
        let has_moved = stored.stream != self.stream;
        self.former_stream = has_moved.then_some(stored.stream);

        for (name, mut record) in stored.tables {
            record.snapshot.resume(!has_moved);
            let divergences: Vec<_> = record.doubts().chain(record.divergences.clone()).collect();
            for divergence in divergences.iter().filter(|_| !record.is_retired) {
                tracing::warn!(
                    workflow = self.workflow,
                    table = name,
                    sink = divergence.sink.as_deref(),
                    reason = divergence.reason,
                    "table is still diverged"
                );
            }
            self.latest_rewrite_ms = self.latest_rewrite_ms.max(record.rewritten_ms);
            let is_repairing = divergences.iter().any(|known| known.repairing);
            let entry = TableEntry {
                is_unseen: record.is_captured || record.not_captured.is_some(),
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
            losses: self.losses.clone(),
            unwritten_sinks: self.unwritten_sinks.clone(),
            may_strand_changes: self.may_strand_changes,
            has_backlog: self.has_backlog,
            node: self.node,
            awaited_owners: self.awaited_owners.clone(),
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
        self.entry_within(table, self.tables_max)
    }

    fn entry_within(&mut self, table: &str, tables_max: usize) -> Option<&mut TableEntry> {
        if !self.tables.contains_key(table) {
            if self.tables.len() < tables_max {
                self.tables.insert(table.to_owned(), TableEntry::default());
            } else if !std::mem::replace(&mut self.has_reported_limit, true) {
                tracing::warn!(
                    workflow = %self.workflow, max_tables = self.tables_max,
                    "further tables are delivered, but have no status; raise the workflow's `max_tables`"
                );
            }
        }
        let entry = self.tables.get_mut(table)?;
        (entry.is_unseen, entry.record.is_retired) = (false, false);
        Some(entry)
    }

    pub(super) fn touch(&mut self, urgency: SaveUrgency) {
        self.revision += 1;
        match urgency {
            SaveUrgency::Eventually => {}
            SaveUrgency::BeforeAcknowledgment => self.commits_revision = self.revision,
            SaveUrgency::Now => self.urgent_revision = self.revision,
            SaveUrgency::BeforeAppend => {
                self.urgent_revision = self.revision;
                self.source_revision = self.revision;
            }
        }
    }

    /// Makes a change that the source causes, and must wait for if it is urgent.
    pub(super) fn for_source(&mut self, change: impl FnOnce(&mut Self)) {
        let before = self.revision;
        change(self);

        // The change may repeat a mark that a sink has raised, but not yet stored.
        if self.revision > before && self.urgent_revision > self.saved_revision {
            self.touch(SaveUrgency::BeforeAppend);
        }
    }

    pub(super) fn apply_notice(&mut self, sink: Option<&str>, notice: &TableNotice) {
        let cause = sink.map_or(DivergenceCause::Source, |_| DivergenceCause::Sink);
        let table = &*notice.table;
        let detail = notice.detail.as_str();

        match notice.kind {
            TableNoticeKind::Diverged if table.is_empty() => match sink {
                Some(sink) if !self.has_captured_tables() => self.mark_unknown_loss(sink),
                _ => self.diverge_all(cause, sink, detail),
            },
            TableNoticeKind::Diverged => self.diverge(table, cause, sink, detail),
            TableNoticeKind::Reset => self.begin_repair(table, sink, detail),
            TableNoticeKind::Unverified if table.is_empty() => self.doubt_all(sink, detail),
            TableNoticeKind::Unverified => self.apply_doubt(table, sink, detail),
            TableNoticeKind::Paused => {
                self.set_paused(table, sink.unwrap_or_default(), Some(detail));
            }
            TableNoticeKind::Resumed => self.set_paused(table, sink.unwrap_or_default(), None),
            TableNoticeKind::Replaced => {
                // A webhook's messages have a table name too, but no status.
                if let Some(entry) = self.tables.get_mut(table) {
                    *entry.record.values_replaced.get_or_insert(0) += notice.values.unwrap_or(0);
                    self.touch(SaveUrgency::Eventually);
                }
            }
            _ => self.record_schema_change(sink, notice),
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
            columns: Vec::new(),
        });
    }

    pub(super) fn record_schema_change(&mut self, sink: Option<&str>, notice: &TableNotice) {
        let table = &*notice.table;
        let detail = notice.detail.as_str();
        let columns: Vec<_> = notice
            .columns
            .iter()
            .take(CHANGED_COLUMNS_MAX)
            .cloned()
            .collect();
        tracing::info!(
            name: "table schema changed",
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
            entry.record.schema_change =
                Some(TableSchemaChange::new(now_ms(), detail, columns.clone()));
            self.touch(SaveUrgency::Eventually);
        }
        self.add_to_timeline(table, TableTimelineKind::SchemaChanged, sink, detail);
        if let Some(entry) = self.timeline.back_mut() {
            entry.columns = columns;
        }
    }

    pub(super) fn diverge(
        &mut self,
        table: &str,
        cause: DivergenceCause,
        sink: Option<&str>,
        reason: &str,
    ) {
        let entry = self.entry_within(table, 2 * self.tables_max);
        if entry.is_none_or(|entry| entry.diverge(cause, sink, shorten(reason), now_ms())) {
            self.announce_divergence(table, sink, reason);
        } else {
            self.touch(SaveUrgency::Eventually);
        }
    }

    pub(super) fn withdraw(&mut self, table: &str, sink: &str, reason: &str) {
        let is_cleared = self.tables.get_mut(table).is_some_and(|entry| {
            entry.clear(|known| known.sink.as_deref() == Some(sink) && known.reason == reason)
        });
        if is_cleared {
            self.announce_repair(table, COPIED_AGAIN);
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
                // A sink that has lost transactions still has its tables, and most of their rows.
                if cause == DivergenceCause::Sink {
                    entry.allow_repair(cause, sink);
                }
            }
        }
    }

    fn announce_divergence(&mut self, table: &str, sink: Option<&str>, reason: &str) {
        tracing::warn!(
            name: "table has diverged",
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
        if let Some(sink) = sink {
            self.set_paused(table, sink, None);
        }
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

    /// Records why a sink has paused a table, or with `None` that it has resumed it.
    pub(super) fn set_paused(&mut self, table: &str, sink: &str, reason: Option<&str>) {
        let Some(entry) = self.entry(table) else {
            return;
        };
        let Some(reason) = reason else {
            entry.pauses.remove(sink);
            return;
        };
        if entry
            .pauses
            .insert(sink.to_owned(), shorten(reason).to_owned())
            .is_none()
        {
            tracing::warn!(
                workflow = self.workflow,
                table,
                sink,
                reason,
                "table is paused"
            );
        }
    }

    pub(super) fn record_verification(&mut self, table: &str, verification: TableVerification) {
        let (sink, outcome) = (verification.sink.clone(), verification.outcome);
        let reason = match verification.differences {
            0 => "a verification found that the copy differs. See its results".to_owned(),
            1 => "a verification found 1 row that differs".to_owned(),
            rows => format!("a verification found {rows} rows that differ"),
        };
        if outcome == VerificationVerdict::Equal {
            let as_of_ms = verification.started_ms;
            self.apply_to_copies(
                table,
                Some(&sink),
                CopyEvent::Confirmed { as_of_ms },
                VERIFIED,
            );
        }

        let entry = self.entry(table);
        let is_cleared = entry.is_some_and(|entry| entry.verify(verification));
        self.touch(SaveUrgency::Eventually);
        if outcome == VerificationVerdict::Different {
            self.diverge(table, DivergenceCause::Verification, Some(&sink), &reason);
        } else if is_cleared {
            self.announce_repair(table, VERIFIED);
        }
    }

    pub(super) fn mark_repaired(&mut self, table: &str) -> bool {
        let Some(entry) = self.tables.get_mut(table) else {
            return false;
        };
        if entry.clear(|_| true) {
            self.announce_repair(table, MARKED_REPAIRED);
        }
        self.apply_to_copies(
            table,
            None,
            CopyEvent::Confirmed { as_of_ms: u64::MAX },
            MARKED_REPAIRED,
        );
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
                self.entry_within(table, 2 * self.tables_max);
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
            if previous > 0 && count == 0 {
                entry.pauses.clear();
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
