//! Former names of public methods. Each forwards to the method that replaced it.

use crate::{
    BatchToken, BroadcastEvent, BroadcastPublisher, ConnectorError, FieldPath, PreflightFinding,
    SinkCapabilities, TableEventKind, UnflushedLimits,
};

#[doc(hidden)]
impl BroadcastPublisher {
    pub fn tell(
        &self,
        token: &BatchToken,
        events: Vec<BroadcastEvent>,
    ) -> Result<(), ConnectorError> {
        self.publish(token, events)
    }
}

#[doc(hidden)]
impl SinkCapabilities {
    #[must_use]
    pub const fn understanding(self, events: &'static [TableEventKind]) -> Self {
        self.supporting(events)
    }

    #[must_use]
    pub const fn in_lanes(self) -> Self {
        self.with_parallel_lanes()
    }

    #[must_use]
    pub const fn confirming_later(self, limit: UnflushedLimits) -> Self {
        self.with_deferred_confirmation(limit)
    }
}

#[doc(hidden)]
impl PreflightFinding {
    #[must_use]
    pub fn with_mend(self, remedy: impl Into<String>) -> Self {
        self.with_remedy(remedy)
    }
}

#[doc(hidden)]
impl ConnectorError {
    #[must_use]
    pub fn with_mend(self, remedy: impl Into<String>) -> Self {
        self.with_remedy(remedy)
    }

    pub fn mend(&self) -> Option<&str> {
        self.remedy()
    }
}

#[doc(hidden)]
impl FieldPath {
    pub fn is_many(&self) -> bool {
        self.has_wildcard()
    }
}
