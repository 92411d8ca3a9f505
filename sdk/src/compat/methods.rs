//! Former names of public methods. Each forwards to the method that replaced it.

use crate::{
    BatchToken, BroadcastEvent, BroadcastPublisher, ConnectorError, FieldPath, PreflightFinding,
    SinkCapabilities, TableEventKind, UnflushedLimits,
};

#[doc(hidden)]
impl BroadcastPublisher {
    #[deprecated(note = "NEW=publish")]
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
    #[deprecated(note = "NEW=supporting")]
    #[must_use]
    pub const fn understanding(self, events: &'static [TableEventKind]) -> Self {
        self.supporting(events)
    }

    #[deprecated(note = "NEW=with_parallel_lanes")]
    #[must_use]
    pub const fn in_lanes(self) -> Self {
        self.with_parallel_lanes()
    }

    #[deprecated(note = "NEW=with_deferred_confirmation")]
    #[must_use]
    pub const fn confirming_later(self, limit: UnflushedLimits) -> Self {
        self.with_deferred_confirmation(limit)
    }
}

#[doc(hidden)]
impl PreflightFinding {
    #[deprecated(note = "NEW=with_remedy")]
    #[must_use]
    pub fn with_mend(self, remedy: impl Into<String>) -> Self {
        self.with_remedy(remedy)
    }
}

#[doc(hidden)]
impl ConnectorError {
    #[deprecated(note = "NEW=with_remedy")]
    #[must_use]
    pub fn with_mend(self, remedy: impl Into<String>) -> Self {
        self.with_remedy(remedy)
    }

    #[deprecated(note = "NEW=remedy")]
    pub fn mend(&self) -> Option<&str> {
        self.remedy()
    }
}

#[doc(hidden)]
impl FieldPath {
    #[deprecated(note = "NEW=has_wildcard")]
    pub fn is_many(&self) -> bool {
        self.has_wildcard()
    }
}
