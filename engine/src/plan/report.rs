//! Validation results for a workflow definition.

use hermod_sdk::{ConfigProblem, ConfigProblems};

/// All errors and warnings for a definition, in the order they were found.
#[derive(Debug, Default)]
pub(crate) struct ValidationReport {
    /// Errors that make the definition unusable.
    pub(crate) problems: ConfigProblems,
    /// Warnings for the user.
    pub(crate) warnings: Vec<ConfigProblem>,
    /// Unknown keys in step configurations: errors in a new definition, but ignored in a stored
    /// one.
    pub(crate) unknown_keys: Vec<ConfigProblem>,
}

impl ValidationReport {
    /// Reports an error at a JSON pointer.
    pub(crate) fn error(&mut self, pointer: impl Into<String>, message: impl Into<String>) {
        self.problems.add(pointer, message);
    }

    /// Reports a warning at a JSON pointer.
    pub(crate) fn warn(&mut self, pointer: impl Into<String>, message: impl Into<String>) {
        self.warnings.push(ConfigProblem {
            pointer: pointer.into(),
            message: message.into(),
        });
    }
}
