//! Tables that are copied by themselves: taken again, captured since later, or under another name.

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{ErrorKind, Message, Operation, SourceCommand, TableEvent};
use serde_json::json;

use super::{LIMIT, MariaDb, Reader, database, factory, payload, told};
use crate::mysql::capture::position::MysqlPlace;

fn place(reader: &Reader) -> MysqlPlace {
    reader.position.as_ref().unwrap().decode().unwrap()
}

/// Reads until a message has a payload.
async fn read_until(reader: &mut Reader, last: &str) -> Vec<Message> {
    let mut messages = Vec::new();
    while messages.last().map(payload).as_deref() != Some(last) {
        messages.extend(reader.read(1).await);
    }
    messages
}

/// Reads until no copy is under way.
async fn read_copy(reader: &mut Reader) -> Vec<Message> {
    let (mut messages, mut begun) = (Vec::new(), false);
    loop {
        messages.extend(reader.batch(LIMIT).await.unwrap());
        let place = place(reader);
        let is_copying = place.copy.is_some() || !place.again.is_empty() || place.ahead.is_some();
        begun |= is_copying;
        if begun && !is_copying {
            return messages;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_taken_again_replaces_what_was_there() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE other (id int PRIMARY KEY); \
         CREATE TABLE keyless (v int); INSERT INTO t SELECT seq, 0 FROM seq_1_to_5000; \
         INSERT INTO keyless SELECT seq FROM seq_1_to_300"
    ));
    let factory = factory(server, &name, &json!({"snapshot": "never"}));
    let mut reader = Reader::open(&factory, None).await;
    let unknown = SourceCommand::snapshot(vec!["shop.orders".into()]);
    let error = reader.source.command(unknown).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    let tables = ["t", "keyless"].map(|table| format!("{name}.{table}").into());
    // The log stands still: what is copied now is no earlier copy.
    for _ in 0..2 {
        let command = SourceCommand::snapshot(tables.to_vec());
        reader.source.command(command).await.unwrap();
        let messages = read_copy(&mut reader).await;
        let count = |table: &str, is: fn(&Message) -> bool| {
            let mut found = messages.iter().filter(|message| message.table == table);
            let first = found.next().unwrap();
            assert!(matches!(
                first.table_event(),
                Some(TableEvent::Truncate { .. })
            ));
            found.filter(|message| is(message)).count()
        };
        let is_copied = |message: &Message| message.operation == Operation::Snapshot;
        assert_eq!(
            (count("t", is_copied), count("keyless", is_copied)),
            (5000, 300)
        );
        assert_eq!(messages.len(), 5302);
        let ids: HashSet<_> = messages.iter().map(|message| &message.id).collect();
        assert_eq!(ids.len(), 5302);
    }
    server.sql(&format!("INSERT INTO {name}.keyless VALUES (301)"));
    assert_eq!(told(&reader.read(1).await[0]), r#"create - {"v":301}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_stored_though_the_log_stands_still() {
    // Nobody else prepares anything there.
    let server = MariaDb::start_with(&[]);
    server.sql(
        "CREATE TABLE k (v int); INSERT INTO k VALUES (7); CREATE TABLE other (id int PRIMARY KEY)",
    );
    let factory = factory(
        &server,
        "test",
        &json!({"snapshot": "never", "tables": ["test.k"]}),
    );
    // As long as this is prepared, the table cannot be copied.
    server.sql("XA START 'x'; INSERT INTO other VALUES (1); XA END 'x'; XA PREPARE 'x'");
    let mut reader = Reader::open(&factory, None).await;
    let command = SourceCommand::snapshot(vec!["test.k".into()]);
    reader.source.command(command).await.unwrap();
    assert_eq!(reader.batch(LIMIT).await.unwrap(), []);
    assert_eq!(place(&reader).again.len(), 1);
    let position = reader.position.clone();
    drop(reader);
    server.sql("XA COMMIT 'x'");
    let mut reader = Reader::open(&factory, position).await;
    let messages = reader.read(2).await;
    assert!(messages[0].table_event().is_some());
    assert_eq!(told(&messages[1]), r#"snapshot - {"v":7}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_without_a_key_is_taken_again_while_it_changes() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE k (v int); INSERT INTO k SELECT seq FROM seq_1_to_3000"
    ));
    let factory = factory(server, &name, &json!({"snapshot": "never"}));
    let mut reader = Reader::open(&factory, None).await;
    let mut rows: BTreeMap<String, i64> = BTreeMap::new();
    let mut take = |messages: &[Message]| {
        for message in messages {
            match message.operation {
                _ if message.table_event().is_some() => rows.clear(),
                Operation::Delete => *rows.entry(payload(message)).or_default() -= 1,
                _ => *rows.entry(payload(message)).or_default() += 1,
            }
        }
    };
    for round in 0..5 {
        // These stand in the log before the copy, and are in it as well.
        server.sql(&format!(
            "USE {name}; INSERT INTO k SELECT {round} * 10000 + seq FROM seq_5000_to_5400; DELETE FROM k WHERE v % 7 = {round}"
        ));
        let command = SourceCommand::snapshot(Vec::new());
        reader.source.command(command).await.unwrap();
        take(&reader.read(100).await);
        if round == 2 {
            let position = reader.position.clone();
            reader.close().await;
            reader = Reader::open(&factory, position).await;
        }
    }
    server.sql(&format!("INSERT INTO {name}.k VALUES (-1)"));
    take(&read_until(&mut reader, r#"{"v":-1}"#).await);
    // It may be in a copy, with another one behind it.
    while !place(&reader).again.is_empty() || place(&reader).copy.is_some() {
        take(&reader.batch(LIMIT).await.unwrap());
    }
    reader.close().await;
    rows.retain(|_, count| *count != 0);
    let wanted = server.sql(&format!(
        "SELECT concat('{{\"v\":', v, '}}'), count(*) FROM {name}.k GROUP BY v"
    ));
    let wanted = wanted.lines().filter_map(|row| row.split_once('\t'));
    let wanted: BTreeMap<_, _> = wanted
        .map(|(row, count)| (row.to_owned(), count.parse().unwrap()))
        .collect();
    assert!(rows == wanted, "{} {}", rows.len(), wanted.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_captured_later_is_copied_though_the_first_run_with_it_crashes() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); CREATE TABLE c (v int); \
         INSERT INTO a VALUES (1); INSERT INTO b SELECT seq FROM seq_1_to_3000; INSERT INTO c VALUES (7), (8)"
    ));
    let with = |tables: &[&str]| {
        let tables: Vec<_> = tables
            .iter()
            .map(|table| format!("{name}.{table}"))
            .collect();
        factory(server, &name, &json!({"tables": tables}))
    };
    let mut reader = Reader::open(&with(&["a"]), None).await;
    assert_eq!(told(&reader.read(1).await[0]), r#"snapshot 1 {"id":1}"#);
    server.sql(&format!("INSERT INTO {name}.a VALUES (2)"));
    read_until(&mut reader, r#"{"id":2}"#).await;
    let position = reader.position.clone();
    reader.close().await;
    let all = with(&["a", "b", "c"]);
    // Nothing of this run is stored.
    drop(Reader::open(&all, position.clone()).await);
    let mut reader = Reader::open(&all, position).await;
    let first = reader.read(1500).await;
    let position = reader.position.clone();
    reader.close().await;
    let mut reader = Reader::open(&all, position).await;
    let rest = reader.read(1502).await;
    let rows: HashSet<_> = first.iter().chain(&rest).map(told).collect();
    assert_eq!(rows.len(), 3002);
    assert!(
        rows.contains(r#"snapshot - {"v":8}"#) && rows.contains(r#"snapshot 3000 {"id":3000}"#)
    );
    server.sql(&format!("INSERT INTO {name}.a VALUES (3)"));
    assert_eq!(told(&reader.read(1).await[0]), r#"create 3 {"id":3}"#);
    let position = reader.position.clone();
    reader.close().await;
    // What is known is not copied again, and what is no longer captured stays away.
    let mut reader = Reader::open(&with(&["a", "b"]), position).await;
    server.sql(&format!(
        "INSERT INTO {name}.c VALUES (9); INSERT INTO {name}.b VALUES (0)"
    ));
    assert_eq!(told(&reader.read(1).await[0]), r#"create 0 {"id":0}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_captured_since_the_middle_of_a_transaction_has_all_of_its_rows() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (0)"
    ));
    let with = |tables: &[&str]| {
        let tables: Vec<_> = tables
            .iter()
            .map(|table| format!("{name}.{table}"))
            .collect();
        factory(server, &name, &json!({"tables": tables}))
    };
    let mut reader = Reader::open(&with(&["a"]), None).await;
    reader.read(1).await;
    server.sql(&format!(
        "USE {name}; BEGIN; INSERT INTO b VALUES (7), (8); INSERT INTO a VALUES (1), (2), (3); COMMIT"
    ));
    reader.read(2).await;
    let position = reader.position.clone();
    assert_eq!((place(&reader).events, place(&reader).rows), (1, 2));
    reader.close().await;
    let mut reader = Reader::open(&with(&["a", "b"]), position).await;
    let rows: Vec<_> = reader.read(3).await.iter().map(told).collect();
    let wanted = [
        r#"create 3 {"id":3}"#,
        r#"snapshot 7 {"id":7}"#,
        r#"snapshot 8 {"id":8}"#,
    ];
    assert_eq!(rows, wanted);
    reader.close().await;
}

/// Waits until the source warns of something. Its report is made anew once a second, when something happens.
async fn warning(server: &MariaDb, name: &str, reader: &mut Reader, wanted: &str) {
    loop {
        let warning = reader.source.report().warning.unwrap_or_default();
        if warning.contains(wanted) {
            return;
        }
        server.sql(&format!("INSERT INTO {name}.noise VALUES (1)"));
        reader.read(1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_that_are_dropped_or_renamed_are_told_of() {
    let server = MariaDb::shared();
    let (name, other) = (database(server), database(server));
    server.sql(&format!(
        "USE {name}; CREATE TABLE noise (v int); CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); \
         CREATE TABLE {other}.old (id int PRIMARY KEY); INSERT INTO {other}.old VALUES (5), (6)"
    ));
    let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    server.sql(&format!("INSERT INTO {name}.t VALUES (1)"));
    read_until(&mut reader, r#"{"id":1}"#).await;
    server.sql(&format!("USE {name}; DROP TABLE u"));
    warning(
        server,
        &name,
        &mut reader,
        &format!("`{name}.u` was dropped"),
    )
    .await;
    server.sql(&format!("USE {name}; ALTER TABLE t RENAME {other}.t"));
    let gone = format!("`{name}.t` is now `{other}.t`, which is not captured");
    warning(server, &name, &mut reader, &gone).await;
    server.sql(&format!("RENAME TABLE {other}.old TO {name}.new"));
    let rows = read_until(&mut reader, r#"{"id":6}"#).await;
    let rows: Vec<_> = rows.iter().filter(|row| row.table == "new").collect();
    assert!(
        rows[0].table_event().is_some(),
        "another table may have had the name"
    );
    let rows: Vec<_> = rows[1..].iter().map(|row| told(row)).collect();
    assert_eq!(rows, [r#"snapshot 5 {"id":5}"#, r#"snapshot 6 {"id":6}"#]);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_is_made_in_the_place_of_another_one_loses_its_rows() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE TABLE u (id int)"
    ));
    let mut reader = Reader::open(&factory(server, &name, &json!({})), None).await;
    reader.read(2).await;
    server.sql(&format!(
        "USE {name}; CREATE OR REPLACE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (3, 4); \
         CREATE OR REPLACE TABLE t (id int PRIMARY KEY) SELECT 5 AS id"
    ));
    let messages = reader.read(4).await;
    let is_emptied = |message: &Message| {
        message.table == "t" && matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
    };
    assert!(is_emptied(&messages[0]) && is_emptied(&messages[2]));
    assert_eq!(told(&messages[1]), r#"create 3 {"id":3,"v":4}"#);
    assert_eq!(told(&messages[3]), r#"create 5 {"id":5}"#);
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_the_same_however_a_statement_spells_them_where_the_server_says_so() {
    let server = MariaDb::start_with(&[("lower-case-table-names", "1")]);
    let name = database(&server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)"
    ));
    let mut reader = Reader::open(&factory(&server, &name, &json!({})), None).await;
    reader.read(1).await;
    server.sql(&format!("USE {name}; RENAME TABLE A TO Orders"));
    let copied = read_until(&mut reader, r#"{"id":1}"#).await;
    server.sql(&format!("USE {name}; TRUNCATE TABLE ORDERS"));
    let emptied = reader.read(1).await;
    for (message, is_event) in [(&copied[0], true), (&copied[1], false), (&emptied[0], true)] {
        assert_eq!(message.table, "orders");
        assert_eq!(message.table_event().is_some(), is_event);
    }
    reader.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_begins_anew_where_its_key_has_changed_meanwhile() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1); \
         CREATE TABLE t (id int PRIMARY KEY, other int NOT NULL); \
         INSERT INTO t SELECT seq, 100000 - seq FROM seq_1_to_3000"
    ));
    let factory = factory(server, &name, &json!({}));
    for change in [
        // The copy stood behind 1500, which means other rows by another order.
        "MODIFY id varchar(20)",
        "DROP PRIMARY KEY, ADD PRIMARY KEY (other)",
        "RENAME COLUMN other TO id2, RENAME COLUMN id TO other",
    ] {
        let mut reader = Reader::open(&factory, None).await;
        let first = reader.read(1501).await;
        assert_eq!(first[0].table, "a");
        let position = reader.position.clone();
        reader.close().await;
        server.sql(&format!("ALTER TABLE {name}.t {change}"));
        let mut reader = Reader::open(&factory, position).await;
        let rest = reader.read(3000).await;
        let keys: HashSet<_> = rest.iter().map(|message| message.key.clone()).collect();
        assert_eq!(keys.len(), 3000, "{change}");
        assert!(
            rest.iter().all(|message| message.table == "t"),
            "what is whole stays so"
        );
        reader.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_that_lose_their_key_before_they_are_whole_lack_no_row() {
    let server = MariaDb::shared();
    let name = database(server);
    server.sql(&format!(
        "USE {name}; CREATE TABLE a (v int); INSERT INTO a VALUES (1); CREATE TABLE k (v int); INSERT INTO k VALUES (1); \
         CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT seq FROM seq_1_to_3000; \
         CREATE TABLE z (id int PRIMARY KEY); INSERT INTO z VALUES (1), (2)"
    ));
    let factory = factory(server, &name, &json!({}));
    let mut reader = Reader::open(&factory, None).await;
    assert_eq!(reader.read(1502).await[1501].table, "t");
    let position = reader.position.clone();
    reader.close().await;
    server.sql(&format!(
        "USE {name}; ALTER TABLE t DROP PRIMARY KEY; ALTER TABLE z DROP PRIMARY KEY; ALTER TABLE k ADD PRIMARY KEY (v)"
    ));
    let mut reader = Reader::open(&factory, position).await;
    let messages = read_copy(&mut reader).await;
    for (table, rows) in [("a", 0), ("k", 0), ("t", 3000), ("z", 2)] {
        let mut found = messages.iter().filter(|message| message.table == table);
        assert_eq!(
            found
                .next()
                .is_some_and(|first| first.table_event().is_some()),
            rows > 0
        );
        let rows_found: HashSet<_> = found.map(payload).collect();
        assert_eq!(rows_found.len(), rows, "{table}");
    }
    reader.close().await;
}
