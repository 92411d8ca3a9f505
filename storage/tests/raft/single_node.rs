//! Single-node clusters.

use std::{path::Path, sync::Arc};

use hermod_storage::{
    AuditEntryDraft, AuditQuery, LeaseOwner, ObjectKey, ObjectKind, ObjectPrecondition,
    ObjectRange, OperationOutcome, RaftOptions, RaftStore, ReadConsistency, Store, StoreErrorKind,
    StoreEvent, StoreOperation, StoreRole, StoreTransaction,
};

use super::{network::SimulatedNetwork, open_unlocked};

async fn open(dir: &Path) -> Arc<RaftStore> {
    let network = Arc::new(SimulatedNetwork::default());
    let options = RaftOptions::new(dir, "one", network.endpoint("one:1"));
    open_unlocked(&options).await.unwrap()
}

fn put(id: &str, document: &'static str) -> StoreOperation {
    let key = ObjectKey::new(ObjectKind::Workflow, id);
    let draft = AuditEntryDraft {
        action: "workflow.put".into(),
        ..AuditEntryDraft::default()
    };
    StoreOperation::Commit(
        StoreTransaction::new()
            .put(key, ObjectPrecondition::Any, document)
            .record(draft),
    )
}

#[tokio::test]
async fn acknowledged_writes_survive_restart() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path()).await;
    let id = (store.id(), store.cluster());
    assert_eq!(store.health().role, StoreRole::Leader);
    assert!(store.health().writable);
    let mut watch = store.watch();
    let owner = LeaseOwner { node: 1, start: 1 };
    let acquire = StoreOperation::Acquire {
        lease: "w".into(),
        owner: owner.clone(),
        ttl_ms: 10_000,
    };
    let responses = store
        .submit(vec![put("a", "1"), acquire.clone(), put("b", "2")])
        .await
        .unwrap();
    let OperationOutcome::Granted(grant) = &responses[1] else {
        panic!("not granted: {responses:?}");
    };
    assert_eq!(watch.changed().await.len(), 3);
    store.close().await;
    let closed = store.submit(vec![put("c", "3")]).await.unwrap_err();
    assert_eq!(closed.kind(), StoreErrorKind::Stopped);
    drop(store);

    let store = open(dir.path()).await;
    assert_eq!((store.id(), store.cluster()), id);
    let range = ObjectRange::all(ObjectKind::Workflow);
    let objects = store.list(&range, ReadConsistency::Latest).await.unwrap();
    let documents: Vec<_> = objects.iter().map(|object| &*object.document).collect();
    assert_eq!(documents, [b"1", b"2"]);
    let lease = store
        .lease("w", ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((lease.epoch, lease.owner), (grant.epoch, Some(owner)));
    let entries = store
        .entries(&AuditQuery::default(), ReadConsistency::Local)
        .await;
    assert_eq!(entries.unwrap().len(), 2);
    let reacquired = store.submit(vec![acquire]).await.unwrap();
    assert!(matches!(&reacquired[0], OperationOutcome::Granted(next) if next.epoch > grant.epoch));
    store.close().await;
}

#[tokio::test]
async fn dropping_store_behaves_like_crash() {
    let dir = tempfile::tempdir().unwrap();
    for round in 0..3_u32 {
        // The dropped store's tasks release the directory shortly afterward.
        let store = open(dir.path()).await;
        let objects = store
            .list(
                &ObjectRange::all(ObjectKind::Workflow),
                ReadConsistency::Latest,
            )
            .await;
        assert_eq!(objects.unwrap().len() as u32, round);
        let id = format!("w{round}");
        store.submit(vec![put(&id, "x")]).await.unwrap();
    }
}

#[tokio::test]
async fn concurrent_writers_each_get_their_own_response() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path()).await;
    let mut writers = tokio::task::JoinSet::new();
    for writer in 0..64 {
        let store = Arc::clone(&store);
        writers.spawn(async move {
            for round in 0..20 {
                let key = ObjectKey::new(ObjectKind::Setting, format!("{writer}/{round}"));
                let put = StoreTransaction::new().put(key.clone(), ObjectPrecondition::Absent, "x");
                let responses = store
                    .submit(vec![StoreOperation::Commit(put)])
                    .await
                    .unwrap();
                let OperationOutcome::Committed { revision } = responses[0] else {
                    panic!("rejected: {responses:?}");
                };
                let object = store
                    .get(&key, ReadConsistency::Local)
                    .await
                    .unwrap()
                    .unwrap();
                assert_eq!(object.version, revision);
            }
        });
    }
    while let Some(result) = writers.join_next().await {
        result.unwrap();
    }
    let last_index = store.status().last_log.unwrap();
    assert!(
        last_index < 64 * 20,
        "commands were batched into {last_index} entries"
    );
    store.close().await;
}

#[tokio::test]
async fn snapshots_allow_log_purge_without_data_loss() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let options = RaftOptions {
        snapshot_bytes: 1 << 20,
        log_bytes: 1 << 20,
        ..RaftOptions::new(dir.path(), "one", network.endpoint("one:1"))
    };
    let store = open_unlocked(&options).await.unwrap();
    let document = vec![b'x'; 200 << 10];
    for round in 0..40 {
        let key = ObjectKey::new(ObjectKind::Setting, format!("{}", round % 8));
        let put = StoreTransaction::new().put(key, ObjectPrecondition::Any, document.clone());
        store
            .submit(vec![StoreOperation::Commit(put)])
            .await
            .unwrap();
    }
    super::wait_until("the log is purged", || {
        store.status().purged.is_some_and(|purged| purged > 10)
    })
    .await;
    store.close().await;
    drop(store);
    let store = open_unlocked(&options).await.unwrap();
    let objects = store
        .list(
            &ObjectRange::all(ObjectKind::Setting),
            ReadConsistency::Latest,
        )
        .await;
    let objects = objects.unwrap();
    assert_eq!(objects.len(), 8);
    assert!(objects.iter().all(|object| object.document == document));
    store.close().await;
}

#[tokio::test]
async fn i9_rejects_oversized_submission() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path()).await;
    let many = vec![put("a", "x"); 1_025];
    let error = store.submit(many).await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Invalid);
    assert!(store.submit(Vec::new()).await.unwrap().is_empty());
    store.close().await;
}

#[tokio::test]
async fn watch_reports_only_later_changes() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path()).await;
    store.submit(vec![put("a", "1")]).await.unwrap();
    let mut watch = store.watch();
    store.submit(vec![put("b", "1")]).await.unwrap();
    let events = watch.changed().await;
    assert!(
        matches!(&events[..], [StoreEvent::Object { key, .. }] if key.id == "b"),
        "{events:?}"
    );
    store.close().await;
}
