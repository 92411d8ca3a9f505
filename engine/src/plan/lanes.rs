//! The parallelism of a sink, and which sinks support it.

use hermod_sdk::{DeliveryGuarantee, SinkFactory};

use super::LaneKey;

/// A sink's parallelism settings from the workflow definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LanePlan {
    pub(crate) count: usize,
    pub(crate) key: LaneKey,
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

/// Maximum number of lanes per sink. Each has its own connection.
pub(crate) const LANES_MAX: usize = 32;
