//! Importing Go Hermod workflows against the real connector registry.

use std::fs;

use serde_json::{Value, json};

use crate::{
    documents::write,
    process::{run, text},
};

/// Returns an export with a database source, lookups, a branch, and sinks with sink-specific
/// settings.
fn sample_export() -> Value {
    json!({
        "workflow": {
            "id": "7c1f0a52-0001", "name": "Orders", "vhost": "default", "active": true, "tier": "Hot", "dead_letter_sink_id": "dlq",
            "max_retries": 5, "retry_interval": "1.5s", "trace_sample_rate": 0.1,
            "nodes": [
                {"id": "n1", "type": "source", "ref_id": "shop", "config": {"label": "Orders"}, "x": 0, "y": 0},
                {"id": "n2", "type": "transformation", "x": 200, "y": 0, "config": {"transType": "pipeline", "steps": json!([
                    {"transType": "db_lookup", "sourceId": "crm", "table": "customers", "keyColumn": "id", "keyField": "customer_id", "targetField": "customer", "ttl": "1m"},
                    {"transType": "api_lookup", "url": "https://api.example.com/rates/{{.currency}}", "targetField": "rate", "token": "t0p-s3cret", "authType": "bearer"},
                    {"transType": "set", "column.total": "mul(source.total, source.rate)"}]).to_string()}},
                {"id": "n3", "type": "condition", "config": {"field": "total", "operator": ">", "value": "100"}, "x": 400, "y": 0},
                {"id": "n4", "type": "sink", "ref_id": "search", "x": 600, "y": 0},
                {"id": "n5", "type": "sink", "ref_id": "events", "x": 600, "y": 100}],
            "edges": [
                {"id": "e1", "source_id": "n1", "target_id": "n2"}, {"id": "e2", "source_id": "n2", "target_id": "n3"},
                {"id": "e3", "source_id": "n3", "target_id": "n4", "config": {"label": "true"}},
                {"id": "e4", "source_id": "n3", "target_id": "n5", "source_handle": "false"}]},
        "sources": [
            {"id": "shop", "name": "Shop", "type": "postgres", "active": true, "status": "running", "state": {"lsn": "0/1"}, "config": {
                "host": "db.example.com", "port": "5432", "user": "u", "password": "${SHOP_PASSWORD}", "dbname": "shop", "tables": "orders,items",
                "use_cdc": "true", "slot_name": "hermod_slot", "publication_name": "", "pgbouncer": "false"}},
            {"id": "crm", "name": "CRM", "type": "mysql", "config": {"connection_string": "u:p@tcp(crm.example.com:3306)/crm", "use_cdc": "false"}}],
        "sinks": [
            {"id": "search", "name": "Search", "type": "elasticsearch", "config": {
                "addresses": "https://search.example.com:9200", "index": "orders", "batch_size": "500", "batch_timeout": "100ms", "circuit_threshold": "5"}},
            {"id": "events", "name": "Events", "type": "kafka", "config": {
                "brokers": "a:9092,b:9092", "topic": "small", "username": "u", "password": "secret:KAFKA", "transactional_id": "x"}},
            {"id": "dlq", "name": "Letters", "type": "postgres", "config": {"url": "postgres://u@db.example.com/shop", "table": "letters", "operation_mode": "auto"}}]
    })
}

#[test]
fn imported_export_is_valid_document() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let bytes = sample_export()
        .to_string()
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<_>>();
    fs::write(
        directory.join("exported.json"),
        [&[0xff, 0xfe][..], &bytes].concat(),
    )
    .unwrap();
    for out in ["orders.yaml", "orders.json"] {
        let imported = run(directory, &["import", "exported.json", "-o", out]);
        let stderr = text(&imported.stderr);
        assert_eq!(imported.status.code(), Some(0), "{stderr}");
        assert!(stderr.contains("/sources/0/state: warning:"), "{stderr}");
        assert!(!stderr.contains("s3cret"), "{stderr}");
        let validated = run(directory, &["validate", out]);
        assert!(
            validated.status.success(),
            "{}\n{}",
            text(&validated.stdout),
            fs::read_to_string(directory.join(out)).unwrap()
        );
    }
    let repeated = run(directory, &["import", "exported.json", "-o", "orders.yaml"]);
    assert_eq!(
        repeated.status.code(),
        Some(2),
        "user edits must not be overwritten: {}",
        text(&repeated.stderr)
    );
}

#[test]
fn unsupported_parts_are_reported_with_line_and_exit_code() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut export = sample_export();
    export["workflow"]["nodes"][1]["config"] = json!({"transType": "wasm", "function": "run"});
    export["sinks"][0]["type"] = "telegram".into();
    fs::write(directory.join("exported.json"), format!("{export:#}")).unwrap();
    let imported = run(directory, &["import", "exported.json"]);
    let stderr = text(&imported.stderr);
    assert_eq!(imported.status.code(), Some(1), "{stderr}");
    for fragment in [
        "/workflow/nodes/1: `wasm` has no equivalent",
        "/sinks/0/type: unknown sink type `telegram`",
    ] {
        let line = stderr.lines().find(|line| line.contains(fragment));
        let line = line.unwrap_or_else(|| panic!("{fragment}: {stderr}"));
        assert!(
            line.split(':')
                .nth(1)
                .is_some_and(|number| number.parse::<u32>().is_ok()),
            "{line}"
        );
    }
    assert!(text(&imported.stdout).contains("type: unfinished"));
}

#[test]
fn backup_import_writes_one_file_per_workflow() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let (first, mut second) = (sample_export(), sample_export());
    second["workflow"]["id"] = "other".into();
    let backup = json!({"workflows": [first["workflow"], second["workflow"]], "sources": first["sources"], "sinks": first["sinks"], "settings": {}});
    write(directory, "backup.json", &backup);
    let without_output = run(directory, &["import", "backup.json"]);
    assert_eq!(
        without_output.status.code(),
        Some(2),
        "{}",
        text(&without_output.stderr)
    );
    let imported = run(directory, &["import", "backup.json", "-o", "workflows/"]);
    assert_eq!(
        imported.status.code(),
        Some(0),
        "{}",
        text(&imported.stderr)
    );
    let validated = run(
        directory,
        &[
            "validate",
            "workflows/7c1f0a52-0001.yaml",
            "workflows/other.yaml",
        ],
    );
    assert!(validated.status.success(), "{}", text(&validated.stdout));
    write(directory, "nothing.json", &json!({"status": "ok"}));
    assert_eq!(
        run(directory, &["import", "nothing.json"]).status.code(),
        Some(2)
    );
}
