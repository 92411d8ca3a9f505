//! What chooses among dead letters.

use hermod_api::platform::{DeadLetterQuery, Selection, extended::LetterGroup};
use hermod_engine::{DeadLetter, Origin};

use super::cause::alike;

/// Which dead letters are meant.
pub(super) struct Filter<'a> {
    sink: Option<&'a str>,
    kind: Option<&'a str>,
    message: Option<&'a str>,
    origin: Option<&'a str>,
    reason: Option<String>,
}

impl<'a> Filter<'a> {
    pub(super) fn asked(query: &'a DeadLetterQuery) -> Self {
        Self {
            sink: query.sink.as_deref(),
            kind: query.kind.as_deref(),
            message: query.message.as_deref(),
            origin: query.origin.as_deref(),
            reason: query.reason.as_deref().map(alike),
        }
    }

    pub(super) fn chosen(which: &'a Selection) -> Self {
        Self {
            sink: which.sink.as_deref(),
            kind: which.kind.as_deref(),
            message: None,
            origin: which.origin.as_deref(),
            reason: which.reason.as_deref().map(alike),
        }
    }

    pub(super) fn takes_all(&self) -> bool {
        self.sink.is_none()
            && self.kind.is_none()
            && self.message.is_none()
            && self.origin.is_none()
            && self.reason.is_none()
    }

    /// Returns whether it takes or leaves all letters of a cause alike.
    pub(super) fn is_by_cause(&self) -> bool {
        self.sink.is_none() && self.message.is_none()
    }

    pub(super) fn fits_cause(&self, group: &LetterGroup) -> bool {
        self.kind.is_none_or(|kind| group.kind == kind)
            && self.origin.is_none_or(|id| group.origin.id == id)
            && self
                .reason
                .as_ref()
                .is_none_or(|reason| group.reason == *reason)
    }

    pub(super) fn fits(&self, letter: &DeadLetter) -> bool {
        let is_from = |id: &str| match &letter.origin {
            Origin::Sink(origin) | Origin::Node(origin) | Origin::Log(origin) => **origin == *id,
        };
        self.sink
            .is_none_or(|sink| letter.sinks.iter().any(|one| **one == *sink))
            && self.kind.is_none_or(|kind| *letter.kind == *kind)
            && self.message.is_none_or(|id| *letter.message.id == *id)
            && self.origin.is_none_or(is_from)
            && self
                .reason
                .as_ref()
                .is_none_or(|reason| alike(&letter.reason) == *reason)
    }
}
