//! Rotating the cluster secret, and nodes that have the wrong one.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    sync::{Mutex, mpsc},
    time::Duration,
};

use hermod_sdk::testkit::server::free_port;
use serde_json::json;

use super::{ClusterScenario, NAMES, NodeProcessCluster, SECRET};
use crate::{
    http,
    platform::post,
    process::{NodeProcess, run, text, wait_for},
};

const NEW_SECRET: &str = "the next secret of the cluster";

/// Starts a node with a secret file of its own. It is not expected to become ready.
fn spawn_with_secret(
    directory: &Path,
    secret: &str,
    peer: &(String, String),
    more: &[&str],
) -> NodeProcess {
    fs::write(directory.join("secret"), secret).unwrap();
    let arguments = [
        "--mode=standalone",
        "--grpc-port=off",
        "--cluster-secret-file=secret",
        "--node-name",
        &peer.0,
        "--cluster-listen",
        &peer.1,
    ];
    NodeProcess::spawn(directory, &[&arguments, more].concat())
}

/// Asserts that the log, `/readyz` and `cluster status` all report a mismatch with `peer`.
fn assert_reports_mismatch(node: &NodeProcess, directory: &Path, peer: &str, readiness: u16) {
    let expected = format!("cluster secret differs from that of `{peer}`");
    wait_for("the log line", || node.stderr().contains(&expected));

    let status = wait_for("the status", || {
        Some(run(directory, &["cluster", "status"])).filter(|status| !status.stdout.is_empty())
    });
    let table = text(&status.stdout);
    assert!(table.contains(&expected), "{table}");
    assert_eq!(status.status.code(), Some(1));

    let probe = wait_for("the readiness", || {
        Some(http::get(node.address, "/readyz")).filter(|probe| probe.status == readiness)
    });
    let checks = text(&probe.body);
    assert!(checks.contains(&expected), "{checks}");

    for output in [table, checks, node.stderr()] {
        for forbidden in ["cluster recover", SECRET, NEW_SECRET] {
            assert!(!output.contains(forbidden), "{output}");
        }
    }
}

/// Restarts `n3` with `secret`, and asserts that it and its peers report each other.
fn assert_member_is_refused(cluster: &mut NodeProcessCluster, secret: &str) {
    cluster.nodes[2] = None;
    let directory = cluster.node_dir(2);
    let member = spawn_with_secret(&directory, secret, &cluster.peers[2], &[]);

    assert_reports_mismatch(&member, &directory, "n1` and `n2", 503);
    for (index, peer) in cluster.running_nodes() {
        assert_reports_mismatch(peer, &cluster.node_dir(index), "n3", 200);
    }
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn a_node_with_the_wrong_secret_says_so_and_is_not_told_to_recover() {
    let mut cluster = NodeProcessCluster::start();

    let seed = cluster.peers[0].1.clone();
    let newcomer = ("n4".to_owned(), format!("127.0.0.1:{}", free_port()));
    let founders = format!("n1={seed},n4={}", newcomer.1);
    for discovery in [["--join", &seed], ["--peers", &founders]] {
        let directory = tempfile::tempdir().unwrap();
        let node = spawn_with_secret(directory.path(), NEW_SECRET, &newcomer, &discovery);
        assert_reports_mismatch(&node, directory.path(), &seed, 503);
    }

    // A node that is no member is logged, but cannot make the status fail.
    let first = cluster.running_node(0);
    first.wait_for_log("refused a node that has a different cluster secret");
    assert!(cluster.get(first, "/api/cluster")["secret_mismatches"].is_null());

    assert_member_is_refused(&mut cluster, NEW_SECRET);

    cluster.nodes[2] = Some(cluster.start_node(2));
    wait_for("the status to pass again", || {
        run(&cluster.node_dir(0), &["cluster", "status"])
            .status
            .success()
    });
}

/// Sends numbered messages, each once, until `stop` is closed. Returns their bodies.
fn send_until(entry: &Mutex<SocketAddr>, stop: &mpsc::Receiver<()>) -> Vec<String> {
    let mut sent = Vec::new();
    while stop.recv_timeout(Duration::from_millis(20)) == Err(mpsc::RecvTimeoutError::Timeout) {
        let body = format!("{:06}", sent.len());

        // The lock keeps the node from being stopped under this request.
        let address = entry.lock().unwrap();
        assert_eq!(post(*address, "in", body.as_bytes()), 200, "{body}");
        sent.push(body);
    }
    sent
}

#[test]
#[ignore = "long: restarts each of three nodes three times"]
fn i1_rotating_the_secret_under_load_fails_no_request_and_revokes_the_old_secret() {
    let mut scenario = ClusterScenario::with_buffer(&json!({"type": "cluster"}));
    let cluster = &mut scenario.cluster;
    let entry = &Mutex::new(cluster.running_node(0).address);

    let sent = std::thread::scope(|scope| {
        let (keep_sending, stop) = mpsc::channel();
        let sender = scope.spawn(move || send_until(entry, &stop));

        for file in [
            format!("{SECRET}\naccept: {NEW_SECRET}\n"),
            format!("{NEW_SECRET}\naccept: {SECRET}\n"),
            format!("{NEW_SECRET}\n"),
        ] {
            fs::write(cluster.directory.path().join("secret"), file).unwrap();
            for index in 0..NAMES.len() {
                *entry.lock().unwrap() = cluster.running_node((index + 1) % NAMES.len()).address;
                cluster.nodes[index].take().unwrap().stop();

                let node = cluster.start_node(index);
                wait_for("readiness", || {
                    http::get(node.address, "/readyz").status == 200
                });
                assert!(!node.stderr().contains("secret differs"));
                cluster.nodes[index] = Some(node);
            }
        }

        drop(keep_sending);
        sender.join().unwrap()
    });

    assert!(!sent.is_empty());
    scenario.expected.extend(sent);
    scenario.assert_delivered_in_order();

    // Even a node that accepts the new secret cannot get in with the old one.
    let outdated = format!("{SECRET}\naccept: {NEW_SECRET}");
    assert_member_is_refused(&mut scenario.cluster, &outdated);
}
