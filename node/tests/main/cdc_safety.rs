//! I11: change data capture does no harm to the source's application.

use hermod_testkit::{MySql, Postgres};
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, write},
    platform::Platform,
    process::{Node, hermod, text, wait_for},
};

/// A workflow that writes a source's messages to `out.ndjson`.
fn to_file(source: &Value) -> Value {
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
fn i11_a_table_without_a_key_is_refused_with_its_fix_and_captured_once_that_has_run() {
    const FIX: &str = r#"ALTER TABLE "public"."tags" REPLICA IDENTITY FULL"#;
    let server = Postgres::start_version(18, &[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1); \
         CREATE TABLE tags (item int); INSERT INTO tags VALUES (1), (2)",
    );
    let _canary = server.canary("postgres", "public");
    let config = json!({"connection_string": server.url(), "tables": ["public.*"]});
    let source = json!({"id": "shop", "type": "postgres_cdc", "config": config});
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), "source.json", &source);
    let platform = Platform::start(directory.path(), &[]);
    let test = || {
        let mut command = hermod(directory.path());
        command
            .env("HERMOD_SERVER", format!("http://{}", platform.node.address))
            .env("HERMOD_TOKEN", &platform.token)
            .args(["source", "test", "-f", "source.json"]);
        let output = command.output().unwrap();
        (output.status.success(), text(&output.stdout))
    };
    let (works, said) = test();
    assert!(!works && said.contains(&format!("fix: {FIX}")), "{said}");

    let home = directory_with(&to_file(&source));
    let node = Node::run(home.path(), "w.json");
    wait_for("the refusal", || {
        node.errors()
            .contains("REPLICA IDENTITY FULL")
            .then_some(())
    });
    server.psql("DELETE FROM tags WHERE item = 1");
    let made = "SELECT (SELECT count(*) FROM pg_replication_slots) + (SELECT count(*) FROM pg_publication)";
    assert_eq!(server.psql(made), "0");

    server.psql(FIX);
    wait_for("both rows", || {
        (lines(&home.path().join("out.ndjson")).len() == 2).then_some(())
    });
    let (works, said) = test();
    assert!(works, "{said}");
    assert!(said.contains("warning: ") && said.contains("max_slot_wal_keep_size"));
}

#[test]
fn i11_mysql_is_captured_with_the_documented_privileges() {
    let server = MySql::start_with(&[]);
    server.sql(
        "CREATE USER reader IDENTIFIED BY 'reads'; GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader; \
         CREATE TABLE stock (id int PRIMARY KEY); CREATE TABLE log (line text); \
         INSERT INTO stock VALUES (1); INSERT INTO log VALUES ('first')",
    );
    let _canary = server.canary("test");
    let url = server.url().replace("root@", "reader:reads@");
    let source = json!({"id": "shop", "type": "mysql_cdc", "config": {"connection_string": url}});
    let home = directory_with(&to_file(&source));
    let _node = Node::run(home.path(), "w.json");
    let has = |count| (lines(&home.path().join("out.ndjson")).len() == count).then_some(());
    wait_for("the snapshot", || has(2));
    server.sql("UPDATE stock SET id = id; DELETE FROM log; INSERT INTO stock VALUES (2)");
    wait_for("the changes", || has(4));
}
