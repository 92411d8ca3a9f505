//! `hermod copy` keeps the order of a key's columns, and notices keys that merge.

use std::process::Command;

use hermod_testkit::{MariaDbTestServer, PostgresTestServer};

use super::CopyDirectory;
use crate::process::text;

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn created_key_has_the_column_order_of_every_source() {
    let table = "CREATE TABLE t (a int NOT NULL, b int NOT NULL, c int NOT NULL, PRIMARY KEY (c, a, b)); \
                 INSERT INTO t VALUES (1, 2, 3), (3, 2, 1)";
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(table);
    let mysql = MariaDbTestServer::shared().database();
    mysql.sql(table);
    let directory = CopyDirectory::new();
    directory.sqlite("a.db", table);

    for (source, target) in [
        (postgres.url(), "out.db".to_owned()),
        (mysql.url(), postgres.url()),
        ("a.db".to_owned(), mysql.url()),
    ] {
        let arguments = format!("{source} {target} --tables t --into u --verify");
        directory.copy(&arguments, 0, "equal");
    }

    let sqlite = Command::new("sqlite3")
        .arg(directory.path("out.db"))
        .arg(".schema u")
        .output()
        .unwrap();
    for definition in [
        text(&sqlite.stdout),
        postgres.sql("SELECT indexdef FROM pg_indexes WHERE tablename = 'u'"),
        mysql.sql("SHOW CREATE TABLE u"),
    ] {
        let plain = definition.replace(['"', '`', ' '], "");
        assert!(plain.contains("(c,a,b)"), "{definition}");
    }
}

#[test]
#[ignore = "long: a rarer case, with many copies"]
fn i12_copy_fails_if_sqlite_keys_merge_in_any_target() {
    let postgres = PostgresTestServer::shared().database();
    postgres.sql("CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY)");
    let mysql = MariaDbTestServer::shared().database();
    mysql.sql("CREATE TABLE t (k varchar(9) PRIMARY KEY)");
    let directory = CopyDirectory::new();
    directory.sqlite("b.db", "CREATE TABLE t (k text COLLATE nocase PRIMARY KEY)");
    directory.sqlite(
        "a.db",
        "CREATE TABLE t (k text PRIMARY KEY NOT NULL); INSERT INTO t VALUES ('a'), ('A')",
    );

    for target in [postgres.url(), mysql.url(), "b.db".to_owned()] {
        directory.copy(&format!("a.db {target}"), 1, "may have overwritten another");
    }
}

#[test]
fn key_that_ignores_case_on_both_sides_is_not_reported() {
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(
        "CREATE EXTENSION citext; CREATE DOMAIN email AS citext; \
         CREATE TABLE t (k email PRIMARY KEY); INSERT INTO t VALUES ('a')",
    );
    let directory = CopyDirectory::new();
    let table = "CREATE TABLE t (k text COLLATE nocase PRIMARY KEY NOT NULL)";

    for (source, target) in [(&*postgres.url(), "a.db"), ("a.db", "b.db")] {
        directory.sqlite(target, table);
        let log = text(&directory.output(&format!("{source} {target}"), 0).stderr);
        assert!(!log.contains("only in case"), "{log}");
    }
}
