//! I11: a snapshot blocks nobody, and is exact all the same.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{ErrorKind, Message, Operation, SourceCommand};
use hermod_testkit::wait_until;
use serde_json::json;
use tokio::task::JoinSet;

use super::{
    LIMIT, MariaDb, MySql, Reader, Server, application, database, factory, numbers, payload,
};

const PATIENCE: Duration = Duration::from_mins(1);

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_snapshot_does_not_wait_for_an_open_transaction() {
    let servers: [&dyn Server; 2] = [MySql::shared(), MariaDb::shared()];
    for server in servers {
        let name = database(server);
        server.run(&format!(
            "USE {name}; CREATE TABLE k (v int); CREATE TABLE t (id int PRIMARY KEY, v int); \
             INSERT INTO k VALUES (0); INSERT INTO t VALUES (1, 0)"
        ));
        let mut writer = application(server).await;
        writer.run("START TRANSACTION").await.unwrap();
        for table in ["k", "t"] {
            let update = format!("UPDATE {name}.{table} SET v = 7");
            writer.run(&update).await.unwrap();
        }
        let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
        let rows: Vec<_> = reader.read(2).await.iter().map(payload).collect();
        assert_eq!(rows, [r#"{"v":0}"#, r#"{"id":1,"v":0}"#]);
        writer.run("COMMIT").await.unwrap();
        let rows: Vec<_> = reader.read(2).await.iter().map(payload).collect();
        assert_eq!(rows, [r#"{"v":7}"#, r#"{"id":1,"v":7}"#]);
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_canary_notices_row_locks_and_table_locks() {
    // The canaries of other tests would notice them too.
    let server = &MySql::start_with(&[]);
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); \
         CREATE USER {name}; GRANT ALL ON {name}.* TO {name}; GRANT SELECT ON test.* TO {name}"
    ));
    let canary = server.canary_on(&name);
    let url = server.root_url().replace("root@", &format!("{name}@"));
    let mut culprit = super::connect(url).await;
    for (statement, harm) in [
        (format!("SELECT * FROM {name}.t FOR SHARE"), "InnoDB locks"),
        (format!("LOCK TABLES {name}.t READ"), "SHARED_READ_ONLY"),
    ] {
        culprit.run("BEGIN").await.unwrap();
        culprit.run(&statement).await.unwrap();
        let is_seen = || canary.take_harm().iter().any(|text| text.contains(harm));
        wait_until(PATIENCE, is_seen, || statement.clone());
    }
    culprit.run("UNLOCK TABLES").await.unwrap();
    wait_until(PATIENCE, || canary.take_harm().is_empty(), String::new);
}

/// Starts a snapshot while a transaction is in the binlog and waits for a semi-synchronous replica that does not exist. The
/// stream begins behind that transaction, so only the snapshot can have its rows. `polls` counts a statement that the
/// snapshot repeats while it waits.
async fn race(server: &dyn Server, (switch, polls): (&str, &str), table: &str) {
    let name = database(server);
    server.run(&format!(
        "CREATE TABLE {name}.t ({table}); INSERT INTO {name}.t VALUES (1, 0); SET GLOBAL {switch} = ON"
    ));
    let mut writer = application(server).await;
    let update = format!("UPDATE {name}.t SET v = 7");
    let mut commits = JoinSet::new();
    commits.spawn(async move { writer.ask(&update).await.unwrap() });
    let waiting = "SELECT count(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'";
    wait_until(PATIENCE, || server.run(waiting) == "1", String::new);
    assert_eq!(server.run(&format!("SELECT v FROM {name}.t")), "0");

    let enough = super::status(server, polls) + 8;
    let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    let has_waited = || super::status(server, polls) > enough;
    wait_until(PATIENCE, has_waited, || {
        "the snapshot does not wait".to_owned()
    });
    server.run(&format!("SET GLOBAL {switch} = OFF"));
    commits.join_all().await;
    let row = &reader.read(1).await[0];
    assert_eq!(row.operation, Operation::Snapshot);
    assert_eq!(payload(row), r#"{"id":1,"v":7}"#, "{table}");
    reader.close().await;
}

/// Counts rows by their payload, as a copy without a key has them.
#[derive(Default)]
struct Multiset(BTreeMap<String, i64>);

impl Multiset {
    fn take(&mut self, messages: &[Message]) {
        for message in messages {
            if message.table_event().is_some() {
                self.0.clear();
            } else {
                *self.0.entry(payload(message)).or_default() += 1;
            }
        }
    }

    /// Reads up to the row `-1`, and checks that each row of the table `k` has come exactly once.
    async fn finish(mut self, reader: &mut Reader, server: &dyn Server, name: &str) {
        let rows = server.run(&format!("SELECT count(*) FROM {name}.k"));
        let rows: usize = rows.parse().unwrap();
        while self.0.len() < rows || !self.0.keys().any(|row| row.contains(":-1")) {
            self.take(&reader.batch(LIMIT).await.unwrap());
        }
        assert_eq!(self.0.len(), rows);
        let twice: Vec<_> = self.0.iter().filter(|(_, n)| **n != 1).take(5).collect();
        assert!(twice.is_empty(), "{twice:?}");
    }
}

/// Snapshots a table without a key, again and again, while several sessions commit to it without a pause.
async fn keyless_under_fire(server: &dyn Server) {
    let name = database(server);
    server.run(&format!(
        "CREATE TABLE {name}.k (v bigint); INSERT INTO {name}.k VALUES (0)"
    ));
    let (stop, mut writers) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
    for writer in 1..=4_u64 {
        let (mut session, stop, name) = (application(server).await, stop.clone(), name.clone());
        writers.spawn(async move {
            for value in (writer << 32..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                let insert = format!("INSERT INTO {name}.k VALUES ({value})");
                session.run(&insert).await.unwrap();
            }
        });
    }
    let source = factory(server, &name, &json!({}));
    let mut copies = Vec::new();
    for _ in 0..3 {
        let (mut reader, mut copy) = (Reader::open(&source, None).await, Multiset::default());
        copy.take(&reader.read(1).await);
        copies.push((reader, copy));
    }
    stop.store(true, Ordering::Relaxed);
    writers.join_all().await;
    server.run(&format!("INSERT INTO {name}.k VALUES (-1)"));
    for (mut reader, copy) in copies {
        copy.finish(&mut reader, server, &name).await;
        reader.close().await;
    }
}

/// A commit waits for ever, until semi-synchronous replication is switched off.
const SEMI_SYNC: [(&str, &str); 2] = [
    ("plugin-load-add", "semisync_source.so"),
    ("rpl-semi-sync-source-timeout", "3600000"),
];
const TABLES: [&str; 2] = ["id int PRIMARY KEY, v int", "id int, v int"];

#[tokio::test(flavor = "multi_thread")]
async fn i11_mysql_snapshots_are_exact_without_locks_with_and_without_gtids() {
    let server = MySql::start_with(&SEMI_SYNC);
    for modes in [&[][..], &["OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"]] {
        server.run("SET GLOBAL enforce_gtid_consistency = ON");
        for mode in modes {
            server.run(&format!("SET GLOBAL gtid_mode = {mode}"));
        }
        for table in TABLES {
            race(
                &server,
                ("rpl_semi_sync_source_enabled", "Com_show_binlog_events"),
                table,
            )
            .await;
        }
        keyless_under_fire(&server).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_mariadb_snapshots_are_exact_without_locks() {
    let server = MariaDb::start_with(&[
        ("rpl-semi-sync-master-wait-point", "AFTER_SYNC"),
        ("rpl-semi-sync-master-timeout", "3600000"),
    ]);
    race(
        &server,
        ("rpl_semi_sync_master_enabled", "Com_rollback"),
        TABLES[0],
    )
    .await;
    keyless_under_fire(&server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_stalled_snapshot_lets_ddl_through_and_starts_the_table_over() {
    let servers: [&dyn Server; 2] = [MySql::shared(), MariaDb::shared()];
    for server in servers {
        let name = database(server);
        server.run(&format!(
            "CREATE TABLE {name}.k (v int); INSERT INTO {name}.k SELECT seq FROM {}",
            numbers(20_000)
        ));
        let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
        let mut copy = Multiset::default();
        copy.take(&reader.read(1).await);
        server.run(&format!(
            "SET lock_wait_timeout = 60; ALTER TABLE {name}.k ADD more int; INSERT INTO {name}.k (v) VALUES (-1)"
        ));
        let mut is_started_over = false;
        while !is_started_over {
            let messages = reader.batch(LIMIT).await.unwrap();
            is_started_over = messages.iter().any(|it| it.table_event().is_some());
            copy.take(&messages);
        }
        copy.finish(&mut reader, server, &name).await;
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_a_large_table_that_a_read_would_lock_is_refused() {
    let server = MariaDb::shared();
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE k (v char(200)) ENGINE = MyISAM; INSERT INTO k SELECT seq FROM seq_1_to_2000"
    ));
    let source = factory(server, &name, &json!({}));
    let refusal = Reader::open(&source, None).await.failure().await;
    assert_eq!(refusal.kind(), ErrorKind::Auth);
    server.run(refusal.mend().unwrap());
    let mut reader = Reader::open(&source, None).await;
    reader.read(2000).await;
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql_names_the_privilege_that_xa_needs_and_waits_for_prepared_rows() {
    let server = MySql::start_with(&[]);
    server.run(
        "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0); \
         XA START 'x'; UPDATE t SET v = 7; XA END 'x'; XA PREPARE 'x'",
    );
    let source = factory(&server, "test", &json!({}));
    let refusal = Reader::open(&source, None).await.failure().await;
    assert!(refusal.report().contains("XA_RECOVER_ADMIN"), "{refusal}");
    let findings = source.check().await.unwrap();
    server.run(findings[0].mend.as_ref().unwrap());
    let looks = || super::status(&server, "Com_xa_recover");
    let before = looks();
    let mut reader = Reader::open(&source, None).await;
    wait_until(PATIENCE, || looks() > before + 2, String::new);
    server.run("XA COMMIT 'x'");
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1,"v":7}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_file_is_read_again_for_each_connection() {
    let server = MariaDb::shared();
    let name = database(server);
    server.run(&format!(
        "CREATE TABLE {name}.t (id int PRIMARY KEY); CREATE USER {name} IDENTIFIED BY 'old'; \
         GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {name}; INSERT INTO {name}.t VALUES (1)"
    ));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "old").unwrap();
    let more = json!({"user": name, "password": format!("${{file:{}}}", file.path().display())});
    let mut reader = Reader::open(&factory(server, &name, &more), None).await;
    reader.read(1).await;
    std::fs::write(file.path(), "new").unwrap();
    server.run(&format!("ALTER USER {name} IDENTIFIED BY 'new'"));
    let again = SourceCommand::snapshot(Vec::new());
    reader.source.command(again).await.unwrap();
    assert_eq!(payload(&reader.read(2).await[1]), r#"{"id":1}"#);
    reader.close().await;
}
