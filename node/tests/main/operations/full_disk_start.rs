//! Another program has filled the disk to its last byte, and the node is started.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
};

use serde_json::Value;

use super::post_until_accepted;
use crate::{
    documents::{lines, webhook_to_file, write},
    full_disk::Mount,
    http::get,
    platform::{Platform, call},
    process::{Node, run, text, wait_for},
};

const STANDALONE: [&str; 3] = [
    "--mode=standalone",
    "--grpc-port=off",
    "--data-dir=disk/data",
];

fn fill(directory: &Path) -> PathBuf {
    let path = directory.join("disk/other");
    let mut file = File::create(&path).unwrap();
    while file.write_all(&[1; 4096]).is_ok() {}
    assert_eq!(rustix::fs::statvfs(&path).unwrap().f_bavail, 0);
    path
}

fn with_small_disk(test: impl FnOnce(&Path)) {
    let directory = tempfile::tempdir().unwrap();
    let Some(_mount) = Mount::new(&directory.path().join("disk"), "96m") else {
        return println!("skipped: this user may not mount");
    };
    fs::create_dir(directory.path().join("workflows")).unwrap();
    write(directory.path(), "workflows/w.json", &webhook_to_file());
    test(directory.path());
}

fn restarts_and_recovers(arguments: &[&str], has_store: bool) {
    with_small_disk(|directory| {
        let reserve = directory.join("disk/data/RESERVE");
        let await_reserve = || {
            wait_for("the reserve", || {
                (!has_store || reserve.exists()).then_some(())
            });
        };
        let node = Node::start(directory, arguments);
        post_until_accepted(node.address, "in", "before");
        await_reserve();
        node.stop();

        let other = fill(directory);
        let node = Node::start(directory, arguments);
        assert_eq!(get(node.address, "/livez").status, 200);
        assert!(
            node.errors().contains("the disk is full"),
            "{}",
            node.errors()
        );

        fs::remove_file(other).unwrap();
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
fn i8_a_sqlite_store_keeps_taking_writes_while_the_disk_stays_full() {
    with_small_disk(|directory| {
        let arguments = ["--db-type=sqlite", "--db-conn=../disk/meta.db"];
        let platform = Platform::start(directory, &arguments);
        // The file gets the pages that its log holds, as at any earlier checkpoint.
        let Platform { node, token } = platform;
        node.stop();
        let node = super::standalone(directory, &arguments);
        let renewed = || {
            let worker = call(node.address, &token, "GET", "/api/workers", &Value::Null).json();
            worker["data"][0]["seen_at"].as_str().map(str::to_owned)
        };
        wait_for("the worker reports", renewed);
        fill(directory);
        wait_for("the log of the store cannot grow", || {
            node.errors()
                .contains("the disk of the database is full")
                .then_some(())
        });
        let last = renewed();
        wait_for("the worker reports again", || {
            (renewed() != last).then_some(())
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
        Node::start(directory, &STANDALONE).stop();
        drop(fs::remove_file(directory.join("disk/data/RESERVE")));
        fill(directory);
        let starts = || fs::read_to_string(directory.join("disk/data/NODE")).unwrap();
        assert!(starts().ends_with(" 1\n"));
        Node::start(directory, &STANDALONE).stop();
        assert!(starts().ends_with(" 2\n"), "I5: the start is counted");
    });
}

#[test]
fn i8_a_first_start_on_a_full_disk_exits_with_a_code_that_is_restarted() {
    with_small_disk(|directory| {
        let other = fill(directory);
        let output = run(directory, &STANDALONE);
        let said = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{said}");
        assert!(said.contains("the disk is full"), "{said}");
        fs::remove_file(other).unwrap();
        Node::start(directory, &STANDALONE).stop();
    });
}
