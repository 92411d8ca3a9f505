//! Tests of the input formats that the importer accepts.

use serde_json::{Value, json};

use super::{CATALOG, ImportRemarkKind, check, export, node, remark_messages, run_import};

fn assert_valid(document: &Value) {
    if let Err(problems) = check(document, &CATALOG) {
        panic!("{problems}\n{document:#}");
    }
}

#[test]
fn imports_api_responses_lists_backups_and_templates() {
    let full_export = export(&[]);
    let workflow = full_export["workflow"].clone();
    for input in [
        full_export.clone(),
        json!([full_export]),
        json!({"data": full_export}),
        json!({"data": [workflow], "total": 1, "sources": full_export["sources"], "sinks": full_export["sinks"]}),
        json!({"workflows": [workflow], "sources": full_export["sources"], "sinks": full_export["sinks"], "vhosts": [], "settings": {}}),
    ] {
        let imported = run_import(&input);
        assert!(imported.is_complete(), "{:?}", imported.remarks);
        assert_eq!(imported.documents.len(), 1);
        assert_valid(&imported.documents[0]);
    }
    let template = json!({"name": "Index: orders", "icon": "x", "data": {"nodes": [
        {"id": "a", "type": "source", "config": {"label": "In", "type": "webhook", "ref_id": "new", "path": "o"}},
        {"id": "b", "type": "sink", "config": {"type": "file", "ref_id": "new", "path": "x"}}],
        "edges": [{"id": "e", "source": "a", "targetId": "b", "sourceHandle": "right"}]}});
    let imported = run_import(&template);
    assert!(imported.is_complete(), "{:?}", imported.remarks);
    assert_eq!(imported.documents[0]["workflow"]["id"], "index-orders");
    assert_valid(&imported.documents[0]);
}

#[test]
fn reports_connectors_missing_from_export() {
    let workflow = export(&[])["workflow"].clone();
    let messages = remark_messages(&run_import(&workflow), ImportRemarkKind::LeftOut);
    assert_eq!(messages.len(), 2, "{messages:?}");
    assert!(
        messages[0].starts_with("/nodes/0: the file does not contain source `src`"),
        "{messages:?}"
    );
}

#[test]
fn keeps_multiple_sources() {
    let mut input = export(&[node(
        "stateful",
        &json!({"operation": "count", "outputField": "n"}),
    )]);
    input["workflow"]["nodes"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "in2", "type": "source", "ref_id": "src2"}));
    input["workflow"]["edges"]
        .as_array_mut()
        .unwrap()
        .push(json!({"source_id": "in2", "target_id": "out"}));
    input["sources"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "src2", "type": "webhook", "config": {"path": "z"}}));
    let imported = run_import(&input);
    assert!(imported.is_complete(), "{:?}", imported.remarks);
    assert_eq!(imported.documents.len(), 1);
    let sources = imported.documents[0]["sources"].as_array().unwrap();
    assert_eq!(sources.len(), 2);
    imported.documents.iter().for_each(assert_valid);
}

#[test]
fn reports_malformed_input_without_panicking() {
    for input in [
        json!(null),
        json!([]),
        json!("x"),
        json!({"nodes": null}),
        json!({"workflow": {"nodes": "x"}}),
        json!({"data": {"data": {}}}),
    ] {
        let imported = run_import(&input);
        assert!(!imported.is_complete(), "{input}");
        assert!(
            !remark_messages(&imported, ImportRemarkKind::LeftOut).is_empty(),
            "{input}"
        );
    }
    let malformed = json!({"id": 5, "name": "Ünïcode / Ω", "active": "false", "max_retries": "5", "retry_interval": "1.5s", "nodes": [
        null, 7, {"type": "note"}, {"id": 3, "type": "source"}, {"id": "b", "type": 9}, {"id": "b", "type": "sink", "config": []}],
        "edges": [null, {"source_id": "x", "target_id": "b"}, {"source_id": "b", "target_id": "b"}]});
    let imported = run_import(&malformed);
    assert_eq!(imported.documents.len(), 1);
    let workflow = &imported.documents[0]["workflow"];
    assert_eq!(
        (
            &workflow["id"],
            &workflow["active"],
            &workflow["retry_interval"]
        ),
        (&json!("5"), &json!(false), &json!("1500ms"))
    );
}

#[test]
fn workflow_settings_are_imported_or_reported() {
    let mut input = export(&[]);
    let settings = json!({
        "max_retries": 5, "retry_interval": "250ms", "dry_run": true, "dlq_threshold": 10, "cron": "* * * * *", "tags": ["a"], "vhost": "default",
        "status": "running", "owner_id": "w2", "total_processed": 5, "idle_timeout": "1h", "tier": "Cold", "worker_id": "g",
        "dead_letter_sink_id": "dlq", "prioritize_dlq": true, "schema": "", "schema_type": "json"});
    input["workflow"]
        .as_object_mut()
        .unwrap()
        .extend(settings.as_object().unwrap().clone());
    input["sinks"].as_array_mut().unwrap().push(json!({"id": "dlq", "type": "file", "config": {"path": "d", "batch_size": "7", "circuit_threshold": 5}}));
    let imported = run_import(&input);
    let document = &imported.documents[0];
    assert_valid(document);
    assert_eq!(document["workflow"]["dead_letter_sink_id"], "dlq");
    assert_eq!(document["workflow"]["tags"], json!(["a"]));
    assert_eq!(document["sinks"][0]["batch"]["messages"], "7");
    assert_eq!(
        remark_messages(&imported, ImportRemarkKind::LeftOut).len(),
        2
    );
    assert_eq!(
        remark_messages(&imported, ImportRemarkKind::Differs).len(),
        3
    );
    let warnings = check(document, &CATALOG).ok().unwrap().warnings;
    assert!(warnings.is_empty(), "{warnings:?}");
}
