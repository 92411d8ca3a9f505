//! Objects: put, get, list, delete, expectations.

use bytes::Bytes;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, OperationOutcome, OperationRejection,
    ReadConsistency, Revision, StoreTransaction, limits::NAME_BYTES_MAX,
};

use super::{StoreFixture, acquire_ok, commit, commit_ok, entry, ids, key};

fn put(id: &str, expect: ObjectPrecondition, document: &str) -> StoreTransaction {
    StoreTransaction::new().put(key(id), expect, document.to_owned())
}

pub(super) async fn get_returns_what_was_put(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    assert_eq!(
        store.get(&key("a"), ReadConsistency::Latest).await.unwrap(),
        None
    );
    let first = commit_ok(&*store, put("a", ObjectPrecondition::Any, "1")).await;
    let created = store
        .get(&key("a"), ReadConsistency::Local)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((&created.key, created.version), (&key("a"), first));
    assert_eq!(created.document, "1");
    assert_eq!(created.created_ms, created.changed_ms);
    let second = commit_ok(&*store, put("a", ObjectPrecondition::Any, "2")).await;
    for consistency in [ReadConsistency::Local, ReadConsistency::Latest] {
        let changed = store.get(&key("a"), consistency).await.unwrap().unwrap();
        assert_eq!((changed.version, &*changed.document), (second, &b"2"[..]));
        assert_eq!(changed.created_ms, created.created_ms);
        assert!(changed.changed_ms >= created.changed_ms);
    }
}

pub(super) async fn every_expectation_passes_or_conflicts(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let existing = commit_ok(&*store, put("there", ObjectPrecondition::Any, "0")).await;
    let other = Revision(existing.0 + 100);
    for (id, found, passing, failing) in [
        (
            "there",
            Some(existing),
            vec![
                ObjectPrecondition::Any,
                ObjectPrecondition::Present,
                ObjectPrecondition::Version(existing),
            ],
            vec![
                ObjectPrecondition::Absent,
                ObjectPrecondition::Version(other),
            ],
        ),
        (
            "gone",
            None,
            vec![ObjectPrecondition::Any, ObjectPrecondition::Absent],
            vec![
                ObjectPrecondition::Present,
                ObjectPrecondition::Version(existing),
            ],
        ),
    ] {
        for expect in passing {
            let check = StoreTransaction::new().check(key(id), expect);
            let response = commit(&*store, check).await;
            assert!(
                matches!(response, OperationOutcome::Committed { .. }),
                "{id} {expect:?}: {response:?}"
            );
        }
        for expect in failing {
            let conflict = OperationOutcome::Refused(OperationRejection::Conflict {
                key: key(id),
                found,
            });
            for transaction in [
                StoreTransaction::new().check(key(id), expect),
                StoreTransaction::new().delete(key(id), expect),
                put(id, expect, "never"),
            ] {
                assert_eq!(
                    commit(&*store, transaction).await,
                    conflict,
                    "{id} {expect:?}"
                );
            }
        }
    }
    let unchanged = store
        .get(&key("there"), ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (unchanged.version, &*unchanged.document),
        (existing, &b"0"[..])
    );
}

