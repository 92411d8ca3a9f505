//! `hermod verify` against real databases.

mod clickhouse;
mod completeness;

use std::{
    collections::BTreeSet,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use bson::doc;
use hermod_testkit::{MariaDbTestServer, MongodbTestServer, PostgresTestServer};
use serde_json::{Value, json};

use crate::{
    documents::directory_with,
    http::get,
    platform::{TestPlatform, call, create_token},
    process::{NodeProcess, hermod, run, text, wait_for},
};

const PATH: &str = "/api/workflows/shop/verification";

/// Changes, swaps, deletes and adds 250 rows each.
const PLANT: &str = "UPDATE copy.items SET total = total + 0.01 WHERE id % 20 = 0; \
    UPDATE copy.items c SET note = i.note FROM copy.items i WHERE c.id BETWEEN 1 AND 5000 \
    AND (c.id % 40 = 1 AND i.id = c.id + 1 OR c.id % 40 = 2 AND i.id = c.id - 1); \
    DELETE FROM copy.items WHERE id % 20 = 5; \
    INSERT INTO copy.items (id) SELECT n FROM generate_series(5001, 5250) n";

/// Returns a workflow that copies all tables of `public`, optionally through one step.
fn workflow(source: &PostgresTestServer, sink: (&str, Value), step: Option<Value>) -> Value {
    let config =
        json!({"connection_string": source.url(), "tables": ["public.*"], "heartbeat_ms": 100});
    workflow_between(("postgres_cdc", config), sink, step)
}

fn workflow_between(
    (source_kind, config): (&str, Value),
    (kind, sink): (&str, Value),
    step: Option<Value>,
) -> Value {
    let mut nodes = vec![json!({"id": "in", "type": "source", "ref_id": "db"})];
    nodes.extend(step);
    nodes.push(json!({"id": "out", "type": "sink", "ref_id": "copy"}));
    let edge = |pair: &[Value]| json!({"source_id": pair[0]["id"], "target_id": pair[1]["id"]});
    let edges: Vec<_> = nodes.windows(2).map(edge).collect();
    json!({
        "workflow": {"id": "shop", "name": "Shop", "nodes": nodes, "edges": edges},
        "sources": [{"id": "db", "type": source_kind, "config": config}],
        "sinks": [{"id": "copy", "type": kind, "config": sink}],
    })
}

fn start_items(rows: u32) -> PostgresTestServer {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(&format!(
        "CREATE SCHEMA copy; CREATE TABLE items (id int PRIMARY KEY, total numeric(9,2), flag boolean, note text); \
         INSERT INTO items SELECT n, n / 4.0, false, 'note ' || n FROM generate_series(1, {rows}) n"
    ));
    server
}

fn same_server(server: &PostgresTestServer) -> (&'static str, Value) {
    (
        "postgres",
        json!({"connection_string": server.url(), "table": "copy.{table}"}),
    )
}

/// Returns the command's exit code and its report.
fn verify(platform: &TestPlatform, directory: &Path, flags: &[&str]) -> (i32, Value) {
    let mut command = hermod(directory);
    command
        .env("HERMOD_SERVER", format!("http://{}", platform.node.address))
        .env("HERMOD_TOKEN", &platform.token)
        .args(["verify", "shop", "--output", "json"]);
    let output = command.args(flags).output().unwrap();
    let report = serde_json::from_slice(&output.stdout);
    let report = report.unwrap_or_else(|_| panic!("{}", text(&output.stderr)));
    (output.status.code().unwrap(), report)
}

/// Starts a workflow, and returns once a verification has found `rows` rows and no difference.
fn start_copy(directory: &Path, bundle: &Value, rows: u64) -> TestPlatform {
    let platform = TestPlatform::start(directory, &[]);
    platform.run(bundle);
    wait_for("the first delivery", || {
        let status = platform
            .call("GET", "/api/workflows/shop/status", &Value::Null)
            .json();
        (status["sinks"][0]["next"].as_u64() >= Some(rows)).then_some(())
    });
    let (code, report) = verify(&platform, directory, &[]);
    assert_eq!((code, &report["rows"]), (0, &json!(rows)), "{report}");
    platform
}

/// Checks that exactly the 1,000 differences are reported that [`PLANT`] makes in 5,000 items.
fn check_planted_differences(platform: &TestPlatform, directory: &Path) {
    let planted = |id: u64| match (id, id % 20, id % 40) {
        (5_001.., ..) => Some(format!("extra {id} null")),
        (_, 0, _) => Some(format!("changed {id} \"total\"")),
        (_, _, 1 | 2) => Some(format!("changed {id} \"note\"")),
        (_, 5, _) => Some(format!("missing {id} null")),
        _ => None,
    };
    let planted: BTreeSet<_> = (1..=5_250).filter_map(planted).collect();
    let (code, report) = verify(platform, directory, &[]);
    let found = report["tables"][0]["differences"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| {
            let kind = row["kind"].as_str().unwrap();
            format!(
                "{kind} {} {}",
                row["key"]["id"], row["columns"][0]["column"]
            )
        });
    assert_eq!((code, planted.len()), (3, 1_000));
    assert_eq!(found.collect::<BTreeSet<_>>(), planted);
}

/// Verifies at a limited rate while `write` is called again and again.
fn verify_under_load(
    platform: &TestPlatform,
    directory: &Path,
    write: impl Fn() + Sync,
) -> (i32, Value) {
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                write();
                std::thread::sleep(Duration::from_millis(50));
            }
        });
        let verifier = scope.spawn(|| verify(platform, directory, &["--rows-per-second", "2000"]));
        let result = verifier.join();
        is_done.store(true, Ordering::Relaxed);
        result.unwrap()
    })
}

