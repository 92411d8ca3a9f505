//! `hermod workflow wait` and the status of tables, against a real database.

use std::process::Output;

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    platform::TestPlatform,
    process::{hermod, text, wait_for},
};

/// A workflow that copies the schema `public` to the schema `copy`, which has its tables already.
struct Migration {
    platform: TestPlatform,
    server: PostgresTestServer,
    directory: TempDir,
    bundle: Value,
}

impl Migration {
    fn start(snapshot: &str) -> Self {
        Self::start_with(snapshot, |_| {})
    }

    fn start_with(snapshot: &str, edit: fn(&mut Value)) -> Self {
        let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
        server.psql(
            "CREATE TABLE items (id serial PRIMARY KEY, total int); \
             INSERT INTO items (total) SELECT generate_series(1, 300); ANALYZE items; \
             SELECT setval('items_id_seq', 1000); CREATE SCHEMA copy; \
             CREATE TABLE copy.items (id serial PRIMARY KEY, total int CHECK (total > 0))",
        );
        let source = json!({"connection_string": server.url(), "tables": ["public.*"], "snapshot": snapshot});
        let sink = json!({"connection_string": server.url(), "table": "copy.{table}"});
        let mut bundle = json!({
            "workflow": {
                "id": "shop",
                "nodes": [{"id": "in", "type": "source", "ref_id": "db"}, {"id": "out", "type": "sink", "ref_id": "copy"}],
                "edges": [{"source_id": "in", "target_id": "out"}],
            },
            "sources": [{"id": "db", "type": "postgres_cdc", "config": source}],
            "sinks": [{"id": "copy", "type": "postgres", "config": sink}],
        });
        edit(&mut bundle);

        let directory = tempfile::tempdir().unwrap();
        let platform = TestPlatform::start(directory.path(), &[]);
        platform.start_bundle(&bundle);
        Self {
            platform,
            server,
            directory,
            bundle,
        }
    }

    fn run(&self, arguments: &str) -> Output {
        hermod(self.directory.path())
            .env(
                "HERMOD_SERVER",
                format!("http://{}", self.platform.node.address),
            )
            .env("HERMOD_TOKEN", &self.platform.token)
            .args(arguments.split(' '))
            .output()
            .unwrap()
    }

    #[track_caller]
    fn succeed(&self, arguments: &str) {
        let output = self.run(arguments);
        assert!(output.status.success(), "{}", text(&output.stderr));
    }

    #[track_caller]
    fn assert_catches_up(&self) {
        self.succeed("workflow wait shop --timeout 2m");
    }

    #[track_caller]
    fn assert_wait_fails(&self, reason: &str) {
        let output = self.run("workflow wait shop --timeout 2m");
        let stderr = text(&output.stderr);
        assert!(
            output.status.code() == Some(1) && stderr.contains(reason),
            "{stderr}"
        );
    }

    fn edit_sink(&mut self, key: &str, value: Value) {
        self.bundle["sinks"][0]["config"][key] = value;
        let path = "/api/sinks/copy";
        let stored = self.platform.call("GET", path, &Value::Null);
        let header = format!("if-match: {}\r\n", stored.header("etag").unwrap());
        let saved = self
            .platform
            .call_with("PUT", path, &header, &self.bundle["sinks"][0]);
        assert_eq!(saved.status, 200, "{}", text(&saved.body));
    }

    fn wait_for_progress(&self, phase: &str, rows: u64) {
        wait_for("the table's phase and rows", || {
            let page = self
                .platform
                .call("GET", "/api/workflows/shop/tables", &Value::Null)
                .json();
            (page["data"][0]["phase"] == phase && page["data"][0]["rows_copied"] == rows)
                .then_some(())
        });
    }
}

fn add_webhook(bundle: &mut Value) {
    for (list, item) in [
        (
            "/sources",
            json!({"id": "hook", "type": "webhook", "config": {"path": "hook"}}),
        ),
        (
            "/workflow/nodes",
            json!({"id": "pushed", "type": "source", "ref_id": "hook"}),
        ),
        (
            "/workflow/edges",
            json!({"source_id": "pushed", "target_id": "out"}),
        ),
    ] {
        bundle
            .pointer_mut(list)
            .unwrap()
            .as_array_mut()
            .unwrap()
            .push(item);
    }
}

#[test]
fn i12_wait_succeeds_only_once_the_sink_has_everything() {
    let migration = Migration::start("initial");
    let server = &migration.server;
    migration.assert_catches_up();
    assert_eq!(
        server.psql("SELECT count(*), nextval('copy.items_id_seq') FROM copy.items"),
        "300|1001"
    );

    // The change stream shows neither of these.
    server.psql(
        "ALTER TABLE items ADD flag int DEFAULT 1; \
         CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (7)",
    );
    migration.assert_catches_up();
    assert_eq!(
        server.psql("SELECT sum(flag), (TABLE copy.notes) FROM copy.items"),
        "300|7"
    );

    server.psql("UPDATE items SET total = -1 WHERE id = 1");
    migration.assert_wait_fails("1 dead letter is open");

    migration.succeed("workflow stop shop");
    migration.assert_wait_fails("the workflow is stopped");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_edited_target_is_unverified_until_its_snapshot_is_delivered() {
    // With a second source, tables and positions pass through the merged source.
    let mut migration = Migration::start_with("initial", add_webhook);
    migration.wait_for_progress("streaming", 300);

    migration.edit_sink("table", json!("copy.new_{table}"));
    migration.assert_wait_fails("table `public.items` is unverified");

    migration.succeed("workflow snapshot shop");
    migration.assert_catches_up();
    assert_eq!(
        migration.server.psql("SELECT count(*) FROM copy.new_items"),
        "300"
    );

    migration.edit_sink("timeout_ms", json!(55_000));
    migration.assert_catches_up();
    migration.wait_for_progress("streaming", 300);
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn wait_finishes_a_one_off_copy() {
    let mut migration = Migration::start("only");
    migration.assert_catches_up();
    assert_eq!(
        migration
            .server
            .psql("SELECT count(*), nextval('copy.items_id_seq') FROM copy.items"),
        "300|1001"
    );
    migration.wait_for_progress("copied", 300);
    migration.assert_catches_up();

    migration.server.psql("DELETE FROM copy.items WHERE id = 7");
    assert_eq!(migration.run("verify shop").status.code(), Some(3));
    migration.assert_wait_fails("a verification found 1 row that differs");

    migration
        .server
        .psql("INSERT INTO copy.items VALUES (7, 7)");
    migration.succeed("verify shop");
    migration.assert_catches_up();

    migration.edit_sink("table", json!("copy.new_{table}"));
    migration.assert_wait_fails("table `public.items` is unverified");

    migration.succeed("workflow tables shop --mark-repaired public.items");
    migration.assert_catches_up();
}
