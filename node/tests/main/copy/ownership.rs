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

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn refill_is_noticed_after_many_updates_of_other_rows() {
    let source = source();
    source.psql("INSERT INTO items (name) SELECT 'old' FROM generate_series(1, 199)");
    let target = PostgresTestServer::shared().database();
    let directory = CopyDirectory::new();
    let copy = directory.follow(&format!("{} {} --follow", source.url(), target.url()));

    // The table stays the copy's own if it changes every row itself.
    source.psql("UPDATE items SET name = 'new'");
    wait_for("the update", || {
        target.sql("SELECT DISTINCT name FROM items") == "new"
    });
    wait_for("a renewed claim", || {
        target.sql("SELECT count(*) FROM hermod_tokens WHERE position::text LIKE '%changing%'")
            == "0"
    });

    // The trigger stands in for a client that replaces the rows during the next write.
    target.sql(
        "CREATE FUNCTION refill() RETURNS trigger LANGUAGE plpgsql AS \
           $$BEGIN UPDATE public.items SET name = 'mine'; RETURN NULL; END$$; \
         CREATE TRIGGER refill AFTER UPDATE ON items FOR EACH ROW \
           WHEN (new.id = 150 AND new.name = 'newer') EXECUTE FUNCTION refill(); \
         ALTER TABLE items ENABLE ALWAYS TRIGGER refill",
    );
    source.psql("UPDATE items SET name = 'newer' WHERE id BETWEEN 50 AND 150");
    wait_for("the refill", || {
        target.sql("SELECT name FROM items WHERE id = 1") == "mine"
    });
    copy.stop(Signal::INT, 1, FOREIGN);
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_finished_table_is_checked_at_the_end_and_own_rows_may_be_altered_by_a_trigger() {
    let tables = "CREATE TABLE items (id int PRIMARY KEY, name text); CREATE TABLE notes (id int PRIMARY KEY)";
    let source = PostgresTestServer::shared().database();
    source.sql(tables);
    source.sql("INSERT INTO items VALUES (1, 'old'); INSERT INTO notes VALUES (1)");

    for (table, action, exit_code, expected) in [
        ("items", "new.name = upper(new.name)", 0, "2 delivered"),
        ("notes", "UPDATE public.items SET name = 'mine'", 1, FOREIGN),
    ] {
        let target = PostgresTestServer::shared().database();
        target.sql(&format!(
            "{tables}; CREATE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {action}; RETURN new; END$$; \
             CREATE TRIGGER act BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION act()"
        ));
        let arguments = format!(
            "{} {} --to-option apply_as=client",
            source.url(),
            target.url()
        );
        CopyDirectory::new().copy(&arguments, exit_code, expected);
    }
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_rows_that_a_prepared_table_drops_fail_the_copy() {
    let source = source();
    source.psql("INSERT INTO items (name) VALUES ('old')");
    let table = "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE ON CONFLICT IGNORE)";
    let directory = CopyDirectory::new();

    directory.sqlite("once.db", table);
    directory.copy(&format!("{} once.db", source.url()), 3, "fewer rows");

    directory.sqlite("live.db", table);
    directory
        .follow(&format!("{} live.db --follow", source.url()))
        .stop(Signal::INT, 3, "missing");
}

#[test]
fn i11_replace_refuses_a_hard_link_of_the_source() {
    let directory = CopyDirectory::new();
    directory.sqlite("a.db", "CREATE TABLE t AS SELECT 7 AS id");
    fs::hard_link(directory.path("a.db"), directory.path("b.db")).unwrap();

    directory.copy("a.db b.db --replace", 2, "the same database");
    assert_eq!(directory.rows("a.db"), "{\"id\":7}\n");
}
