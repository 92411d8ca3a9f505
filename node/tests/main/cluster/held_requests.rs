//! Requests that arrive while a workflow has no owner are held and passed to the next one.

use std::{
    collections::BTreeSet,
    io::Write as _,
    net::{SocketAddr, TcpStream},
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{MockHttpService, NAMES, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    http::{self, TestHttpClient},
    platform::post,
    process::{text, wait_for},
};

/// Starts a cluster with a workflow from a webhook to an HTTP service.
pub(super) fn start_with(buffer: &Value) -> (NodeProcessCluster, MockHttpService) {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = buffer.clone();
    start_bundle(bundle)
}

/// Starts a cluster with a workflow whose sink is replaced by an HTTP service.
pub(super) fn start_bundle(mut bundle: Value) -> (NodeProcessCluster, MockHttpService) {
    let cluster = NodeProcessCluster::start();
    cluster.wait_for_fault_tolerance(1);
    let service = MockHttpService::default();
    let url = format!("http://127.0.0.1:{}/", service.start());
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": {"url": url}});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    (cluster, service)
}

/// Returns the value of a series, or 0 if there is none.
pub(super) fn metric(address: SocketAddr, series: &str) -> u64 {
    let metrics = text(&http::get(address, "/metrics").body);
    let mut lines = metrics.lines();
    let value = lines.find_map(|line| line.strip_prefix(series)?.trim().parse().ok());
    value.unwrap_or(0)
}

fn wait_for_held(address: SocketAddr, count: u64) {
    wait_for("the number of held requests", || {
        (metric(address, "hermod_push_held_requests") == count).then_some(())
    });
}

#[test]
fn i4_requests_are_held_during_a_takeover_unless_their_client_disconnects() {
    let (mut cluster, service) = start_with(&json!({"type": "file"}));
    // No node may have started the workflow yet.
    assert_eq!(post(cluster.running_node(2).address, "in", b"first"), 200);
    let owner = cluster.wait_for_owner();
    wait_for("delivery", || service.received().pop_first());
    cluster.nodes[owner].take().unwrap().kill();
    let survivors: Vec<_> = cluster
        .running_nodes()
        .map(|(_, node)| node.address)
        .collect();

    let mut impatient = TcpStream::connect(survivors[0]).unwrap();
    let request = "POST /api/webhooks/in HTTP/1.1\r\nhost: x\r\ncontent-length: 4\r\n\r\ngone";
    impatient.write_all(request.as_bytes()).unwrap();
    wait_for_held(survivors[0], 1);
    drop(impatient);
    wait_for_held(survivors[0], 0);

    // One of the survivors becomes the owner, and the other forwards to it.
    thread::scope(|scope| {
        for (address, body) in survivors.iter().zip(["one", "two"]) {
            scope.spawn(move || assert_eq!(post(*address, "in", body.as_bytes()), 200));
        }
    });
    wait_for("delivery", || (service.received().len() >= 3).then_some(()));
    assert_eq!(Vec::from_iter(service.received()), ["first", "one", "two"]);
    let canceled = r#"hermod_push_holds_total{outcome="canceled"}"#;
    assert_eq!(metric(survivors[0], canceled), 1);

    cluster.post("/api/workflows/orders/stop", &json!({}));
    wait_for("the workflow to stop", || {
        let response = http::post(survivors[0], "in", b"late");
        text(&response.body).contains("is stopped").then_some(())
    });
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn frozen_owner_fails_only_the_requests_that_it_was_sent() {
    let (cluster, service) = start_with(&json!({"type": "file"}));
    let owner = cluster.wait_for_owner();
    let address = cluster.running_node((owner + 1) % NAMES.len()).address;
    assert_eq!(post(address, "in", b"before"), 200);
    cluster.running_node(owner).signal(Signal::STOP);
    assert_eq!(post(address, "in", b"sent"), 504);
    assert_eq!(post(address, "in", b"held"), 200);
    wait_for("delivery", || service.received().take("held"));
}

/// Sends requests over a keep-alive connection, like a load balancer that moves on to the next node
/// only if a connection is closed between requests or refused. Returns the bodies.
fn send_until(
    stop: &AtomicBool,
    addresses: &Mutex<Vec<SocketAddr>>,
    first_node: usize,
) -> Vec<String> {
    let mut bodies = Vec::new();
    for index in (0..NAMES.len()).cycle().skip(first_node) {
        let address = addresses.lock().unwrap()[index];
        let mut connection = TestHttpClient::connect(address).ok();
        while let Some(client) = connection.as_mut().filter(|_| !stop.load(Ordering::SeqCst)) {
            let body = format!("{first_node}-{}", bodies.len());
            let response = client.post("in", "", body.as_bytes()).unwrap();
            assert_eq!(response.status, 200, "{}", text(&response.body));
            bodies.push(body);
            if response.header("connection") == Some("close") {
                break;
            }
            thread::sleep(Duration::from_millis(50));
        }
        if stop.load(Ordering::SeqCst) {
            break;
        }
    }
    bodies
}

fn rolling_restart_fails_no_request(buffer: &Value) {
    let (mut cluster, service) = start_with(buffer);
    cluster.wait_for_owner();
    let addresses = cluster.running_nodes().map(|(_, node)| node.address);
    let addresses = Mutex::new(addresses.collect::<Vec<_>>());
    let (stop, addresses) = (&AtomicBool::new(false), &addresses);
    let acknowledged: BTreeSet<_> = thread::scope(|scope| {
        let senders = [0, 1, 2].map(|node| scope.spawn(move || send_until(stop, addresses, node)));
        let restarts = scope.spawn(|| {
            for index in 0..NAMES.len() {
                cluster.nodes[index].take().unwrap().stop();
                let node = cluster.start_node(index);
                addresses.lock().unwrap()[index] = node.address;
                cluster.nodes[index] = Some(node);
                cluster.wait_for_fault_tolerance(1);
            }
        });
        let restarted = restarts.join();
        stop.store(true, Ordering::SeqCst);
        restarted.unwrap();
        senders
            .into_iter()
            .flat_map(|sender| sender.join().unwrap())
            .collect()
    });
    assert!(acknowledged.len() > NAMES.len());
    wait_for("delivery", || {
        (service.received() == acknowledged).then_some(())
    });
}

#[test]
#[ignore = "long: repeats the scenario with another buffer"]
fn rolling_restart_with_file_buffer_fails_no_request() {
    rolling_restart_fails_no_request(&json!({"type": "file"}));
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn rolling_restart_with_cluster_buffer_fails_no_request() {
    rolling_restart_fails_no_request(&json!({"type": "cluster"}));
}
