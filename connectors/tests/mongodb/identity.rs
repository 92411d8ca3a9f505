//! Keys keep their identity, and unique values can move between documents (I12).

use bson::{Binary, Bson, DateTime, Timestamp, doc};
use hermod_sdk::{Column, ColumnKind, Message, Operation, RecordOutcome, RowMetadata, RowSchema};
use hermod_testkit::MongodbTestServer;
use serde_json::json;

use super::{
    batch,
    collection::{self, Shop},
    factory, open, rejection_reason, run_command, stored_documents, unique_name, write,
};

/// Returns a row whose key is this many microseconds after the Unix epoch.
fn reading(operation: Operation, micros: u32, n: i32) -> Message {
    let at = format!("1970-01-01T00:00:00.{micros:06}Z");
    let mut key = Column::new("at", ColumnKind::Instant);
    key.key = true;
    Message::new("m", json!({"at": at, "n": n}).to_string())
        .with_operation(operation)
        .with_key(at)
        .with_row(RowMetadata::new(RowSchema::new(vec![key])))
}

fn stored_numbers(server: &MongodbTestServer, collection: &str) -> Vec<i32> {
    stored_documents(server, collection)
        .iter()
        .map(|document| document.get_i32("n").unwrap())
        .collect()
}

/// Writes a row with a new sink, and returns `n` of all documents. Strings sort before dates.
async fn apply(collection: &str, row: Message) -> Vec<i32> {
    let server = MongodbTestServer::shared();
    let mut sink = open(&*factory(&server.address(), collection, &json!({}))).await;
    assert_eq!(
        write(&mut *sink, &batch([row])).await,
        [RecordOutcome::Written]
    );
    stored_numbers(server, collection)
}

#[tokio::test]
async fn i12_keys_within_one_millisecond_are_different_documents() {
    let name = unique_name();
    apply(&name, reading(Operation::Snapshot, 0, 1)).await;
    apply(&name, reading(Operation::Snapshot, 200, 2)).await;
    assert_eq!(
        apply(&name, reading(Operation::Update, 400, 3)).await,
        [2, 3, 1]
    );

    for _ in 0..2 {
        assert_eq!(
            apply(&name, reading(Operation::Delete, 200, 2)).await,
            [3, 1]
        );
    }
}

#[tokio::test]
async fn i12_document_of_an_earlier_release_keeps_its_id() {
    let name = unique_name();
    let cut = DateTime::from_millis(0);
    let insert = doc! {"insert": &name, "documents": [{"_id": cut, "at": cut, "n": 1}]};
    run_command(MongodbTestServer::shared(), insert);

    assert_eq!(apply(&name, reading(Operation::Create, 200, 1)).await, [1]);
    assert_eq!(apply(&name, reading(Operation::Update, 200, 2)).await, [2]);
    assert_eq!(
        apply(&name, reading(Operation::Create, 400, 3)).await,
        [3, 2]
    );
    assert_eq!(
        apply(&name, reading(Operation::Update, 400, 4)).await,
        [4, 2]
    );
    assert_eq!(apply(&name, reading(Operation::Delete, 200, 2)).await, [4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_copy_keeps_the_types_of_ids_and_binary_subtypes() {
    let server = MongodbTestServer::shared();
    let binaries = [0_u8, 2, 3, 4, 5, 0x80].map(|subtype| {
        Bson::Binary(Binary {
            subtype: subtype.into(),
            bytes: vec![7; 16],
        })
    });
    let stamp = Timestamp {
        time: 1,
        increment: 2,
    };
    let others = [
        true.into(),
        "true".into(),
        Bson::Null,
        Bson::MinKey,
        stamp.into(),
    ];
    let documents: Vec<_> = binaries
        .iter()
        .chain(&others)
        .zip(binaries.iter().cycle())
        .map(|(id, value)| doc! {"_id": id, "value": value})
        .collect();
    let shop = Shop::new();
    shop.write(server, doc! {"insert": "orders", "documents": &documents});

    let mut source = collection::open(&*shop.factory(&server.address(), &json!({})), None).await;
    let (messages, _) = collection::read(&mut *source, documents.len()).await;
    let name = unique_name();
    let mut sink = open(&*factory(&server.address(), &name, &json!({}))).await;
    write(&mut *sink, &batch(messages)).await;

    let stored = stored_documents(server, &name);
    assert_eq!(stored.len(), documents.len());
    assert!(
        documents.iter().all(|document| stored.contains(document)),
        "{stored:?}"
    );
}

#[tokio::test]
async fn i12_unique_values_rotate_and_a_violation_leaves_its_document() {
    let rows = |numbers: &[i32]| {
        batch(
            numbers
                .iter()
                .zip(1..)
                .map(|(n, key)| reading(Operation::Update, key * 1000, *n)),
        )
    };
    for server in [
        MongodbTestServer::shared(),
        &MongodbTestServer::start_standalone(),
    ] {
        let name = unique_name();
        let index = doc! {"key": {"n": 1}, "name": "n", "unique": true};
        run_command(server, doc! {"createIndexes": &name, "indexes": [index]});
        let mut sink = open(&*factory(&server.address(), &name, &json!({}))).await;
        write(&mut *sink, &rows(&[1, 2, 3, 4, 5])).await;

        let outcomes = write(&mut *sink, &rows(&[2, 3, 1, 5])).await;
        assert_eq!(outcomes[..3], vec![RecordOutcome::Written; 3]);
        assert!(rejection_reason(&outcomes[3]).contains("unique index"));
        assert_eq!(stored_numbers(server, &name), [2, 3, 1, 4, 5]);
    }
}
