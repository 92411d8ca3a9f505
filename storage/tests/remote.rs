//! Runs the conformance suite against a remote store, and tests the behavior specific to it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::{
    MemoryStore, ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, ReadConsistency,
    RemoteStore, RemoteStoreServer, Store, StoreErrorKind, StoreEvent, StoreTransaction,
    channel::{RpcChannel, RpcError, RpcHandler, RpcRequest, RpcTopic},
};
use hermod_testkit::wait_for_async;

use crate::conformance::{self, FixtureFactory, StoreFixture, commit_ok, key};

/// An in-process channel that delivers calls immediately while the other node is up.
struct InProcessChannel {
    handler: Arc<RemoteStoreServer>,
    down: AtomicBool,
}

#[async_trait]
impl RpcChannel for InProcessChannel {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let (address, is_down) = (address.to_owned(), || self.down.load(Ordering::SeqCst));
        let unreachable = |address| RpcError::Unreachable {
            address,
            reason: "it is away".to_owned(),
        };
        if is_down() {
            return Err(unreachable(address));
        }
        let response = tokio::time::timeout(timeout, self.handler.handle(call, timeout)).await;
        match response {
            Ok(Ok(response)) if !is_down() => Ok(response),
            Ok(Err(reason)) => Err(RpcError::Refused { address, reason }),
            Ok(Ok(_)) | Err(_) => Err(RpcError::Unknown {
                address,
                reason: "no answer".to_owned(),
            }),
        }
    }
}

async fn open(channel: &Arc<InProcessChannel>) -> Arc<RemoteStore> {
    let call = RpcRequest {
        cluster: 1,
        from: 2,
        to: 0,
        topic: RpcTopic::Store,
        body: Bytes::new(),
    };
    Arc::new(
        RemoteStore::open(channel.clone(), "platform", call)
            .await
            .unwrap(),
    )
}

fn channel_to(store: &Arc<MemoryStore>, hidden: &'static [ObjectKind]) -> Arc<InProcessChannel> {
    Arc::new(InProcessChannel {
        handler: Arc::new(RemoteStoreServer::new(store.clone(), hidden)),
        down: AtomicBool::new(false),
    })
}

struct RemoteFactory;

#[async_trait]
impl FixtureFactory for RemoteFactory {
    async fn create(&self) -> Box<dyn StoreFixture> {
        let channel = channel_to(&Arc::new(MemoryStore::new()), &[]);
        let store = open(&channel).await;
        Box::new(RemoteFixture { channel, store })
    }
}

struct RemoteFixture {
    channel: Arc<InProcessChannel>,
    store: Arc<RemoteStore>,
}

#[async_trait]
impl StoreFixture for RemoteFixture {
    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) -> bool {
        self.store.close().await;
        self.store = open(&self.channel).await;
        true
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn remote_store_conforms() {
    conformance::run("remote", RemoteFactory).await;
}

#[tokio::test]
async fn close_waits_for_a_write_that_is_in_progress() {
    let store = open(&channel_to(&Arc::new(MemoryStore::new()), &[])).await;
    let write = StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "1");
    // On one thread, the write is committed and waits for the change feed when `close` starts.
    tokio::join!(biased; commit_ok(&*store, write), store.close());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn serves_local_reads_and_rejects_writes_while_platform_is_down() {
    let memory = Arc::new(MemoryStore::new());
    let channel = channel_to(&memory, &[]);
    let store = open(&channel).await;
    commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "1"),
    )
    .await;
    let mut watch = store.watch();
    channel.down.store(true, Ordering::SeqCst);
    let local = store.get(&key("a"), ReadConsistency::Local).await.unwrap();
    assert_eq!(local.unwrap().document, "1");
    let latest = store
        .get(&key("a"), ReadConsistency::Latest)
        .await
        .unwrap_err();
    assert_eq!(latest.kind(), StoreErrorKind::Unavailable);
    let write_error = store.submit(Vec::new()).await.unwrap_err();
    assert!(write_error.retry_after().is_some(), "{write_error}");
    assert!(!store.health().writable);
    let revision = commit_ok(
        &*memory,
        StoreTransaction::new().put(key("b"), ObjectPrecondition::Any, "2"),
    )
    .await;
    channel.down.store(false, Ordering::SeqCst);
    let events = watch.changed().await;
    let key = key("b");
    assert_eq!(events, [StoreEvent::Object { revision, key }]);
    wait_for_async("the store is writable again", async || {
        store.health().writable
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn i10_workers_cannot_access_users_or_tokens() {
    const HIDDEN_KINDS: &[ObjectKind] = &[ObjectKind::User, ObjectKind::Token];
    let memory = Arc::new(MemoryStore::new());
    let put = |kind, id| {
        StoreTransaction::new().put(ObjectKey::new(kind, id), ObjectPrecondition::Any, "secret")
    };
    commit_ok(&*memory, put(ObjectKind::User, "ann")).await;
    let store = open(&channel_to(&memory, HIDDEN_KINDS)).await;
    commit_ok(&*memory, put(ObjectKind::Token, "t")).await;
    commit_ok(&*store, put(ObjectKind::Source, "s")).await;
    for kind in HIDDEN_KINDS {
        let range = ObjectRange::all(*kind);
        assert_eq!(
            store.list(&range, ReadConsistency::Local).await.unwrap(),
            []
        );
        let error = store
            .list(&range, ReadConsistency::Latest)
            .await
            .unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Invalid);
        let operation = hermod_storage::StoreOperation::Commit(put(*kind, "bob"));
        let error = store.submit(vec![operation]).await.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Invalid);
    }
}
