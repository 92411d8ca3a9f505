//! Filters for dead letters.

use hermod_api::platform::{
    DeadLetterQuery, DeadLetterSelection, extended::ExtendedDeadLetterGroup,
};
use hermod_engine::{DeadLetter, DeadLetterOrigin};

use super::cause::normalize_reason;

/// Criteria that select dead letters.
pub(super) struct DeadLetterFilter<'a> {
    sink: Option<&'a str>,
    kind: Option<&'a str>,
    message: Option<&'a str>,
    origin: Option<&'a str>,
    reason: Option<String>,
}

impl<'a> DeadLetterFilter<'a> {
    pub(super) fn from_query(query: &'a DeadLetterQuery) -> Self {
        Self {
            sink: query.sink.as_deref(),
            kind: query.kind.as_deref(),
            message: query.message.as_deref(),
            origin: query.origin.as_deref(),
            reason: query.reason.as_deref().map(normalize_reason),
        }
    }

    pub(super) fn from_selection(selection: &'a DeadLetterSelection) -> Self {
        Self {
            sink: selection.sink.as_deref(),
            kind: selection.kind.as_deref(),
            message: None,
            origin: selection.origin.as_deref(),
            reason: selection.reason.as_deref().map(normalize_reason),
        }
    }

    pub(super) fn matches_all(&self) -> bool {
        self.sink.is_none()
            && self.kind.is_none()
            && self.message.is_none()
            && self.origin.is_none()
            && self.reason.is_none()
    }

    /// Returns whether the filter depends only on the cause, so that it matches either all dead
    /// letters of a group or none.
    pub(super) fn is_by_cause(&self) -> bool {
        self.sink.is_none() && self.message.is_none()
    }

    pub(super) fn matches_group(&self, group: &ExtendedDeadLetterGroup) -> bool {
        self.kind.is_none_or(|kind| group.kind == kind)
            && self.origin.is_none_or(|id| group.origin.id == id)
            && self
                .reason
                .as_ref()
                .is_none_or(|reason| group.reason == *reason)
    }

    pub(super) fn matches(&self, dead_letter: &DeadLetter) -> bool {
        let is_from = |id: &str| match &dead_letter.origin {
            DeadLetterOrigin::Sink(origin)
            | DeadLetterOrigin::Node(origin)
            | DeadLetterOrigin::Log(origin) => **origin == *id,
        };
        self.sink
            .is_none_or(|sink| dead_letter.sinks.iter().any(|name| **name == *sink))
            && self.kind.is_none_or(|kind| *dead_letter.kind == *kind)
            && self.message.is_none_or(|id| *dead_letter.message.id == *id)
            && self.origin.is_none_or(is_from)
            && self
                .reason
                .as_ref()
                .is_none_or(|reason| normalize_reason(&dead_letter.reason) == *reason)
    }
}
