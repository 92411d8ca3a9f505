//! Losing two of three voters.

use std::{fs, path::Path};

use hermod_sdk::testkit::server::free_port;
use serde_json::Value;

use super::standalone;
use crate::{
    platform::{PASSWORD, call, create_token},
    process::{prioritize_cluster_nodes, run, text, wait_for},
};

fn status(node_dir: &Path) -> (Option<i32>, Value) {
    let output = run(node_dir, &["cluster", "status", "--output=json"]);
    (
        output.status.code(),
        serde_json::from_slice(&output.stdout).unwrap(),
    )
}

#[test]
fn cluster_status_and_api_report_quorum_loss() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("secret"), "the secret of the cluster").unwrap();
    let members = ["n1", "n2", "n3"].map(|name| (name, format!("127.0.0.1:{}", free_port())));
    let peers = members
        .clone()
        .map(|(name, address)| format!("{name}={address}"))
        .join(",");
    let start = |(name, address): &(&str, String)| {
        let node_dir = directory.path().join(name);
        fs::create_dir(&node_dir).unwrap();
        let secret = "--cluster-secret-file=../secret";
        let arguments = [
            "--node-name",
            name,
            "--cluster-listen",
            address,
            "--peers",
            &peers,
            secret,
        ];
        prioritize_cluster_nodes();
        (standalone(&node_dir, &arguments), node_dir)
    };
    let mut nodes = Vec::from(std::thread::scope(|scope| {
        let starts = members
            .each_ref()
            .map(|member| scope.spawn(move || start(member)));
        starts.map(|start| start.join().unwrap())
    }));
    let (survivor, node_dir) = nodes.remove(0);
    fs::write(node_dir.join("password"), PASSWORD).unwrap();
    assert!(
        run(&node_dir, &["setup", "--password-file", "password"])
            .status
            .success()
    );
    let token = create_token(survivor.address, "admin", "Viewer");

    drop(nodes.pop());
    wait_for("the quorum survives one loss", || {
        let (code, status) = status(&node_dir);
        (code == Some(0) && status["survives"] == 0 && status["quorum_lost"] == false).then_some(())
    });

    drop(nodes.pop());
    wait_for("the quorum is lost", || {
        let (code, status) = status(&node_dir);
        (code == Some(1) && status["quorum_lost"] == true).then_some(())
    });
    let table = run(&node_dir, &["cluster", "status"]);
    assert_eq!(table.status.code(), Some(1));
    let expected = "Quorum lost: this node can reach 1 of 3 voters, but 2 are required.";
    assert!(
        text(&table.stdout).contains(expected),
        "{}",
        text(&table.stdout)
    );
    let cluster = wait_for("the store to be read-only", || {
        let cluster = call(
            survivor.address,
            &token,
            "GET",
            "/api/cluster",
            &Value::Null,
        )
        .json();
        (cluster["writable"] == false).then_some(cluster)
    });
    assert!(cluster["outlook"].as_str().unwrap().starts_with(expected));
}
