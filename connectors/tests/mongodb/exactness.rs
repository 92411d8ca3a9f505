//! A mirror of the source's messages equals the collections, whatever happens to them (I12).

use std::time::Duration;

use bson::{Binary, Document, doc, spec::BinarySubtype};
use hermod_sdk::{ErrorKind, SourceFactory};
use hermod_testkit::MongodbTestServer;
use serde_json::json;
use tokio::time::timeout;

use super::collection::{LIMIT, Mirror, Rows, Shop, TIMEOUT, context, open, read};

fn rename(server: &MongodbTestServer, from: (&Shop, &str), to: (&Shop, &str)) {
    let [from, to] = [from, to].map(|(shop, name)| format!("{}.{name}", shop.0));
    server.run(
        "admin",
        doc! {"renameCollection": from, "to": to, "dropTarget": true},
    );
}

async fn assert_exact(
    mirror: &mut Mirror,
    factory: &dyn SourceFactory,
    (server, shop): (&MongodbTestServer, &Shop),
    name: &str,
) {
    let expected = shop.rows(server, name, Document::new());
    mirror.converge(factory, true, (name, &expected)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case on a slow server"]
async fn i12_copy_follows_renames_out_and_drops() {
    let server = MongodbTestServer::shared();
    for scope in [json!({}), json!({"collection": null})] {
        let (shop, elsewhere, mut mirror) = (Shop::new(), Shop::new(), Mirror::default());
        let factory = shop.factory(&server.address(), &scope);
        let mut check =
            async || assert_exact(&mut mirror, &*factory, (server, &shop), "orders").await;
        shop.put(server, "orders", 1..=3, 1);
        check().await;
        shop.put(server, "staging", 3..=5, 2);
        rename(server, (&shop, "staging"), (&shop, "orders"));
        check().await;
        shop.put(server, "input", 5..=6, 3);
        shop.write(
            server,
            doc! {"aggregate": "input", "pipeline": [{"$out": "orders"}], "cursor": {}},
        );
        shop.put(server, "orders", [7], 4);
        check().await;
        elsewhere.put(server, "orders", [8], 5);
        rename(server, (&elsewhere, "orders"), (&shop, "orders"));
        check().await;
        rename(server, (&shop, "orders"), (&shop, "archive"));
        shop.put(server, "orders", [9], 6);
        check().await;
        shop.write(server, doc! {"dropDatabase": 1});
        shop.put(server, "orders", [10], 7);
        check().await;
        assert!(
            mirror
                .collections
                .keys()
                .all(|name| !name.starts_with("tmp"))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_replaced_collection_diverges_without_snapshots() {
    let (server, shop) = (MongodbTestServer::shared(), Shop::new());
    let factory = shop.factory(&server.address(), &json!({"snapshot": "never"}));
    let mut source = open(&*factory, None).await;
    shop.put(server, "staging", [1], 1);
    rename(server, (&shop, "staging"), (&shop, "orders"));
    shop.put(server, "orders", [2], 1);
    let (_, position) = read(&mut *source, 1).await;
    for source in [source, open(&*factory, Some(position)).await] {
        assert!(source.report().tables[0].diverged.is_some());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_collections_that_are_added_to_the_configuration_are_snapshotted() {
    let (server, shop, mut mirror) = (MongodbTestServer::shared(), Shop::new(), Mirror::default());
    for name in ["orders", "log_1", "log_2", "users"] {
        shop.put(server, name, 1..=2, 1);
    }
    let single = shop.factory(&server.address(), &json!({}));
    assert_exact(&mut mirror, &*single, (server, &shop), "orders").await;
    let config =
        json!({"collection": null, "collections": ["log_*"], "exclude_collections": ["*2"]});
    let logs = shop.factory(&server.address(), &config);
    assert_exact(&mut mirror, &*logs, (server, &shop), "log_1").await;
    shop.remove(server, 1);
    shop.put(server, "log_3", [1], 1);
    assert_exact(&mut mirror, &*logs, (server, &shop), "log_3").await;
    assert!(mirror.collections.keys().eq(["log_1", "log_3", "orders"]));
    assert_exact(&mut mirror, &*single, (server, &shop), "orders").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_documents_enter_and_leave_the_filter() {
    let (server, shop, mut mirror) = (MongodbTestServer::shared(), Shop::new(), Mirror::default());
    let factory = |filter| shop.factory(&server.address(), &json!({"filter": filter}));
    let large = factory(json!({"n": {"$gte": 10}}));
    shop.put(server, "orders", 1..=2, 10);
    shop.put(server, "orders", 3..=4, 1);
    mirror
        .converge(&*large, false, ("orders", &Rows::from([(1, 10), (2, 10)])))
        .await;
    shop.put(server, "orders", [1, 5], 2);
    shop.put(server, "orders", [3, 6], 11);
    let expected = Rows::from([(2, 10), (3, 11), (6, 11)]);
    mirror.converge(&*large, false, ("orders", &expected)).await;
    let expected = Rows::from([(1, 2), (5, 2)]);
    mirror
        .converge(&*factory(json!({"n": 2})), false, ("orders", &expected))
        .await;
    let error = factory(json!({"n": {"$nope": 1}}))
        .open(None, context())
        .await;
    assert_eq!(error.err().unwrap().kind(), ErrorKind::ACTION_REQUIRED);
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_lost_oplog_is_a_gap_unless_a_new_snapshot_is_wanted() {
    let server = MongodbTestServer::start_with(&["--oplogSize=1", "--syncdelay=1"]);
    let (shop, mut mirror) = (Shop::new(), Mirror::default());
    let factory = shop.factory(&server.address(), &json!({}));
    shop.put(&server, "orders", 1..=3, 1);
    assert_exact(&mut mirror, &*factory, (&server, &shop), "orders").await;
    shop.put(&server, "orders", [4], 1);
    assert_exact(&mut mirror, &*factory, (&server, &shop), "orders").await;
    let resume = async |position| factory.open(position, context()).await?.read(LIMIT).await;
    shop.remove(&server, 1);
    let gap = timeout(TIMEOUT, async {
        loop {
            let filler = doc! {"insert": "filler", "documents": [{"x": "x".repeat(400_000)}]};
            shop.write(&server, filler);
            if let Err(error) = resume(mirror.position.clone()).await
                && error.is_gap()
            {
                return error;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    });
    let report = gap.await.expect("the oplog is truncated").report();
    assert!(report.contains("no longer in the oplog"), "{report}");
    let factory = shop.factory(&server.address(), &json!({"snapshot": "when_needed"}));
    assert_exact(&mut mirror, &*factory, (&server, &shop), "orders").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts a sharded cluster"]
async fn i12_copy_follows_chunks_and_documents_between_shards() {
    let [router, _config, _shard] = MongodbTestServer::start_sharded();
    let (shop, mut mirror) = (Shop::new(), Mirror::default());
    let namespace = format!("{}.orders", shop.0);
    router.run(
        "admin",
        doc! {"enableSharding": &shop.0, "primaryShard": "config"},
    );
    shop.put(&router, "orders", 1..=10, 1);
    shop.put(&router, "orders", 11..=20, 100);
    shop.write(
        &router,
        doc! {"createIndexes": "orders", "indexes": [{"key": {"n": 1}, "name": "n"}]},
    );
    let factory = shop.factory(&router.address(), &json!({}));
    assert_exact(&mut mirror, &*factory, (&router, &shop), "orders").await;
    router.run(
        "admin",
        doc! {"shardCollection": &namespace, "key": {"n": 1}},
    );
    router.run("admin", doc! {"split": &namespace, "middle": {"n": 50}});
    router.run(
        "admin",
        doc! {"moveChunk": &namespace, "find": {"n": 100}, "to": "other"},
    );
    let session = Binary {
        subtype: BinarySubtype::Uuid,
        bytes: vec![7; 16],
    };
    let on_other_shard = doc! {"_id": 30_i64, "n": 100_i64};
    let insert = doc! {"insert": "orders", "documents": [on_other_shard]};
    shop.write(&router, insert);
    // Changing a shard key moves the document, in either direction.
    for (id, from, to) in [(1_i64, 1, 101_i64), (2, 1, 102), (30, 100, 3)] {
        let update = doc! {"q": {"_id": id, "n": from}, "u": {"$set": {"n": to}}};
        let command = doc! {"update": "orders", "updates": [update], "lsid": {"id": session.clone()}, "txnNumber": id};
        shop.write(&router, command);
    }
    shop.write(
        &router,
        doc! {"insert": "orders", "documents": [{"_id": 21_i64, "n": 1_i64}]},
    );
    assert_exact(&mut mirror, &*factory, (&router, &shop), "orders").await;
    // A snapshot sees no orphans, and resumes in the order of IDs across shards.
    let (mut mirror, limit) = (
        Mirror::default(),
        hermod_sdk::ReadLimit {
            messages: 5,
            ..LIMIT
        },
    );
    let mut source = open(&*factory, None).await;
    while mirror.collections.is_empty() {
        mirror.read(&mut *source, limit).await.unwrap();
    }
    assert_exact(&mut mirror, &*factory, (&router, &shop), "orders").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: waits for two elections in a replica set"]
async fn frozen_primary_is_left_without_waiting_for_a_timeout() {
    let members = MongodbTestServer::start_replica_set();
    let (primary, others): (Vec<_>, Vec<_>) =
        members.iter().partition(|member| member.is_primary());
    let (shop, mut mirror) = (Shop::new(), Mirror::default());
    let hosts = format!(
        "127.0.0.1:{},{}",
        hermod_testkit::free_port(),
        others[0].address()
    );
    // Only noticing the election can end the wait in time.
    let patient = json!({"timeout_ms": 3_600_000, "connect_timeout_ms": 600_000});
    shop.put(primary[0], "orders", [1], 1);
    let secondary = shop.factory(&hosts, &json!({"read_preference": "secondary"}));
    read(&mut *open(&*secondary, None).await, 1).await;
    let factory = shop.factory(&hosts, &patient);
    let mut source = open(&*factory, None).await;
    while mirror.collections.is_empty() {
        mirror.read(&mut *source, LIMIT).await.unwrap();
    }
    let mut sink = super::open(&*super::factory(&hosts, "copy", &patient)).await;
    let batch = super::batch([hermod_sdk::Message::new("a", "{}")]);
    sink.write(&batch).await.unwrap();
    primary[0].freeze();
    let interrupted = async { while mirror.read(&mut *source, LIMIT).await.is_ok() {} };
    let both = timeout(TIMEOUT, async {
        tokio::join!(interrupted, sink.write(&batch))
    });
    both.await.expect("the new primary is noticed").1.unwrap();
    let elected = others.iter().find(|member| member.is_primary()).unwrap();
    shop.put(elected, "orders", [2], 1);
    assert_exact(&mut mirror, &*factory, (elected, &shop), "orders").await;
}
