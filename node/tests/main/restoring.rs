//! After a data directory is restored from a backup, new messages still reach every sink.

use std::{path::Path, process::Command};

use hermod_sdk::testkit::server::PostgresTestServer;
use serde_json::json;

use crate::{
    documents::{webhook_to_file, write},
    http::post,
    process::{NodeProcess, wait_for},
};

fn start(directory: &Path) -> NodeProcess {
    let arguments = [
        "--mode=standalone",
        "--workflows",
        "workflows",
        "--grpc-port=off",
    ];
    NodeProcess::start(directory, &arguments)
}

fn send(node: &NodeProcess, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let response = wait_for("the webhook", || {
            let response = post(node.address, "in", number.to_string().as_bytes());
            (response.status != 503).then_some(response.status)
        });
        assert_eq!(response, 200, "{number}");
    }
}

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(copied.unwrap().success());
}

/// Waits for `count` rows and returns them.
fn wait_for_rows(server: &PostgresTestServer, count: usize) -> Vec<u32> {
    let read = || {
        let rows = server.psql("SELECT data FROM orders ORDER BY data::text::int");
        rows.lines()
            .map(|row| row.parse().unwrap())
            .collect::<Vec<_>>()
    };
    wait_for(&format!("{count} rows"), || {
        (read().len() >= count).then_some(())
    });
    read()
}

#[test]
fn i3_messages_sent_after_restore_are_written() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut server = PostgresTestServer::start();
    server.psql("CREATE TABLE orders (id text PRIMARY KEY, data jsonb)");
    let mut bundle = webhook_to_file();
    let config = json!({"connection_string": server.url(), "table": "orders"});
    bundle["sinks"] = json!([{"id": "file", "type": "postgres", "config": config}]);
    std::fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/orders.json", &bundle);
    let (data, backup) = (directory.join("data"), directory.join("backup"));

    let node = start(directory);
    send(&node, 0..2);
    wait_for_rows(&server, 2);
    node.stop();
    copy(&data, &backup);
    let node = start(directory);
    send(&node, 2..8);
    wait_for_rows(&server, 8);
    node.stop();

    // The restored log reuses sequence numbers that the database has already committed.
    std::fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    let node = start(directory);
    send(&node, 8..11);
    assert_eq!(wait_for_rows(&server, 11), (0..11).collect::<Vec<_>>());
    node.stop();

    // The same holds if the database is down until the log has reused all of them and the node
    // crashes in the meantime.
    std::fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    server.kill();
    let mut node = start(directory);
    send(&node, 11..21);
    node.kill();
    server.restart();
    let node = start(directory);
    assert_eq!(wait_for_rows(&server, 21), (0..21).collect::<Vec<_>>());
    node.stop();
}
