//! Copies of rows that change meanwhile.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use hermod_sdk::{Message, Operation, ReadLimit};
use serde_json::{Value, json};

use super::{
    LIMIT, MariaDb, MySql, Reader, Server, application, database, factory, numbers, payload, status,
};

/// A table as a sink would have it, by key.
#[derive(Default)]
struct Mirror {
    rows: BTreeMap<String, Value>,
    /// The last version that each key had, even if its row is gone.
    versions: BTreeMap<String, u64>,
    /// Rows that came out of turn.
    astonishing: Vec<String>,
}

impl Mirror {
    fn take(&mut self, message: &Message) {
        let key = String::from_utf8_lossy(message.key.as_deref().unwrap()).into_owned();
        let told = format!("{} {}", message.operation.name(), message.id);
        if message.operation == Operation::Delete {
            self.rows.remove(&key);
            return;
        }
        let row: Value = serde_json::from_str(&payload(message)).unwrap();
        if let Some(version) = row["v"].as_u64() {
            let before = self.versions.insert(key.clone(), version);
            if before.is_some_and(|before| before > version) {
                self.astonishing.push(told.clone());
            }
        }
        let known = self.rows.get_mut(&key);
        if message.operation == Operation::Create && known.is_some() {
            self.astonishing.push(told);
        }
        // Columns that a change leaves alone stay as they are.
        match (known, &row) {
            (Some(known), Value::Object(fields)) => {
                for (name, value) in fields {
                    known[name] = value.clone();
                }
            }
            _ => {
                self.rows.insert(key, row);
            }
        }
    }
}

/// Changes rows all over a table until told to stop, many at a time. Each change has a higher version than those before.
fn churn(server: &dyn Server, name: &str, stop: &AtomicBool) {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        let new = 100_000 + round * 10;
        server.run(&format!(
            "USE {name}; UPDATE t SET v = {round} WHERE id % 97 = {round} % 97; \
             BEGIN; DELETE FROM t WHERE id % 89 = {round} % 89; INSERT INTO t VALUES ({new}, {round}, ''), ({new} + 1, {round}, ''); COMMIT; \
             UPDATE IGNORE t SET id = id + 1000000, v = {round} WHERE id % 83 = {round} % 83 AND id < 100000 LIMIT 20; \
             INSERT IGNORE INTO t SELECT seq * 7, {round}, '' FROM {} WHERE seq % 61 = {round} % 61",
            numbers(5000)
        ));
    }
}

/// The same with changes that the log has in part only: the key, and the columns that are new.
fn churn_in_part(server: &dyn Server, name: &str, stop: &AtomicBool) {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        server.run(&format!(
            "USE {name}; SET SESSION binlog_row_image = MINIMAL; \
             UPDATE t SET v = {round} WHERE id % 67 = {round} % 67; \
             UPDATE t SET pad = {round} WHERE id % 89 = {round} % 89; \
             DELETE FROM t WHERE id % 997 = {round} % 997"
        ));
    }
}

fn contents(server: &dyn Server, name: &str) -> BTreeMap<String, Value> {
    let rows = server.run(&format!(
        "SELECT id, concat('{{\"id\":', id, ',\"v\":', v, ',\"pad\":\"', pad, '\"}}') FROM {name}.t"
    ));
    let rows = rows.lines().filter_map(|row| row.split_once('\t'));
    rows.map(|(key, row)| (key.to_owned(), serde_json::from_str(row).unwrap()))
        .collect()
}

