//! A workflow's quota in the data log (I13).

use hermod_wal::QuotaGroup;

use super::Pipeline;
use crate::{buffer::Buffer, dead_letter::DeadLetters, document::BufferPlan, memory::Keeper};

impl Pipeline {
    /// Puts the workflow's backlog, dead letters and operator state under one quota.
    pub(crate) fn enforce_quota(&self) {
        // A stranded buffer only shrinks, and the workflow's own run has the quota of its dead letters.
        let Some(log) = self.log.as_ref().filter(|_| !self.drains()) else {
            return;
        };
        let mut group = QuotaGroup::default();
        if let Buffer::File(file) = &self.shared.buffer {
            group.streams.push(file.stream_id());
        }
        let dead_letters = self.shared.dead_letters.iter();
        group.streams.extend(dead_letters.map(DeadLetters::stream));
        // Windows close when later messages arrive, so state alone must never stop the intake.
        group.dependent_streams = self.keepers.iter().map(Keeper::stream).collect();
        if let BufferPlan::File { bytes_max } = self.shared.plan.buffer {
            group.limit_bytes = bytes_max;
        }
        log.log().set_quota_group(group);
    }
}
