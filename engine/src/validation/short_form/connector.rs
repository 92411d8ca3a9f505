//! The sources and sinks of the short form.

use std::collections::HashSet;

use hermod_model::document::ConnectorRef;
use hermod_sdk::ConfigProblems;
use serde_json::Value;

use super::{
    entry::{LocatedField, ShortEntry, find, take},
    keys,
    pointer_map::STAND_IN,
};

/// The options with which a sink group names its members.
const MEMBER_OPTIONS: [&str; 3] = ["primary_id", "fallback_ids", "sink_ids"];

/// Returns the ID of a source or sink that has none. It includes the workflow's ID because a
/// server's workflows share one set of sources and sinks.
pub(super) fn derived_id(workflow: &str, kind: &str) -> String {
    format!("{workflow}-{kind}")
}

/// Returns the ID of the step that refers to a source or sink.
pub(super) fn derived_step_id(role: &str, connector: &str) -> String {
    let preposition = if role == "source" { "from" } else { "to" };
    format!("{preposition}-{connector}")
}

/// Returns what the derived IDs of a sink's own steps start with.
pub(super) fn step_prefix(sink: &str) -> String {
    format!("{sink}-")
}

/// Returns an entry to show in error messages.
pub(super) fn example(role: &str) -> &'static str {
    if role == "source" {
        "{type: file, local_path: orders.csv}"
    } else {
        "{type: file, filename: orders.ndjson}"
    }
}

/// Returns whether a `file` connector has no format, and its file's name says CSV. In the long form,
/// which is released, the default is JSON regardless.
pub(super) fn implies_csv<'a>(kind: &str, get: impl Fn(&str) -> Option<&'a Value>) -> bool {
    const READABLE: &[&str] = &[".csv", ".csv.gz", ".tsv", ".tsv.gz", ".xlsx"];

    let ends_with = |key: &str, suffixes: &[&str]| {
        let name = get(key)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_ascii_lowercase();
        suffixes.iter().any(|suffix| name.ends_with(suffix))
    };
    kind == "file"
        && ["config", "format", "decode", "encode"]
            .into_iter()
            .all(|key| get(key).is_none())
        && (ends_with("local_path", READABLE)
            || ends_with("pattern", READABLE)
            || ends_with("filename", &[".csv"]))
}

/// Parses the section with the sources or sinks, and gives each an ID.
pub(super) fn read(
    section: &LocatedField,
    role: &str,
    workflow: &str,
    problems: &mut ConfigProblems,
) -> Vec<ShortEntry> {
    let mut connectors = Vec::new();
    let mut unnamed_kinds = HashSet::new();

    for (index, field) in section.entries(problems).into_iter().enumerate() {
        // An entry with an error gets this ID, which causes no further error.
        let spare_id = format!("{role}.{index}");

        if is_reference(&field.value) {
            connectors.push(read_reference(&field, role, &spare_id, problems));
            continue;
        }

        let parsed = ShortEntry::parse(&field, keys::CONNECTOR);
        let Some(mut entry) = parsed.filter(|entry| entry.argument.is_none()) else {
            let message = format!(
                "a {role} needs a `type` and its options, such as `{}`; `hermod connectors` lists \
                 the types",
                example(role)
            );
            problems.add(field.pointer, message);
            let id = ConnectorRef::from(&field.value).id().unwrap_or(&spare_id);
            connectors.push(ShortEntry::stand_in(id));
            continue;
        };

        if let Some(id) = find(&entry.fields, "id")
            && keys::has_id_option(role, &entry.kind)
            && !entry.has("config")
        {
            let message = format!(
                "`id` is ambiguous, because `{}` has an option of that name. Put all its options \
                 under `config`, and the {role}'s own `id`, if any, next to `config`",
                entry.kind
            );
            problems.add(&id.pointer, message);
            take(&mut entry.fields, "id");
            // The entry has to be rewritten, so only the options that it has are validated.
            STAND_IN.clone_into(&mut entry.pointer);
            entry.set_id(&spare_id);
        } else if !field.key.is_empty() {
            entry.set_id(&field.key);
        } else if !entry.has("id") {
            let id = derived_id(workflow, &entry.kind);
            // I3: if they were numbered, a new sink could take over the cursor of another.
            if unnamed_kinds.insert(entry.kind.clone()) {
                entry.set_id(&id);
            } else {
                let message = format!(
                    "two `{}` {role}s have no `id`. Give the new one an `id`, so that the other \
                     keeps its progress as `{id}`",
                    entry.kind
                );
                problems.add(field.pointer, message);
                entry.set_id(&spare_id);
            }
        }

        if implies_csv(&entry.kind, |key| {
            find(&entry.fields, key).map(|field| &field.value)
        }) {
            entry
                .fields
                .push(LocatedField::new("format", "csv", &entry.pointer));
        }

        entry.check(problems);
        if !entry.has("id") {
            entry.set_id(&spare_id);
        }
        connectors.push(entry);
    }
    connectors
}

/// Returns whether an entry refers to a saved source or sink.
pub(super) fn is_reference(entry: &Value) -> bool {
    entry.get(keys::REFERENCE).is_some() && entry.get("type").is_none()
}

fn read_reference(
    field: &LocatedField,
    role: &str,
    spare_id: &str,
    problems: &mut ConfigProblems,
) -> ShortEntry {
    let mut entry = ShortEntry {
        kind: keys::REFERENCE.to_owned(),
        pointer: field.pointer.clone(),
        fields: field.members(),
        argument: None,
    };
    let is_own = |key: &str| [keys::REFERENCE, keys::STEP_ID, keys::SINK_STEPS].contains(&key);
    for other in entry.fields.extract_if(.., |other| !is_own(&other.key)) {
        let message = format!("cannot be set here, because `ref` uses the saved {role} as it is");
        problems.add(other.pointer, message);
    }

    let id = field.value[keys::REFERENCE]
        .as_str()
        .filter(|id| !id.is_empty());
    let Some(id) = id else {
        problems.add(
            &field.pointer,
            format!("`ref` must be the ID of a saved {role}"),
        );
        return ShortEntry::stand_in(spare_id);
    };
    if !field.key.is_empty() && field.key != id {
        problems.add(
            &field.pointer,
            format!("a saved {role} keeps its ID. List it as `{id}`"),
        );
    }
    entry.set_id(id);
    entry
}

/// Returns the IDs of the sinks that are not part of the graph: the dead-letter sink, the sink of a
/// remote buffer, and the members of groups.
pub(super) fn auxiliary_sinks(options: &[LocatedField], sinks: &[ShortEntry]) -> HashSet<String> {
    let dead_letters = find(options, "dead_letter_sink_id").map(|field| &field.value);
    let buffer = find(options, "buffer").map(|field| &field.value["sink_id"]);
    let members = sinks
        .iter()
        .flat_map(|sink| MEMBER_OPTIONS.map(|key| sink.option(key)));

    members
        .chain([dead_letters, buffer])
        .flatten()
        .flat_map(|value| match value {
            Value::Array(ids) => ids.as_slice(),
            single => std::slice::from_ref(single),
        })
        .filter_map(Value::as_str)
        .flat_map(|ids| ids.split(','))
        .map(|id| id.trim().to_owned())
        .collect()
}
