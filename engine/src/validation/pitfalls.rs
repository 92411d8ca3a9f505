//! Warns about valid connector settings that are unlikely to do what their author expects.

use hermod_model::document::{BundleRef, ConnectorRef, StepRef};
use hermod_sdk::{
    OptionRole, OptionRoles, Secret,
    internal::{OptionSchema, Placeholder, names_in_braces},
};
use serde_json::{Map, Value};

use crate::plan::{ValidationReport, escape};

/// Options that hold a local path, in addition to those named `…_file` or `…_dir`.
const PATH_OPTIONS: [&str; 4] = ["filename", "local_path", "path", "sslrootcert"];

/// Source types whose deletes have no payload.
const CDC_SOURCES: [&str; 2] = ["postgres_cdc", "mysql_cdc"];

/// Warns about `${env:…}` and `${file:…}` where they are not resolved: in an option that is not a
/// secret, or within a longer string such as `Bearer ${env:TOKEN}`. The warning omits the string
/// because it may be a secret (I10).
pub(super) fn warn_of_literal_references(
    options: &Map<String, Value>,
    schema: &Value,
    pointer: &str,
    report: &mut ValidationReport,
) {
    for (key, value) in options {
        let pointer = format!("{pointer}/{}", escape(key));
        let schema = OptionSchema::from(schema)
            .declared(key)
            .unwrap_or(&Value::Null);
        match value {
            Value::Object(nested) => warn_of_literal_references(nested, schema, &pointer, report),
            // Headers may be given as `NAME:VALUE,…`, where a whole value can be a reference.
            Value::String(_) if matches!(key.as_str(), "headers" | "parameters") => {}
            Value::String(text) if text.contains("${env:") || text.contains("${file:") => {
                if is_plain_string(schema.into()) {
                    let message = format!(
                        "`{key}` is used literally, because only options marked \"secret\" resolve \
                         `${{env:…}}` and `${{file:…}}`. Write the value out"
                    );
                    report.warn(pointer, message);
                } else if Secret::new(text).literal().is_some() {
                    let message = format!(
                        "`{key}` is used literally, because a reference is resolved only if it is \
                         the entire value of a secret. Put the entire value in the variable or file"
                    );
                    report.warn(pointer, message);
                }
            }
            _ => {}
        }
    }
}

/// Returns whether an option is known to be a string that is not a secret.
fn is_plain_string(schema: OptionSchema<'_>) -> bool {
    let is_url = schema
        .roles()
        .as_array()
        .is_some_and(|roles| roles.iter().any(|role| role == "secret_url"));
    schema.types().any(|kind| kind == "string") && !schema.is_secret() && !is_url
}

/// Warns about a word in braces that looks like a placeholder but is sent as it is. The warning
/// omits the word, because the option may be a secret (I10).
pub(super) fn warn_of_unknown_placeholders(
    options: &Map<String, Value>,
    schema: &Value,
    pointer: &str,
    report: &mut ValidationReport,
) {
    let options = Value::Object(options.clone());
    for option in OptionRoles::of(schema).pointers(OptionRole::Template) {
        let texts: Vec<&str> = match options.pointer(option) {
            Some(Value::String(text)) => vec![text],
            Some(Value::Object(texts)) => texts.values().filter_map(Value::as_str).collect(),
            _ => continue,
        };

        let has_unknown = texts.into_iter().flat_map(names_in_braces).any(|name| {
            let is_word = name.starts_with(|c: char| c.is_alphabetic() || c == '.')
                && name
                    .chars()
                    .all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '-'));
            is_word && !name.starts_with("yyyy") && Placeholder::parse(&name).is_none()
        });
        if has_unknown {
            let message = "has a word in braces that is not a placeholder, and is used literally; \
                           for a field of the message, write `{payload.NAME}`";
            report.warn(format!("{pointer}{option}"), message);
        }
    }
}

