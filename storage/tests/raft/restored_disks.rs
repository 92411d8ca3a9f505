//! Members whose disks were set back.

use std::{fs, process::Command};

use hermod_storage::{
    RaftStore, ReadConsistency, Store,
    internal::{dismiss_kept_copy, kept_copies, rebuilding_members},
};

use super::{
    cluster::{NAMES, TestCluster, address, key, read, write},
    wait_until,
};

async fn back_up(cluster: &mut TestCluster, index: usize) {
    cluster.wait_for_convergence().await;
    cluster.stop(index).await;
    let dir = &cluster.options[index].dir;
    let copied = Command::new("cp")
        .arg("-a")
        .arg(dir)
        .arg(dir.with_extension("old"))
        .status();
    assert!(copied.unwrap().success());

    cluster.reopen(index).await;
    cluster.nodes[index].ready().await.unwrap();
}

async fn restore(cluster: &mut TestCluster, index: usize) {
    let dir = &cluster.options[index].dir;
    fs::remove_dir_all(dir).unwrap();
    fs::rename(dir.with_extension("old"), dir).unwrap();
    cluster.reopen(index).await;
}

/// Returns a cluster that has lost the object `lost`, and the stopped member that still has it.
async fn forked() -> (TestCluster, usize) {
    let mut cluster = TestCluster::start().await;
    let [intact, restored, behind] = cluster.roles().await;
    back_up(&mut cluster, restored).await;
    cluster.stop(behind).await;
    cluster.leader_among(&[intact, restored]).await;
    write(&cluster.nodes[intact], "lost").await;
    cluster.stop(restored).await;
    cluster.stop(intact).await;

    restore(&mut cluster, restored).await;
    cluster.reopen(behind).await;
    let leader = cluster.leader_among(&[restored, behind]).await;
    write(&cluster.nodes[leader], "new").await;
    (cluster, intact)
}

async fn assert_rejoined_with_copy(cluster: &TestCluster, intact: usize) {
    let store = &cluster.nodes[intact];
    cluster.wait_for_convergence().await;
    assert!(read(store, "new", ReadConsistency::Local).await.is_some());
    assert!(read(store, "lost", ReadConsistency::Local).await.is_none());

    let copy = dismiss_kept_copy(&kept_copies(store)[0]).unwrap();
    assert!(
        cluster
            .nodes
            .iter()
            .all(|node| kept_copies(node).is_empty())
    );
    let recovered = copy.join("recovered");
    RaftStore::recover(&copy.join("store"), &recovered)
        .await
        .unwrap();
    RaftStore::rewrite(&recovered, &copy.join("read"), |state| {
        assert!(state.get(&key("lost")).is_some());
        Ok(state)
    })
    .await
    .unwrap();
}

#[tokio::test]
async fn i1_follower_that_was_set_back_is_rebuilt() {
    let mut cluster = TestCluster::start().await;
    let [leader, restored, other] = cluster.roles().await;
    back_up(&mut cluster, restored).await;
    write(&cluster.nodes[restored], "confirmed").await;
    cluster.stop(restored).await;

    restore(&mut cluster, restored).await;
    cluster.wait_for_convergence().await;
    assert!(rebuilding_members(&cluster.nodes[leader]).await.is_empty());

    cluster.stop(leader).await;
    let successor = cluster.leader_among(&[restored, other]).await;
    write(&cluster.nodes[successor], "after").await;
    assert!(
        read(
            &cluster.nodes[restored],
            "confirmed",
            ReadConsistency::Local
        )
        .await
        .is_some()
    );
}

#[tokio::test]
async fn i6_starting_member_keeps_the_changes_that_the_cluster_replaced() {
    let (mut cluster, intact) = forked().await;
    cluster.reopen(intact).await;
    assert_rejoined_with_copy(&cluster, intact).await;
}

#[tokio::test]
async fn i6_running_member_stops_before_its_committed_changes_are_replaced() {
    let (mut cluster, intact) = forked().await;
    cluster.isolate(intact);
    cluster.reopen(intact).await;
    cluster.network.heal();

    wait_until("the member stops", || {
        let reason = cluster.nodes[intact].health().reason;
        reason.is_some_and(|reason| reason.contains("set back"))
    })
    .await;
    cluster.stop(intact).await;
    cluster.reopen(intact).await;
    assert_rejoined_with_copy(&cluster, intact).await;
}

#[tokio::test]
async fn member_behind_a_cut_link_is_not_mistaken_for_a_conflicting_one() {
    let cluster = TestCluster::start().await;
    let [leader, cut_off, other] = cluster.roles().await;
    cluster
        .network
        .cut(&address(NAMES[leader]), &address(NAMES[cut_off]));
    write(&cluster.nodes[other], "during").await;
    wait_until("it campaigns", || {
        cluster.nodes[cut_off].status().leader.is_none()
    })
    .await;

    cluster.isolate(leader);
    let successor = cluster.leader_among(&[cut_off, other]).await;
    write(&cluster.nodes[successor], "after").await;
    cluster.network.heal();
    cluster.wait_for_convergence().await;
}
