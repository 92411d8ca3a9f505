//! Detects a transactional sink whose committed offset is ahead of the log, because the log has
//! lost its tail.
//!
//! After a data directory is restored from a backup, or a machine crashes before syncing, sequence
//! numbers are reused, and a sink that deduplicates by them would mistake new messages for
//! duplicates (I3). The log therefore records where the buffer ended when each sink was last
//! closed, until the sink is reopened: the sink cannot legitimately hold any sequence number from
//! that point on.

use hermod_sdk::{DeliveryGuarantee, Text};
use hermod_wal::Log;

use super::WorkflowBuffer;
use crate::{
    plan::ExecutionPlan,
    storage::{cursor::StoredCursor, keys},
};

/// Returns the registers to write when taking over a workflow whose buffer ends at `end`.
pub(crate) fn registers(
    log: &Log,
    plan: &ExecutionPlan,
    buffer: &WorkflowBuffer,
    epoch: u64,
    end: u64,
) -> Vec<(String, Vec<u8>)> {
    let WorkflowBuffer::File(_) = buffer else {
        // A ring's sequence numbers and stream name are unique to this run.
        return Vec::new();
    };
    let sinks = plan.sinks.iter();
    let sinks = sinks.filter(|sink| sink.factory.repeats() == DeliveryGuarantee::Transactional);
    // A sink that was never opened in an earlier run keeps the end recorded then.
    let unrecorded =
        sinks.filter(|sink| end_at_close(log, &plan.id, &sink.id, buffer.stream()).is_none());
    let register = |sink: &Text| {
        let end = StoredCursor {
            next: end,
            epoch,
            stream: buffer.stream().clone(),
        };
        (keys::sink_watermark(&plan.id, sink), end.to_bytes())
    };
    unrecorded.map(|sink| register(&sink.id)).collect()
}

/// Returns where the buffer ended when a sink was last closed, or `None` if it has been opened
/// since.
pub(crate) fn end_at_close(log: &Log, workflow: &str, sink: &str, stream: &Text) -> Option<u64> {
    let bytes = log.register(&keys::sink_watermark(workflow, sink))?;
    let end = StoredCursor::from_bytes(&bytes).filter(|end| end.stream == *stream);
    end.map(|end| end.next)
}
