//! Which workflows get the cluster buffer, and how it follows the node's settings.

use std::{fs, io::Read as _, path::Path, process::Command, sync::atomic::Ordering};

use hermod_sdk::testkit::server::free_port;
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{MockHttpService, SECRET};
use crate::{
    documents::{lines, webhook_to_file},
    platform::{TestPlatform, list_files, post},
    process::{run, text, wait_for},
};

/// Starts a cluster of one node, which has the defaults of any other.
fn start_cluster(directory: &Path, arguments: &[&str]) -> TestPlatform {
    let clustered = cluster_arguments(directory);
    let clustered = clustered.each_ref().map(String::as_str);
    TestPlatform::start(directory, &[&clustered, arguments].concat())
}

fn cluster_arguments(directory: &Path) -> [String; 2] {
    fs::write(directory.join("secret"), SECRET).unwrap();
    let address = format!("--cluster-listen=127.0.0.1:{}", free_port());
    [address, "--cluster-secret-file=secret".to_owned()]
}

fn bundle(id: &str, edition: u8, source: &(&str, Value), sink: &(&str, Value)) -> Value {
    json!({
        "edition": edition,
        "workflow": {
            "id": id,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": id},
                {"id": "out", "type": "sink", "ref_id": id},
            ],
            "edges": [{"source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": id, "type": source.0, "config": source.1}],
        "sinks": [{"id": id, "type": sink.0, "config": sink.1}],
    })
}

fn status(platform: &TestPlatform, id: &str) -> Value {
    let path = format!("/api/workflows/{id}/status");
    platform.call("GET", &path, &Value::Null).json()
}

#[test]
fn i1_edition_3_replicates_every_source_that_is_not_local() {
    let directory = tempfile::tempdir().unwrap();
    let platform = start_cluster(directory.path(), &[]);
    fs::write(directory.path().join("in.txt"), "a line\n").unwrap();
    let generator = ("generator", json!({"rate": 1}));
    let file = ("file", json!({"local_path": "in.txt"}));

    for (id, edition, source, stated, buffer, level) in [
        ("new", 3, &generator, None, "cluster", "durable"),
        ("old", 2, &generator, None, "file", "delivered"),
        (
            "old-stated",
            2,
            &generator,
            Some("cluster"),
            "cluster",
            "delivered",
        ),
        ("stated", 3, &generator, Some("file"), "file", "delivered"),
        ("local", 3, &file, None, "file", "delivered"),
        (
            "local-stated",
            3,
            &file,
            Some("cluster"),
            "cluster",
            "delivered",
        ),
    ] {
        let sink = ("file", json!({"filename": id}));
        let mut bundle = bundle(id, edition, source, &sink);
        if let Some(stated) = stated {
            bundle["workflow"]["buffer"] = json!({"type": stated});
        }
        platform.start_bundle(&bundle);

        let started = wait_for("the workflow to start", || {
            let log = platform.node.stderr();
            log.lines()
                .filter_map(|line| serde_json::from_str::<Value>(line).ok())
                .find(|line| line["workflow"] == id && line["acknowledge"].is_string())
        });
        assert_eq!(started["acknowledge"], level, "{id}");
        wait_for("the buffer", || {
            status(&platform, id)["buffer"]["type"] == buffer
        });

        let path = format!("/api/workflows/{id}/validate");
        let findings = platform.call("GET", &path, &Value::Null).json().to_string();
        assert_eq!(
            findings.contains("one node's own files"),
            id == "local",
            "{findings}"
        );
        assert_eq!(
            findings.contains("would acknowledge"),
            id == "old-stated",
            "{findings}"
        );
    }
}

#[test]
fn cluster_buffer_is_compressed_like_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let platform = start_cluster(directory.path(), &["--log-compression=lz4"]);
    platform.run(&webhook_to_file());
    assert_eq!(status(&platform, "orders")["buffer"]["type"], "cluster");

    let words = "the same words ";
    assert_eq!(
        post(platform.node.address, "in", words.repeat(1000).as_bytes()),
        200
    );
    let copies: usize = list_files(&directory.path().join("data/cluster-buffer"))
        .iter()
        .filter_map(|file| fs::File::open(file).ok())
        .map(|file| {
            let mut start = Vec::new();
            file.take(1 << 20).read_to_end(&mut start).unwrap();
            String::from_utf8_lossy(&start)
                .matches("same words")
                .count()
        })
        .sum();
    assert!((1..100).contains(&copies), "{copies}");
}

