//! Kills the database server while nodes are writing and checks that every reported outcome is
//! accurate.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, OperationOutcome, ReadConsistency,
    SqlStore, SqlStoreDialect, Store, StoreErrorKind, StoreOperation, StoreTransaction,
};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer, wait_for_async};
use tokio::task::JoinSet;

use super::open;

/// A database server that can be killed and restarted.
trait KillableServer {
    const DIALECT: SqlStoreDialect;
    fn start() -> Self;
    fn address(&self) -> String;
    fn die(&mut self);
    fn rise(&mut self);
}

macro_rules! server {
    ($server:ty, $dialect:expr) => {
        impl KillableServer for $server {
            const DIALECT: SqlStoreDialect = $dialect;
            fn start() -> Self {
                Self::start()
            }
            fn address(&self) -> String {
                self.url()
            }
            fn die(&mut self) {
                self.kill();
            }
            fn rise(&mut self) {
                self.restart();
            }
        }
    };
}

server!(PostgresTestServer, SqlStoreDialect::Postgres);
server!(MariaDbTestServer, SqlStoreDialect::MySql);

/// Writes objects in a loop. Returns each key with its reported outcome: whether it was written, or
/// `None` if unknown.
async fn write(
    store: Arc<SqlStore>,
    node: usize,
    stop: Arc<AtomicBool>,
) -> Vec<(ObjectKey, Option<bool>)> {
    let mut written = Vec::new();
    while !stop.load(Ordering::SeqCst) {
        let key = ObjectKey::new(ObjectKind::Setting, format!("{node}-{}", written.len()));
        let put = StoreTransaction::new().put(key.clone(), ObjectPrecondition::Absent, "{}");
        let response = store.submit(vec![StoreOperation::Commit(put)]).await;
        let exists = match response {
            Ok(responses) => {
                // The key is new, so a conflict would mean the write was applied twice.
                assert!(
                    matches!(responses[..], [OperationOutcome::Committed { .. }]),
                    "{responses:?}"
                );
                Some(true)
            }
            Err(error) => match error.kind() {
                StoreErrorKind::Unavailable => Some(false),
                StoreErrorKind::Unknown => None,
                other => panic!("{other:?}: {error}"),
            },
        };
        if exists != Some(true) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        written.push((key, exists));
    }
    written
}

async fn survives_kills<S: KillableServer>() {
    let mut server = S::start();
    let address = server.address();
    let stores = [
        open(S::DIALECT, &address).await,
        open(S::DIALECT, &address).await,
    ];
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = JoinSet::new();
    for (node, store) in stores.iter().enumerate() {
        writers.spawn(write(store.clone(), node, stop.clone()));
    }
    for round in 1..5 {
        tokio::time::sleep(Duration::from_millis(300 + 130 * round)).await;
        server.die();
        let is_blocked = async || stores.iter().all(|store| !store.health().writable);
        wait_for_async("the nodes notice", is_blocked).await;
        server.rise();
        let is_writable = async || stores.iter().all(|store| store.health().writable);
        wait_for_async("the nodes recover", is_writable).await;
    }
    stop.store(true, Ordering::SeqCst);
    let mut counts = [0; 3];
    while let Some(written) = writers.join_next().await {
        for (key, exists) in written.unwrap() {
            let is_present = stores[0]
                .get(&key, ReadConsistency::Latest)
                .await
                .unwrap()
                .is_some();
            assert!(
                exists.is_none_or(|reported| reported == is_present),
                "{key}: {exists:?}"
            );
            counts[exists.map_or(2, usize::from)] += 1;
        }
    }
    let [rejected, written, unknown] = counts;
    assert!(rejected > 0 && written > 20, "{counts:?}");
    assert!(unknown <= 8, "only a commit can be in doubt: {counts:?}");
    // Each node eventually sees the writes of both.
    let range = ObjectRange::all(ObjectKind::Setting);
    let expected = stores[0]
        .list(&range, ReadConsistency::Latest)
        .await
        .unwrap();
    for store in &stores {
        wait_for_async("the node has caught up", async || {
            store.list(&range, ReadConsistency::Local).await.unwrap() == expected
        })
        .await;
    }
    for store in stores {
        store.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn i1_acknowledged_writes_survive_postgres_kills() {
    survives_kills::<PostgresTestServer>().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: repeats the scenario with another server"]
async fn i1_acknowledged_writes_survive_mariadb_kills() {
    survives_kills::<MariaDbTestServer>().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: outlasts the commit timeout"]
async fn i1_long_stalled_commit_is_applied_once() {
    let server = PostgresTestServer::start();
    let store = open(SqlStoreDialect::Postgres, &server.url()).await;
    let alter_system = |sql: &str| {
        server.psql(sql);
        server.psql("SELECT pg_reload_conf()");
    };
    // Every commit now waits for a standby that never connects.
    alter_system("ALTER SYSTEM SET synchronous_standby_names = 'nobody'");
    let put = StoreTransaction::new().put(
        ObjectKey::new(ObjectKind::Setting, "a"),
        ObjectPrecondition::Absent,
        "{}",
    );
    let writing = store.submit(vec![StoreOperation::Commit(put)]);
    let standby = async {
        // Longer than the node's commit timeout.
        tokio::time::sleep(Duration::from_secs(17)).await;
        alter_system("ALTER SYSTEM RESET synchronous_standby_names");
    };
    let (responses, ()) = tokio::join!(writing, standby);
    let responses = responses.unwrap();
    assert!(
        matches!(responses[..], [OperationOutcome::Committed { .. }]),
        "{responses:?}"
    );
    store.close().await;
}
