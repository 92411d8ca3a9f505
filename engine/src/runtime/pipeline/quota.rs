//! A workflow's quota in the write-ahead log (I13).

use hermod_wal::QuotaGroup;

use super::Pipeline;
use crate::{
    buffer::WorkflowBuffer,
    dead_letter::DeadLetterQueue,
    plan::BufferPlan,
    state::OperatorRunner,
    storage::{kept, parked},
};

impl Pipeline {
    /// Puts the workflow's backlog, dead letters and operator state under one quota.
    pub(crate) fn enforce_quota(&self) {
        // An orphaned buffer only shrinks, and its dead letters count against the quota of the
        // workflow's regular run.
        let Some(log) = self.log.as_ref().filter(|_| !self.is_draining_orphan()) else {
            return;
        };
        let mut group = QuotaGroup::default();
        if let WorkflowBuffer::File(file) = &self.shared.buffer {
            group.streams.push(file.stream_id());
            let parked = parked::streams(file.log(), file.name());
            let kept = kept::streams(file.log(), file.name());
            group
                .streams
                .extend(parked.iter().chain(&kept).map(|stream| stream.id));
        }
        let dead_letters = self.shared.dead_letters.iter();
        group
            .streams
            .extend(dead_letters.flat_map(DeadLetterQueue::streams));
        // Windows close when later messages arrive, so state alone must never block ingest.
        group.dependent_streams = self.operators.iter().map(OperatorRunner::stream).collect();
        if let BufferPlan::File { bytes_max } = self.shared.plan.buffer {
            group.limit_bytes = bytes_max;
        }
        log.log().set_quota_group(group);
    }
}
