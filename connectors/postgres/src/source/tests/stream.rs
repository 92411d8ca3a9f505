//! Streaming of changes.

use hermod_sdk::TableEvent;
use hermod_testkit::{is_long_run, wait_for};

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn rows_sharing_an_lsn_survive_restart_at_any_row() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int)",
    );
    let mut source = fixture.open_without_snapshot().await;
    // A multi-row statement gives all its rows the same LSN.
    fixture.run(
        "INSERT INTO t SELECT i, 0 FROM generate_series(1, 8) i; UPDATE t SET n = 1 WHERE id = 3",
    );
    fixture.run("INSERT INTO t VALUES (9, 0)");
    let (messages, _) = read(&mut source, 10).await;
    source.close().await.unwrap();
    let messages: Vec<_> = messages
        .iter()
        .map(|message| (message.id.clone(), payload(message)))
        .collect();
    let mut position = None;
    for expected in &messages {
        let mut source = fixture.open(position).await.unwrap();
        let (rows, last_position) = read(&mut source, 1).await;
        assert_eq!(
            (&rows[0].id, &payload(&rows[0])),
            (&expected.0, &expected.1)
        );
        source.acknowledge(&last_position).await.unwrap();
        source.close().await.unwrap();
        position = Some(last_position);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unchanged_toast_value_is_omitted_and_flagged() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, large text, n int); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t VALUES (1, repeat('x', 10000), 1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("UPDATE t SET n = 2");
    let (rows, _) = read(&mut source, 1).await;
    assert_eq!(payload(&rows[0]), r#"{"id":1,"n":2}"#);
    assert!(rows[0].row().unwrap().is_unchanged("large"));
    // The old row's non-key columns are absent, not NULL. The TOAST value is included under the new
    // key, because no sink has it there.
    fixture.run("UPDATE t SET id = 2");
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(rows[0].before.as_deref(), Some(&br#"{"id":1}"#[..]));
    let moved: Value = serde_json::from_slice(&rows[1].payload.bytes()).unwrap();
    assert_eq!(moved["large"].as_str().unwrap().len(), 10_000);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn full_identity_supplies_toast_value_from_old_row() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, large text, n int); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, repeat('x', 10000), 1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("UPDATE t SET n = 2");
    let (rows, _) = read(&mut source, 1).await;
    let new_row: Value = serde_json::from_slice(&rows[0].payload.bytes()).unwrap();
    let old_row: Value = serde_json::from_slice(rows[0].before.as_ref().unwrap()).unwrap();
    assert_eq!(new_row["large"], old_row["large"]);
    assert_eq!((&new_row["n"], &old_row["n"]), (&2.into(), &1.into()));
    assert!(rows[0].row().unwrap().unchanged().is_empty());
    assert_eq!(key(&rows[0]), "1");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn key_change_becomes_delete_then_create() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t", "pair"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE pair (a text, b int, PRIMARY KEY (a, b)); \
         INSERT INTO t VALUES (1); INSERT INTO pair VALUES ('x', 1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("UPDATE t SET id = 2; UPDATE pair SET b = 2");
    let (rows, position) = read(&mut source, 4).await;
    let actual: Vec<_> = rows.iter().map(|row| (row.operation, key(row))).collect();
    let expected = [
        (Operation::Delete, "1"),
        (Operation::Create, "2"),
        (Operation::Delete, r#"["x",1]"#),
        (Operation::Create, r#"["x",2]"#),
    ];
    assert_eq!(
        actual,
        expected.map(|(operation, key)| (operation, key.to_owned()))
    );
    let numbers: Vec<_> = rows
        .iter()
        .map(|row| row.id.rsplit_once(':').unwrap().1.to_owned())
        .collect();
    assert_eq!(numbers, ["1", "2", "3", "4"]);
    // Only the last message of the transaction has a position.
    assert!(rows[..3].iter().all(|row| row.position.is_none()));
    assert_eq!(rows[3].position.as_ref(), Some(&position));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn overlapping_transactions_arrive_in_commit_order() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    // This transaction writes its row first, but commits only after it sees the other one's row.
    let first = "INSERT INTO t VALUES (1); DO $$ BEGIN WHILE NOT EXISTS (SELECT 1 FROM t WHERE id = 2) \
        LOOP PERFORM pg_sleep(0.01); END LOOP; END $$";
    std::thread::scope(|scope| {
        let first = scope.spawn(|| fixture.run(first));
        let sleeping_query = format!(
            "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query LIKE '% {},%'",
            fixture.name
        );
        wait_for("the first transaction to sleep", || {
            fixture.server.psql(&sleeping_query) != "0"
        });
        fixture.run("INSERT INTO t VALUES (2)");
        first.join().unwrap();
    });
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["2", "1"]);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn confirms_commit_end_lsn_and_nothing_unstored() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    fixture.run("INSERT INTO t VALUES (2)");
    let (rows, _) = read(&mut source, 2).await;
    let first = rows[0].position.clone().unwrap();
    source.acknowledge(&first).await.unwrap();
    source.close().await.unwrap();
    wait_for_slot_release(&fixture);
    assert_eq!(fixture.confirmed_lsn(), decode_position(&first).lsn);
    let mut source = fixture.open(Some(first)).await.unwrap();
    let (rows, _) = read(&mut source, 1).await;
    assert_eq!(key(&rows[0]), "2");
    source.close().await.unwrap();
}

/// The captured table is idle while other tables are busy.
#[tokio::test(flavor = "multi_thread")]
async fn slot_advances_with_writes_to_other_tables() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE busy (n int)",
    );
    fixture.config.heartbeat_ms = 100;
    let mut source = fixture.open_without_snapshot().await;
    let before = fixture.confirmed_lsn();
    fixture.run("INSERT INTO busy SELECT generate_series(1, 10000)");
    let written: super::super::Lsn = fixture.run("SELECT pg_current_wal_lsn()").parse().unwrap();
    assert!(written > before);
    while fixture.confirmed_lsn() < written {
        let result = timeout(TIMEOUT, source.read(LIMIT))
            .await
            .expect("no position before timeout");
        let ReadOutcome::Batch(batch) = result.unwrap() else {
            panic!("CDC ended unexpectedly");
        };
        assert!(batch.messages.is_empty());
        source.acknowledge(&batch.position).await.unwrap();
    }
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_column_changes_renames_and_truncate() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["*"],
        "CREATE TABLE t (id int PRIMARY KEY, a int, b text)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1, 1, 'b')");
    fixture.run(
        "ALTER TABLE t DROP a; ALTER TABLE t ADD c int DEFAULT 7; INSERT INTO t VALUES (2, 'b')",
    );
    fixture.run("ALTER TABLE t ALTER c TYPE text; INSERT INTO t VALUES (3, 'b', 'c')");
    fixture.run("ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (4)");
    fixture.run("TRUNCATE u RESTART IDENTITY CASCADE");
    let truncate = TableEvent::truncate(true, true);
    let (messages, _) = read_until(&mut source, |it| it.table_event() == Some(&truncate)).await;
    let rows = messages.iter().filter(|it| it.table_event().is_none());
    let rows: Vec<_> = rows
        .map(|row| (row.table.to_string(), key(row), payload(row)))
        .collect();
    let expected = [
        ("t", "1", r#"{"id":1,"a":1,"b":"b"}"#),
        ("t", "2", r#"{"id":2,"b":"b","c":7}"#),
        ("t", "3", r#"{"id":3,"b":"b","c":"c"}"#),
        ("u", "4", r#"{"id":4,"b":null,"c":"7"}"#),
    ];
    assert_eq!(
        rows,
        expected.map(|(t, k, p)| (t.to_owned(), k.to_owned(), p.to_owned()))
    );
    for changed in ["2", "3", "4"] {
        let index = messages.iter().position(|it| is_insert_of(it, changed));
        let event = messages[index.unwrap() - 1].table_event();
        assert!(
            matches!(event, Some(TableEvent::SchemaChange { .. })),
            "{changed}"
        );
    }
    assert_eq!(&*messages[messages.len() - 1].table, "u");
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_slot_is_reported_as_gap() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    let name = fixture.name.clone();
    wait_for_slot_release(&fixture);
    fixture.run(&format!("SELECT pg_drop_replication_slot('{name}')"));
    let error = fixture
        .open(Some(position.clone()))
        .await
        .err()
        .expect("a gap");
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Corrupt);
    assert!(error.to_string().contains("no longer exists"), "{error}");
    // A recreated slot starts later, so the changes in between are still missing.
    fixture.run(&format!(
        "SELECT pg_create_logical_replication_slot('{name}', 'pgoutput')"
    ));
    let error = fixture.open(Some(position)).await.err().expect("a gap");
    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Corrupt);
    assert!(error.to_string().contains("or recreated"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_transaction_resumes_from_intermediate_position() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t SELECT generate_series(1, 25000)");
    let (rows, _) = read(&mut source, 25_000).await;
    drop(source);
    let checkpoints = rows
        .iter()
        .enumerate()
        .filter(|(_, row)| row.position.is_some());
    let checkpoints: Vec<_> = checkpoints.map(|(index, _)| index + 1).collect();
    assert_eq!(checkpoints, [10_000, 20_000, 25_000]);
    let mut source = fixture.open(rows[19_999].position.clone()).await.unwrap();
    let (rest, _) = read(&mut source, 5000).await;
    let ids = |rows: &[Message]| rows.iter().map(|row| row.id.clone()).collect::<Vec<_>>();
    assert_eq!(ids(&rest), ids(&rows[20_000..]));
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn supports_maximum_column_count() {
    let columns: Vec<_> = (1..1600).map(|n| format!("c{n} int")).collect();
    let table = format!(
        "CREATE TABLE t (id int PRIMARY KEY, {})",
        columns.join(", ")
    );
    let mut fixture = CdcFixture::new(shared(), &["t"], &table);
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t (id, c1599) VALUES (1, 7)");
    let (rows, _) = read(&mut source, 1).await;
    let row: Value = serde_json::from_slice(&rows[0].payload.bytes()).unwrap();
    assert_eq!(
        (row.as_object().unwrap().len(), &row["c1599"]),
        (1600, &7.into())
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn key_column_renamed_before_changes_are_read_remains_key() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int); ALTER TABLE t REPLICA IDENTITY FULL",
    );
    let source = fixture.open_without_snapshot().await;
    drop(source);
    fixture.run("INSERT INTO t VALUES (1, 1)");
    fixture.run("ALTER TABLE t RENAME id TO number; INSERT INTO t VALUES (2, 2)");
    let mut source = fixture.open_without_snapshot().await;
    let (mut rows, _) = read_until(&mut source, |row| is_insert_of(row, "2")).await;
    rows.retain(|row| row.table_event().is_none());
    assert_eq!(
        (&*key(&rows[0]), &*payload(&rows[0])),
        ("1", r#"{"id":1,"n":1}"#)
    );
    assert_eq!(
        (&*key(&rows[1]), &*payload(&rows[1])),
        ("2", r#"{"number":2,"n":2}"#)
    );
    source.close().await.unwrap();
}

/// Unchanged TOAST values are not in the stream, and a sink has no copy of them under the row's new
/// key.
#[tokio::test(flavor = "multi_thread")]
async fn toast_value_follows_key_change_while_commit_waits_for_standby() {
    let server = start();
    let mut fixture = CdcFixture::new(
        &server,
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, large text NOT NULL); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t SELECT i, repeat(i::text, 10000) FROM generate_series(1, 2) i",
    );
    let mut source = fixture.open_without_snapshot().await;
    let set_standby_names = |names: &str| {
        server.psql(&format!(
            "ALTER SYSTEM SET synchronous_standby_names = '{names}'"
        ));
        server.psql("SELECT pg_reload_conf()");
    };
    set_standby_names("nobody");
    // Commits wait only once the checkpointer has loaded the setting.
    server.psql("CHECKPOINT");
    let rows = std::thread::scope(|scope| {
        // The commit is not visible yet, so the new key still belongs to another row.
        scope.spawn(|| fixture.run("DELETE FROM t WHERE id = 2; UPDATE t SET id = 2 WHERE id = 1"));
        let waiting_query = "SELECT (SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep') * \
            (SELECT count(*) FROM pg_stat_activity WHERE application_name = 'hermod' AND query LIKE '%txid_current_snapshot() now%')";
        wait_for("the commit and the source to wait", || {
            server.psql(waiting_query) != "0"
        });
        set_standby_names("");
        let rows = read(&mut source, 3);
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(rows)).0
    });
    let row: Value = serde_json::from_slice(&rows[2].payload.bytes()).unwrap();
    assert_eq!(
        row,
        serde_json::json!({"id": 2, "large": "1".repeat(10000)})
    );
    // The table and column have been renamed since the change.
    fixture.run(
        "UPDATE t SET id = 3; ALTER TABLE t RENAME large TO big; ALTER TABLE t RENAME TO renamed",
    );
    let (rows, _) = read(&mut source, 2).await;
    let row: Value = serde_json::from_slice(&rows[1].payload.bytes()).unwrap();
    assert_eq!(
        row,
        serde_json::json!({"id": 3, "large": "1".repeat(10000)})
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_source_confirms_acknowledged_position_before_closing() {
    const BACKLOG_ROWS: usize = 10_000;
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text)",
    );
    let mut source = fixture.open_without_snapshot().await;
    let rounds = if is_long_run() { 10 } else { 3 };
    for round in 0..rounds {
        fixture.run(&format!(
            "INSERT INTO t VALUES ({})",
            round * 2 * BACKLOG_ROWS
        ));
        // More than the read-ahead buffer holds, so decoding is blocked and stops as soon as the
        // reader goes away.
        fixture.run(&format!(
            "INSERT INTO t SELECT {round} * 2 * {BACKLOG_ROWS} + i, repeat('x', 1000) FROM generate_series(1, {BACKLOG_ROWS}) i"
        ));
        let (_, position) = read(&mut source, 1).await;
        source.acknowledge(&position).await.unwrap();
        source.close().await.unwrap();
        wait_for("the slot to advance", || {
            fixture.confirmed_lsn() >= decode_position(&position).lsn
        });
        source = fixture.open(Some(position)).await.unwrap();
        read(&mut source, BACKLOG_ROWS).await;
    }
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn resnapshot_request_is_stored_while_stream_is_idle() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut source = fixture.open_without_snapshot().await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    source.command(command).await.unwrap();
    let ReadOutcome::Batch(first) = timeout(TIMEOUT, source.read(LIMIT)).await.unwrap().unwrap()
    else {
        panic!("CDC ended unexpectedly")
    };
    assert_eq!(
        (
            first.messages.len(),
            decode_position(&first.position).again.len()
        ),
        (0, 1)
    );
    drop(source);
    let mut source = fixture.open(Some(first.position)).await.unwrap();
    let (rows, _) = read(&mut source, 2).await;
    assert!(rows[0].table_event().is_some());
    assert_eq!(key(&rows[1]), "1");
    source.close().await.unwrap();
}

/// Waits until the server has ended the session of a closed source.
fn wait_for_slot_release(fixture: &CdcFixture<'_>) {
    let name = &fixture.name;
    let query = format!("SELECT active FROM pg_replication_slots WHERE slot_name = '{name}'");
    wait_for("the slot to be released", || fixture.run(&query) == "f");
}
