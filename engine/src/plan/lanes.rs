//! The parallelism of a sink, and which sinks support it.

use hermod_sdk::{DeliveryGuarantee, RequestUnit, SinkFactory};

use super::{ExecutionPlan, LaneKey, SinkPlan};

/// A sink's parallelism settings from the workflow definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LanePlan {
    /// The most requests in flight.
    pub(crate) count: usize,
    pub(crate) key: LaneKey,
}

impl LanePlan {
    const SERIAL: Self = Self {
        count: 1,
        key: LaneKey::Total,
    };
}

impl ExecutionPlan {
    /// Returns how a sink is written per key, or `None` if it gets one batch after the other.
    ///
    /// A sink that sends each message separately is always written per key, if only with one queue,
    /// so that each message is retried and checkpointed by itself.
    pub(crate) fn lanes_of(&self, sink: &SinkPlan) -> Option<LanePlan> {
        let sends_each = sink.factory.terms().requests == Some(RequestUnit::Message)
            && lanes_unsupported_reason(&*sink.factory).is_none();
        (self.options_of(&sink.id).lanes).or(sends_each.then_some(LanePlan::SERIAL))
    }

    /// Writes some sinks per key even with one lane, because only that passes over what is settled ahead of the cursor.
    pub(crate) fn keep_writing_per_key(&mut self, is_chosen: impl Fn(&SinkPlan) -> bool) {
        for sink in &self.sinks {
            if is_chosen(sink) && lanes_unsupported_reason(&*sink.factory).is_none() {
                let options = self.sink_options.entry(sink.id.clone()).or_default();
                options.lanes.get_or_insert(LanePlan::SERIAL);
            }
        }
    }
}

/// Returns why a sink cannot have parallel writers, or `None` if it can.
pub(crate) fn lanes_unsupported_reason(factory: &dyn SinkFactory) -> Option<&'static str> {
    if factory.repeats() == DeliveryGuarantee::Transactional {
        return Some(
            "its committed offset tracks a single sequence, so messages from a slower lane \
             would be treated as duplicates",
        );
    }
    (!factory.terms().lanes).then_some("its target supports only one writer at a time")
}

/// Maximum number of lanes for a sink whose lanes are connections.
pub(crate) const LANES_MAX: usize = 32;
