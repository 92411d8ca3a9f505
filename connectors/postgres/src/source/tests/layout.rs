//! Changes that the replication stream reports ambiguously or not at all.

use hermod_sdk::{Source as _, SourceConnector as _};
use hermod_testkit::wait_for;

use super::{
    CdcFixture, PostgresCdcSource, UpsertReplica, assert_matches_table, converge, key, read,
    replica_identity::reopen, shared,
};

fn wait_for_warning(source: &PostgresCdcSource, expected_text: &str) {
    let warning = || source.report().warning.unwrap_or_default();
    wait_for(expected_text, || warning().contains(expected_text));
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_temporarily_share_deferrable_key_are_all_kept() {
    let table = "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v text); \
        ALTER TABLE t REPLICA IDENTITY FULL";
    let mut fixture = CdcFixture::new(shared(), &["t"], table);
    let mut source = fixture.open_without_snapshot().await;
    let mut replica = UpsertReplica::default();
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
        fixture.run(statements);
        replica.apply_all(&read(&mut source, messages).await.0);
        assert_matches_table(&replica, &fixture);
    }
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn table_renamed_to_captured_name_replaces_its_predecessor() {
    let successor = "CREATE TABLE n (id int PRIMARY KEY); INSERT INTO n VALUES (2)";
    for (tables, swap, is_running) in [
        ("t", "ALTER TABLE t RENAME TO old", true),
        ("*", "DROP TABLE t", true),
        ("t", "DROP TABLE t", false),
    ] {
        let mut fixture =
            CdcFixture::new(shared(), &[tables], "CREATE TABLE t (id int PRIMARY KEY)");
        let mut source = fixture.open_without_snapshot().await;
        fixture.run("INSERT INTO t VALUES (1)");
        let (rows, position) = read(&mut source, 1).await;
        let mut replica = UpsertReplica::default();
        replica.apply_all(&rows);
        let swap = format!("{successor}; {swap}; ALTER TABLE n RENAME TO t");
        let mut source = if is_running {
            fixture.run(&swap);
            reopen(&fixture, source, &position).await
        } else {
            source.close().await.unwrap();
            fixture.run(&swap);
            fixture.open(Some(position)).await.unwrap()
        };
        converge(&mut source, &mut replica, &fixture).await;
        source.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_inheritance_child_is_captured_without_restart() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    fixture.run("CREATE TABLE child (PRIMARY KEY (id)) INHERITS (t); INSERT INTO child VALUES (2)");
    let mut source = reopen(&fixture, source, &position).await;
    let (rows, _) = read(&mut source, 1).await;
    assert_eq!((&*rows[0].table, &*key(&rows[0])), ("child", "2"));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_partition_changes_are_followed() {
    let tables = "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); \
        CREATE TABLE a PARTITION OF t FOR VALUES IN (1); CREATE TABLE b PARTITION OF t FOR VALUES IN (2); \
        CREATE TABLE c (id int PRIMARY KEY); INSERT INTO c VALUES (3)";
    let fixture = CdcFixture::new(shared(), &["t"], tables);
    let mut source = fixture.open(None).await.unwrap();
    fixture.run("TRUNCATE t; CREATE UNLOGGED TABLE u PARTITION OF t FOR VALUES IN (4)");
    wait_for_warning(&source, "UNLOGGED");
    let findings = PostgresCdcSource::check(&fixture.config).await.unwrap();
    assert!(
        findings
            .iter()
            .any(|finding| finding.text.contains("UNLOGGED"))
    );
    let mut replica = UpsertReplica::default();
    for statement in [
        "INSERT INTO t VALUES (1), (2)",
        "ALTER TABLE t ATTACH PARTITION c FOR VALUES IN (3)",
        "TRUNCATE a",
        "ALTER TABLE t DETACH PARTITION b; DROP TABLE u",
    ] {
        fixture.run(statement);
        converge(&mut source, &mut replica, &fixture).await;
    }
    assert_eq!(source.report().warning, None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_publication_is_guarded_while_slot_creation_waits_for_transaction() {
    let server = hermod_testkit::PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_prepared_transactions", "1"),
    ]);
    let tables =
        "CREATE TABLE t (id int) PARTITION BY LIST (id); CREATE TABLE u (id int PRIMARY KEY)";
    let fixture = CdcFixture::new(&server, &["t", "u"], tables);
    server.psql("BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'open'");
    let (config, cx) = (fixture.config.clone(), fixture.context());
    let mut opening = tokio::task::JoinSet::new();
    opening.spawn(PostgresCdcSource::open(config, None, cx));
    let wait_for = |sql: &str, expected: &str| {
        wait_for(sql, || server.psql(sql) == expected);
    };
    wait_for("SELECT count(*) FROM pg_replication_slots", "1");
    fixture.run("CREATE TABLE bare PARTITION OF t DEFAULT");
    wait_for("SELECT count(*) FROM pg_publication_rel", "1");
    fixture.canary.take_violations();
    fixture.run("DELETE FROM t");
    assert!(opening.try_join_next().is_none());
    server.psql("ROLLBACK PREPARED 'open'");
    let opened = opening.join_next().await.unwrap().unwrap();
    opened.unwrap().close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i11_warns_when_table_cannot_be_removed_from_publication() {
    let server = hermod_testkit::PostgresTestServer::start_with(&[
        ("wal_level", "logical"),
        ("max_prepared_transactions", "1"),
    ]);
    let tables =
        "CREATE TABLE t (id int) PARTITION BY LIST (id); CREATE TABLE u (id int PRIMARY KEY)";
    let mut fixture = CdcFixture::new(&server, &["t", "u"], tables);
    let mut source = fixture.open_without_snapshot().await;
    let table = format!("{}.t", fixture.name);
    // The lock is taken before the problem appears, so no check can remove the table in between.
    fixture.run("CREATE TABLE a PARTITION OF t DEFAULT; ALTER TABLE a REPLICA IDENTITY FULL");
    server.psql(&format!(
        "BEGIN; LOCK TABLE ONLY {table} IN SHARE UPDATE EXCLUSIVE MODE; PREPARE TRANSACTION 'lock'"
    ));
    fixture.run("ALTER TABLE a REPLICA IDENTITY DEFAULT");
    wait_for_warning(&source, "cannot check the tables");
    server.psql("ROLLBACK PREPARED 'lock'");
    let published = || server.psql("SELECT count(*) FROM pg_publication_rel");
    wait_for("the table to be published", || published() == "1");
    source.close().await.unwrap();
    fixture.canary.take_violations();
    fixture.run("DELETE FROM t");
    fixture.canary.take_violations();
}
