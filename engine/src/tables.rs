//! Tracks each table of a workflow: its progress, its schema changes, and whether its copies have
//! diverged from it (I12).
//!
//! | Module | Contents |
//! |---|---|
//! | `status` | What users see |
//! | `basis` | What a copy is built from |
//! | `copy` | The state machine that decides whether a copy is trusted or unverified |
//! | `snapshot` | How far a snapshot has come at the sinks |
//! | `stored` | What outlives a run |
//! | `entry` | One table, and the marks that events such as skips and replays raise |
//! | `state` | All tables, their log and their timeline |
//! | `losses`, `healing`, `awaited_owners` | What the targets have lost by going back in time |
//! | `counting`, `offsets` | What the source has read, and the sinks have written and committed |

mod awaited_owners;
pub(crate) mod basis;
mod copy;
mod counting;
pub(crate) mod ended;
mod entry;
mod healing;
pub(crate) mod losses;
mod offsets;
mod snapshot;
mod state;
mod stored;
pub(crate) mod timeline;

use std::collections::BTreeMap;

use bytes::Bytes;
use hermod_model::operations::{DivergenceCause, TableStatus, TableSummary, TableVerification};
use hermod_sdk::{Message, Operation, TableNotice, TablePhase, TableReport, Text};
use tokio::sync::Notify;

use crate::primitives::{clock, mutex::Mutex};
use crate::tables::timeline::TableTimelineEntry;
use basis::CopyDefinition;
use copy::CopyEvent;
use state::TrackerState;
use stored::StoredTables;

/// The default of `max_tables` (I9). As many again are admitted if they diverge.
const TABLES_MAX: usize = 20_000;

/// Number of diverged tables that a summary names.
const SUMMARY_NAMES_MAX: usize = 3;

/// Returns whether a message is a row or an event of a database table. Other messages use `table`
/// for a topic or a path.
pub(crate) fn is_table_change(message: &Message) -> bool {
    (message.operation != Operation::Event || message.table_event().is_some())
        && !message.table.is_empty()
}

/// How a run begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunStart {
    /// Whether the source continues from a position. Otherwise it starts with a snapshot.
    pub(crate) is_resumed: bool,
    /// Whether changes are acknowledged to the source while only this node has them.
    pub(crate) may_strand_changes: bool,
    /// Whether the run after a crash may have another buffer.
    pub(crate) may_leave_buffer: bool,
    /// The node's ID in the store, if it has one.
    pub(crate) node: Option<u64>,
}

/// The tables of one run of a workflow.
pub(crate) struct TableTracker {
    state: Mutex<TrackerState>,
    /// Notified when a sink has written rows of a snapshot.
    pub(crate) progressed: Notify,
}

impl TableTracker {
    /// Creates the tracker of a run with the buffer `stream`, from what an earlier run stored.
    pub(crate) fn new(workflow: &str, stream: &str, stored: Option<&[u8]>) -> Self {
        let mut state = TrackerState::new(workflow, stream);
        match stored.map(StoredTables::decode) {
            Some(Ok(stored)) => state.restore(stored),
            Some(Err(error)) => tracing::error!(
                workflow, %error,
                "cannot read the stored status of the tables; run `hermod verify` to find those that have diverged"
            ),
            None => {}
        }
        Self {
            state: Mutex::new(state),
            progressed: Notify::new(),
        }
    }

    pub(crate) fn set_tables_max(&self, tables_max: usize) {
        self.state.lock().tables_max = tables_max;
    }

    pub(crate) fn tables_max(&self) -> usize {
        self.state.lock().tables_max
    }

    /// Compares the copies with the definition of this run.
    pub(crate) fn start(&self, definition: CopyDefinition, run: RunStart) {
        self.state
            .lock()
            .for_source(|state| state.start(definition, run));
    }

