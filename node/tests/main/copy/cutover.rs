//! How `hermod copy` ends: exit code 0 means that everything was copied.

use std::{fs::File, io::Write as _};

use bson::doc;
use hermod_testkit::{MongodbTestServer, PostgresTestServer};
use rustix::process::Signal;

use super::CopyDirectory;

pub(super) fn source() -> PostgresTestServer {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql("CREATE TABLE items (id serial PRIMARY KEY, name text); INSERT INTO items (name) VALUES ('old')");
    source
}

#[test]
fn i12_ctrl_c_catches_up_advances_sequences_and_verifies() {
    let source = source();
    let target = PostgresTestServer::shared().database();
    let directory = CopyDirectory::new();
    let copy = directory.follow(&format!(
        "{} {} --follow --verify",
        source.url(),
        target.url()
    ));

    source.psql("INSERT INTO items (name) SELECT 'new' FROM generate_series(2, 900); SELECT setval('items_id_seq', 5000)");
    copy.stop(Signal::INT, 0, "equal: 900 rows");

    target.sql("INSERT INTO items DEFAULT VALUES");
    assert_eq!(target.sql("SELECT max(id) FROM items"), "5001");
}

#[test]
fn i12_ctrl_c_reads_a_followed_file_to_its_end() {
    let directory = CopyDirectory::new();
    directory.write("a.csv", "n\n1\n");
    let copy = directory.follow("a.csv shop.db --follow --verify");

    let mut file = File::options()
        .append(true)
        .open(directory.path("a.csv"))
        .unwrap();
    file.write_all(b"2\n3\n").unwrap();

    copy.stop(Signal::INT, 0, "the target has 3 rows");
}

#[test]
#[ignore = "long: a cutover gives up after a minute"]
fn i12_copy_that_cannot_catch_up_never_succeeds() {
    let source = source();
    let mut target = PostgresTestServer::start();
    let sides = format!("{} {} --follow", source.url(), target.url());
    let directory = CopyDirectory::new();

    for (signals, exit_code, expected) in [
        (&[Signal::INT, Signal::INT][..], 130, "behind the source by"),
        (&[Signal::TERM], 143, "behind the source by"),
        (&[Signal::INT], 1, "no progress for a minute"),
    ] {
        let mut copy = directory.follow(&sides);
        target.kill();
        source.psql("INSERT INTO items DEFAULT VALUES");

        for signal in signals {
            copy.signal(*signal);
            if *signal == Signal::INT {
                copy.wait_for_text("cutting over");
            }
        }
        copy.outlast();
        copy.end(exit_code, expected);
        target.restart();
    }

    directory
        .follow(&sides)
        .stop(Signal::INT, 0, "equal: 4 rows");
}

#[test]
fn i13_table_without_columns_holds_up_no_other() {
    let source = PostgresTestServer::shared().database();
    source.sql("CREATE TABLE bare (); CREATE TABLE items AS SELECT 1 AS id");
    let directory = CopyDirectory::new();

    directory.copy(&format!("{} shop.db", source.url()), 1, "it has no columns");

    assert_eq!(directory.rows("shop.db"), "{\"id\":1}\n");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i14_unreadable_source_ends_the_copy_and_replaces_nothing() {
    let source = source();
    source.psql("CREATE ROLE ann LOGIN PASSWORD 'secret'; GRANT SELECT (id) ON items TO ann");
    let url = source.url();
    let (_, location) = url.split_once('@').unwrap();
    let sides = format!("postgres://ann:secret@{location} shop.db");
    let directory = CopyDirectory::new();

    directory.start(&sides).end(1, "cannot use");

    directory.sqlite("shop.db", "CREATE TABLE items AS SELECT 7 AS id");
    directory.copy(&format!("{sides} --replace"), 1, "nothing was deleted");
    assert_eq!(directory.rows("shop.db"), "{\"id\":7}\n");
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i12_ctrl_c_catches_up_with_mongodb() {
    let source = MongodbTestServer::start();
    let insert = |id: i32| source.run("shop", doc! {"insert": "items", "documents": [{"_id": id}]});
    insert(1);
    let directory = CopyDirectory::new();
    directory.sqlite(
        "shop.db",
        "CREATE TABLE items (_id INTEGER PRIMARY KEY); INSERT INTO items VALUES (7)",
    );
    let copy = directory.follow(&format!(
        "mongodb://127.0.0.1:{}/shop shop.db --follow --replace --verify",
        source.port()
    ));

    insert(2);

    copy.stop(Signal::INT, 0, "equal: 2 rows");
}
