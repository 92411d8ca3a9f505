//! Where the source starts and ends, and what counts as a gap (I12).

use std::time::UNIX_EPOCH;

use bson::doc;
use hermod_connectors::MongodbPosition;
use hermod_sdk::{ConnectorError, Position, ReadOutcome, SourceFactory, TablePhase};
use hermod_testkit::{MongodbTestServer, wait_for};
use serde_json::json;

use super::collection::{LIMIT, Mirror, Rows, Shop, context, open, read};

async fn resume(factory: &dyn SourceFactory, position: Position) -> Result<(), ConnectorError> {
    let mut source = factory.open(Some(position), context()).await?;
    source.read(LIMIT).await.map(drop)
}

/// Returns a position without some of its keys.
fn without(position: &Position, keys: &[&str]) -> Position {
    let mut stored = json!(position.decode::<MongodbPosition>().unwrap());
    for key in keys {
        stored.as_object_mut().unwrap().remove(*key).unwrap();
    }
    Position::encode(
        1,
        &serde_json::from_value::<MongodbPosition>(stored).unwrap(),
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_rebuilt_deployment_is_a_gap_and_a_restart_is_none() {
    let original = MongodbTestServer::shared();
    let shop = Shop::new();
    let factory = shop.factory(&original.address(), &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    shop.put(original, "orders", [1], 1);
    let (_, position) = read(&mut *source, 1).await;

    // Oplog times count whole seconds, and a server can start in less than one.
    let current_second = || UNIX_EPOCH.elapsed().unwrap().as_secs();
    let position_second = current_second();
    wait_for("the next second", || current_second() > position_second);

    let mut rebuilt = MongodbTestServer::start();
    shop.put(&rebuilt, "orders", [2], 1);
    let factory = shop.factory(&rebuilt.address(), &json!({}));
    for unknown in [
        &["deployment"][..],
        &["last_change"],
        &["deployment", "last_change"],
    ] {
        let error = resume(&*factory, without(&position, unknown))
            .await
            .unwrap_err();
        let report = error.report();
        assert!(error.is_gap() && report.contains("restored"), "{report}");
    }

    let mut mirror = Mirror {
        collections: [("orders".to_owned(), Rows::from([(1, 1)]))].into(),
        position: Some(position),
    };
    let recovering = shop.factory(&rebuilt.address(), &json!({"snapshot": "when_needed"}));
    mirror
        .converge(&*recovering, false, ("orders", &Rows::from([(2, 1)])))
        .await;

    rebuilt.restart();
    shop.put(&rebuilt, "orders", [2], 2);
    mirror
        .converge(&*factory, false, ("orders", &Rows::from([(2, 2)])))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn split_event_that_no_longer_splits_is_no_gap() {
    let server = MongodbTestServer::shared();
    let shop = Shop::new();
    let set = |text: String| {
        let update = doc! {"q": {"_id": 1_i64}, "u": {"$set": {"text": text}}};
        shop.write(server, doc! {"update": "orders", "updates": [update]});
    };
    shop.put(server, "orders", [1], 1);
    let factory = shop.factory(&server.address(), &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    set("x".repeat(9 << 20));
    let (_, position) = read(&mut *source, 1).await;

    set("short".to_owned());
    let (changes, _) = read(&mut *open(&*factory, Some(position)).await, 1).await;
    assert_eq!(
        changes[0].payload.bytes(),
        r#"{"_id":1,"n":1,"text":"short"}"#
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: outlasts the time limit of a command"]
async fn backlog_may_take_longer_to_scan_than_a_command_may() {
    let server = MongodbTestServer::start();
    let shop = Shop::new();
    shop.put(&server, "orders", [1], 1);
    let factory = shop.factory(&server.address(), &json!({"timeout_ms": 1000}));
    let (_, position) = read(&mut *open(&*factory, None).await, 1).await;
    shop.put(&server, "orders", [2], 1);

    let delay = doc! {"failCommands": ["getMore"], "blockConnection": true, "blockTimeMS": 7000};
    server.run(
        "admin",
        doc! {"configureFailPoint": "failCommand", "mode": "alwaysOn", "data": delay},
    );
    // The rest of the snapshot has the new document too.
    read(&mut *open(&*factory, Some(position)).await, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_only_copies_a_standalone_server_once() {
    let server = MongodbTestServer::start_standalone();
    let shop = Shop::new();
    shop.put(&server, "orders", 1..=3, 1);
    shop.put(&server, "users", 1..=2, 1);
    let factory = shop.factory(
        &server.address(),
        &json!({"collection": null, "snapshot": "only"}),
    );
    assert!(factory.check().await.unwrap().is_empty());
    let report = open(&*factory, None).await.report();
    assert_eq!(report.tables[1].rows_estimated, Some(2));

    // It is restarted after every batch.
    let mut position = None;
    let mut documents = 0;
    let source = loop {
        let mut source = open(&*factory, position).await;
        let ReadOutcome::Batch(batch) = source.read(LIMIT).await.unwrap() else {
            break source;
        };
        documents += batch.messages.len();
        position = Some(batch.position);
    };
    assert_eq!(documents, 5);
    assert_eq!(source.report().tables[0].phase, TablePhase::Copied);
}
