//! `hermod migrate`: the target has the source's schema, and an application runs on it.

mod fidelity;
mod source_safety;
mod stages;
mod zabbix;

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use hermod_testkit::{MariaDbTestServer, PostgresTestServer, ScopedTestDatabase, is_long_run};
use serde_json::Value;

use super::CopyDirectory;
use crate::process::text;

const POSTGRES_SCHEMA: &str = include_str!("migration/postgres.sql");
const MYSQL_SCHEMA: &str = include_str!("migration/mysql.sql");
const SQLITE_SCHEMA: &str = include_str!("migration/sqlite.sql");

/// An empty PostgreSQL database, and the URL of its owner, who is no superuser.
struct OwnedTarget {
    database: ScopedTestDatabase<'static, PostgresTestServer>,
    url: String,
}

impl OwnedTarget {
    fn new() -> Self {
        let database = PostgresTestServer::shared().database();
        let name = database.name();
        database.sql(&format!(
            "CREATE ROLE {name}_owner LOGIN PASSWORD 'secret'; ALTER DATABASE {name} OWNER TO {name}_owner"
        ));
        let url = database.url();
        let (_, location) = url.split_once('@').unwrap();
        let url = format!("postgres://{name}_owner:secret@{location}");
        Self { database, url }
    }

    fn sql(&self, sql: &str) -> String {
        self.database.sql(sql)
    }

    /// Checks that a constraint refuses each statement.
    fn assert_refuses(&self, statements: &[&str]) {
        for statement in statements {
            self.sql(&format!(
                "DO $$ BEGIN SET CONSTRAINTS ALL IMMEDIATE; {statement}; RAISE 'accepted'; \
                 EXCEPTION WHEN integrity_constraint_violation OR data_exception THEN END $$"
            ));
        }
    }
}

impl CopyDirectory {
    /// Runs a migration, and returns all that it has printed.
    fn printed(&self, arguments: &str, exit_code: i32) -> String {
        let output = self.output(arguments, exit_code);
        text(&output.stderr) + &text(&output.stdout)
    }
}

fn assert_names(printed: &str, expected: &[&str]) {
    for part in expected {
        assert!(printed.contains(part), "no {part:?} in {printed}");
    }
}

fn dump(url: &str) -> Vec<String> {
    let output = Command::new("pg_dump")
        .args([
            "--schema-only",
            "--no-owner",
            "--no-privileges",
            "-T",
            "hermod_tokens",
            url,
        ])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    // Some versions print a random key for `psql`.
    let script = text(&output.stdout);
    script
        .lines()
        .filter(|line| !line.starts_with('\\'))
        .map(str::to_owned)
        .collect()
}

#[test]
fn postgres_dumps_are_the_same_for_an_owner_without_other_privileges() {
    let source = PostgresTestServer::shared().database();
    source.sql(POSTGRES_SCHEMA);
    let target = OwnedTarget::new();
    let sides = format!("{} {}", source.url(), target.url);
    let directory = CopyDirectory::for_migrations();

    directory.copy(&format!("{sides} --dry-run"), 0, "CREATE TRIGGER logged");
    assert_eq!(target.sql("SELECT to_regtype('stage') IS NULL"), "t");

    directory.copy(&sides, 0, "schema equal: 9 tables");
    assert_eq!(dump(&target.url), dump(&source.url()));
    let state = "SELECT (SELECT count(*) FROM audit), (SELECT count(*) FROM nicks), \
        nextval('tickets'), nextval('countdown'), nextval('users_id_seq')";
    assert_eq!(target.sql(state), "2|2|120|-3|3");

    target.sql("DROP INDEX by_tags; ALTER TABLE users ALTER gone DROP NOT NULL; SELECT setval('tickets', 100)");
    target
        .sql("ALTER TYPE stage ADD VALUE 'lost'; ALTER DOMAIN amount DROP CONSTRAINT amount_check");
    assert_names(
        &directory.printed(&sides, 3),
        &[
            "index `by_tags` of `public.users` is missing",
            "column `gone` of `public.users` is `boolean` in the target",
            "sequence `public.tickets` is `next value 105`",
            "enum type `public.stage` is `'open', 'paid', 'lost'`",
            "domain `public.amount` is `numeric(9,2) NOT NULL` in the target",
        ],
    );

    source.sql(
        "CREATE PUBLICATION feed; CREATE FUNCTION raw(int) RETURNS int LANGUAGE internal AS 'int4abs'; \
         CREATE VIEW cooked AS SELECT raw(1); ALTER TABLE users FORCE ROW LEVEL SECURITY",
    );
    assert_names(
        &directory.printed(&format!("{sides} --replace"), 0),
        &[
            "not migrated: publication `feed`",
            "not migrated: function `public.raw(integer)`: permission denied",
            "not migrated: view `public.cooked`",
        ],
    );
    assert_eq!(target.sql("SELECT count(*) FROM nicks"), "2");
}

