//! The condition that a step evaluates: a list of comparisons, or a VRL program.

use hermod_language::{Program, ProgramPurpose};
use hermod_sdk::{Message, TransformError};
use serde_json::{Map, Value};

use super::{predicate::MessagePredicate, script};
use crate::plan::{DocumentSection, ValidationReport};

/// Tests whether a message matches.
pub(super) enum MessageMatcher {
    Conditions(MessagePredicate),
    Program(Box<Program>),
}

impl MessageMatcher {
    /// Parses `vrl` if it is present, or else the conditions. Also returns the normalized
    /// configuration.
    pub(super) fn read(
        section: &mut DocumentSection<'_>,
        report: &mut ValidationReport,
    ) -> Option<(Self, Map<String, Value>)> {
        if section.value(script::KEY).is_none() {
            let (predicate, normalized) = MessagePredicate::read(section, report)?;
            return Some((Self::Conditions(predicate), normalized));
        }
        for key in ["conditions", "field", "operator", "value"] {
            if section.value(key).is_some() {
                report.error(
                    section.pointer_to(key),
                    "cannot be combined with `vrl`. Remove one of them",
                );
                return None;
            }
        }
        let (program, normalized) = script::read(section, ProgramPurpose::Condition, report)?;
        Some((Self::Program(Box::new(program)), normalized))
    }

    /// Returns whether the payload must be parsed.
    pub(super) fn reads_payload(&self) -> bool {
        match self {
            Self::Conditions(predicate) => predicate.reads_payload(),
            Self::Program(program) => program.reads_payload(),
        }
    }

    /// Returns the number of places at which the clock is read.
    pub(super) fn clock_reads(&self) -> usize {
        match self {
            Self::Conditions(_) => 0,
            Self::Program(program) => program.clock_reads(),
        }
    }

    /// Makes a program fail if it reads an old row that the source did not send.
    pub(super) fn require_old_row(&mut self) {
        if let Self::Program(program) = self {
            program.require_old_row();
        }
    }

    /// Returns whether the message matches.
    pub(super) fn matches(&self, message: &mut Message) -> Result<bool, TransformError> {
        match self {
            Self::Conditions(predicate) => predicate.matches(message),
            Self::Program(program) => program.matches(message).map_err(script::runtime_error),
        }
    }
}
