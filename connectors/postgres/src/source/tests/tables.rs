//! I12: tables that disappear, return or change their names.

use hermod_testkit::wait_for;

use super::{replica_identity::reopen, *};

const TABLES: &str = "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY); \
    INSERT INTO t VALUES (1), (2)";

const PARTITIONED: &str = "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); \
    CREATE TABLE a PARTITION OF t FOR VALUES IN (1, 2, 8, 9); INSERT INTO t VALUES (1), (2)";

async fn open_replica(fixture: &CdcFixture<'_>) -> (PostgresCdcSource, UpsertReplica, Position) {
    let (mut source, mut replica) = (fixture.open(None).await.unwrap(), UpsertReplica::default());
    let (rows, position) = read(&mut source, 2).await;
    replica.apply_all(&rows);
    (source, replica, position)
}

async fn stop_while_streaming(fixture: &CdcFixture<'_>) -> Position {
    let (mut source, _, _) = open_replica(fixture).await;
    fixture.run("INSERT INTO t VALUES (8)");
    let (_, position) = read_until(&mut source, |row| is_insert_of(row, "8")).await;
    source.close().await.unwrap();
    position
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_dropped_table_stays_diverged_and_a_misspelled_one_is_rejected() {
    let mut fixture = CdcFixture::new(shared(), &["t", "u"], TABLES);
    let (mut source, _, position) = open_replica(&fixture).await;
    fixture.run("DROP TABLE u");
    wait_for("the divergence", || divergence(&source, "u").is_some());
    source.close().await.unwrap();
    let mut source = fixture.open(Some(position.clone())).await.unwrap();
    assert!(divergence(&source, "u").unwrap().contains("dropped"));
    assert_eq!(divergence(&source, "t"), None);
    source.close().await.unwrap();
    fixture.config.tables.push(format!("{}.typo", fixture.name));
    let error = fixture.open(Some(position)).await.err().unwrap();
    assert!(error.to_string().contains("typo"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_table_that_was_removed_from_the_publication_loses_its_deleted_rows() {
    let fixture = CdcFixture::new(shared(), &["t", "u"], TABLES);
    let (mut source, mut replica, position) = open_replica(&fixture).await;
    source.close().await.unwrap();
    let name = &fixture.name;
    fixture.run(&format!(
        "ALTER PUBLICATION {name} DROP TABLE t; DELETE FROM t WHERE id = 1"
    ));
    let mut source = fixture.open(Some(position)).await.unwrap();
    converge(&mut source, &mut replica, &fixture).await;
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_new_table_replaces_the_rows_of_one_that_was_renamed_to_its_name() {
    let fixture = CdcFixture::new(shared(), &["*"], TABLES);
    let (mut source, _, _) = open_replica(&fixture).await;
    fixture.run("ALTER TABLE t RENAME TO v");
    let (_, position) = read_until(&mut source, |row| row.key.as_deref() == Some(b"2")).await;
    fixture.run("DROP TABLE v; CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (3)");
    let mut source = reopen(&fixture, source, &position).await;
    let (messages, _) = read_until(&mut source, |row| row.key.as_deref() == Some(b"3")).await;
    let event = messages[messages.len() - 2].table_event();
    assert_eq!(event, Some(&TableEvent::truncate_before_snapshot()));
    source.close().await.unwrap();
}

/// The source restarts after the stream has revealed the change, and before the catalog has.
#[tokio::test(flavor = "multi_thread")]
async fn i12_change_that_leaves_no_trace_in_the_catalog_survives_a_restart() {
    for (tables, change) in [
        (
            TABLES,
            "ALTER TABLE t RENAME TO away; DELETE FROM away WHERE id = 1; ALTER TABLE away RENAME TO t",
        ),
        (
            PARTITIONED,
            "CREATE TABLE b PARTITION OF t FOR VALUES IN (3); INSERT INTO t VALUES (3); DROP TABLE b",
        ),
    ] {
        let fixture = CdcFixture::new(shared(), &["t"], tables);
        let (mut source, mut replica, _) = open_replica(&fixture).await;
        fixture.run(&format!("{change}; INSERT INTO t VALUES (9)"));
        let (messages, position) = read_until(&mut source, |row| is_insert_of(row, "9")).await;
        replica.apply_all(&messages);
        source.close().await.unwrap();
        let mut source = fixture.open(Some(position)).await.unwrap();
        converge(&mut source, &mut replica, &fixture).await;
        source.close().await.unwrap();
    }
}

/// The server does not describe a partitioned table again when it is renamed.
#[tokio::test(flavor = "multi_thread")]
async fn i12_changes_of_a_renamed_partitioned_table_arrive_under_its_new_name() {
    for change in [
        "DELETE FROM t WHERE id = 1; ALTER TABLE t RENAME TO t2",
        "ALTER TABLE t RENAME TO away; DELETE FROM away WHERE id = 1; ALTER TABLE away RENAME TO t2",
        "ALTER TABLE t RENAME TO t1; DELETE FROM t1 WHERE id = 1; ALTER TABLE t1 RENAME TO t2",
    ] {
        let fixture = CdcFixture::new(shared(), &["t*"], PARTITIONED);
        let (mut source, _, _) = open_replica(&fixture).await;
        fixture.run(change);
        let (rows, _) = read_until(&mut source, |row| row.operation == Operation::Snapshot).await;
        assert_eq!(&*rows[rows.len() - 1].table, "t2");
        fixture.run("INSERT INTO t2 VALUES (9)");
        let (rows, _) = read_until(&mut source, |row| is_insert_of(row, "9")).await;
        assert_eq!(&*rows[rows.len() - 1].table, "t2", "{change}");
        source.close().await.unwrap();
    }
}

/// The second snapshot is later than the slot's first changes, which the stream then repeats.
#[tokio::test(flavor = "multi_thread")]
async fn i12_changes_before_the_first_stored_position_are_followed() {
    let keyless = "CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL";
    for (tables, change, expected) in [
        (keyless, "", 8),
        (PARTITIONED, "TRUNCATE a; INSERT INTO t VALUES (1)", 1),
        (
            TABLES,
            "DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
            1,
        ),
    ] {
        let fixture = CdcFixture::new(shared(), &["t"], tables);
        fixture.open(None).await.unwrap().close().await.unwrap();
        fixture.run(&format!("INSERT INTO t VALUES (8); {change}"));
        let mut source = fixture.open(None).await.unwrap();
        let (messages, _) = read_until(&mut source, |it| it.operation == Operation::Snapshot).await;
        let [.., truncate, row] = &messages[..] else {
            panic!("{change}: {messages:?}");
        };
        assert_eq!(
            truncate.table_event(),
            Some(&TableEvent::truncate_before_snapshot())
        );
        assert_eq!(payload(row), format!(r#"{{"id":{expected}}}"#));
        fixture.run("INSERT INTO t VALUES (9)");
        assert_eq!(payload(&read(&mut source, 1).await.0[0]), r#"{"id":9}"#);
        source.close().await.unwrap();
    }
}

/// The stream describes the table under its old name first, and with the same columns.
#[tokio::test(flavor = "multi_thread")]
async fn i12_table_that_took_another_name_during_a_stop_is_announced_under_it() {
    let fixture = CdcFixture::new(shared(), &["*"], TABLES);
    let (mut source, _, position) = open_replica(&fixture).await;
    source.close().await.unwrap();
    fixture.run("INSERT INTO u VALUES (8)");
    fixture.run("ALTER TABLE t RENAME TO x; ALTER TABLE u RENAME TO t; ALTER TABLE x RENAME TO u");
    fixture.run("INSERT INTO t VALUES (9)");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (messages, _) = read_until(&mut source, |row| is_insert_of(row, "9")).await;
    let mut events = messages.iter().filter(|it| &*it.table == "t");
    let truncate = TableEvent::truncate_before_snapshot();
    assert!(events.any(|it| it.table_event() == Some(&truncate)));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn partition_has_no_events_of_its_own() {
    let fixture = CdcFixture::new(shared(), &["*"], PARTITIONED);
    let (mut source, _, _) = open_replica(&fixture).await;
    fixture.run("INSERT INTO t VALUES (8)");
    fixture.run("ALTER TABLE t ADD n int; INSERT INTO t VALUES (9)");
    let (messages, _) = read_until(&mut source, |row| is_insert_of(row, "9")).await;
    assert!(messages.iter().all(|it| &*it.table == "t"), "{messages:?}");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_new_table_replaces_the_rows_of_one_that_had_its_name_while_the_source_was_stopped() {
    let fixture = CdcFixture::new(shared(), &["*"], TABLES);
    let position = stop_while_streaming(&fixture).await;
    fixture.run("ALTER TABLE t RENAME TO v; INSERT INTO v VALUES (9)");
    fixture.run("DROP TABLE v; CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (3)");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (messages, _) = read_until(&mut source, |row| row.key.as_deref() == Some(b"3")).await;
    assert!(messages.iter().any(|row| is_insert_of(row, "9")));
    let event = messages[messages.len() - 2].table_event();
    assert_eq!(event, Some(&TableEvent::truncate_before_snapshot()));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_added_table_that_is_altered_before_its_acknowledgment_is_replaced() {
    let fixture = CdcFixture::new(shared(), &["*"], TABLES);
    let position = stop_while_streaming(&fixture).await;
    fixture.run("CREATE TABLE v (id int PRIMARY KEY, a int); INSERT INTO v VALUES (3, 1)");
    let is_row = |row: &Message| row.key.as_deref() == Some(b"3");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (_, position) = read_until(&mut source, is_row).await;
    source.close().await.unwrap();
    fixture.run("ALTER TABLE v ALTER a TYPE uuid USING NULL");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (messages, _) = read_until(&mut source, is_row).await;
    let event = messages[messages.len() - 2].table_event();
    assert_eq!(event, Some(&TableEvent::truncate_before_snapshot()));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_new_table_replaces_the_rows_of_one_that_had_its_name_for_a_moment() {
    let fixture = CdcFixture::new(shared(), &["*"], TABLES);
    let position = stop_while_streaming(&fixture).await;
    fixture.run("ALTER TABLE t RENAME TO v; INSERT INTO v VALUES (9); DROP TABLE v");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (_, position) = read_until(&mut source, |row| is_insert_of(row, "9")).await;
    source.close().await.unwrap();
    fixture.run("CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (3)");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (messages, _) = read_until(&mut source, |row| row.key.as_deref() == Some(b"3")).await;
    let event = messages[messages.len() - 2].table_event();
    assert_eq!(event, Some(&TableEvent::truncate_before_snapshot()));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_publication_that_omitted_changes_for_a_while_marks_its_tables() {
    for is_running in [false, true] {
        let fixture = CdcFixture::new(shared(), &["t"], TABLES);
        let position = stop_while_streaming(&fixture).await;
        let mut source = fixture.open(Some(position.clone())).await.unwrap();
        assert_eq!(divergence(&source, "t"), None);
        if !is_running {
            source.close().await.unwrap();
        }
        let alter = format!("ALTER PUBLICATION {} SET", fixture.name);
        fixture.run(&format!("{alter} (publish = 'insert'); DELETE FROM t"));
        fixture.run(&format!(
            "{alter} (publish = 'insert, update, delete, truncate')"
        ));
        if !is_running {
            source = fixture.open(Some(position)).await.unwrap();
        }
        // The mark is part of the position.
        let started = std::time::Instant::now();
        while divergence(&source, "t").is_none() {
            assert!(started.elapsed() < TIMEOUT);
            fixture.run("SELECT pg_sleep(0.2); INSERT INTO t VALUES (9); DELETE FROM t");
            read_until(&mut source, |row| row.operation == Operation::Delete).await;
        }
        source.close().await.unwrap();
    }
}
