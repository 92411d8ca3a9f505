//! The tables of a workflow that is no longer running.

use std::io;

use bytes::Bytes;
use hermod_model::operations::{TableStatus, TableVerification};
use hermod_sdk::TablePhase;

use super::{RunStart, basis::CopyDefinition, state::TrackerState, stored::StoredTables};
use crate::plan::WorkflowPlan;

/// A stored status as the workflow's next run would find it, so that edits since its end count.
pub struct EndedTables {
    state: TrackerState,
}

impl EndedTables {
    /// Decodes a status and compares its copies with `plan`.
    ///
    /// # Errors
    /// Fails if the bytes are not a stored status.
    pub fn decode(plan: &WorkflowPlan, stored: &[u8]) -> io::Result<Self> {
        let stored = StoredTables::decode(stored)?;
        let run = RunStart {
            is_resumed: true,
            may_strand_changes: stored.may_strand_changes,
            may_leave_buffer: false,
            node: stored.node,
        };
        let has_backlog = stored.has_backlog;

        let mut state = TrackerState::new(&plan.id, &stored.stream);
        state.restore(stored);
        state.start(CopyDefinition::of(plan), run);
        state.has_backlog = has_backlog;
        Ok(Self { state })
    }

    /// Returns the tables, ordered by name.
    pub fn statuses(&self) -> Vec<TableStatus> {
        self.state
            .current()
            .map(|(name, entry)| entry.status(name, None, 0))
            .collect()
    }

    /// Returns whether the tables were copied once and for all, so that no change is on its way.
    pub fn is_final(&self) -> bool {
        let phases: Vec<_> = self
            .statuses()
            .iter()
            .filter_map(|table| table.phase)
            .collect();
        !phases.is_empty() && phases.iter().all(|phase| *phase == TablePhase::Copied)
    }

    /// Records the result of comparing a table with its copy.
    pub fn record_verification(&mut self, table: &str, verification: TableVerification) {
        self.state.record_verification(table, verification);
    }

    /// Clears a table's divergences at a user's request.
    pub fn mark_repaired(&mut self, table: &str) {
        self.state.mark_repaired(table);
    }

    /// Encodes the status for storing.
    ///
    /// # Errors
    /// Fails if it cannot be compressed.
    pub fn encode(&self) -> io::Result<Bytes> {
        self.state.to_stored().encode()
    }
}
