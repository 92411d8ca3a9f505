//! Snapshots of individual tables: on request, when a table is added later, and after a rename.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{ErrorKind, Message, Operation, SourceCommand, TableEvent};
use serde_json::json;

use super::{
    CdcReader, LIMIT, SourceServer, create_database, decoded_position, factory, is_settled,
    numbers, payload, summarize,
};

/// Reads up to and including the message whose payload is `last`.
async fn read_until(reader: &mut CdcReader, last: &str) -> Vec<Message> {
    let mut messages = Vec::new();
    while messages.last().map(payload).as_deref() != Some(last) {
        messages.extend(reader.read(1).await);
    }
    messages
}

/// Reads until a snapshot has started and finished.
async fn read_snapshot(reader: &mut CdcReader) -> Vec<Message> {
    let (mut messages, mut started) = (Vec::new(), false);
    loop {
        messages.extend(reader.batch(LIMIT).await.unwrap());
        let is_snapshotting = !is_settled(&decoded_position(reader));
        started |= is_snapshotting;
        if started && !is_snapshotting {
            return messages;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn resnapshot_replaces_existing_rows() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
"USE {db}; CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE other (id int PRIMARY KEY); \
         CREATE TABLE keyless (v int); INSERT INTO t SELECT seq, 0 FROM {}; \
         INSERT INTO keyless SELECT seq FROM {}", numbers(5000), numbers(300)
    ));
    let factory = factory(server, &db, &json!({"snapshot": "never"}));
    let mut reader = CdcReader::open(&factory, None).await;
    let unknown = SourceCommand::snapshot(vec!["shop.orders".into()]);
    let error = reader.source.command(unknown).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    let tables = ["t", "keyless"].map(|table| format!("{db}.{table}").into());
    // The binlog is idle, so the second snapshot must not be mistaken for the first.
    for _ in 0..2 {
        let command = SourceCommand::snapshot(tables.to_vec());
        reader.source.command(command).await.unwrap();
        let messages = read_snapshot(&mut reader).await;
        let count = |table: &str, predicate: fn(&Message) -> bool| {
            let mut table_messages = messages.iter().filter(|message| message.table == table);
            let first = table_messages.next().unwrap();
            assert!(matches!(
                first.table_event(),
                Some(TableEvent::Truncate { .. })
            ));
            table_messages.filter(|message| predicate(message)).count()
        };
        let is_snapshot_row = |message: &Message| message.operation == Operation::Snapshot;
        assert_eq!(
            (
                count("t", is_snapshot_row),
                count("keyless", is_snapshot_row)
            ),
            (5000, 300)
        );
        assert_eq!(messages.len(), 5302);
        let ids: HashSet<_> = messages.iter().map(|message| &message.id).collect();
        assert_eq!(ids.len(), 5302);
    }
    server.sql(&format!("INSERT INTO {db}.keyless VALUES (301)"));
    assert_eq!(summarize(&reader.read(1).await[0]), r#"create - {"v":301}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resnapshot_request_is_stored_while_binlog_is_idle() {
    // A dedicated server, so that no other test has prepared transactions on it.
    let server = SourceServer::start_with(&[]);
    server.sql(
        "CREATE TABLE k (v int); INSERT INTO k VALUES (7); CREATE TABLE other (id int PRIMARY KEY)",
    );
    let factory = factory(
        &server,
        "test",
        &json!({"snapshot": "never", "tables": ["test.k"]}),
    );
    // The table cannot be snapshotted while this transaction is prepared.
    server.sql("XA START 'x'; INSERT INTO other VALUES (1); XA END 'x'; XA PREPARE 'x'");
    let mut reader = CdcReader::open(&factory, None).await;
    let command = SourceCommand::snapshot(vec!["test.k".into()]);
    reader.source.command(command).await.unwrap();
    assert_eq!(reader.batch(LIMIT).await.unwrap(), []);
    assert_eq!(decoded_position(&reader).again.len(), 1);
    let position = reader.position.clone();
    drop(reader);
    server.sql("XA COMMIT 'x'");
    let mut reader = CdcReader::open(&factory, position).await;
    let messages = reader.read(2).await;
    assert!(messages[0].table_event().is_some());
    assert_eq!(summarize(&messages[1]), r#"snapshot - {"v":7}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn resnapshots_keyless_table_under_concurrent_writes() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE k (v int); INSERT INTO k SELECT seq FROM {}",
        numbers(3000)
    ));
    let factory = factory(server, &db, &json!({"snapshot": "never"}));
    let mut reader = CdcReader::open(&factory, None).await;
    let mut rows: BTreeMap<String, i64> = BTreeMap::new();
    let mut apply = |messages: &[Message]| {
        for message in messages {
            match message.operation {
                _ if message.table_event().is_some() => rows.clear(),
                Operation::Delete => *rows.entry(payload(message)).or_default() -= 1,
                _ => *rows.entry(payload(message)).or_default() += 1,
            }
        }
    };
    for round in 0..5 {
        // These changes are in the binlog before the snapshot, and in the snapshot too.
        server.sql(&format!(
"USE {db}; INSERT INTO k SELECT {round} * 10000 + 5000 + seq FROM {}; DELETE FROM k WHERE v % 7 = {round}", numbers(400)
        ));
        let command = SourceCommand::snapshot(Vec::new());
        reader.source.command(command).await.unwrap();
        apply(&reader.read(100).await);
        if round == 2 {
            let position = reader.position.clone();
            reader.close().await;
            reader = CdcReader::open(&factory, position).await;
        }
    }
    server.sql(&format!("INSERT INTO {db}.k VALUES (-1)"));
    apply(&read_until(&mut reader, r#"{"v":-1}"#).await);
    // That row may have come from a snapshot, and another snapshot may be pending.
    while !decoded_position(&reader).again.is_empty() || decoded_position(&reader).copy.is_some() {
        apply(&reader.batch(LIMIT).await.unwrap());
    }
    reader.close().await;
    rows.retain(|_, count| *count != 0);
    let expected = server.sql(&format!(
        "SELECT concat('{{\"v\":', v, '}}'), count(*) FROM {db}.k GROUP BY v"
    ));
    let expected = expected.lines().filter_map(|row| row.split_once('\t'));
    let expected: BTreeMap<_, _> = expected
        .map(|(row, count)| (row.to_owned(), count.parse().unwrap()))
        .collect();
    assert!(rows == expected, "{} {}", rows.len(), expected.len());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn added_table_is_snapshotted_even_if_first_run_crashes() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
"USE {db}; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); CREATE TABLE c (v int); \
         INSERT INTO a VALUES (1); INSERT INTO b SELECT seq FROM {}; INSERT INTO c VALUES (7), (8)", numbers(3000)
    ));
    let factory_for = |tables: &[&str]| {
        let tables: Vec<_> = tables.iter().map(|table| format!("{db}.{table}")).collect();
        factory(server, &db, &json!({"tables": tables}))
    };
    let mut reader = CdcReader::open(&factory_for(&["a"]), None).await;
    assert_eq!(
        summarize(&reader.read(1).await[0]),
        r#"snapshot 1 {"id":1}"#
    );
    server.sql(&format!("INSERT INTO {db}.a VALUES (2)"));
    read_until(&mut reader, r#"{"id":2}"#).await;
    let position = reader.position.clone();
    reader.close().await;
    let all_tables = factory_for(&["a", "b", "c"]);
    // Nothing from this run is stored.
    drop(CdcReader::open(&all_tables, position.clone()).await);
    let mut reader = CdcReader::open(&all_tables, position).await;
    let first = reader.read(1500).await;
    let position = reader.position.clone();
    reader.close().await;
    let mut reader = CdcReader::open(&all_tables, position).await;
    let rest = reader.read(1502).await;
    let rows: HashSet<_> = first.iter().chain(&rest).map(summarize).collect();
    assert_eq!(rows.len(), 3002);
    assert!(
        rows.contains(r#"snapshot - {"v":8}"#) && rows.contains(r#"snapshot 3000 {"id":3000}"#)
    );
    server.sql(&format!("INSERT INTO {db}.a VALUES (3)"));
    assert_eq!(summarize(&reader.read(1).await[0]), r#"create 3 {"id":3}"#);
    let position = reader.position.clone();
    reader.close().await;
    // Known tables are not snapshotted again, and a removed table is no longer captured.
    let mut reader = CdcReader::open(&factory_for(&["a", "b"]), position).await;
    server.sql(&format!(
        "INSERT INTO {db}.c VALUES (9); INSERT INTO {db}.b VALUES (0)"
    ));
    assert_eq!(summarize(&reader.read(1).await[0]), r#"create 0 {"id":0}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn table_added_mid_transaction_gets_all_its_rows() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (0)"
    ));
    let factory_for = |tables: &[&str]| {
        let tables: Vec<_> = tables.iter().map(|table| format!("{db}.{table}")).collect();
        factory(server, &db, &json!({"tables": tables}))
    };
    let mut reader = CdcReader::open(&factory_for(&["a"]), None).await;
    reader.read(1).await;
    server.sql(&format!(
        "USE {db}; BEGIN; INSERT INTO b VALUES (7), (8); INSERT INTO a VALUES (1), (2), (3); COMMIT"
    ));
    reader.read(2).await;
    let position = reader.position.clone();
    assert_eq!(
        (
            decoded_position(&reader).events,
            decoded_position(&reader).rows
        ),
        (1, 2)
    );
    reader.close().await;
    let mut reader = CdcReader::open(&factory_for(&["a", "b"]), position).await;
    let rows: Vec<_> = reader.read(3).await.iter().map(summarize).collect();
    let expected = [
        r#"create 3 {"id":3}"#,
        r#"snapshot 7 {"id":7}"#,
        r#"snapshot 8 {"id":8}"#,
    ];
    assert_eq!(rows, expected);
    reader.close().await;
}

/// Waits until the source's warning contains the given text. The status report refreshes at most
/// once per second, and only on activity.
async fn wait_for_warning(server: &SourceServer, db: &str, reader: &mut CdcReader, expected: &str) {
    loop {
        let warning = reader.source.report().warning.unwrap_or_default();
        if warning.contains(expected) {
            return;
        }
        server.sql(&format!("INSERT INTO {db}.noise VALUES (1)"));
        reader.read(1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn warns_about_dropped_and_renamed_tables() {
    let server = SourceServer::shared();
    let (db, other_db) = (create_database(server), create_database(server));
    server.sql(&format!(
        "USE {db}; CREATE TABLE noise (v int); CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); \
         CREATE TABLE {other_db}.old (id int PRIMARY KEY); INSERT INTO {other_db}.old VALUES (5), (6)"
    ));
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    server.sql(&format!("INSERT INTO {db}.t VALUES (1)"));
    read_until(&mut reader, r#"{"id":1}"#).await;
    server.sql(&format!("USE {db}; DROP TABLE u"));
    wait_for_warning(server, &db, &mut reader, &format!("`{db}.u` was dropped")).await;
    server.sql(&format!("USE {db}; ALTER TABLE t RENAME {other_db}.t"));
    let renamed_warning = format!("`{db}.t` was renamed to `{other_db}.t`, which is not captured");
    wait_for_warning(server, &db, &mut reader, &renamed_warning).await;
    server.sql(&format!("RENAME TABLE {other_db}.old TO {db}.new"));
    let rows = read_until(&mut reader, r#"{"id":6}"#).await;
    let rows: Vec<_> = rows.iter().filter(|row| row.table == "new").collect();
    assert!(
        rows[0].table_event().is_some(),
        "another table may have had the name"
    );
    let rows: Vec<_> = rows[1..].iter().map(|row| summarize(row)).collect();
    assert_eq!(rows, [r#"snapshot 5 {"id":5}"#, r#"snapshot 6 {"id":6}"#]);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn create_or_replace_table_emits_truncate() {
    let server = SourceServer::shared_mariadb();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE TABLE u (id int)"
    ));
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    reader.read(2).await;
    server.sql(&format!(
        "USE {db}; CREATE OR REPLACE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (3, 4); \
         CREATE OR REPLACE TABLE t (id int PRIMARY KEY) SELECT 5 AS id"
    ));
    let messages = reader.read(4).await;
    let is_truncate = |message: &Message| {
        message.table == "t" && matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
    };
    assert!(is_truncate(&messages[0]) && is_truncate(&messages[2]));
    assert_eq!(summarize(&messages[1]), r#"create 3 {"id":3,"v":4}"#);
    assert_eq!(summarize(&messages[3]), r#"create 5 {"id":5}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn table_names_follow_lower_case_table_names() {
    let server = SourceServer::start_mariadb(&[("lower-case-table-names", "1")]);
    let db = create_database(&server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)"
    ));
    let mut reader = CdcReader::open(&factory(&server, &db, &json!({})), None).await;
    reader.read(1).await;
    server.sql(&format!("USE {db}; RENAME TABLE A TO Orders"));
    let snapshot_rows = read_until(&mut reader, r#"{"id":1}"#).await;
    server.sql(&format!("USE {db}; TRUNCATE TABLE ORDERS"));
    let truncated = reader.read(1).await;
    for (message, is_event) in [
        (&snapshot_rows[0], true),
        (&snapshot_rows[1], false),
        (&truncated[0], true),
    ] {
        assert_eq!(message.table, "orders");
        assert_eq!(message.table_event().is_some(), is_event);
    }
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn snapshot_restarts_when_key_changed_during_interruption() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1); \
         CREATE TABLE t (id int PRIMARY KEY, other int NOT NULL); \
         INSERT INTO t SELECT seq, 100000 - seq FROM {}",
        numbers(3000)
    ));
    let factory = factory(server, &db, &json!({}));
    for change in [
        // The snapshot stopped after key 1500, which selects different rows under a different
        // ordering.
        "MODIFY id varchar(20)",
        "DROP PRIMARY KEY, ADD PRIMARY KEY (other)",
        "RENAME COLUMN other TO id2, RENAME COLUMN id TO other",
    ] {
        let mut reader = CdcReader::open(&factory, None).await;
        let first = reader.read(1501).await;
        assert_eq!(first[0].table, "a");
        let position = reader.position.clone();
        reader.close().await;
        server.sql(&format!("ALTER TABLE {db}.t {change}"));
        let mut reader = CdcReader::open(&factory, position).await;
        let rest = reader.read(3000).await;
        let keys: HashSet<_> = rest.iter().map(|message| message.key.clone()).collect();
        assert_eq!(keys.len(), 3000, "{change}");
        assert!(
            rest.iter().all(|message| message.table == "t"),
            "completed tables stay complete"
        );
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_that_lose_their_key_mid_snapshot_miss_no_rows() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
"USE {db}; CREATE TABLE a (v int); INSERT INTO a VALUES (1); CREATE TABLE k (v int); INSERT INTO k VALUES (1); \
         CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT seq FROM {}; \
         CREATE TABLE z (id int PRIMARY KEY); INSERT INTO z VALUES (1), (2)", numbers(3000)
    ));
    let factory = factory(server, &db, &json!({}));
    let mut reader = CdcReader::open(&factory, None).await;
    assert_eq!(reader.read(1502).await[1501].table, "t");
    let position = reader.position.clone();
    reader.close().await;
    server.sql(&format!(
        "USE {db}; ALTER TABLE t DROP PRIMARY KEY; ALTER TABLE z DROP PRIMARY KEY; ALTER TABLE k ADD PRIMARY KEY (v)"
    ));
    let mut reader = CdcReader::open(&factory, position).await;
    let messages = read_snapshot(&mut reader).await;
    // `k` was complete, but sinks must load it again under its new key.
    for (table, rows) in [("a", 0), ("k", 1), ("t", 3000), ("z", 2)] {
        let table_messages = messages.iter().filter(|message| message.table == table);
        let first = table_messages.clone().next();
        assert_eq!(
            first.is_some_and(|first| first.table_event().is_some()),
            rows > 0
        );
        // Both the schema change and the single-pass snapshot may truncate the table.
        let kept = table_messages
            .rev()
            .take_while(|message| message.table_event().is_none());
        let payloads: HashSet<_> = kept.map(payload).collect();
        assert_eq!(payloads.len(), rows, "{table}");
    }
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_table_without_its_tablespace_diverges_and_blocks_no_other() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE bad (id int PRIMARY KEY); CREATE TABLE good (id int PRIMARY KEY); \
         INSERT INTO good VALUES (1); ALTER TABLE bad DISCARD TABLESPACE"
    ));
    let mut reader = CdcReader::open(&factory(server, &db, &json!({})), None).await;
    read_until(&mut reader, r#"{"id":1}"#).await;
    let command = SourceCommand::snapshot(Vec::new());
    reader.source.command(command).await.unwrap();
    let messages = read_until(&mut reader, r#"{"id":1}"#).await;
    assert!(messages.iter().all(|message| message.table == "good"));
    let diverged = decoded_position(&reader).diverged;
    assert_eq!(diverged.len(), 1);
    assert!(diverged[0].0.1 == "bad" && diverged[0].1.contains("cannot read"));
    reader.close().await;
}

/// The snapshot reads the table by a key that it gets only after these changes.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_changes_without_a_key_are_left_to_a_snapshot_that_already_has_one() {
    let server = SourceServer::shared();
    let db = create_database(server);
    server.sql(&format!(
        "USE {db}; CREATE TABLE k (v int); INSERT INTO k VALUES (1), (2)"
    ));
    let factory = factory(server, &db, &json!({}));
    let mut reader = CdcReader::open(&factory, None).await;
    read_until(&mut reader, r#"{"v":2}"#).await;
    server.sql(&format!("INSERT INTO {db}.k VALUES (3)"));
    read_until(&mut reader, r#"{"v":3}"#).await;
    let position = reader.position.clone();
    reader.close().await;
    let deletes = "DELETE FROM k WHERE v = 1; INSERT INTO k (v) VALUES (1); ".repeat(500);
    server.sql(&format!(
        "USE {db}; ALTER TABLE k ADD c datetime DEFAULT now(); {deletes} ALTER TABLE k ADD PRIMARY KEY (v)"
    ));
    let mut reader = CdcReader::open(&factory, position).await;
    let mut operations = Vec::new();
    while !operations.contains(&Operation::Snapshot) {
        let messages = reader.batch(LIMIT).await.unwrap();
        operations.extend(messages.iter().map(|message| message.operation));
    }
    assert!(!operations.contains(&Operation::Delete));
    reader.close().await;
}
