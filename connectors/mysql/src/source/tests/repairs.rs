//! I12: rows are read again on request, after a rollback, and after a gap in the binlog.

use std::collections::BTreeMap;

use hermod_sdk::{ConnectorError, ErrorKind, Message, Operation, SourceCommand};
use hermod_testkit::wait_for;
use serde_json::{Value, json};

use super::{
    SourceServer, application_session, decoded_position,
    mirror::{Mirror, has_truncate},
    payload, summarize,
};

async fn repair(mirror: &mut Mirror<'_>, table: &str, keys: Value) -> Result<(), ConnectorError> {
    let keys = serde_json::from_value(keys).unwrap();
    let command = SourceCommand::repair(format!("{}.{table}", mirror.db), keys);
    mirror.reader.source.command(command).await
}

/// Reads until a repair has emitted its messages and the source has settled.
async fn read_repair(mirror: &mut Mirror<'_>) -> Vec<Message> {
    let mut messages: Vec<Message> = Vec::new();
    while !messages
        .iter()
        .any(|message| message.id.contains(":repair-"))
    {
        messages.extend(mirror.step().await);
    }
    messages.extend(mirror.sync().await);
    messages
}

#[tokio::test(flavor = "multi_thread")]
async fn repair_reads_existing_rows_and_deletes_missing_ones() {
    let mut mirror = Mirror::start(
        SourceServer::shared(),
        "CREATE TABLE t (at timestamp(1), id decimal(30,1), v int, PRIMARY KEY (id, at)); CREATE TABLE k (v int); \
         SET time_zone = '+00:00'; INSERT INTO t VALUES ('2026-01-02 03:04:05.6', 1, 7), ('2026-01-02 03:04:05', 2, 8)",
    )
    .await;
    for (table, keys) in [
        ("absent", json!([{"id": 1}])),
        ("k", json!([{"v": 1}])),
        ("t", json!([{"id": 1}])),
        ("t", json!([{"id": "one", "at": "2026-01-02T03:04:05Z"}])),
    ] {
        let error = repair(&mut mirror, table, keys).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid, "{error}");
    }
    // A target may spell the same key differently.
    let keys = json!([{"id": 1, "at": "2026-01-02 03:04:05.600"}, {"id": 3, "at": "2026-01-02T03:04:05Z"}]);
    repair(&mut mirror, "t", keys).await.unwrap();
    let messages: Vec<_> = read_repair(&mut mirror)
        .await
        .iter()
        .map(summarize)
        .collect();
    let expected = [
        r#"delete ["2026-01-02T03:04:05Z",3.0] {"at":"2026-01-02T03:04:05Z","id":3.0}"#,
        r#"snapshot ["2026-01-02T03:04:05.6Z",1.0] {"at":"2026-01-02T03:04:05.6Z","id":1.0,"v":7}"#,
    ];
    assert_eq!(messages, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_repair_keeps_live_rows_in_case_insensitive_target() {
    let server = SourceServer::shared();
    let table = "CREATE TABLE t (k varchar(9) PRIMARY KEY, v int); INSERT INTO t VALUES ('same', 0), ('changed', 0)";
    let mut mirror = Mirror::start(server, table).await;
    // The lock holds the repair's read back until the binlog has newer rows.
    let (mut writer, table) = (
        application_session(server).await,
        format!("{}.t", mirror.db),
    );
    writer
        .run(&format!("LOCK TABLES {table} WRITE"))
        .await
        .unwrap();
    let keys = ["SAME", "CHANGED", "CREATED", "GONE"];
    repair(&mut mirror, "t", keys.map(|key| json!({"k": key})).into())
        .await
        .unwrap();
    let waiting = "SELECT count(*) FROM information_schema.PROCESSLIST \
                   WHERE USER = 'capture' AND INFO LIKE '%''GONE''%'";
    wait_for("the statement to wait", || server.sql(waiting) == "1");
    for sql in [
        format!("UPDATE {table} SET v = 1 WHERE k = 'changed'"),
        format!("INSERT INTO {table} VALUES ('created', 2)"),
        "UNLOCK TABLES".to_owned(),
    ] {
        writer.run(&sql).await.unwrap();
    }
    let mut target = BTreeMap::from([("gone".to_owned(), String::new())]);
    for message in read_repair(&mut mirror).await {
        let key = String::from_utf8_lossy(message.key.as_deref().unwrap()).to_lowercase();
        if message.operation == Operation::Delete {
            target.remove(&key);
        } else {
            target.insert(key, payload(&message));
        }
    }
    let expected = [
        r#"{"k":"changed","v":1}"#,
        r#"{"k":"created","v":2}"#,
        r#"{"k":"same","v":0}"#,
    ];
    assert_eq!(target.values().collect::<Vec<_>>(), expected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_rows_of_rolled_back_transactions_are_corrected() {
    const CHANGES: &str = "INSERT INTO t VALUES ('c', 3); UPDATE t SET k = 'A' WHERE k = 'a'; DELETE FROM t WHERE k = 'b'";
    const ROLLBACK: &str = "XA ROLLBACK 'x'";
    // A dedicated server, because a prepared transaction delays the snapshots of other tests.
    let without_gtids = [("gtid-mode", "OFF"), ("enforce-gtid-consistency", "OFF")];
    let server = SourceServer::start_either(&[], &without_gtids);
    let mut mirror = Mirror::start(
        &server,
        "CREATE TABLE t (k varchar(9) PRIMARY KEY, v int); INSERT INTO t VALUES ('a', 1), ('b', 2); \
         CREATE TABLE keyless (v int); CREATE TABLE m (id int PRIMARY KEY) ENGINE = MyISAM",
    )
    .await;
    let prepare = |changes: &str| format!("XA START 'x'; {changes}; XA END 'x'; XA PREPARE 'x'");
    mirror.change(&prepare(CHANGES)).await;
    assert_ne!(mirror.differences("t"), [""; 0]);
    assert!(!has_truncate(&mirror.change(ROLLBACK).await));
    mirror.assert_exact("t", "by key");

    mirror.change(&prepare(CHANGES)).await;
    assert!(has_truncate(&mirror.change_while_stopped(ROLLBACK).await));
    mirror.assert_exact("t", "after a restart");

    mirror
        .change(&prepare("INSERT INTO keyless VALUES (1)"))
        .await;
    assert!(has_truncate(&mirror.change(ROLLBACK).await));
    mirror.assert_exact("keyless", "without a key");

    // MariaDB keeps the undone rows in the binlog, because a MyISAM table was changed too.
    let sql = format!(
        "BEGIN; INSERT INTO t VALUES ('d', 4); SAVEPOINT s; {CHANGES}; INSERT INTO m VALUES (1); ROLLBACK TO s; COMMIT"
    );
    let messages = mirror.change(&sql).await;
    let is_repaired = messages.iter().any(|row| row.id.contains(":repair-"));
    assert!(is_repaired || !server.is_mariadb());
    mirror.assert_exact("t", "to a savepoint");
    mirror.assert_exact("m", "to a savepoint");
    assert!(decoded_position(&mirror.reader).prepared.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_when_needed_replaces_all_tables_after_a_gap() {
    let server = SourceServer::start_with(&[]);
    let tables = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE TABLE k SELECT * FROM t";
    let mut mirror = Mirror::open(&server, tables, json!({"snapshot": "when_needed"})).await;
    mirror.sync().await;
    mirror.reader.source.close().await.unwrap();
    mirror
        .run("DELETE FROM t WHERE id = 1; UPDATE k SET id = 3; ALTER TABLE t ADD v int DEFAULT 4");
    server.reset_binlog();
    mirror.reopen().await;
    mirror.sync().await;
    let warning = mirror.reader.source.report().warning.unwrap();
    assert!(warning.contains("when_needed"), "{warning}");
    for table in ["t", "k"] {
        mirror.assert_exact(table, "after a reset");
    }

    mirror.reopen().await;
    mirror.sync().await;
    let statement = "SET binlog_format = STATEMENT; UPDATE t SET v = 5";
    mirror.change(statement).await;
    mirror.assert_exact("t", statement);
}
