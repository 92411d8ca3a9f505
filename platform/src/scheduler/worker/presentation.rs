//! Strips presentation-only fields from documents, so that editing them does not restart a
//! workflow.

use hermod_model::document::WorkflowRef;
use serde_json::{Map, Value};

/// Fields of workflows, sources, sinks and connections that do not affect a run.
const DESCRIPTIVE_FIELDS: [&str; 3] = ["tags", "notes", "allow_editors"];

/// A step's position on the canvas.
const LAYOUT_FIELDS: [&str; 2] = ["x", "y"];

/// Returns a document without its presentation-only fields.
pub(super) fn strip_presentation(mut document: Map<String, Value>) -> Map<String, Value> {
    for name in DESCRIPTIVE_FIELDS {
        document.remove(name);
    }
    for node in WorkflowRef::steps_mut(&mut document) {
        if let Value::Object(node) = node {
            for name in LAYOUT_FIELDS {
                node.remove(name);
            }
        }
    }
    document
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ignores_tags_notes_and_layout() {
        let stripped = |value: Value| strip_presentation(value.as_object().unwrap().clone());
        let config = json!({"x": 1, "tags": ["a"]});
        let annotated = json!({
            "id": "w", "tags": ["billing"], "notes": [{"text": "ask Ann"}],
            "nodes": [{"id": "in", "x": 10, "y": 20.5, "config": config}],
        });
        let expected = json!({"id": "w", "nodes": [{"id": "in", "config": config}]});
        assert_eq!(Value::Object(stripped(annotated)), expected);
    }
}
