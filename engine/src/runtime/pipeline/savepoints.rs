//! Savepoints of a workflow with stateful operators.

use super::{Pipeline, PipelineShared};
use crate::state::savepoint::SavepointWriter;

impl Pipeline {
    /// Creates the savepoint writer, if another node could resume from a savepoint.
    pub(super) fn savepoint_writer(&self) -> Option<SavepointWriter> {
        let PipelineShared {
            plan,
            buffer,
            progress,
            ..
        } = &*self.shared;
        self.checkpoint
            .awaits_savepoints()
            .then(|| SavepointWriter {
                workflow: plan.id.clone(),
                operators: self.operators.clone(),
                buffer: buffer.clone(),
                progress: progress.clone(),
                checkpoint: self.checkpoint.clone(),
                position_tracker: self.position_tracker.clone(),
            })
    }
}
