//! Reads documents to send to a server.

use std::path::Path;

use hermod_api::ErrorCode;
use hermod_host::{
    bundle::{self, FileFindingSeverity, ParsedDocument},
    error::{CommandError, ErrorDetail},
};
use serde_json::{Map, Value};

/// Reads a file that contains an object.
pub(super) fn read(file: &Path) -> Result<ParsedDocument, CommandError> {
    let document = bundle::read(file)
        .map_err(|findings| invalid(findings.iter().map(ErrorDetail::from).collect()))?;
    if document.value.is_object() {
        Ok(document)
    } else {
        Err(invalid_at(&document, "", "must be an object"))
    }
}

/// Returns the object at `pointer` in a document.
pub(super) fn object<'a>(
    document: &'a ParsedDocument,
    pointer: &str,
) -> Result<&'a Map<String, Value>, CommandError> {
    let members = document.value.pointer(pointer).and_then(Value::as_object);
    members.ok_or_else(|| invalid_at(document, pointer, "must be an object"))
}

/// Returns the ID of the object at `pointer` in a document.
pub(super) fn id<'a>(document: &'a ParsedDocument, pointer: &str) -> Result<&'a str, CommandError> {
    let id = object(document, pointer)?.get("id").and_then(Value::as_str);
    id.filter(|id| !id.is_empty())
        .ok_or_else(|| invalid_at(document, pointer, "`id` is required"))
}

/// Creates a failure for one invalid value in a document.
pub(super) fn invalid_at(document: &ParsedDocument, pointer: &str, message: &str) -> CommandError {
    let finding = document.finding_at(FileFindingSeverity::Error, pointer, message);
    invalid(vec![ErrorDetail::from(&finding)])
}

/// Creates a failure for invalid documents.
pub(super) fn invalid(details: Vec<ErrorDetail>) -> CommandError {
    CommandError::new(ErrorCode::Document, "the document is invalid")
        .with_details(details)
        .with_hint("fix the listed errors; nothing was sent")
}
