//! Starting a node after another process has completely filled the disk.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
};

use serde_json::Value;

use super::post_until_accepted;
use crate::{
    documents::{lines, webhook_to_file, write},
    full_disk::TmpfsMount,
    http::get,
    platform::{TestPlatform, call},
    process::{NodeProcess, run, text, wait_for},
};

const STANDALONE: [&str; 3] = [
    "--mode=standalone",
    "--grpc-port=off",
    "--data-dir=disk/data",
];

fn fill_disk(directory: &Path) -> PathBuf {
    let path = directory.join("disk/other");
    let mut file = File::create(&path).unwrap();
    while file.write_all(&[1; 4096]).is_ok() {}
    assert_eq!(rustix::fs::statvfs(&path).unwrap().f_bavail, 0);
    path
}

fn with_small_disk(test: impl FnOnce(&Path)) {
    let directory = tempfile::tempdir().unwrap();
    let Some(_mount) = TmpfsMount::new(&directory.path().join("disk"), "96m") else {
        return println!("skipped: this user cannot mount");
    };
    fs::create_dir(directory.path().join("workflows")).unwrap();
    write(directory.path(), "workflows/w.json", &webhook_to_file());
    test(directory.path());
}

fn restarts_and_recovers(arguments: &[&str], has_store: bool) {
    with_small_disk(|directory| {
        let reserve = directory.join("disk/data/RESERVE");
        let await_reserve = || {
            wait_for("the reserve file", || {
                (!has_store || reserve.exists()).then_some(())
            });
        };
        let node = NodeProcess::start(directory, arguments);
        post_until_accepted(node.address, "in", "before");
        await_reserve();
        node.stop();

        let filler = fill_disk(directory);
        let node = NodeProcess::start(directory, arguments);
        assert_eq!(get(node.address, "/livez").status, 200);
        assert!(
            node.stderr().contains("the disk is full"),
            "{}",
            node.stderr()
        );

        fs::remove_file(filler).unwrap();
        post_until_accepted(node.address, "in", "after");
        await_reserve();
        node.stop();
        assert_eq!(lines(&directory.join("out.ndjson")), ["before", "after"]);
    });
}

#[test]
fn i8_a_raft_node_starts_on_a_full_disk_and_recovers() {
    restarts_and_recovers(&STANDALONE, true);
}

#[test]
fn i8_a_sqlite_node_starts_on_a_full_disk_and_recovers() {
    restarts_and_recovers(&[&STANDALONE[..], &["--db-type=sqlite"]].concat(), true);
}

#[test]
fn i8_sqlite_store_accepts_writes_while_disk_stays_full() {
    with_small_disk(|directory| {
        let arguments = ["--db-type=sqlite", "--db-conn=../disk/meta.db"];
        let platform = TestPlatform::start(directory, &arguments);
        // Stopping checkpoints SQLite's WAL into the database file, as any earlier checkpoint would
        // have.
        let TestPlatform { node, token } = platform;
        node.stop();
        let node = super::standalone(directory, &arguments);
        let last_seen = || {
            let worker = call(node.address, &token, "GET", "/api/workers", &Value::Null).json();
            worker["data"][0]["seen_at"].as_str().map(str::to_owned)
        };
        wait_for("the worker reports", last_seen);
        fill_disk(directory);
        wait_for("the store reports a full disk", || {
            node.stderr()
                .contains("the disk that holds the database is full")
                .then_some(())
        });
        let previous = last_seen();
        wait_for("the worker reports again", || {
            (last_seen() != previous).then_some(())
        });
    });
}

#[test]
fn i8_hermod_run_starts_on_a_full_disk_and_recovers() {
    restarts_and_recovers(&["run", "workflows/w.json", "--data-dir=disk/data"], false);
}

#[test]
fn i8_a_raft_node_starts_on_a_full_disk_without_its_reserve() {
    with_small_disk(|directory| {
        NodeProcess::start(directory, &STANDALONE).stop();
        drop(fs::remove_file(directory.join("disk/data/RESERVE")));
        fill_disk(directory);
        let node_file = || fs::read_to_string(directory.join("disk/data/NODE")).unwrap();
        assert!(node_file().ends_with(" 1\n"));
        NodeProcess::start(directory, &STANDALONE).stop();
        assert!(node_file().ends_with(" 2\n"), "I5: the start is counted");
    });
}

#[test]
fn i8_first_start_on_full_disk_exits_with_restartable_code() {
    with_small_disk(|directory| {
        let filler = fill_disk(directory);
        let output = run(directory, &STANDALONE);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{stderr}");
        assert!(stderr.contains("the disk is full"), "{stderr}");
        fs::remove_file(filler).unwrap();
        NodeProcess::start(directory, &STANDALONE).stop();
    });
}
