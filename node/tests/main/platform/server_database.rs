//! Nodes that share a database server as their metadata store.

use std::{path::Path, time::Duration};

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{TestPlatform, call, post};
use crate::{documents::webhook_to_file, process::wait_for};

const KEY: &str = "0505050505050505050505050505050505050505050505050505050505050505";

fn arguments<'a>((kind, address): (&'a str, &'a str), name: &'a str) -> Vec<&'a str> {
    let store = ["--db-type", kind, "--db-conn", address, "--store-key", KEY];
    [&store[..], &["--lease-ttl=8s", "--node-name", name]].concat()
}

fn node_dir(directory: &Path, name: &str) -> std::path::PathBuf {
    let path = directory.join(name);
    std::fs::create_dir_all(&path).unwrap();
    path
}

#[test]
fn workflow_fails_over_after_kill_and_resumes_after_postgres_outage() {
    let mut server = PostgresTestServer::start();
    let address = server.url();
    assert_survives_kills(("postgres", &address), |is_running| {
        if is_running {
            server.restart();
        } else {
            server.kill();
        }
    });
}

#[cfg(feature = "mongodb")]
#[test]
#[ignore = "long: waits for two leases to expire and for an election"]
fn workflow_fails_over_after_kill_and_resumes_after_mongodb_outage() {
    let mut server = hermod_testkit::MongodbTestServer::start();
    let address = format!("mongodb://{}/hermod", server.address());
    assert_survives_kills(("mongodb", &address), |is_running| {
        if is_running {
            server.restart();
        } else {
            server.kill();
        }
    });
}

fn assert_survives_kills(store: (&str, &str), mut set_running: impl FnMut(bool)) {
    let directory = tempfile::tempdir().unwrap();
    let first = TestPlatform::start(&node_dir(directory.path(), "one"), &arguments(store, "one"));
    let second =
        TestPlatform::start_node(&node_dir(directory.path(), "two"), &arguments(store, "two"));
    first.run(&webhook_to_file());
    let TestPlatform { node, token } = first;
    let mut nodes = [Some(node), Some(second)];
    let get = |node: &crate::process::NodeProcess, path: &str| {
        call(node.address, &token, "GET", path, &Value::Null)
    };
    let owner = wait_for("the workflow has an owner", || {
        let status = get(nodes[0].as_ref()?, "/api/workflows/orders/status").json();
        ["one", "two"]
            .iter()
            .position(|name| status["node"] == *name)
    });
    nodes[owner].take().unwrap().kill();
    let other = nodes[1 - owner].as_ref().unwrap();
    wait_for("the other node takes over", || {
        (post(other.address, "in", b"after the kill") == 200).then_some(())
    });

    set_running(false);
    let rejected = wait_for("a change is rejected", || {
        let response = call(
            other.address,
            &token,
            "POST",
            "/api/workflows/orders/stop",
            &json!({}),
        );
        (response.status == 503).then_some(response)
    });
    assert!(rejected.header("retry-after").is_some());
    std::thread::sleep(Duration::from_secs(10));
    set_running(true);
    wait_for("the node recovers automatically", || {
        (post(other.address, "in", b"after the outage") == 200).then_some(())
    });
    let config = get(other, "/api/config/database").json();
    assert_eq!(config["type"], store.0);
}
