//! Migration of store contents between every pair of backends.

use std::{path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::{
    LeaseOwner, MemoryStore, MetadataState, ObjectKey, ObjectKind, ObjectPrecondition, RaftOptions,
    RaftStore, SqlStore, SqlStoreDialect, SqliteStore, SqliteStoreOptions, Store, StoreArchive,
    StoreOperation, StoreTransaction,
    channel::{RpcChannel, RpcError, RpcRequest},
};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};

use crate::conformance::entry;

struct UnreachableChannel;

#[async_trait]
impl RpcChannel for UnreachableChannel {
    async fn call(&self, address: &str, _: RpcRequest, _: Duration) -> Result<Bytes, RpcError> {
        Err(RpcError::Unreachable {
            address: address.to_owned(),
            reason: "there is nobody".to_owned(),
        })
    }
}

/// Imports `state` into a new store of the given backend and returns the store with its contents.
async fn import_into(
    backend: usize,
    directory: &Path,
    state: &MetadataState,
) -> (Arc<dyn Store>, MetadataState) {
    let store: Arc<dyn Store> = match backend {
        0 => {
            RaftStore::bootstrap(directory, ("n1", None), state)
                .await
                .unwrap();
            let options = RaftOptions::new(directory, "n1", Arc::new(UnreachableChannel));
            let raft = RaftStore::open(options).await.unwrap();
            raft.ready().await.unwrap();
            raft
        }
        1 => {
            let options = SqliteStoreOptions::new(directory);
            SqliteStore::found(options.clone(), state, None)
                .await
                .unwrap();
            let replaced = Some(state.revision());
            SqliteStore::found(options.clone(), state, replaced)
                .await
                .unwrap();
            Arc::new(SqliteStore::open(options).await.unwrap())
        }
        backend => {
            let (dialect, address) = if backend == 2 {
                let database = Box::leak(Box::new(PostgresTestServer::shared().database()));
                (SqlStoreDialect::Postgres, database.url())
            } else {
                let database = Box::leak(Box::new(MariaDbTestServer::shared().database()));
                (SqlStoreDialect::MySql, database.url())
            };
            SqlStore::found(dialect, &address, state, None)
                .await
                .unwrap();
            let error = SqlStore::found(dialect, &address, state, None)
                .await
                .unwrap_err();
            assert!(error.to_string().contains("not empty"), "{error}");
            // A non-empty store can be replaced if its current revision is supplied.
            let replaced = Some(state.revision());
            SqlStore::found(dialect, &address, state, replaced)
                .await
                .unwrap();
            Arc::new(SqlStore::open(dialect, &address, false).await.unwrap())
        }
    };
    let imported = store.copy().await.unwrap();
    (store, imported)
}

async fn write_changes(store: &dyn Store, name: &str) {
    let put = StoreTransaction::new()
        .put(
            ObjectKey::new(ObjectKind::Workflow, name),
            ObjectPrecondition::Absent,
            vec![0, 0xff],
        )
        .put(
            ObjectKey::new(ObjectKind::Setting, "a"),
            ObjectPrecondition::Any,
            name.to_owned(),
        )
        .record(entry("ann", "save", name));
    let lease = StoreOperation::Acquire {
        lease: format!("workflow/{name}").into(),
        owner: LeaseOwner {
            node: u64::MAX - 3,
            start: 1 << 63,
        },
        ttl_ms: 60_000,
    };
    let responses = store.submit(vec![StoreOperation::Commit(put), lease]).await;
    assert_eq!(responses.unwrap().len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn state_migrates_between_every_pair_of_backends() {
    let directory = tempfile::tempdir().unwrap();
    let memory = MemoryStore::new();
    write_changes(&memory, "first").await;
    let mut state = memory.copy().await.unwrap();
    // This route visits every ordered pair of backends once.
    let route = [0, 1, 0, 2, 0, 3, 1, 2, 1, 3, 2, 3, 0];
    for (step, backend) in route.into_iter().enumerate() {
        let mut file = Vec::new();
        StoreArchive::new("raft 1", state.clone())
            .write(&mut file)
            .unwrap();
        let archived = StoreArchive::read(&*file).unwrap().state;
        assert_eq!(archived, state);
        let (store, imported) =
            import_into(backend, &directory.path().join(step.to_string()), &archived).await;
        assert_eq!(imported, state, "step {step}, to {backend}");
        write_changes(&*store, &format!("step-{step}")).await;
        state = store.copy().await.unwrap();
        store.close().await;
    }
    assert_eq!(state.entry_count(), 14);
}
