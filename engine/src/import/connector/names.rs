//! Connector keys that were renamed or are no longer needed.

use serde_json::{Map, Value, json};

use crate::import::{remarks::ImportRemarks, settings::LegacyConfig};

/// Key changes for a group of connector types.
pub(super) struct ConnectorKeyMap {
    /// Connector types, by their current names.
    pub(super) kinds: &'static [&'static str],
    /// Pairs of Go Hermod key and current key.
    pub(super) keys: &'static [(&'static str, &'static str)],
    /// Obsolete keys that can be dropped without affecting data.
    pub(super) obsolete: &'static [&'static str],
}

pub(super) const SOURCES: &[ConnectorKeyMap] = &[
    ConnectorKeyMap {
        kinds: &["postgres_cdc", "mysql_cdc", "mongodb"],
        keys: &[],
        obsolete: &[
            "use_cdc",
            "pgbouncer",
            "pool_mode",
            "poll_interval",
            "query",
            "reconnect_interval",
            "id_field",
        ],
    },
    ConnectorKeyMap {
        kinds: &["sql_query"],
        keys: &[
            ("id_field", "incremental_column"),
            ("poll_interval", "poll_interval_ms"),
        ],
        obsolete: &[
            "use_cdc",
            "pgbouncer",
            "pool_mode",
            "slot_name",
            "publication_name",
            "reconnect_interval",
        ],
    },
    ConnectorKeyMap {
        kinds: &["kafka"],
        keys: &[("topic", "topics")],
        obsolete: &["reconnect_interval"],
    },
    ConnectorKeyMap {
        kinds: &["rabbitmq", "rabbitmq_queue"],
        keys: &[],
        obsolete: &["consumer_name", "reconnect_interval"],
    },
    ConnectorKeyMap {
        kinds: &["mqtt"],
        keys: &[("topic", "topics")],
        obsolete: &["max_reconnect_interval", "reconnect_interval"],
    },
    ConnectorKeyMap {
        kinds: &["websocket"],
        keys: &[
            ("connect_timeout", "connect_timeout_ms"),
            ("heartbeat_interval", "heartbeat_interval_ms"),
        ],
        obsolete: &[
            "read_timeout",
            "reconnect_base",
            "reconnect_max",
            "reconnect_interval",
        ],
    },
    ConnectorKeyMap {
        kinds: &["http"],
        keys: &[("poll_interval", "poll_interval_ms")],
        obsolete: &["reconnect_interval"],
    },
    ConnectorKeyMap {
        kinds: &["file"],
        keys: &[
            ("file_path", "local_path"),
            ("base_path", "local_path"),
            ("poll_interval", "poll_interval_ms"),
            ("header_row", "header_line"),
        ],
        obsolete: &["source_type", "batch_size", "reconnect_interval"],
    },
    ConnectorKeyMap {
        kinds: &["s3"],
        keys: &[
            ("s3_region", "region"),
            ("s3_bucket", "bucket"),
            ("s3_key", "key_prefix"),
            ("s3_endpoint", "endpoint"),
            ("s3_access_key", "access_key"),
            ("s3_secret_key", "secret_key"),
            ("poll_interval", "poll_interval_ms"),
        ],
        obsolete: &["source_type", "reconnect_interval"],
    },
];

pub(super) const SINKS: &[ConnectorKeyMap] = &[
    ConnectorKeyMap {
        kinds: &["mongodb"],
        keys: &[("table", "collection"), ("operation_mode", "operation")],
        obsolete: &["use_existing_table", "sync_columns"],
    },
    ConnectorKeyMap {
        kinds: &["elasticsearch"],
        keys: &[("addresses", "url")],
        obsolete: &[],
    },
    ConnectorKeyMap {
        kinds: &["kafka"],
        keys: &[],
        obsolete: &["transactional_id"],
    },
    ConnectorKeyMap {
        kinds: &["s3"],
        keys: &[],
        obsolete: &["parallelizer"],
    },
    ConnectorKeyMap {
        kinds: &["websocket"],
        keys: &[
            ("connect_timeout", "connect_timeout_ms"),
            ("heartbeat_interval", "heartbeat_interval_ms"),
        ],
        obsolete: &["write_timeout"],
    },
    ConnectorKeyMap {
        kinds: &["mqtt"],
        keys: &[],
        obsolete: &["max_reconnect_interval", "clean_session"],
    },
];

/// Converts the table settings of a SQL sink.
pub(super) fn convert_table_settings(
    kind: &str,
    config: &mut Map<String, Value>,
    pointer: &str,
    remarks: &mut ImportRemarks,
) {
    let settings = LegacyConfig(config);
    let mappings = settings.list("column_mappings").unwrap_or_default();
    let (truncates, table_exists) = (
        settings.flag("truncate_table"),
        settings.flag("use_existing_table"),
    );
    let (delete_strategy, operation) = (
        settings.text("delete_strategy"),
        settings.text("operation_mode"),
    );
    for key in [
        "truncate_table",
        "use_existing_table",
        "sync_columns",
        "pgbouncer",
        "pool_mode",
    ] {
        config.shift_remove(key);
    }
    if truncates {
        remarks.left_out(
            &format!("{pointer}/truncate_table"),
            "the table is not truncated when the workflow starts; Go Hermod truncates it on \
             every start, even after a crash",
        );
    }
    if table_exists {
        config.insert("create_table".to_owned(), false.into());
    }
    if operation == "auto" || (kind != "postgres" && operation == "upsert") {
        config.shift_remove("operation_mode");
    }
    let has_fields = !mappings.is_empty();
    let is_identity = |mapping: &Value| mapping["source_field"] == mapping["target_column"];
    if has_fields && kind == "postgres" {
        let columns = mappings.iter().map(|mapping| {
            let mut column =
                json!({"source_field": mapping["source_field"], "target_column": mapping["target_column"]});
            for (key, value) in [
                ("data_type", &mapping["data_type"]),
                ("is_primary_key", &mapping["is_primary_key"]),
            ] {
                if !value.is_null() && *value != "" {
                    column[key] = value.clone();
                }
            }
            column
        });
        config.insert("columns".to_owned(), columns.collect());
        config.shift_remove("column_mappings");
    } else if has_fields && mappings.iter().all(is_identity) {
        config.insert("mapping".to_owned(), "auto".into());
        config.shift_remove("column_mappings");
    } else if !has_fields {
        config.shift_remove("column_mappings");
    }
    let is_auto_mapped = config.get("mapping") == Some(&"auto".into());
    if matches!(delete_strategy.as_str(), "" | "hard" | "hard_delete") {
        for key in ["delete_strategy", "soft_delete_column", "soft_delete_value"] {
            config.shift_remove(key);
        }
    } else if delete_strategy == "ignore" && is_auto_mapped {
        config.shift_remove("delete_strategy");
        config.insert("on_delete".to_owned(), "ignore".into());
    }
}
