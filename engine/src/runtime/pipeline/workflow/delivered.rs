//! How far into its source a sink has delivered.

use hermod_sdk::Position;

use super::Workflow;
use crate::{
    buffer::WorkflowBuffer,
    storage::{keys, source_position},
};

impl Workflow {
    /// Returns the source position up to which a sink has settled every message, if it is known.
    pub fn delivered_position(&self, sink: &str) -> Option<Position> {
        let shared = &*self.shared;
        let mut sinks = shared.plan.sinks.iter();
        let mark = shared
            .progress
            .mark_of(sinks.position(|plan| *plan.id == *sink)?);
        if mark.position.is_some() {
            return mark.position;
        }
        // Nothing has been delivered in this run. If nothing is waiting either, the sink is at the
        // position from which the source resumed.
        let WorkflowBuffer::File(file) = &shared.buffer else {
            return None;
        };
        let key = keys::position(&shared.plan.id, &shared.plan.source.id);
        let stored = source_position::read(file.log(), &key).ok()?;
        stored.filter(|_| mark.next >= shared.buffer.bounds().1)
    }
}
