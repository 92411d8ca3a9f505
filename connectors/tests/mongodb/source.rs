//! Tests the source against a mock replica set.

use std::{sync::Arc, time::Duration};

use bson::{DateTime, Document, doc, oid::ObjectId};
use hermod_sdk::{
    ColumnKind, ErrorKind, FindingSeverity, Message, Operation, Position, ReadLimit, ReadOutcome,
    Source, SourceContext, SourceFactory, SourceOpener,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::replica_set::{MockReplicaSet, NOT_UTF8, resume_token};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Maximum time to wait for any operation.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn source_factory(server: &MockReplicaSet, overrides: &Value) -> Arc<dyn SourceFactory> {
    let mut config = json!({"host": server.address(), "database": "shop", "collection": "orders"});
    for (name, value) in overrides.as_object().expect("an object") {
        config[name] = value.clone();
    }
    let entry = hermod_connectors::source("mongodb").expect("the connector is registered");
    match entry.configure(&config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("not a pull source"),
        Err(problems) => panic!("{problems}"),
    }
}

pub(super) fn context() -> SourceContext {
    SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    }
}

async fn open(factory: &dyn SourceFactory, position: Option<Position>) -> Box<dyn Source> {
    let source = factory.open(position, context()).await;
    source.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Reads `count` messages and returns them with the last position.
async fn read(source: &mut dyn Source, count: usize) -> (Vec<Message>, Position) {
    let mut messages = Vec::new();
    loop {
        let read = timeout(TIMEOUT, source.read(LIMIT)).await;
        match read.expect("read timed out") {
            Ok(ReadOutcome::Batch(batch)) => {
                messages.extend(batch.messages);
                if messages.len() >= count {
                    assert_eq!(messages.len(), count);
                    return (messages, batch.position);
                }
            }
            Ok(ReadOutcome::End) => panic!("source ended"),
            Err(error) => panic!("{}", error.report()),
        }
    }
}

async fn read_error(source: &mut dyn Source) -> hermod_sdk::ConnectorError {
    loop {
        match timeout(TIMEOUT, source.read(LIMIT))
            .await
            .expect("read timed out")
        {
            Ok(ReadOutcome::Batch(batch)) => assert!(batch.messages.is_empty()),
            Ok(ReadOutcome::End) => panic!("source ended"),
            Err(error) => return error,
        }
    }
}

fn update(id: i64, after: Option<Document>) -> Document {
    let change = doc! {"updatedFields": {"n": 2, "a.b": 1}, "removedFields": ["c"]};
    let mut event = doc! {
        "operationType": "update",
        "documentKey": {"_id": id},
        "updateDescription": change,
    };
    event.insert("fullDocument", after);
    event
}

#[tokio::test(flavor = "multi_thread")]
async fn emits_snapshot_then_changes() {
    let server = MockReplicaSet::start();
    let time = DateTime::from_millis(1_797_760_800_250);
    server.put(doc! {"_id": 1_i64, "at": time, "by": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap()});
    let mut source = open(&*source_factory(&server, &json!({})), None).await;
    let (snapshot, _) = read(&mut *source, 1).await;
    assert_eq!(snapshot[0].operation, Operation::Snapshot);
    assert_eq!(
        snapshot[0].payload.bytes(),
        r#"{"_id":1,"at":"2026-12-20T10:00:00.25Z","by":"5e56aabbccddeeff00112233"}"#
    );
    let schema = snapshot[0].row().unwrap().shape();
    let columns: Vec<_> = schema
        .columns()
        .iter()
        .map(|item| (&*item.name, item.kind, item.key))
        .collect();
    assert_eq!(
        columns,
        [
            ("_id", ColumnKind::Integer, true),
            ("at", ColumnKind::Instant, false),
            ("by", ColumnKind::Other, false)
        ]
    );
    server.put(doc! {"_id": 2_i64, "n": 1});
    server.emit(update(2, Some(doc! {"_id": 2_i64, "n": 2})));
    server.remove(1);
    let (changes, _) = read(&mut *source, 3).await;
    let actual: Vec<_> = changes
        .iter()
        .map(|item| {
            (
                item.operation,
                item.key.as_deref().unwrap(),
                item.payload.bytes(),
            )
        })
        .collect();
    assert_eq!(
        actual,
        [
            (Operation::Create, &b"2"[..], r#"{"_id":2,"n":1}"#.into()),
            (Operation::Update, b"2", r#"{"_id":2,"n":2}"#.into()),
            (Operation::Delete, b"1", r#"{"_id":1}"#.into()),
        ]
    );
    assert_eq!(
        (&*changes[0].database, &*changes[0].table),
        ("shop", "orders")
    );
    assert_eq!(changes[0].event_time_ms, Some(1_700_000_000_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn update_of_deleted_document_is_flagged_and_lists_changed_fields() {
    let server = MockReplicaSet::start();
    let mut source = open(
        &*source_factory(&server, &json!({"snapshot": "never"})),
        None,
    )
    .await;
    server.emit(update(7, None));
    server.remove(7);
    let (changes, _) = read(&mut *source, 2).await;
    let metadata = |name| changes[0].metadata.get(name).map(|text| &**text);
    assert_eq!(changes[0].operation, Operation::Update);
    assert_eq!(metadata("document_gone"), Some("true"));
    assert_eq!(
        metadata("changed_fields"),
        Some(r#"{"updated":{"n":2,"a.b":1},"removed":["c"]}"#)
    );
    assert_eq!(changes[1].operation, Operation::Delete);
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_resume_token_stops_source_and_reports_gap() {
    let server = MockReplicaSet::start();
    let factory = source_factory(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    server.insert(1);
    server.truncate_oplog();
    let mut source = open(&*factory, Some(position)).await;
    let error = read_error(&mut *source).await;
    assert!(error.is_gap());
    let report = error.report();
    for part in [
        "`orders` since 2024-01-12T21:44:35Z are no longer in the oplog",
        "take a new snapshot of the collection",
    ] {
        assert!(report.contains(part), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_event_is_reassembled_or_reported() {
    let server = MockReplicaSet::start();
    let factory = source_factory(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    let event = update(1, Some(doc! {"_id": 1_i64, "large": "x"}));
    let fragment = |names: &[&str]| {
        let fields = event.iter().filter(|(name, _)| names.contains(&&***name));
        fields
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    };
    server.emit_fragments(vec![
        fragment(&["operationType", "documentKey"]),
        fragment(&["updateDescription"]),
        fragment(&["fullDocument"]),
    ]);
    server.insert(1);
    let (changes, _) = read(&mut *source, 2).await;
    assert_eq!(changes[0].payload.bytes(), r#"{"_id":1,"large":"x"}"#);
    // If the server does not support the stage, the source retries without it.
    server.inject_error(
        "$changeStreamSplitLargeEvent",
        40_324,
        "Unrecognized pipeline stage name",
    );
    let mut source = open(&*factory, None).await;
    server.inject_error("getMore", 10_334, "BSONObj size: 17000000 is invalid");
    let error = read_error(&mut *source).await;
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    assert!(error.report().contains("6.0.9"), "{}", error.report());
}

#[tokio::test(flavor = "multi_thread")]
async fn resumes_after_dropped_or_renamed_collection_is_recreated() {
    let server = MockReplicaSet::start();
    let factory = source_factory(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    server.emit(doc! {"operationType": "drop"});
    server.emit(doc! {"operationType": "invalidate"});
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    assert!(
        source
            .report()
            .warning
            .unwrap()
            .contains("no longer exists (drop)")
    );
    // The stream was invalidated and restarted after the invalidate event.
    let streams = server.received("aggregate");
    let last = streams.last().unwrap().get_array("pipeline").unwrap()[0]
        .as_document()
        .unwrap();
    let stream = last.get_document("$changeStream").unwrap();
    assert_eq!(stream.get_document("startAfter").unwrap(), &resume_token(2));
    server.insert(1);
    let mut source = open(&*factory, Some(position)).await;
    assert_eq!(
        read(&mut *source, 1).await.0[0].key.as_deref(),
        Some(&b"1"[..])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_collection_advances_resume_token() {
    let server = MockReplicaSet::start();
    let factory = source_factory(&server, &json!({"heartbeat_ms": 100}));
    let mut source = open(&*factory, None).await;
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    let mut idle_position = position.clone();
    while idle_position == position {
        let Ok(Ok(ReadOutcome::Batch(batch))) = timeout(TIMEOUT, source.read(LIMIT)).await else {
            panic!("expected only a position");
        };
        assert!(batch.messages.is_empty());
        idle_position = batch.position;
        // Simulate activity in other collections.
        server.emit(doc! {"operationType": "create"});
    }
    assert!(factory.covers(&idle_position, &position).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn standalone_server_has_no_change_streams() {
    let server = MockReplicaSet::start();
    server.inject_error(
        "$changeStream",
        40_573,
        "The $changeStream stage is only supported on replica sets",
    );
    let factory = source_factory(&server, &json!({}));
    let error = factory.open(None, context()).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(
        error.report().contains("rs.initiate()"),
        "{}",
        error.report()
    );
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight < FindingSeverity::Fault),
        "{findings:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_emits_pre_and_post_images() {
    let server = MockReplicaSet::start();
    let config = json!({"snapshot": "never", "images": "recorded", "extended_json": true});
    let mut source = open(&*source_factory(&server, &config), None).await;
    let mut event = update(1, Some(doc! {"_id": 1_i64, "n": 2_i64}));
    event.insert("fullDocumentBeforeChange", doc! {"_id": 1_i64, "n": 1_i64});
    server.emit(event);
    let (changes, _) = read(&mut *source, 1).await;
    assert_eq!(
        changes[0].before.as_deref(),
        Some(&br#"{"_id":{"$numberLong":"1"},"n":{"$numberLong":"1"}}"#[..])
    );
    let command = &server.received("aggregate")[0];
    let stage = command.get_array("pipeline").unwrap()[0]
        .as_document()
        .unwrap();
    let stream = stage.get_document("$changeStream").unwrap();
    assert_eq!(
        stream.get_str("fullDocumentBeforeChange").unwrap(),
        "required"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_invalid_utf8_dead_letters_one_document_in_snapshot_and_change_stream() {
    let server = MockReplicaSet::start();
    let insert = |first: i64| {
        server.put(doc! {"_id": first});
        server.put(doc! {"_id": first + 1, "user": {"name": NOT_UTF8}});
        server.put(doc! {NOT_UTF8: 1, "_id": first + 2});
        server.put(doc! {"_id": first + 3});
    };
    insert(10);
    let factory = source_factory(&server, &json!({}));
    let mut source = open(&*factory, None).await;
    let (snapshot, _) = read(&mut *source, 4).await;
    insert(20);
    let (changes, position) = read(&mut *source, 4).await;
    for (messages, first) in [(snapshot, 10), (changes, 20)] {
        let reason = |index: usize| messages[index].unreadable().map(ToString::to_string);
        assert_eq!((reason(0), reason(3)), (None, None));
        for (index, field) in [(1, "user.name` is"), (2, r"Latin1-\xe9` is")] {
            let reason = reason(index).unwrap();
            let document = format!("document `{}` in `orders`", first + index);
            assert!(
                reason.contains(&document) && reason.contains(field),
                "{reason}"
            );
        }
    }
    server.put(doc! {"_id": 30_i64});
    let (next, _) = read(&mut *open(&*factory, Some(position)).await, 1).await;
    assert_eq!(next[0].payload.bytes(), r#"{"_id":30}"#);
}
