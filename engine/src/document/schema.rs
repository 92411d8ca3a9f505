//! The schema that a workflow holds its messages against: `schema_type`, `schema` and `schema_drift`, and the schemas that a bundle
//! brings along for it.

use hermod_schemas::{Definition, Reference, Schema, SchemaKind};
use serde_json::{Map, Value, json};

use super::{keys::Keys, nearest, report::Report, section::Section};
use crate::graph::{Drift, SCHEMA};

/// Stands in front of the name of a schema that is kept elsewhere.
const REGISTRY: &str = "registry:";

/// A schema that a bundle brings along.
pub(super) struct Kept {
    name: String,
    version: Option<u64>,
    definition: Definition,
}

/// Reads the `schemas` of a bundle.
pub(super) fn listed(whole: &mut Section<'_>, report: &mut Report) -> Vec<Kept> {
    if whole.value("schemas").is_none() {
        return Vec::new();
    }
    let sections = whole.sections("schemas", report).into_iter().flatten();
    let kept = sections.flatten().filter_map(|mut section| {
        let name = section.required("name", report);
        let version = section.number("version", 1..=u64::MAX, report);
        let kind = kind(&mut section, "type", report);
        let definition = definition(&mut section, kind, report);
        section.judge(&Keys::NONE, report);
        Some(Kept {
            name: name?.to_owned(),
            version,
            definition: definition?,
        })
    });
    kept.collect()
}

fn kind(section: &mut Section<'_>, key: &'static str, report: &mut Report) -> Option<SchemaKind> {
    let words = SchemaKind::ALL.map(|kind| (kind.as_str(), kind));
    section.one_of(key, &words, report)
}

/// Reads a schema with all that it refers to.
fn definition(
    section: &mut Section<'_>,
    kind: Option<SchemaKind>,
    report: &mut Report,
) -> Option<Definition> {
    let text = text(section, report)?;
    let message = section.text("message", report);
    let references = section.value("references").map_or_else(Vec::new, |_| {
        let references = section.sections("references", report).into_iter().flatten();
        let references = references.flatten().filter_map(|mut reference| {
            let name = reference.required("name", report);
            let text = self::text(&mut reference, report);
            reference.judge(&Keys::NONE, report);
            Some(Reference::new(name?, text?))
        });
        references.collect()
    });
    let Some(kind) = kind else {
        let known = SchemaKind::ALL.map(SchemaKind::as_str).join("`, `");
        report.refuse(
            section.pointer(),
            format!("the type of the schema is missing: `{known}`"),
        );
        return None;
    };
    let definition = Definition::new(kind, text).with_references(references);
    Some(match message {
        Some(message) => definition.with_message(message),
        None => definition,
    })
}

/// Reads the text of a schema; what is JSON may stand there as such.
fn text(section: &mut Section<'_>, report: &mut Report) -> Option<String> {
    match section.value("schema") {
        Some(value @ (Value::Object(_) | Value::Array(_) | Value::Bool(_))) => {
            Some(value.to_string())
        }
        _ => section.required("schema", report).map(str::to_owned),
    }
}

/// Reads what a workflow says of its schema, as the node of its source keeps it.
pub(super) fn read(
    section: &mut Section<'_>,
    listed: &[Kept],
    custom: &mut Map<String, Value>,
    report: &mut Report,
) {
    let words = Drift::ALL.map(|drift| (drift.as_str(), drift));
    let drift = section.one_of("schema_drift", &words, report);
    let kind = kind(section, "schema_type", report);
    let message = section.text("schema_message", report);
    // What was never filled in stands as empty text.
    let given = section
        .value("schema")
        .filter(|given| given.as_str() != Some(""));
    let Some(given) = given else {
        if kind.is_some() {
            let message = "has no effect without `schema`";
            report.warn(section.at("schema_type"), message);
        }
        return;
    };
    let at = section.at("schema");
    let named = given
        .as_str()
        .and_then(|text| text.trim().strip_prefix(REGISTRY));
    let kept = named.map(|named| find(named, listed, &at, report));
    let definition = match (kept, kind) {
        // It is said already what is wrong.
        (Some(None), _) => return,
        (Some(Some(kept)), _) => kept.definition.clone(),
        (None, Some(kind)) => {
            let text = given.as_str().map(str::to_owned);
            Definition::new(kind, text.unwrap_or_else(|| given.to_string()))
        }
        (None, None) => {
            let known = SchemaKind::ALL.map(SchemaKind::as_str).join("`, `");
            let message = format!("`schema_type` is missing; it is one of `{known}`");
            report.refuse(section.pointer(), message);
            return;
        }
    };
    if let Some(kind) = kind.filter(|kind| *kind != definition.kind) {
        let message = format!(
            "the schema is written in `{}`, not in `{kind}`",
            definition.kind
        );
        report.refuse(section.at("schema_type"), message);
    }
    let definition = match message {
        Some(message) => definition.with_message(message),
        None => definition,
    };
    if let Err(flaw) = Schema::compile(&definition) {
        report.refuse(at, flaw.message);
        return;
    }
    let mut stored = json!(definition);
    if let Some(kept) = kept.flatten() {
        stored["name"] = kept.name.as_str().into();
        if let Some(version) = kept.version {
            stored["version"] = version.into();
        }
    }
    if let Some(drift) = drift {
        stored["drift"] = drift.as_str().into();
    }
    custom.insert(SCHEMA.to_owned(), stored);
}

/// Finds a schema by `NAME` or `NAME@VERSION`; without a version it is the latest that there is.
fn find<'a>(named: &str, listed: &'a [Kept], at: &str, report: &mut Report) -> Option<&'a Kept> {
    let (name, pinned) = named.rsplit_once('@').unwrap_or((named, ""));
    let version: Option<u64> = pinned.parse().ok();
    if !pinned.is_empty() && version.is_none() {
        let message = format!("`{pinned}` is no version; write `{REGISTRY}{name}@3`");
        report.refuse(at, message);
        return None;
    }
    let is_meant =
        |kept: &&Kept| kept.name == name && (version.is_none() || kept.version == version);
    let meant = listed.iter().filter(is_meant);
    let found = meant.max_by_key(|kept| kept.version);
    if found.is_none() {
        let which = version.map_or_else(String::new, |version| format!(" with version {version}"));
        let near = nearest(name, listed.iter().map(|kept| &*kept.name));
        let more = near.filter(|near| *near != name).map_or_else(
            || "; register it, or bring it along in the bundle's `schemas`".to_owned(),
            |near| format!("; `{near}` may be meant"),
        );
        report.refuse(at, format!("there is no schema `{name}`{which}{more}"));
    }
    found
}
