//! Validation errors and warnings that point into a document.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A validation error or warning for a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ProblemAt")]
pub struct DocumentDiagnostic {
    /// JSON pointer to the value. Empty for the whole document.
    pub pointer: String,
    /// The problem and how to fix it. Never contains secrets (I10).
    pub message: String,
    /// Whether this is only a warning, so the document is still usable.
    #[serde(default)]
    pub warning: bool,
}
