//! Records what became of a buffer's messages at each sink.
//!
//! A cursor passes delivered, filtered, skipped and dead-lettered messages alike, and evaluating a
//! message again may give another result. The ledger therefore notes which ranges were routed to a
//! sink, and the exceptions. Any number of consecutive deliveries is one entry.
//!
//! If the workflow retains messages, the ledger is stored in the same write as the cursors. It is
//! bounded (I9), and a message that it does not cover has an unknown outcome.

mod entries;
mod run;
mod skips;
mod stored;
#[cfg(test)]
mod tests;
mod upstream;

use std::{mem, ops::Range};

use hermod_sdk::Text;
use hermod_wal::Log;

use super::WorkflowBuffer;
use crate::{plan::ExecutionPlan, primitives::mutex::Mutex, storage::log::LogError};
use entries::{EntryKind, LedgerEntries};
use skips::SkipStore;

pub(crate) use entries::{SeqBits, SinkEvidence, insert_seq};
pub(crate) use run::{RunRecord, RunSink};
pub(crate) use skips::load as stored_skips;
pub(crate) use stored::LedgerUpdate;

/// Maximum number of runs that are remembered.
const RUNS_MAX: usize = 50;

/// The outcomes of one buffer's messages. The default ledger has no sinks and records nothing.
#[derive(Default)]
pub(crate) struct OutcomeLedger {
    /// The sinks of this run, in plan order.
    sinks: Vec<Text>,
    is_stored: bool,
    skips: Option<SkipStore>,
    state: Mutex<LedgerState>,
}

#[derive(Default)]
struct LedgerState {
    entries: LedgerEntries,
    runs: Vec<RunRecord>,
    has_unsaved_runs: bool,
    /// Where the dead-letter queue ends if the ledger knows of every dead letter.
    dead_letters_end: u64,
}

impl OutcomeLedger {
    /// Opens the ledger for a new run.
    pub(crate) fn open(plan: &ExecutionPlan, scope: &str, buffer: &WorkflowBuffer) -> Self {
        let (first, end) = buffer.bounds();
        let mut ledger = match buffer {
            WorkflowBuffer::File(file) if *plan.id == *scope => Self {
                is_stored: plan.options.retention.is_some(),
                skips: Some(SkipStore::new(file.log(), &plan.id, file.name())),
                ..Self::load(file.log(), scope, file.name(), end)
            },
            _ => Self::default(),
        };
        ledger.sinks = plan.sinks.iter().map(|sink| sink.id.clone()).collect();

        let mut state = ledger.state.lock();
        state.entries.set_limits(plan.sinks.len(), ledger.is_stored);
        if matches!(buffer, WorkflowBuffer::File(file) if file.kept().moves() > 0) {
            // The messages that compaction has dropped would look like filtered ones.
            state.entries.known_from = state.entries.known_from.max(first);
        }
        let previous = state
            .runs
            .last_mut()
            .map(|run| mem::take(&mut run.upstream));
        let upstream = previous.unwrap_or_default().followed_by(&plan.graph, end);
        state.runs.retain(|run| run.from < end);
        if state.runs.len() >= RUNS_MAX {
            state.runs.remove(0);
        }
        state.runs.push(RunRecord::new(plan, end, upstream));
        state.has_unsaved_runs = true;
        drop(state);
        ledger
    }

    /// Reads the stored ledger of the buffer `stream`, which ends at `end`.
    pub(crate) fn load(log: &Log, workflow: &str, stream: &str, end: u64) -> Self {
        Self {
            state: Mutex::new(stored::load(log, workflow, stream, end)),
            ..Self::default()
        }
    }

    pub(crate) fn has_sinks(&self) -> bool {
        !self.sinks.is_empty()
    }

    /// Names the workflow version that accepts messages in this run.
    pub(crate) fn set_version(&self, version: u64) {
        let mut state = self.state.lock();
        if let Some(run) = state.runs.last_mut() {
            run.version = Some(version);
        }
        state.runs.dedup_by(|later, earlier| {
            let is_same = later.version == earlier.version && later.sinks == earlier.sinks;
            if is_same {
                earlier.upstream = mem::take(&mut later.upstream);
            }
            is_same
        });
        state.has_unsaved_runs = true;
    }

    /// Records that the messages in `seqs` were routed to a sink, except for those in `filtered`.
    pub(crate) fn record_routed(&self, sink: usize, seqs: Range<u64>, filtered: &[SeqBits]) {
        if let Some(sink) = self.sinks.get(sink) {
            self.state.lock().entries.push_routed(sink, seqs, filtered);
        }
    }

    /// Prepares for skipping a sink's messages below `until`, before any later one is written.
    ///
    /// # Durability
    /// When this returns, no later run reports one of them as delivered.
    pub(crate) async fn begin_skip(&self, sink: &Text, until: u64) -> Result<(), LogError> {
        match &self.skips {
            Some(skips) => skips.store(sink, until).await,
            None => Ok(()),
        }
    }

    /// Records that a message was routed to a sink, but deliberately not written.
    pub(crate) fn record_skipped(&self, sink: &Text, seq: u64) {
        self.state
            .lock()
            .entries
            .push(sink, seq..seq + 1, EntryKind::Skipped);
    }

    /// Records that a target has lost messages, which stay out from now on.
    pub(crate) fn record_given_up(&self, sink: &Text, seqs: Range<u64>) {
        self.state
            .lock()
            .entries
            .push(sink, seqs, EntryKind::Skipped);
    }

    /// Records that a sink may have confirmed a message without writing it.
    pub(crate) fn record_uncertain(&self, sink: &Text, seq: u64) {
        self.state
            .lock()
            .entries
            .push(sink, seq..seq + 1, EntryKind::Uncertain);
    }

    /// Records that dead letter `number` is stored in place of the message `seq`.
    pub(crate) fn record_dead_letter(&self, sinks: &[Text], seq: Option<u64>, number: u64) {
        let mut state = self.state.lock();
        state.dead_letters_end += 1;

        let Some(seq) = seq else { return };
        for sink in sinks {
            state
                .entries
                .push(sink, seq..seq + 1, EntryKind::DeadLettered(number));
        }
    }

    /// Returns the run that accepted a message.
    pub(crate) fn run_of(&self, seq: u64) -> Option<RunRecord> {
        self.state
            .lock()
            .runs
            .iter()
            .rfind(|run| run.from <= seq)
            .cloned()
    }

    /// Returns the runs that are remembered, oldest first.
    pub(crate) fn runs(&self) -> Vec<RunRecord> {
        self.state.lock().runs.clone()
    }

    /// Returns what is recorded about a message at a sink.
    pub(crate) fn evidence(&self, sink: &str, seq: u64) -> SinkEvidence {
        self.state.lock().entries.evidence(sink, seq)
    }

    /// The same for consecutive messages.
    pub(crate) fn evidence_of(&self, sink: &str, seqs: Range<u64>) -> Vec<SinkEvidence> {
        let excerpt = self.state.lock().entries.excerpt(sink, &seqs);
        seqs.map(|seq| excerpt.evidence(sink, seq)).collect()
    }
}