    /// Records that the run ends in order, so that its successor waits for any backlog.
    pub(crate) fn stop(&self, has_backlog: bool) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.may_strand_changes) && state.watches_targets() {
            state.has_backlog = has_backlog;
            state.touch(SaveUrgency::Eventually);
        }
    }

    /// Records that the source has reached its end.
    pub(crate) fn end_source(&self) {
        self.state.lock().end_source();
    }

    /// Returns how often the source has listed its tables in this run.
    pub(crate) fn listings(&self) -> u64 {
        self.state.lock().listings
    }

    /// Returns what the source is doing with a table, however far behind the sinks are.
    pub(crate) fn source_phase(&self, table: &str) -> Option<TablePhase> {
        Some(self.state.lock().tables.get(table)?.listing?.phase)
    }

    /// Applies the tables of a source's report.
    pub(crate) fn apply_listing(&self, tables: &[TableReport]) {
        if !tables.is_empty() {
            self.state
                .lock()
                .for_source(|state| state.apply_listing(tables));
        }
    }

    /// Logs and records the notices of a sink, or else of the source.
    pub(crate) fn apply_notices(&self, sink: Option<&str>, notices: &[TableNotice]) {
        for notice in notices {
            let mut state = self.state.lock();
            match sink {
                Some(_) => state.apply_notice(sink, notice),
                None => state.for_source(|state| state.apply_notice(None, notice)),
            }
        }
    }

    /// Marks a table as diverged in one sink.
    pub(crate) fn diverge(&self, table: &str, cause: DivergenceCause, sink: &str, reason: &str) {
        self.state.lock().diverge(table, cause, Some(sink), reason);
    }

    /// Removes a sink's mark that was raised with this reason, which no longer holds.
    pub(crate) fn withdraw(&self, table: &str, sink: &str, reason: &str) {
        self.state.lock().withdraw(table, sink, reason);
    }

    /// Makes every copy in a sink unverified.
    pub(crate) fn doubt_all(&self, sink: &str, reason: &str) {
        self.state.lock().doubt_all(Some(sink), reason);
    }

    /// Records the replay of a change whose order among the later changes of its row is unknown.
    pub(crate) fn record_unordered_replay(&self, message: &Message, sink: &str) {
        let mut state = self.state.lock();
        if state.is_listed && !state.definition.awaits_approvals {
            let reason = "a replayed dead letter may have overwritten a later change of its row";
            let table = message.qualified_table();
            if state
                .tables
                .get(&*table)
                .is_some_and(|entry| entry.record.is_captured)
            {
                state.apply_doubt(&table, Some(sink), reason);
            } else {
                // A step has renamed the table, and a verification knows only the source's names.
                state.doubt_all(Some(sink), reason);
            }
        }
    }

    /// Records that a truncate has emptied a sink's copy.
    pub(crate) fn record_emptied(&self, truncate: &Message, sink: &str) {
        let table = truncate.qualified_table();
        let read_ms = truncate.ingest_time_ms.cast_unsigned();
        self.state.lock().apply_to_copies(
            &table,
            Some(sink),
            CopyEvent::Emptied { read_ms },
            "it was emptied",
        );
    }

    /// Records that a message becomes a dead letter, before it is counted.
    pub(crate) fn track_dead_letter(&self, message: &Message) {
        if let Some(entry) = self.state.lock().entry(&message.qualified_table()) {
            entry.has_had_dead_letters = true;
        }
    }

    /// Returns whether the table of a message may have open dead letters.
    pub(crate) fn may_have_dead_letters(&self, message: &Message) -> bool {
        let state = self.state.lock();
        let entry = state.tables.get(&*message.qualified_table());
        entry.is_some_and(|entry| entry.has_had_dead_letters || entry.record.dead_letters > 0)
    }

    /// Records that a sink is about to receive an event that changes the table's existing rows.
    pub(crate) fn record_rewrite(&self, event: &Message) {
        self.state
            .lock()
            .record_rewrite(&event.qualified_table(), event.ingest_time_ms);
    }

    /// Returns the ingest time of the latest such event of any table, or 0.
    pub(crate) fn latest_rewrite_ms(&self) -> i64 {
        self.state.lock().latest_rewrite_ms
    }

    /// Returns whether a message may be older than such an event of its table.
    pub(crate) fn precedes_rewrite(&self, message: &Message) -> bool {
        let state = self.state.lock();
        let entry = state.tables.get(&*message.qualified_table());
        entry.is_some_and(|entry| message.ingest_time_ms <= entry.record.rewritten_ms)
    }

    /// Sets the number of open dead letters of every table.
    pub(crate) fn set_dead_letters(&self, counts: &BTreeMap<Text, u64>) {
        self.state.lock().set_dead_letters(counts);
    }

    /// Advances the snapshots and repairs under way. `cursors` returns the slowest sink's cursor and
    /// the end of the buffer. It is called under the lock, so that no append is recorded in between.
    pub(crate) fn advance(&self, cursors: impl FnOnce() -> (u64, u64)) {
        let mut state = self.state.lock();
        let (delivered, end) = cursors();
        state.advance(delivered, end);
    }

    pub(crate) fn record_verification(&self, table: &str, verification: TableVerification) {
        self.state.lock().record_verification(table, verification);
    }

    /// Clears a table's divergences at a user's request. Returns whether the table is known.
    pub(crate) fn mark_repaired(&self, table: &str) -> bool {
        self.state.lock().mark_repaired(table)
    }

    /// Returns whether the source has tables.
    pub(crate) fn is_listed(&self) -> bool {
        self.state.lock().is_listed
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().tables.is_empty()
    }

    /// Returns the tables, ordered by name. `oldest_ms` is the ingest time of the oldest message
    /// that a sink is waiting to write.
    pub(crate) fn statuses(&self, oldest_ms: Option<i64>) -> Vec<TableStatus> {
        let (state, now_ms) = (self.state.lock(), clock::now_ms());
        let tables = state.current();
        tables
            .map(|(name, entry)| entry.status(name, oldest_ms, now_ms))
            .collect()
    }

    pub(crate) fn summary(&self) -> TableSummary {
        let mut summary = TableSummary::default();
        for (name, entry) in self.state.lock().current() {
            summary.count += 1;
            if entry.record.is_diverged() {
                summary.diverged += 1;
                if summary.diverged_names.len() < SUMMARY_NAMES_MAX {
                    summary.diverged_names.push(name.clone());
                }
            }
        }
        summary
    }

    /// Returns the timeline entries since the last call.
    pub(crate) fn take_timeline(&self) -> Vec<TableTimelineEntry> {
        std::mem::take(&mut self.state.lock().timeline).into()
    }

    /// Returns whether a change of at least this urgency has not been stored.
    pub(crate) fn has_unsaved(&self, urgency: SaveUrgency) -> bool {
        let state = self.state.lock();
        state.saved_revision
            < match urgency {
                SaveUrgency::Eventually => state.revision,
                SaveUrgency::BeforeAcknowledgment => state.commits_revision,
                SaveUrgency::Now => state.urgent_revision,
                SaveUrgency::BeforeAppend => state.source_revision,
            }
    }

    /// Encodes what outlives the run, and returns it with its revision.
    pub(crate) fn encode(&self) -> std::io::Result<(Bytes, u64)> {
        let (stored, revision) = {
            let state = self.state.lock();
            (state.to_stored(), state.revision)
        };
        Ok((stored.encode()?, revision))
    }

    pub(crate) fn mark_saved(&self, revision: u64) {
        self.state.lock().saved_revision = revision;
    }
}

