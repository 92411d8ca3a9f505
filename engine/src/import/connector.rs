//! Maps the types and configuration keys of Go Hermod sources and sinks to their current names.
//!
//! Anything not listed here is passed through unchanged. A connector whose keys are unchanged needs
//! no entry, and a key with no equivalent is reported when the document is validated.

mod address;
mod names;

use hermod_model::document::ConnectorRef;
use serde_json::{Map, Value, json};

use super::{remarks::ImportRemarks, settings::LegacyConfig, time};
use crate::plan::rename_key;
use names::{ConnectorKeyMap, SINKS, SOURCES};

/// Top-level keys of a Go Hermod source or sink that are either handled explicitly or ignored.
const HANDLED_KEYS: [&str; 13] = [
    "id",
    "name",
    "type",
    "config",
    "vhost",
    "active",
    "status",
    "worker_id",
    "workspace_id",
    "sample",
    "state",
    "created_at",
    "updated_at",
];

/// Maximum length of an ID.
const ID_MAX: usize = 100;

/// Converts arbitrary text to an ID that is safe in file names and URLs.
pub(super) fn id(text: &str) -> String {
    let mut id = String::new();
    for ch in text.trim().chars() {
        if ch.is_ascii_alphanumeric() || (matches!(ch, '-' | '_' | '.') && !id.is_empty()) {
            id.push(ch);
        } else if !id.is_empty() && !id.ends_with('-') {
            id.push('-');
        }
    }
    id.truncate(ID_MAX);
    id.trim_end_matches('-').to_owned()
}

/// Rewrites a Go Hermod secret or environment variable reference to the `${env:NAME}` syntax.
pub(super) fn reference(text: &str) -> String {
    if let Some(key) = text.strip_prefix("secret:") {
        return format!("${{env:HERMOD_SECRET_{key}}}");
    }
    let inner = text
        .strip_prefix("${")
        .and_then(|rest| rest.strip_suffix('}'));
    match inner {
        Some(name)
            if !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') =>
        {
            format!("${{env:{name}}}")
        }
        _ => text.to_owned(),
    }
}

/// Returns the configuration of a `sql_query` source that looks up `table` in the database of
/// `source`.
pub(super) fn lookup_config(source: &Value, table: &str) -> Result<Value, String> {
    let kind = ConnectorRef::from(source).kind();
    let driver = match kind {
        "postgres" | "yugabyte" => "postgres",
        "mysql" | "mariadb" => "mysql",
        "sqlite" => "sqlite",
        _ => {
            return Err(format!(
                "a `lookup` step supports PostgreSQL, MySQL, MariaDB and SQLite, but not `{kind}`"
            ));
        }
    };
    let mut config = non_empty_config(source);
    address::database(&mut config, driver);
    config.retain(|key, _| address::DATABASE_KEYS.contains(&key.as_str()));
    config.insert("driver".to_owned(), driver.into());
    config.insert("table".to_owned(), table.into());
    Ok(Value::Object(config))
}

/// Returns the connector's configuration without null or empty values.
fn non_empty_config(document: &Value) -> Map<String, Value> {
    let config = ConnectorRef::from(document)
        .config()
        .as_object()
        .into_iter()
        .flatten();
    let non_empty = config.filter(|(_, value)| !value.is_null() && **value != "");
    let converted = non_empty.map(|(key, value)| {
        let value = value
            .as_str()
            .map_or_else(|| value.clone(), |text| reference(text).into());
        (key.clone(), value)
    });
    converted.collect()
}

/// Returns the keys common to sources and sinks, plus any unrecognized top-level keys.
fn base_document(document: &Value, kind: &str) -> Map<String, Value> {
    let document = ConnectorRef::from(document);
    let id_or_name = document.id().or(document.name());
    let mut converted = Map::new();
    converted.insert("id".to_owned(), id(id_or_name.unwrap_or_default()).into());
    if let Some(name) = document.name().filter(|name| !name.is_empty()) {
        converted.insert("name".to_owned(), name.into());
    }
    converted.insert("type".to_owned(), kind.into());
    let unhandled = document
        .members()
        .into_iter()
        .flatten()
        .filter(|(key, _)| !HANDLED_KEYS.contains(&key.as_str()));
    converted.extend(unhandled.map(|(key, value)| (key.clone(), value.clone())));
    converted
}