#[test]
fn copy_names_each_object_that_it_leaves_out() {
    let source = PostgresTestServer::shared().database();
    source.sql(POSTGRES_SCHEMA);
    let target = PostgresTestServer::shared().database();

    let printed = CopyDirectory::new().printed(&format!("{} {}", source.url(), target.url()), 0);

    assert_names(
        &printed,
        &[
            "unique index `one_nick` of `public.users`: it is partial",
            "index `by_tags` of `public.users`: it is a gin index",
            "index `newest` of `public.users`: it is copied without INCLUDE, DESC",
            "`one_position` of `Back Office.bills`: it is copied without DEFERRABLE",
            "default for `expires` of `public.users`",
            "NOT NULL `mail`, `gone` of `public.users`",
            "foreign key `bills_payer_fkey`",
            "inheritance from public.animals of `public.dogs`",
            "sequence `public.tickets`",
            "enum type `public.stage`",
            "trigger `logged`",
            "view `public.spending`",
        ],
    );
    assert!(
        !printed.contains("`by_day`") && !printed.contains("`users_mail_key`"),
        "{printed}"
    );
}

#[test]
fn mysql_becomes_a_postgres_schema_that_behaves_alike() {
    let source = MariaDbTestServer::shared().database();
    source.sql(MYSQL_SCHEMA);
    let target = OwnedTarget::new();
    let arguments = format!("{} {} --cast users.token=uuid", source.url(), target.url);

    let printed = CopyDirectory::for_migrations().printed(&arguments, 0);

    assert_names(
        &printed,
        &[
            "not migrated: view `totals`",
            "trigger `logged`",
            "default for `lucky`",
            "expression for `shout`",
            "UNSIGNED `user_id` of `orders`",
        ],
    );
    assert_eq!(
        target.sql("SELECT level, plan, settings -> 'a', pg_typeof(token), waited FROM users WHERE active AND flag"),
        "7|it's paid|[1]|uuid|30:00:00"
    );
    assert_eq!(
        target.sql("WITH new AS (INSERT INTO users (mail) VALUES ('c') RETURNING *) SELECT id, active, plan, seen IS NULL FROM new"),
        "50|t|free|f"
    );
    assert_eq!(
        target.sql(
            "SELECT obj_description('users'::regclass), col_description('users'::regclass, 2)"
        ),
        "people|it's unique"
    );
    target.assert_refuses(&[
        "UPDATE users SET mail = NULL",
        "UPDATE users SET mail = 'same'",
        "UPDATE users SET plan = 'odd'",
        "UPDATE users SET bio = 'help' WHERE id = 2",
        "UPDATE orders SET user_id = 9",
        "UPDATE orders SET total = -1",
    ]);

    assert_eq!(
        target.sql(
            "SET timezone = 'Asia/Tokyo'; INSERT INTO audit (note) VALUES ('new'); \
             SELECT mood = U&'\\+01F600', utc = (now() AT TIME ZONE 'UTC'), today = current_date FROM audit WHERE note = 'new'"
        ),
        "t|t|t"
    );
    let narrow = format!("{arguments} --cast orders.total=int --cast users.bio=jsonb");
    assert_names(
        &CopyDirectory::for_migrations().printed(&narrow, 2),
        &["not all its values fit `integer`", "as JSON strings"],
    );

    target.sql("UPDATE users SET level = 1; DELETE FROM users WHERE id = 50");
    assert_eq!(
        target.sql("SELECT id FROM users WHERE changed > '2021-01-01'"),
        "1"
    );
    target.sql("DELETE FROM users WHERE id = 1");
    assert_eq!(target.sql("SELECT user_id FROM orders"), "2");
}

