//! Errors say what is wrong and how to fix it.

use std::{
    io::{Read as _, Write as _},
    process::{Command, Stdio},
};

use hermod_connectors::SqlQueryPosition;
use hermod_sdk::{ErrorKind, FindingSeverity, Position};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::json;

use super::{config, factory, first_error, open, payloads, read, sqlite, sqlite_url};

#[tokio::test]
async fn reports_each_misconfiguration_on_every_database() {
    let (postgres, maria) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    for sql in [
        "CREATE TABLE t (id int PRIMARY KEY, at timestamp NULL, part int, ratio double precision)",
        "INSERT INTO t VALUES (1, NULL, 1, 0.5), (2, '2026-12-20 10:00:00', 1, 0.5)",
        "CREATE TABLE keyless (a int)",
    ] {
        postgres.sql(sql);
        maria.sql(sql);
        sqlite(&file, sql);
    }
    for url in [postgres.url(), maria.url(), sqlite_url(&file)] {
        for (overrides, fragments) in [
            (
                json!({"table": "nowhere"}),
                &["nowhere", "correct `table`"][..],
            ),
            (
                json!({"table": "t", "incremental_column": "changed"}),
                &[
                    "column `changed` does not exist",
                    "`id`, `at`, `part`, `ratio`",
                ],
            ),
            (
                json!({"table": "t", "incremental_column": "at"}),
                &["have NULL in `at`", "IS NOT NULL"],
            ),
            (
                json!({"table": "t", "incremental_column": "ratio"}),
                &["cannot order rows by `ratio`", "CAST"],
            ),
            (
                json!({"table": "keyless"}),
                &["`keyless` has no key", "`key`"],
            ),
            (
                json!({"table": "t", "query": "SELECT part FROM t", "key": ["part"]}),
                &["two rows have the same value of `part`"],
            ),
            (
                json!({"table": "t", "query": "SELECT missing FROM t", "key": ["id"]}),
                &["missing", "correct"],
            ),
            (
                json!({"table": "t", "query": "DELETE FROM t", "key": ["id"]}),
                &["To fix it"],
            ),
        ] {
            let report = first_error(&config(&url, overrides.clone())).await;
            for fragment in fragments {
                assert!(report.contains(fragment), "{url} {overrides}: {report}");
            }
        }
    }
    let count = "SELECT count(*) FROM t";
    assert_eq!(
        (postgres.sql(count), maria.sql(count)),
        ("2".into(), "2".into())
    );
    assert_eq!(sqlite(&file, count), "2");
}

#[tokio::test]
async fn query_runs_read_only() {
    let database = PostgresTestServer::shared().database();
    database.sql("CREATE SEQUENCE s");
    let query = json!({"table": "s", "query": "SELECT nextval('s') AS id", "key": ["id"]});
    let report = first_error(&config(&database.url(), query)).await;
    assert!(report.contains("read-only transaction"), "{report}");
    assert_eq!(database.sql("SELECT is_called FROM s"), "f");
}

#[tokio::test]
async fn reports_wrong_credentials_without_password() {
    let maria = MariaDbTestServer::shared().database();
    let url = maria.url().replace("root@", "nobody:wrong@");
    let report = first_error(&config(&url, json!({"table": "t"}))).await;
    assert!(report.contains("check `user` and `password`"), "{report}");
    assert!(!report.contains("wrong"), "{report}");
    let missing = config("sqlite:/nowhere/shop.db", json!({"table": "t"}));
    let report = first_error(&missing).await;
    assert!(
        report.contains("`/nowhere/shop.db` does not exist"),
        "{report}"
    );
}

#[test]
fn rejects_incomplete_or_conflicting_config() {
    let entry = hermod_connectors::source("sql_query").unwrap();
    for (config, pointer) in [
        (json!({"host": "h", "table": "t"}), "/driver"),
        (
            json!({"path": "f", "table": "t", "query": "SELECT 1 AS a"}),
            "/key",
        ),
        (json!({"path": "f", "table": "t", "lag_ms": 5}), "/lag_ms"),
        (json!({"path": "f", "host": "h", "table": "t"}), "/path"),
        (json!({"path": "f", "table": "{table}"}), "/table"),
        (
            json!({"connection_string": "postgres://h/d", "user": "u", "table": "t"}),
            "/user",
        ),
    ] {
        let problems = entry.configure(&config).err();
        let problems = problems.unwrap_or_else(|| panic!("{config}")).to_string();
        assert!(problems.contains(pointer), "{config}: {problems}");
    }
}

#[tokio::test]
async fn check_reports_read_order_and_risks() {
    let server = MariaDbTestServer::start();
    let database = server.database();
    database.sql("CREATE TABLE t (id varchar(9) PRIMARY KEY); CREATE USER 'reader'@'%'");
    database.sql(&format!(
        "GRANT SELECT ON {}.* TO 'reader'@'%'",
        database.name()
    ));
    let url = database.url().replace("root@", "reader@");
    let config = config(&url, json!({"table": "t", "incremental_column": "id"}));
    let findings = factory(&config).check().await.unwrap();
    assert_eq!(findings[0].text, "rows are ordered by `id`");
    let warnings = findings
        .iter()
        .filter(|finding| finding.weight == FindingSeverity::Warning);
    let warnings: Vec<_> = warnings.map(|finding| &*finding.text).collect();
    assert!(
        warnings[0].contains("`10` comes before `9`"),
        "{warnings:?}"
    );
    assert!(
        warnings[1].contains("does not report open transactions"),
        "{warnings:?}"
    );
}

