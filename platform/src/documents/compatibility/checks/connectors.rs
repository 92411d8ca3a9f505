//! The source and sink settings that older compatibility levels do not support.

use std::{collections::HashMap, sync::LazyLock};

use hermod_api::platform::{ConnectorDirection, DocumentDiagnostic};
use hermod_sdk::{
    OptionRole, OptionRoles, Secret,
    internal::{Placeholder, names_in_braces},
};
use serde::Deserialize;
use serde_json::Value;

use super::{CLUSTER_BUFFER, MANAGED_SERVICES, OutdatedMember, problem};
use crate::documents::catalog;

/// Top-level source and sink keys that level 1 does not support.
const NEW_CONNECTOR_KEYS: &[&str] = &["on_table_event", "on_oversized", "decode", "encode"];

/// The keys of `decode` and `encode`, by the first level that supports them.
const NEW_IN_FORMATS: &[(u32, &str, &[&str])] = &[
    (CLUSTER_BUFFER, "decode", &["envelope"]),
    (CLUSTER_BUFFER, "encode", &["include_schema"]),
    (MANAGED_SERVICES, "decode", &["identity", "keys", "tls"]),
    (
        MANAGED_SERVICES,
        "encode",
        &["auto_register", "identity", "key_schema", "tls"],
    ),
];

/// What a release accepts.
#[derive(Default, Deserialize)]
struct ReleasePromises {
    /// The keys of each connector and their allowed values, by direction and connector type.
    connectors: HashMap<String, HashMap<String, Vec<Value>>>,
}

static LEVEL_1: LazyLock<ReleasePromises> = LazyLock::new(|| {
    ReleasePromises::parse(include_str!(
        "../../../../../tests/released/8c10f7e/promises.json"
    ))
});

/// Level 6 added nothing to connectors, so this is the level 5 release.
static LEVEL_6: LazyLock<ReleasePromises> = LazyLock::new(|| {
    ReleasePromises::parse(include_str!(
        "../../../../../tests/released/f3fb254/promises.json"
    ))
});

static LEVEL_7: LazyLock<ReleasePromises> = LazyLock::new(|| {
    ReleasePromises::parse(include_str!(
        "../../../../../tests/released/333a044/promises.json"
    ))
});

static LEVEL_8: LazyLock<ReleasePromises> = LazyLock::new(|| {
    ReleasePromises::parse(include_str!(
        "../../../../../tests/released/1c3eaaa/promises.json"
    ))
});

