//! Concurrent access.

use std::sync::Arc;

use hermod_storage::{
    LeaseOwner, ObjectPrecondition, OperationOutcome, OperationRejection, ReadConsistency,
    StoreErrorKind, StoreTransaction,
};
use tokio::{sync::Barrier, task::JoinSet};

use super::{LONG_MS, StoreFixture, acquire, commit, commit_ok, key, submit_one};

const TASKS: u64 = 16;

pub(super) async fn one_of_sixteen_writers_wins_each_round(fixture: &mut dyn StoreFixture) {
    const ROUNDS: usize = 20;
    let store = fixture.store();
    commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, ""),
    )
    .await;
    let barrier = Arc::new(Barrier::new(TASKS as usize));
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let (store, barrier) = (store.clone(), barrier.clone());
        tasks.spawn(async move {
            let mut won = Vec::new();
            for round in 0..ROUNDS {
                barrier.wait().await;
                let before = store
                    .get(&key("a"), ReadConsistency::Latest)
                    .await
                    .unwrap()
                    .unwrap();
                barrier.wait().await;
                let put = StoreTransaction::new().put(
                    key("a"),
                    ObjectPrecondition::Version(before.version),
                    format!("{task}"),
                );
                match commit(&*store, put).await {
                    OperationOutcome::Committed { .. } => {
                        // A writer reads its own writes, and no other task could have won this
                        // round.
                        let read = store
                            .get(&key("a"), ReadConsistency::Local)
                            .await
                            .unwrap()
                            .unwrap();
                        assert_eq!(read.document, format!("{task}"));
                        won.push(round);
                    }
                    OperationOutcome::Refused(OperationRejection::Conflict { found, .. }) => {
                        assert!(found > Some(before.version));
                    }
                    other => panic!("{other:?}"),
                }
            }
            won
        });
    }
    let mut won: Vec<_> = tasks.join_all().await.concat();
    won.sort_unstable();
    assert_eq!(won, (0..ROUNDS).collect::<Vec<_>>());
}

pub(super) async fn one_of_sixteen_contenders_acquires_lease(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let mut tasks = JoinSet::new();
    for node in 1..=TASKS {
        let store = store.clone();
        tasks.spawn(async move {
            let owner = LeaseOwner { node, start: 1 };
            submit_one(&*store, acquire("l", &owner, LONG_MS)).await
        });
    }
    let responses = tasks.join_all().await;
    let is_granted =
        |response: &&OperationOutcome| matches!(response, OperationOutcome::Granted(_));
    assert_eq!(
        responses.iter().filter(is_granted).count(),
        1,
        "{responses:?}"
    );
    let is_held_rejection = |response: &&OperationOutcome| {
        matches!(
            response,
            OperationOutcome::Refused(OperationRejection::Held(_))
        )
    };
    assert_eq!(
        responses.iter().filter(is_held_rejection).count(),
        TASKS as usize - 1
    );
}

pub(super) async fn writers_read_their_own_writes(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let store = store.clone();
        tasks.spawn(async move {
            for round in 0..20 {
                let key = key(&format!("{task}"));
                let text = format!("{round}");
                let put =
                    StoreTransaction::new().put(key.clone(), ObjectPrecondition::Any, text.clone());
                let revision = commit_ok(&*store, put).await;
                let read = store
                    .get(&key, ReadConsistency::Local)
                    .await
                    .unwrap()
                    .unwrap();
                assert_eq!((read.version, &*read.document), (revision, text.as_bytes()));
            }
        });
    }
    tasks.join_all().await;
}

pub(super) async fn closed_store_returns_stopped_error(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "1"),
    )
    .await;
    drop(store);
    // Closing only has an effect on stores that can be reopened.
    if !fixture.reopen().await {
        return;
    }
    let store = fixture.store();
    let mut tasks = JoinSet::new();
    for task in 0..TASKS {
        let store = store.clone();
        tasks.spawn(async move {
            let operation = acquire(&format!("l{task}"), &super::A, LONG_MS);
            store.submit(vec![operation]).await
        });
    }
    store.close().await;
    // Every submission accepted before the close has completed.
    for response in tasks.join_all().await {
        match response {
            Ok(responses) => assert!(matches!(responses[..], [OperationOutcome::Granted(_)])),
            Err(error) => assert_eq!(error.kind(), StoreErrorKind::Stopped),
        }
    }
    let submitted = store.submit(Vec::new()).await.unwrap_err();
    assert_eq!(submitted.kind(), StoreErrorKind::Stopped);
    let read = store
        .get(&key("a"), ReadConsistency::Latest)
        .await
        .unwrap_err();
    assert_eq!(read.kind(), StoreErrorKind::Stopped);
    assert!(!store.health().writable);
}
