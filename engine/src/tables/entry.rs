//! The state of one table, and the rules by which events mark it and repairs clear those marks.

use std::collections::BTreeMap;

use hermod_model::operations::{
    DivergenceCause, DivergenceRemedy, TableDivergence, TableStatus, TableVerification,
    VerificationVerdict,
};
use hermod_sdk::TablePhase;

use super::stored::TableRecord;

#[derive(Debug, Default)]
pub(super) struct TableEntry {
    pub(super) record: TableRecord,
    /// The table in the source's latest listing.
    pub(super) listing: Option<TableListing>,
    /// Whether the listing that is being applied has named it.
    pub(super) is_in_listing: bool,
    /// Whether an earlier run captured the table, and this one has not come across it yet.
    pub(super) is_unseen: bool,
    /// Dead letters that a run with another buffer left open. They may be on another node.
    pub(super) inherited_dead_letters: u64,
    /// Whether a sink has dead-lettered one of its changes in this run.
    pub(super) has_had_dead_letters: bool,
    /// The sinks that have paused the table, each with its reason.
    pub(super) pauses: BTreeMap<String, String>,
    pub(super) changes: u64,
    /// Ingest time of the newest message, and how old its change was by then.
    pub(super) newest_ms: i64,
    pub(super) source_lag_ms: u64,
    pub(super) repair: Option<RepairProgress>,
    /// Time of the latest timeline entry.
    pub(super) timeline_ms: u64,
}

/// What a source reports about a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct TableListing {
    pub(super) phase: TablePhase,
    pub(super) is_diverged: bool,
}

/// The progress of the snapshot that repairs a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RepairProgress {
    /// The source is reading. Its listings up to this number predate the snapshot.
    Reading { after_listing: u64 },
    /// The sinks have yet to reach this sequence number.
    Delivering { until: u64 },
}

impl TableEntry {
    pub(super) fn has_divergence(&self, cause: DivergenceCause) -> bool {
        let mut divergences = self.record.divergences.iter();
        divergences.any(|divergence| divergence.cause == cause)
    }

    /// Records a divergence. Returns false if it merely repeats one that is known.
    pub(super) fn diverge(
        &mut self,
        cause: DivergenceCause,
        sink: Option<&str>,
        reason: &str,
        now_ms: u64,
    ) -> bool {
        let divergences = &mut self.record.divergences;
        let known = divergences
            .iter_mut()
            .find(|known| known.cause == cause && known.sink.as_deref() == sink);
        let Some(known) = known else {
            divergences.push(TableDivergence::new(cause, sink, reason, now_ms));
            return true;
        };
        let is_new = known.repairing || known.reason != reason;
        reason.clone_into(&mut known.reason);
        known.latest_ms = now_ms;
        known.repairing = false;
        known.remedy = None;
        is_new
    }

    /// Records that a divergence needs no snapshot.
    pub(super) fn allow_repair(&mut self, cause: DivergenceCause, sink: Option<&str>) {
        for divergence in &mut self.record.divergences {
            if divergence.cause == cause && divergence.sink.as_deref() == sink {
                divergence.remedy = Some(DivergenceRemedy::Repair);
            }
        }
    }

    /// Notes that a snapshot is repairing what a sink, or else the source, has missed. Returns
    /// whether there is anything to repair.
    pub(super) fn begin_repair(&mut self, sink: Option<&str>, after_listing: u64) -> bool {
        let mut is_needed = false;
        for divergence in &mut self.record.divergences {
            let is_covered = match sink {
                Some(_) => divergence.sink.as_deref() == sink,
                None => divergence.cause == DivergenceCause::Source,
            };
            divergence.repairing |= is_covered;
            is_needed |= is_covered;
        }
        if is_needed {
            self.repair = Some(RepairProgress::Reading { after_listing });
        }
        is_needed
    }

    /// Removes the divergences that `is_repaired` accepts, and returns whether there were any.
    ///
    /// I12: one that the source still reports stays, because it also affects future changes.
    pub(super) fn clear(&mut self, is_repaired: impl Fn(&TableDivergence) -> bool) -> bool {
        let is_reported = self.listing.is_some_and(|listing| listing.is_diverged);
        let divergences = &mut self.record.divergences;
        let count = divergences.len();
        divergences.retain(|divergence| {
            (is_reported && divergence.cause == DivergenceCause::Source) || !is_repaired(divergence)
        });
        divergences.len() < count
    }

    /// Stores a verification, and removes the divergences that the verifications disprove. Returns
    /// whether there were any.
    pub(super) fn verify(&mut self, verification: TableVerification) -> bool {
        let verifications = &mut self.record.verifications;
        verifications.retain(|earlier| earlier.sink != verification.sink);
        verifications.push(verification);
        let verifications = verifications.clone();
        self.clear(|divergence| {
            let sink = divergence.sink.as_ref();
            let mut relevant = verifications
                .iter()
                .filter(|verification| sink.is_none_or(|sink| *sink == verification.sink))
                .peekable();
            // I12: a comparison says nothing about what happened after it started.
            relevant.peek().is_some()
                && relevant.all(|verification| {
                    verification.outcome == VerificationVerdict::Equal
                        && verification.started_ms >= divergence.latest_ms
                })
        })
    }

    /// Returns the table's status. `oldest_ms` is the ingest time of the oldest message that a sink
    /// is waiting to write.
    pub(super) fn status(&self, name: &str, oldest_ms: Option<i64>, now_ms: i64) -> TableStatus {
        let record = &self.record;
        let mut divergences = record.divergences.clone();
        divergences.extend(record.doubts());
        if record.dead_letters > 0 {
            divergences.push(TableDivergence::new(
                DivergenceCause::DeadLetters,
                None,
                DEAD_LETTERS_REASON,
                record.dead_letters_since_ms,
            ));
        }
        for divergence in &mut divergences {
            divergence
                .remedy
                .get_or_insert(divergence.cause.usual_remedy());
        }

        let verifications = record.verifications.iter();
        let last_verification = verifications.max_by_key(|verification| {
            let is_different = verification.outcome == VerificationVerdict::Different;
            (is_different, verification.finished_ms)
        });
        let waiting_since_ms = oldest_ms.filter(|oldest_ms| *oldest_ms <= self.newest_ms);
        let mut status = record.snapshot.to_status(now_ms);
        name.clone_into(&mut status.name);
        status.paused = self.pauses.values().next().cloned();
        status.not_captured.clone_from(&record.not_captured);
        status.changes = self.changes;
        status.lag_ms = waiting_since_ms.map_or(0, |since_ms| {
            (now_ms - since_ms).max(0) as u64 + self.source_lag_ms
        });
        status.dead_letters = record.dead_letters;
        status.values_replaced = record.values_replaced;
        status.last_schema_change.clone_from(&record.schema_change);
        status.last_verification = last_verification.cloned();
        status.divergences = divergences;
        status
    }
}

pub(super) const DEAD_LETTERS_REASON: &str =
    "some of its changes are dead letters. Fix the cause and replay them";
