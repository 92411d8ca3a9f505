//! `hermod copy` replaces only what it wrote, or what `--replace` named.

use std::fs;

use bson::doc;
use hermod_testkit::{
    ClickHouseTestServer, MariaDbTestServer, MongodbTestServer, PostgresTestServer, wait_for,
};
use rustix::process::Signal;
use serde_json::Value;

use super::{CopyDirectory, cutover::source};

const FOREIGN: &str = "that this copy did not write";
const REFILL: &str = "DELETE FROM items; INSERT INTO items VALUES (1, 'mine')";
const NAMES: &str = "SELECT name FROM items";

/// `refill` replaces the target's row with one named `mine`, and `name` reads the row's name.
fn assert_refilled_table_is_kept(target: &str, refill: impl Fn(), name: impl Fn() -> String) {
    let source = source();
    let sides = format!("{} {target} --follow", source.url());
    let directory = CopyDirectory::new();

    // A table stays the copy's own across a kill, although its only row has changed.
    let copy = directory.follow(&sides);
    source.psql("UPDATE items SET name = 'new'");
    wait_for("the update", || name().trim() == "new");
    drop(copy);
    directory.follow(&sides).stop(Signal::INT, 0, "equal");

    refill();
    directory.start(&sides).end(2, FOREIGN);
    assert_eq!(name().trim(), "mine");

    let copy = directory.follow(&format!("{sides} --replace"));
    assert_eq!(name().trim(), "new");

    refill();
    source.psql("UPDATE items SET name = 'newer'");
    copy.end(1, FOREIGN);
    assert_eq!(name().trim(), "mine");
}

#[test]
fn refilled_postgres_table_is_kept() {
    let target = PostgresTestServer::shared().database();
    assert_refilled_table_is_kept(
        &target.url(),
        || drop(target.sql(REFILL)),
        || target.sql(NAMES),
    );
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn refilled_mysql_table_is_kept() {
    let target = MariaDbTestServer::shared().database();
    assert_refilled_table_is_kept(
        &target.url(),
        || drop(target.sql(REFILL)),
        || target.sql(NAMES),
    );
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn refilled_clickhouse_table_is_kept() {
    let target = ClickHouseTestServer::start();
    assert_refilled_table_is_kept(
        &format!("clickhouse://127.0.0.1:{}/shop", target.port()),
        || {
            target.query("TRUNCATE TABLE shop.items");
            target.query("INSERT INTO shop.items (id, name) SELECT 1, 'mine'");
        },
        || target.query("SELECT name FROM shop.items FINAL"),
    );
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn refilled_mongodb_collection_is_kept() {
    let target = MongodbTestServer::start();
    assert_refilled_table_is_kept(
        &format!("mongodb://127.0.0.1:{}/shop", target.port()),
        || {
            target.run("shop", doc! {"drop": "items"});
            target.run("shop", doc! {"insert": "items", "documents": [{"_id": 1, "name": "mine"}], "writeConcern": {"w": "majority"}});
        },
        || {
            let names = target.run("shop", doc! {"distinct": "items", "key": "name"});
            names.get_array("values").unwrap()[0]
                .as_str()
                .unwrap()
                .to_owned()
        },
    );
}

#[test]
fn new_source_table_does_not_replace_its_namesake() {
    let source = source();
    let sides = format!("{} shop.db --follow", source.url());
    let directory = CopyDirectory::new();
    directory.sqlite("shop.db", "CREATE TABLE notes AS SELECT 7 AS id");
    let copy = directory.follow(&sides);

    source.psql("CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (1)");
    copy.stop(Signal::INT, 1, FOREIGN);

    assert_eq!(directory.rows("shop.db --tables notes"), "{\"id\":7}\n");
}

#[test]
fn copy_without_claims_resumes_only_in_its_own_target() {
    let directory = CopyDirectory::new();
    let table = "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)";
    directory.sqlite("a.db", table);
    directory.copy("a.db b.db", 0, "1 delivered");

    // This is how version 0.3.0 leaves an interrupted copy.
    let mut copies = fs::read_dir(directory.path("state/hermod")).unwrap();
    let path = copies.next().unwrap().unwrap().path().join("copy.json");
    let mut record: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    record["is_complete"] = false.into();
    record.as_object_mut().unwrap().shift_remove("has_claims");
    fs::write(&path, record.to_string()).unwrap();
    directory.sqlite(
        "b.db",
        "DELETE FROM hermod_tokens WHERE sink LIKE 'table:claim:%'",
    );
    directory.copy("a.db b.db", 0, "resuming");

    fs::write(&path, record.to_string()).unwrap();
    directory.sqlite("b.db", "DROP TABLE hermod_tokens");
    directory.copy("a.db b.db", 2, FOREIGN);
}

#[test]
fn table_that_is_filled_while_another_is_written_is_kept() {
    let source = source();
    source.psql(
        "CREATE TABLE notes (id int PRIMARY KEY, name text); INSERT INTO notes VALUES (1, 'old')",
    );
    let target = PostgresTestServer::shared().database();
    // The default stands in for another client.
    target.sql(
        "CREATE TABLE notes (id int PRIMARY KEY, name text); \
         CREATE FUNCTION fill() RETURNS int LANGUAGE sql AS $$INSERT INTO public.notes VALUES (1, 'mine') RETURNING 1$$; \
         CREATE TABLE items (id int PRIMARY KEY, name text, extra int DEFAULT fill())",
    );
    let directory = CopyDirectory::new();

    directory
        .start(&format!("{} {} --follow", source.url(), target.url()))
        .end(1, FOREIGN);

    assert_eq!(target.sql("SELECT name FROM notes"), "mine");
}
