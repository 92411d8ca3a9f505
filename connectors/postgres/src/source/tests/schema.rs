//! I12: changes to columns and keys.

use hermod_sdk::{ErrorKind, SchemaChangePolicy, SourceCommand, TableNoticeKind};

use super::*;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, b varchar(5)); \
    INSERT INTO t VALUES (1, 1, 'x'), (2, 2, 'y')";

/// Each change, and whether a running source needs a snapshot to follow it.
const CHANGES: &[(&str, bool)] = &[
    ("ALTER TABLE t ADD c text DEFAULT 'open'", false),
    (
        "ALTER TABLE t ADD c int DEFAULT 7; INSERT INTO t VALUES (3, 3, 'z', 8)",
        false,
    ),
    (
        "ALTER TABLE t RENAME a TO c; INSERT INTO t VALUES (3)",
        false,
    ),
    ("ALTER TABLE t DROP a", false),
    ("ALTER TABLE t ADD c uuid DEFAULT gen_random_uuid()", true),
    ("ALTER TABLE t ALTER a TYPE int USING a * 10", true),
    ("ALTER TABLE t ALTER a TYPE text", true),
    (
        "ALTER TABLE t ALTER b TYPE text; INSERT INTO t VALUES (3, 3, 'longer')",
        false,
    ),
    (
        "ALTER TABLE t RENAME b TO c; UPDATE t SET c = 'z'; ALTER TABLE t DROP c, ADD c varchar(5)",
        true,
    ),
    (
        "ALTER TABLE t DROP b; ALTER TABLE t ADD b varchar(5); INSERT INTO t VALUES (3, 3, 'z')",
        true,
    ),
];

