//! The cluster buffer through joins, restarts, removals and lost leaderships.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{ClusterScenario, NAMES, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    http::{self, TestHttpClient},
    platform::{call, post},
    process::{NodeProcess, run, text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";
const LOST_LEADERSHIP: &str = "this node lost the leadership or the quorum of a buffer group";

fn start() -> ClusterScenario {
    ClusterScenario::with_buffer(&Value::Null)
}

/// Posts a message whose body is its idempotency key.
fn post_keyed(address: SocketAddr, key: &str) -> u16 {
    let mut client = TestHttpClient::connect(address).unwrap();
    let header = format!("Idempotency-Key: {key}\r\n");
    client.post("in", &header, key.as_bytes()).unwrap().status
}

fn assert_no_error_logged(node: &NodeProcess) {
    let log = node.stderr();
    let is_error = |line: &&str| line.contains(r#""level":"ERROR""#);
    let errors: Vec<_> = log.lines().filter(is_error).collect();
    assert_eq!(errors, [""; 0]);
}

fn voters(cluster: &NodeProcessCluster, node: usize) -> Vec<String> {
    let groups = cluster.get(cluster.running_node(node), "/api/cluster/buffer-groups");
    let replicas = groups["data"][0]["replicas"].as_array().unwrap().iter();
    let voters = replicas.filter(|replica| replica["voter"] == true && !replica["lag"].is_null());
    voters
        .map(|replica| replica["node"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn keyed_request_to_a_frozen_owner_is_passed_to_the_next_one() {
    let mut scenario = start();
    let owner = scenario.cluster.wait_for_owner();
    let address = scenario
        .cluster
        .running_node((owner + 1) % NAMES.len())
        .address;
    assert_eq!(post_keyed(address, "before"), 200);
    let frozen = scenario.cluster.running_node(owner);
    frozen.signal(Signal::STOP);
    assert_eq!(post_keyed(address, "keyed"), 200);
    frozen.signal(Signal::CONT);
    frozen.wait_for_log(LOST_LEADERSHIP);
    scenario
        .expected
        .extend(["before", "keyed"].map(str::to_owned));
    scenario.send(owner, "last".to_owned());
    scenario.wait_for_delivery();
    assert_eq!(scenario.get(&format!("{WORKFLOW}/status"))["next"], 3);
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_requests_in_flight_on_a_leader_that_loses_its_quorum_are_answered_correctly() {
    let scenario = start();
    let (cluster, owner) = (&scenario.cluster, scenario.cluster.wait_for_owner());
    let leader = cluster.running_node(owner);
    let address = leader.address;
    let followers = [1, 2].map(|step| cluster.running_node((owner + step) % NAMES.len()));
    assert_eq!(post_keyed(address, "before"), 200);
    for follower in followers {
        follower.signal(Signal::STOP);
    }
    let (keyed, unkeyed) = thread::scope(|scope| {
        let keyed = scope.spawn(|| post_keyed(address, "keyed"));
        let unkeyed = scope.spawn(|| post(address, "in", b"unkeyed"));
        leader.wait_for_log(LOST_LEADERSHIP);
        for follower in followers {
            follower.signal(Signal::CONT);
        }
        (keyed.join().unwrap(), unkeyed.join().unwrap())
    });
    assert_eq!((keyed, unkeyed), (200, 504));
    assert_eq!(post_keyed(address, "last"), 200);
    wait_for("delivery", || scenario.service.received().take("last"));
    let received = scenario.service.received.lock().unwrap().clone();
    assert_eq!(received.iter().filter(|body| *body == "keyed").count(), 1);
    assert_no_error_logged(leader);
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn replacement_node_rejects_no_edit_and_is_ready_once_it_votes() {
    let mut scenario = start();
    scenario.send_range(0..5);
    let owner = scenario.cluster.wait_for_owner();
    let other = (owner + 1) % NAMES.len();
    let (address, token) = (
        scenario.cluster.running_node(other).address,
        scenario.cluster.token.clone(),
    );
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "cluster"});
    let has_joined = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !has_joined.load(Ordering::SeqCst) {
                let response = call(address, &token, "POST", "/api/workflows/validate", &bundle);
                assert!(
                    response.status != 200 || response.json()["valid"] == true,
                    "{}",
                    text(&response.body)
                );
                thread::sleep(std::time::Duration::from_millis(20));
            }
        });
        let replaced = scope.spawn(|| scenario.replace_owner()).join();
        has_joined.store(true, Ordering::SeqCst);
        replaced.unwrap();
    });
    let cluster = &mut scenario.cluster;
    wait_for("the new node to be ready", || {
        (http::get(cluster.running_node(owner).address, "/readyz").status == 200).then_some(())
    });
    assert!(voters(cluster, other).contains(&NAMES[owner].to_owned()));
    for (_, node) in cluster.running_nodes() {
        assert!(!node.stderr().contains("runs an older version"));
    }
    cluster.nodes[other].take().unwrap().stop();
    scenario.send(owner, "0005".to_owned());
    scenario.assert_delivered_in_order();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn node_does_not_stop_before_a_lagging_replica_has_caught_up() {
    let mut scenario = start();
    let owner = scenario.cluster.wait_for_owner();
    let [lagging, stopping] = [1, 2].map(|step| (owner + step) % NAMES.len());
    // Without its replica directory, the node returns as a learner.
    scenario.cluster.nodes[lagging].take().unwrap().stop();
    let replicas = scenario
        .cluster
        .node_dir(lagging)
        .join("data/cluster-buffer");
    std::fs::remove_dir_all(replicas).unwrap();
    scenario.send_range(0..20);
    scenario.cluster.nodes[lagging] = Some(scenario.cluster.start_node(lagging));
    scenario.cluster.nodes[stopping].take().unwrap().stop();
    assert!(voters(&scenario.cluster, owner).contains(&NAMES[lagging].to_owned()));
    scenario.send(lagging, "0020".to_owned());
    scenario.assert_delivered_in_order();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn stopping_node_tells_a_balancer_to_drain_it() {
    let mut scenario = start();
    let mut node = scenario.cluster.nodes[0].take().unwrap();
    // An open connection is served once more even if the listener has closed meanwhile.
    let mut client = TestHttpClient::connect(node.address).unwrap();
    let mut check = || {
        client
            .request("GET", "/readyz?drain=404", "", b"")
            .unwrap()
            .status
    };
    wait_for("the node to be ready", || (check() == 200).then_some(()));
    node.terminate();
    wait_for("the drain notice", || (check() == 404).then_some(()));
    assert_eq!(node.wait().code(), Some(0));
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn removing_a_running_owner_hands_its_workflow_over_first() {
    let mut scenario = start();
    scenario.send_range(0..5);
    let owner = scenario.cluster.wait_for_owner();
    let other = (owner + 1) % NAMES.len();
    let removed = run(
        &scenario.cluster.node_dir(other),
        &["cluster", "remove", NAMES[owner]],
    );
    assert!(removed.status.success(), "{}", text(&removed.stderr));
    let former = scenario.cluster.nodes[owner].take().unwrap();
    scenario.send(other, "0005".to_owned());
    scenario.assert_delivered_in_order();
    wait_for("the handover in the log", || {
        former.stderr().contains("handing a buffer group over")
    });
    let log = former.stderr();
    assert!(!log.contains(LOST_LEADERSHIP), "{log}");
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_shrinking_to_one_node_keeps_the_backlog_while_the_removed_nodes_still_run() {
    let mut scenario = start();
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.send_range(0..20);
    let owner = scenario.cluster.wait_for_owner();
    let [other, last] = [1, 2].map(|offset| (owner + offset) % NAMES.len());
    let mut removed_nodes = Vec::new();
    for index in [other, owner] {
        wait_for("the removal to be accepted", || {
            let remove = ["cluster", "remove", NAMES[index]];
            let removed = run(&scenario.cluster.node_dir(last), &remove);
            removed.status.success().then_some(())
        });
        removed_nodes.push(scenario.cluster.nodes[index].take());
    }
    scenario.send_range(20..25);
    scenario.service.unavailable.store(false, Ordering::SeqCst);
    scenario.assert_delivered_in_order();
}

#[test]
fn i1_operator_state_dead_letters_and_retained_messages_survive_a_lost_disk() {
    let settings = json!({"buffer": {"type": "cluster"}, "keep": {"for": "1h"}});
    let mut scenario = ClusterScenario::with_hourly_count(&settings, None, &[]);
    scenario.send_numbers(1..11);
    let owner = scenario.cluster.wait_for_owner();
    scenario.send_with_retry(owner, "not JSON".to_owned());
    scenario.wait_for_dead_letters(1);
    scenario
        .cluster
        .post(&format!("{WORKFLOW}/sinks/file/pause"), &json!({}));
    scenario.replace_owner();
    let owner = scenario.cluster.wait_for_owner();

    let cluster = &scenario.cluster;
    for (_, node) in cluster.running_nodes() {
        let retained = cluster.get(node, &format!("{WORKFLOW}/messages"));
        assert_eq!(retained["data"].as_array().unwrap().len(), 11, "{retained}");
        assert_eq!(
            cluster.get(node, &format!("{WORKFLOW}/dead-letters"))["total"],
            1
        );
        let status = cluster.get(node, &format!("{WORKFLOW}/status"));
        assert_eq!(status["sinks"][0]["paused"], true, "{status}");
        assert_eq!(status["source"]["idempotency_window_seconds"], 86_400);
    }
    let other = (owner + 1) % NAMES.len();
    let send = |path: &str, body: Value| {
        let (address, path) = (
            cluster.running_node(other).address,
            format!("{WORKFLOW}/{path}"),
        );
        let response = call(address, &cluster.token, "POST", &path, &body);
        assert!(response.status < 300, "{path}: {}", text(&response.body));
    };
    send("sinks/file/skip", json!({"until": 11}));
    send("sinks/file/resume", json!({}));
    send("dead-letters/discard", json!({"all": true}));
    scenario.wait_for_dead_letters(0);
    scenario.send_numbers(11..21);
    let hour = scenario.close_window();
    assert_eq!((&hour["count"], &hour["sum"]), (&json!(20), &json!(210)));
    let range = json!({"from": 0, "until": 2});
    let resent = cluster.post_to(other, &format!("{WORKFLOW}/messages/send-again"), &range);
    assert_eq!(resent["sent"], 2);
}
