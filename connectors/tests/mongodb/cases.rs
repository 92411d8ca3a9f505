//! Regression tests for problems that users of other MongoDB sinks have reported.

use bson::{Document, doc};
use hermod_sdk::{
    ErrorKind, Message, Operation, Payload, RecordOutcome, SinkWriteResult, TableEvent,
    TableNoticeKind,
};
use hermod_testkit::MongodbTestServer;
use serde_json::json;

use super::{
    batch, batch_from, factory, open, rejection_reason, run_command, stored_documents, unique_name,
    write,
};

fn documents(texts: impl IntoIterator<Item = String>) -> impl Iterator<Item = Message> {
    let numbered = texts.into_iter().enumerate();
    numbered.map(|(index, text)| Message::new(format!("id-{index:03}"), text))
}

#[tokio::test]
async fn last_change_to_key_in_batch_wins() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.address(), &collection, &json!({}))).await;
    let change = |operation, n: u32| {
        let message = Message::new(n.to_string(), format!("{{\"n\":{n}}}"));
        message.with_operation(operation).with_key("a")
    };
    let changes = [
        change(Operation::Create, 1),
        change(Operation::Update, 2),
        change(Operation::Update, 3),
    ];
    assert_eq!(
        write(&mut *sink, &batch(changes)).await,
        vec![RecordOutcome::Written; 3]
    );
    assert_eq!(
        stored_documents(server, &collection),
        [doc! {"_id": "a", "n": 3}]
    );
}

#[tokio::test]
async fn replayed_inserts_count_existing_documents_as_written() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let overrides = json!({"operation": "insert"});
    let mut sink = open(&*factory(&server.address(), &collection, &overrides)).await;
    let message = |n: u64| Message::new("m", format!("{{\"n\":{n}}}"));
    write(&mut *sink, &batch_from(2, [message(2)])).await;
    let all_five = batch_from(1, (1..=5).map(message));
    assert_eq!(
        write(&mut *sink, &all_five).await,
        vec![RecordOutcome::Written; 5]
    );
    assert_eq!(
        write(&mut *sink, &all_five).await,
        vec![RecordOutcome::Written; 5]
    );
    let stored = stored_documents(server, &collection);
    let numbers: Vec<_> = stored
        .iter()
        .map(|document| document.get_i32("n").unwrap())
        .collect();
    assert_eq!(numbers, [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn dollar_prefixed_fields_are_rejected_consistently() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.address(), &collection, &json!({}))).await;
    let dollar_batch = || {
        let texts = [r#"{"$schema":1}"#, r#"{"n":1}"#].map(str::to_owned);
        batch(documents(texts))
    };
    for _ in 0..2 {
        let outcomes = write(&mut *sink, &dollar_batch()).await;
        assert!(rejection_reason(&outcomes[0]).contains("`$schema`"));
        assert_eq!(outcomes[1], RecordOutcome::Written);
    }
}

#[tokio::test]
async fn duplicate_key_on_non_id_field_dead_letters_only_that_message() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let index = doc! {"key": {"mail": 1}, "name": "mail_1", "unique": true};
    run_command(
        server,
        doc! {"createIndexes": &collection, "indexes": [index]},
    );
    for operation in ["upsert", "insert"] {
        let overrides = json!({"operation": operation});
        let mut sink = open(&*factory(&server.address(), &collection, &overrides)).await;
        let texts = (0..6).map(|n| {
            let mail = if n == 4 { 1 } else { n };
            format!("{{\"mail\":\"{operation}-{mail}\"}}")
        });
        let outcomes = write(&mut *sink, &batch(documents(texts))).await;
        for (index_in_batch, outcome) in outcomes.iter().enumerate() {
            match index_in_batch {
                4 => assert!(
                    rejection_reason(outcome).contains("violates a unique index"),
                    "{outcome:?}"
                ),
                _ => assert_eq!(*outcome, RecordOutcome::Written, "{index_in_batch}"),
            }
        }
    }
    assert_eq!(stored_documents(server, &collection).len(), 10);
}

#[tokio::test]
async fn unique_values_can_move_between_documents_in_one_batch() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let index = doc! {"key": {"seat": 1}, "name": "seat_1", "unique": true};
    run_command(
        server,
        doc! {"createIndexes": &collection, "indexes": [index]},
    );
    let mut sink = open(&*factory(&server.address(), &collection, &json!({}))).await;
    let row = |key: &str, seat: u32| {
        let message = Message::new("m", format!("{{\"seat\":{seat}}}"));
        message
            .with_operation(Operation::Update)
            .with_key(key.to_owned())
    };
    write(&mut *sink, &batch([row("a", 1), row("b", 2), row("c", 3)])).await;
    let delete = Message::new("m", Payload::absent()).with_operation(Operation::Delete);
    // The collapsed change to `b` comes before the change that frees its unique value.
    let changes = [
        row("b", 7),
        row("a", 9),
        row("b", 1),
        delete.with_key("c"),
        row("d", 3),
    ];
    let outcomes = write(&mut *sink, &batch_from(4, changes)).await;
    assert_eq!(outcomes, vec![RecordOutcome::Written; 5]);
    assert_eq!(
        stored_documents(server, &collection),
        [
            doc! {"_id": "a", "seat": 9},
            doc! {"_id": "b", "seat": 1},
            doc! {"_id": "d", "seat": 3},
        ]
    );
}

#[tokio::test]
async fn rejects_only_document_over_16_mib() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let overrides = json!({"document": "text"});
    let mut sink = open(&*factory(&server.address(), &collection, &overrides)).await;
    let texts = [1, 17 << 20, 2].map(|length| "x".repeat(length));
    let outcomes = write(&mut *sink, &batch(documents(texts))).await;
    assert!(
        rejection_reason(&outcomes[1]).contains("accepts at most 16777216"),
        "{:?}",
        outcomes[1]
    );
    assert_eq!([&outcomes[0], &outcomes[2]], [&RecordOutcome::Written; 2]);
    assert_eq!(stored_documents(server, &collection).len(), 2);
}

