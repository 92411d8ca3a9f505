//! Guarantees of a three-node cluster.

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    LeaseOwner, ObjectPrecondition, OperationOutcome, ReadConsistency, Store, StoreErrorKind,
    StoreOperation, StoreRole, channel::RpcTopic,
};
use hermod_testkit::WAIT_TIMEOUT;

use tokio_util::task::TaskTracker;

use super::{
    cluster::{TestCluster, key, put, read, write},
    wait_until,
};

#[tokio::test]
async fn every_node_accepts_writes_and_reads_its_own() {
    let cluster = TestCluster::start().await;
    for (index, node) in cluster.nodes.iter().enumerate() {
        let id = format!("from-{index}");
        write(node, &id).await;
        assert!(read(node, &id, ReadConsistency::Local).await.is_some());
        for other in &cluster.nodes {
            assert!(read(other, &id, ReadConsistency::Latest).await.is_some());
        }
    }
    let clusters: Vec<_> = cluster.nodes.iter().map(|node| node.cluster()).collect();
    assert!(clusters.iter().all(|id| *id == clusters[0] && *id != 0));
    let status = cluster.nodes[0].status();
    assert_eq!(
        status.members.iter().filter(|member| member.voter).count(),
        3
    );
    wait_until("one member is the leader", || {
        let members = cluster.nodes[0].status().members;
        members.iter().filter(|member| member.leader).count() == 1
    })
    .await;
    cluster.close().await;
}

#[tokio::test]
async fn isolated_leader_rejects_writes_while_majority_continues() {
    let cluster = TestCluster::start_with(|options| {
        options.write_timeout = Duration::from_secs(3);
        options.read_timeout = Duration::from_secs(3);
    })
    .await;
    let old = cluster.leader().await;
    let others: Vec<_> = (0..3).filter(|index| *index != old).collect();
    write(&cluster.nodes[old], "before").await;
    cluster.isolate(old);

    let isolated = Arc::clone(&cluster.nodes[old]);
    let stuck = TaskTracker::new().spawn(async move {
        isolated
            .submit(put("stuck", ObjectPrecondition::Absent))
            .await
    });
    let new = cluster.leader_among(&others).await;
    write(&cluster.nodes[others[0]], "after").await;
    write(&cluster.nodes[others[1]], "after-2").await;

    // The isolated node may serve its old state for local reads, but not for latest reads.
    let after = key("after");
    let stale = cluster.nodes[old].get(&after, ReadConsistency::Latest);
    assert_eq!(stale.await.unwrap_err().kind(), StoreErrorKind::Unavailable);
    assert_eq!(
        read(&cluster.nodes[old], "after", ReadConsistency::Local).await,
        None
    );
    let stuck = stuck.await.unwrap().unwrap_err();
    assert_eq!(stuck.kind(), StoreErrorKind::Unknown);
    wait_until("the old leader is read-only", || {
        !cluster.nodes[old].health().writable
    })
    .await;
    let rejected = cluster.nodes[old].submit(put("refused", ObjectPrecondition::Absent));
    let rejected = rejected.await.unwrap_err();
    assert_eq!(rejected.kind(), StoreErrorKind::Unavailable);

    cluster.network.heal();
    wait_until("the old leader rejoins", || {
        cluster.nodes[old].health().writable
    })
    .await;
    write(&cluster.nodes[old], "healed").await;
    cluster.wait_for_convergence().await;
    assert!(
        read(&cluster.nodes[old], "after", ReadConsistency::Local)
            .await
            .is_some()
    );
    // Whether or not the in-flight write was applied, all nodes agree on it.
    let nodes = [0, 1, 2].map(|index| &cluster.nodes[index]);
    let first = read(nodes[0], "stuck", ReadConsistency::Local).await;
    for node in nodes {
        assert_eq!(read(node, "stuck", ReadConsistency::Local).await, first);
        assert_eq!(read(node, "refused", ReadConsistency::Local).await, None);
    }
    assert_ne!(new, old);
    cluster.close().await;
}

#[tokio::test]
async fn leader_that_cannot_receive_does_not_block_election() {
    let cluster = TestCluster::start().await;
    let old = cluster.leader().await;
    let others: Vec<_> = (0..3).filter(|index| *index != old).collect();
    write(&cluster.nodes[old], "before").await;
    cluster.block_inbound(old);
    let new = cluster.leader_among(&others).await;
    assert_ne!(new, old);
    write(&cluster.nodes[others[0]], "after").await;
    write(&cluster.nodes[others[1]], "after-2").await;
    cluster.network.heal();
    wait_until("the old leader rejoins", || {
        cluster.nodes[old].health().writable
    })
    .await;
    write(&cluster.nodes[old], "healed").await;
    cluster.wait_for_convergence().await;
    cluster.close().await;
}

