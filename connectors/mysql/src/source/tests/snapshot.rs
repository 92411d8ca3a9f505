//! Snapshots of tables under concurrent writes.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use hermod_sdk::{Message, Operation, ReadLimit};
use hermod_testkit::{is_long_run, wait_for};
use serde_json::{Value, json};

use super::{
    CdcReader, LIMIT, MySql, SourceServer, TestServer, application_session, create_database,
    factory, global_status, numbers, payload,
};

/// A table as a sink would hold it, indexed by key.
#[derive(Default)]
struct TableReplica {
    rows: BTreeMap<String, Value>,
    /// The last version of each key, kept even after its row is deleted.
    versions: BTreeMap<String, u64>,
    /// Rows that arrived out of order.
    out_of_order: Vec<String>,
}

impl TableReplica {
    fn apply(&mut self, message: &Message) {
        let key = String::from_utf8_lossy(message.key.as_deref().unwrap()).into_owned();
        let label = format!("{} {}", message.operation.name(), message.id);
        if message.operation == Operation::Delete {
            self.rows.remove(&key);
            return;
        }
        let row: Value = serde_json::from_str(&payload(message)).unwrap();
        if let Some(version) = row["v"].as_u64() {
            let previous = self.versions.insert(key.clone(), version);
            if previous.is_some_and(|previous| previous > version) {
                self.out_of_order.push(label.clone());
            }
        }
        let existing = self.rows.get_mut(&key);
        if message.operation == Operation::Create && existing.is_some() {
            self.out_of_order.push(label);
        }
        // Columns that a change omits keep their values.
        match (existing, &row) {
            (Some(existing), Value::Object(fields)) => {
                for (column, value) in fields {
                    existing[column] = value.clone();
                }
            }
            _ => {
                self.rows.insert(key, row);
            }
        }
    }
}

/// Changes batches of rows throughout the table until `stop` is set. Each change has a higher
/// version than all earlier ones.
fn churn(server: &dyn TestServer, db: &str, stop: &AtomicBool) {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        let new_id = 100_000 + round * 10;
        server.run(&format!(
            "USE {db}; UPDATE t SET v = {round} WHERE id % 97 = {round} % 97; \
             BEGIN; DELETE FROM t WHERE id % 89 = {round} % 89; INSERT INTO t VALUES ({new_id}, {round}, ''), ({new_id} + 1, {round}, ''); COMMIT; \
             UPDATE IGNORE t SET id = id + 1000000, v = {round} WHERE id % 83 = {round} % 83 AND id < 100000 LIMIT 20; \
             INSERT IGNORE INTO t SELECT seq * 7, {round}, '' FROM {} WHERE seq % 61 = {round} % 61",
            numbers(5000)
        ));
    }
}

/// Like `churn`, but with minimal row images: the binlog has only the key and the changed columns.
fn churn_minimal_images(server: &dyn TestServer, db: &str, stop: &AtomicBool) {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        server.run(&format!(
            "USE {db}; SET SESSION binlog_row_image = MINIMAL; \
             UPDATE t SET v = {round} WHERE id % 67 = {round} % 67; \
             UPDATE t SET pad = {round} WHERE id % 89 = {round} % 89; \
             DELETE FROM t WHERE id % 997 = {round} % 997"
        ));
    }
}

fn contents(server: &dyn TestServer, db: &str) -> BTreeMap<String, Value> {
    let rows = server.run(&format!(
        "SELECT id, concat('{{\"id\":', id, ',\"v\":', v, ',\"pad\":\"', pad, '\"}}') FROM {db}.t"
    ));
    let rows = rows.lines().filter_map(|row| row.split_once('\t'));
    rows.map(|(key, row)| (key.to_owned(), serde_json::from_str(row).unwrap()))
        .collect()
}