#[test]
#[ignore = "long: copies more than the quota"]
fn i8_snapshot_beyond_the_quota_leaves_room_for_a_webhook_of_its_group() {
    let database = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    database.psql(
        "CREATE TABLE notes (n int PRIMARY KEY, note text); CREATE SCHEMA copy; \
         CREATE TABLE copy.notes (LIKE notes INCLUDING ALL); \
         INSERT INTO notes SELECT n, repeat(md5(n::text), 60) FROM generate_series(1, 150000) n; \
         INSERT INTO notes VALUES (0, repeat('x', 12000000))",
    );
    let directory = tempfile::tempdir().unwrap();
    let platform = start_cluster(directory.path(), &["--data-quota=256MiB"]);
    platform.run(&webhook_to_file());

    let source = json!({"connection_string": database.url(), "tables": ["public.notes"]});
    let sink = json!({"connection_string": database.url(), "table": "copy.{table}"});
    let id = "snapshot";
    platform.run(&bundle(
        id,
        3,
        &("postgres_cdc", source),
        &("postgres", sink),
    ));
    assert_eq!(
        status(&platform, id)["buffer"]["group"],
        status(&platform, "orders")["buffer"]["group"]
    );

    let mut sent = 0;
    while database.psql("SELECT count(*) FROM copy.notes") != "150000" {
        assert_eq!(post(platform.node.address, "in", b"meanwhile"), 200);
        sent += 1;
        assert!(sent < 2000, "{}", status(&platform, id));
    }
    wait_for("the webhooks", || {
        lines(&directory.path().join("out.ndjson")).len() == sent
    });

    // The file buffer would have taken the large row.
    let path = format!("/api/workflows/{id}/dead-letters");
    let reason = wait_for("the dead letter", || {
        let page = platform.call("GET", &path, &Value::Null).json();
        page["data"][0]["reason"].as_str().map(str::to_owned)
    });
    assert!(reason.contains("migrate ID --buffer file"), "{reason}");
}

#[test]
fn i9_a_quota_below_the_size_of_earlier_segments_stalls_no_group() {
    let directory = tempfile::tempdir().unwrap();
    let body = vec![b'x'; 300_000];
    let [address, secret] = cluster_arguments(directory.path());
    let mut platform = TestPlatform::start(directory.path(), &[&address, &secret]);
    platform.run(&webhook_to_file());
    for _ in 0..5 {
        assert_eq!(post(platform.node.address, "in", &body), 200);
    }

    wait_for("a segment that fills the later quota", || {
        let files = list_files(&directory.path().join("data/cluster-buffer"));
        files.iter().any(|file| {
            let name = file.to_string_lossy();
            let bytes = file.metadata().map_or(0, |metadata| metadata.len());
            name.contains("/group-") && name.contains("/segment-") && bytes >= 64 << 20
        })
    });

    platform.restart_with(directory.path(), &[&address, &secret, "--data-quota=64MiB"]);
    let source = ("webhook", json!({"path": "later"}));
    platform.run(&bundle(
        "later",
        3,
        &source,
        &("file", json!({"filename": "later"})),
    ));
    assert_eq!(status(&platform, "later")["buffer"]["type"], "cluster");
    assert_ne!(
        status(&platform, "later")["buffer"]["group"],
        status(&platform, "orders")["buffer"]["group"]
    );
    for path in ["in", "later"].repeat(10) {
        assert_eq!(post(platform.node.address, path, &body), 200, "{path}");
    }
}

#[test]
#[ignore = "long: writes more than the quota"]
fn i9_a_message_above_the_limit_of_a_lowered_quota_becomes_a_dead_letter() {
    for buffer in ["cluster", "file"] {
        let directory = tempfile::tempdir().unwrap();
        let [address, secret] = cluster_arguments(directory.path());
        let mut platform = TestPlatform::start(directory.path(), &[&address, &secret]);
        let service = MockHttpService::default();
        let port = service.start();
        let source = ("webhook", json!({"path": "in", "body_bytes_max": 10 << 20}));
        let sink = ("http", json!({"url": format!("http://127.0.0.1:{port}")}));
        let mut large = bundle("large", 3, &source, &sink);
        large["workflow"]["buffer"] = json!({"type": buffer});
        large["workflow"]["acknowledge"] = "durable".into();
        platform.run(&large);
        service.unavailable.store(true, Ordering::SeqCst);
        assert_eq!(post(platform.node.address, "in", &vec![b'x'; 9 << 20]), 200);

        platform.restart_with(directory.path(), &[&address, &secret, "--data-quota=64MiB"]);
        service.rejecting.store(true, Ordering::SeqCst);
        service.unavailable.store(false, Ordering::SeqCst);

        wait_for("the dead letter", || {
            let page = platform.call("GET", "/api/workflows/large/dead-letters", &Value::Null);
            page.json()["data"][0]["kind"] == "rejected"
        });

        // More than the quota passes the dead letter, which has to move.
        service.rejecting.store(false, Ordering::SeqCst);
        for _ in 0..150 {
            wait_for("space", || {
                post(platform.node.address, "in", &vec![b'y'; 1 << 20]) == 200
            });
        }
        assert_eq!(status(&platform, "large")["dead_letters"], 1);
    }
}

