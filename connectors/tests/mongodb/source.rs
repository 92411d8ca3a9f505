//! The source, against a script in the place of a replica set.

use std::{sync::Arc, time::Duration};

use bson::{DateTime, Document, doc, oid::ObjectId};
use hermod_sdk::{
    ColumnKind, ErrorKind, Message, Operation, Position, Read, ReadLimit, Source, SourceContext,
    SourceFactory, SourceOpener, Weight,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::replica_set::{NOT_UTF8, ReplicaSet, token};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// How long anything may take.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) fn reading(server: &ReplicaSet, more: &Value) -> Arc<dyn SourceFactory> {
    let mut config = json!({"host": server.address(), "database": "shop", "collection": "orders"});
    for (name, value) in more.as_object().expect("an object") {
        config[name] = value.clone();
    }
    let entry = hermod_connectors::source("mongodb").expect("it is registered");
    match entry.configure(&config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("it is read"),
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

/// Reads so many messages; returns them with the last position.
async fn read(source: &mut dyn Source, count: usize) -> (Vec<Message>, Position) {
    let mut messages = Vec::new();
    loop {
        let read = timeout(PATIENCE, source.read(LIMIT)).await;
        match read.expect("there is more") {
            Ok(Read::Batch(batch)) => {
                messages.extend(batch.messages);
                if messages.len() >= count {
                    assert_eq!(messages.len(), count);
                    return (messages, batch.position);
                }
            }
            Ok(Read::End) => panic!("it never ends"),
            Err(error) => panic!("{}", error.report()),
        }
    }
}

async fn failure(source: &mut dyn Source) -> hermod_sdk::ConnectorError {
    loop {
        match timeout(PATIENCE, source.read(LIMIT))
            .await
            .expect("it fails")
        {
            Ok(Read::Batch(batch)) => assert!(batch.messages.is_empty()),
            Ok(Read::End) => panic!("it never ends"),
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
async fn documents_come_first_and_then_what_happens_to_them() {
    let server = ReplicaSet::start();
    let when = DateTime::from_millis(1_797_760_800_250);
    server.put(doc! {"_id": 1_i64, "at": when, "by": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap()});
    let mut source = open(&*reading(&server, &json!({})), None).await;
    let (copied, _) = read(&mut *source, 1).await;
    assert_eq!(copied[0].operation, Operation::Snapshot);
    assert_eq!(
        copied[0].payload.bytes(),
        r#"{"_id":1,"at":"2026-12-20T10:00:00.25Z","by":"5e56aabbccddeeff00112233"}"#
    );
    let shape = copied[0].row().unwrap().shape();
    let columns: Vec<_> = shape
        .columns()
        .iter()
        .map(|one| (&*one.name, one.kind, one.key))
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
    server.tell(update(2, Some(doc! {"_id": 2_i64, "n": 2})));
    server.remove(1);
    let (changes, _) = read(&mut *source, 3).await;
    let found: Vec<_> = changes
        .iter()
        .map(|one| {
            (
                one.operation,
                one.key.as_deref().unwrap(),
                one.payload.bytes(),
            )
        })
        .collect();
    assert_eq!(
        found,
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
async fn case_vanished_an_update_whose_document_is_gone_says_so_and_what_it_was() {
    let server = ReplicaSet::start();
    let mut source = open(&*reading(&server, &json!({"snapshot": "never"})), None).await;
    server.tell(update(7, None));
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
async fn case_token_too_old_stops_and_says_what_is_missing() {
    let server = ReplicaSet::start();
    let factory = reading(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    server.insert(1);
    server.forget();
    let mut source = open(&*factory, Some(position)).await;
    let error = failure(&mut *source).await;
    assert!(error.is_gap());
    let report = error.report();
    for part in [
        "`orders` from 2024-01-12T21:44:35Z on is gone",
        "copy the collection anew",
    ] {
        assert!(report.contains(part), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn case_oversized_event_comes_in_parts_or_is_named() {
    let server = ReplicaSet::start();
    let factory = reading(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    let whole = update(1, Some(doc! {"_id": 1_i64, "large": "x"}));
    let part = |names: &[&str]| {
        let fields = whole.iter().filter(|(name, _)| names.contains(&&***name));
        fields
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    };
    server.tell_in_parts(vec![
        part(&["operationType", "documentKey"]),
        part(&["updateDescription"]),
        part(&["fullDocument"]),
    ]);
    server.insert(1);
    let (changes, _) = read(&mut *source, 2).await;
    assert_eq!(changes[0].payload.bytes(), r#"{"_id":1,"large":"x"}"#);
    // A server that cannot do so is asked without.
    server.refuse(
        "$changeStreamSplitLargeEvent",
        40_324,
        "Unrecognized pipeline stage name",
    );
    let mut source = open(&*factory, None).await;
    server.refuse("getMore", 10_334, "BSONObj size: 17000000 is invalid");
    let error = failure(&mut *source).await;
    assert_eq!(error.kind(), ErrorKind::Corrupt);
    assert!(error.report().contains("6.0.9"), "{}", error.report());
}

#[tokio::test(flavor = "multi_thread")]
async fn case_a_collection_that_is_dropped_or_renamed_is_read_on_when_it_is_back() {
    let server = ReplicaSet::start();
    let factory = reading(&server, &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    server.tell(doc! {"operationType": "drop"});
    server.tell(doc! {"operationType": "invalidate"});
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    assert!(source.report().warning.unwrap().contains("is gone (drop)"));
    // The stream had ended, and began anew behind its end.
    let streams = server.seen("aggregate");
    let last = streams.last().unwrap().get_array("pipeline").unwrap()[0]
        .as_document()
        .unwrap();
    let stream = last.get_document("$changeStream").unwrap();
    assert_eq!(stream.get_document("startAfter").unwrap(), &token(2));
    server.insert(1);
    let mut source = open(&*factory, Some(position)).await;
    assert_eq!(
        read(&mut *source, 1).await.0[0].key.as_deref(),
        Some(&b"1"[..])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn case_an_idle_collection_keeps_its_place_in_the_history() {
    let server = ReplicaSet::start();
    let factory = reading(&server, &json!({"heartbeat_ms": 100}));
    let mut source = open(&*factory, None).await;
    server.insert(1);
    let (_, position) = read(&mut *source, 1).await;
    let mut idle = position.clone();
    while idle == position {
        let Ok(Ok(Read::Batch(batch))) = timeout(PATIENCE, source.read(LIMIT)).await else {
            panic!("a place comes alone");
        };
        assert!(batch.messages.is_empty());
        idle = batch.position;
        // Things happen in other collections.
        server.tell(doc! {"operationType": "create"});
    }
    assert!(factory.covers(&idle, &position).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn case_a_server_that_stands_alone_has_no_history() {
    let server = ReplicaSet::start();
    server.refuse(
        "$changeStream",
        40_573,
        "The $changeStream stage is only supported on replica sets",
    );
    let factory = reading(&server, &json!({}));
    let error = factory.open(None, context()).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Auth);
    assert!(
        error.report().contains("rs.initiate()"),
        "{}",
        error.report()
    );
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight < Weight::Fault),
        "{findings:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn recorded_images_are_asked_for_and_given() {
    let server = ReplicaSet::start();
    let config = json!({"snapshot": "never", "images": "recorded", "extended_json": true});
    let mut source = open(&*reading(&server, &config), None).await;
    let mut event = update(1, Some(doc! {"_id": 1_i64, "n": 2_i64}));
    event.insert("fullDocumentBeforeChange", doc! {"_id": 1_i64, "n": 1_i64});
    server.tell(event);
    let (changes, _) = read(&mut *source, 1).await;
    assert_eq!(
        changes[0].before.as_deref(),
        Some(&br#"{"_id":{"$numberLong":"1"},"n":{"$numberLong":"1"}}"#[..])
    );
    let asked = &server.seen("aggregate")[0];
    let stage = asked.get_array("pipeline").unwrap()[0]
        .as_document()
        .unwrap();
    let stream = stage.get_document("$changeStream").unwrap();
    assert_eq!(
        stream.get_str("fullDocumentBeforeChange").unwrap(),
        "required"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_invalid_utf8_makes_one_dead_letter_in_the_snapshot_and_in_the_change_stream() {
    let server = ReplicaSet::start();
    let insert = |first: i64| {
        server.put(doc! {"_id": first});
        server.put(doc! {"_id": first + 1, "user": {"name": NOT_UTF8}});
        server.put(doc! {NOT_UTF8: 1, "_id": first + 2});
        server.put(doc! {"_id": first + 3});
    };
    insert(10);
    let factory = reading(&server, &json!({}));
    let mut source = open(&*factory, None).await;
    let (snapshot, _) = read(&mut *source, 4).await;
    insert(20);
    let (changes, position) = read(&mut *source, 4).await;
    for (messages, first) in [(snapshot, 10), (changes, 20)] {
        let reason = |at: usize| messages[at].unreadable().map(ToString::to_string);
        assert_eq!((reason(0), reason(3)), (None, None));
        for (at, field) in [(1, "user.name` is"), (2, r"Latin1-\xe9` is")] {
            let reason = reason(at).unwrap();
            let document = format!("document `{}` of `orders`", first + at);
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
