//! Regression cases from other CDC tools, and how changes map to messages.

use std::collections::HashSet;

use hermod_sdk::{ErrorKind, Operation, Position, ReadLimit, TableEvent, TableEventKind};
use serde_json::json;

use super::{
    CdcReader, LIMIT, SourceServer, create_database, decoded_position, factory, numbers, payload,
    summarize,
};
use crate::source::position::MysqlCdcPosition;

#[tokio::test]
async fn changes_arrive_in_order_and_transactions_end_with_position() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, v varchar(9)); \
         INSERT INTO t VALUES (1, 'a'), (2, NULL); \
         BEGIN; UPDATE t SET v = 'b' WHERE id = 1; UPDATE t SET id = 3 WHERE id = 2; DELETE FROM t WHERE id = 1; COMMIT"
    ));
    let factory = factory(server, &db, &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, None).await;
    let messages = reader.read(6).await;
    let summaries: Vec<_> = messages.iter().map(summarize).collect();
    assert_eq!(
        summaries,
        [
            r#"create 1 {"id":1,"v":"a"}"#,
            r#"create 2 {"id":2,"v":null}"#,
            r#"update 1 {"id":1,"v":"b"}"#,
            r#"delete 2 {"id":2,"v":null}"#,
            r#"create 3 {"id":3,"v":null}"#,
            r#"delete 1 {"id":1,"v":"b"}"#,
        ]
    );
    let before_images: Vec<_> = messages
        .iter()
        .map(|message| message.before.as_deref())
        .collect();
    assert_eq!(before_images[2], Some(&br#"{"id":1,"v":"a"}"#[..]));
    assert_eq!(
        before_images[5],
        Some(&payload(&messages[5]).into_bytes()[..])
    );
    assert_eq!([before_images[0], before_images[4]], [None, None]);
    let has_position: Vec<_> = messages
        .iter()
        .map(|message| message.position.is_some())
        .collect();
    assert_eq!(has_position, [false, true, false, false, false, true]);
    let ids: HashSet<_> = messages.iter().map(|message| message.id.clone()).collect();
    assert_eq!(ids.len(), 6);
    assert!(
        messages
            .iter()
            .all(|message| message.event_time_ms.is_some())
    );
    reader.close().await;
}

#[tokio::test]
async fn truncate_is_table_event_and_other_tables_are_filtered_out() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int PRIMARY KEY); \
         INSERT INTO other VALUES (1); TRUNCATE other; INSERT INTO t VALUES (1); \
         {} TRUNCATE TABLE `t`; INSERT INTO t VALUES (2)",
        server.dialect("SET STATEMENT max_statement_time=60 FOR", "")
    ));
    let tables = json!({"snapshot": "log", "tables": [format!("{db}.t")]});
    let mut reader = CdcReader::open(&factory(server, &db, &tables), None).await;
    let messages = reader.read(3).await;
    let kinds: Vec<_> = messages
        .iter()
        .map(|message| message.table_event().map(TableEvent::kind))
        .collect();
    assert_eq!(kinds, [None, Some(TableEventKind::Truncate), None]);
    assert!(messages[1].payload.is_absent() && messages[1].position.is_some());
    assert_eq!(messages[1].table, "t");
    reader.close().await;
}

/// Reads all messages of a long transaction in batches, reconnecting after each batch, and returns
/// their IDs.
async fn read_with_reconnects(
    server: &SourceServer,
    db: &str,
    count: usize,
    batch_size: usize,
) -> Vec<String> {
    let factory = factory(server, db, &json!({"snapshot": "log"}));
    let mut position: Option<Position> = None;
    let mut ids = Vec::new();
    while ids.len() < count {
        let mut reader = CdcReader::open(&factory, position).await;
        let limit = ReadLimit {
            messages: batch_size,
            ..LIMIT
        };
        ids.extend(
            reader
                .batch(limit)
                .await
                .unwrap()
                .iter()
                .map(|message| message.id.to_string()),
        );
        position = reader.position.clone();
        reader.close().await;
    }
    ids
}

#[tokio::test]
async fn interrupted_transaction_resumes_after_last_row() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, v varchar(1000)); CREATE TABLE u LIKE t; \
         BEGIN; INSERT INTO t SELECT seq, repeat('x', 900) FROM {}; \
         INSERT INTO u SELECT seq, repeat('x', 900) FROM {}; COMMIT; INSERT INTO t VALUES (51, '')",
        numbers(50),
        numbers(50)
    ));
    let uninterrupted = read_with_reconnects(server, &db, 101, 1000).await;
    assert_eq!(uninterrupted.iter().collect::<HashSet<_>>().len(), 101);
    assert_eq!(
        read_with_reconnects(server, &db, 101, 7).await,
        uninterrupted
    );
}

