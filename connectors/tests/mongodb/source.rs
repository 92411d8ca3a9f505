//! The messages that the source emits, and its errors.

use bson::{DateTime, RawDocumentBuf, doc, oid::ObjectId};
use hermod_sdk::{ColumnKind, ErrorKind, FindingSeverity, Operation, Position, ReadOutcome};
use hermod_testkit::MongodbTestServer;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::collection::{LIMIT, Shop, TIMEOUT, context, open, read};

#[tokio::test(flavor = "multi_thread")]
async fn emits_snapshot_then_changes() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    let time = DateTime::from_millis(1_797_760_800_250);
    let by = ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap();
    let document = doc! {"_id": 1_i64, "at": time, "by": by};
    shop.write(server, doc! {"insert": "orders", "documents": [document]});
    let mut source = open(&*shop.factory(&server.address(), &json!({})), None).await;
    let (snapshot, _) = read(&mut *source, 1).await;
    assert_eq!(snapshot[0].operation, Operation::Snapshot);
    assert_eq!(
        snapshot[0].payload.bytes(),
        r#"{"_id":1,"at":"2026-12-20T10:00:00.25Z","by":"5e56aabbccddeeff00112233"}"#
    );
    let columns = snapshot[0].row().unwrap().shape().columns().iter();
    let columns: Vec<_> = columns
        .map(|item| (&*item.name, item.kind, item.key))
        .collect();
    let expected = [
        ("_id", ColumnKind::Integer, true),
        ("at", ColumnKind::Instant, false),
        ("by", ColumnKind::Other, false),
    ];
    assert_eq!(columns, expected);
    shop.put(server, "orders", [2], 1);
    shop.put(server, "orders", [2], 2);
    shop.remove(server, 1);
    let (changes, _) = read(&mut *source, 3).await;
    let actual = changes.iter();
    let actual = actual.map(|item| {
        (
            item.operation,
            item.key.as_deref().unwrap(),
            item.payload.bytes(),
        )
    });
    assert_eq!(
        actual.collect::<Vec<_>>(),
        [
            (Operation::Create, &b"2"[..], r#"{"_id":2,"n":1}"#.into()),
            (Operation::Update, b"2", r#"{"_id":2,"n":2}"#.into()),
            (Operation::Delete, b"1", r#"{"_id":1}"#.into()),
        ]
    );
    assert_eq!(changes[0].qualified_table(), format!("{}.orders", shop.0));
    assert!(changes[0].event_time_ms.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn update_of_deleted_document_is_flagged_and_lists_changed_fields() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    shop.put(server, "orders", [7], 1);
    let factory = shop.factory(&server.address(), &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    shop.put(server, "orders", [7], 2);
    shop.remove(server, 7);
    let (changes, _) = read(&mut *source, 2).await;
    let metadata = |name| changes[0].metadata.get(name).map(|text| &**text);
    assert_eq!(metadata("document_gone"), Some("true"));
    let expected = r#"{"updated":{"n":2},"removed":[]}"#;
    assert_eq!(metadata("changed_fields"), Some(expected));
    assert_eq!(changes[1].operation, Operation::Delete);
}

#[tokio::test(flavor = "multi_thread")]
async fn emits_both_images_of_an_event_that_is_too_large_for_one_response() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    let create = doc! {"create": "orders", "changeStreamPreAndPostImages": {"enabled": true}};
    shop.write(server, create);
    let large = "x".repeat(9 << 20);
    let document = doc! {"_id": 1, "n": 1_i64, "large": &large};
    shop.write(server, doc! {"insert": "orders", "documents": [document]});
    let config = json!({"snapshot": "never", "images": "recorded", "extended_json": true});
    let mut source = open(&*shop.factory(&server.address(), &config), None).await;
    shop.put(server, "orders", [1], 2);
    let (changes, _) = read(&mut *source, 1).await;
    let image = |n| format!(r#"{{"_id":1,"n":{{"$numberLong":"{n}"}},"large":"{large}"}}"#);
    let images = (
        changes[0].before.clone().unwrap(),
        changes[0].payload.bytes(),
    );
    assert_eq!(images, (image(1).into(), image(2).into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_collection_advances_resume_token() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    let config = json!({"heartbeat_ms": 100, "snapshot": "never"});
    let factory = shop.factory(&server.address(), &config);
    let mut source = open(&*factory, None).await;
    shop.put(server, "orders", [1], 1);
    let (_, position) = read(&mut *source, 1).await;
    let mut idle_position = position.clone();
    while idle_position == position {
        shop.write(server, doc! {"insert": "other", "documents": [{}]});
        let Ok(Ok(ReadOutcome::Batch(batch))) = timeout(TIMEOUT, source.read(LIMIT)).await else {
            panic!("expected only a position");
        };
        assert!(batch.messages.is_empty());
        idle_position = batch.position;
    }
    assert!(factory.covers(&idle_position, &position).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn resumes_from_the_positions_of_earlier_releases() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    shop.put(server, "orders", 1..=3, 1);
    let watch = doc! {"aggregate": "orders", "pipeline": [{"$changeStream": {}}], "cursor": {}};
    let response = server.run(&shop.0, watch);
    let token = response.get_document("cursor").unwrap();
    let token = token.get_document("postBatchResumeToken").unwrap();
    let mut stored =
        json!({"token": {"_data": token.get_str("_data").unwrap()}, "since": 7, "number": 2});
    shop.remove(server, 1);
    let factory = shop.factory(&server.address(), &json!({}));
    let keys_after = async |stored: &Value, count| {
        let stored: hermod_connectors::MongodbPosition =
            serde_json::from_value(stored.clone()).unwrap();
        let mut source = open(&*factory, Some(Position::encode(1, &stored))).await;
        let messages = read(&mut *source, count).await.0.into_iter();
        messages
            .map(|message| message.key.unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!(keys_after(&stored, 1).await, ["1"]);
    stored["copied"] = json!({"id": {"$numberLong": "2"}, "opened": 7});
    assert_eq!(keys_after(&stored, 2).await, ["3", "1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn standalone_server_has_no_change_streams() {
    let server = MongodbTestServer::start_standalone();
    let factory = Shop::new().factory(&server.address(), &json!({}));
    let error = factory.open(None, context()).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(
        error.report().contains("rs.initiate()"),
        "{}",
        error.report()
    );
    let findings = factory.check().await.unwrap();
    assert_eq!(findings[0].weight, FindingSeverity::Fault, "{findings:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_invalid_utf8_dead_letters_one_document_in_snapshot_and_change_stream() {
    const MARKER: &str = "Latin1-X";
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    let insert = |first: i64| {
        let documents = [
            doc! {"_id": first},
            doc! {"_id": first + 1, "user": {"name": MARKER}},
            doc! {"_id": first + 2, MARKER: 1},
            doc! {"_id": first + 3},
        ];
        let command = doc! {"insert": "orders", "documents": documents.to_vec(), "$db": &shop.0};
        let mut bytes = RawDocumentBuf::try_from(command).unwrap().into_bytes();
        while let Some(offset) = memchr::memmem::find(&bytes, MARKER.as_bytes()) {
            bytes[offset + MARKER.len() - 1] = 0xe9;
        }
        server.ask(&bytes);
    };
    insert(10);
    let factory = shop.factory(&server.address(), &json!({}));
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
    shop.put(server, "orders", [30], 1);
    let (next, _) = read(&mut *open(&*factory, Some(position)).await, 1).await;
    assert_eq!(next[0].payload.bytes(), r#"{"_id":30,"n":1}"#);
}
