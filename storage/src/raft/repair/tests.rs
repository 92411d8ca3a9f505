use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tempfile::TempDir;

use super::*;
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, RaftOptions, ReadConsistency, Store,
    StoreTransaction,
    channel::{RpcChannel, RpcError, RpcRequest},
    registry::MetadataRegistry,
};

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

async fn open(dir: &Path) -> Result<Arc<RaftStore>, RaftError> {
    RaftStore::open(RaftOptions::new(dir, "n1", Arc::new(UnreachableChannel))).await
}

fn key(id: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, id)
}

async fn put(
    raft: &Arc<RaftStore>,
    id: &str,
    expect: ObjectPrecondition,
    document: &str,
) -> Revision {
    let registry = MetadataRegistry::new(raft.clone());
    let transaction = StoreTransaction::new().put(key(id), expect, document.to_owned());
    registry.commit(transaction).await.unwrap()
}

async fn document(raft: &RaftStore, id: &str) -> Option<String> {
    let object = raft.get(&key(id), ReadConsistency::Latest).await.unwrap()?;
    Some(String::from_utf8(object.document.to_vec()).unwrap())
}

/// Creates a single-member store with a few objects, each updated once with a version check.
async fn populated_store() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let raft = open(&dir.path().join("store")).await.unwrap();
    for id in ["a", "b", "c"] {
        let version = put(
            &raft,
            id,
            ObjectPrecondition::Absent,
            &format!("first-{id}"),
        )
        .await;
        put(
            &raft,
            id,
            ObjectPrecondition::Version(version),
            &format!("second-{id}"),
        )
        .await;
    }
    raft.close().await;
    dir
}

/// Flips a bit in the record that contains `text`.
fn corrupt_record(dir: &TempDir, text: &str) {
    for file in fs::read_dir(dir.path().join("store/log")).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let mut windows = bytes.windows(text.len());
        if let Some(offset) = windows.position(|window| window == text.as_bytes()) {
            bytes[offset] ^= 1;
            return fs::write(&path, bytes).unwrap();
        }
    }
    panic!("{text} not in any segment");
}

#[tokio::test]
async fn i6_repair_keeps_intact_entries_before_and_after_damage() {
    let dir = populated_store().await;
    corrupt_record(&dir, "first-b");
    let (store, copy) = (dir.path().join("store"), dir.path().join("copy"));
    assert!(
        open(&store).await.is_err(),
        "a log with a gap must not open"
    );

    let repaired = RaftStore::repair(&store, &copy).await.unwrap();
    assert_eq!(repaired.lost.len(), 1, "{repaired:?}");
    let exists = RaftStore::repair(&store, &copy).await;
    assert!(matches!(exists, Err(RaftRepairError::Exists { .. })));

    let raft = open(&copy).await.unwrap();
    for id in ["a", "b", "c"] {
        let expected = format!("second-{id}");
        assert_eq!(document(&raft, id).await, Some(expected), "{id}");
    }
    // The repaired store accepts writes and never reuses a revision.
    let before = raft
        .get(&key("c"), ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap()
        .version;
    assert!(put(&raft, "d", ObjectPrecondition::Absent, "new").await > before);
    raft.close().await;
    drop(raft);
    let raft = open(&copy).await.unwrap();
    assert_eq!(document(&raft, "d").await.as_deref(), Some("new"));
    raft.close().await;
}

#[tokio::test]
async fn repair_copies_intact_member_unchanged() {
    let dir = populated_store().await;
    let (store, copy) = (dir.path().join("store"), dir.path().join("copy"));
    let repaired = RaftStore::repair(&store, &copy).await.unwrap();
    assert_eq!(repaired.lost, []);
    let (old, new) = (open(&store).await.unwrap(), open(&copy).await.unwrap());
    assert_eq!((old.id(), old.cluster()), (new.id(), new.cluster()));
    assert_eq!(
        old.get(&key("c"), ReadConsistency::Latest).await.unwrap(),
        new.get(&key("c"), ReadConsistency::Latest).await.unwrap()
    );
    old.close().await;
    new.close().await;
}

#[tokio::test]
async fn i5_member_with_possible_peers_is_repaired_only_as_sole_member() {
    let dir = populated_store().await;
    let store = dir.path().join("store");
    let identity = RaftIdentityFile::open(&store).unwrap();
    let record = identity.record();
    // Simulate a node that has joined a cluster.
    identity.set_cluster(record.cluster, Vec::new()).unwrap();
    corrupt_record(&dir, "first-b");
    let copy = dir.path().join("copy");
    let error = RaftStore::repair(&store, &copy).await.unwrap_err();
    assert!(matches!(error, RaftRepairError::NotAlone { .. }), "{error}");
    assert!(!copy.exists() && !dir.path().join("copy.partial").exists());
    RaftStore::repair_as_sole_member(&store, &copy)
        .await
        .unwrap();
    let raft = open(&copy).await.unwrap();
    assert_eq!(document(&raft, "c").await.as_deref(), Some("second-c"));
    raft.close().await;
}

#[tokio::test]
async fn moved_or_recovered_store_keeps_all_objects_and_its_identity() {
    let dir = populated_store().await;
    let (store, moved, rebuilt) = ["store", "moved", "anew"]
        .map(|name| dir.path().join(name))
        .into();
    let old = open(&store).await.unwrap();
    let state = old.copy().await.unwrap();
    old.close().await;
    RaftStore::bootstrap(&moved, ("n1", Some(7)), &state)
        .await
        .unwrap();
    let recovered = RaftStore::recover(&store, &rebuilt).await.unwrap();
    assert_eq!(recovered.lost, []);
    for path in [&moved, &rebuilt] {
        let raft = open(path).await.unwrap();
        assert_ne!(raft.cluster(), old.cluster());
        let copied = raft.copy().await.unwrap();
        let original_objects = state.all_objects();
        assert!(
            original_objects.eq(copied
                .all_objects()
                .filter(|object| *object.key.id != *IDENTITY))
        );
        put(&raft, "d", ObjectPrecondition::Absent, "new").await;
        raft.close().await;
        drop(raft);
        let raft = open(path).await.unwrap();
        assert_eq!(document(&raft, "d").await.as_deref(), Some("new"));
        let name = document(&raft, IDENTITY).await;
        let expected = format!("{{\"store\":\"raft {:016x}\"}}", old.cluster());
        assert_eq!(name, (path == &rebuilt).then_some(expected));
        raft.close().await;
    }
}
