//! Tests the `yugabyte` sink against PostgreSQL, which speaks the same protocol.

use hermod_sdk::{Message, Operation};
use serde_json::{Value, json};

use super::{batch, change, context, notes_schema, outcome_codes, shared, write};

#[test]
fn ineffective_on_delete_is_rejected_by_postgres_but_not_yugabyte() {
    let config = |overrides: Value| {
        let mut config = json!({"host": "h", "table": "t", "on_delete": "mark"});
        let config_fields = config.as_object_mut().unwrap();
        config_fields.extend(overrides.as_object().unwrap().clone());
        config
    };
    let postgres = hermod_connectors::sink("postgres").unwrap();
    let problems = postgres.configure(&config(json!({}))).err().unwrap();
    assert!(problems.to_string().contains("/on_delete"), "{problems}");
    let auto = config(json!({"mapping": "auto"}));
    assert!(postgres.configure(&auto).is_ok());
    let yugabyte = hermod_connectors::sink("yugabyte").unwrap();
    assert!(yugabyte.configure(&config(json!({}))).is_ok());
}

#[tokio::test]
async fn yugabyte_sink_upserts_documents_and_rows() {
    let server = shared().database();
    let entry = hermod_connectors::sink("yugabyte").unwrap();
    let config = |overrides: Value| {
        let mut config = json!({"connection_string": server.url(), "sslmode": "disable"});
        config
            .as_object_mut()
            .unwrap()
            .extend(overrides.as_object().unwrap().clone());
        entry
            .configure(&config)
            .unwrap_or_else(|problems| panic!("{problems}"))
    };
    let documents = config(json!({"table": "docs"}));
    let mut sink = documents.open(context(1)).await.unwrap();
    let first = ["a", "b", "a"].map(|id| Message::new(id, r#"{"n": 1}"#));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "www"
    );
    let second = [
        Message::new("a", r#"{"n": 2}"#),
        Message::new("c", "no JSON"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, second)).await),
        "wx"
    );
    assert_eq!(
        server.sql("SELECT * FROM docs ORDER BY id"),
        "a|{\"n\": 2}\nb|{\"n\": 1}"
    );
    let mut rows_context = context(1);
    rows_context.sink = "rows".into();
    let mut sink = config(json!({})).open(rows_context).await.unwrap();
    let row = change(
        "shop",
        "t",
        Operation::Snapshot,
        &notes_schema(),
        &json!({"id": 1, "note": "a"}),
    );
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [row])).await),
        "w"
    );
    assert_eq!(server.sql("SELECT * FROM shop.t"), "1|a");
}
