//! A database connection that hangs does not hold up the writes behind it (I14).

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    MongodbStore, ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, SqlStore,
    SqlStoreDialect, Store, StoreOperation, StoreTransaction,
};
use hermod_testkit::{MariaDbTestServer, MongodbTestServer, PostgresTestServer};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    task::JoinSet,
};

/// Less than the 15 s after which a transaction is given up.
const WAIT_MAX: Duration = Duration::from_secs(12);

/// Forwards connections. For each permit, one of them swallows everything from its next commit on.
struct HangingProxy {
    url: String,
    hangs: Arc<Semaphore>,
    _task: JoinSet<()>,
}

impl HangingProxy {
    async fn before(url: &str) -> Self {
        let server = url
            .split(['/', '@'])
            .find(|part| part.starts_with("127.0.0.1:"))
            .unwrap()
            .to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = url.replace(&server, &listener.local_addr().unwrap().to_string());
        let hangs = Arc::new(Semaphore::new(0));

        let mut task = JoinSet::new();
        let permits = hangs.clone();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(&server).await.unwrap();
                connections.spawn(forward(client, server, permits.clone()));
            }
        });
        Self {
            url,
            hangs,
            _task: task,
        }
    }

    async fn assert_write_survives_a_hang(&self, store: impl Store) {
        self.hangs.add_permits(1);
        let key = ObjectKey::new(ObjectKind::Setting, "once");
        let put = StoreTransaction::new().put(key, ObjectPrecondition::Absent, "{}");
        let write = store.submit(vec![StoreOperation::Commit(put)]);

        let outcomes = tokio::time::timeout(WAIT_MAX, write)
            .await
            .unwrap()
            .unwrap();
        assert!(matches!(outcomes[..], [OperationOutcome::Committed { .. }]));
        assert_eq!(self.hangs.available_permits(), 0);
    }
}

async fn forward(mut client: TcpStream, mut server: TcpStream, hangs: Arc<Semaphore>) {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        let mut buffer = vec![0; 1 << 16];
        let mut has_written = false;
        let mut is_hung = false;
        while let Ok(length @ 1..) = from_client.read(&mut buffer).await {
            let request = String::from_utf8_lossy(&buffer[..length]).to_lowercase();
            let is_commit = request.contains("committransaction")
                || (length < 16 && request.contains("commit"));
            has_written |= request.contains("once") || request.contains("committransaction");
            is_hung |= has_written && is_commit && hangs.forget_permits(1) == 1;
            if !is_hung && to_server.write_all(&buffer[..length]).await.is_err() {
                return;
            }
        }
        if !is_hung {
            drop(to_server.shutdown().await);
        }
    };
    // Neither side learns when the other closes a connection that hangs.
    let ((), copied) = tokio::join!(requests, tokio::io::copy(&mut from_server, &mut to_client));
    drop(copied);
}

#[tokio::test]
async fn i14_sql_commit_that_hangs_is_repeated_on_another_connection() {
    let postgres = PostgresTestServer::shared().database();
    let mariadb = MariaDbTestServer::shared().database();
    for (dialect, url) in [
        (SqlStoreDialect::Postgres, postgres.url()),
        (SqlStoreDialect::MySql, mariadb.url()),
    ] {
        let proxy = HangingProxy::before(&url).await;
        let store = SqlStore::open(dialect, &proxy.url, true).await.unwrap();
        proxy.assert_write_survives_a_hang(store).await;
    }
}

#[tokio::test]
async fn i14_mongodb_commit_that_hangs_is_repeated_on_another_connection() {
    let address = MongodbTestServer::shared().address();
    let proxy =
        HangingProxy::before(&format!("mongodb://{address}/hung?directConnection=true")).await;
    let store = MongodbStore::open(&proxy.url, true).await.unwrap();
    proxy.assert_write_survives_a_hang(store).await;
}