/// How soon a change must be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SaveUrgency {
    /// Losing it in a crash hides no divergence.
    Eventually,
    /// Before the source learns that a message is delivered. Nothing else would show that a target has lost it.
    BeforeAcknowledgment,
    /// Before a cursor advances.
    Now,
    /// Also before the source's position advances. The source does not wait for the marks of sinks,
    /// so that their batches can grow and one save covers many tables.
    BeforeAppend,
}

/// Returns the tables in a status that a workflow [stored](crate::PositionReplica::keep_tables),
/// for as long as it is not running.
///
/// # Errors
/// Fails if the bytes are not such a status.
pub fn decode_table_statuses(stored: &[u8]) -> std::io::Result<Vec<TableStatus>> {
    let tables = StoredTables::decode(stored)?.tables.into_iter();
    let statuses = tables.filter(|(_, record)| !record.is_retired);
    let statuses = statuses.map(|(name, record)| {
        let entry = entry::TableEntry {
            record,
            ..entry::TableEntry::default()
        };
        let mut status = entry.status(&name, None, 0);
        // Nothing streams while the workflow is not running.
        status
            .phase
            .take_if(|phase| *phase == TablePhase::Streaming);
        status
    });
    Ok(statuses.collect())
}

#[cfg(test)]
mod tests;
