//! Tests of translating source and sink types and their configuration keys.

use serde_json::{Value, json};

use crate::import::{connector, remarks::ImportRemarks};

fn source(kind: &str, config: &Value) -> (String, Value) {
    let converted = connector::source(
        &json!({"id": "s", "type": kind, "config": config}),
        "",
        &mut ImportRemarks::default(),
    );
    (
        converted["type"].as_str().unwrap().to_owned(),
        converted["config"].clone(),
    )
}

fn sink(kind: &str, config: &Value) -> Value {
    connector::sink(
        &json!({"id": "s", "type": kind, "config": config}),
        "",
        &mut ImportRemarks::default(),
    )
}

#[test]
fn databases_import_as_cdc_or_polling_sources() {
    let config = json!({"uri": "postgres://u@h/db", "host": "other", "slot_name": "hermod_slot", "tables": "a,b", "use_cdc": "true", "sslmode": ""});
    let expected = json!({"connection_string": "postgres://u@h/db", "slot_name": "hermod_slot", "tables": "a,b"});
    assert_eq!(
        source("postgres", &config),
        ("postgres_cdc".into(), expected)
    );
    let config = json!({"host": "h", "username": "u", "tables": "a", "use_cdc": "false", "poll_interval": "1.5s", "id_field": "id"});
    let expected = json!({"host": "h", "user": "u", "driver": "mysql", "table": "a", "incremental_column": "id", "poll_interval_ms": "1500ms"});
    assert_eq!(source("mysql", &config), ("sql_query".into(), expected));
    let config =
        json!({"connection_string": "me:p@ss:1@tcp(h:3306)/db?parseTime=true", "tables": "a"});
    let expected = json!({"connection_string": "mysql://me:p%40ss%3A1@h:3306/db", "tables": "a"});
    assert_eq!(source("mariadb", &config), ("mysql_cdc".into(), expected));
}

#[test]
fn broker_settings_are_translated() {
    let config = json!({"host": "h", "port": "5552", "user": "u", "password": "p", "dbname": "v", "use_ssl": true, "stream_name": "s", "consumer_name": "c"});
    let expected = json!({"password": "p", "stream_name": "s", "url": "amqps://h", "username": "u", "vhost": "v"});
    assert_eq!(source("rabbitmq", &config), ("rabbitmq".into(), expected));
    let config = json!({"broker_url": "ssl://h:8883", "topic": "a,b", "qos": "1", "max_reconnect_interval": "1m"});
    let expected = json!({"qos": "1", "url": "mqtts://h:8883", "topics": "a,b"});
    assert_eq!(source("mqtt", &config), ("mqtt".into(), expected));
    let config = json!({"brokers": "h:9092", "topic": "a", "group_id": "g", "username": "u", "password": "secret:KAFKA"});
    let expected = json!({
        "brokers": "h:9092", "group_id": "g", "topics": "a",
        "auth": {"mechanism": "plain", "username": "u", "password": "${env:HERMOD_SECRET_KAFKA}"}});
    assert_eq!(source("kafka", &config), ("kafka".into(), expected));
    let (kind, config) = source(
        "file",
        &json!({"source_type": "s3", "s3_bucket": "b", "s3_key": "k", "format": "csv"}),
    );
    assert_eq!(
        (kind.as_str(), config),
        (
            "s3",
            json!({"format": "csv", "bucket": "b", "key_prefix": "k"})
        )
    );
}

#[test]
fn sink_batch_and_retry_settings_move_out_of_config() {
    let config = json!({
        "table": "t", "host": "h", "batch_size": "100", "batch_timeout": "100ms", "max_retries": "5", "retry_intervals": "1s,5s,1m",
        "circuit_threshold": "5", "backpressure_strategy": "block", "shard_count": "0", "use_existing_table": "true", "operation_mode": "auto",
        "delete_strategy": "hard", "truncate_table": "false",
        "column_mappings": "[{\"source_field\": \"a\", \"target_column\": \"b\", \"data_type\": \"text\", \"is_primary_key\": true, \"is_nullable\": true}]"});
    let converted = sink("postgres", &config);
    assert_eq!(
        converted["batch"],
        json!({"messages": "100", "wait": "100ms"})
    );
    assert_eq!(
        converted["retry"],
        json!({"max_retries": "5", "interval": "1s", "interval_max": "1m"})
    );
    assert_eq!(
        converted["config"],
        json!({
            "table": "t", "host": "h", "create_table": false,
            "columns": [{"source_field": "a", "target_column": "b", "data_type": "text", "is_primary_key": true}]})
    );
    let same_name = json!({"table": "t", "column_mappings": [{"source_field": "a", "target_column": "a"}], "delete_strategy": "ignore"});
    assert_eq!(
        sink("mariadb", &same_name)["config"],
        json!({"table": "t", "mapping": "auto", "on_delete": "ignore"})
    );
    // Mapping a field to a differently named column has no equivalent, so the key is kept and
    // reported later.
    let renamed =
        json!({"table": "t", "column_mappings": [{"source_field": "a", "target_column": "b"}]});
    assert!(sink("mysql", &renamed)["config"]["column_mappings"].is_array());
}

#[test]
fn file_and_search_sinks_keep_most_keys() {
    assert_eq!(
        sink("s3-parquet", &json!({"bucket": "b", "parallelizer": "4"}))["config"],
        json!({"bucket": "b", "format": "parquet"})
    );
    assert_eq!(
        sink(
            "elasticsearch",
            &json!({"addresses": "http://h:9200", "index": "i"})
        )["config"]["url"],
        "http://h:9200"
    );
    assert_eq!(
        sink("mongodb", &json!({"table": "t", "database": "d"}))["config"],
        json!({"database": "d", "collection": "t"})
    );
    assert_eq!(sink("telegram", &json!({"token": "t"}))["type"], "telegram");
}

#[test]
fn ids_are_safe_in_file_names() {
    for (text, id) in [
        ("Orders & more", "Orders-more"),
        ("a--b", "a--b"),
        ("  ../x ", "x"),
        ("é", ""),
        ("0c5e-9", "0c5e-9"),
    ] {
        assert_eq!(connector::id(text), id, "{text}");
    }
}