/// Converts a source.
pub(super) fn source(document: &Value, pointer: &str, remarks: &mut ImportRemarks) -> Value {
    let mut config = non_empty_config(document);
    let kind = ConnectorRef::from(document).kind();
    let kind = source_kind(kind, &mut config);
    rename_keys(SOURCES, &kind, &mut config);
    if document["state"]
        .as_object()
        .is_some_and(|state| !state.is_empty())
    {
        remarks.differs(
            &format!("{pointer}/state"),
            "the source position is not imported, so the source starts where its `config` \
             specifies. Let Go Hermod deliver its pending messages first",
        );
    }
    let mut converted = base_document(document, &kind);
    converted.insert("config".to_owned(), Value::Object(config));
    Value::Object(converted)
}

/// Returns the current source type. A database maps to a CDC or a polling source, and a file source
/// depends on where the files are stored.
fn source_kind(kind: &str, config: &mut Map<String, Value>) -> String {
    let settings = LegacyConfig(config);
    let is_polled = settings.text("use_cdc") == "false" || !settings.text("id_field").is_empty();
    let location = settings.text("source_type");
    let driver = match kind {
        "postgres" | "yugabyte" => "postgres",
        "mysql" | "mariadb" => "mysql",
        "sqlite" => "sqlite",
        _ => "",
    };
    match (kind, location.as_str()) {
        ("postgres", _) if !is_polled => {
            address::database(config, driver);
            "postgres_cdc".to_owned()
        }
        ("mysql" | "mariadb", _) if !is_polled => {
            address::database(config, driver);
            "mysql_cdc".to_owned()
        }
        ("file", "s3") => "s3".to_owned(),
        ("excel", "" | "local") => "file".to_owned(),
        ("rabbitmq" | "rabbitmq_queue", _) => {
            address::rabbitmq(config);
            kind.to_owned()
        }
        ("mqtt", _) => {
            address::mqtt(config);
            kind.to_owned()
        }
        _ if !driver.is_empty() => {
            address::database(config, driver);
            config.insert("driver".to_owned(), driver.into());
            // Each table needs its own source.
            rename_key(config, "tables", "table");
            "sql_query".to_owned()
        }
        _ => kind.to_owned(),
    }
}

/// Converts a sink. Delivery settings move from `config` to the top level.
pub(super) fn sink(document: &Value, pointer: &str, remarks: &mut ImportRemarks) -> Value {
    let mut config = non_empty_config(document);
    let legacy = ConnectorRef::from(document).kind();
    let pointer = format!("{pointer}/config");
    let kind = match legacy {
        "mariadb" => "mysql",
        "s3-parquet" => {
            config.insert("format".to_owned(), "parquet".into());
            "s3"
        }
        other => other,
    };
    let mut converted = base_document(document, kind);
    move_delivery_settings(&mut config, &mut converted, &pointer, remarks);
    match kind {
        "postgres" | "yugabyte" => address::database(&mut config, "postgres"),
        "mysql" => address::database(&mut config, "mysql"),
        "rabbitmq" | "rabbitmq_queue" => address::rabbitmq(&mut config),
        "mqtt" => address::mqtt(&mut config),
        _ => {}
    }
    if matches!(kind, "postgres" | "yugabyte" | "mysql" | "sqlite") {
        names::convert_table_settings(kind, &mut config, &pointer, remarks);
    }
    rename_keys(SINKS, kind, &mut config);
    if config.get("format") == Some(&"cdc".into()) {
        config.insert("format".to_owned(), "json".into());
        remarks.differs(
            &format!("{pointer}/format"),
            "format `cdc` is converted to `json`, which writes the whole message, including the \
             row before and after the change",
        );
    }
    converted.insert("config".to_owned(), Value::Object(config));
    Value::Object(converted)
}