async fn follow(change: &str, needs_snapshot: bool, is_running: bool) {
    let fixture = CdcFixture::new(shared(), &["t"], TABLE);
    let mut source = fixture.open(None).await.unwrap();
    let (rows, position) = read(&mut source, 2).await;
    let mut replica = UpsertReplica::default();
    replica.apply_all(&rows);
    if !is_running {
        source.close().await.unwrap();
    }
    fixture.run(change);
    if !is_running {
        source = fixture.open(Some(position)).await.unwrap();
    }
    // The replica may equal the table at an intermediate step, so read up to a later change.
    let mut messages = converge(&mut source, &mut replica, &fixture).await;
    fixture.run("DELETE FROM t WHERE id = 1");
    messages.extend(converge(&mut source, &mut replica, &fixture).await);
    if is_running {
        let has_snapshot = messages
            .iter()
            .any(|it| it.operation == Operation::Snapshot);
        assert_eq!(has_snapshot, needs_snapshot, "{change}");
    }
    let mut notices = source.take_notices().into_iter();
    assert!(
        notices.any(|it| it.kind == TableNoticeKind::SchemaChanged),
        "{change}"
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_column_changes_are_followed_while_running_and_after_a_stop() {
    for is_running in [true, false] {
        let runs = CHANGES
            .iter()
            .map(|(sql, reloads)| follow(sql, *reloads, is_running));
        futures_util::future::join_all(runs).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_stop_policy_names_the_change_and_ignore_marks_the_table() {
    let mut fixture = CdcFixture::new(shared(), &["t"], TABLE);
    fixture.config.on_schema_change = SchemaChangePolicy::Stop;
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 2).await;
    source.close().await.unwrap();
    fixture.run("ALTER TABLE t RENAME a TO c");
    let error = fixture.open(Some(position.clone())).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(error.to_string().contains("`c`"), "{error}");
    fixture.config.on_schema_change = SchemaChangePolicy::Ignore;
    let mut source = fixture.open(Some(position)).await.unwrap();
    assert!(source.report().tables[0].diverged.is_some());
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_key_omits_include_columns_and_excluded_columns_never_appear() {
    let tables = "CREATE TABLE t (id int, secret text, v int, PRIMARY KEY (id) INCLUDE (v)); \
        CREATE TABLE t_old (n int); INSERT INTO t VALUES (1, 's', 1)";
    let mut fixture = CdcFixture::new(shared(), &["t*"], tables);
    fixture.config.exclude_tables = vec!["*_old".to_owned()];
    fixture.config.exclude_columns = vec!["*.id".to_owned()];
    let error = fixture.open(None).await.err().unwrap();
    assert!(error.to_string().contains("part of the key"), "{error}");
    fixture.config.exclude_columns = vec!["*.secret".to_owned()];
    let mut source = fixture.open(None).await.unwrap();
    fixture.run("UPDATE t SET v = 2");
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["1", "1"]);
    assert_eq!(payload(&rows[0]), r#"{"id":1,"v":1}"#);
    assert_eq!(payload(&rows[1]), r#"{"id":1,"v":2}"#);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn keyless_table_is_resnapshotted_with_its_duplicates() {
    let table = "CREATE TABLE t (n int); ALTER TABLE t REPLICA IDENTITY FULL; \
        INSERT INTO t SELECT i % 3 FROM generate_series(1, 2500) i";
    let mut fixture = CdcFixture::new(shared(), &["t"], table);
    let mut source = fixture.open_without_snapshot().await;
    source
        .command(SourceCommand::snapshot(Vec::new()))
        .await
        .unwrap();
    let (rows, _) = read(&mut source, 2501).await;
    assert!(rows[0].table_event().is_some());
    assert!(
        rows[1..]
            .iter()
            .all(|row| row.operation == Operation::Snapshot)
    );
    fixture.run("INSERT INTO t VALUES (9)");
    assert_eq!(payload(&read(&mut source, 1).await.0[0]), r#"{"n":9}"#);
    source.close().await.unwrap();
}

/// Returns the names of the key columns in a row's schema.
fn key_names(row: &Message) -> String {
    let key = row.row().unwrap().shape().key();
    key.map(|column| &*column.name)
        .collect::<Vec<_>>()
        .join(" ")
}

async fn follow_key(setup: &str, before: &str, change: &str, after: &str, is_running: bool) {
    let table = format!(
        "CREATE TABLE t (id int NOT NULL, a int NOT NULL, b int UNIQUE); {setup}; INSERT INTO t VALUES (1, 2, 3)"
    );
    let fixture = CdcFixture::new(shared(), &["t"], &table);
    let mut source = fixture.open(None).await.unwrap();
    let (rows, position) = read(&mut source, 1).await;
    assert_eq!(key_names(&rows[0]), before, "{setup}");
    if !is_running {
        source.close().await.unwrap();
    }
    fixture.run(change);
    if !is_running {
        source = fixture.open(Some(position)).await.unwrap();
    }
    let (messages, _) = read_until(&mut source, |it| it.table_event().is_none()).await;
    let [.., truncate, row] = &messages[..] else {
        panic!("{change}: {messages:?}");
    };
    assert_eq!(
        truncate.table_event(),
        Some(&TableEvent::truncate_before_snapshot())
    );
    assert_eq!(
        (row.operation, &*key_names(row)),
        (Operation::Snapshot, after),
        "{change}"
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_changed_key_is_followed_while_running_and_after_a_stop() {
    let primary = "ALTER TABLE t ADD PRIMARY KEY (id)";
    let full = "ALTER TABLE t REPLICA IDENTITY FULL";
    let unique = "CREATE UNIQUE INDEX u ON t (a)";
    let drop_key = "ALTER TABLE t DROP CONSTRAINT t_pkey";
    let by_index = "ALTER TABLE t REPLICA IDENTITY USING INDEX u";
    let widen = format!("{drop_key}, ADD PRIMARY KEY (id, a)");
    let cases: [(&[&str], _, &str, _); 7] = [
        (&[primary], "id", &widen, "id a"),
        (&[primary, full], "id", drop_key, ""),
        (&[primary, unique, full], "id", drop_key, "a"),
        (&[primary, unique], "id", by_index, "a"),
        (
            &[primary, unique, by_index],
            "a",
            "ALTER TABLE t REPLICA IDENTITY DEFAULT",
            "id",
        ),
        (&[unique, full], "a", "DROP INDEX u", ""),
        // A unique index on a nullable column is no key.
        (&[full], "", unique, "a"),
    ];
    for is_running in [true, false] {
        let runs = cases
            .iter()
            .map(|(setup, before, change, after)| async move {
                follow_key(&setup.join("; "), before, change, after, is_running).await;
            });
        futures_util::future::join_all(runs).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_altered_enum_and_composite_types_are_followed() {
    let table = "CREATE TYPE e AS ENUM ('old'); CREATE TYPE f AS ENUM ('a'); CREATE TYPE c AS (x f[]); \
        CREATE TABLE t (id int PRIMARY KEY, e e, c c); INSERT INTO t VALUES (1, 'old', ROW('{a}'))";
    let fixture = CdcFixture::new(shared(), &["t"], table);
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 1).await;
    for (change, expected) in [
        (
            "ALTER TYPE e RENAME VALUE 'old' TO 'new'",
            r#"{"id":1,"e":"new","c":"({a})"}"#,
        ),
        (
            "ALTER TYPE f RENAME VALUE 'a' TO 'z'",
            r#"{"id":1,"e":"new","c":"({z})"}"#,
        ),
        (
            "ALTER TYPE c ADD ATTRIBUTE y int",
            r#"{"id":1,"e":"new","c":"({z},)"}"#,
        ),
    ] {
        fixture.run(change);
        let (messages, _) = read_until(&mut source, |it| it.table_event().is_none()).await;
        assert_eq!(payload(&messages[messages.len() - 1]), expected);
    }
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_without_snapshots_a_rewrite_marks_the_table_until_one_is_requested() {
    let mut fixture = CdcFixture::new(shared(), &["t"], TABLE);
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("ALTER TABLE t ALTER a TYPE bigint; INSERT INTO t VALUES (3)");
    let (messages, position) = read(&mut source, 2).await;
    assert!(is_insert_of(&messages[1], "3"));
    assert!(decode_position(&position).unfinished().is_empty());
    assert!(divergence(&source, "t").unwrap().contains("`a`"));
    source.close().await.unwrap();
    let mut source = fixture.open(Some(position)).await.unwrap();
    assert!(divergence(&source, "t").is_some());
    source
        .command(SourceCommand::snapshot(Vec::new()))
        .await
        .unwrap();
    read_until(&mut source, |row| row.key.as_deref() == Some(b"3")).await;
    assert_eq!(divergence(&source, "t"), None);
    source.close().await.unwrap();
}
