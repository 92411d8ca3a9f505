//! The context in which a Go Hermod step is converted.

use serde_json::{Map, Value};

use super::remarks::ImportRemarks;

/// Context in which a transformation is converted.
pub(super) struct ImportContext<'a> {
    pub(super) workflow: &'a str,
    pub(super) node: &'a str,
    /// JSON pointer to the step's configuration.
    pub(super) pointer: String,
    pub(super) remarks: &'a mut ImportRemarks,
    pub(super) lookups: &'a mut LookupSources,
}

/// Sources that `lookup` steps query, as opposed to those that produce messages.
#[derive(Default)]
pub(super) struct LookupSources {
    /// Sources in the input, by the ID that steps reference.
    pub(super) originals: Map<String, Value>,
    /// Sources generated for `lookup` steps, ready to add to the document.
    pub(super) generated: Vec<Value>,
}

impl LookupSources {
    /// Adds a source unless an identical one exists.
    pub(super) fn add(&mut self, source: Value) {
        if !self.generated.contains(&source) {
            self.generated.push(source);
        }
    }
}