#[tokio::test]
async fn server_errors_pause_the_sink_or_reject_the_document() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let uri = format!(
        "mongodb://{}/?w=0&journal=false&appName={collection}",
        server.address()
    );
    let factory = factory("", &collection, &json!({"uri": uri, "host": null}));
    let single = batch([Message::new("a", "{}")]);
    let error_for = async |mut failure: Document| {
        failure.extend(doc! {"failCommands": ["update"], "appName": &collection});
        let command =
            doc! {"configureFailPoint": "failCommand", "mode": {"times": 1}, "data": failure};
        server.run("admin", command);
        let mut sink = open(&*factory).await;
        let error = sink.write(&single).await.unwrap_err();
        assert_eq!(sink.write(&single).await.unwrap(), SinkWriteResult::All);
        error
    };
    // With the connection string's `w=0`, the server would report none of these.
    let unconfirmed = doc! {"writeConcernError": {"code": 64, "errmsg": "timed out"}};
    for (failure, kind, part) in [
        (unconfirmed, ErrorKind::Unavailable, "did not acknowledge"),
        (doc! {"errorCode": 112}, ErrorKind::Unavailable, "112"),
        (
            doc! {"errorCode": 13},
            ErrorKind::ACTION_REQUIRED,
            "readWrite",
        ),
    ] {
        let error = error_for(failure).await;
        assert_eq!(error.kind(), kind);
        assert!(error.report().contains(part), "{}", error.report());
    }
    run_command(server, doc! {"collMod": &collection, "validator": {"n": 1}});
    let texts = ["{}", r#"{"n":1}"#].map(str::to_owned);
    let outcomes = write(&mut *open(&*factory).await, &batch(documents(texts))).await;
    assert!(rejection_reason(&outcomes[0]).contains("validator"));
    assert_eq!(outcomes[1], RecordOutcome::Written);
}

#[tokio::test]
async fn i12_truncate_empties_only_a_collection_that_has_one_origin() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    let factory = factory(&server.address(), &collection, &json!({}));
    let schema = hermod_sdk::RowSchema::new(Vec::new());
    let row = |key: &str| {
        let row = Message::new("m", "{}").with_operation(Operation::Create);
        let row = row.with_row(hermod_sdk::RowMetadata::new(schema.clone()));
        row.with_table("t").with_key(key.to_owned())
    };
    let truncate =
        || Message::of_table("m", TableEvent::truncate_before_snapshot()).with_table("t");
    let mut sink = open(&*factory).await;
    write(&mut *sink, &batch([row("a")])).await;
    write(&mut *sink, &batch([row("b"), truncate(), row("c")])).await;
    assert_eq!(stored_documents(server, &collection), [doc! {"_id": "c"}]);
    assert_eq!(sink.take_notices()[0].kind, TableNoticeKind::Reset);
    let mut other = factory.open(super::context("other", 1)).await.unwrap();
    write(&mut *other, &batch([row("d")])).await;
    write(&mut *sink, &batch([truncate()])).await;
    assert_eq!(stored_documents(server, &collection).len(), 2);
    assert_eq!(sink.take_notices()[0].kind, TableNoticeKind::Diverged);
}

#[tokio::test]
async fn reads_back_stored_dead_letters() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
    for (document, overrides) in [("fields", json!({})), ("text", json!({"document": "text"}))] {
        let collection = format!("{collection}_{document}");
        let factory = factory(&server.address(), &collection, &overrides);
        let mut reader = factory.read_back().await.unwrap().unwrap();
        assert!(reader.read("w/", "", 10).await.unwrap().is_empty());
        let mut sink = open(&*factory).await;
        let dead_letter = |id: &str| {
            let payload = format!(r#"{{"id":"{id}","record":"BAEM"}}"#);
            let message = Message::new(id.to_owned(), payload).with_operation(Operation::Create);
            message.with_key(id.to_owned())
        };
        let ids = ["w/a/1", "w/a/2", "w/b/1", "x/a/1"];
        write(&mut *sink, &batch(ids.map(dead_letter))).await;
        let first = reader.read("w/", "", 2).await.unwrap();
        let rest = reader.read("w/", &first[1].id, 10).await.unwrap();
        let stored: Vec<_> = first.iter().chain(&rest).collect();
        assert_eq!(stored.len(), 3);
        for (stored, id) in stored.into_iter().zip(ids) {
            assert_eq!(
                (&*stored.id, &stored.payload),
                (id, &dead_letter(id).payload.bytes())
            );
        }
    }
    let templated = factory(&server.address(), "{table}", &json!({}));
    let error = templated.read_back().await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Invalid);
}

#[tokio::test]
async fn write_concern_is_journaled_majority_regardless_of_uri() {
    let (server, database) = (MongodbTestServer::shared(), unique_name());
    server.run(&database, doc! {"profile": 2});
    let uri = format!("mongodb://{}/?w=0&journal=false", server.address());
    let config = json!({"uri": uri, "host": null, "database": database, "operation": "insert"});
    let mut sink = open(&*factory("", "c", &config)).await;
    write(&mut *sink, &batch([Message::new("a", "{}")])).await;
    let query = doc! {
        "command.insert": "c",
        "command.writeConcern.w": "majority",
        "command.writeConcern.j": true,
    };
    let logged = server.run(&database, doc! {"count": "system.profile", "query": query});
    assert_eq!(logged.get_i32("n").unwrap(), 1);
}