#[tokio::test]
async fn discovers_tables_with_columns_and_samples_them() {
    let (postgres, maria) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    for sql in [
        "CREATE TABLE orders (id int PRIMARY KEY, note varchar(9))",
        "INSERT INTO orders VALUES (1, 'a'), (2, 'b')",
        "CREATE VIEW notes AS SELECT note FROM orders",
    ] {
        postgres.sql(sql);
        maria.sql(sql);
        sqlite(&file, sql);
    }
    for url in [postgres.url(), maria.url(), sqlite_url(&file)] {
        let factory = factory(&config(&url, json!({"table": "orders"})));
        factory.probe().await.unwrap();
        let datasets = factory.discover().await.unwrap();
        let names: Vec<_> = datasets
            .iter()
            .map(|dataset| (&*dataset.name, &*dataset.kind))
            .collect();
        assert_eq!(names, [("notes", "view"), ("orders", "table")], "{url}");
        let row_schema = datasets[1].shape.as_ref().unwrap();
        assert!(row_schema.columns()[0].key && !row_schema.columns()[1].key);
        let sample = factory.sample(&datasets[1], 1).await.unwrap();
        assert_eq!(payloads(&sample), [r#"{"id":1,"note":"a"}"#]);
        assert_eq!(factory.sample(&datasets[0], 5).await.unwrap().len(), 2);
    }
}

#[tokio::test]
async fn waits_for_sqlite_writer_and_does_not_modify_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    sqlite(
        &file,
        "CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT); INSERT INTO t VALUES (1, 'a')",
    );
    let mut lock_holder = Command::new("sqlite3")
        .args(["-cmd", ".timeout 120000"])
        .arg(&file)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = lock_holder.stdin.take().unwrap();
    writeln!(
        input,
        "BEGIN EXCLUSIVE; INSERT INTO t VALUES (2, 'b'); SELECT 'x';"
    )
    .unwrap();
    input.flush().unwrap();
    let mut reply = [0];
    lock_holder
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut reply)
        .unwrap();
    let config = config(
        &sqlite_url(&file),
        json!({"table": "t", "incremental_column": "id"}),
    );
    let release_lock = async {
        // The source is either waiting by now or will find the lock released. It must succeed
        // either way.
        tokio::task::yield_now().await;
        writeln!(input, "COMMIT;").unwrap();
        drop(input);
    };
    let (mut source, ()) = tokio::join!(open(&config), release_lock);
    assert_eq!(read(&mut source, 2).await.len(), 2);
    lock_holder.wait().unwrap();
    // The other process's WAL file is read too, and is not checkpointed.
    assert_eq!(sqlite(&file, "PRAGMA journal_mode = WAL"), "wal");
    let mut writer = Command::new("sqlite3")
        .args(["-cmd", ".timeout 120000"])
        .arg(&file)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = writer.stdin.take().unwrap();
    writeln!(input, "INSERT INTO t VALUES (3, 'c'); SELECT 'x';").unwrap();
    input.flush().unwrap();
    writer
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut reply)
        .unwrap();
    let before = std::fs::read(&file).unwrap();
    let rows = read(&mut source, 1).await;
    assert_eq!(payloads(&rows), [r#"{"id":3,"note":"c"}"#]);
    assert_eq!(std::fs::read(&file).unwrap(), before);
    drop(input);
    writer.wait().unwrap();
}

#[tokio::test]
async fn detects_replaced_sqlite_file() {
    let dir = tempfile::tempdir().unwrap();
    let (file, copy) = (dir.path().join("shop.db"), dir.path().join("copy.db"));
    let create = "CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1)";
    sqlite(&file, create);
    sqlite(&copy, create);
    sqlite(&copy, "INSERT INTO t VALUES (2)");
    let overrides = json!({"table": "t", "incremental_column": "id"});
    let config = config(&sqlite_url(&file), overrides);
    let mut source = open(&config).await;
    let first = read(&mut source, 1).await;
    std::fs::rename(&copy, &file).unwrap();
    let error = source.read(super::LIMIT).await.unwrap_err();
    assert!(
        error.report().contains("was replaced"),
        "{}",
        error.report()
    );
    // The engine reopens the source at the stored position.
    let position = first[0].position.clone();
    let mut source = super::try_open(&config, position).await.unwrap();
    assert_eq!(payloads(&read(&mut source, 1).await), [r#"{"id":2}"#]);
}

#[tokio::test]
async fn rejects_corrupt_position_naming_column_and_value() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    sqlite(
        &file,
        "CREATE TABLE t (k BLOB PRIMARY KEY, n INT NOT NULL); \
         INSERT INTO t VALUES (x'00', 1), (x'ab', 1), (x'abcd', 1)",
    );
    let config = config(&sqlite_url(&file), json!({"table": "t", "key": ["n", "k"]}));
    let position_after = |n: &str, k: &str| {
        let after = json!([{"number": n}, {"bytes": k}]);
        let position = json!({"pass": 0, "by": ["n", "k"], "after": after});
        let position: SqlQueryPosition = serde_json::from_value(position).unwrap();
        Some(Position::encode(1, &position))
    };
    for (n, k, expected) in [
        ("1", "abzz", "`k` is `abzz`"),
        ("1", "abc", "`k` is `abc`"),
        ("1", "+f", "`k` is `+f`"),
        ("one", "ab", "`n` is `one`"),
    ] {
        let error = super::try_open(&config, position_after(n, k))
            .await
            .err()
            .unwrap();
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        assert!(error.report().contains(expected), "{}", error.report());
    }
    let mut source = super::try_open(&config, position_after("1", "ab"))
        .await
        .unwrap();
    assert_eq!(
        payloads(&read(&mut source, 1).await),
        [r#"{"k":"q80=","n":1}"#]
    );
}
