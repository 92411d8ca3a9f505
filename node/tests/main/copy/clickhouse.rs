//! `hermod copy` into ClickHouse.

use hermod_testkit::{ClickHouseTestServer, MariaDbTestServer, PostgresTestServer, wait_for};

use super::CopyDirectory;
use crate::process::text;

fn url(server: &ClickHouseTestServer) -> String {
    format!("clickhouse://127.0.0.1:{}/shop", server.port())
}

#[test]
#[ignore = "long: many copies"]
fn i12_databases_are_copied_verified_and_replaced() {
    let tables = "CREATE TABLE items (code varchar(9) PRIMARY KEY, price decimal(9,2)); \
                  INSERT INTO items VALUES ('it''s', 1.5), ('b', NULL); \
                  CREATE TABLE tags (tag text); INSERT INTO tags VALUES ('x'), ('x')";
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(tables);
    let mysql = MariaDbTestServer::start();
    mysql.sql(tables);
    mysql.sql("DELETE FROM items WHERE code = 'b'");

    let target = ClickHouseTestServer::start();
    let url = url(&target);
    let directory = CopyDirectory::new();
    directory.sqlite("a.db", tables);

    directory.copy(
        &format!("{} {url} --verify", postgres.url()),
        0,
        "equal: 4 rows",
    );
    directory.copy(&format!("{} {url}", mysql.url()), 2, "already has rows");
    directory.copy(
        &format!("{} {url} --replace --verify", mysql.url()),
        0,
        "equal: 3 rows",
    );
    directory.copy(
        &format!("a.db {url} --into a_{{table}} --verify"),
        0,
        "equal: 4 rows",
    );

    assert_eq!(target.query("SELECT price FROM shop.items FINAL"), "1.5");
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i12_followed_copy_applies_changes_across_a_kill() {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql("CREATE TABLE items (id int PRIMARY KEY, name text)");
    let target = ClickHouseTestServer::start();
    let sides = format!("{} {} --follow", source.url(), url(&target));
    let directory = CopyDirectory::new();

    let wait_for_rows = |expected: &str| {
        let rows = "SELECT concat(id, name) FROM shop.items FINAL ORDER BY id";
        wait_for(expected, || {
            target.try_query(rows).is_ok_and(|rows| rows == expected)
        });
    };

    source.psql("INSERT INTO items VALUES (1, 'a'), (2, 'b')");
    let copy = directory.start(&sides);
    wait_for_rows("1a\n2b");
    source.psql("UPDATE items SET name = 'c' WHERE id = 1");
    wait_for_rows("1c\n2b");

    drop(copy);
    source.psql("UPDATE items SET id = 3 WHERE id = 2");
    let _copy = directory.start(&sides);
    wait_for_rows("1c\n3b");
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn file_is_loaded_appended_and_replaced() {
    let target = ClickHouseTestServer::start();
    let url = url(&target);
    let directory = CopyDirectory::new();
    directory.write("a.csv", "n,day\n1,2026-01-02\n1,2026-01-02\n");
    directory.write("b.ndjson", "{\"n\":5}\n");
    let totals = "SELECT sum(n), max(day) + 1 FROM shop.a";

    directory.copy(&format!("a.csv {url} --verify"), 0, "equal");
    directory.copy(
        &format!("b.ndjson {url} --into a --append --verify"),
        0,
        "equal",
    );
    assert_eq!(target.query(totals), "7\t2026-01-03");

    directory.copy(&format!("a.csv {url} --replace --verify"), 0, "equal");
    assert_eq!(target.query(totals), "2\t2026-01-03");
}

#[test]
fn i10_password_is_never_printed() {
    let directory = CopyDirectory::new();
    let url = "clickhouse://ann:hunter2@127.0.0.1:1/shop";

    let printed = text(&directory.output(&format!("a.csv {url} --print"), 0).stdout);
    assert!(printed.contains("${env:TO_PASSWORD}") && !printed.contains("hunter2"));

    let refusal = text(&directory.output(&format!("{url} a.db"), 2).stderr);
    assert!(refusal.contains("only be the target") && !refusal.contains("hunter2"));
}