/// Moves the delivery settings that all sinks share from `config` to the top level.
fn move_delivery_settings(
    config: &mut Map<String, Value>,
    converted: &mut Map<String, Value>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) {
    let mut move_key = |legacy: &str, section: &str, current: &str| {
        let Some(value) = config.shift_remove(legacy) else {
            return;
        };
        let value = value
            .as_str()
            .and_then(time::duration)
            .map_or(value, Value::from);
        let section = converted.entry(section).or_insert_with(|| json!({}));
        section[current] = value;
    };
    move_key("batch_size", "batch", "messages");
    move_key("batch_bytes", "batch", "bytes");
    move_key("batch_timeout", "batch", "wait");
    move_key("max_retries", "retry", "max_retries");
    move_key("retry_interval", "retry", "interval");
    if let Some(Value::String(intervals)) = config.shift_remove("retry_intervals") {
        let intervals: Vec<_> = intervals.split(',').filter_map(time::duration).collect();
        if let (Some(first), Some(last)) = (intervals.first(), intervals.last()) {
            let retry = converted.entry("retry").or_insert_with(|| json!({}));
            retry["interval"] = first.as_str().into();
            retry["interval_max"] = last.as_str().into();
            remarks.differs(
                pointer,
                "the retry interval now doubles from the first value of `retry_intervals` up to the last",
            );
        }
    }
    for key in [
        "circuit_threshold",
        "circuit_interval",
        "circuit_cool_off",
        "backpressure_buffer",
        "spill_path",
        "spill_max_size",
        "sampling_rate",
    ] {
        config.shift_remove(key);
    }
    let strategy = config.shift_remove("backpressure_strategy");
    if strategy.is_some_and(|strategy| strategy != "block") {
        remarks.differs(
            pointer,
            "a slow sink no longer causes messages to be dropped or spilled; they wait in the buffer",
        );
    }
    let lanes = config.shift_remove("shard_count");
    let key = config.shift_remove("shard_key_meta");
    if LegacyConfig(&Map::from_iter([(
        "n".to_owned(),
        lanes.unwrap_or_default(),
    )]))
    .number("n")
    .is_some_and(|count| count > 1.0)
    {
        let key = key.as_ref().and_then(Value::as_str).map_or_else(
            || "shard_key: \"@id\"".to_owned(),
            |key| format!("shard_key_meta: {key}"),
        );
        remarks.differs(pointer, format!("a single writer preserves the order of all messages. To write in parallel, set `{key}` \
         on the workflow and `lanes` next to the sink's `config`"));
    }
}

/// Renames keys to their current names. If the new key is already set, it wins, and the old key is
/// left for validation to report.
fn rename_keys(table: &[ConnectorKeyMap], kind: &str, config: &mut Map<String, Value>) {
    for key_map in table.iter().filter(|key_map| key_map.kinds.contains(&kind)) {
        for key in key_map.obsolete {
            config.shift_remove(*key);
        }
        for (legacy, current) in key_map.keys {
            if !config.contains_key(*current)
                && let Some(value) = config.shift_remove(*legacy)
            {
                config.insert((*current).to_owned(), value);
            }
        }
    }
    if kind == "kafka"
        && let Some(user) = config.shift_remove("username")
    {
        let password = config.shift_remove("password").unwrap_or_default();
        config.entry("auth").or_insert_with(
            || json!({"mechanism": "plain", "username": user, "password": password}),
        );
    }
    for (key, value) in config.iter_mut() {
        // Go Hermod durations are strings such as `1.5h`.
        if key.ends_with("_ms")
            && let Some(normalized) = value.as_str().and_then(time::duration)
        {
            *value = normalized.into();
        }
    }
}