#[test]
fn i12_foreign_keys_are_found_with_select_alone() {
    let source = MariaDbTestServer::shared().database();
    let name = source.name();
    // MariaDB grants everybody more than that on databases whose names start with `test_`.
    source.sql(&format!(
        "CREATE DATABASE own_{name}; USE own_{name}; \
         CREATE TABLE users (id int PRIMARY KEY, boss int, \
         FOREIGN KEY (boss) REFERENCES users (id) ON DELETE SET NULL ON UPDATE CASCADE); \
         CREATE USER {name}@localhost, {name}@'127.0.0.1'; \
         GRANT SELECT ON own_{name}.* TO {name}@localhost, {name}@'127.0.0.1'"
    ));
    let target = OwnedTarget::new();
    let reader = source
        .url()
        .replace(&format!("/{name}"), &format!("/own_{name}"))
        .replace("root@", &format!("{name}@"));

    let printed =
        CopyDirectory::for_migrations().printed(&format!("{reader} {} --dry-run", target.url), 0);

    assert_names(
        &printed,
        &["ON DELETE SET NULL ON UPDATE CASCADE", "lacks `TRIGGER`"],
    );
}

#[test]
#[ignore = "long: another variation of the migration from MySQL"]
fn zero_dates_become_null_on_request() {
    let source = MariaDbTestServer::shared().database();
    source.sql(
        "SET sql_mode = ''; CREATE TABLE posts (id int PRIMARY KEY, written date NOT NULL, \
         seen date NOT NULL, sent datetime NOT NULL DEFAULT '0000-00-00'); \
         INSERT INTO posts VALUES (1, '2020-01-01', '0000-00-00', '2020-01-01')",
    );
    let target = OwnedTarget::new();
    let arguments = format!(
        "{} {} --to-option on_unsupported_value=set_null",
        source.url(),
        target.url
    );

    CopyDirectory::for_migrations().copy(&arguments, 0, "not migrated: NOT NULL `seen`");

    target.sql("INSERT INTO posts (id, written) VALUES (2, now())");
    target.assert_refuses(&["UPDATE posts SET written = NULL"]);
}

#[test]
fn mysql_keeps_its_own_definitions() {
    let server = MariaDbTestServer::shared();
    let source = server.database();
    source.sql(MYSQL_SCHEMA);
    source.sql(
        "DELIMITER //\nCREATE PROCEDURE forget() BEGIN DELETE FROM audit; DELETE FROM codes; END//",
    );
    let target = server.database();
    let sides = format!("{} {}", source.url(), target.url());
    let directory = CopyDirectory::for_migrations();

    assert_names(
        &directory.printed(&sides, 0),
        &[
            "schema equal: 4 tables",
            "table `audit`: it uses InnoDB instead of MyISAM",
            "table `codes`: it has only the current rows",
            "not migrated: table `audits`",
        ],
    );
    if is_long_run() {
        directory.copy(&format!("{sides} --replace"), 0, "schema equal: 4 tables");
    }

    let definitions = "SHOW CREATE TABLE users; SHOW CREATE TABLE orders; SHOW CREATE VIEW best";
    assert_eq!(target.sql(definitions), source.sql(definitions));
    target.sql("CALL forget(); DELETE FROM orders; INSERT INTO orders (user_id) VALUES (1)");
    assert_eq!(target.sql("SELECT hex(mood) FROM audit").trim(), "F09F9880");
    assert_eq!(source.sql("SELECT count(*) FROM audit").trim(), "2");
}