#[tokio::test]
async fn mid_transaction_position_is_start_offset_plus_row_count() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0); INSERT INTO t VALUES (1), (2), (3)"
    ));
    let factory = factory(server, &db, &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, None).await;
    reader.read(1).await;
    let first: MysqlCdcPosition = reader.position.as_ref().unwrap().decode().unwrap();
    reader.read(2).await;
    let inside: MysqlCdcPosition = reader.position.as_ref().unwrap().decode().unwrap();
    assert_eq!((first.rows, inside.rows), (0, 2));
    reader.read(1).await;
    let after: MysqlCdcPosition = reader.position.as_ref().unwrap().decode().unwrap();
    reader.close().await;
    // Other tests write to this binlog too, possibly between the two transactions.
    let file_offset =
        |binlog_position: &MysqlCdcPosition| (binlog_position.file.clone(), binlog_position.at);
    assert!(
        file_offset(&first) <= file_offset(&inside) && file_offset(&inside) < file_offset(&after)
    );
    let inside = Position::encode(1, &inside);
    let mut reader = CdcReader::open(&factory, Some(inside)).await;
    assert_eq!(payload(&reader.read(1).await[0]), r#"{"id":3}"#);
    reader.close().await;
}

#[tokio::test]
async fn ddl_applies_to_subsequent_rows() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, item_id int); INSERT INTO t VALUES (1, 10); \
         ALTER TABLE t CHANGE item_id taskable_id int, ADD kind varchar(9) DEFAULT 'x' AFTER taskable_id; \
         INSERT INTO t VALUES (2, 20, 'y'); ALTER TABLE t DROP kind; RENAME TABLE t TO u; \
         INSERT INTO u VALUES (3, 30); DROP TABLE u"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    let messages = reader.read(3).await;
    let rows: Vec<_> = messages.iter().map(payload).collect();
    assert_eq!(
        rows,
        [
            r#"{"id":1,"item_id":10}"#,
            r#"{"id":2,"taskable_id":20,"kind":"y"}"#,
            r#"{"id":3,"taskable_id":30}"#
        ]
    );
    assert_eq!(messages[2].table, "u");
    reader.close().await;
}

#[tokio::test]
async fn columns_omitted_from_row_image_are_unchanged_not_null() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1, 2, 3); \
         SET SESSION binlog_row_image = MINIMAL; UPDATE t SET b = 4; DELETE FROM t"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    let messages = reader.read(3).await;
    assert_eq!(summarize(&messages[1]), r#"update 1 {"id":1,"b":4}"#);
    assert_eq!(messages[1].row().unwrap().unchanged(), [1]);
    assert_eq!(summarize(&messages[2]), r#"delete 1 {"id":1}"#);
    reader.close().await;
}

#[tokio::test]
async fn compressed_events_yield_all_rows() {
    let server = SourceServer::start_either(
        &[
            ("log-bin-compress", "ON"),
            ("log-bin-compress-min-len", "10"),
            ("binlog-checksum", "NONE"),
        ],
        &[
            ("binlog-transaction-compression", "ON"),
            ("binlog-checksum", "NONE"),
        ],
    );
    server.sql(
        "CREATE TABLE t (id int PRIMARY KEY, v mediumtext); INSERT INTO t VALUES (1, repeat('abc', 100000)); \
         UPDATE t SET v = repeat('d', 300); DELETE FROM t; TRUNCATE /* a comment that is long enough */ t",
    );
    let mut reader =
        CdcReader::open(&factory(&server, "test", &json!({"snapshot": "log"})), None).await;
    let messages = reader.read(4).await;
    assert_eq!(
        payload(&messages[0]),
        format!(r#"{{"id":1,"v":"{}"}}"#, "abc".repeat(100_000))
    );
    let operations: Vec<_> = messages[..3]
        .iter()
        .map(|message| message.operation)
        .collect();
    assert_eq!(
        operations,
        [Operation::Create, Operation::Update, Operation::Delete]
    );
    assert!(messages[3].table_event().is_some());
    reader.close().await;
}

#[tokio::test]
async fn warns_about_dropped_partitions() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id) \
         (PARTITION a VALUES LESS THAN (10), PARTITION b VALUES LESS THAN MAXVALUE); \
         INSERT INTO t VALUES (1); ALTER TABLE t DROP PARTITION a; INSERT INTO t VALUES (11)"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    reader.read(2).await;
    // The status report refreshes at most once per second, and only on activity.
    while reader.source.report().warning.is_none() {
        server.sql(&format!(
            "INSERT INTO {db}.t SELECT max(id) + 1 FROM {db}.t"
        ));
        reader.read(1).await;
    }
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("partitions"), "{warning}");
    reader.close().await;
}

