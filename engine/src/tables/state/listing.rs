//! Follows the source's listing of its tables, and their snapshots up to the sinks.

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{TablePhase, TableReport};

use super::{COPIED_AGAIN, TrackerState, shorten};
use crate::tables::timeline::TableTimelineKind;
use crate::tables::{
    SaveUrgency,
    copy::CopyEvent,
    entry::{RepairProgress, TableListing},
    snapshot::TableSnapshot,
};

impl TrackerState {
    pub(in crate::tables) fn apply_listing(&mut self, reports: &[TableReport]) {
        self.listings += 1;
        self.is_listed = true;
        self.is_snapshotting = reports.iter().any(|report| is_reading(report.phase));
        for entry in self.tables.values_mut() {
            entry.is_in_listing = false;
        }
        for report in reports {
            self.apply_report(report);
        }

        // A member that has yet to connect says nothing about its tables.
        let mut silent = self.definition.members.clone();
        silent.retain(|member| !reports.iter().any(|report| report.members.contains(member)));
        let mut retired = Vec::new();
        let entries = self.tables.iter_mut();
        for (name, entry) in entries.filter(|(_, entry)| !entry.is_in_listing) {
            if entry.is_unseen
                && entry
                    .record
                    .sources
                    .iter()
                    .any(|source| silent.contains(source))
            {
                continue;
            }
            // A table that the source has stopped listing has left the workflow. If it diverged in
            // this run, that may be the very reason, so it stays.
            let has_left = entry.listing.take().is_some() && !entry.record.is_diverged();
            if entry.record.snapshot.is_under_way() && !entry.is_unseen {
                entry.record.snapshot = TableSnapshot::default();
            }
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
        let tables_max = self.tables_max * (1 + usize::from(is_diverged));
        let Some(entry) = self.entry_within(table, tables_max) else {
            return;
        };
        let previous = entry.listing.replace(TableListing {
            phase: report.phase,
            is_diverged,
        });
        entry.is_in_listing = true;
        let is_known = entry.has_divergence(DivergenceCause::Source);

        let record = &mut entry.record;
        let earlier_stage = record.snapshot.stage;
        let was_left_out = record.not_captured.is_some();
        record.not_captured = report
            .not_captured
            .as_deref()
            .map(|reason| shorten(reason).to_owned());
        record.is_captured = record.not_captured.is_none();
        if record.is_captured {
            record.snapshot.apply_report(report);
        } else {
            record.snapshot = TableSnapshot::default();
        }
        if record.snapshot.stage != earlier_stage {
            self.touch(SaveUrgency::Now);
        }

        match &report.not_captured {
            None => self.set_sources(table, &report.members),
            Some(_) if was_left_out => {}
            Some(reason) => {
                tracing::warn!(
                    workflow = self.workflow,
                    table,
                    reason,
                    "table is not captured"
                );
                self.doubt(table, None, "the source stopped capturing the table");
            }
        }
        match &report.diverged {
            Some(reason) if !is_known => self.diverge(table, DivergenceCause::Source, None, reason),
            None if previous.is_some_and(|previous| previous.is_diverged) => {
                self.begin_repair(table, None, "the source no longer reports a divergence");
            }
            _ if previous.is_none() => self.touch(SaveUrgency::Eventually),
            _ => {}
        }
    }

    /// Records that the source has reached its end.
    pub(in crate::tables) fn end_source(&mut self) {
        self.has_source_ended = true;
        for entry in self
            .tables
            .values_mut()
            .filter(|entry| entry.listing.is_some())
        {
            entry.record.snapshot.is_final = true;
        }
        if self.is_listed {
            self.touch(SaveUrgency::Eventually);
        }
    }

    /// Advances snapshots and repairs, given the slowest sink's cursor and the end of the buffer.
    pub(in crate::tables) fn advance(&mut self, delivered: u64, end: u64) {
        let mut has_completed = false;
        // Until the source has listed a table in this run, it may be about to read rows again.
        for entry in self
            .tables
            .values_mut()
            .filter(|entry| entry.listing.is_some())
        {
            has_completed |= entry.record.snapshot.advance(delivered, end);
        }
        if has_completed {
            self.touch(SaveUrgency::Eventually);
        }
        self.advance_repairs(delivered, end);
    }

    /// I12: a repair ends only when the source has read the whole table after the reset, and every
    /// sink has been given what was read until then.
    fn advance_repairs(&mut self, delivered: u64, end: u64) {
        let mut repaired = Vec::new();
        for (name, entry) in &mut self.tables {
            if let Some(RepairProgress::Reading { after_listing }) = entry.repair {
                // A step may have given the table a name that the source does not know.
                let is_read = entry
                    .listing
                    .map_or(!self.is_snapshotting, |listing| !is_reading(listing.phase));
                let is_current = self.listings > after_listing || self.has_source_ended;
                if !self.is_listed || (is_current && is_read) {
                    entry.repair = Some(RepairProgress::Delivering { until: end });
                }
            }
            if let Some(RepairProgress::Delivering { until }) = entry.repair
                && delivered >= until
                && !entry.record.snapshot.is_under_way()
            {
                entry.repair = None;
                repaired.push((name.clone(), entry.clear(|divergence| divergence.repairing)));
                for remaining in &mut entry.record.divergences {
                    remaining.repairing = false;
                }
            }
        }
        for (table, had_marks) in repaired {
            if had_marks {
                self.announce_repair(&table, COPIED_AGAIN);
            }
            self.apply_to_copies(&table, None, CopyEvent::Refilled, COPIED_AGAIN);
        }
    }
}

fn is_reading(phase: TablePhase) -> bool {
    matches!(phase, TablePhase::Pending | TablePhase::Snapshotting)
}
