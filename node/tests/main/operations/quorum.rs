//! Two of three voters are gone.

use std::{fs, path::Path};

use hermod_sdk::testkit::server::free_port;
use serde_json::Value;

use super::standalone;
use crate::{
    platform::{PASSWORD, call, token},
    process::{run, text, wait_for},
};

fn status(home: &Path) -> (Option<i32>, Value) {
    let output = run(home, &["cluster", "status", "--output=json"]);
    (
        output.status.code(),
        serde_json::from_slice(&output.stdout).unwrap(),
    )
}

#[test]
fn cluster_status_and_the_api_say_when_the_quorum_is_lost() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("secret"), "the secret of the cluster").unwrap();
    let members = ["n1", "n2", "n3"].map(|name| (name, format!("127.0.0.1:{}", free_port())));
    let peers = members
        .clone()
        .map(|(name, address)| format!("{name}={address}"))
        .join(",");
    let start = |(name, address): &(&str, String)| {
        let home = directory.path().join(name);
        fs::create_dir(&home).unwrap();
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
        (standalone(&home, &arguments), home)
    };
    let mut nodes = Vec::from(std::thread::scope(|scope| {
        let starts = members
            .each_ref()
            .map(|member| scope.spawn(move || start(member)));
        starts.map(|start| start.join().unwrap())
    }));
    let (survivor, home) = nodes.remove(0);
    fs::write(home.join("password"), PASSWORD).unwrap();
    assert!(
        run(&home, &["setup", "--password-file", "password"])
            .status
            .success()
    );
    let token = token(survivor.address, "admin", "Viewer");

    drop(nodes.pop());
    wait_for("one loss leaves the quorum", || {
        let (code, status) = status(&home);
        (code == Some(0) && status["survives"] == 0 && status["quorum_lost"] == false).then_some(())
    });

    drop(nodes.pop());
    wait_for("the quorum is lost", || {
        let (code, status) = status(&home);
        (code == Some(1) && status["quorum_lost"] == true).then_some(())
    });
    let table = run(&home, &["cluster", "status"]);
    assert_eq!(table.status.code(), Some(1));
    let expected = "Quorum lost: this node reaches 1 of 3 voters, and 2 are needed.";
    assert!(
        text(&table.stdout).contains(expected),
        "{}",
        text(&table.stdout)
    );
    let cluster = call(
        survivor.address,
        &token,
        "GET",
        "/api/cluster",
        &Value::Null,
    )
    .json();
    assert_eq!(cluster["writable"], false, "{cluster}");
    assert!(cluster["outlook"].as_str().unwrap().starts_with(expected));
}
