//! Cluster bootstrap and membership changes.

use std::{fs, sync::Arc, time::Duration};

use hermod_storage::{
    RaftError, RaftOptions, RaftStore, ReadConsistency, Store, StoreErrorKind,
    channel::{RpcHandler, RpcRequest, RpcTopic},
};

use super::{
    cluster::{NAMES, TestCluster, founders, options, read, write},
    network::SimulatedNetwork,
    open, open_unlocked, wait_until,
};

#[tokio::test]
async fn rejects_mismatched_peer_lists() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let lists = [founders(&["a", "b", "c"]), founders(&["a", "b"])];
    let mut nodes = Vec::new();
    for (name, founders) in ["a", "b"].into_iter().zip(lists) {
        let options = RaftOptions {
            founders,
            ..options(&dir, &network, name)
        };
        nodes.push(open(&network, &options).await.unwrap());
    }
    for node in nodes {
        let error = node.ready().await.unwrap_err();
        assert!(matches!(error, RaftError::ListsDiffer { .. }), "{error}");
        assert_eq!(node.cluster(), 0);
        node.failed().await;
        node.close().await;
    }
}

#[tokio::test]
async fn bootstrap_ignores_peer_order_and_waits_for_all_peers() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let lists = [["a", "b", "c"], ["c", "a", "b"], ["b", "c", "a"]];
    let mut nodes = Vec::new();
    for (name, list) in NAMES.into_iter().zip(lists) {
        let options = RaftOptions {
            founders: founders(&list),
            ..options(&dir, &network, name)
        };
        nodes.push(open(&network, &options).await.unwrap());
        if nodes.len() < 3 {
            let early = tokio::time::timeout(Duration::from_millis(300), nodes[0].ready());
            early.await.unwrap_err();
            assert_eq!(nodes[0].cluster(), 0);
        }
    }
    for node in &nodes {
        node.ready().await.unwrap();
        assert_eq!(node.cluster(), nodes[0].cluster());
    }
}

#[tokio::test]
async fn rejects_node_missing_from_its_own_peer_list() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let options = RaftOptions {
        founders: founders(&["a", "b"]),
        ..options(&dir, &network, "c")
    };
    let node = open(&network, &options).await.unwrap();
    let error = node.ready().await.unwrap_err();
    assert!(matches!(error, RaftError::NotListed { .. }), "{error}");
}

#[tokio::test]
async fn wiped_node_cannot_reuse_its_name_until_removed() {
    let mut cluster = TestCluster::start().await;
    write(&cluster.nodes[0], "kept").await;
    let wiped = cluster.disconnect(2);
    wiped.close().await;
    let old_id = wiped.id();
    drop(wiped);
    let options = cluster.options[2].clone();
    fs::remove_dir_all(&options.dir).unwrap();

    let fresh = open(&cluster.network, &options).await.unwrap();
    let error = fresh.ready().await.unwrap_err();
    assert!(matches!(error, RaftError::NameTaken { .. }), "{error}");
    assert_eq!(fresh.cluster(), 0);
    fresh.close().await;
    drop(fresh);

    cluster.nodes[0].remove("c").await.unwrap();
    let fresh = open(&cluster.network, &options).await.unwrap();
    fresh.ready().await.unwrap();
    assert_ne!(fresh.id(), old_id);
    assert!(
        read(&fresh, "kept", ReadConsistency::Latest)
            .await
            .is_some()
    );
    wait_until("the new node is a voter", || {
        let members = fresh.status().members;
        members.len() == 3 && members.iter().all(|member| member.voter)
    })
    .await;
    cluster.nodes.push(fresh);
    cluster.close().await;
}

#[tokio::test]
async fn single_node_cluster_gains_address_and_accepts_joiners() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let without_address = RaftOptions {
        address: None,
        ..options(&dir, &network, "a")
    };
    let first = open_unlocked(&without_address).await.unwrap();
    write(&first, "before").await;
    let cluster = first.cluster();
    first.close().await;
    drop(first);

    let first = open(&network, &options(&dir, &network, "a")).await.unwrap();
    assert_eq!(first.status().members[0].address, "a:1");
    assert_eq!(first.cluster(), cluster);
    let mut nodes = vec![first];
    for name in ["b", "c"] {
        let options = RaftOptions {
            join: Some("a:1".into()),
            ..options(&dir, &network, name)
        };
        let node = open(&network, &options).await.unwrap();
        node.ready().await.unwrap();
        assert_eq!(node.cluster(), cluster);
        assert!(
            read(&node, "before", ReadConsistency::Latest)
                .await
                .is_some()
        );
        nodes.push(node);
    }
    write(&nodes[2], "after").await;
    for node in &nodes {
        assert!(read(node, "after", ReadConsistency::Latest).await.is_some());
    }
    // With three members, the cluster survives the loss of the first.
    let first = nodes.remove(0);
    first.close().await;
    write(&nodes[0], "without-the-first").await;

    // Now that it has peers, the node can no longer change its address unilaterally.
    let moved = RaftOptions {
        address: Some("elsewhere:1".into()),
        ..options(&dir, &network, "a")
    };
    drop(first);
    let moved = open(&network, &moved).await.unwrap();
    let error = moved.ready().await.unwrap_err();
    assert!(matches!(error, RaftError::AddressChanged { .. }), "{error}");
}

