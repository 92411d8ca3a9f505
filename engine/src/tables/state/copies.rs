//! Compares each copy with the workflow's definition, and drives its [state](CopyState) (I12).

use hermod_model::operations::DivergenceRemedy;
use hermod_sdk::Text;

use super::{TrackerState, now_ms, shorten};
use crate::tables::{
    RunStart, SaveUrgency,
    basis::{CopyBasis, CopyDefinition},
    copy::{CopyEvent, CopyState},
    entry::RepairProgress,
    snapshot::SnapshotStage,
};

const REMEDY: &str = "run `hermod verify --repair`, or request a snapshot";

const STEPS_REASON: &str = "the workflow's steps or edges were edited after rows were copied";

/// A repair passes through the steps, so it cannot remove rows that they now filter out.
const STEPS_REMEDY: &str = "request a snapshot, or run `hermod verify` if the edit affects no row";

const RESTARTED_REASON: &str =
    "the source started over without its position, so rows that were deleted since may remain";

const STRANDED_REASON: &str =
    "the workflow's previous node failed, and acknowledged changes may be left in its buffer";

impl TrackerState {
    /// Starts a run: whatever was built from another definition becomes unverified.
    pub(in crate::tables) fn start(&mut self, definition: CopyDefinition, run: RunStart) {
        let stored_sinks = std::mem::take(&mut self.sinks);
        for sink in &definition.sinks {
            let offset = stored_sinks.get(&**sink).cloned();
            if offset.is_none() && !(stored_sinks.is_empty() && run.is_resumed) {
                self.unwritten_sinks.insert(sink.to_string());
            }
            self.sinks.insert(sink.to_string(), offset.flatten());
        }
        self.unwritten_sinks
            .retain(|sink| self.sinks.contains_key(sink));
        let was_watching = self.watches_targets();
        self.pass_on_losses(|sink| !stored_sinks.contains_key(sink));
        self.definition = definition;

        let mut tables = Vec::new();
        for (name, entry) in &mut self.tables {
            let snapshot = &mut entry.record.snapshot;
            let is_repeated = !run.is_resumed && snapshot.stage == SnapshotStage::Delivered;
            tables.push((name.clone(), is_repeated && !snapshot.rows.is_empty()));
            snapshot
                .rows
                .retain(|sink, _| run.is_resumed && self.sinks.contains_key(sink));
        }
        for (table, is_repeated) in tables {
            self.reconcile(&table, run.is_resumed);
            if is_repeated {
                self.doubt(&table, None, RESTARTED_REASON);
            }
        }

        if self.may_strand_changes && self.former_stream.is_some() {
            self.doubt_all(None, STRANDED_REASON);
        }
        self.await_previous_owner(was_watching);
        if self.watches_targets()
            && (self.sinks != stored_sinks || self.may_strand_changes || run.may_strand_changes)
        {
            self.touch(SaveUrgency::Now);
        }
        self.may_strand_changes = run.may_strand_changes;
        self.may_leave_buffer = run.may_leave_buffer;
        self.has_backlog = false;
        self.node = run.node;
    }

    /// Records which sources list a table. The copies of a new table, or of one that an earlier
    /// version stored, adopt the current definition.
    pub(super) fn set_sources(&mut self, table: &str, members: &[Text]) {
        let sources = match members {
            [] => std::slice::from_ref(&self.definition.default_source),
            members => members,
        };
        let Some(entry) = self.tables.get_mut(table) else {
            return;
        };
        let record = &mut entry.record;
        // A source that is reconnecting lists nothing, so none is ever removed.
        if sources.iter().all(|source| record.sources.contains(source)) {
            return;
        }
        record.sources.extend_from_slice(sources);
        record.sources.sort();
        record.sources.dedup();

        // A source that joins brings its rows with a snapshot of its own.
        for (sink, basis) in self.definition.bases(table, &record.sources) {
            record.copies.entry(sink).or_default().basis = basis;
        }
        self.touch(SaveUrgency::Now);
    }

