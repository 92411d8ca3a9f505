//! The schema that a workflow validates messages against: `schema_type`, `schema` and
//! `schema_drift`, and the schemas included in the bundle.

use hermod_schemas::{ReferencedSchema, Schema, SchemaDefinition, SchemaKind};
use serde_json::{Value, json};

use crate::{
    graph::SchemaDriftPolicy,
    plan::{DocumentSection, UnparsedKeys, ValidationReport, nearest, text_of},
};

/// Prefix of a reference to a schema in the registry.
const REGISTRY_PREFIX: &str = "registry:";

/// A schema included in a bundle.
pub(super) struct BundledSchema {
    name: String,
    version: Option<u64>,
    definition: SchemaDefinition,
}

/// Parses a bundle's `schemas`.
pub(super) fn read_bundled(
    root: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Vec<BundledSchema> {
    if root.value("schemas").is_none() {
        return Vec::new();
    }
    let sections = root.sections("schemas", report).into_iter().flatten();
    let bundled = sections.flatten().filter_map(|mut section| {
        let name = section.required("name", report);
        let version = section.number("version", 1..=u64::MAX, report);
        let kind = read_kind(&mut section, "type", report);
        let definition = read_definition(&mut section, kind, report);
        section.check_unread_keys(&UnparsedKeys::NONE, report);
        Some(BundledSchema {
            name: name?.to_owned(),
            version,
            definition: definition?,
        })
    });
    bundled.collect()
}

fn read_kind(
    section: &mut DocumentSection<'_>,
    key: &'static str,
    report: &mut ValidationReport,
) -> Option<SchemaKind> {
    let options = SchemaKind::ALL.map(|kind| (kind.as_str(), kind));
    section.one_of(key, &options, report)
}

/// Parses a schema and its references.
fn read_definition(
    section: &mut DocumentSection<'_>,
    kind: Option<SchemaKind>,
    report: &mut ValidationReport,
) -> Option<SchemaDefinition> {
    let text = read_text(section, report)?;
    let message = section.text("message", report);
    let references = section.value("references").map_or_else(Vec::new, |_| {
        let references = section.sections("references", report).into_iter().flatten();
        let references = references.flatten().filter_map(|mut reference| {
            let name = reference.required("name", report);
            let text = self::read_text(&mut reference, report);
            reference.check_unread_keys(&UnparsedKeys::NONE, report);
            Some(ReferencedSchema::new(name?, text?))
        });
        references.collect()
    });
    let Some(kind) = kind else {
        let kinds = SchemaKind::ALL.map(SchemaKind::as_str).join("`, `");
        report.error(
            section.pointer(),
            format!("the schema type is missing. Use one of `{kinds}`"),
        );
        return None;
    };
    let definition = SchemaDefinition::new(kind, text).with_references(references);
    Some(match message {
        Some(message) => definition.with_message(message),
        None => definition,
    })
}

/// Reads the schema text. A JSON schema may also be given inline as a JSON value.
fn read_text(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> Option<String> {
    match section.value("schema") {
        Some(value @ (Value::Object(_) | Value::Array(_) | Value::Bool(_))) => {
            Some(value.to_string())
        }
        _ => section.required("schema", report).map(str::to_owned),
    }
}

/// Parses a workflow's schema settings into the form stored in its source step.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    bundled_schemas: &[BundledSchema],
    report: &mut ValidationReport,
) -> Option<Value> {
    let options = SchemaDriftPolicy::ALL.map(|drift| (drift.as_str(), drift));
    let drift = section.one_of("schema_drift", &options, report);
    let kind = read_kind(section, "schema_type", report);
    let message = section.text("schema_message", report);
    // Unset fields are exported as empty strings.
    let schema_value = section
        .value("schema")
        .filter(|schema_value| schema_value.as_str() != Some(""));
    let Some(schema_value) = schema_value else {
        if kind.is_some() {
            let message = "has no effect without `schema`";
            report.warn(section.pointer_to("schema_type"), message);
        }
        return None;
    };
    let pointer = section.pointer_to("schema");
    let reference = schema_value
        .as_str()
        .and_then(|text| text.trim().strip_prefix(REGISTRY_PREFIX));
    let bundled = reference.map(|reference| find(reference, bundled_schemas, &pointer, report));
    let definition = match (bundled, kind) {
        // The error has already been reported.
        (Some(None), _) => return None,
        (Some(Some(bundled)), _) => bundled.definition.clone(),
        (None, Some(kind)) => SchemaDefinition::new(kind, text_of(schema_value)),
        (None, None) => {
            let kinds = SchemaKind::ALL.map(SchemaKind::as_str).join("`, `");
            let message = format!("`schema_type` is missing. Use one of `{kinds}`");
            report.error(section.pointer(), message);
            return None;
        }
    };
    if let Some(kind) = kind.filter(|kind| *kind != definition.kind) {
        let message = format!("the schema is of type `{}`, not `{kind}`", definition.kind);
        report.error(section.pointer_to("schema_type"), message);
    }
    let definition = match message {
        Some(message) => definition.with_message(message),
        None => definition,
    };
    if let Err(error) = Schema::compile(&definition) {
        report.error(pointer, error.message);
        return None;
    }
    let mut stored = json!(definition);
    if let Some(bundled) = bundled.flatten() {
        stored["name"] = bundled.name.as_str().into();
        if let Some(version) = bundled.version {
            stored["version"] = version.into();
        }
    }
    if let Some(drift) = drift {
        stored["drift"] = drift.as_str().into();
    }
    Some(stored)
}

/// Finds a schema by `NAME` or `NAME@VERSION`. Without a version, returns the latest.
fn find<'a>(
    reference: &str,
    bundled_schemas: &'a [BundledSchema],
    pointer: &str,
    report: &mut ValidationReport,
) -> Option<&'a BundledSchema> {
    let (name, pinned) = reference.rsplit_once('@').unwrap_or((reference, ""));
    let version: Option<u64> = pinned.parse().ok();
    if !pinned.is_empty() && version.is_none() {
        let message =
            format!("`{pinned}` is not a version number. Use the form `{REGISTRY_PREFIX}{name}@3`");
        report.error(pointer, message);
        return None;
    }
    let is_match = |bundled: &&BundledSchema| {
        bundled.name == name && (version.is_none() || bundled.version == version)
    };
    let candidates = bundled_schemas.iter().filter(is_match);
    let found = candidates.max_by_key(|bundled| bundled.version);
    if found.is_none() {
        let version_suffix =
            version.map_or_else(String::new, |version| format!(" with version {version}"));
        let suggestion = nearest(name, bundled_schemas.iter().map(|bundled| &*bundled.name));
        let hint = suggestion
            .filter(|suggestion| *suggestion != name)
            .map_or_else(
                || ". Register it, or include it in the bundle's `schemas`".to_owned(),
                |suggestion| format!(". Did you mean `{suggestion}`?"),
            );
        report.error(
            pointer,
            format!("schema `{name}`{version_suffix} does not exist{hint}"),
        );
    }
    found
}