#[tokio::test]
async fn every_kind_of_transaction_ends_with_position() {
    // With GTIDs, MySQL rejects a transaction that mixes storage engines.
    let without_gtids = [("gtid-mode", "OFF"), ("enforce-gtid-consistency", "OFF")];
    let server = &SourceServer::start_either(&[], &without_gtids);
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE m (id int PRIMARY KEY) ENGINE=MyISAM; \
         XA START 'a'; INSERT INTO t VALUES (1); XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a'; \
         XA START 'b'; INSERT INTO t VALUES (2); XA END 'b'; XA COMMIT 'b' ONE PHASE; \
         CREATE TABLE c (id int PRIMARY KEY) SELECT 3 AS id; INSERT INTO m VALUES (4); \
         BEGIN; INSERT INTO t VALUES (5); SAVEPOINT s; INSERT INTO t VALUES (6); ROLLBACK TO s; COMMIT; \
         BEGIN; INSERT INTO t VALUES (7); INSERT INTO m VALUES (8); ROLLBACK"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    let messages = reader.read(6).await;
    let rows: Vec<_> = messages.iter().map(payload).collect();
    assert_eq!(
        rows,
        [1, 2, 3, 4, 5, 8].map(|id| format!(r#"{{"id":{id}}}"#))
    );
    assert!(messages.iter().all(|message| message.position.is_some()));
    let prepared = |reader: &CdcReader| decoded_position(reader).prepared.len();
    assert_eq!(prepared(&reader), 0, "committed transactions are dropped");
    server.sql(&format!(
        "USE {db}; XA START 'c'; INSERT INTO t VALUES (9); XA END 'c'; XA PREPARE 'c'"
    ));
    // A prepared transaction is delivered as if committed, so a later rollback must be undone.
    assert_eq!(reader.read(1).await.len(), 1);
    assert_eq!(prepared(&reader), 1);
    let position = reader.position.clone();
    reader.close().await;
    server.sql("XA ROLLBACK 'c'");
    let factory = factory(server, &db, &json!({"snapshot": "log"}));
    let mut reader = CdcReader::open(&factory, position).await;
    // The keys did not survive the restart, and `log` does not allow a snapshot.
    while decoded_position(&reader).diverged.is_empty() {
        assert_eq!(reader.batch(LIMIT).await.unwrap(), []);
    }
    let (table, reason) = decoded_position(&reader).diverged.remove(0);
    assert!(table.1 == "t" && reason.contains("rolled back"), "{reason}");
    reader.close().await;
}

#[tokio::test]
#[ignore = "long: a rarer case"]
async fn interrupted_transaction_resumes_at_same_row_after_table_list_changes() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b LIKE a; CREATE TABLE c LIKE a; \
         INSERT INTO c VALUES (0); \
         BEGIN; INSERT INTO a VALUES (1), (2), (3); INSERT INTO b VALUES (4), (5), (6); INSERT INTO c VALUES (7), (8); COMMIT; \
         TRUNCATE b; INSERT INTO c VALUES (9)"
    ));
    let factory_for = |tables: &[&str]| {
        let tables: Vec<_> = tables.iter().map(|table| format!("{db}.{table}")).collect();
        factory(server, &db, &json!({"snapshot": "log", "tables": tables}))
    };
    for (old_tables, rows_read, new_tables, expected_keys) in [
        (
            &["a", "b"][..],
            4,
            &["b", "c"][..],
            &["5", "6", "7", "8", "-", "9"][..],
        ),
        (&["b"], 1, &["a", "b"], &["5", "6", "-"]),
        (&["a", "b"], 5, &["c"], &["7", "8", "9"]),
        (&["b", "c"], 5, &["a", "c"], &["8", "9"]),
    ] {
        let mut reader = CdcReader::open(&factory_for(old_tables), None).await;
        reader.read(rows_read).await;
        let position = reader.position.clone();
        reader.close().await;
        let mut reader = CdcReader::open(&factory_for(new_tables), position).await;
        let messages = reader.read(expected_keys.len()).await;
        let key = |message: &hermod_sdk::Message| {
            let key = message.key.as_deref().unwrap_or(b"-");
            String::from_utf8_lossy(key).into_owned()
        };
        let keys: Vec<_> = messages.iter().map(key).collect();
        assert_eq!(keys, expected_keys, "{old_tables:?} {new_tables:?}");
        reader.close().await;
    }
}

#[tokio::test]
async fn insert_with_partial_row_image_stops_source() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY, v int DEFAULT 5); INSERT INTO t VALUES (1, 1); \
         SET SESSION binlog_row_image = MINIMAL; INSERT INTO t (id) VALUES (2)"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    assert_eq!(reader.read(1).await.len(), 1);
    let error = reader.read_until_error().await;
    assert!(error.is_gap(), "{}", error.report());
    let hint = error.remedy().unwrap_or_default();
    assert!(hint.contains("binlog_row_image = 'FULL'"), "{hint}");
}

#[tokio::test]
async fn statement_based_change_stops_source() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); \
         SET SESSION binlog_format = STATEMENT; INSERT INTO t VALUES (2)"
    ));
    let mut reader =
        CdcReader::open(&factory(server, &db, &json!({"snapshot": "log"})), None).await;
    assert_eq!(reader.read(1).await.len(), 1);
    let error = reader.read_until_error().await;
    assert!(error.is_gap() && error.kind() == ErrorKind::Corrupt);
    assert!(
        error.report().contains("binlog_format"),
        "{}",
        error.report()
    );
}
