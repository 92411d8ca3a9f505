//! Changes that are written as Parquet, and read back by DuckDB.

use std::{fs, path::Path, process::Command};

use hermod_sdk::fingerprint;
use hermod_testkit::PostgresTestServer;
use serde_json::json;

use crate::{
    checkout::root,
    documents::directory_with,
    process::{NodeProcess, text, wait_for},
};

/// Runs statements in DuckDB, and returns the last one's rows as `psql` would, or else the error.
pub(crate) fn duckdb(directory: &Path, sql: &str) -> String {
    const PROGRAM: &str = "
import duckdb, sys
for row in duckdb.connect().execute(sys.argv[1]).fetchall():
    print('|'.join('' if value is None else str(value) for value in row))";

    let python = Command::new(root().join("scripts/pypi"))
        .arg("duckdb")
        .output()
        .unwrap();
    assert!(python.status.success(), "{}", text(&python.stderr));

    let output = Command::new(text(&python.stdout).trim())
        .args(["-c", PROGRAM, sql])
        .current_dir(directory)
        .output()
        .unwrap();
    (text(&output.stdout) + &text(&output.stderr))
        .trim()
        .to_owned()
}

fn query_of_the_manual() -> String {
    let page = fs::read_to_string(root().join("docs/reference/connectors/sink-s3.md")).unwrap();
    let (_, query) = page.split_once("```sql\nWITH changes").unwrap();
    format!("WITH changes{}", query.split_once("```").unwrap().0)
}

fn change_at_random(server: &PostgresTestServer, seed: u64) {
    let statements = (0..60).map(|step| {
        let random = fingerprint(format!("{seed} {step}").as_bytes());
        let id = random % 19;
        match (random >> 32) % 6 {
            0 => format!("DELETE FROM orders WHERE id = {id};"),
            1 => format!("UPDATE orders SET notes = NULL WHERE id = {id};"),
            // Text that is stored out of line, so that later updates omit it.
            2 | 3 => format!(
                "INSERT INTO orders (id, total, notes) SELECT {id}, 0, string_agg(md5(random()::text), '')
                 FROM generate_series(1, 200) ON CONFLICT DO NOTHING;"
            ),
            _ => format!("UPDATE orders SET total = total + 1 WHERE id = {id};"),
        }
    });
    server.psql(&statements.collect::<String>());
}

#[test]
fn i4_query_of_the_manual_finds_the_rows_of_the_source() {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE orders (id int PRIMARY KEY, total int, notes text);
         INSERT INTO orders VALUES (100, 1, 'until the truncate')",
    );
    let directory = directory_with(&json!({
        "id": "lake",
        "source": {"type": "postgres_cdc", "connection_string": server.url(), "tables": ["public.orders"]},
        "sink": {"type": "folder", "directory": "lake", "key_prefix": "{schema}/{table}/", "format": "parquet", "object_age_ms": 200},
    }));
    let directory = directory.path();

    let change_and_compare = |seed| {
        change_at_random(&server, seed);
        let rows = |table: &str| format!("SELECT id, total, md5(notes) FROM {table} ORDER BY id");
        let expected = server.psql(&rows("orders"));
        let query = rows(&format!("({})", query_of_the_manual()));
        wait_for("the rows of the source", || {
            duckdb(directory, &query) == expected
        });
    };

    let mut node = NodeProcess::run(directory, "w.json");
    change_and_compare(1);

    server.psql("TRUNCATE orders");
    change_and_compare(2);

    // A rewrite that the stream does not show needs a new snapshot.
    server.psql("ALTER TABLE orders ALTER total TYPE bigint USING total + 1000");
    change_and_compare(3);

    server.psql("UPDATE orders SET total = -1");
    node.kill();
    let node = NodeProcess::run(directory, "w.json");
    change_and_compare(4);

    server.psql("ALTER TABLE orders ADD rank int DEFAULT 5; UPDATE orders SET total = 0");
    wait_for("the warning", || {
        node.stderr().contains("earlier files do not show")
    });
}