#[tokio::test]
async fn command_with_lost_response_is_applied_once() {
    let cluster = TestCluster::start().await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    let address = cluster.options[follower].address.clone().unwrap();
    cluster.network.drop_responses(&address, RpcTopic::Submit);
    let node = Arc::clone(&cluster.nodes[follower]);
    let before = cluster.nodes[leader].health().revision;
    let submitted = TaskTracker::new()
        .spawn(async move { node.submit(put("once", ObjectPrecondition::Absent)).await });
    // The command is applied, but its response is lost.
    wait_until("the command is applied", || {
        cluster.nodes[follower].health().revision > before
    })
    .await;
    let log = cluster.nodes[leader].status().last_log;
    wait_until("the command is retried", || {
        cluster.nodes[leader].status().last_log > log
    })
    .await;
    cluster.network.heal();
    let responses = submitted.await.unwrap().unwrap();
    let OperationOutcome::Committed { revision } = responses[0] else {
        panic!("reapplied and rejected: {responses:?}");
    };
    let object = read(&cluster.nodes[follower], "once", ReadConsistency::Latest).await;
    assert_eq!(object.unwrap().version, revision);
    assert_eq!(revision.0, before.0 + 1);
    cluster.close().await;
}

#[tokio::test]
async fn full_cluster_restart_keeps_data_and_serves_fresh_reads() {
    let mut cluster = TestCluster::start().await;
    for round in 0..3 {
        let id = format!("round-{round}");
        write(&cluster.nodes[round % 3], &id).await;
        let ids: Vec<_> = cluster.nodes.iter().map(|node| node.id()).collect();
        // Simulate a simultaneous crash of all nodes: nothing is flushed.
        for index in (0..3).rev() {
            drop(cluster.disconnect(index));
        }
        cluster.open_all().await;
        let ids_after: Vec<_> = cluster.nodes.iter().map(|node| node.id()).collect();
        assert_eq!(ids, ids_after);
        for node in &cluster.nodes {
            assert!(
                read(node, &id, ReadConsistency::Latest).await.is_some(),
                "`{id}`"
            );
        }
    }
    cluster.close().await;
}

#[tokio::test]
async fn leader_crash_loses_no_acknowledged_writes() {
    let mut cluster = TestCluster::start().await;
    let leader = cluster.leader().await;
    for write_no in 0..20 {
        write(&cluster.nodes[leader], &format!("w{write_no}")).await;
    }
    drop(cluster.disconnect(leader));
    for node in &cluster.nodes {
        for write_no in 0..20 {
            let id = format!("w{write_no}");
            assert!(
                read(node, &id, ReadConsistency::Latest).await.is_some(),
                "`{id}`"
            );
        }
    }
    write(&cluster.nodes[0], "goes-on").await;
    cluster.close().await;
}

#[tokio::test]
async fn i5_lease_has_one_owner_across_nodes() {
    let cluster = TestCluster::start().await;
    let acquire = |node| StoreOperation::Acquire {
        lease: "w".into(),
        owner: LeaseOwner { node, start: 1 },
        ttl_ms: 60_000,
    };
    let (a, b) = tokio::join!(
        cluster.nodes[0].submit(vec![acquire(1)]),
        cluster.nodes[1].submit(vec![acquire(2)]),
    );
    let granted = [a.unwrap(), b.unwrap()]
        .iter()
        .filter(|responses| matches!(responses[0], OperationOutcome::Granted(_)))
        .count();
    assert_eq!(granted, 1);
    cluster.close().await;
}

