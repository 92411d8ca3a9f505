//! What earlier versions promised and stored: `tests/released/COMMIT` has a folder for each main that counts as released.
//!
//! - `promises.json`: routes, flags, keys and metrics that its binary had. Each is still there.
//! - `program.rs`: a program that was written against its library, which `tests/library.rs` runs.
//! - `raft.tar.gz`, `sqlite.tar.gz`: what a node of that commit left behind when it was killed: 20 messages that wait
//!   for a sink, 3 dead letters, a file that was read to its end, a person, a sealed secret.
//! - `state.tar.gz`, from the second release on: operator state, an API token and a backup.
//!
//! `tests/released/make PROGRAM COMMIT` writes such a folder with the program of a commit. None is ever edited.

mod promises;
mod state;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};

use self::promises::Promises;
use crate::{
    checkout::root,
    documents::lines,
    http::{Client, get},
    process::{Node, run, run_json, text, wait_for},
};

/// Returns the folder of each release, ordered by name.
pub(crate) fn releases() -> Vec<PathBuf> {
    let entries = fs::read_dir(root().join("tests/released"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut releases: Vec<_> = entries.filter(|path| path.is_dir()).collect();
    releases.sort();
    assert!(!releases.is_empty());
    releases
}

/// Unpacks what a node of a release left behind.
fn unpacked(release: &Path, store: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let unpacked = Command::new("tar")
        .arg("xzf")
        .arg(release.join(format!("{store}.tar.gz")))
        .arg("-C")
        .arg(directory.path())
        .status();
    assert!(unpacked.unwrap().success());
    directory
}

fn started(directory: &Path, store: &str) -> Node {
    let arguments = [
        "--mode=standalone",
        "--workflows",
        "workflows",
        "--grpc-port",
        "off",
        "--node-name",
        "golden",
        "--db-type",
        store,
    ];
    Node::start(directory, &arguments)
}

/// Signature of `{"n":21}` with the secret that the stored webhook has.
const SIGNATURE: &str = "42988e393b172117759b9a2b4d0f8defc8ae7ef7ffe4d20f7b37546f4d57a2a5";

#[test]
fn a_data_directory_of_every_release_opens_whole() {
    for release in releases() {
        for store in ["raft", "sqlite"] {
            let directory = unpacked(&release, store);
            let directory = directory.path();
            let node = started(directory, store);
            let what = format!("{} {store}", release.display());
            // I10: an upgraded installation keeps its reach, and is told so.
            assert!(node.errors().contains("no access policy is set"), "{what}");

            // The backlog comes whole, in order, and before what is sent after it. The secret still fits.
            let sent = wait_for("the webhook is there", || {
                let headers = format!("x-webhook-signature: {SIGNATURE}\r\n");
                let mut client = Client::connect(node.address).unwrap();
                let answer = client.post("waiting", &headers, br#"{"n":21}"#).unwrap();
                (answer.status != 503).then_some(answer)
            });
            assert_eq!(sent.status, 200, "{what}: {}", text(&sent.body));
            let unsigned = crate::http::post(node.address, "waiting", b"{}");
            assert_eq!(unsigned.status, 401, "{what}");
            let expected: Vec<_> = (1..=21).map(|n| format!("{{\"n\":{n}}}")).collect();
            let out = directory.join("waiting.ndjson");
            wait_for("the backlog", || (lines(&out).len() >= 21).then_some(()));
            assert_eq!(lines(&out), expected, "{what}");

            let login = json!({"username": "admin", "password": "a password of twelve"});
            let mut client = Client::connect(node.address).unwrap();
            let headers = "content-type: application/json\r\n";
            let login = login.to_string();
            let answer = client.request("POST", "/api/login", headers, login.as_bytes());
            assert_eq!(answer.unwrap().status, 200, "{what}: the person is there");

            let listed = ["dlq", "list", "--workflow", "refused", "--output", "json"];
            let letters = run_json(directory, &listed);
            assert_eq!(letters["open"], 3, "{what}: {letters}");
            let replay = run(directory, &["dlq", "replay", "0", "--workflow", "refused"]);
            assert!(replay.status.success(), "{what}: {}", text(&replay.stderr));

            // A file that was restored with the directory (same bytes, another inode) is the one that was read.
            let mut rows = fs::read_to_string(directory.join("rows.csv")).unwrap();
            rows.push_str("11,item 11\n");
            fs::write(directory.join("rows.csv"), rows).unwrap();
            let out = directory.join("rows.ndjson");
            let last = r#"{"id":"11","item":"item 11"}"#;
            wait_for("the new row", || {
                lines(&out).iter().any(|l| l == last).then_some(())
            });
            assert_eq!(lines(&out).len(), 11, "{what}: {:?}", lines(&out));
            node.stop();
        }
    }
}

#[test]
fn what_every_release_promised_is_still_there() {
    let directory = unpacked(&releases()[0], "raft");
    let node = started(directory.path(), "raft");
    wait_for("the metrics of a workflow that ran", || {
        let metrics = text(&get(node.address, "/metrics").body);
        metrics
            .contains("hermod_engine_sink_writes_total{")
            .then_some(())
    });
    let present = Promises::of(directory.path(), &node);
    node.stop();
    if let Some(folder) = std::env::var_os("UPDATE_RELEASED") {
        fs::write(Path::new(&folder).join("promises.json"), present.text()).unwrap();
    }
    let mut broken = Vec::new();
    for release in releases() {
        let stored = fs::read_to_string(release.join("promises.json")).unwrap();
        let promised: Value = serde_json::from_str(&stored).unwrap();
        for lost in present.lacks(&promised) {
            broken.push(format!("{}: {lost}", release.display()));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