#[test]
fn sqlite_becomes_a_postgres_schema_that_behaves_alike() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite("shop.db", SQLITE_SCHEMA);
    let target = OwnedTarget::new();

    target.sql(&format!(
        "SET ROLE {}_owner; CREATE TABLE audit (note text DEFAULT 'mine', photo bytea)",
        target.database.name()
    ));

    let output = directory.output(&format!("shop.db {} --output json", target.url), 0);

    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["schema"]["outcome"], "equal");
    let left_out = report["left_out"].as_array().unwrap().iter();
    let names: Vec<_> = left_out
        .map(|object| object["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["nick", "lucky", "by_key", "logged", "totals"]);

    assert_eq!(
        target.sql(
            "SELECT mail, settings -> 'a', seen + '1 day', anything + 1 FROM \"Users\" WHERE active"
        ),
        "ann@example.org|1|2020-01-03 03:04:05.678|6"
    );
    assert_eq!(
        target.sql("WITH new AS (INSERT INTO \"Users\" (mail, nick, active) VALUES ('c', 'ANN', false) RETURNING *) SELECT id, plan FROM new"),
        "10|free"
    );
    target.assert_refuses(&[
        "UPDATE \"Users\" SET active = true",
        "UPDATE \"Users\" SET plan = 'odd'",
        "UPDATE orders SET user_id = 7",
        "UPDATE orders SET previous = 7",
        "INSERT INTO tags VALUES (1, 'a'), (1, 'a')",
        "UPDATE codes SET code = 'a'",
    ]);
    target.sql("INSERT INTO audit DEFAULT VALUES; INSERT INTO codes (code) VALUES ('b')");
    assert_eq!(
        target
            .sql("SELECT note, length(added) FROM audit, codes WHERE code = 'b' AND photo IS NULL"),
        "mine|10"
    );
    target.sql(
        "BEGIN; INSERT INTO orders (user_id) VALUES (7); DELETE FROM orders WHERE id = 3; COMMIT",
    );
}

#[test]
#[ignore = "long: another variation of the migration from SQLite"]
fn django_gets_the_types_that_it_uses_in_postgres() {
    let directory = CopyDirectory::for_migrations();
    directory.sqlite(
        "site.db",
        "CREATE TABLE django_migrations (applied datetime, token char(32), peer char(39)); \
         INSERT INTO django_migrations VALUES ('2020-01-02 03:04:05', hex(zeroblob(16)), '::1')",
    );
    let target = OwnedTarget::new();

    directory.copy(&format!("site.db {}", target.url), 0, "schema equal");

    assert_eq!(
        target.sql("SELECT applied = '2020-01-02 03:04:05Z', pg_typeof(applied), pg_typeof(token), pg_typeof(peer) FROM django_migrations"),
        "t|timestamp with time zone|uuid|inet"
    );
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn what_cannot_work_is_refused_before_any_change() {
    let source = PostgresTestServer::shared().database();
    source.sql(
        "CREATE UNLOGGED TABLE items AS SELECT 1 AS id; CREATE TABLE other (); CREATE VIEW kept AS TABLE other; \
         CREATE FUNCTION f(int) RETURNS int LANGUAGE sql AS 'SELECT 1'",
    );
    let target = OwnedTarget::new();
    let sides = format!("{} {}", source.url(), target.url);
    let directory = CopyDirectory::for_migrations();
    directory.sqlite("shop.db", "CREATE TABLE items (id int)");
    directory.write("old", "#!/bin/sh\necho 'pg_dump (PostgreSQL) 9.6.2'\n");
    fs::set_permissions(directory.path("old"), fs::Permissions::from_mode(0o755)).unwrap();

    for (arguments, expected) in [
        (format!("{} out.db", source.url()), "use `hermod copy`"),
        (format!("{sides} --pg-dump none"), "`pg_dump` was not found"),
        (format!("{sides} --pg-dump old"), "too old"),
        (format!("{sides} --follow"), "it is UNLOGGED"),
        (format!("{sides} --cast int=text"), "within one engine"),
        (
            format!("shop.db {} --cast items.other=text", target.url),
            "matches no column",
        ),
        (
            format!("shop.db {} --cast int=odd", target.url),
            "names no type",
        ),
        (
            format!("shop.db {} --cast int=text;", target.url),
            "is not of the form",
        ),
    ] {
        directory.copy(&arguments, 2, expected);
    }
    assert_eq!(target.sql("SELECT to_regclass('items') IS NULL"), "t");

    target.sql("CREATE TABLE items AS SELECT 7 AS id; CREATE VIEW mine AS TABLE items");
    target.sql(
        "CREATE TABLE audit (old items); CREATE FUNCTION f(text) RETURNS SETOF items LANGUAGE sql AS 'TABLE items'",
    );
    let sides = format!("{} {}", source.url(), target.database.url());
    directory.copy(&sides, 2, "already has rows");
    assert_names(
        &directory.printed(&format!("{sides} --replace"), 2),
        &[
            "view `public.mine`",
            "`public.audit.old`",
            "function `public.f(",
        ],
    );
    assert_eq!(target.sql("TABLE mine"), "7");

    target.sql(
        "DROP VIEW mine; DROP TABLE audit; DROP FUNCTION f; CREATE VIEW kept AS SELECT 5 AS n; \
         CREATE FUNCTION f(text, text) RETURNS int LANGUAGE sql AS 'SELECT 2'",
    );
    directory.copy(
        &format!("{sides} --replace --tables items"),
        0,
        "schema equal",
    );
    assert_eq!(
        target.sql("SELECT id, n, f('', '') FROM items, kept"),
        "1|5|2"
    );
}
