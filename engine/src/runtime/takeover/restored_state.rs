//! Restores operator state from a savepoint into the new owner's log.

use bytes::Bytes;
use hermod_sdk::Text;
use hermod_wal::{Batch, Log};

use super::StartError;
use crate::{
    plan::ExecutionPlan,
    state::{self, savepoint::decode},
    storage::{keys, log::LogError},
};

/// Operator state from a savepoint, to be written to the new owner's log.
#[derive(Default)]
pub(crate) struct RestoredOperatorState(Vec<(hermod_wal::StreamId, Vec<u8>)>);

impl RestoredOperatorState {
    /// Decodes the savepoint, if any, and rebases it onto a buffer and its next sequence number.
    ///
    /// # Errors
    /// Fails if the savepoint is unreadable or the log rejects the stream, because starting with
    /// empty state would lose data.
    pub(crate) fn read(
        compressed: Option<Bytes>,
        log: &Log,
        plan: &ExecutionPlan,
        buffer: &Text,
        next_seq: u64,
    ) -> Result<Self, StartError> {
        let unreadable = |reason: String| StartError::Corrupt {
            name: "savepoint".to_owned(),
            reason: format!("cannot be read: {reason}"),
        };
        let mut records = Vec::new();
        let snapshots = compressed.map(|compressed| decode(&compressed)).transpose();
        for (step_id, snapshot) in snapshots.map_err(unreadable)?.unwrap_or_default() {
            if !plan.sinks.iter().any(|sink| sink.id == step_id) {
                continue;
            }
            let stream = log.stream(&format!("{}{step_id}", keys::operator_states(&plan.id)));
            let record = state::rebase_snapshot(&snapshot, buffer, next_seq);
            let record = record.map_err(|error| unreadable(error.to_string()))?;
            records.push((stream.map_err(LogError::from)?, record));
        }
        Ok(Self(records))
    }

    pub(crate) fn record(&self, batch: &mut Batch) {
        for (stream, record) in &self.0 {
            batch.append(*stream, record);
        }
    }
}
