//! `hermod copy` through a transaction pooler, and into tables with triggers or foreign keys.

use hermod_testkit::{PgBouncerTestServer, PostgresTestServer};

use super::CopyDirectory;
use crate::process::text;

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn copies_and_verifies_through_pools_of_one_connection() {
    let server = PostgresTestServer::shared();
    let source = server.database();
    let target = server.database();
    source.sql(&format!(
        "CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE orders (id serial PRIMARY KEY, day date, m mood); \
         INSERT INTO orders (day, m) SELECT '2026-02-01', 'fine' FROM generate_series(1, 3000); \
         CREATE TABLE notes AS SELECT 1 AS n; ALTER DATABASE {} SET DateStyle = 'SQL, DMY'",
        source.name()
    ));
    target.sql(
        "CREATE TABLE notes (n int); CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; \
         CREATE TRIGGER audited BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION skip()",
    );
    let pooler = PgBouncerTestServer::start(server, &["default_pool_size = 1"]);
    let urls = format!(
        "{} {}",
        pooler.url(source.name()),
        pooler.url(target.name())
    );
    let directory = CopyDirectory::new();

    directory.copy(&format!("{urls} --follow"), 1, "connect directly");
    directory.copy(&format!("{urls} --verify"), 0, "trigger or rule `audited`");

    assert_eq!(
        target.sql("SELECT count(*), max(day) FROM orders"),
        "3000|2026-02-01"
    );
    assert_eq!(
        target.sql("INSERT INTO orders DEFAULT VALUES RETURNING id"),
        "3001"
    );

    let chosen = directory.output(
        &format!("{urls} --tables notes --replace --to-option apply_as=replica"),
        0,
    );
    assert!(!text(&chosen.stderr).contains("audited"), "{chosen:?}");
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_key_between_copied_tables_stops_an_ordinary_user_before_the_first_row() {
    const TABLES: &str = "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a)";

    let source = PostgresTestServer::shared().database();
    let target = PostgresTestServer::shared().database();
    let user = format!("writer_{}", target.name());
    source.sql(&format!(
        "{TABLES}; INSERT INTO a VALUES (1); INSERT INTO b VALUES (1, NULL)"
    ));
    target.sql(&format!(
        "CREATE ROLE {user} LOGIN; GRANT ALL ON SCHEMA public TO {user}; SET ROLE {user}; {TABLES}"
    ));
    let urls = format!(
        "{} {}",
        source.url(),
        target.url().replace("postgres@", &format!("{user}@"))
    );
    let directory = CopyDirectory::new();

    directory.copy(&urls, 1, "GRANT SET ON PARAMETER");
    assert_eq!(target.sql("SELECT count(*) FROM a"), "0");
    directory.copy(&format!("{urls} --tables b --verify"), 0, "equal");
}
