//! A PostgreSQL snapshot travels through the cluster buffer in blocks, if all members can read them.

use std::{fs, path::Path};

use hermod_storage::{ObjectKey, ObjectKind, StoreArchive, StoreObject};
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::NodeProcessCluster;
use crate::{
    platform::TestPlatform,
    process::{run, text, wait_for},
};

/// `observe` records the statement that loads a row. It waits while `gate` has a row, and shows that
/// by advancing `waiting`.
const SCHEMA: &str = "CREATE SCHEMA copy; CREATE TABLE gate (); CREATE SEQUENCE waiting; \
    CREATE TABLE loads (name text, statement text); \
    CREATE FUNCTION observe(name text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN \
    WHILE EXISTS (SELECT FROM public.gate) LOOP \
    PERFORM nextval('public.waiting'), pg_sleep(0.02); END LOOP; \
    INSERT INTO public.loads VALUES (name, current_query()); RETURN true; END $$";

/// A server whose tables are copied to its schema `copy`.
struct SnapshotDatabase(PostgresTestServer);

impl SnapshotDatabase {
    fn start() -> Self {
        let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
        server.psql(SCHEMA);
        Self(server)
    }

    /// Creates a table of several blocks, and returns a workflow of the same name that copies it.
    /// The target observes a row in the middle of the second block.
    fn add_table(&self, name: &str) -> Value {
        self.0.psql(&format!(
            "CREATE TABLE {name} (n int PRIMARY KEY, note text); \
             INSERT INTO {name} SELECT n, md5(n::text) FROM generate_series(1, 20000) n; \
             CREATE TABLE copy.{name} (LIKE {name} INCLUDING ALL, CHECK (n <> 6000 OR observe('{name}')))"
        ));

        let source = json!({"connection_string": self.0.url(), "tables": [format!("public.{name}")], "snapshot": "initial"});
        let sink = json!({"connection_string": self.0.url(), "table": "copy.{table}"});
        json!({
            "workflow": {
                "id": name,
                "buffer": {"type": "cluster"},
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": name},
                    {"id": "out", "type": "sink", "ref_id": name},
                ],
                "edges": [{"source_id": "in", "target_id": "out"}],
            },
            "sources": [{"id": name, "type": "postgres_cdc", "config": source}],
            "sinks": [{"id": name, "type": "postgres", "config": sink}],
        })
    }

    fn wait_for_copy(&self, name: &str) {
        let digest = "SELECT count(*), md5(string_agg(t::text, '' ORDER BY n))";
        let expected = self.0.psql(&format!("{digest} FROM {name} t"));
        wait_for("the copy to equal its source", || {
            let actual = self.0.psql(&format!("{digest} FROM copy.{name} t"));
            (actual == expected).then_some(()).ok_or(actual)
        });
    }

    /// The sink uses the binary format only for blocks.
    fn was_loaded_from_block(&self, name: &str) -> bool {
        self.0
            .psql(&format!(
                "SELECT statement FROM loads WHERE name = '{name}'"
            ))
            .contains("FORMAT binary")
    }
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_next_owner_loads_the_block_in_which_its_predecessor_was_killed() {
    let database = SnapshotDatabase::start();
    database.0.psql("INSERT INTO gate DEFAULT VALUES");
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_workers();
    cluster.post("/api/workflows/import", &database.add_table("orders"));
    cluster.post("/api/workflows/orders/start", &json!({}));
    wait_for("the target to be in the middle of a block", || {
        database.0.psql("SELECT is_called FROM waiting") == "t"
    });

    let owner = cluster.wait_for_owner();
    cluster.nodes[owner].take().unwrap().kill();
    database.0.psql(
        "UPDATE orders SET note = 'changed' WHERE n % 4000 = 1; \
         DELETE FROM orders WHERE n % 4000 = 2; DELETE FROM gate",
    );

    database.wait_for_copy("orders");
    assert!(database.was_loaded_from_block("orders"));
    cluster.finish();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn no_blocks_are_written_until_the_last_older_member_has_left() {
    let database = SnapshotDatabase::start();
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    restart_with_older_member(&mut platform, directory.path());
    platform.node.wait_for_log(
        "a member runs an older version; features that it does not support are disabled until it is upgraded",
    );

    platform.start_bundle(&database.add_table("mixed"));
    database.wait_for_copy("mixed");
    assert!(!database.was_loaded_from_block("mixed"));

    let path = "/api/workers/older";
    let stored = platform.call("GET", path, &Value::Null);
    let header = format!("if-match: {}\r\n", stored.header("etag").unwrap());
    let deleted = platform.call_with("DELETE", path, &header, &Value::Null);
    assert_eq!(deleted.status, 204, "{}", text(&deleted.body));
    platform
        .node
        .wait_for_log("all members support the features of this version");

    platform.start_bundle(&database.add_table("upgraded"));
    database.wait_for_copy("upgraded");
    assert!(database.was_loaded_from_block("upgraded"));
}

/// Adds the records of a remote worker at level 7, which supports the cluster buffer but not blocks.
fn restart_with_older_member(platform: &mut TestPlatform, directory: &Path) {
    let exported = run(directory, &["store", "export", "export"]);
    assert!(exported.status.success(), "{}", text(&exported.stderr));
    platform.node.kill();

    let path = directory.join("export");
    let mut archive = StoreArchive::read(&fs::read(&path).unwrap()[..]).unwrap();
    let node = "00000000000000aa";
    // Its heartbeat lies in the future, so it stays alive.
    let worker = json!({"id": "older", "name": "older", "node": node, "afar": true, "draining": true, "seen_ms": 1_u64 << 42});
    let report = json!({"level": 7, "version": "0.2.0"});
    for (key, document) in [
        (ObjectKey::new(ObjectKind::Worker, "older"), worker),
        (
            ObjectKey::new(ObjectKind::Setting, format!(".reads/{node}")),
            report,
        ),
    ] {
        archive.replace(StoreObject {
            key,
            version: archive.state.revision(),
            created_ms: 0,
            changed_ms: 0,
            document: document.to_string().into(),
        });
    }
    archive.write(&mut fs::File::create(path).unwrap()).unwrap();

    fs::remove_dir_all(directory.join("data/store")).unwrap();
    let imported = run(directory, &["store", "import", "export"]);
    assert!(imported.status.success(), "{}", text(&imported.stderr));
    platform.restart(directory);
}
