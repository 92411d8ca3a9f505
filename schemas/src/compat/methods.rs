//! Former names of public methods. Each forwards to the method that replaced it.

use serde_json::Value;

use crate::{BreakingChange, Schema, SchemaViolation};

#[doc(hidden)]
impl Schema {
    #[deprecated(note = "NEW=find_violation")]
    pub fn misfit(&self, document: &Value) -> Option<SchemaViolation> {
        self.find_violation(document)
    }

    #[deprecated(note = "NEW=breaking_changes_from")]
    pub fn lost_from(&self, writer: &Self) -> Vec<BreakingChange> {
        self.breaking_changes_from(writer)
    }
}
