//! The foreign keys, sequences and extensions of a copy's target.

use hermod_testkit::{MariaDbTestServer, PostgresTestServer};

use super::CopyDirectory;

const TABLES: &str = "CREATE TABLE users (site int, id int, PRIMARY KEY (site, id)); \
    CREATE TABLE posts (id int PRIMARY KEY, site int, author int, \
    FOREIGN KEY (site, author) REFERENCES users (site, id))";

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_bypassed_foreign_key_is_checked_in_every_target() {
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(TABLES);
    let mysql = MariaDbTestServer::shared().database();
    mysql.sql(TABLES);
    let directory = CopyDirectory::new();
    directory.sqlite("a.db", TABLES);
    directory.sqlite("b.db", TABLES);
    directory.sqlite(
        "a.db",
        "INSERT INTO users VALUES (1, 1); INSERT INTO posts VALUES (1, 1, 1), (2, 9, NULL), (3, 1, 99)",
    );
    let targets = [postgres.url(), mysql.url(), "b.db".to_owned()];

    for target in &targets {
        let expected = "of `posts` (`site`, `author`): 1 row without a parent in `users`";
        directory.copy(&format!("a.db {target}"), 1, expected);
    }
    directory.copy("a.db b.db", 1, "1 row without a parent");

    directory.sqlite("a.db", "DELETE FROM posts WHERE id = 3");
    for target in &targets {
        directory.copy(&format!("a.db {target} --replace"), 0, "3 delivered");
    }
}

#[test]
fn i12_replacing_a_parent_reports_the_rows_that_it_orphans() {
    let target = PostgresTestServer::shared().database();
    target.sql(
        "CREATE TABLE users (id int PRIMARY KEY) PARTITION BY HASH (id); \
         CREATE TABLE part PARTITION OF users FOR VALUES WITH (MODULUS 1, REMAINDER 0); \
         CREATE TABLE posts (author int REFERENCES users); \
         INSERT INTO users VALUES (1), (2); INSERT INTO posts VALUES (1), (2)",
    );
    let directory = CopyDirectory::new();
    directory.write("users.csv", "id\n1\n");

    let arguments = format!("users.csv {} --replace", target.url());
    directory.copy(
        &arguments,
        1,
        "`posts_author_fkey` of `posts` (`author`): 1 row",
    );
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn key_continues_after_its_rows_if_its_sequence_cannot_be_read() {
    let source = PostgresTestServer::start();
    source.psql(
        "CREATE TABLE items (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY); \
         INSERT INTO items DEFAULT VALUES; INSERT INTO items DEFAULT VALUES; \
         CREATE USER ann PASSWORD 'secret'; GRANT SELECT ON items TO ann",
    );
    let target = PostgresTestServer::shared().database();
    let url = source.url();
    let (_, location) = url.rsplit_once('@').unwrap();

    let arguments = format!("postgres://ann:secret@{location} {}", target.url());
    CopyDirectory::new().copy(&arguments, 0, "continues after the highest value");

    target.sql("INSERT INTO items DEFAULT VALUES");
    assert_eq!(target.sql("SELECT max(id) + max(n) FROM items").trim(), "6");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn tables_of_an_extension_keep_their_rows_and_get_the_users() {
    // As PostGIS does with `spatial_ref_sys`, the extension declares which rows are the user's.
    let extension = "CREATE EXTENSION citext; \
        CREATE TABLE words (word text); INSERT INTO words VALUES ('a'); \
        CREATE TABLE systems (id int PRIMARY KEY); INSERT INTO systems VALUES (1); \
        ALTER EXTENSION citext ADD TABLE words; ALTER EXTENSION citext ADD TABLE systems; \
        UPDATE pg_extension SET extconfig = ARRAY['systems'::regclass::oid], \
        extcondition = ARRAY['WHERE id > 100'] WHERE extname = 'citext'";
    let source = PostgresTestServer::shared().database();
    source.sql(extension);
    source.sql("INSERT INTO systems VALUES (101); CREATE TABLE items AS SELECT 1 AS id");
    let target = PostgresTestServer::shared().database();
    target.sql(extension);
    target.sql("INSERT INTO systems VALUES (2)");
    let directory = CopyDirectory::new();

    for flag in ["--verify", "--replace"] {
        let arguments = format!("{} {} {flag}", source.url(), target.url());
        directory.copy(&arguments, 0, "`public.words` is not copied");

        let rows = "SELECT concat_ws(' ', (SELECT count(*) FROM words), \
                    (SELECT sum(id) FROM systems), (SELECT count(*) FROM items))";
        assert_eq!(target.sql(rows).trim(), "1 104 1");
    }
}
