//! Leases (I5).

use hermod_storage::{LeaseOwner, OperationOutcome, OperationRejection, ReadConsistency};
use hermod_testkit::wait_for;

use super::{
    A, B, LONG_MS, StoreFixture, acquire, acquire_ok, is_held, is_stale, release, renew, submit_one,
};

const SHORT_MS: u64 = 1_000;

pub(super) async fn acquire_grants_exclusive_lease(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    assert_eq!(
        store.lease("l", ReadConsistency::Latest).await.unwrap(),
        None
    );
    let before_ms = store.now_ms();
    let grant = acquire_ok(&*store, "l", &A, LONG_MS).await;
    // The epoch is at least the grant time, so a recreated store does not start below the old
    // store's epochs.
    assert!(grant.epoch >= before_ms);
    assert_eq!((grant.since, grant.stolen_from), (grant.epoch, None));
    assert!(grant.until_ms >= before_ms + LONG_MS);
    let row = store
        .lease("l", ReadConsistency::Local)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (&*row.name, row.owner.as_ref(), row.node),
        ("l", Some(&A), A.node)
    );
    assert_eq!(
        (row.epoch, row.since, row.until_ms),
        (grant.epoch, grant.since, grant.until_ms)
    );
    let response = submit_one(&*store, acquire("l", &B, LONG_MS)).await;
    assert_eq!(
        response,
        OperationOutcome::Refused(OperationRejection::Held(row))
    );
    acquire_ok(&*store, "other", &B, LONG_MS).await;
}

