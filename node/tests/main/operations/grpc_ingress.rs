//! A `grpc` source is either reachable or reported as unavailable.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
};

use serde_json::{Value, json};

use crate::{
    documents::{directory_with, webhook_to_file, write},
    process::{NodeProcess, run, text, wait_for},
};

fn grpc_to_file() -> Value {
    let mut document = webhook_to_file();
    document["sources"][0] = json!({"id": "hook", "type": "grpc", "config": {}});
    document
}

#[test]
fn hermod_run_listens_for_grpc_source_or_fails_to_start() {
    let directory = directory_with(&grpc_to_file());
    let node = NodeProcess::start(directory.path(), &["run", "w.json", "--grpc-port=0"]);
    let log_line = node.wait_for_log("listening for gRPC push ingress");
    let address: SocketAddr = log_line["address"].as_str().unwrap().parse().unwrap();
    TcpStream::connect(address).unwrap();
    node.stop();

    let occupied = TcpListener::bind("127.0.0.1:0").unwrap();
    let occupied = occupied.local_addr().unwrap().port().to_string();
    for port in ["off", &occupied] {
        let failed = run(
            directory.path(),
            &["run", "w.json", "--port=0", "--grpc-port", port],
        );
        assert_eq!(failed.status.code(), Some(2));
        assert!(
            text(&failed.stderr).contains(port),
            "{}",
            text(&failed.stderr)
        );
    }
}

#[test]
fn workflow_fails_when_only_node_cannot_bind_default_grpc_port() {
    // Use a dedicated loopback address so that this listener does not conflict with other tests.
    let _occupied = TcpListener::bind("127.0.0.174:50051").unwrap();
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("workflows")).unwrap();
    write(directory.path(), "workflows/w.json", &grpc_to_file());
    let node = NodeProcess::start(
        directory.path(),
        &["--mode=standalone", "--listen=127.0.0.174"],
    );
    wait_for("the workflow fails", || {
        let ready = crate::http::get(node.address, "/readyz").json();
        (ready["checks"]["registry"]["engines_failed"] == 1).then_some(())
    });
    node.stop();
}