#[test]
fn i13_a_row_that_leaves_no_room_for_its_dead_letter_stops_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let platform = start_cluster(directory.path(), &["--data-quota=64MiB"]);
    // The batch limit of this quota, less what a message adds to its payload.
    let source = ("generator", json!({"size": 1_814_528 - 1000, "count": 2}));
    platform.start_bundle(&bundle(
        "large",
        3,
        &source,
        &("file", json!({"filename": "out"})),
    ));

    wait_for("both to be refused", || {
        let page = platform.call("GET", "/api/workflows/large/dead-letters", &Value::Null);
        page.json()["data"][1]["kind"] == "oversized"
    });
}

#[test]
fn i2_restore_of_a_replicated_source_repeats_no_committed_row() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let query = |sql: &str| {
        let mut sqlite = Command::new("sqlite3");
        sqlite
            .current_dir(directory)
            .args(["-cmd", ".timeout 5000", "rows.db", sql]);
        text(&sqlite.output().unwrap().stdout).trim().to_owned()
    };
    let count = || query("SELECT count(*) FROM rows").parse::<u64>().unwrap();
    query(r#"CREATE TABLE rows ("index" INTEGER)"#);

    let mut platform = start_cluster(directory, &[]);
    let source = ("generator", json!({"rate": 20}));
    let sink =
        json!({"path": "rows.db", "table": "rows", "mapping": "auto", "on_new_column": "ignore"});
    platform.run(&bundle("rows", 3, &source, &("sqlite", sink)));
    wait_for("the first rows", || count() > 0);
    assert!(run(directory, &["backup", "backup"]).status.success());
    let at_backup = count();
    wait_for("rows that the backup lacks", || count() > at_backup + 10);

    platform.node.kill();
    let at_loss = count();
    fs::remove_dir_all(directory.join("data")).unwrap();
    assert!(run(directory, &["restore", "backup"]).status.success());
    platform.restart(directory);
    wait_for("new rows", || {
        query(r#"SELECT max("index") FROM rows"#)
            .parse::<u64>()
            .unwrap()
            > at_loss + 5
    });
    let is_exact =
        r#"SELECT count(*) = max("index") + 1 AND count(*) = count(DISTINCT "index") FROM rows"#;
    assert_eq!(query(is_exact), "1");
}

#[test]
fn i13_a_move_that_the_cluster_buffer_cannot_hold_cancels_itself() {
    let directory = tempfile::tempdir().unwrap();
    let platform = start_cluster(directory.path(), &["--data-quota=64MiB"]);
    let source = (
        "webhook",
        json!({"path": "in", "body_bytes_max": 5_000_000}),
    );
    let sink = ("file", json!({"filename": "out"}));
    let mut large = bundle("large", 3, &source, &sink);
    large["workflow"]["buffer"] = json!({"type": "file"});
    large["sources"][0]["decode"] = json!({"format": "json"});
    platform.run(&large);
    assert_eq!(post(platform.node.address, "in", &vec![b'x'; 3 << 20]), 200);
    wait_for("the dead letter", || {
        status(&platform, "large")["dead_letters"] == 1
    });

    let migration = json!({"buffer": "cluster"});
    platform.call("POST", "/api/workflows/large/migrate", &migration);
    let message = wait_for("the cancellation", || {
        let version = platform.call("GET", "/api/workflows/large/versions/3", &Value::Null);
        version.json()["message"].as_str().map(str::to_owned)
    });
    assert!(message.contains("Raise `data_quota`"), "{message}");

    wait_for("the workflow runs again", || {
        post(platform.node.address, "in", b"{}") == 200
    });
    let status = status(&platform, "large");
    assert_eq!(status["buffer"]["type"], "file");
    assert_eq!(status["dead_letters"], 1);
}
