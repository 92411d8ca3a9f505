//! Notices a program that reads `%before` of an update for which the source sent no old row.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use hermod_sdk::{Message, Operation};
use vrl::{
    compiler::ProgramInfo,
    path::{OwnedSegment, OwnedTargetPath, PathPrefix},
    value::KeyString,
};

use crate::ProgramRunError;

const REMEDY: &str = "In PostgreSQL, run `ALTER TABLE … REPLICA IDENTITY FULL`. In MongoDB, enable \
                      the collection's pre-images";

/// Returns the field of `%before` that a path reads, which is empty for the whole row.
pub(crate) fn field_of(path: &OwnedTargetPath) -> Option<KeyString> {
    match (path.prefix, &path.path.segments[..]) {
        (PathPrefix::Metadata, [OwnedSegment::Field(root), rest @ ..])
            if root.as_str() == "before" =>
        {
            Some(match rest.first() {
                Some(OwnedSegment::Field(name)) => name.clone(),
                _ => KeyString::from(""),
            })
        }
        _ => None,
    }
}

/// Judges the runs of one program that found no old row.
#[derive(Debug)]
pub(crate) struct OldRowCheck {
    /// Whether the program tests for a missing old row, so that its result may be intended.
    is_guarded: bool,
    /// Whether a condition fails without the old row, instead of reading null.
    pub(crate) is_required: bool,
    has_warned: AtomicBool,
}

impl OldRowCheck {
    pub(crate) fn new(text: &str, info: &ProgramInfo) -> Self {
        let reads_whole_row = info
            .target_queries
            .iter()
            .filter_map(field_of)
            .any(|field| field.is_empty());
        Self {
            is_guarded: reads_whole_row || text.contains("exists"),
            is_required: false,
            has_warned: AtomicBool::new(false),
        }
    }

    /// I12: fails, or warns of, a condition whose answer rests on a value that it never had.
    pub(crate) fn check_condition(
        &self,
        message: &Message,
        read: &[KeyString],
    ) -> Result<(), ProgramRunError> {
        match unsent_field(message, read) {
            Some(field) if self.is_required && !self.is_guarded => Err(ProgramRunError(format!(
                "the condition reads `%before.{field}`, but the source did not send the old row of \
                 this update to `{}`. {REMEDY}",
                message.table
            ))),
            _ => {
                self.warn(message, read);
                Ok(())
            }
        }
    }

    /// Warns once if the run read from an old row that the source did not send.
    pub(crate) fn warn(&self, message: &Message, read: &[KeyString]) {
        if unsent_field(message, read).is_some() && !self.has_warned.swap(true, Relaxed) {
            tracing::warn!(
                table = %message.table,
                "a step reads `%before`, which is null because the source does not send the old row \
                 of an update. {REMEDY}"
            );
        }
    }
}

/// Returns the first field that was read in vain. A key that is not sent has not changed.
fn unsent_field<'a>(message: &Message, read: &'a [KeyString]) -> Option<&'a KeyString> {
    if message.operation != Operation::Update || message.before.is_some() {
        return None;
    }

    read.iter().find(|field| {
        let column = message.row().and_then(|row| row.column(field));
        !column.is_some_and(|(_, column)| column.key)
    })
}
