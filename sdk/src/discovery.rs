//! Source discovery and preflight checks: which datasets are available, and which prerequisites the
//! server does not meet yet.

use std::sync::Arc;

use serde::Serialize;

use crate::{RowSchema, Text};

/// Something a source can read, such as a table, topic or file.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Dataset {
    /// Namespace of the dataset; empty if there is none.
    pub schema: Text,
    /// Name of the dataset.
    pub name: Text,
    /// Kind of dataset: `table`, `view` or `topic`.
    pub kind: Text,
    /// Estimated row count, if the server can provide it without a scan.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows: Option<u64>,
    /// Estimated size in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The dataset's columns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shape: Option<Arc<RowSchema>>,
    /// Issues to be aware of before reading the dataset.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<PreflightFinding>,
}

impl Dataset {
    /// Creates a dataset with only a kind and a name.
    pub fn new(kind: impl Into<Text>, schema: impl Into<Text>, name: impl Into<Text>) -> Self {
        Self {
            schema: schema.into(),
            name: name.into(),
            kind: kind.into(),
            rows: None,
            bytes: None,
            shape: None,
            findings: Vec::new(),
        }
    }
}

/// Severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FindingSeverity {
    /// Informational.
    Note,
    /// The connector runs, but may behave unexpectedly.
    Warning,
    /// The connector cannot run until this is fixed.
    Fault,
}

/// A diagnostic from a preflight check, with a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PreflightFinding {
    /// Severity of the finding.
    pub weight: FindingSeverity,
    /// Description of the finding, as a sentence without a final period.
    pub text: String,
    /// A statement or setting that fixes it, ready to copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mend: Option<String>,
}

impl PreflightFinding {
    /// Creates a finding.
    pub fn new(severity: FindingSeverity, text: impl Into<String>) -> Self {
        Self {
            weight: severity,
            text: text.into(),
            mend: None,
        }
    }

    /// Sets the suggested fix.
    #[must_use]
    pub fn with_remedy(mut self, hint: impl Into<String>) -> Self {
        self.mend = Some(hint.into());
        self
    }
}
