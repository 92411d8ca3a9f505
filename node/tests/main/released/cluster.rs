//! `cluster.tar.gz`: three killed nodes whose cluster buffer holds a backlog of 300 messages with
//! their idempotency keys, and 10 dead letters.

use std::{path::Path, thread};

use serde_json::Value;

use super::{clock::FixtureClock, extract_archive, releases};
use crate::{
    cluster::MockHttpService,
    http::TestHttpClient,
    process::{NodeProcess, prioritize_cluster_nodes, run, run_json, wait_for},
};

// These ports are stored in the archive. `free_port` never returns them.
const PEERS: &str = "n1=127.0.0.1:19471,n2=127.0.0.1:19472,n3=127.0.0.1:19473";
const BACKLOG_PORT: u16 = 19461;
const REPLAY_PORT: u16 = 19462;

fn start_member(directory: &Path, peer: &str, clock: &FixtureClock) -> NodeProcess {
    let (name, address) = peer.split_once('=').unwrap();
    let logs = directory.join(format!("{name}-logs"));
    std::fs::create_dir(&logs).unwrap();

    let arguments = [
        "--mode=standalone",
        "--grpc-port=off",
        "--cluster-secret-file=../cluster.secret",
        &format!("--data-dir=../{name}"),
        &format!("--node-name={name}"),
        &format!("--cluster-listen={address}"),
        &format!("--peers={PEERS}"),
    ];
    prioritize_cluster_nodes();
    clock.start_node(&logs, &arguments)
}

fn start_cluster(directory: &Path) -> Vec<NodeProcess> {
    let clock = &FixtureClock::of(&directory.join("n1"));
    thread::scope(|scope| {
        let starting: Vec<_> = PEERS
            .split(',')
            .map(|peer| scope.spawn(move || start_member(directory, peer, clock)))
            .collect();
        starting
            .into_iter()
            .map(|node| node.join().unwrap())
            .collect()
    })
}

/// Waits for `count` messages, and removes all that have arrived.
fn take_messages(service: &MockHttpService, count: usize) -> Vec<Value> {
    wait_for("delivery", || {
        (service.received.lock().unwrap().len() >= count).then_some(())
    });
    let mut received = service.received.lock().unwrap();
    received
        .drain(..)
        .map(|body| body.parse().unwrap())
        .collect()
}

fn assert_backlog_and_keys_intact(node: &NodeProcess, sink: &MockHttpService) {
    // The first message repeats a stored one, and must have no effect.
    let repeated = r#"{"n": 0, "text": "Zo\u00eb \u674e"}"#;
    for (key, body) in [
        ("w-0", repeated),
        ("w-300", r#"{"n": 300, "text": "Zoë 李"}"#),
    ] {
        let headers = format!("content-type: application/json\r\nidempotency-key: {key}\r\n");
        wait_for("the webhook", || {
            let mut client = TestHttpClient::connect(node.address).unwrap();
            let response = client.post("waiting", &headers, body.as_bytes()).unwrap();
            (response.status == 200).then_some(())
        });
    }

    let expected: Vec<_> = (0..=300)
        .map(|n| serde_json::json!({"n": n, "text": "Zoë 李"}))
        .collect();
    assert_eq!(take_messages(sink, expected.len()), expected);
}

fn assert_dead_letters_replay(directory: &Path, node: &NodeProcess, sink: &MockHttpService) {
    let server = format!("--server=http://{}", node.address);
    wait_for("the login", || {
        let login = run(
            directory,
            &["login", &server, "--user=admin", "--password-file=pw"],
        );
        login.status.success().then_some(())
    });
    wait_for("the dead letters", || {
        let listed = run(
            directory,
            &["dlq", "list", "--workflow=refused", "--output=json"],
        );
        let page: Value = serde_json::from_slice(&listed.stdout).ok()?;
        (page["data"].as_array()?.len() == 10).then_some(())
    });

    run_json(
        directory,
        &[
            "dlq",
            "replay",
            "--workflow=refused",
            "--all",
            "--output=json",
        ],
    );
    let mut replayed: Vec<_> = take_messages(sink, 10)
        .iter()
        .map(|message| message["bad"].as_u64().unwrap())
        .collect();
    replayed.sort_unstable();
    assert_eq!(replayed, (0..10).collect::<Vec<_>>());
}

#[test]
fn i1_cluster_buffer_of_every_release_opens_intact() {
    let backlog_sink = MockHttpService::default();
    backlog_sink.start_on(BACKLOG_PORT);
    let replay_sink = MockHttpService::default();
    replay_sink.start_on(REPLAY_PORT);

    let mut releases = releases();
    releases.retain(|release| release.join("cluster.tar.gz").exists());
    assert!(!releases.is_empty());

    for release in releases {
        let directory = extract_archive(&release, "cluster");
        let nodes = start_cluster(directory.path());
        assert_backlog_and_keys_intact(&nodes[0], &backlog_sink);
        assert_dead_letters_replay(directory.path(), &nodes[0], &replay_sink);
    }
}