/// Copies a table under fire, with an interruption every so many messages, and compares it in the end.
async fn copy(
    server: &'static dyn Server,
    every: Option<usize>,
    churn: fn(&dyn Server, &str, &AtomicBool),
) -> Mirror {
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL, pad varchar(200) NOT NULL); \
         INSERT INTO t SELECT seq, 0, repeat('x', 150) FROM {}; ANALYZE TABLE t",
        numbers(60_000)
    ));
    let stop = Arc::new(AtomicBool::new(false));
    let (theirs, database) = (Arc::clone(&stop), name.clone());
    let writer = tokio::task::spawn_blocking(move || churn(server, &database, &theirs));
    let factory = factory(server, &name, &json!({"snapshot_connections": 3}));
    let mut reader = Reader::open(&factory, None).await;
    let (mut mirror, mut count) = (Mirror::default(), 0);
    let limit = ReadLimit {
        messages: every.unwrap_or(1000),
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
            mirror.take(message);
        }
        if every.is_some_and(|every| count > every * 40) {
            count = 1;
            let position = reader.position.clone();
            reader.close().await;
            reader = Reader::open(&factory, position).await;
        }
    }
    stop.store(true, Ordering::Relaxed);
    writer.await.unwrap();
    server.run(&format!("INSERT INTO {name}.t VALUES (0, 0, 'the last')"));
    while !mirror.rows.contains_key("0") {
        let messages = reader.batch(limit).await.unwrap();
        for message in &messages {
            mirror.take(message);
        }
    }
    reader.close().await;
    let (wanted, found) = (contents(server, &name), &mirror.rows);
    let missing: Vec<_> = wanted
        .iter()
        .filter(|(key, row)| found.get(*key) != Some(row))
        .collect();
    let more: Vec<_> = found
        .keys()
        .filter(|key| !wanted.contains_key(*key))
        .collect();
    assert!(
        missing.is_empty() && more.is_empty(),
        "{missing:?} {more:?}"
    );
    mirror
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_under_fire_has_every_row_in_its_order() {
    let mirror = copy(MariaDb::shared(), None, churn).await;
    assert_eq!(mirror.astonishing, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_is_interrupted_goes_on_where_it_stood() {
    let mirror = copy(MariaDb::shared(), Some(211), churn).await;
    assert_eq!(mirror.astonishing, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_that_changes_leave_out_come_with_the_copy() {
    let mirror = copy(MariaDb::shared(), None, churn_in_part).await;
    assert_eq!(mirror.astonishing, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_from_mysql_has_every_row_in_its_order() {
    let mirror = copy(MySql::shared(), Some(997), churn).await;
    assert_eq!(mirror.astonishing, Vec::<String>::new());
}

#[tokio::test]
async fn tables_without_a_key_are_copied_as_they_stood_at_one_moment() {
    keyless(MariaDb::shared()).await;
    keyless(MySql::shared()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_deleted_while_a_single_statement_snapshot_was_interrupted_do_not_stay() {
    let server = MySql::shared();
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE t (k enum('z', 'a') DEFAULT 'z', id int, PRIMARY KEY (k, id)); \
         INSERT INTO t (id) SELECT seq FROM {}",
        numbers(1000)
    ));
    let factory = factory(server, &name, &json!({}));
    let mut reader = Reader::open(&factory, None).await;
    let first = reader.read(300).await;
    let position = reader.position.clone();
    reader.close().await;
    server.run(&format!("DELETE FROM {name}.t WHERE id <= 10"));

    let mut reader = Reader::open(&factory, position).await;
    let again = reader.read(991).await;
    assert!(again[0].table_event().is_some(), "{:?}", again[0]);
    assert_eq!(payload(&again[1]), r#"{"k":"z","id":11}"#);
    assert!(again.iter().all(|message| message.id != first[0].id));
    reader.close().await;
}

async fn keyless(server: &dyn Server) {
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE a (v int); CREATE TABLE b (id int PRIMARY KEY); \
         INSERT INTO a SELECT seq FROM {}; INSERT INTO b VALUES (1)",
        numbers(1000)
    ));
    let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    let messages = reader.read(1001).await;
    server.run(&format!("INSERT INTO {name}.a VALUES (1001)"));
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
async fn a_table_that_waits_for_its_copy_is_copied_as_it_has_become() {
    let server = MariaDb::shared();
    for (change, row) in [
        ("ADD v int DEFAULT 5", r#"{"id":1,"v":5}"#),
        ("RENAME COLUMN id TO k", r#"{"k":1}"#),
        ("DROP PRIMARY KEY", r#"{"id":1}"#),
    ] {
        let name = database(server);
        server.run(&format!(
            "USE {name}; CREATE TABLE a (id int PRIMARY KEY, pad varchar(200)); \
             INSERT INTO a SELECT seq, repeat('x', 150) FROM seq_1_to_100000; ANALYZE TABLE a; \
             CREATE TABLE b (id int PRIMARY KEY); INSERT INTO b VALUES (1)"
        ));
        let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
        // The first table is more than what may wait for the reader.
        reader.read(1).await;
        server.run(&format!("ALTER TABLE {name}.b {change}"));
        let copied = loop {
            let messages = reader.batch(LIMIT).await.unwrap();
            let is_copied = |it: &Message| it.table == "b" && it.table_event().is_none();
            if let Some(message) = messages.into_iter().find(is_copied) {
                break message;
            }
        };
        assert_eq!(copied.operation, Operation::Snapshot);
        assert_eq!(payload(&copied), row, "{change}");
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_locked_as_a_whole_is_copied_later() {
    let server = MariaDb::start_with(&[]);
    server.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE a (id int PRIMARY KEY)");
    let mut locker = application(&server).await;
    locker.run("LOCK TABLES t WRITE").await.unwrap();
    let more = json!({"connect_timeout_ms": 4000});
    let mut reader = Reader::open(&factory(&server, "test", &more), None).await;
    let is_waiting = || {
        let sql = "SELECT count(*) FROM information_schema.PROCESSLIST \
                   WHERE STATE = 'Waiting for table metadata lock' AND INFO LIKE 'SELECT%'";
        server.run(sql) != "0"
    };
    let deadline = Instant::now() + Duration::from_mins(1);
    for wanted in [true, false] {
        while is_waiting() != wanted {
            assert!(Instant::now() < deadline, "the table is not looked at");
        }
    }
    locker.run("UNLOCK TABLES").await.unwrap();
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":1}"#);
    reader.close().await;
}

#[tokio::test]
async fn composite_keys_of_any_type_part_a_table() {
    let server = MariaDb::shared();
    let name = database(server);
    server.run(&format!(
        "USE {name}; CREATE TABLE t (a varchar(20), b binary(3), c datetime(3), v varchar(300), PRIMARY KEY (c, a, b)); \
         INSERT IGNORE INTO t SELECT concat('it''s \\\\ ', seq % 7), unhex(lpad(hex(seq % 50), 6, '0')), \
         '2026-01-01' + INTERVAL seq % 90 SECOND, repeat('x', 300) FROM seq_1_to_30000; ANALYZE TABLE t"
    ));
    let count: usize = server
        .sql(&format!("SELECT count(*) FROM {name}.t"))
        .parse()
        .unwrap();
    let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    let messages = reader.read(count).await;
    let keys: std::collections::HashSet<_> =
        messages.iter().map(|message| message.key.clone()).collect();
    assert_eq!(keys.len(), count);
    reader.close().await;
}

/// Begins to copy a table while a transaction of it is prepared, which is committed once `has_begun`.
async fn copied(
    server: &MariaDb,
    (table, change): (&str, &str),
    has_begun: impl Fn(&Reader) -> bool,
    count: usize,
) -> Vec<String> {
    server.run(&format!(
        "XA START '{table}'; {change}; XA END '{table}'; XA PREPARE '{table}'"
    ));
    let tables = json!({"tables": [format!("test.{table}")]});
    let mut reader = Reader::open(&factory(server, "test", &tables), None).await;
    while !has_begun(&reader) {}
    server.run(&format!("XA COMMIT '{table}'"));
    let messages = reader.read(count).await;
    reader.close().await;
    messages.iter().map(payload).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_are_prepared_before_they_are_copied_are_not_lost() {
    // Nobody else prepares anything there.
    let server = MariaDb::start_with(&[]);
    server.run("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0); CREATE TABLE k (v int)");
    let waits = |_: &Reader| status(&server, "Com_xa_recover") > 2;
    let change = ("t", "UPDATE t SET v = 7; INSERT INTO t VALUES (2, 8)");
    let rows = copied(&server, change, waits, 2).await;
    assert_eq!(rows, [r#"{"id":1,"v":7}"#, r#"{"id":2,"v":8}"#]);
    let looks = |reader: &Reader| reader.source.report().phase == "copies tables without a key";
    let rows = copied(&server, ("k", "INSERT INTO k VALUES (9)"), looks, 1).await;
    assert_eq!(rows, [r#"{"v":9}"#]);
}
