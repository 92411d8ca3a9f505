//! Former names of public methods. Each forwards to the method that replaced it.

use crate::{
    BatchToken, BroadcastEvent, BroadcastPublisher, BroadcastSubscription, ConfigProblems,
    ConnectorError, FieldPath, Message, Position, PreflightFinding, SinkCapabilities, StepOutput,
    TableEventKind, Text, TypedPosition, UnflushedLimits,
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

#[doc(hidden)]
impl BroadcastSubscription {
    pub fn is_offered(&self) -> bool {
        self.is_published()
    }

    pub fn is_open_to(&self, origin: &str) -> bool {
        self.allows_origin(origin)
    }
}

#[doc(hidden)]
impl ConfigProblems {
    pub fn add_below(&mut self, prefix: &str, problems: ConfigProblems) {
        self.add_nested(prefix, problems);
    }
}

#[doc(hidden)]
impl Message {
    pub fn outlet(&self) -> Option<&StepOutput> {
        self.resume_point()
    }

    pub fn set_outlet(&mut self, resume_point: Option<StepOutput>) {
        self.set_resume_point(resume_point);
    }
}

#[doc(hidden)]
impl Position {
    pub fn below(&self, source: &str) -> Option<Self> {
        self.for_member(source)
    }

    pub fn end_of_part(generation: u64, part: impl Into<Text>) -> Self {
        Self::part_tombstone(generation, part)
    }

    pub fn is_of_parts(&self) -> bool {
        self.is_partitioned()
    }

    pub fn is_whole(&self) -> bool {
        self.is_unpartitioned()
    }

    pub fn of_part<T: TypedPosition>(
        generation: u64,
        part: impl Into<Text>,
        position: &T,
    ) -> Result<Self, serde_json::Error> {
        Self::for_part(generation, part, position)
    }

    pub fn unnamed(&self) -> Option<Self> {
        self.without_members()
    }
}
