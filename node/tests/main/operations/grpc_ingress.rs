//! A `grpc` source is reachable, or the node says that it is not.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
};

use serde_json::{Value, json};

use crate::{
    documents::{directory_with, webhook_to_file, write},
    process::{Node, run, text, wait_for},
};

fn grpc_to_file() -> Value {
    let mut document = webhook_to_file();
    document["sources"][0] = json!({"id": "hook", "type": "grpc", "config": {}});
    document
}

#[test]
fn hermod_run_listens_for_its_grpc_source_or_refuses_to_start() {
    let directory = directory_with(&grpc_to_file());
    let node = Node::start(directory.path(), &["run", "w.json", "--grpc-port=0"]);
    let listens = node.wait_for_log("gRPC push ingress listens");
    let address: SocketAddr = listens["address"].as_str().unwrap().parse().unwrap();
    TcpStream::connect(address).unwrap();
    node.stop();

    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = taken.local_addr().unwrap().port().to_string();
    for port in ["off", &taken] {
        let refused = run(
            directory.path(),
            &["run", "w.json", "--port=0", "--grpc-port", port],
        );
        assert_eq!(refused.status.code(), Some(2));
        assert!(
            text(&refused.stderr).contains(port),
            "{}",
            text(&refused.stderr)
        );
    }
}

#[test]
fn a_workflow_fails_when_the_only_node_cannot_get_the_default_grpc_port() {
    // An address of its own, so that no other test meets this listener.
    let _taken = TcpListener::bind("127.0.0.174:50051").unwrap();
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("workflows")).unwrap();
    write(directory.path(), "workflows/w.json", &grpc_to_file());
    let node = Node::start(
        directory.path(),
        &["--mode=standalone", "--listen=127.0.0.174"],
    );
    wait_for("the workflow fails", || {
        let ready = crate::http::get(node.address, "/readyz").json();
        (ready["checks"]["registry"]["engines_failed"] == 1).then_some(())
    });
    node.stop();
}
