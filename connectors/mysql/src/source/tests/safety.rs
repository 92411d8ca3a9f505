//! I11: a snapshot blocks no other session and is still consistent.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use hermod_sdk::{ErrorKind, Message, Operation, SourceCommand};
use hermod_testkit::wait_for;
use serde_json::json;
use tokio::task::JoinSet;

use super::{
    CdcReader, LIMIT, MySql, SourceServer, TestServer, application_session, create_database,
    factory, numbers, payload,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts a server of its own"]
async fn i11_snapshot_does_not_wait_for_open_transaction_on_mysql_8_4_and_mariadb() {
    let servers: [&dyn TestServer; 2] = [MySql::shared(), SourceServer::shared_mariadb()];
    for server in servers {
        let db = create_database(server);
        server.run(&format!(
            "USE {db}; CREATE TABLE k (v int); CREATE TABLE t (id int PRIMARY KEY, v int); \
             INSERT INTO k VALUES (0); INSERT INTO t VALUES (1, 0)"
        ));
        let mut writer = application_session(server).await;
        writer.run("START TRANSACTION").await.unwrap();
        for table in ["k", "t"] {
            let update = format!("UPDATE {db}.{table} SET v = 7");
            writer.run(&update).await.unwrap();
        }
        let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
        let rows: Vec<_> = reader.read(2).await.iter().map(payload).collect();
        assert_eq!(rows, [r#"{"v":0}"#, r#"{"id":1,"v":0}"#]);
        writer.run("COMMIT").await.unwrap();
        let rows: Vec<_> = reader.read(2).await.iter().map(payload).collect();
        assert_eq!(rows, [r#"{"v":7}"#, r#"{"id":1,"v":7}"#]);
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: repeats the scenario with another server"]
async fn canary_detects_row_locks_and_table_locks_on_mysql_8_4() {
    // A dedicated server, because other tests' canaries would detect these locks too.
    let server = &MySql::start_with(&[]);
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); \
         CREATE USER {db}; GRANT ALL ON {db}.* TO {db}; GRANT SELECT ON test.* TO {db}"
    ));
    let canary = server.canary_on(&db);
    let url = server.root_url().replace("root@", &format!("{db}@"));
    let mut culprit = super::connect(url).await;
    for (statement, violation) in [
        (format!("SELECT * FROM {db}.t FOR SHARE"), "InnoDB locks"),
        (format!("LOCK TABLES {db}.t READ"), "SHARED_READ_ONLY"),
    ] {
        culprit.run("BEGIN").await.unwrap();
        culprit.run(&statement).await.unwrap();
        let is_detected = || {
            canary
                .take_violations()
                .iter()
                .any(|text| text.contains(violation))
        };
        wait_for(&statement, is_detected);
    }
    culprit.run("UNLOCK TABLES").await.unwrap();
    wait_for("the violations to end", || {
        canary.take_violations().is_empty()
    });
}

/// Starts a snapshot while a transaction is in the binlog but still waiting for a semi-synchronous
/// replica that does not exist. The stream starts after that transaction, so only the snapshot can
/// deliver its rows. The tuple names the variable that enables semi-synchronous replication, and
/// the status counter of a statement that the snapshot repeats while it waits.
async fn snapshot_during_pending_commit(
    server: &dyn TestServer,
    (semi_sync_variable, poll_counter): (&str, &str),
    columns: &str,
) {
    let db = create_database(server);
    server.run(&format!(
        "CREATE TABLE {db}.t ({columns}); INSERT INTO {db}.t VALUES (1, 0); SET GLOBAL {semi_sync_variable} = ON"
    ));
    let mut writer = application_session(server).await;
    let update = format!("UPDATE {db}.t SET v = 7");
    let mut commits = JoinSet::new();
    commits.spawn(async move { writer.query(&update).await.unwrap() });
    let waiting_query = "SELECT count(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'";
    wait_for("the commit to wait", || server.run(waiting_query) == "1");
    assert_eq!(server.run(&format!("SELECT v FROM {db}.t")), "0");

    let threshold = super::global_status(server, poll_counter) + 8;
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    let has_waited = || super::global_status(server, poll_counter) > threshold;
    wait_for("the snapshot to wait", has_waited);
    server.run(&format!("SET GLOBAL {semi_sync_variable} = OFF"));
    commits.join_all().await;
    let row = &reader.read(1).await[0];
    assert_eq!(row.operation, Operation::Snapshot);
    assert_eq!(payload(row), r#"{"id":1,"v":7}"#, "{columns}");
    reader.close().await;
}

/// Counts rows by payload, for snapshots of keyless tables.
#[derive(Default)]
struct Multiset(BTreeMap<String, i64>);

impl Multiset {
    fn apply(&mut self, messages: &[Message]) {
        for message in messages {
            if message.table_event().is_some() {
                self.0.clear();
            } else {
                *self.0.entry(payload(message)).or_default() += 1;
            }
        }
    }

    /// Reads up to the row `-1`, and checks that each row of table `k` arrived exactly once.
    async fn finish(mut self, reader: &mut CdcReader, server: &dyn TestServer, db: &str) {
        let rows = server.run(&format!("SELECT count(*) FROM {db}.k"));
        let rows: usize = rows.parse().unwrap();
        while self.0.len() < rows || !self.0.keys().any(|row| row.contains(":-1")) {
            self.apply(&reader.batch(LIMIT).await.unwrap());
        }
        assert_eq!(self.0.len(), rows);
        let duplicates: Vec<_> = self.0.iter().filter(|(_, n)| **n != 1).take(5).collect();
        assert!(duplicates.is_empty(), "{duplicates:?}");
    }
}

/// Repeatedly snapshots a keyless table while several sessions commit to it continuously.
async fn snapshot_keyless_under_load(server: &dyn TestServer) {
    let db = create_database(server);
    server.run(&format!(
        "CREATE TABLE {db}.k (v bigint); INSERT INTO {db}.k VALUES (0)"
    ));
    let (stop, mut writers) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
    for writer in 1..=4_u64 {
        let (mut session, stop, db) = (application_session(server).await, stop.clone(), db.clone());
        writers.spawn(async move {
            for value in (writer << 32..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                let insert = format!("INSERT INTO {db}.k VALUES ({value})");
                session.run(&insert).await.unwrap();
            }
        });
    }
    let source = factory(server, &db, &json!({}));
    let mut snapshots = Vec::new();
    for _ in 0..3 {
        let (mut reader, mut snapshot) =
            (CdcReader::open(&source, None).await, Multiset::default());
        snapshot.apply(&reader.read(1).await);
        snapshots.push((reader, snapshot));
    }
    stop.store(true, Ordering::Relaxed);
    writers.join_all().await;
    server.run(&format!("INSERT INTO {db}.k VALUES (-1)"));
    for (mut reader, snapshot) in snapshots {
        snapshot.finish(&mut reader, server, &db).await;
        reader.close().await;
    }
}

/// Settings that make a commit wait until semi-synchronous replication is turned off.
const SEMI_SYNC: [(&str, &str); 3] = [
    // The default differs between versions.
    ("gtid-mode", "OFF"),
    ("plugin-load-add", "semisync_source.so"),
    ("rpl-semi-sync-source-timeout", "3600000"),
];
const TABLES: [&str; 2] = ["id int PRIMARY KEY, v int", "id int, v int"];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: repeats the scenario with another server"]
async fn i11_mysql_8_4_snapshots_are_exact_without_locks_with_and_without_gtids() {
    let server = MySql::start_with(&SEMI_SYNC);
    for modes in [&[][..], &["OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"]] {
        server.run("SET GLOBAL enforce_gtid_consistency = ON");
        for mode in modes {
            server.run(&format!("SET GLOBAL gtid_mode = {mode}"));
        }
        for table in TABLES {
            snapshot_during_pending_commit(
                &server,
                ("rpl_semi_sync_source_enabled", "Com_show_binlog_events"),
                table,
            )
            .await;
        }
        snapshot_keyless_under_load(&server).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_mariadb_snapshots_are_exact_without_locks() {
    let server = SourceServer::start_mariadb(&[
        ("rpl-semi-sync-master-wait-point", "AFTER_SYNC"),
        ("rpl-semi-sync-master-timeout", "3600000"),
    ]);
    snapshot_during_pending_commit(
        &server,
        ("rpl_semi_sync_master_enabled", "Com_rollback"),
        TABLES[0],
    )
    .await;
    snapshot_keyless_under_load(&server).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i11_stalled_snapshot_yields_to_ddl_and_restarts_table_on_mysql_8_4_and_mariadb() {
    let servers: [&dyn TestServer; 2] = [MySql::shared(), SourceServer::shared_mariadb()];
    for server in servers {
        let db = create_database(server);
        server.run(&format!(
            "CREATE TABLE {db}.k (v int); INSERT INTO {db}.k SELECT seq FROM {}",
            numbers(20_000)
        ));
        let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
        let mut snapshot = Multiset::default();
        snapshot.apply(&reader.read(1).await);
        server.run(&format!(
            "SET lock_wait_timeout = 60; ALTER TABLE {db}.k ADD more int; INSERT INTO {db}.k (v) VALUES (-1)"
        ));
        let mut has_restarted = false;
        while !has_restarted {
            let messages = reader.batch(LIMIT).await.unwrap();
            has_restarted = messages
                .iter()
                .any(|message| message.table_event().is_some());
            snapshot.apply(&messages);
        }
        snapshot.finish(&mut reader, server, &db).await;
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i11_rejects_large_table_that_reading_would_lock() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE k (v char(200)) ENGINE = MyISAM; INSERT INTO k SELECT seq FROM {}",
        numbers(2000)
    ));
    let source = factory(server, &db, &json!({}));
    let error = CdcReader::open(&source, None)
        .await
        .read_until_error()
        .await;
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    server.run(error.remedy().unwrap());
    let mut reader = CdcReader::open(&source, None).await;
    reader.read(2000).await;
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: starts a server of its own"]
async fn mysql_8_4_reports_missing_xa_privilege_and_waits_for_prepared_rows() {
    let server = MySql::start_with(&[]);
    server.run(
        "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0); \
         XA START 'x'; UPDATE t SET v = 7; XA END 'x'; XA PREPARE 'x'",
    );
    let source = factory(&server, "test", &json!({}));
    let error = CdcReader::open(&source, None)
        .await
        .read_until_error()
        .await;
    assert!(error.report().contains("XA_RECOVER_ADMIN"), "{error}");
    let findings = source.check().await.unwrap();
    server.run(findings[0].mend.as_ref().unwrap());
    let poll_count = || super::global_status(&server, "Com_xa_recover");
    let before = poll_count();
    let mut reader = CdcReader::open(&source, None).await;
    wait_for("three more polls", || poll_count() > before + 2);
    server.run("XA COMMIT 'x'");
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1,"v":7}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_file_is_reread_for_each_connection() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.run(&format!(
        "CREATE TABLE {db}.t (id int PRIMARY KEY); CREATE USER {db} IDENTIFIED BY 'old'; \
         GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {db}; INSERT INTO {db}.t VALUES (1)"
    ));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "old").unwrap();
    let overrides = json!({"user": db, "password": format!("${{file:{}}}", file.path().display())});
    let mut reader = CdcReader::open(&factory(server, &db, &overrides), None).await;
    reader.read(1).await;
    std::fs::write(file.path(), "new").unwrap();
    server.run(&format!("ALTER USER {db} IDENTIFIED BY 'new'"));
    let resnapshot = SourceCommand::snapshot(Vec::new());
    reader.source.command(resnapshot).await.unwrap();
    assert_eq!(payload(&reader.read(2).await[1]), r#"{"id":1}"#);
    reader.close().await;
}