#[test]
fn i12_every_planted_difference_is_found_and_repaired() {
    let (server, directory) = (start_items(5_000), tempfile::tempdir().unwrap());
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        5_000,
    );
    server.psql(PLANT);
    check_planted_differences(&platform, directory.path());

    // I10: a Viewer sees how many rows differ, but not which.
    let viewer = create_token(platform.node.address, "admin", "Viewer");
    let seen = call(platform.node.address, &viewer, "GET", PATH, &Value::Null).json();
    assert_eq!(
        (&seen["differences"], &seen["tables"][0]["differences"]),
        (&json!(1_000), &json!([]))
    );

    let (code, report) = verify(&platform, directory.path(), &["--repair"]);
    assert_eq!((code, &report["repaired"]), (0, &json!(1_000)), "{report}");
    let unequal = "SELECT count(*) FROM ((TABLE items EXCEPT TABLE copy.items) \
                   UNION ALL (TABLE copy.items EXCEPT TABLE items)) d";
    assert_eq!(server.psql(unequal), "0");
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_equal_copy_raises_no_alarm_under_load_or_while_its_sink_is_paused() {
    let (server, directory) = (start_items(2_000), tempfile::tempdir().unwrap());
    let sink = ("sqlite", json!({"path": "copy.db"}));
    let platform = start_copy(directory.path(), &workflow(&server, sink, None), 2_000);
    let (code, report) = verify_under_load(&platform, directory.path(), || {
        server.psql(
            "UPDATE items SET flag = NOT flag WHERE id <= 200; \
             UPDATE items SET total = total + 1 WHERE random() < 0.05; \
             WITH gone AS (DELETE FROM items WHERE id = 0 RETURNING id) \
             INSERT INTO items (id) SELECT 0 WHERE NOT EXISTS (TABLE gone)",
        );
    });
    assert_eq!(code, 0, "{report}");

    let paused = platform.call("POST", "/api/workflows/shop/sinks/copy/pause", &json!({}));
    assert_eq!(paused.status, 204);
    wait_for("the pause", || {
        let status = platform
            .call("GET", "/api/workflows/shop/status", &Value::Null)
            .json();
        (status["sinks"][0]["paused"] == true).then_some(())
    });
    server.psql("UPDATE items SET note = 'in flight'");
    let (code, report) = verify(&platform, directory.path(), &["--stall-timeout", "2"]);
    assert_eq!((code, &report["differences"]), (4, &json!(0)), "{report}");
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i12_copy_of_mysql_is_verified_and_repaired() {
    let (source, directory) = (MariaDbTestServer::start(), tempfile::tempdir().unwrap());
    source.sql(
        "CREATE TABLE items (id int PRIMARY KEY, total decimal(9,2), flag boolean, note text); \
         INSERT INTO items WITH RECURSIVE d (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM d WHERE n < 99) \
         SELECT n, n / 4, false, concat('note ', n) \
         FROM (SELECT a.n * 100 + b.n + 1 AS n FROM d a, d b WHERE a.n < 50) numbers",
    );
    let target = PostgresTestServer::shared().database();
    let bundle = workflow_between(
        (
            "mysql_cdc",
            json!({"connection_string": source.url(), "tables": ["test.items"]}),
        ),
        (
            "postgres",
            json!({"connection_string": target.url(), "table": "{table}"}),
        ),
        None,
    );
    let platform = start_copy(directory.path(), &bundle, 5_000);
    target.sql(&PLANT.replace("copy.items", "items"));
    check_planted_differences(&platform, directory.path());
    let (code, report) = verify(&platform, directory.path(), &["--repair"]);
    assert_eq!((code, &report["repaired"]), (0, &json!(1_000)), "{report}");
    let rows = "SELECT concat_ws(' ', id, total, note) FROM items ORDER BY id";
    assert_eq!(target.sql(rows), source.sql(rows));

    let (code, report) = verify_under_load(&platform, directory.path(), || {
        source.sql(
            "UPDATE items SET flag = NOT flag WHERE id <= 100; \
             UPDATE items SET total = total + 1 WHERE rand() < 0.01; \
             UPDATE items SET id = -id WHERE abs(id) = 4000",
        );
    });
    assert_eq!(code, 0, "{report}");
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_copy_with_unusual_keys_and_arrays_is_verified_and_regains_a_dropped_column() {
    let (server, directory) = (start_items(1), tempfile::tempdir().unwrap());
    server.psql(
        "ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (id) INCLUDE (note) DEFERRABLE, \
         REPLICA IDENTITY FULL, ADD bounded int[] DEFAULT '[0:1]={1,2}', \
         ADD documents jsonb[] DEFAULT ARRAY['null'::jsonb, NULL]",
    );
    let platform = start_copy(
        directory.path(),
        &workflow(&server, same_server(&server), None),
        1,
    );
    let arrays = |table| server.psql(&format!("SELECT bounded, documents, note FROM {table}"));
    assert_eq!(arrays("copy.items"), arrays("items"));
    server.psql("UPDATE copy.items SET documents = '{NULL,NULL}'");
    let (code, report) = verify(&platform, directory.path(), &[]);
    let column = &report["tables"][0]["differences"][0]["columns"][0]["column"];
    assert_eq!((code, column), (3, &json!("documents")), "{report}");
    server.psql("ALTER TABLE copy.items DROP note");
    let (code, report) = verify(&platform, directory.path(), &["--repair"]);
    assert_eq!(code, 0, "{report}");
    assert_eq!(arrays("copy.items"), arrays("items"));
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_collations_and_keyless_tables_hide_no_difference_in_mariadb() {
    let (server, directory) = (start_items(1), tempfile::tempdir().unwrap());
    server.psql(
        "CREATE TABLE words (word varchar(20), tag bytea, at timestamptz, doc jsonb, PRIMARY KEY (word, tag)); \
         INSERT INTO words SELECT w || n, '\\x00ff', now(), '{\"b\": 1, \"a\": [2]}' \
         FROM unnest(ARRAY['a', 'B', 'é', '_', 'Z']) w, generate_series(1, 200) n; \
         CREATE TABLE lines (line text); ALTER TABLE lines REPLICA IDENTITY FULL; \
         INSERT INTO lines VALUES ('x'), ('x'), (NULL)",
    );
    let target = MariaDbTestServer::shared().database();
    target.sql(
        "CREATE TABLE words (word varchar(20) COLLATE utf8mb4_general_ci, tag varbinary(8), at datetime(6), \
         doc json, PRIMARY KEY (tag, word)) CHARACTER SET utf8mb4",
    );
    let sink = ("mysql", json!({"connection_string": target.url()}));
    let platform = start_copy(directory.path(), &workflow(&server, sink, None), 1_004);
    target.sql("UPDATE words SET word = 'A7' WHERE word = 'a7'; DELETE FROM `lines` WHERE line = 'x' LIMIT 1");
    let (code, report) = verify(&platform, directory.path(), &[]);
    let counts = |table: &Value| {
        json!([
            table["table"],
            table["changed"],
            table["missing"],
            table["extra"]
        ])
    };
    let counts: Value = report["tables"]
        .as_array()
        .unwrap()
        .iter()
        .map(counts)
        .collect();
    let expected = json!([
        ["public.items", 0, 0, 0],
        ["public.lines", 0, 1, 0],
        ["public.words", 0, 1, 1]
    ]);
    assert_eq!((code, counts), (3, expected), "{report}");
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn steps_are_applied_and_verification_survives_a_restart() {
    let (server, directory) = (start_items(600), tempfile::tempdir().unwrap());
    // Only the last line reads more than the row.
    let program = "# now()\ndel(.metadata)\n.note = upcase!(.note)\n.loaded_at = to_string(now())";
    let step = json!({"id": "edit", "type": "mapping", "config": {"vrl": program}});
    let bundle = workflow(&server, same_server(&server), Some(step));
    let mut platform = start_copy(directory.path(), &bundle, 600);
    server.psql("UPDATE copy.items SET note = lower(note) WHERE id = 590");
    let started = platform
        .call("POST", PATH, &json!({"rows_per_second": 100}))
        .json();
    wait_for("a checkpoint", || {
        let current = platform.call("GET", PATH, &Value::Null).json();
        (current["rows"].as_u64() > Some(0)).then_some(())
    });
    platform.restart(directory.path());
    let (code, report) = verify(&platform, directory.path(), &["--last"]);
    assert_eq!(
        (code, &report["id"], &report["rows"]),
        (3, &started["id"], &json!(600)),
        "{report}"
    );
    let table = &report["tables"][0];
    assert_eq!(table["unchecked_columns"][0]["column"], "loaded_at");
    let column = json!({"column": "note", "expected": "\"NOTE 590\"", "actual": "\"note 590\""});
    assert_eq!(
        table["differences"],
        json!([{"kind": "changed", "key": {"id": 590}, "columns": [column]}])
    );
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn i12_scheduled_verification_marks_the_table_and_can_be_cancelled() {
    let (server, directory) = (start_items(100), tempfile::tempdir().unwrap());
    let mut bundle = workflow(&server, same_server(&server), None);
    bundle["workflow"]["verify"] = json!({"schedule": "*/2 * * * * *"});
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&bundle);
    let table = || {
        std::thread::sleep(Duration::from_millis(100));
        let page = platform.call("GET", "/api/workflows/shop/tables", &Value::Null);
        page.json()["data"][0].clone()
    };
    wait_for("a verification", || {
        (table()["last_verification"]["outcome"] == "equal").then_some(())
    });
    server.psql("DELETE FROM copy.items WHERE id = 7");
    wait_for("the mark", || {
        (table()["divergences"][0]["cause"] == "verification").then_some(())
    });
    wait_for("the metric", || {
        let metrics = text(&get(platform.node.address, "/metrics").body);
        metrics
            .contains("hermod_verify_differences{workflow_id=\"shop\"} 1")
            .then_some(())
    });
    wait_for("a running verification to cancel", || {
        let (code, report) = verify(&platform, directory.path(), &["--cancel"]);
        (code == 0 && report["state"] == "cancelled").then_some(())
    });
    server.psql("INSERT INTO copy.items SELECT * FROM items WHERE id = 7");
    wait_for("the mark to end", || {
        table()["divergences"][0].is_null().then_some(())
    });
}

#[test]
#[ignore = "long: a rarer case, with several verifications"]
fn workflow_file_with_a_polling_source_is_verified_while_it_runs_and_afterward() {
    let database = PostgresTestServer::shared().database();
    database.sql(
        "CREATE TABLE items (id int PRIMARY KEY, note text); \
         INSERT INTO items SELECT n, 'old' FROM generate_series(1, 50) n",
    );
    let source = json!({
        "connection_string": database.url(), "table": "items", "incremental_column": "id",
        "poll_interval_ms": 200,
    });
    let sink = ("sqlite", json!({"path": "copy.db"}));
    let directory = directory_with(&workflow_between(("sql_query", source), sink, None));
    let check = |code, line: &str| {
        let output = run(directory.path(), &["verify", "w.json"]);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(
            output.status.code() == Some(code) && printed.contains(line),
            "{printed}"
        );
    };
    let node = NodeProcess::run(directory.path(), "w.json");
    check(0, "equal: 50 rows compared");
    // The source does not see an update that leaves `id` as it is.
    database.sql("UPDATE items SET note = 'new' WHERE id = 7");
    let difference = r#"changed {"id":7}; `note` should be "new" but is "old""#;
    check(3, difference);
    node.stop();
    check(3, difference);
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i12_mongodb_copy_is_verified_repaired_and_snapshotted_again() {
    let server = MongodbTestServer::shared();
    let documents = (0..300).map(|n| match n % 3 {
        0 => doc! {"_id": n, "total": f64::from(n) / 4.0, "tags": ["a", {"b": n}]},
        1 => doc! {"_id": format!("key {n}"), "total": n, "at": bson::DateTime::from_millis(5)},
        _ => doc! {"note": null},
    });
    let documents: Vec<_> = documents.collect();
    server.run("verified", doc! {"insert": "items", "documents": documents});
    let source = json!({"host": server.address(), "database": "verified", "heartbeat_ms": 100});
    let sink = json!({"host": server.address(), "database": "verified_copy"});
    let bundle = workflow_between(("mongodb", source), ("mongodb", sink), None);
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = start_copy(directory, &bundle, 300);
    let change = doc! {"q": {"_id": 3}, "u": {"$set": {"tags.1.b": 0}}};
    let delete = doc! {"q": {"_id": "key 1"}, "limit": 1};
    server.run(
        "verified_copy",
        doc! {"update": "items", "updates": [change]},
    );
    server.run(
        "verified_copy",
        doc! {"delete": "items", "deletes": [delete]},
    );
    server.run(
        "verified_copy",
        doc! {"insert": "items", "documents": [{"total": 1}]},
    );
    let (code, report) = verify(&platform, directory, &[]);
    let counts = ["changed", "missing", "extra"].map(|kind| report["tables"][0][kind].as_u64());
    assert_eq!((code, counts), (3, [Some(1); 3]), "{report}");
    let (code, report) = verify(&platform, directory, &["--repair"]);
    assert_eq!(code, 0, "{report}");
    let pipeline = [doc! {"$limit": 10}, doc! {"$out": "items"}].to_vec();
    server.run(
        "verified",
        doc! {"aggregate": "items", "pipeline": pipeline, "cursor": {}},
    );
    wait_for("the copy of the new collection", || {
        let count = server.run("verified_copy", doc! {"count": "items"});
        (count.get_i32("n").unwrap() == 10).then_some(())
    });
    let (code, report) = verify(&platform, directory, &[]);
    assert_eq!((code, &report["rows"]), (0, &json!(10)), "{report}");
}
