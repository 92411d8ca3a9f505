//! `hermod copy` with database servers.

use hermod_testkit::{MariaDbTestServer, PostgresTestServer, wait_for};
use rustix::process::Signal;

use super::CopyDirectory;

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn database_is_copied_and_verified_with_select_alone() {
    let source = PostgresTestServer::start();
    let target = MariaDbTestServer::start();
    source.psql(
        "CREATE TABLE items AS SELECT n AS id, n / 4.0 AS price FROM generate_series(1, 100) n; \
         ALTER TABLE items ADD PRIMARY KEY (id); CREATE TABLE empty (id int PRIMARY KEY); \
         CREATE SCHEMA old; CREATE TABLE old.items AS VALUES ('same'), ('same'); \
         CREATE ROLE reader LOGIN PASSWORD 'secret' IN ROLE pg_read_all_data",
    );
    let url = source.url();
    let (_, location) = url.split_once('@').unwrap();
    let sides = format!("postgres://reader:secret@{location} {}", target.url());
    let directory = CopyDirectory::new();

    directory.copy(&format!("{sides} --verify"), 0, "102 read, 102 delivered");

    source.psql("DELETE FROM items WHERE id = 1");
    directory.copy(&sides, 3, "--replace");
    directory.copy(&format!("{sides} --replace --verify"), 0, "equal: 101 rows");

    // The target's offset table is not data.
    directory.copy(
        &format!("{} shop.db", target.url()),
        0,
        "101 read, 101 delivered",
    );

    let alias = url.replace("127.0.0.1", "localhost");
    directory.copy(&format!("{url} {alias} --replace"), 2, "the same database");
}

#[test]
fn replace_does_not_cascade_to_other_tables() {
    let target = MariaDbTestServer::start();
    target.sql(
        "CREATE TABLE parents (id int PRIMARY KEY); INSERT INTO parents VALUES (1); \
         CREATE TABLE children (id int, FOREIGN KEY (id) REFERENCES parents (id) ON DELETE CASCADE); \
         INSERT INTO children VALUES (1)",
    );
    let directory = CopyDirectory::new();
    directory.write("parents.csv", "id\n1\n2\n");

    directory.copy(
        &format!("parents.csv {} --replace", target.url()),
        0,
        "2 delivered",
    );

    assert_eq!(target.sql("SELECT count(*) FROM children").trim(), "1");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn replace_does_not_cascade_in_postgres_or_sqlite() {
    let tables = "CREATE TABLE parents (id int PRIMARY KEY); INSERT INTO parents VALUES (1), (9); \
                  CREATE TABLE children (id int REFERENCES parents ON DELETE CASCADE); \
                  INSERT INTO children VALUES (1)";
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(tables);
    let directory = CopyDirectory::new();
    directory.sqlite("a.db", tables);
    directory.write("parents.csv", "id\n1\n");

    for target in [&*postgres.url(), "a.db"] {
        directory.copy(&format!("parents.csv {target} --replace"), 0, "1 delivered");

        for table in ["parents", "children"] {
            let rows = directory.rows(&format!("{target} --tables {table}"));
            assert_eq!(rows, "{\"id\":1}\n", "{target}: {table}");
        }
    }
}

#[test]
fn killed_file_load_resumes_without_repeating_a_row() {
    let target = PostgresTestServer::start();
    target.psql(
        "CREATE TABLE items (n bigint); CREATE TABLE gate (); \
         CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN \
         WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.05); END LOOP; \
         RETURN NEW; END $$; \
         CREATE TRIGGER wait BEFORE INSERT ON items FOR EACH ROW WHEN (NEW.n = 9000) \
         EXECUTE FUNCTION wait()",
    );
    let directory = CopyDirectory::new();
    let rows: Vec<_> = (1..=10_000).map(|n| n.to_string()).collect();
    directory.write("items.csv", &format!("n\n{}\n", rows.join("\n")));
    let sides = format!("items.csv {}", target.url());

    let copy = directory.start(&sides);
    wait_for("the first rows to arrive", || {
        target.psql("SELECT count(*) FROM items").trim() != "0"
    });
    drop(copy);
    target.psql("INSERT INTO gate DEFAULT VALUES");

    directory.copy(&sides, 0, "resuming");
    let counts = target.psql("SELECT count(*), count(DISTINCT n) FROM items");
    assert_eq!(counts.trim(), "10000|10000");
}

#[test]
fn i11_followed_copy_resumes_after_a_kill_and_drops_its_slot_on_request() {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    let target = PostgresTestServer::start();
    for server in [&source, &target] {
        server.psql("CREATE TABLE items (id int PRIMARY KEY)");
    }
    let sides = format!("{} {} --follow", source.url(), target.url());
    let directory = CopyDirectory::new();

    for id in ["1", "2"] {
        source.psql(&format!("INSERT INTO items VALUES ({id})"));
        let _copy = directory.start(&sides);
        wait_for("the row to arrive", || {
            target.psql("SELECT count(*) FROM items").trim() == id
        });
    }

    let slots = "SELECT active FROM pg_replication_slots";
    wait_for("the slot to be released", || {
        source.psql(slots).trim() == "f"
    });
    directory.copy(&format!("{sides} --clean-up"), 0, "slot");
    assert_eq!(source.psql(slots).trim(), "");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_resumed_follow_reports_an_inconclusive_check() {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql("CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1)");
    let sides = format!("{} shop.db --follow", source.url());
    let directory = CopyDirectory::new();
    directory
        .follow(&sides)
        .stop(Signal::TERM, 0, "0 changes behind");

    directory.sqlite("shop.db", "ALTER TABLE items RENAME COLUMN id TO other");

    let copy = directory.start(&sides);
    copy.wait_for_text("could not be verified");
    copy.stop(Signal::TERM, 4, "stopped");
}
