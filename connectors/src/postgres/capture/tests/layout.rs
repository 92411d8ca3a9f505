//! Changes that the stream tells of ambiguously, or not at all.

use hermod_sdk::{Source as _, SourceCommand, SourceConnector as _};
use hermod_testkit::wait_until;

use super::{
    Folded, PATIENCE, PostgresCapture, Site, assert_same, identity::reopen, key, read, shared,
};

fn wait_for_warning(capture: &PostgresCapture, part: &str) {
    let warning = || capture.report().warning.unwrap_or_default();
    wait_until(PATIENCE, || warning().contains(part), warning);
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_share_a_deferrable_key_for_a_moment_are_all_kept() {
    let table = "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v text); \
        ALTER TABLE t REPLICA IDENTITY FULL";
    let mut site = Site::new(shared(), &["t"], table);
    let mut capture = site.follow().await;
    let mut folded = Folded::default();
    for (statements, messages) in [
        ("INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, NULL)", 3),
        ("UPDATE t SET id = id + 1", 6),
        ("UPDATE t SET id = 5 - id WHERE id < 4", 4),
        (
            "INSERT INTO t VALUES (2, 'x'); DELETE FROM t WHERE v = 'x'",
            2,
        ),
        (
            "INSERT INTO t VALUES (3, 'y'); DELETE FROM t WHERE v = 'a'",
            2,
        ),
        (
            "INSERT INTO t VALUES (9, 'z'); DELETE FROM t WHERE id = 9",
            2,
        ),
    ] {
        site.run(statements);
        folded.take(&read(&mut capture, messages).await.0);
        assert_same(&folded, &site);
    }
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_takes_a_captured_name_replaces_its_predecessor() {
    let successor = "CREATE TABLE n (id int PRIMARY KEY); INSERT INTO n VALUES (2)";
    for (tables, swap, is_running) in [
        ("t", "ALTER TABLE t RENAME TO old", true),
        ("*", "DROP TABLE t", true),
        ("t", "DROP TABLE t", false),
    ] {
        let mut site = Site::new(shared(), &[tables], "CREATE TABLE t (id int PRIMARY KEY)");
        let mut capture = site.follow().await;
        site.run("INSERT INTO t VALUES (1)");
        let (rows, position) = read(&mut capture, 1).await;
        let mut folded = Folded::default();
        folded.take(&rows);
        let swap = format!("{successor}; {swap}; ALTER TABLE n RENAME TO t");
        let mut capture = if is_running {
            site.run(&swap);
            reopen(&site, capture, &position).await
        } else {
            capture.close().await.unwrap();
            site.run(&swap);
            site.open(Some(position)).await.unwrap()
        };
        folded.take(&read(&mut capture, 2).await.0);
        assert_same(&folded, &site);
        capture.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_inheritance_child_is_captured_without_a_restart() {
    let mut site = Site::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut capture = site.follow().await;
    site.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut capture, 1).await;
    site.run("CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t); INSERT INTO child VALUES (2)");
    let mut capture = reopen(&site, capture, &position).await;
    let (rows, _) = read(&mut capture, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("child", "2"));
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn ddl_that_the_server_does_not_send_is_a_warning() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); \
        CREATE TABLE a PARTITION OF t FOR VALUES IN (1); CREATE TABLE b PARTITION OF t FOR VALUES IN (2); \
        CREATE TABLE c (id int PRIMARY KEY); INSERT INTO c VALUES (3)";
    let mut site = Site::new(shared(), &["t"], tables);
    let mut capture = site.follow().await;
    site.run("TRUNCATE t; CREATE UNLOGGED TABLE u PARTITION OF t FOR VALUES IN (4)");
    wait_for_warning(&capture, "UNLOGGED");
    // Neither a new partition nor a TRUNCATE of the whole table is a reason.
    let warning = capture.report().warning.unwrap();
    assert!(!warning.contains("sends no changes"), "{warning}");
    let findings = PostgresCapture::check(&site.config).await.unwrap();
    assert!(findings.iter().any(|it| it.text.contains("UNLOGGED")));
    for (statement, warning) in [
        (
            "ALTER TABLE t ATTACH PARTITION c FOR VALUES IN (3)",
            "attached",
        ),
        ("TRUNCATE a", "truncated"),
        ("ALTER TABLE t ADD v int DEFAULT 1", "other columns"),
        (
            "ALTER TABLE t DETACH PARTITION b; ALTER TABLE t ATTACH PARTITION b DEFAULT",
            "attached",
        ),
        ("ALTER TABLE t DETACH PARTITION u", "detached"),
    ] {
        site.run(statement);
        wait_for_warning(&capture, warning);
    }
    let snapshot = SourceCommand::snapshot(Vec::new());
    capture.command(snapshot).await.unwrap();
    assert_eq!(capture.report().warning, None);
    capture.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_the_publication_is_guarded_while_the_slot_waits_for_a_transaction() {
    let server = hermod_testkit::Postgres::start_with(&[
        ("wal_level", "logical"),
        ("max_prepared_transactions", "1"),
    ]);
    let tables =
        "CREATE TABLE t (id int) PARTITION BY LIST (id); CREATE TABLE u (id int PRIMARY KEY)";
    let site = Site::new(&server, &["t", "u"], tables);
    server.psql("BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'open'");
    let (config, cx) = (site.config.clone(), site.context());
    let mut opening = tokio::task::JoinSet::new();
    opening.spawn(PostgresCapture::open(config, None, cx));
    let wait_for = |sql: &str, answer: &str| {
        wait_until(PATIENCE, || server.psql(sql) == answer, || server.psql(sql));
    };
    wait_for("SELECT count(*) FROM pg_replication_slots", "1");
    site.run("CREATE TABLE bare PARTITION OF t DEFAULT");
    wait_for("SELECT count(*) FROM pg_publication_rel", "1");
    site.canary.take_harm();
    site.run("DELETE FROM t");
    assert!(opening.try_join_next().is_none());
    server.psql("ROLLBACK PREPARED 'open'");
    let opened = opening.join_next().await.unwrap().unwrap();
    opened.unwrap().close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_table_that_cannot_be_removed_from_the_publication_is_a_warning() {
    let server = hermod_testkit::Postgres::start_with(&[
        ("wal_level", "logical"),
        ("max_prepared_transactions", "1"),
    ]);
    let tables =
        "CREATE TABLE t (id int) PARTITION BY LIST (id); CREATE TABLE u (id int PRIMARY KEY)";
    let mut site = Site::new(&server, &["t", "u"], tables);
    let mut capture = site.follow().await;
    let table = format!("{}.t", site.name);
    // The lock is there before the problem, so no check can remove the table in between.
    site.run("CREATE TABLE a PARTITION OF t DEFAULT; ALTER TABLE a REPLICA IDENTITY FULL");
    server.psql(&format!(
        "BEGIN; LOCK TABLE ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE; PREPARE TRANSACTION 'lock'"
    ));
    site.run("ALTER TABLE a REPLICA IDENTITY DEFAULT");
    wait_for_warning(&capture, "cannot be checked");
    server.psql("ROLLBACK PREPARED 'lock'");
    let published = || server.psql("SELECT count(*) FROM pg_publication_rel");
    wait_until(PATIENCE, || published() == "1", published);
    capture.close().await.unwrap();
    site.canary.take_harm();
    site.run("DELETE FROM t");
    site.canary.take_harm();
}
