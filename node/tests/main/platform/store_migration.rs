//! Migrating the metadata store, including its workflows, between backends.

use std::{fs, path::Path};

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{TestPlatform, call, post};
use crate::{
    documents::{lines, webhook_to_file},
    process::{hermod, text, wait_for},
};

/// Runs a command on a node's data directory, asserts that it succeeds, and returns its output.
pub(super) fn succeed(directory: &Path, arguments: &[&str]) -> String {
    let data_dir = directory.join("data");
    let output = hermod(directory)
        .args(arguments)
        .arg("--data-dir")
        .arg(data_dir)
        .output()
        .unwrap();
    let printed = format!("{}{}", text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{arguments:?}: {printed}");
    printed
}

/// Migrates a running node's store to another backend, posting one message before the switch and
/// one after.
fn migrate_store(
    platform: TestPlatform,
    directory: &Path,
    (target, import_args): (&[&str], &[&str]),
    sent: &mut u32,
) -> TestPlatform {
    let TestPlatform { node, token } = platform;
    let mut post_next = |address| {
        *sent += 1;
        let body = sent.to_string();
        wait_for("a message is accepted", || {
            (post(address, "in", body.as_bytes()) == 200).then_some(())
        });
    };
    let file = directory.join("metadata");
    let name = file.to_str().unwrap();
    succeed(directory, &["store", "export", name, "--hold"]);
    let exported = fs::read_to_string(&file).unwrap();
    assert!(!exported.contains("open sesame"), "secrets are encrypted");
    // While the store is on hold, changes are rejected but workflows keep running.
    let stop = "/api/workflows/orders/stop";
    let rejected = call(node.address, &token, "POST", stop, &json!({}));
    assert_eq!(rejected.status, 503, "{}", text(&rejected.body));
    assert!(rejected.header("retry-after").is_some());
    post_next(node.address);
    node.stop();

    succeed(
        directory,
        &[&["store", "import", name], import_args, target].concat(),
    );
    fs::remove_file(file).unwrap();
    let printed = succeed(directory, &[&["store", "rekey"], target].concat());
    // Rekeying succeeds only if the imported secret was encrypted with the current key.
    assert!(
        printed.contains("\nre-encrypted 1 secrets")
            || printed.starts_with("re-encrypted 1 secrets"),
        "{printed}"
    );
    let node = TestPlatform::start_node(directory, target);
    post_next(node.address);
    TestPlatform { node, token }
}

#[test]
fn store_migrates_to_other_databases_and_back_blocking_only_changes() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let database = PostgresTestServer::shared().database();
    let mut platform = TestPlatform::start(directory, &[]);
    platform.run(&webhook_to_file());
    let config = json!({"url": "http://127.0.0.1:1/", "headers": {"authorization": "open sesame"}});
    let sink = json!({"id": "other", "type": "http", "config": config});
    let created = platform.call("POST", "/api/sinks", &sink);
    assert!(created.status < 300, "{}", text(&created.body));
    let (address, mut sent) = (database.url(), 0);
    let first = ["--db-type=postgres", "--db-conn", &address];
    platform = migrate_store(platform, directory, (&first, &["--new-key"]), &mut sent);
    #[cfg(feature = "mongodb")]
    {
        let server = hermod_testkit::MongodbTestServer::shared();
        let address = format!("mongodb://{}/migrated", server.address());
        let mongodb = ["--db-type=mongodb", "--db-conn", &address];
        platform = migrate_store(platform, directory, (&mongodb, &[]), &mut sent);
    }
    let second = ["--db-type=sqlite", "--db-conn=moved.db"];
    platform = migrate_store(platform, directory, (&second, &[]), &mut sent);
    // Migrate back to the original store's location.
    fs::rename(directory.join("data/store"), directory.join("old")).unwrap();
    platform = migrate_store(platform, directory, (&["--db-type=raft"], &[]), &mut sent);

    let fetched = platform.call("GET", "/api/sinks/other", &Value::Null);
    assert_eq!(fetched.status, 200, "{}", text(&fetched.body));
    let stopped = platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    assert!(
        stopped.status < 300,
        "writes still work: {}",
        text(&stopped.body)
    );
    platform.node.stop();
    let expected: Vec<_> = (1..=sent).map(|n| n.to_string()).collect();
    assert_eq!(lines(&directory.join("out.ndjson")), expected);
}
