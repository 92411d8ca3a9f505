//! Decides where a workflow's snapshot rows may stay in blocks.

use std::sync::Arc;

use super::Pipeline;
use crate::{
    buffer::{BlockFilter, WorkflowBuffer},
    plan::SinkPlan,
};

/// Number of rows in a full block. A sink that is set to smaller batches receives rows.
const BATCH_MESSAGES_MIN: usize = 4096;

impl Pipeline {
    /// Returns whether the buffer takes blocks from the source.
    ///
    /// A ring is sized in messages, nodes of any version may open a remote buffer, and a trace
    /// starts with each message. A queue keeps single rows, which would outgrow their block.
    pub(super) fn stores_blocks(&self) -> bool {
        matches!(&self.shared.buffer, WorkflowBuffer::File(file) if file.fits_blocks())
            && self.shared.plan.buffer_sink().is_none()
            && (self.shared.plan.sinks.iter()).all(|sink| sink.factory.queue().is_none())
            && !self.options.metrics.spans().is_enabled()
    }

    /// Returns the filter for readers of the buffer, or `None` if a step or a sink needs rows.
    pub(super) fn block_filter(&self) -> Option<BlockFilter> {
        let sinks = &self.shared.plan.sinks;
        if !self.shared.versions.are_direct() || !sinks.iter().all(|sink| self.loads_blocks(sink)) {
            return None;
        }

        let taps = self.shared.taps.clone();
        Some(Arc::new(move |_| taps.count() == 0))
    }

    fn loads_blocks(&self, sink: &SinkPlan) -> bool {
        let capabilities = sink.factory.terms();
        let options = self.shared.plan.options_of(&sink.id);
        capabilities.loads_blocks
            && capabilities.confirms_later.is_none()
            && self.shared.plan.lanes_of(sink).is_none()
            && options.rate_limit.is_none()
            && sink.delivery.batch.messages >= BATCH_MESSAGES_MIN
    }
}