pub(super) async fn i5_expired_lease_is_stolen_under_higher_epoch(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let first = acquire_ok(&*store, "l", &A, SHORT_MS).await;
    let second = loop {
        match submit_one(&*store, acquire("l", &B, LONG_MS)).await {
            OperationOutcome::Granted(grant) => break grant,
            // The lease is never granted before it expires.
            response => assert!(is_held(&response), "{response:?}"),
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    };
    assert!(
        second.until_ms - LONG_MS >= first.until_ms,
        "stolen before expiry"
    );
    assert!(second.epoch > first.epoch);
    assert_eq!(
        (second.since, second.stolen_from),
        (second.epoch, Some(A.node))
    );
    assert!(is_stale(
        &submit_one(&*store, renew("l", &A, first.epoch, LONG_MS)).await
    ));
    // A release by a non-owner has no effect.
    assert_eq!(
        submit_one(&*store, release("l", &A, first.epoch)).await,
        OperationOutcome::Released
    );
    let row = store
        .lease("l", ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(row.owner, Some(B));
}

pub(super) async fn i5_renewal_requires_matching_owner_and_epoch(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let absent = submit_one(&*store, renew("l", &A, 1, LONG_MS)).await;
    let lease = "l".into();
    assert_eq!(
        absent,
        OperationOutcome::Refused(OperationRejection::Stale { lease, epoch: 0 })
    );
    let grant = acquire_ok(&*store, "l", &A, LONG_MS / 2).await;
    let OperationOutcome::Renewed { until_ms } =
        submit_one(&*store, renew("l", &A, grant.epoch, LONG_MS)).await
    else {
        panic!("not renewed");
    };
    assert!(until_ms > grant.until_ms);
    // Renewing with a shorter TTL does not shorten the lease.
    let shorter = submit_one(&*store, renew("l", &A, grant.epoch, SHORT_MS)).await;
    assert_eq!(shorter, OperationOutcome::Renewed { until_ms });
    let restarted = LeaseOwner { start: 2, ..A };
    for (owner, epoch) in [
        (&A, grant.epoch - 1),
        (&A, grant.epoch + 1),
        (&B, grant.epoch),
        (&restarted, grant.epoch),
    ] {
        let response = submit_one(&*store, renew("l", owner, epoch, LONG_MS)).await;
        let lease = "l".into();
        let epoch = grant.epoch;
        assert_eq!(
            response,
            OperationOutcome::Refused(OperationRejection::Stale { lease, epoch })
        );
    }
    let row = store
        .lease("l", ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((row.epoch, row.until_ms), (grant.epoch, until_ms));
}

pub(super) async fn expired_lease_is_renewable_until_taken_over(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let grant = acquire_ok(&*store, "l", &A, SHORT_MS).await;
    // A case must be `Send`, which the compiler cannot prove for an async closure.
    let clock = fixture.store();
    let expiry = move || wait_for("the lease expires", || clock.now_ms() > grant.until_ms);
    tokio::task::spawn_blocking(expiry).await.unwrap();
    let response = submit_one(&*store, renew("l", &A, grant.epoch, LONG_MS)).await;
    assert!(
        matches!(response, OperationOutcome::Renewed { until_ms } if until_ms > grant.until_ms)
    );
    assert!(is_held(
        &submit_one(&*store, acquire("l", &B, LONG_MS)).await
    ));
}

pub(super) async fn release_frees_lease(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    assert_eq!(
        submit_one(&*store, release("l", &A, 1)).await,
        OperationOutcome::Released
    );
    assert_eq!(
        store.lease("l", ReadConsistency::Latest).await.unwrap(),
        None
    );
    let first = acquire_ok(&*store, "l", &A, LONG_MS).await;
    for (owner, epoch) in [(&B, first.epoch), (&A, first.epoch + 1)] {
        assert_eq!(
            submit_one(&*store, release("l", owner, epoch)).await,
            OperationOutcome::Released
        );
        assert!(is_held(
            &submit_one(&*store, acquire("l", &B, LONG_MS)).await
        ));
    }
    assert_eq!(
        submit_one(&*store, release("l", &A, first.epoch)).await,
        OperationOutcome::Released
    );
    let row = store
        .lease("l", ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (row.owner, row.node, row.epoch),
        (None, A.node, first.epoch)
    );
    assert!(is_stale(
        &submit_one(&*store, renew("l", &A, first.epoch, LONG_MS)).await
    ));
    let second = acquire_ok(&*store, "l", &B, LONG_MS).await;
    // The lease was released, not stolen.
    assert_eq!(second.stolen_from, None);
    assert!(second.epoch > first.epoch);
    assert_eq!(second.since, second.epoch);
}

pub(super) async fn i5_restarted_node_reacquires_its_lease(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let first = acquire_ok(&*store, "l", &A, LONG_MS).await;
    let restarted = LeaseOwner { start: 2, ..A };
    let second = acquire_ok(&*store, "l", &restarted, LONG_MS).await;
    assert!(second.epoch > first.epoch);
    assert_eq!((second.since, second.stolen_from), (first.since, None));
    // The process from before the restart is fenced.
    assert!(is_held(
        &submit_one(&*store, acquire("l", &A, LONG_MS)).await
    ));
    assert!(is_stale(
        &submit_one(&*store, renew("l", &A, first.epoch, LONG_MS)).await
    ));
    // Ownership is continuous if the same node releases and reacquires the lease, but not if
    // another node holds it in between.
    submit_one(&*store, release("l", &restarted, second.epoch)).await;
    let third = acquire_ok(&*store, "l", &restarted, LONG_MS).await;
    assert_eq!(third.since, first.since);
    submit_one(&*store, release("l", &restarted, third.epoch)).await;
    let other = acquire_ok(&*store, "l", &B, LONG_MS).await;
    submit_one(&*store, release("l", &B, other.epoch)).await;
    let regained = acquire_ok(&*store, "l", &restarted, LONG_MS).await;
    assert_eq!(regained.since, regained.epoch);
    assert!(regained.epoch > other.epoch && other.epoch > third.epoch);
}

pub(super) async fn i5_epochs_increase_across_reopen(fixture: &mut dyn StoreFixture) {
    let mut last = 0;
    for round in 0..3 {
        let store = fixture.store();
        let grant = acquire_ok(&*store, "l", &A, LONG_MS).await;
        assert!(grant.epoch > last, "round {round}");
        last = grant.epoch;
        assert!(is_held(
            &submit_one(&*store, acquire("l", &B, LONG_MS)).await
        ));
        drop(store);
        if !fixture.reopen().await {
            return;
        }
        let row = fixture
            .store()
            .lease("l", ReadConsistency::Latest)
            .await
            .unwrap()
            .unwrap();
        assert_eq!((row.owner, row.epoch), (Some(A), last));
    }
}

pub(super) async fn lease_rows_are_never_deleted(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    for name in ["b", "a", "ü/1", "c\0d"] {
        let grant = acquire_ok(&*store, name, &A, LONG_MS).await;
        submit_one(&*store, release(name, &A, grant.epoch)).await;
    }
    for consistency in [ReadConsistency::Local, ReadConsistency::Latest] {
        let rows = store.leases(consistency).await.unwrap();
        let names: Vec<_> = rows.iter().map(|row| &*row.name).collect();
        assert_eq!(names, ["a", "b", "c\0d", "ü/1"]);
        assert!(
            rows.iter()
                .all(|row| row.owner.is_none() && row.node == A.node)
        );
        let wanted = ["ü/1", "none", "b"].map(Into::into);
        let mut found = store.leases_named(&wanted, consistency).await.unwrap();
        found.sort_by(|a, b| a.name.cmp(&b.name));
        assert_eq!(found, [rows[1].clone(), rows[3].clone()]);
        assert_eq!(store.leases_named(&[], consistency).await.unwrap(), []);
    }
}