#[tokio::test]
async fn panic_in_apply_stops_only_that_node() {
    let cluster = TestCluster::start_with(|options| {
        if options.name == "b" {
            options.probe = Some(Arc::new(|operation| {
                let StoreOperation::Commit(transaction) = operation else {
                    return;
                };
                assert!(transaction.entries.is_empty(), "injected apply failure");
            }));
        }
    })
    .await;
    let transaction = hermod_storage::StoreTransaction::new()
        .put(key("poison"), ObjectPrecondition::Any, "x")
        .record(hermod_storage::AuditEntryDraft::default());
    let responses = cluster.nodes[0].submit(vec![StoreOperation::Commit(transaction)]);
    let failed = tokio::time::timeout(WAIT_TIMEOUT, cluster.nodes[1].failed());
    let (responses, failed) = tokio::join!(responses, failed);
    failed.expect("the store reports that it stopped");
    if let Err(error) = responses {
        // The node that panicked was the leader, so the response was lost.
        assert_eq!(error.kind(), StoreErrorKind::Unknown);
    }
    let stopped = cluster.nodes[1]
        .submit(put("x", ObjectPrecondition::Any))
        .await;
    assert_eq!(stopped.unwrap_err().kind(), StoreErrorKind::Stopped);
    assert!(!cluster.nodes[1].health().writable);
    let poison = key("poison");
    let stale = cluster.nodes[1].get(&poison, ReadConsistency::Local);
    assert_eq!(stale.await.unwrap_err().kind(), StoreErrorKind::Stopped);
    write(&cluster.nodes[0], "goes-on").await;
    write(&cluster.nodes[2], "goes-on-2").await;
    cluster.close().await;
}

#[tokio::test]
async fn leadership_is_transferred_on_request_and_before_shutdown() {
    let cluster = TestCluster::start().await;
    let old = cluster.leader().await;
    let target = (old + 1) % 3;
    let name = cluster.options[target].name.clone();
    let requester = (old + 2) % 3;
    let node = &cluster.nodes[requester];
    node.transfer_leader(Some(&name)).await.unwrap();
    let new = cluster.leader().await;
    assert_eq!(new, target);
    let term = cluster.nodes[requester].status().term;
    write(&cluster.nodes[old], "handed-over").await;

    cluster.nodes[new].close().await;
    let rest: Vec<_> = (0..3).filter(|index| *index != new).collect();
    // A new leader is already in place when the old one stops, without an election timeout.
    assert!(rest.iter().any(|index| {
        let health = cluster.nodes[*index].health();
        health.role == StoreRole::Leader
    }));
    assert!(cluster.nodes[requester].status().term > term);
    write(&cluster.nodes[rest[0]], "after-the-stop").await;
    cluster.close().await;
}

#[tokio::test]
async fn lagging_member_catches_up_from_snapshot() {
    let cluster = TestCluster::start_with(|options| {
        options.snapshot_bytes = 256 << 10;
        options.log_bytes = 64 << 10;
    })
    .await;
    let leader = cluster.leader().await;
    let lagging = (leader + 1) % 3;
    cluster.isolate(lagging);
    let document = vec![b'x'; 100 << 10];
    for round in 0..40 {
        let put = hermod_storage::StoreTransaction::new().put(
            key(&format!("{}", round % 4)),
            ObjectPrecondition::Any,
            document.clone(),
        );
        let current_leader = cluster.leader_among(&[leader, (leader + 2) % 3]).await;
        let result = cluster.nodes[current_leader]
            .submit(vec![StoreOperation::Commit(put)])
            .await;
        result.unwrap();
    }
    let lagging_last_log = cluster.nodes[lagging].status().last_log;
    wait_until("the log is purged", || {
        cluster.nodes[leader].status().purged > lagging_last_log
    })
    .await;
    let mut watch = cluster.nodes[lagging].watch();
    cluster.network.heal();
    cluster.wait_for_convergence().await;
    let events = watch.changed().await;
    assert_eq!(events, [hermod_storage::StoreEvent::Lagged]);
    write(&cluster.nodes[lagging], "caught-up").await;
    cluster.close().await;
}

#[tokio::test]
async fn slow_network_only_adds_latency() {
    let cluster = TestCluster::start().await;
    cluster.network.delay(Duration::from_millis(15));
    for (node_index, node) in cluster.nodes.iter().enumerate() {
        write(node, &format!("slow-{node_index}")).await;
        assert!(
            read(node, &format!("slow-{node_index}"), ReadConsistency::Latest)
                .await
                .is_some()
        );
    }
    let ids: Vec<_> = (0..200).map(|index| format!("many-{index}")).collect();
    let mut writers = tokio::task::JoinSet::new();
    for (index, id) in ids.iter().cloned().enumerate() {
        let node = Arc::clone(&cluster.nodes[index % 3]);
        writers.spawn(async move { write(&node, &id).await });
    }
    while let Some(result) = writers.join_next().await {
        result.unwrap();
    }
    for id in &ids {
        assert!(
            read(&cluster.nodes[0], id, ReadConsistency::Local)
                .await
                .is_some()
                || {
                    read(&cluster.nodes[0], id, ReadConsistency::Latest)
                        .await
                        .is_some()
                }
        );
    }
    cluster.close().await;
}