pub(super) async fn deleting_missing_object_does_not_conflict(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    commit_ok(
        &*store,
        StoreTransaction::new().delete(key("a"), ObjectPrecondition::Any),
    )
    .await;
    let first = commit_ok(&*store, put("a", ObjectPrecondition::Absent, "1")).await;
    commit_ok(
        &*store,
        StoreTransaction::new().delete(key("a"), ObjectPrecondition::Version(first)),
    )
    .await;
    assert_eq!(
        store.get(&key("a"), ReadConsistency::Latest).await.unwrap(),
        None
    );
    // A recreated object is a new object, with a new version and a new creation time.
    let recreated = commit_ok(&*store, put("a", ObjectPrecondition::Absent, "2")).await;
    assert!(recreated > first);
    let created = store
        .get(&key("a"), ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(created.created_ms, created.changed_ms);
}

pub(super) async fn versions_strictly_increase(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let mut last = Revision(0);
    for round in 0..50 {
        // Writing an identical document still creates a new version.
        let revision = commit_ok(
            &*store,
            put(["a", "b"][round % 2], ObjectPrecondition::Any, "x"),
        )
        .await;
        assert!(revision > last, "{revision} after {last}");
        last = revision;
    }
    let both = StoreTransaction::new()
        .put(key("a"), ObjectPrecondition::Any, "1")
        .put(key("b"), ObjectPrecondition::Any, "2");
    let revision = commit_ok(&*store, both).await;
    for id in ["a", "b"] {
        let object = store
            .get(&key(id), ReadConsistency::Latest)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(object.version, revision);
    }
}

pub(super) async fn lists_are_ordered_and_bounded(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    for id in ["b", "a/1", "a/2", "a", "c", "a0", "ä", "a/\u{10ffff}", "B"] {
        commit_ok(&*store, put(id, ObjectPrecondition::Any, "x")).await;
    }
    let range = |prefix: &'static str, after: Option<&'static str>, limit| ObjectRange {
        kind: ObjectKind::Workflow,
        prefix: prefix.into(),
        after: after.map(Into::into),
        limit,
    };
    for (range, expected) in [
        (
            range("", None, 100),
            vec!["B", "a", "a/1", "a/2", "a/\u{10ffff}", "a0", "b", "c", "ä"],
        ),
        (range("a/", None, 100), vec!["a/1", "a/2", "a/\u{10ffff}"]),
        (range("a/", Some("a/1"), 100), vec!["a/2", "a/\u{10ffff}"]),
        (range("a/", Some("A"), 1), vec!["a/1"]),
        (range("a/", Some("b"), 100), vec![]),
        (range("", Some("a/2"), 2), vec!["a/\u{10ffff}", "a0"]),
        (range("", Some("a/15"), 1), vec!["a/2"]),
        (range("ä", None, 100), vec!["ä"]),
        (range("", None, 0), vec![]),
        (range("z", None, 100), vec![]),
    ] {
        assert_eq!(ids(&*store, &range).await, expected, "{range:?}");
    }
    let local = store
        .list(
            &ObjectRange::all(ObjectKind::Workflow),
            ReadConsistency::Local,
        )
        .await;
    assert_eq!(local.unwrap().len(), 9);
}

pub(super) async fn kinds_are_separate_namespaces(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    for kind in ObjectKind::ALL {
        let name = kind.as_str();
        let put = StoreTransaction::new().put(
            ObjectKey::new(*kind, "same"),
            ObjectPrecondition::Absent,
            name,
        );
        commit_ok(&*store, put).await;
    }
    for kind in ObjectKind::ALL {
        let listed = store
            .list(&ObjectRange::all(*kind), ReadConsistency::Latest)
            .await
            .unwrap();
        assert_eq!(listed.len(), 1, "{kind}");
        assert_eq!(listed[0].document, kind.as_str());
    }
    let delete = StoreTransaction::new().delete(
        ObjectKey::new(ObjectKind::Source, "same"),
        ObjectPrecondition::Present,
    );
    commit_ok(&*store, delete).await;
    assert!(
        ids(&*store, &ObjectRange::all(ObjectKind::Source))
            .await
            .is_empty()
    );
    assert_eq!(
        ids(&*store, &ObjectRange::all(ObjectKind::Sink)).await,
        ["same"]
    );
}

pub(super) async fn documents_may_contain_any_bytes(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let all_bytes: Vec<u8> = (0..=255).collect();
    let documents: [&[u8]; 6] = [
        b"",
        &all_bytes,
        b"text\0and more",
        "{\"n\": 0.10, \"ü\": \"\u{10ffff}\"}".as_bytes(),
        b"\xff\xfe",
        b"12345",
    ];
    for (index, document) in documents.iter().enumerate() {
        let put = StoreTransaction::new().put(
            key(&index.to_string()),
            ObjectPrecondition::Any,
            Bytes::copy_from_slice(document),
        );
        commit_ok(&*store, put).await;
    }
    for (index, document) in documents.iter().enumerate() {
        let object = store
            .get(&key(&index.to_string()), ReadConsistency::Latest)
            .await;
        assert_eq!(object.unwrap().unwrap().document, *document, "{index}");
    }
}

pub(super) async fn ids_may_be_any_string(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let long = "i".repeat(NAME_BYTES_MAX);
    let texts = [
        "a\0b",
        "a\0c",
        "a",
        "%",
        "_",
        "'; DROP TABLE objects; --",
        "ünï",
        " ",
        &long,
    ];
    for text in texts {
        commit_ok(&*store, put(text, ObjectPrecondition::Absent, text)).await;
    }
    for text in texts {
        let object = store
            .get(&key(text), ReadConsistency::Latest)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(object.document, text);
    }
    let range = ObjectRange {
        prefix: "a\0".into(),
        ..ObjectRange::all(ObjectKind::Workflow)
    };
    assert_eq!(ids(&*store, &range).await, ["a\0b", "a\0c"]);
    let range = ObjectRange {
        prefix: "%".into(),
        ..range
    };
    assert_eq!(ids(&*store, &range).await, ["%"]);
}

pub(super) async fn reopen_preserves_all_data(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let put = put("a", ObjectPrecondition::Any, "1").record(entry("u", "made", "a"));
    let revision = commit_ok(&*store, put).await;
    commit_ok(
        &*store,
        StoreTransaction::new().delete(key("b"), ObjectPrecondition::Any),
    )
    .await;
    acquire_ok(&*store, "l", &super::B, super::LONG_MS).await;
    let before = read_all(&*store).await;
    let health = store.health();
    let now_ms = store.now_ms();
    drop(store);
    if !fixture.reopen().await {
        return;
    }
    let store = fixture.store();
    let mut after = read_all(&*store).await;
    // A cluster cannot measure how long it was down, so that time may not count toward a lease.
    assert!(after.1[0].until_ms >= before.1[0].until_ms);
    after.1[0].until_ms = before.1[0].until_ms;
    assert_eq!(after, before);
    assert!(store.now_ms() >= now_ms);
    assert!(store.health().revision >= health.revision);
    let next = commit_ok(
        &*store,
        self::put("a", ObjectPrecondition::Version(revision), "2"),
    )
    .await;
    assert!(next > health.revision);
}

async fn read_all(
    store: &dyn hermod_storage::Store,
) -> (
    Vec<hermod_storage::StoreObject>,
    Vec<hermod_storage::Lease>,
    Vec<hermod_storage::AuditEntry>,
) {
    let range = ObjectRange::all(ObjectKind::Workflow);
    let objects = store.list(&range, ReadConsistency::Latest).await.unwrap();
    let leases = store.leases(ReadConsistency::Latest).await.unwrap();
    let query = hermod_storage::AuditQuery::default();
    let entries = store
        .entries(&query, ReadConsistency::Latest)
        .await
        .unwrap();
    assert!(!objects.is_empty() && !leases.is_empty() && !entries.is_empty());
    (objects, leases, entries)
}
