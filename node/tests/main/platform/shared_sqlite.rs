//! Nodes that share a SQLite file.

use std::{fs, path::Path};

use serde_json::Value;

use super::{TestPlatform, post};
use crate::{
    documents::{lines, webhook_to_file},
    process::{hermod, text, wait_for},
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