/// Warns about `${NAME}`, `~/` and wildcards, which a shell would expand. The warning omits the
/// string because it may be a secret (I10).
pub(super) fn warn_of_shell_syntax(value: &Value, pointer: &str, report: &mut ValidationReport) {
    match value {
        Value::Object(options) => {
            for (key, value) in options {
                warn_of_shell_syntax(value, &format!("{pointer}/{}", escape(key)), report);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                warn_of_shell_syntax(item, &format!("{pointer}/{index}"), report);
            }
        }
        Value::String(text) if has_shell_variable(text) => {
            let message = "`${NAME}` is not expanded, so this string is used literally; in a \
                           secret, use `${env:NAME}` as the entire value, and in any other option, \
                           write the value out";
            report.warn(pointer, message);
        }
        Value::String(text) if text.starts_with("~/") && is_path_option(pointer) => {
            let message = "`~` is not expanded, so this path is in a directory named `~`. Write \
                           the path out";
            report.warn(pointer, message);
        }
        Value::String(text) if text.contains('*') && pointer.ends_with("/local_path") => {
            let message = "`local_path` does not expand wildcards. Set it to the directory, and \
                           select the files with `pattern`";
            report.warn(pointer, message);
        }
        _ => {}
    }
}

fn is_path_option(pointer: &str) -> bool {
    let key = pointer.rsplit('/').next().unwrap_or_default();
    PATH_OPTIONS.contains(&key) || key.ends_with("_file") || key.ends_with("_dir")
}

/// Returns whether the text contains `${NAME}`, `${NAME:-default}` or `${NAME:?error}`.
fn has_shell_variable(text: &str) -> bool {
    text.split("${").skip(1).any(|rest| {
        let after_name = rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
        rest.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
            && ["}", ":-", ":?"]
                .iter()
                .any(|end| after_name.starts_with(end))
    })
}

/// Warns about a `file` sink that is fed directly by a CDC source and writes only payloads. With a
/// step in between, deletes may be filtered out or given a payload.
pub(super) fn warn_of_unwritable_deletes(bundle: &Value, report: &mut ValidationReport) {
    let bundle = BundleRef::from(bundle);
    let workflow = bundle.workflow();
    let steps_of = |role: &'static str, connector: ConnectorRef<'_>| -> Vec<StepRef<'_>> {
        let id = connector
            .id_value()
            .cloned()
            .unwrap_or(connector.name().into());
        workflow
            .steps_of(role)
            .filter(|step| *step.ref_id_value() == id)
            .collect()
    };
    let cdc_steps: Vec<StepRef<'_>> = bundle
        .sources()
        .filter(|source| CDC_SOURCES.contains(&source.kind()))
        .flat_map(|source| steps_of("source", source))
        .collect();
    let is_fed_by_cdc = |sink: ConnectorRef<'_>| {
        let sink_steps = steps_of("sink", sink);
        workflow.edges().any(|edge| {
            cdc_steps.iter().any(|step| edge.leaves(*step))
                && sink_steps.iter().any(|step| edge.enters(*step))
        })
    };

    for (index, sink) in bundle.sinks().enumerate() {
        let outcome = match sink.config()["format"].as_str() {
            None | Some("payload") => "an empty line",
            Some("csv") => "a dead letter",
            Some(_) => continue,
        };
        if sink.kind() == "file" && sink.encode().is_null() && is_fed_by_cdc(sink) {
            let message = format!(
                "a delete from the CDC source has no payload, so it becomes {outcome}. Set \
                 `format: json`, or filter on `@operation`"
            );
            report.warn(format!("/sinks/{index}/config"), message);
        }
    }
}

/// Warns about a window of less than a second that has no unit, such as `size: 60`.
pub(super) fn warn_of_windows_without_unit(bundle: &Value, report: &mut ValidationReport) {
    let steps = BundleRef::from(bundle).workflow().steps().enumerate();
    for (index, step) in steps.filter(|(_, step)| step.kind() == "aggregate") {
        for key in ["size", "gap"] {
            if let Some(number @ 1..1_000) = step.config()[key].as_u64() {
                let message = format!(
                    "a number without a unit means milliseconds. Write `{number}s` for seconds, or \
                     `{number}ms` if that is intended"
                );
                report.warn(format!("/workflow/nodes/{index}/config/{key}"), message);
            }
        }
    }
}
