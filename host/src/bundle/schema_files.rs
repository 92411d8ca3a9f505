//! Replaces `${file:PATH}` with the file's content wherever a document expects a schema.
//!
//! Unlike a secret, a schema is resolved once and stored with the workflow, because buffered
//! messages need the same schema on every node and after the file has changed.

use std::{io, path::Path};

use serde_json::Value;

use super::{
    FileFinding, FileFindingSeverity, ParsedDocument, child_pointer, extension, read_text, yaml,
};

/// Where a workflow, source, sink or schema document has schemas. `*` is any key or index.
const SCHEMA_PATHS: &[&str] = &[
    "schema",
    "nodes/*/config/schema",
    "decode/schema",
    "decode/imports/*",
    "encode/schema",
    "encode/key_schema",
    "encode/imports/*",
];

/// Where a file has such documents: at its root, or in the sections of a bundle.
const DOCUMENT_PATHS: &[&str] = &["", "workflow", "sources/*", "sinks/*", "schemas/*"];

/// Reads the schema files that a document refers to, and returns an error for each that cannot be
/// read. Paths are relative to the document.
pub(super) fn inline(document: &mut ParsedDocument) -> Vec<FileFinding> {
    let mut errors = Vec::new();
    for (pointer, name) in file_references(&document.value) {
        let path = document.file.with_file_name("").join(&name);
        match read_schema(&path) {
            Ok(text) => {
                if let Some(schema) = document.value.pointer_mut(&pointer) {
                    *schema = text.into();
                }
            }
            Err(error) => {
                let message = format!("cannot read the schema file `{}`: {error}", path.display());
                errors.push(document.finding_at(FileFindingSeverity::Error, &pointer, &message));
            }
        }
    }
    errors
}

/// Returns the JSON pointer and the file name of each reference.
pub(super) fn file_references(root: &Value) -> Vec<(String, String)> {
    DOCUMENT_PATHS
        .iter()
        .flat_map(|document| {
            SCHEMA_PATHS
                .iter()
                .map(move |schema| format!("{document}/{schema}"))
        })
        .flat_map(|path| matching_pointers(root, &path))
        .filter_map(|pointer| {
            let name = root
                .pointer(&pointer)?
                .as_str()?
                .strip_prefix("${file:")?
                .strip_suffix('}')?;
            Some((pointer, name.to_owned()))
        })
        .collect()
}

fn matching_pointers(root: &Value, path: &str) -> Vec<String> {
    let mut pointers = vec![String::new()];
    for segment in path.split('/').filter(|segment| !segment.is_empty()) {
        pointers = pointers
            .iter()
            .flat_map(|parent| match (segment, root.pointer(parent)) {
                ("*", Some(Value::Array(items))) => (0..items.len())
                    .map(|index| format!("{parent}/{index}"))
                    .collect(),
                ("*", Some(Value::Object(fields))) => fields
                    .keys()
                    .map(|name| child_pointer(parent, name))
                    .collect(),
                _ => vec![child_pointer(parent, segment)],
            })
            .collect();
    }
    pointers
}

fn read_schema(path: &Path) -> io::Result<String> {
    match extension(path).as_deref() {
        Some("avsc" | "json" | "proto") => read_text(path),
        Some("yaml" | "yml") => yaml::parse(&read_text(path)?)
            .map(|(schema, _)| schema.to_string())
            .map_err(|error| io::Error::other(error.message)),
        // I10: unlike a secret, the content is visible to everyone who can read the workflow.
        _ => Err(io::Error::other(
            "its name must end in `.avsc`, `.proto`, `.json`, `.yaml` or `.yml`",
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use crate::bundle::{files_in, read};

    #[test]
    fn schema_files_are_read_relative_to_the_document_and_secrets_are_not() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("FLOW.YAML");
        let decode = json!({"schema": "${file:ID.AVSC}", "password": "${file:ID.AVSC}"});
        fs::write(&file, json!({"sources": [{"decode": decode}]}).to_string()).unwrap();
        assert_eq!(
            read(&file).unwrap_err()[0].pointer,
            "/sources/0/decode/schema"
        );

        fs::write(directory.path().join("ID.AVSC"), "\"long\"").unwrap();
        assert_eq!(
            read(&file).unwrap().value["sources"][0]["decode"],
            json!({"schema": "\"long\"", "password": "${file:ID.AVSC}"})
        );
        assert_eq!(files_in(directory.path()).unwrap(), [file]);
    }
}
