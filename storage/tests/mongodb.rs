//! The MongoDB store, against a real replica set.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bson::doc;
use hermod_storage::{
    MongodbStore, ReadConsistency, SqlOpenError, Store, StoreErrorKind, StoreOperation,
};
use hermod_testkit::MongodbTestServer;

use crate::conformance::{self, FixtureFactory, StoreFixture};

fn new_database() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    format!(
        "mongodb://{}/store{}",
        MongodbTestServer::shared().address(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}

async fn open(uri: &str) -> Arc<MongodbStore> {
    Arc::new(MongodbStore::open(uri, true).await.unwrap())
}

struct MongodbFactory;

struct MongodbFixture {
    uri: String,
    store: Arc<MongodbStore>,
}

#[async_trait]
impl FixtureFactory for MongodbFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        let uri = new_database();
        Box::new(MongodbFixture {
            store: open(&uri).await,
            uri,
        })
    }
}

#[async_trait]
impl StoreFixture for MongodbFixture {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) -> bool {
        self.store.close().await;
        self.store = open(&self.uri).await;
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mongodb_conforms() {
    conformance::run("mongodb", MongodbFactory).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_starts_create_one_store() {
    let uri = new_database();
    assert!(matches!(
        MongodbStore::open(&uri, false).await,
        Err(SqlOpenError::Missing)
    ));
    let opened = futures_util::future::join_all((0..4).map(|_| open(&uri))).await;
    assert_eq!(opened.iter().filter(|store| store.is_new()).count(), 1);
    assert!(opened.iter().all(|store| store.id() == opened[0].id()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_of_a_dead_node_does_not_block_the_others() {
    let uri = new_database();
    let store = open(&uri).await;
    let started = Instant::now();
    // What a node leaves behind that is killed right after taking the lock.
    let client = mongodb::Client::with_uri_str(&uri).await.unwrap();
    let (database, mut session) = (
        client.default_database().unwrap(),
        client.start_session().await.unwrap(),
    );
    database.run_command(doc! {"insert": "hermod_writers", "documents": [{"_id": session.id(), "at": bson::DateTime::now()}]}).await.unwrap();
    session.start_transaction().await.unwrap();
    let lock =
        doc! {"findAndModify": "hermod_meta", "query": {}, "update": {"$inc": {"transactions": 1}}};
    database
        .run_command(lock)
        .session(&mut session)
        .await
        .unwrap();

    store
        .submit(vec![StoreOperation::TrimJournal { first: 0 }])
        .await
        .unwrap();
    assert!(
        started.elapsed() >= Duration::from_secs(2),
        "a living node gets time to commit"
    );
    assert!(session.commit_transaction().await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: repeats the scenario with another server"]
async fn i1_acknowledged_writes_of_two_nodes_survive_the_loss_of_the_primary() {
    let mut members = MongodbTestServer::start_replica_set();
    let hosts: Vec<_> = members.iter().map(MongodbTestServer::address).collect();
    let uri = format!("mongodb://{}/hermod?w=1", hosts.join(","));
    let nodes = [open(&uri).await, open(&uri).await];
    let write = |node: usize| {
        let store = nodes[node].clone();
        async move {
            let mut acknowledged = Vec::new();
            for attempt in 0.. {
                let name = format!("{node}-{attempt}");
                match store
                    .submit(vec![StoreOperation::Acquire {
                        lease: name.clone().into(),
                        owner: hermod_storage::LeaseOwner { node: 1, start: 1 },
                        ttl_ms: 60_000,
                    }])
                    .await
                {
                    Ok(_) => acknowledged.push(name),
                    Err(error) => assert_ne!(error.kind(), StoreErrorKind::Stopped, "{error}"),
                }
                if acknowledged.len() == 60 {
                    break;
                }
            }
            acknowledged
        }
    };
    let fault = async {
        while nodes[0]
            .leases(ReadConsistency::Latest)
            .await
            .unwrap()
            .len()
            < 10
        {
            tokio::task::yield_now().await;
        }
        members
            .iter_mut()
            .find(|member| member.is_primary())
            .unwrap()
            .kill();
    };
    let (first, second, ()) = tokio::join!(write(0), write(1), fault);
    for acknowledged in [first, second] {
        let names: Vec<_> = acknowledged.into_iter().map(Into::into).collect();
        assert_eq!(
            nodes[1]
                .leases_named(&names, ReadConsistency::Latest)
                .await
                .unwrap()
                .len(),
            60
        );
    }
}

#[tokio::test]
async fn i10_errors_and_masked_connection_strings_omit_secrets() {
    let standalone = MongodbTestServer::start_standalone();
    for (uri, reason) in [
        (
            format!("mongodb://{}/", standalone.address()),
            "rs.initiate()",
        ),
        (
            format!("mongodb://a:hunter2@{}/", standalone.address()),
            "rejected the login",
        ),
        ("mongodb://a:hunter2@x@host/".to_owned(), "not valid"),
    ] {
        let error = MongodbStore::open(&uri, true)
            .await
            .unwrap_err()
            .to_string();
        assert!(
            error.contains(reason) && !error.contains("hunter2"),
            "{error}"
        );
    }
    for uri in [
        "mongodb://a:hunter2@h1:1,h2:2/db?tlsCertificateKeyFilePassword=hunter2&w=1",
        "mongodb+srv://a:hunter2@h/",
    ] {
        let masked = MongodbStore::mask_uri(uri);
        assert!(
            !masked.contains("hunter2") && masked.contains("@h"),
            "{masked}"
        );
    }
}