/// Snapshots a table under concurrent writes, optionally with periodic restarts, and compares the
/// result with the table.
async fn snapshot_under_load(
    server: &'static dyn TestServer,
    batch_size: Option<usize>,
    churn: fn(&dyn TestServer, &str, &AtomicBool),
) -> TableReplica {
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, pad varchar(200) NOT NULL); \
         INSERT INTO t SELECT seq, 0, repeat('x', 150) FROM {}; ANALYZE TABLE t",
        numbers(if is_long_run() { 60_000 } else { 30_000 })
    ));
    let stop = Arc::new(AtomicBool::new(false));
    let (writer_stop, database) = (Arc::clone(&stop), db.clone());
    let writer = tokio::task::spawn_blocking(move || churn(server, &database, &writer_stop));
    let factory = factory(server, &db, &json!({"snapshot_connections": 3}));
    let mut reader = CdcReader::open(&factory, None).await;
    let (mut replica, mut count) = (TableReplica::default(), 0);
    let limit = ReadLimit {
        messages: batch_size.unwrap_or(1000),
        ..LIMIT
    };
    while count == 0
        || reader
            .position
            .as_ref()
            .unwrap()
            .text()
            .contains("\"copy\"")
    {
        let messages = reader.batch(limit).await.unwrap();
        count += messages.len();
        for message in &messages {
            replica.apply(message);
        }
        if batch_size.is_some_and(|batch_size| count > batch_size * 40) {
            count = 1;
            let position = reader.position.clone();
            reader.close().await;
            reader = CdcReader::open(&factory, position).await;
        }
    }
    stop.store(true, Ordering::Relaxed);
    writer.await.unwrap();
    server.run(&format!("INSERT INTO {db}.t VALUES (0, 0, 'the last')"));
    while !replica.rows.contains_key("0") {
        let messages = reader.batch(limit).await.unwrap();
        for message in &messages {
            replica.apply(message);
        }
    }
    reader.close().await;
    let (expected, actual) = (contents(server, &db), &replica.rows);
    let missing: Vec<_> = expected
        .iter()
        .filter(|(key, row)| actual.get(*key) != Some(row))
        .collect();
    let extra: Vec<_> = actual
        .keys()
        .filter(|key| !expected.contains_key(*key))
        .collect();
    assert!(
        missing.is_empty() && extra.is_empty(),
        "{missing:?} {extra:?}"
    );
    replica
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_under_load_delivers_every_row_in_order() {
    let replica = snapshot_under_load(SourceServer::shared(), None, churn).await;
    assert_eq!(replica.out_of_order, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_snapshot_resumes_where_it_stopped() {
    let replica = snapshot_under_load(SourceServer::shared(), Some(211), churn).await;
    assert_eq!(replica.out_of_order, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn snapshot_supplies_columns_that_changes_omit() {
    let replica = snapshot_under_load(SourceServer::shared(), None, churn_minimal_images).await;
    assert_eq!(replica.out_of_order, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn mysql_8_4_snapshot_delivers_every_row_in_order() {
    let replica = snapshot_under_load(MySql::shared(), Some(499), churn).await;
    assert_eq!(replica.out_of_order, Vec::<String>::new());
}

#[tokio::test]
async fn keyless_tables_are_snapshotted_at_one_point_in_time_on_mysql_8_4_and_mariadb() {
    check_keyless_snapshot(SourceServer::shared_mariadb()).await;
    check_keyless_snapshot(MySql::shared()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_deleted_during_interrupted_single_statement_snapshot_are_removed_on_mysql_8_4() {
    let server = MySql::shared();
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE t (k enum('z', 'a') DEFAULT 'z', id int, PRIMARY KEY (k, id)); \
         INSERT INTO t (id) SELECT seq FROM {}",
        numbers(1000)
    ));
    let factory = factory(server, &db, &json!({}));
    let mut reader = CdcReader::open(&factory, None).await;
    let first = reader.read(300).await;
    let position = reader.position.clone();
    reader.close().await;
    server.run(&format!("DELETE FROM {db}.t WHERE id <= 10"));

    let mut reader = CdcReader::open(&factory, position).await;
    let resumed = reader.read(991).await;
    assert!(resumed[0].table_event().is_some(), "{:?}", resumed[0]);
    assert_eq!(payload(&resumed[1]), r#"{"k":"z","id":11}"#);
    assert!(resumed.iter().all(|message| message.id != first[0].id));
    reader.close().await;
}

async fn check_keyless_snapshot(server: &dyn TestServer) {
    let db = create_database(server);
    server.run(&format!(
        "USE {db}; CREATE TABLE a (v int); CREATE TABLE b (id int PRIMARY KEY); \
         INSERT INTO a SELECT seq FROM {}; INSERT INTO b VALUES (1)",
        numbers(1000)
    ));
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    let messages = reader.read(1001).await;
    server.run(&format!("INSERT INTO {db}.a VALUES (1001)"));
    let last = reader.read(1).await;
    assert_eq!(payload(&last[0]), r#"{"v":1001}"#);
    assert_eq!(last[0].operation, Operation::Create);
    assert!(
        messages
            .iter()
            .all(|message| message.operation == Operation::Snapshot)
    );
    assert_eq!(payload(&messages[1000]), r#"{"id":1}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn queued_table_is_snapshotted_with_its_current_schema() {
    let server = SourceServer::shared();
    for (change, row) in [
        ("ADD v int DEFAULT 5", r#"{"id":1,"v":5}"#),
        ("RENAME COLUMN id TO k", r#"{"k":1}"#),
        ("DROP PRIMARY KEY", r#"{"id":1}"#),
    ] {
        let db = create_database(server);
        server.run(&format!(
            "USE {db}; CREATE TABLE a (id int PRIMARY KEY, pad varchar(200)); \
             INSERT INTO a SELECT seq, repeat('x', 150) FROM {}; ANALYZE TABLE a; \
             CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1)",
            numbers(100_000)
        ));
        let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
        // The first table is larger than the read-ahead buffer, so the second has to wait.
        reader.read(1).await;
        server.run(&format!("ALTER TABLE {db}.b {change}"));
        let snapshot_row = loop {
            let messages = reader.batch(LIMIT).await.unwrap();
            let is_snapshot_row = |it: &Message| it.table == "b" && it.table_event().is_none();
            if let Some(message) = messages.into_iter().find(is_snapshot_row) {
                break message;
            }
        };
        assert_eq!(snapshot_row.operation, Operation::Snapshot);
        assert_eq!(payload(&snapshot_row), row, "{change}");
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn locked_table_is_snapshotted_after_unlock() {
    let server = SourceServer::start_with(&[]);
    server.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE a (id int PRIMARY KEY)");
    let mut locker = application_session(&server).await;
    locker.run("LOCK TABLES t WRITE").await.unwrap();
    let overrides = json!({"connect_timeout_ms": 4000});
    let mut reader = CdcReader::open(&factory(&server, "test", &overrides), None).await;
    let is_waiting = || {
        let sql = "SELECT count(*) FROM information_schema.PROCESSLIST \
                   WHERE STATE = 'Waiting for table metadata lock' AND INFO LIKE 'SELECT%'";
        server.run(sql) != "0"
    };
    wait_for("the query to wait for the lock", is_waiting);
    wait_for("the query to give up", || !is_waiting());
    locker.run("UNLOCK TABLES").await.unwrap();
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1}"#);
    reader.close().await;
}

#[tokio::test]
async fn composite_keys_of_any_type_split_table_into_chunks() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.run(&format!(
"USE {db}; CREATE TABLE t (a varchar(20), b binary(3), c datetime(3), v varchar(300), PRIMARY KEY (c, a, b)); \
         INSERT IGNORE INTO t SELECT concat('it''s \\\\ ', seq % 7), unhex(lpad(hex(seq % 50), 6, '0')), \
         '2026-01-01' + INTERVAL seq % 90 SECOND, repeat('x', 300) FROM {}; ANALYZE TABLE t", numbers(30_000)
    ));
    let count: usize = server
        .sql(&format!("SELECT count(*) FROM {db}.t"))
        .parse()
        .unwrap();
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    let messages = reader.read(count).await;
    let keys: std::collections::HashSet<_> =
        messages.iter().map(|message| message.key.clone()).collect();
    assert_eq!(keys.len(), count);
    reader.close().await;
}

/// Starts snapshotting a table that has a prepared XA transaction, and commits the transaction once
/// the predicate holds.
async fn snapshot_with_prepared_xa(
    server: &SourceServer,
    (table, change): (&str, &str),
    has_started: impl Fn(&CdcReader) -> bool,
    count: usize,
) -> Vec<String> {
    server.run(&format!(
        "XA START '{table}'; {change}; XA END '{table}'; XA PREPARE '{table}'"
    ));
    let tables = json!({"tables": [format!("test.{table}")]});
    let mut reader = CdcReader::open(&factory(server, "test", &tables), None).await;
    wait_for("the snapshot to start", || has_started(&reader));
    server.run(&format!("XA COMMIT '{table}'"));
    let messages = reader.read(count).await;
    reader.close().await;
    messages.iter().map(payload).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_prepared_before_snapshot_are_not_lost() {
    // A dedicated server, so that no other test has prepared transactions on it.
    let server = SourceServer::start_with(&[]);
    server.run("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0); CREATE TABLE k (v int)");
    let is_waiting = |_: &CdcReader| global_status(&server, "Com_xa_recover") > 2;
    let change = ("t", "UPDATE t SET v = 7; INSERT INTO t VALUES (2, 8)");
    let rows = snapshot_with_prepared_xa(&server, change, is_waiting, 2).await;
    assert_eq!(rows, [r#"{"id":1,"v":7}"#, r#"{"id":2,"v":8}"#]);
    let is_snapshotting =
        |reader: &CdcReader| reader.source.report().phase == "snapshotting tables without a key";
    let rows = snapshot_with_prepared_xa(
        &server,
        ("k", "INSERT INTO k VALUES (9)"),
        is_snapshotting,
        1,
    )
    .await;
    assert_eq!(rows, [r#"{"v":9}"#]);
}
