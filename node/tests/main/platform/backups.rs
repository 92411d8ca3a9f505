//! Backing up a running node and restoring it.

use std::{
    fs,
    sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
};

use serde_json::{Value, json};

use super::{TestPlatform, call, post, store_migration::succeed};
use crate::{
    documents::{lines, webhook_to_file},
    process::{run, text, wait_for},
};

#[test]
fn restored_node_has_all_messages_acknowledged_before_backup() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = TestPlatform::start(directory, &[]);
    // Block delivery with a file at the path of the sink's directory.
    fs::write(directory.join("later"), "").unwrap();
    let mut bundle = webhook_to_file();
    bundle["sinks"][0]["config"]["filename"] = json!("later/out.ndjson");
    platform.start_bundle(&bundle);
    let address = platform.node.address;
    wait_for("messages are accepted", || {
        (post(address, "in", b"0") == 200).then_some(())
    });
    let (accepted, done) = (AtomicU32::new(0), AtomicBool::new(false));
    let before = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !done.load(SeqCst) {
                let next = accepted.load(SeqCst) + 1;
                assert_eq!(post(address, "in", next.to_string().as_bytes()), 200);
                accepted.store(next, SeqCst);
            }
        });
        wait_for("50 accepted messages", || accepted.load(SeqCst) >= 50);
        let before = accepted.load(SeqCst);
        succeed(directory, &["backup", "copy"]);
        done.store(true, SeqCst);
        before
    });
    let repeated = run(directory, &["backup", "copy"]);
    assert!(text(&repeated.stderr).contains("already exists"));
    let TestPlatform { mut node, token } = platform;
    node.kill();
    fs::remove_dir_all(directory.join("data")).unwrap();

    succeed(directory, &["restore", "copy"]);
    fs::remove_file(directory.join("later")).unwrap();
    let node = TestPlatform::start_node(directory, &[]);
    let out = directory.join("later/out.ndjson");
    let expected: Vec<_> = (0..=before).map(|n| n.to_string()).collect();
    wait_for("all pre-backup messages are delivered", || {
        lines(&out).starts_with(&expected).then_some(())
    });
    let fetched = call(
        node.address,
        &token,
        "GET",
        "/api/workflows/orders",
        &Value::Null,
    );
    assert_eq!(
        fetched.status, 200,
        "users and their tokens are restored too"
    );
    node.stop();
}
