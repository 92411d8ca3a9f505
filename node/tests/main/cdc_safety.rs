//! I11: change data capture does not harm the application that uses the source database.

use hermod_testkit::{MySqlTestServer, PostgresTestServer};
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, write},
    platform::TestPlatform,
    process::{NodeProcess, hermod, text, wait_for},
};

/// Returns a workflow that writes the messages of `source` to `out.ndjson`.
fn workflow_to_file(source: &Value) -> Value {
    json!({
        "workflow": {
            "id": "shop", "name": "Shop", "active": true,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "shop"},
                {"id": "out", "type": "sink", "ref_id": "file"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [source],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": "out.ndjson"}}],
    })
}

#[test]
fn i11_table_without_key_is_rejected_with_fix_and_captured_after_fix_on_postgresql_18() {
    const FIX: &str = r#"ALTER TABLE "public"."tags" REPLICA IDENTITY FULL"#;
    let server = PostgresTestServer::start_version(18, &[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1); \
         CREATE TABLE tags (item int); INSERT INTO tags VALUES (1), (2)",
    );
    let _canary = server.canary("postgres", "public");
    let config = json!({"connection_string": server.url(), "tables": ["public.*"]});
    let source = json!({"id": "shop", "type": "postgres_cdc", "config": config});
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), "source.json", &source);
    let platform = TestPlatform::start(directory.path(), &[]);
    let run_source_test = || {
        let mut command = hermod(directory.path());
        command
            .env("HERMOD_SERVER", format!("http://{}", platform.node.address))
            .env("HERMOD_TOKEN", &platform.token)
            .args(["source", "test", "-f", "source.json"]);
        let output = command.output().unwrap();
        (output.status.success(), text(&output.stdout))
    };
    let (succeeded, stdout) = run_source_test();
    assert!(
        !succeeded && stdout.contains(&format!("fix: {FIX}")),
        "{stdout}"
    );

    let node_dir = directory_with(&workflow_to_file(&source));
    let node = NodeProcess::run(node_dir.path(), "w.json");
    wait_for("the rejection", || {
        node.stderr()
            .contains("REPLICA IDENTITY FULL")
            .then_some(())
    });
    server.psql("DELETE FROM tags WHERE item = 1");
    let created_objects = "SELECT (SELECT count(*) FROM pg_replication_slots) + (SELECT count(*) FROM pg_publication)";
    assert_eq!(server.psql(created_objects), "0");

    server.psql(FIX);
    wait_for("both rows", || {
        (lines(&node_dir.path().join("out.ndjson")).len() == 2).then_some(())
    });
    let (succeeded, stdout) = run_source_test();
    assert!(succeeded, "{stdout}");
    assert!(stdout.contains("warning: ") && stdout.contains("max_slot_wal_keep_size"));
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i11_mysql_8_4_cdc_works_with_documented_privileges() {
    let server = MySqlTestServer::start_with(&[]);
    server.sql(
        "CREATE USER reader IDENTIFIED BY 'reads'; GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader; \
         CREATE TABLE stock (id int PRIMARY KEY); CREATE TABLE log (line text); \
         INSERT INTO stock VALUES (1); INSERT INTO log VALUES ('first')",
    );
    let _canary = server.canary("test");
    let url = server.url().replace("root@", "reader:reads@");
    let source = json!({"id": "shop", "type": "mysql_cdc", "config": {"connection_string": url}});
    let node_dir = directory_with(&workflow_to_file(&source));
    let _node = NodeProcess::run(node_dir.path(), "w.json");
    let has_lines =
        |count| (lines(&node_dir.path().join("out.ndjson")).len() == count).then_some(());
    wait_for("the snapshot", || has_lines(2));
    server.sql("UPDATE stock SET id = id; DELETE FROM log; INSERT INTO stock VALUES (2)");
    wait_for("the changes", || has_lines(4));
}