#[tokio::test]
async fn learner_replicates_without_voting_and_can_be_promoted() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let first = open(&network, &options(&dir, &network, "a")).await.unwrap();
    write(&first, "before").await;
    let join_options = RaftOptions {
        join: Some("a:1".into()),
        ..options(&dir, &network, "b")
    };
    let open_learner = || async {
        let learner = RaftStore::open_without_vote(join_options.clone())
            .await
            .unwrap();
        network.listen("b:1", &learner);
        learner.ready().await.unwrap();
        learner
    };
    let votes = |node: &Arc<RaftStore>| {
        let members = node.status().members.into_iter();
        members.map(|member| member.voter).collect::<Vec<_>>()
    };
    let learner = open_learner().await;
    assert!(
        read(&learner, "before", ReadConsistency::Latest)
            .await
            .is_some()
    );
    write(&learner, "from-the-learner").await;
    assert_eq!(votes(&first), [true, false]);

    // Stopping the learner does not affect the quorum, and it is still a learner when it returns.
    network.disconnect("b:1");
    learner.close().await;
    drop(learner);
    write(&first, "without-the-learner").await;
    let learner = open_learner().await;
    assert!(
        read(&learner, "without-the-learner", ReadConsistency::Latest)
            .await
            .is_some()
    );
    assert_eq!(votes(&first), [true, false]);

    learner.promote("b").await.unwrap();
    assert_eq!(votes(&first), [true, true]);
    let unknown = first.promote("nobody").await.unwrap_err();
    assert_eq!(unknown.kind(), StoreErrorKind::Invalid);
    // A voter remains a voter, even when it is reopened as a learner.
    learner.close().await;
    drop(learner);
    let member = open_learner().await;
    assert_eq!(votes(&member), [true, true]);
    write(&member, "with-a-vote").await;
}

#[tokio::test]
async fn leader_is_removed_after_transferring_leadership() {
    let mut cluster = TestCluster::start().await;
    let leader = cluster.leader().await;
    let name = cluster.options[leader].name.clone();
    let follower = Arc::clone(&cluster.nodes[(leader + 1) % 3]);
    follower.remove(&name).await.unwrap();
    let removed = cluster.disconnect(leader);
    removed.close().await;
    assert!(follower.status().members.iter().all(|m| m.name != name));
    write(&follower, "goes-on").await;
    let unknown = follower.remove("nobody").await.unwrap_err();
    assert_eq!(unknown.kind(), StoreErrorKind::Invalid);

    // The cluster can shrink to one member, but no further.
    let members = follower.status().members.into_iter();
    let members = members.map(|member| (member.id, member.name));
    let (own_entry, others): (Vec<_>, Vec<_>) = members.partition(|(id, _)| *id == follower.id());
    follower.remove(&others[0].1).await.unwrap();
    let error = follower.remove(&own_entry[0].1).await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Invalid);
    write(&follower, "alone").await;
}

#[tokio::test]
async fn rejects_calls_for_another_cluster_or_node() {
    let dir = tempfile::tempdir().unwrap();
    let network = Arc::new(SimulatedNetwork::default());
    let node = open(&network, &options(&dir, &network, "a")).await.unwrap();
    let call = RpcRequest {
        cluster: node.cluster(),
        from: 1,
        to: node.id(),
        topic: RpcTopic::ReadIndex,
        body: vec![1].into(),
    };
    let timeout = Duration::from_secs(5);
    node.handle(call.clone(), timeout).await.unwrap();
    let others = [
        RpcRequest {
            cluster: node.cluster() ^ 1,
            ..call.clone()
        },
        RpcRequest {
            cluster: 0,
            ..call.clone()
        },
        RpcRequest {
            to: node.id() ^ 1,
            ..call.clone()
        },
        RpcRequest {
            topic: RpcTopic::Push,
            ..call.clone()
        },
        RpcRequest {
            body: vec![9, 9].into(),
            ..call
        },
    ];
    for call in others {
        node.handle(call, timeout).await.unwrap_err();
    }
}
