//! Checks whether one schema accepts every document that another accepts.

use jsonschema::canonical::{self, CanonicalSchema, CanonicalizationError, Containment};
use serde_json::{Value, json};

use super::{BASE_URI, CompiledJsonSchema, describe::excerpt, pattern_options};
use crate::BreakingChange;

/// Returns the reason, if any, why the reader schema does not accept all documents that the writer
/// schema accepts.
pub(super) fn breaking_change(
    reader: &CompiledJsonSchema,
    writer: &CompiledJsonSchema,
) -> Option<BreakingChange> {
    if reader.document == writer.document {
        return None;
    }
    match compare(reader, writer) {
        Ok((Containment::Yes, _)) => None,
        Ok((Containment::No, uncovered)) => {
            let uncovered = uncovered.map_or_else(String::new, |uncovered| {
                format!(", for example those matching {uncovered}")
            });
            let reason =
                format!("does not accept all documents that the writer schema accepts{uncovered}");
            Some(BreakingChange::new("", reason))
        }
        Ok((Containment::Unknown(_), _)) | Err(CanonicalizationError::UnsupportedOperand) => {
            let reason = "cannot be proven to accept all documents that the writer schema accepts";
            Some(BreakingChange::new("", reason))
        }
        Err(error) => Some(BreakingChange::new(
            "",
            format!("cannot be compared with the writer schema: {error}"),
        )),
    }
}

/// Compares two schemas. Also returns a schema of the documents that the first one rejects, if that
/// can be computed.
fn compare(
    reader: &CompiledJsonSchema,
    writer: &CompiledJsonSchema,
) -> Result<(Containment, Option<String>), CanonicalizationError> {
    let (reader, writer) = (canonical(reader)?, canonical(writer)?);
    let containment = reader.covers(&writer)?;
    let uncovered = (containment == Containment::No).then(|| writer.subtract(&reader));
    let uncovered = uncovered.and_then(Result::ok).map(|uncovered| {
        let mut schema = uncovered.to_json_schema();
        if let Some(schema) = schema.as_object_mut() {
            schema.shift_remove("$schema");
        }
        format!("`{}`", excerpt(&schema.to_string()))
    });
    Ok((containment, uncovered))
}

fn canonical(schema: &CompiledJsonSchema) -> Result<CanonicalSchema, CanonicalizationError> {
    canonical::options()
        .with_base_uri(BASE_URI)
        .with_retriever(schema.references.clone())
        .should_validate_formats(true)
        .with_pattern_options(pattern_options())
        .canonicalize(&with_recursion_markers(&schema.document))
}

/// Replaces references to the schema's root with a marker, because two recursive schemas cannot be
/// compared. By induction, a schema that accepts all of the other's documents with the marker in
/// place accepts them at any depth.
fn with_recursion_markers(document: &Value) -> Value {
    let mut marked = document.clone();
    // The marker is an object, so it can only stand in for an object schema.
    if document["type"] == "object" {
        mark_root_references(&mut marked);
    }
    marked
}

fn mark_root_references(value: &mut Value) {
    match value {
        Value::Object(fields) if fields.get("$ref").is_some_and(|target| target == "#") => {
            *value = json!({"const": {"#": "the whole document"}});
        }
        Value::Object(fields) => fields.values_mut().for_each(mark_root_references),
        Value::Array(items) => items.iter_mut().for_each(mark_root_references),
        _ => {}
    }
}
