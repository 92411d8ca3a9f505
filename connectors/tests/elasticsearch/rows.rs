//! Table rows: updates, deletes, and unchanged columns.

use hermod_sdk::{
    Column, ColumnKind, ErrorKind, Message, Operation, Payload, RecordOutcome, RowMetadata,
    RowSchema,
};
use hermod_testkit::OpenSearchTestServer;
use serde_json::json;

use super::{
    create_index, factory, numbered_batch, open, rejection_reason, stored_documents, unique_name,
    write,
};

fn row(operation: Operation, key: &str, payload: impl Into<Payload>) -> Message {
    Message::new("m", payload)
        .with_operation(operation)
        .with_key(key.to_owned())
        .with_table("Orders")
}

fn texts(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    let pairs = pairs.iter();
    pairs
        .map(|(id, text)| ((*id).to_owned(), (*text).to_owned()))
        .collect()
}

#[tokio::test]
async fn i12_fields_are_mapped_by_column_type_and_not_by_first_value() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let schema = RowSchema::new(vec![
        Column::new("note", ColumnKind::Text),
        Column::new("count", ColumnKind::Unsigned),
    ]);
    // The first values would make these fields a `date` and a `long`, which reject the second.
    let documents = [
        ("1", r#"{"note":"2026-01-05","count":1}"#),
        ("2", r#"{"note":"soon","count":18446744073709551615}"#),
    ];
    for (seq, (key, text)) in (1..).zip(documents) {
        let typed = row(Operation::Create, key, text).with_row(RowMetadata::new(schema.clone()));
        let outcomes = write(&mut *sink, &numbered_batch(1, seq, [typed])).await;
        assert_eq!(outcomes, [RecordOutcome::Written]);
    }
    assert_eq!(stored_documents(server, &index), texts(&documents));
}

#[tokio::test]
async fn rows_are_created_updated_and_deleted_by_key() {
    let (server, prefix) = (OpenSearchTestServer::shared(), unique_name());
    let index = format!("{prefix}-orders");
    let mut sink = open(&*factory(
        &server.url(),
        &format!("{prefix}-{{table}}"),
        json!({}),
    ))
    .await;
    let special_key = "a/b \"c\"\n%41 ü";
    let first = [
        row(Operation::Snapshot, "1", r#"{"id":1,"n":1}"#),
        row(Operation::Create, "2", r#"{"id":2,"n":1.10}"#),
        row(Operation::Create, special_key, r#"{"id":3}"#),
    ];
    assert_eq!(
        write(&mut *sink, &numbered_batch(1, 1, first)).await,
        vec![RecordOutcome::Written; 3]
    );
    assert_eq!(
        stored_documents(server, &index),
        texts(&[
            ("1", r#"{"id":1,"n":1}"#),
            ("2", r#"{"id":2,"n":1.10}"#),
            (special_key, r#"{"id":3}"#)
        ])
    );
    let second = [
        row(Operation::Update, "1", r#"{"id":1,"n":2}"#),
        row(Operation::Delete, "2", Payload::absent()),
        row(Operation::Delete, "never there", Payload::absent()),
        row(Operation::Delete, special_key, Payload::absent()),
        row(Operation::Create, special_key, r#"{"id":4}"#),
    ];
    assert_eq!(
        write(&mut *sink, &numbered_batch(1, 4, second)).await,
        vec![RecordOutcome::Written; 5]
    );
    assert_eq!(
        stored_documents(server, &index),
        texts(&[("1", r#"{"id":1,"n":2}"#), (special_key, r#"{"id":4}"#)])
    );
    let mut keyless = row(Operation::Update, "", "{}");
    keyless.key = None;
    let outcomes = write(&mut *sink, &numbered_batch(1, 9, [keyless])).await;
    assert!(rejection_reason(&outcomes[0]).contains("no key"));
}

#[tokio::test]
async fn unchanged_column_keeps_its_value() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let columns = ["id", "large", "n"].map(|name| Column::new(name, ColumnKind::Text));
    let schema = RowSchema::new(columns.into());
    let change = |key: &str, payload: &'static str| {
        let unchanged = RowMetadata::new(schema.clone()).with_unchanged([1]);
        row(Operation::Update, key, payload).with_row(unchanged)
    };
    for format in ["payload", "json"] {
        let index = format!("{index}-{format}");
        let mut sink = open(&*factory(&server.url(), &index, json!({"format": format}))).await;
        let full_row = row(
            Operation::Create,
            "1",
            r#"{"id":1,"large":9007199254740993,"n":1}"#,
        );
        write(&mut *sink, &numbered_batch(1, 1, [full_row])).await;
        let changes = [
            change("1", r#"{"id":1,"n":2}"#),
            change("2", r#"{"id":2,"n":2}"#),
        ];
        assert_eq!(
            write(&mut *sink, &numbered_batch(1, 2, changes)).await,
            vec![RecordOutcome::Written; 2]
        );
        let documents = stored_documents(server, &index);
        assert!(
            documents[0]
                .1
                .contains(r#"{"id":1,"n":2,"large":9007199254740993}"#),
            "{documents:?}"
        );
        // The value is unknown if the row was never stored.
        assert!(
            documents[1].1.contains(r#"{"id":2,"n":2}"#),
            "{documents:?}"
        );
    }
}

#[tokio::test]
async fn unreadable_document_is_not_treated_as_missing() {
    let (server, alias_name) = (OpenSearchTestServer::shared(), unique_name());
    // The server cannot fetch a document by ID through an alias of two indexes.
    for (part, is_write_index) in [("old", false), ("new", true)] {
        let index = format!("{alias_name}-{part}");
        create_index(server, &index, &json!({}));
        let alias = json!({"is_write_index": is_write_index}).to_string();
        server.ask("PUT", &format!("/{index}/_alias/{alias_name}"), &alias);
    }
    let mut sink = open(&*factory(&server.url(), &alias_name, json!({}))).await;
    let full_row = row(Operation::Create, "1", r#"{"id":1,"large":"x"}"#);
    assert_eq!(
        write(&mut *sink, &numbered_batch(1, 1, [full_row])).await,
        [RecordOutcome::Written]
    );
    let columns = ["id", "large"].map(|name| Column::new(name, ColumnKind::Text));
    let unchanged = RowMetadata::new(RowSchema::new(columns.into())).with_unchanged([1]);
    let change = row(Operation::Update, "1", r#"{"id":1}"#).with_row(unchanged);
    let error = sink
        .write(&numbered_batch(1, 2, [change]))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(
        error.report().contains("cannot fetch document `1`"),
        "{}",
        error.report()
    );
    assert_eq!(
        stored_documents(server, &alias_name)[0].1,
        r#"{"id":1,"large":"x"}"#
    );
}
