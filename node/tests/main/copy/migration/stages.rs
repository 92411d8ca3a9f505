//! A migration resumes at any stage, and adds what acts on rows only after the last change.

use hermod_testkit::{MariaDbTestServer, PostgresTestServer, wait_for};
use rustix::process::Signal;

use super::{CopyDirectory, OwnedTarget, assert_names};

const FOREIGN_KEYS: &str =
    "SELECT count(*) FROM pg_constraint WHERE contype = 'f' AND convalidated";

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn killed_migration_resumes_at_each_stage() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite(
        "shop.db",
        "CREATE TABLE users (id integer PRIMARY KEY); CREATE TABLE orders (payer int REFERENCES users); \
         CREATE INDEX by_payer ON orders (payer); INSERT INTO users VALUES (4); INSERT INTO orders VALUES (4)",
    );
    let target = OwnedTarget::new();
    target.sql(
        "CREATE TABLE stall (pattern text); GRANT SELECT ON stall TO PUBLIC; \
         CREATE FUNCTION stall() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN \
         WHILE EXISTS (SELECT FROM public.stall WHERE current_query() LIKE pattern) LOOP PERFORM pg_sleep(0.05); END LOOP; END $$; \
         CREATE EVENT TRIGGER stall ON ddl_command_end EXECUTE FUNCTION stall()",
    );
    let sides = format!("shop.db {}", target.url);

    for statement in ["CREATE TABLE%users", "CREATE INDEX", "VALIDATE CONSTRAINT"] {
        target.sql(&format!(
            "DELETE FROM stall; INSERT INTO stall VALUES ('%{statement}%')"
        ));
        let _killed_on_drop = directory.start(&sides);
        let is_stalled = format!(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() \
             AND wait_event = 'PgSleep' AND query LIKE '%{statement}%'"
        );
        wait_for(statement, || target.sql(&is_stalled) == "1");
    }
    target.sql("DELETE FROM stall");

    directory.copy(&sides, 0, "schema equal: 2 tables");
    assert_eq!(target.sql(FOREIGN_KEYS), "1");
    assert_eq!(target.sql("SELECT nextval('users_id_seq')"), "5");
}

#[test]
fn i12_rows_without_a_parent_fail_the_migration_until_they_are_corrected() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite(
        "shop.db",
        "CREATE TABLE users (id integer PRIMARY KEY); CREATE TABLE orders (id integer PRIMARY KEY, payer int REFERENCES users); \
         INSERT INTO users VALUES (1); INSERT INTO orders VALUES (1, 9)",
    );
    let target = OwnedTarget::new();
    let sides = format!("shop.db {}", target.url);

    assert_names(
        &directory.printed(&sides, 1),
        &["orders_payer_fkey", "(payer)=(9)"],
    );

    directory.sqlite("shop.db", "UPDATE orders SET payer = 1");
    target.sql("UPDATE orders SET payer = 1");
    directory.copy(&sides, 0, "schema equal");
    assert_eq!(target.sql(FOREIGN_KEYS), "1");
}

#[test]
#[ignore = "long: the guide also follows PostgreSQL"]
fn followed_postgres_gets_its_triggers_and_foreign_keys_at_the_cutover() {
    let source = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    source.psql(
        "CREATE TABLE users (id serial PRIMARY KEY, visits int DEFAULT 0); \
         CREATE TABLE orders (id serial PRIMARY KEY, payer int REFERENCES users ON DELETE CASCADE); \
         CREATE FUNCTION visit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE users SET visits = visits + 1; RETURN NEW; END'; \
         CREATE TRIGGER visit AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION visit(); \
         INSERT INTO users DEFAULT VALUES",
    );
    let target = OwnedTarget::new();
    let sides = format!("{} {} --follow", source.url(), target.url);
    let directory = CopyDirectory::for_migrations();

    directory
        .follow(&sides)
        .stop(Signal::TERM, 143, "does not have its constraints");
    assert_eq!(target.sql("SELECT string_agg(contype::text, '') FROM pg_constraint WHERE conrelid = 'orders'::regclass AND contype <> 'n'"), "p");

    let migration = directory.follow(&sides);
    source.psql("INSERT INTO users DEFAULT VALUES; INSERT INTO orders (payer) VALUES (1), (2); DELETE FROM users WHERE id = 1");
    source.psql("CREATE TABLE later (id serial PRIMARY KEY); INSERT INTO later DEFAULT VALUES");
    migration.stop(Signal::INT, 0, "schema equal: 3 tables");
    assert_eq!(target.sql("SELECT nextval('later_id_seq')"), "2");

    assert_eq!(
        source.psql("SELECT count(*) FROM pg_replication_slots"),
        "0"
    );
    assert_eq!(target.sql(FOREIGN_KEYS), "1");
    target.sql("INSERT INTO orders (payer) VALUES (2)");
    assert_eq!(
        target.sql("SELECT max(orders.id), max(visits) FROM orders, users"),
        "3|3"
    );
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_cascades_of_a_followed_mysql_are_repaired_before_the_foreign_keys() {
    let source = MariaDbTestServer::start_with(&[
        ("log-bin", "binlog"),
        ("binlog-format", "ROW"),
        ("binlog-row-metadata", "FULL"),
    ]);
    source.sql(
        "CREATE TABLE users (id int PRIMARY KEY); \
         CREATE TABLE orders (id int PRIMARY KEY, payer int, FOREIGN KEY (payer) REFERENCES users (id) ON DELETE CASCADE); \
         CREATE TABLE notes (id int PRIMARY KEY, about int, FOREIGN KEY (about) REFERENCES orders (id) ON DELETE SET NULL); \
         INSERT INTO users VALUES (1), (2); INSERT INTO orders VALUES (1, 1), (2, 2); INSERT INTO notes VALUES (1, 1)",
    );
    let target = OwnedTarget::new();
    let directory = CopyDirectory::for_migrations();
    let migration = directory.follow(&format!("{} {} --follow", source.url(), target.url));

    source.sql("DELETE FROM users WHERE id = 1");
    migration.stop(Signal::INT, 0, "schema equal: 3 tables");

    assert_eq!(
        target.sql("SELECT orders.id, about IS NULL FROM orders, notes"),
        "2|t"
    );
    assert_eq!(target.sql(FOREIGN_KEYS), "2");
}