impl ReleasePromises {
    /// An unparsable file would reject every connector, which the tests would notice.
    fn parse(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Returns the connector type, keys and values that this build knows and the release does not.
    /// What no version knows is reported by regular validation.
    fn unsupported(
        &self,
        member: &OutdatedMember,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        let kind = document["type"].as_str().unwrap_or_default();
        let side = match direction {
            ConnectorDirection::Source => "source",
            ConnectorDirection::Sink => "sink",
        };
        let Some(schema) = catalog::schema(direction, kind) else {
            return Vec::new();
        };
        let Some(supported) = self.connectors.get(&format!("{side} {kind}")) else {
            return vec![problem(member, "/type", kind)];
        };
        let settings = document["config"].as_object().into_iter().flatten();
        let settings = settings
            .filter(|(name, value)| !value.is_null() && schema["properties"].get(name).is_some());
        let problems = settings.filter_map(|(name, value)| {
            let pointer = format!("/config/{name}");
            match supported.get(name) {
                None => Some(problem(member, &pointer, name)),
                Some(values) if values.is_empty() || values.contains(value) => None,
                Some(_) => Some(problem(member, &pointer, value.as_str().unwrap_or(name))),
            }
        });
        problems.collect()
    }
}

/// Returns the parts of a source or sink that level 1 does not support.
pub(super) fn unsupported_at_level_1(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let in_config = LEVEL_1.unsupported(member, direction, document);
    if in_config.iter().any(|problem| problem.pointer == "/type") {
        return in_config;
    }
    let top_level = NEW_CONNECTOR_KEYS.iter();
    let top_level = top_level.filter(|name| !document[**name].is_null());
    let top_level = top_level.map(|name| problem(member, &format!("/{name}"), name));
    let is_postgres = direction == ConnectorDirection::Sink && document["type"] == "postgres";
    let dynamic = is_postgres.then(|| dynamic_table_problem(member, document));
    top_level
        .chain(in_config)
        .chain(dynamic.flatten())
        .collect()
}

/// Returns the parts of `decode` and `encode` that a member does not support.
pub(super) fn unsupported_format_keys(
    member: &OutdatedMember,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut problems = Vec::new();
    for (level, side, names) in NEW_IN_FORMATS {
        if member.level >= *level {
            continue;
        }
        let used = names
            .iter()
            .filter(|name| document[side].get(name).is_some());
        problems.extend(used.map(|name| problem(member, &format!("/{side}/{name}"), name)));
    }
    problems
}

/// Returns the parts of a source's or sink's `config` that level 6 does not support.
pub(super) fn config_unsupported_at_level_6(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let config = &document["config"];
    let mut problems = LEVEL_6.unsupported(member, direction, document);
    match (direction, document["type"].as_str().unwrap_or_default()) {
        (ConnectorDirection::Source, "mongodb")
            if problems.is_empty() && config["collection"].is_null() =>
        {
            problems.push(problem(member, "/config/database", "database"));
        }
        (ConnectorDirection::Sink, "kafka") => {
            problems.extend(topic_template_problem(member, config));
        }
        (ConnectorDirection::Source, "mysql_cdc" | "postgres_cdc") => {
            let tables = config["tables"].as_array().into_iter().flatten();
            for (index, table) in tables.enumerate() {
                if let Some(pattern) = table.as_str().filter(|table| is_name_pattern(table)) {
                    problems.push(problem(member, &format!("/config/tables/{index}"), pattern));
                }
            }
        }
        _ => {}
    }
    problems
}

/// Returns the parts of a source's or sink's `config` that level 7 does not support.
pub(super) fn config_unsupported_at_level_7(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let mut problems = LEVEL_7.unsupported(member, direction, document);
    if direction == ConnectorDirection::Sink && document["type"] == "kafka" {
        problems.extend(topic_template_problem(member, &document["config"]));
    }
    problems
}

/// Returns the parts of a source's or sink's `config` that level 8 does not support.
pub(super) fn config_unsupported_at_level_8(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    LEVEL_8.unsupported(member, direction, document)
}

/// Returns the secret URLs and the placeholders that level 8 would reject, or take as plain text.
pub(super) fn syntax_unsupported_at_level_8(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let kind = document["type"].as_str().unwrap_or_default();
    let roles = OptionRoles::of_all(catalog::schema(direction, kind));
    let mut problems = Vec::new();

    for option in roles.pointers(OptionRole::SecretUrl) {
        let url = document["config"].pointer(option).and_then(Value::as_str);
        if url.is_some_and(|url| Secret::new(url).literal().is_none()) {
            problems.push(problem(member, &format!("/config{option}"), "secret URLs"));
        }
    }
    for option in roles.pointers(OptionRole::Template) {
        if document["config"]
            .pointer(option)
            .is_some_and(has_placeholder)
        {
            problems.push(problem(member, &format!("/config{option}"), "placeholders"));
        }
    }
    problems
}

/// Returns whether any string in a value has a placeholder that is filled from the message.
pub(super) fn has_placeholder(value: &Value) -> bool {
    names_in_braces(&value.to_string())
        .iter()
        .any(|name| Placeholder::parse(name).is_some() || name.starts_with("yyyy"))
}

/// Detects a Kafka topic with placeholders, which levels up to 7 would treat as part of its name.
fn topic_template_problem(member: &OutdatedMember, config: &Value) -> Option<DocumentDiagnostic> {
    let template = config["topic"]
        .as_str()
        .filter(|topic| topic.contains('{'))?;
    Some(problem(member, "/config/topic", template))
}

/// Returns whether an entry of `tables` has a `*` that level 6 would read as part of a name. It
/// knows `*` only in place of the whole table name.
fn is_name_pattern(table: &str) -> bool {
    let names = table.strip_suffix(".*").unwrap_or(table);
    let mut unquoted = names.split(['"', '`']).step_by(2);
    table != "*" && unquoted.any(|text| text.contains('*'))
}

/// Detects per-message table routing. Level 1 requires a fixed name, and would treat placeholders
/// as part of it.
fn dynamic_table_problem(member: &OutdatedMember, document: &Value) -> Option<DocumentDiagnostic> {
    let table = document.pointer("/config/table").and_then(Value::as_str);
    let is_dynamic = table.is_none_or(|table| table.contains('{'));
    is_dynamic.then(|| problem(member, "/config/table", "{table}"))
}
