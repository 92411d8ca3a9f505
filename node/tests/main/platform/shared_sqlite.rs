//! Nodes that share a SQLite file.

use std::{fs, net::TcpListener, path::Path, process::Stdio};

use serde_json::Value;

use super::{TestPlatform, post};
use crate::{
    documents::{lines, webhook_to_file},
    http::get,
    process::{hermod, run, text, wait_for},
};

const KEY: &str = "0505050505050505050505050505050505050505050505050505050505050505";

const STORE: [&str; 4] = [
    "--db-type=sqlite",
    "--db-conn=../../meta.db",
    "--store-key",
    KEY,
];

fn node_dir(directory: &Path, name: &str) -> std::path::PathBuf {
    let path = directory.join(name);
    fs::create_dir_all(&path).unwrap();
    path
}

#[test]
fn api_node_forwards_pushed_message_to_worker() {
    let directory = tempfile::tempdir().unwrap();
    let api = node_dir(directory.path(), "api");
    let worker = node_dir(directory.path(), "worker");
    let platform = TestPlatform::start(&api, &[&STORE[..], &["--mode=api"]].concat());
    let arguments = [&STORE[..], &["--mode=worker", "--worker-port=0"]].concat();
    let node = TestPlatform::start_node(&worker, &arguments);
    wait_for("the worker registers", || {
        let workers = platform.call("GET", "/api/workers", &Value::Null).json();
        (workers["data"][0]["alive"] == true).then_some(())
    });
    platform.run(&webhook_to_file());
    wait_for("the message is forwarded", || {
        (post(platform.node.address, "in", b"over the api") == 200).then_some(())
    });
    node.stop();
    platform.node.stop();
    assert_eq!(lines(&worker.join("out.ndjson")), ["over the api"]);
}

#[test]
#[ignore = "long: waits for a timeout"]
fn rejects_duplicate_worker_id_while_first_worker_is_alive() {
    let directory = tempfile::tempdir().unwrap();
    let node_dirs = ["one", "two"].map(|name| node_dir(directory.path(), name));
    let args_for = |name: &'static str| {
        [
            &STORE[..],
            &["--worker-guid=w", "--lease-ttl=8s", "--node-name", name],
        ]
        .concat()
    };
    let mut first = TestPlatform::start_node(&node_dirs[0], &args_for("first"));
    let mut second = hermod(&node_dirs[1]);
    second
        .args(args_for("second"))
        .args(["--mode=standalone", "--port=0", "--grpc-port=off"]);
    let rejected = second.output().unwrap();
    let stderr = text(&rejected.stderr);
    assert_eq!(rejected.status.code(), Some(2), "{stderr}");
    for fragment in ["`w`", "`first`", "less than a minute", "--worker-guid"] {
        assert!(stderr.contains(fragment), "{fragment} in {stderr}");
    }
    // The same node can restart immediately, even after a kill.
    first.kill();
    let mut first = TestPlatform::start_node(&node_dirs[0], &args_for("first"));
    first.kill();
    // If the first node does not return, the second waits for it to time out and then takes over
    // the ID.
    TestPlatform::start_node(&node_dirs[1], &args_for("second")).stop();
    TestPlatform::start_node(&node_dirs[0], &args_for("first")).stop();
}

#[test]
fn a_node_with_another_key_is_never_ready() {
    let directory = tempfile::tempdir().unwrap();
    let _first = TestPlatform::start_node(&node_dir(directory.path(), "first"), &STORE);
    let second_dir = node_dir(directory.path(), "second");
    let mut second = hermod(&second_dir)
        .args(&STORE[..3])
        .arg(KEY.replace('5', "6"))
        .args(["--port=0", "--grpc-port=off"])
        .stderr(Stdio::null())
        .spawn()
        .unwrap();

    let mut was_ready = false;
    wait_for("the node to exit", || {
        was_ready |= run(&second_dir, &["health", "--ready"]).status.success();
        second.try_wait().unwrap()
    });
    assert!(!second.wait().unwrap().success());
    assert!(!was_ready);
}

#[test]
#[ignore = "long: waits for a timeout"]
fn i13_requests_for_an_owner_without_a_route_are_rejected_without_being_held() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("secret"), "the secret of the cluster").unwrap();
    let cluster = [
        "--cluster-listen=127.0.0.1:0",
        "--cluster-secret-file=../secret",
        "--lease-ttl=8s",
    ];
    let arguments = [&STORE[..], &cluster, &["--mode=api", "--node-name=api"]].concat();
    let platform = TestPlatform::start(&node_dir(directory.path(), "api"), &arguments);

    // The worker reaches the store, but nothing responds at the address that it advertises.
    let black_hole = TcpListener::bind("127.0.0.1:0").unwrap();
    let advertised = format!("--cluster-address={}", black_hole.local_addr().unwrap());
    let arguments = [&STORE[..], &cluster, &[&advertised, "--node-name=worker"]].concat();
    let _worker = TestPlatform::start_node(&node_dir(directory.path(), "worker"), &arguments);
    platform.run(&webhook_to_file());
    wait_for("the cut link to be reported", || {
        let status = platform.call("GET", "/api/cluster", &Value::Null).json();
        (status["cut_links"][0][1] == "worker").then_some(())
    });

    let address = platform.node.address;
    assert_eq!(post(address, "in", b"no route"), 503);
    assert_eq!(get(address, "/readyz").status, 200);
    let metrics = text(&get(address, "/metrics").body);
    let mut held = metrics
        .lines()
        .filter(|line| line.starts_with("hermod_push_holds_total"));
    assert!(held.all(|line| line.ends_with(" 0")), "{metrics}");
}
