//! Remarks that an import reports to the user.

use std::collections::HashSet;

/// Category of an import remark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ImportRemarkKind {
    /// The item was imported, but behaves differently in the case described.
    Differs,
    /// The item was not imported. The document either is invalid until a user resolves this, or
    /// lacks the item.
    LeftOut,
}

/// A remark about an imported item.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct ImportRemark {
    /// JSON pointer to the item in the input.
    pub pointer: String,
    /// Category of the remark.
    pub kind: ImportRemarkKind,
    /// Description of the issue and what to do about it.
    pub message: String,
}

/// Remarks in the order in which they were reported.
#[derive(Default)]
pub(super) struct ImportRemarks {
    pub(super) entries: Vec<ImportRemark>,
    reported: HashSet<String>,
}

impl ImportRemarks {
    /// Reports a difference in behavior. Each message is reported once, at its first occurrence.
    pub(super) fn differs(&mut self, pointer: &str, message: impl Into<String>) {
        let message = message.into();
        if self.reported.insert(message.clone()) {
            self.add(pointer, ImportRemarkKind::Differs, message);
        }
    }

    /// Reports an item that was not imported.
    pub(super) fn left_out(&mut self, pointer: &str, message: impl Into<String>) {
        let message = message.into();
        // Part of a workflow can appear in several documents.
        if self.reported.insert(format!("{pointer} {message}")) {
            self.add(pointer, ImportRemarkKind::LeftOut, message);
        }
    }

    fn add(&mut self, pointer: &str, kind: ImportRemarkKind, message: String) {
        self.entries.push(ImportRemark {
            pointer: pointer.to_owned(),
            kind,
            message,
        });
    }
}