    /// Gives a table's copies their current basis, and doubts those that had another.
    fn reconcile(&mut self, table: &str, is_resumed: bool) {
        let Some(entry) = self.tables.get_mut(table) else {
            return;
        };
        let record = &mut entry.record;
        let stored = record.copies.clone();
        let current = self.definition.bases(table, &record.sources);
        record
            .copies
            .retain(|sink, _| self.sinks.contains_key(sink));
        for (sink, copy) in &mut record.copies {
            // A copy that its sources no longer reach stays in the target, and is built from nothing.
            if !current.contains_key(sink) {
                copy.basis = CopyBasis::default();
            }
        }

        let mut doubts = Vec::new();
        for (sink, basis) in current {
            record.copies.entry(sink.clone()).or_default().basis = basis;
            let has_written = !self.unwritten_sinks.contains(&sink);
            let earlier = stored.get(&sink).map(|copy| copy.basis);
            // Otherwise the whole snapshot is still to come, into an empty target.
            if (is_resumed || has_written)
                && let Some(reason) = describe_change(earlier, basis, has_written)
            {
                if earlier.is_none_or(|earlier| earlier.target != basis.target) {
                    record.snapshot.record_truncate(&sink);
                }
                doubts.push((sink, reason));
            }
        }

        if record.copies != stored {
            self.touch(SaveUrgency::Now);
        }
        for (sink, reason) in doubts {
            self.doubt(table, Some(&sink), reason);
        }
    }

    /// Applies a connector's notice that a table may have missed or merged changes.
    pub(in crate::tables) fn apply_doubt(&mut self, table: &str, sink: Option<&str>, reason: &str) {
        let sinks: Vec<String> = match sink {
            Some(sink) => vec![sink.to_owned()],
            None => self
                .definition
                .routes
                .iter()
                .map(|route| route.sink.to_string())
                .collect(),
        };
        // The notice may precede the table's first listing, or name it as a step has renamed it.
        if let Some(entry) = self.entry_within(table, 2 * self.tables_max)
            && (sink.is_some() || entry.record.sources.is_empty())
        {
            for sink in sinks {
                entry.record.copies.entry(sink).or_default();
            }
        }
        self.doubt(table, sink, reason);
    }

    /// Makes every copy in one sink, or in all of them, unverified.
    pub(in crate::tables) fn doubt_all(&mut self, sink: Option<&str>, reason: &str) {
        let tables: Vec<_> = self.current().map(|(name, _)| name.clone()).collect();
        for table in tables {
            self.doubt(&table, sink, reason);
        }
    }

    pub(super) fn doubt(&mut self, table: &str, sink: Option<&str>, reason: &str) {
        let (remedy, advice) = if reason == STEPS_REASON {
            (DivergenceRemedy::Snapshot, STEPS_REMEDY)
        } else {
            (DivergenceRemedy::Repair, REMEDY)
        };
        let reason = format!("{}. To fix it: {advice}", shorten(reason));
        let event = CopyEvent::Doubted {
            reason: &reason,
            remedy,
            at_ms: now_ms(),
        };
        self.apply_to_copies(table, sink, event, &reason);
    }

    /// Applies an event to a table's copy in one sink, or in all of them. `detail` describes it in
    /// the log and the timeline.
    pub(in crate::tables) fn apply_to_copies(
        &mut self,
        table: &str,
        only_sink: Option<&str>,
        event: CopyEvent<'_>,
        detail: &str,
    ) {
        let Some(entry) = self.tables.get_mut(table) else {
            return;
        };
        let mut doubted = Vec::new();
        let mut is_settled = false;
        let mut urgency = None;
        for (sink, copy) in &mut entry.record.copies {
            let next = copy.state.after(event);
            if only_sink.is_some_and(|only| only != sink) || next == copy.state {
                continue;
            }
            match (&copy.state, &next) {
                (CopyState::Unverified(_), CopyState::Unverified(_)) => {
                    urgency.get_or_insert(SaveUrgency::Eventually);
                }
                (_, CopyState::Unverified(_)) => doubted.push(sink.clone()),
                (_, CopyState::Rebuilding(_)) => {
                    entry.repair = Some(RepairProgress::Reading {
                        after_listing: self.listings,
                    });
                    urgency = Some(SaveUrgency::Now);
                }
                (_, CopyState::Trusted) => is_settled = true,
            }
            copy.state = next;
        }

        if let Some(urgency) = urgency {
            self.touch(urgency);
        }
        for sink in doubted {
            self.announce_divergence(table, Some(&sink), detail);
        }
        if is_settled {
            self.announce_repair(table, detail);
        }
    }
}

/// Says how a copy's basis differs from the one that its rows were built from, if it does.
fn describe_change(
    earlier: Option<CopyBasis>,
    basis: CopyBasis,
    has_written: bool,
) -> Option<&'static str> {
    let Some(earlier) = earlier.filter(|earlier| *earlier != CopyBasis::default()) else {
        return Some("the sink was added after the table's snapshot");
    };
    // A sink that has written nothing still has all its rows in the buffer, or as dead letters.
    if earlier.target != basis.target && has_written {
        Some("the sink's settings were edited after rows were copied")
    } else if earlier.steps != basis.steps {
        Some(STEPS_REASON)
    } else if earlier.selection != basis.selection {
        Some("the source's selection of rows or columns was edited after rows were copied")
    } else {
        None
    }
}
