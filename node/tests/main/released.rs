//! Backward compatibility with earlier releases. `tests/released/COMMIT` is a directory for each
//! commit on main that counts as a release.
//!
//! - `promises.json`: the routes, flags, keys and metrics of that binary. All must still exist.
//! - `schema.json`: its JSON Schema of workflow documents, which later builds embed.
//! - `program.rs`: a program written against that release's library, run by `tests/library.rs`.
//! - `raft.tar.gz`, `sqlite.tar.gz`: the files of a killed node of that commit: 20 undelivered
//!   messages, 3 dead letters, a fully read source file, a user and an encrypted secret.
//! - `state.tar.gz`, from the second release on: operator state, an API token and a backup.
//! - `cluster.tar.gz`, from the third release on: three killed nodes with a cluster buffer.
//! - `behavior.json`, from the fifth release on: the results of workflows and commands.
//!
//! `tests/released/make PROGRAM COMMIT` generates such a directory using that commit's binary.
//! These directories are never edited.

mod behavior;
mod clock;
mod cluster;
mod public_interface;
mod state;

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::{Value, json};

use self::{clock::FixtureClock, public_interface::PublicInterface};
use crate::{
    checkout::root,
    documents::lines,
    http::{TestHttpClient, get},
    process::{NodeProcess, run, run_json, text, wait_for},
};

/// Returns the directory of each release, sorted by name.
pub(crate) fn releases() -> Vec<PathBuf> {
    let entries = fs::read_dir(root().join("tests/released"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut releases: Vec<_> = entries.filter(|path| path.is_dir()).collect();
    releases.sort();
    assert!(!releases.is_empty());
    releases
}

/// Extracts a release's archived node files into a temporary directory.
fn extract_archive(release: &Path, store: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let status = Command::new("tar")
        .arg("xzf")
        .arg(release.join(format!("{store}.tar.gz")))
        .arg("-C")
        .arg(directory.path())
        .status();
    assert!(status.unwrap().success());
    directory
}

fn start_node(directory: &Path, store: &str) -> NodeProcess {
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
    FixtureClock::of(&directory.join("data")).start_node(directory, &arguments)
}

/// Signature of `{"n":21}` under the stored webhook's secret.
const SIGNATURE: &str = "42988e393b172117759b9a2b4d0f8defc8ae7ef7ffe4d20f7b37546f4d57a2a5";

#[test]
fn data_directory_of_every_release_opens_intact() {
    for release in releases() {
        for store in ["raft", "sqlite"] {
            let directory = extract_archive(&release, store);
            let directory = directory.path();
            let node = start_node(directory, store);
            let context = format!("{} {store}", release.display());
            // I10: an installation from before access policies keeps its access, with a warning.
            let predates_policies = release.ends_with("8c10f7e") || release.ends_with("f3fb254");
            assert_eq!(
                node.stderr().contains("no access policy is set"),
                predates_policies,
                "{context}"
            );

            // The backlog is delivered completely, in order, and before newer messages. The stored
            // secret is still valid.
            let sent = wait_for("the webhook is up", || {
                let headers = format!("x-webhook-signature: {SIGNATURE}\r\n");
                let mut client = TestHttpClient::connect(node.address).unwrap();
                let response = client.post("waiting", &headers, br#"{"n":21}"#).unwrap();
                (response.status != 503).then_some(response)
            });
            assert_eq!(sent.status, 200, "{context}: {}", text(&sent.body));
            let unsigned = crate::http::post(node.address, "waiting", b"{}");
            assert_eq!(unsigned.status, 401, "{context}");
            let expected: Vec<_> = (1..=21).map(|n| format!("{{\"n\":{n}}}")).collect();
            let out = directory.join("waiting.ndjson");
            wait_for("the backlog", || (lines(&out).len() >= 21).then_some(()));
            assert_eq!(lines(&out), expected, "{context}");

            let login = json!({"username": "admin", "password": "a password of twelve"});
            let mut client = TestHttpClient::connect(node.address).unwrap();
            let headers = "content-type: application/json\r\n";
            let login = login.to_string();
            let response = client.request("POST", "/api/login", headers, login.as_bytes());
            assert_eq!(response.unwrap().status, 200, "{context}: the user exists");
            drop(client);

            let list_args = ["dlq", "list", "--workflow", "refused", "--output", "json"];
            let dead_letters = run_json(directory, &list_args);
            assert_eq!(dead_letters["open"], 3, "{context}: {dead_letters}");
            let replay = run(directory, &["dlq", "replay", "0", "--workflow", "refused"]);
            assert!(
                replay.status.success(),
                "{context}: {}",
                text(&replay.stderr)
            );

            // A file restored with the directory (same bytes, different inode) is recognized as the
            // one already read.
            let mut rows = fs::File::options()
                .append(true)
                .open(directory.join("rows.csv"))
                .unwrap();
            rows.write_all(b"11,item 11\n").unwrap();
            let out = directory.join("rows.ndjson");
            let last = r#"{"id":"11","item":"item 11"}"#;
            wait_for("the new row", || {
                lines(&out).iter().any(|line| line == last).then_some(())
            });
            assert_eq!(lines(&out).len(), 11, "{context}: {:?}", lines(&out));
            node.stop();
        }
    }
}

#[test]
fn public_interface_of_every_release_is_preserved() {
    let directory = extract_archive(&releases()[0], "raft");
    let node = start_node(directory.path(), "raft");
    wait_for("the metrics of a workflow that ran", || {
        let metrics = text(&get(node.address, "/metrics").body);
        // The second appears once the worker has first looked for orphaned backlogs.
        metrics.contains("hermod_engine_sink_writes_total{")
            && metrics.contains("hermod_stranded_messages{")
    });
    let current = PublicInterface::collect(directory.path(), &node);
    node.stop();
    if let Some(output_dir) = std::env::var_os("UPDATE_RELEASED") {
        fs::write(
            Path::new(&output_dir).join("promises.json"),
            current.to_json(),
        )
        .unwrap();
    }
    let mut broken = Vec::new();
    for release in releases() {
        let stored = fs::read_to_string(release.join("promises.json")).unwrap();
        let promised: Value = serde_json::from_str(&stored).unwrap();
        for missing in current.missing_entries(&promised) {
            broken.push(format!("{}: {missing}", release.display()));
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
