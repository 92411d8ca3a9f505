//! Writing table rows: updates, deletes, column types and unchanged columns.

use bson::{Binary, Bson, DateTime, doc, oid::ObjectId, spec::BinarySubtype};
use hermod_sdk::{
    Column, ColumnKind, Message, Operation, Payload, RecordOutcome, RowMetadata, RowSchema,
};
use hermod_testkit::MongodbTestServer;
use serde_json::json;

use super::{
    batch, batch_from, factory, open, rejection_reason, stored_documents, unique_name, write,
};

fn row(operation: Operation, key: &str, payload: impl Into<Payload>) -> Message {
    Message::new("m", payload)
        .with_operation(operation)
        .with_key(key.to_owned())
        .with_table("orders")
}

#[tokio::test]
async fn inserts_updates_and_deletes_rows_by_key() {
    let (server, prefix) = (MongodbTestServer::shared(), unique_name());
    let collection = format!("{prefix}_orders");
    let template = format!("{prefix}_{{table}}");
    let mut sink = open(&*factory(&server.address(), &template, &json!({}))).await;
    let special_key = "a/b \"c\"\n$x.y ü";
    let first = [
        row(Operation::Snapshot, "1", r#"{"id":1,"n":1}"#),
        row(Operation::Create, "2", r#"{"id":2,"n":1.10}"#),
        row(Operation::Create, special_key, r#"{"id":3}"#),
    ];
    assert_eq!(
        write(&mut *sink, &batch(first)).await,
        vec![RecordOutcome::Written; 3]
    );
    let second = [
        row(Operation::Update, "1", r#"{"id":1,"n":2}"#),
        row(Operation::Delete, "2", Payload::absent()),
        row(Operation::Delete, "never there", Payload::absent()),
        row(Operation::Delete, special_key, Payload::absent()),
        row(Operation::Create, special_key, r#"{"id":4}"#),
    ];
    assert_eq!(
        write(&mut *sink, &batch_from(4, second)).await,
        vec![RecordOutcome::Written; 5]
    );
    assert_eq!(
        stored_documents(server, &collection),
        [
            doc! {"_id": "1", "id": 1, "n": 2},
            doc! {"_id": special_key, "id": 4}
        ]
    );
    let mut keyless = row(Operation::Update, "", "{}");
    keyless.key = None;
    let outcomes = write(&mut *sink, &batch_from(9, [keyless])).await;
    assert!(rejection_reason(&outcomes[0]).contains("no key"));
}

#[tokio::test]
async fn maps_column_types_to_bson_types() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.address(), &collection, &json!({}))).await;
    let mut id = Column::new("id", ColumnKind::Integer);
    id.key = true;
    let mut object_id_column = Column::new("other", ColumnKind::Other);
    object_id_column.native = "objectId".into();
    let schema = RowSchema::new(vec![
        id,
        Column::new("at", ColumnKind::Instant),
        Column::new("bytes", ColumnKind::Bytes),
        Column::new("ratio", ColumnKind::Float),
        object_id_column,
    ]);
    let text = r#"{"id":17,"at":"2026-12-20T10:00:00.25Z","bytes":"AP8=","ratio":1,"other":"5e56aabbccddeeff00112233","more":9007199254740993}"#;
    let message = row(Operation::Create, "17", text).with_row(RowMetadata::new(schema.clone()));
    assert_eq!(
        write(&mut *sink, &batch([message])).await,
        [RecordOutcome::Written]
    );
    let bytes = Binary {
        subtype: BinarySubtype::Generic,
        bytes: vec![0, 255],
    };
    assert_eq!(
        stored_documents(server, &collection),
        [doc! {
            "_id": 17_i64,
            "id": 17_i64,
            "at": DateTime::from_millis(1_797_760_800_250),
            "bytes": bytes,
            "ratio": 1.0,
            "other": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap(),
            "more": 9_007_199_254_740_993_i64,
        }]
    );
    let delete = row(Operation::Delete, "17", Payload::absent()).with_row(RowMetadata::new(schema));
    assert_eq!(
        write(&mut *sink, &batch_from(2, [delete])).await,
        [RecordOutcome::Written]
    );
    assert!(stored_documents(server, &collection).is_empty());
}

#[tokio::test]
async fn update_preserves_unchanged_columns() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let columns = ["id", "large", "n"].map(|name| Column::new(name, ColumnKind::Text));
    let schema = RowSchema::new(columns.into());
    let change = |key: &str, payload: &'static str| {
        let unchanged = RowMetadata::new(schema.clone()).with_unchanged([1]);
        row(Operation::Update, key, payload).with_row(unchanged)
    };
    for format in ["payload", "json"] {
        let collection = format!("{collection}_{format}");
        let overrides = json!({"format": format});
        let mut sink = open(&*factory(&server.address(), &collection, &overrides)).await;
        let full_row = row(
            Operation::Create,
            "1",
            r#"{"id":1,"large":9007199254740993,"n":1}"#,
        );
        write(&mut *sink, &batch([full_row])).await;
        let changes = [
            change("1", r#"{"id":1,"n":2}"#),
            change("2", r#"{"id":2,"n":2}"#),
        ];
        assert_eq!(
            write(&mut *sink, &batch_from(2, changes)).await,
            vec![RecordOutcome::Written; 2]
        );
        let stored = stored_documents(server, &collection);
        let fields = |index: usize| match stored[index].get_document("payload") {
            Ok(payload) => payload.clone(),
            Err(_) => stored[index].clone(),
        };
        assert_eq!(
            fields(0).get("large"),
            Some(&Bson::Int64(9_007_199_254_740_993))
        );
        assert_eq!(fields(0).get("n"), Some(&Bson::Int32(2)));
        // The value is unknown if the row was never written before.
        assert_eq!(fields(1).get("large"), None);
    }
}
