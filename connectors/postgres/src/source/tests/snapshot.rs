//! The initial snapshot and the handoff to streaming.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_is_followed_by_all_changes_without_gap() {
    let fixture = CdcFixture::new(
        shared(),
        &["t", "e"],
        "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE e (id int PRIMARY KEY); \
         INSERT INTO t SELECT i, 'row ' || i FROM generate_series(1, 3000) i",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (first, _) = read(&mut source, 10).await;
    assert_eq!(payload(&first[0]), r#"{"id":1,"text":"row 1"}"#);
    assert_eq!(first[0].operation, Operation::Snapshot);
    fixture.run("INSERT INTO t VALUES (3001, 'new'); DELETE FROM t WHERE id = 1");
    let (rest, position) = read(&mut source, 2992).await;
    let ids: Vec<_> = rest[..2990].iter().map(key).collect();
    let expected: Vec<_> = (11..=3000).map(|id| id.to_string()).collect();
    assert_eq!(ids, expected);
    assert_eq!(rest[2990].operation, Operation::Create);
    assert_eq!(
        (rest[2991].operation, &*key(&rest[2991])),
        (Operation::Delete, "1")
    );
    assert!(rest[2991].payload.is_absent());
    assert!(decode_position(&position).copy.is_none());
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn snapshot_progress_is_reported_until_it_ends() {
    let fixture = CdcFixture::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE u (id int PRIMARY KEY); \
         INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 100000) i",
    );
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 20_000).await;
    let report = source.report();
    let progress = report.snapshot.expect("rows are left");
    assert_eq!((progress.tables, progress.tables_done), (2, 0));
    assert!(
        (20_000..100_000).contains(&progress.rows_done),
        "{progress:?}"
    );
    // The total is estimated from the pages read so far.
    assert!((90_000..110_000).contains(&progress.rows), "{progress:?}");
    assert_eq!(&*report.phase, "snapshotting");
    read(&mut source, 80_000).await;
    fixture.run("INSERT INTO u VALUES (1)");
    read(&mut source, 1).await;
    let report = source.report();
    assert_eq!(
        (report.snapshot, &*report.phase),
        (None, "streaming changes")
    );
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_rows_use_snapshot_lsn_and_have_no_event_time() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (rows, position) = read(&mut source, 1).await;
    let snapshot_lsn = decode_position(&position).slot.since;
    assert!(
        rows[0].id.starts_with(&format!("{snapshot_lsn}/")),
        "{}",
        rows[0].id
    );
    assert_eq!(rows[0].event_time_ms, None);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn resumes_from_slot_without_stored_position() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO t VALUES (1)");
    read(&mut source, 1).await;
    source.close().await.unwrap();
    fixture.run("INSERT INTO t VALUES (2)");
    // The stored position is lost, but the slot still exists.
    let mut source = fixture.open_without_snapshot().await;
    let (rows, _) = read(&mut source, 2).await;
    assert_eq!(rows.iter().map(key).collect::<Vec<_>>(), ["1", "2"]);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn partition_changes_use_root_table_name() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, text text) PARTITION BY RANGE (id); \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); \
         INSERT INTO t VALUES (1, 'a')",
    );
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 1).await;
    // This partition has a different column order.
    fixture.run(
        "CREATE TABLE high (text text, id int NOT NULL); \
         ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (10) TO (20)",
    );
    fixture.run("INSERT INTO t VALUES (2, 'b'), (11, 'c')");
    let (rows, _) = read(&mut source, 2).await;
    let actual: Vec<_> = rows
        .iter()
        .map(|row| (row.table.to_string(), payload(row)))
        .collect();
    let expected = |text: &str| ("t".to_owned(), text.to_owned());
    assert_eq!(
        actual,
        [
            expected(r#"{"id":2,"text":"b"}"#),
            expected(r#"{"id":11,"text":"c"}"#)
        ]
    );
    source.close().await.unwrap();
}

/// Repeatedly interrupts a snapshot while rows move, then compares the result with the table.
#[tokio::test(flavor = "multi_thread")]
async fn interrupted_snapshot_resumes_and_matches_table() {
    // Large values are stored in TOAST tables, so that updates omit them.
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t SELECT i, 0, CASE WHEN i % 10 = 0 THEN repeat(i::text, 3000) ELSE 'small' END \
         FROM generate_series(1, 4000) i",
    );
    let (mut replica, mut position, mut row_count) = (UpsertReplica::default(), None, 0);
    for round in 0..12 {
        let mut source = fixture.open(position.clone()).await.unwrap();
        let (rows, last_position) = read(&mut source, 350).await;
        replica.apply_all(&rows);
        position = Some(last_position);
        row_count += rows.len();
        // Drops the source without closing it, like a crash.
        drop(source);
        // Rows that have not been read yet move to pages that have, while their TOAST values stay
        // unchanged.
        fixture.run(&format!(
            "UPDATE t SET n = n + 1 WHERE id % 7 = {round} % 7; DELETE FROM t WHERE id % 400 = {round}; \
             UPDATE t SET id = id + 100000 WHERE id % 390 = {round}"
        ));
        fixture.server.psql(&format!("VACUUM {}.t", fixture.name));
    }
    assert!(row_count >= 4000);
    fixture.run("INSERT INTO t VALUES (-1, 0, 'last')");
    let mut source = fixture.open(position).await.unwrap();
    loop {
        let (rows, _) = read(&mut source, 1).await;
        replica.apply_all(&rows);
        if is_insert_of(&rows[0], "-1") {
            break;
        }
    }
    source.close().await.unwrap();
    assert_matches_table(&replica, &fixture);
}

/// A rewrite moves rows, and the snapshot tracks its progress by physical row location.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn table_rewritten_between_snapshot_chunks_is_restarted() {
    for rewrite in ["VACUUM FULL", "CLUSTER", "ALTER TABLE"] {
        let fixture = CdcFixture::new(
            shared(),
            &["t"],
            "CREATE TABLE t (id int PRIMARY KEY, text text); \
             INSERT INTO t SELECT i, repeat('x', 200) FROM generate_series(1, 4000) i; DELETE FROM t WHERE id <= 2000",
        );
        let mut source = fixture.open(None).await.unwrap();
        let (rows, position) = read(&mut source, 500).await;
        drop(source);
        let mut replica = UpsertReplica::default();
        replica.apply_all(&rows);
        let table = format!("{}.t", fixture.name);
        // The rewrite moves the unread rows in front of the location where the snapshot stopped.
        fixture.server.psql(&match rewrite {
            "CLUSTER" => format!("CLUSTER {table} USING t_pkey"),
            "ALTER TABLE" => format!("ALTER TABLE {table} ALTER id TYPE bigint"),
            _ => format!("VACUUM FULL {table}"),
        });
        let mut source = fixture.open(Some(position)).await.unwrap();
        fixture.run("INSERT INTO t VALUES (-1, 'last')");
        converge(&mut source, &mut replica, &fixture).await;
        source.close().await.unwrap();
        assert_matches_table(&replica, &fixture);
    }
}

/// After a rewrite, PostgreSQL shows the table as empty to transactions with an older snapshot, and
/// streams no changes for its rows.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn queued_table_that_is_rewritten_is_not_mistaken_for_empty() {
    for (rewrite, interruptions) in [
        ("ALTER TABLE u ALTER id TYPE int USING id + 0", 1),
        // A table with a new schema is left to an incremental snapshot.
        ("ALTER TABLE u ALTER id TYPE bigint", 0),
        ("VACUUM FULL u", 0),
    ] {
        // The first table is larger than the read-ahead buffer.
        let fixture = CdcFixture::new(
            shared(),
            &["t", "u"],
            "CREATE TABLE t (id int PRIMARY KEY, text text); CREATE TABLE u (id int PRIMARY KEY); \
             INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 80000) i; \
             INSERT INTO u SELECT generate_series(1, 100)",
        );
        let mut source = fixture.open(None).await.unwrap();
        let (_, mut position) = read(&mut source, 10).await;
        let table = format!("{}.u", fixture.name);
        let statement = rewrite.replace(" u", &format!(" {table}"));
        fixture.server.psql(&statement);
        fixture.run("INSERT INTO u VALUES (-1)");
        let (mut keys, mut errors) = (std::collections::BTreeSet::new(), 0);
        while keys.len() < 101 {
            match timeout(TIMEOUT, source.read(LIMIT)).await.unwrap() {
                Ok(ReadOutcome::Batch(batch)) => {
                    let rows = batch.messages.iter().filter(|row| &*row.table == "u");
                    keys.extend(rows.filter(|row| row.table_event().is_none()).map(key));
                    position = batch.position;
                }
                Ok(ReadOutcome::End) => panic!("CDC ended unexpectedly"),
                Err(error) => {
                    assert_eq!(error.kind(), hermod_sdk::ErrorKind::Unavailable, "{error}");
                    errors += 1;
                    source.close().await.unwrap();
                    source = fixture.open(Some(position.clone())).await.unwrap();
                }
            }
        }
        source.close().await.unwrap();
        assert_eq!((keys.len(), errors), (101, interruptions), "{rewrite}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keyless_table_rewritten_during_snapshot_is_read_again() {
    let fixture = CdcFixture::new(
        shared(),
        &["t", "u"],
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (n int); ALTER TABLE u REPLICA IDENTITY FULL; \
         INSERT INTO t SELECT generate_series(1, 100); INSERT INTO u SELECT generate_series(1, 100)",
    );
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 50).await;
    drop(source);
    let mut source = fixture.open(Some(position.clone())).await.unwrap();
    let (rows, _) = read(&mut source, 150).await;
    assert_eq!(rows.iter().filter(|row| &*row.table == "u").count(), 100);
    drop(source);
    fixture.run("ALTER TABLE u ALTER n TYPE bigint");
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut source, 152).await;
    assert_eq!(
        rows[51].table_event(),
        Some(&TableEvent::truncate_before_snapshot())
    );
    assert!(rows[52..].iter().all(|row| &*row.table == "u"));
    source.close().await.unwrap();
}

/// Interrupts the snapshot of a keyless table in which every row has a twin, and changes the table
/// before it resumes. Returns the number of truncates, once the messages add up to the table.
async fn resume_keyless_snapshot(change: &str) -> usize {
    let fixture = CdcFixture::new(
        shared(),
        &["u", "marker"],
        "CREATE TABLE u (n int); ALTER TABLE u REPLICA IDENTITY FULL; CREATE TABLE marker (id int PRIMARY KEY); \
         INSERT INTO u SELECT i / 2 FROM generate_series(0, 99) i; INSERT INTO marker VALUES (0)",
    );
    let is_marker = |row: &Message| &*row.table == "marker" && row.table_event().is_none();
    let mut source = fixture.open(None).await.unwrap();
    let (mut messages, position) = read(&mut source, 50).await;
    drop(source);

    fixture.run(change);
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, position) = read(&mut source, 10).await;
    messages.extend(rows);
    drop(source);

    // The rest of the snapshot, and the stream, are each read by a run of their own.
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, position) = read_until(&mut source, is_marker).await;
    messages.extend(rows);
    source.close().await.unwrap();

    let mut source = fixture.open(Some(position)).await.unwrap();
    fixture.run("DELETE FROM u WHERE n = 1");
    for marker in 1.. {
        fixture.run(&format!("INSERT INTO marker VALUES ({marker})"));
        let (rows, position) = read_until(&mut source, is_marker).await;
        messages.extend(rows);
        if decode_position(&position).unfinished().is_empty() {
            break;
        }
    }
    source.close().await.unwrap();

    let mut target = Vec::new();
    let mut truncates = 0;
    for message in messages.iter().filter(|message| &*message.table == "u") {
        match message.table_event() {
            Some(event) if *event == TableEvent::truncate_before_snapshot() => {
                target.clear();
                truncates += 1;
            }
            Some(_) => {}
            None => apply_to_keyless(&mut target, message),
        }
    }
    target.sort();
    let expected = fixture.run("SELECT to_json(u) FROM u");
    let mut expected: Vec<_> = expected.lines().collect();
    expected.sort_unstable();
    assert_eq!(target, expected, "{change}");
    truncates
}

fn apply_to_keyless(target: &mut Vec<String>, message: &Message) {
    if matches!(message.operation, Operation::Update | Operation::Delete) {
        let before = String::from_utf8(message.before.clone().unwrap().to_vec()).unwrap();
        let index = target.iter().position(|row| *row == before);
        target.remove(index.unwrap_or_else(|| panic!("the target lacks {before}")));
    }
    if message.operation != Operation::Delete {
        target.push(payload(message));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_keyless_table_that_loses_unread_rows_while_interrupted_is_read_again() {
    for change in [
        "DELETE FROM u WHERE ctid = '(0,91)'",
        "UPDATE u SET n = -n WHERE n = 45",
    ] {
        assert_eq!(resume_keyless_snapshot(change).await, 1, "{change}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_keyless_table_that_only_grows_while_interrupted_resumes() {
    assert_eq!(
        resume_keyless_snapshot("INSERT INTO u VALUES (45)").await,
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn overlap_leaves_the_position_once_the_stream_is_past_it() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["u"],
        "CREATE TABLE u (n int); ALTER TABLE u REPLICA IDENTITY FULL; \
         INSERT INTO u SELECT generate_series(1, 100)",
    );
    fixture.config.heartbeat_ms = 100;
    let mut source = fixture.open(None).await.unwrap();
    let (_, position) = read(&mut source, 50).await;
    drop(source);

    let mut source = fixture.open(Some(position)).await.unwrap();
    let (_, mut position) = read(&mut source, 50).await;
    let overlap = decode_position(&position).overlap.unwrap();

    let forgotten = timeout(TIMEOUT, async {
        while decode_position(&position).overlap.is_some() {
            let ReadOutcome::Batch(batch) = source.read(LIMIT).await.unwrap() else {
                panic!("CDC ended unexpectedly");
            };
            assert!(batch.messages.is_empty());
            position = batch.position;
        }
    });
    forgotten.await.expect("the overlap stayed");
    assert!(decode_position(&position).lsn >= overlap.until);
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn resnapshot_request_during_initial_snapshot_is_stored_with_next_position() {
    let fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 30000) i",
    );
    let mut source = fixture.open(None).await.unwrap();
    read(&mut source, 1).await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    source.command(command).await.unwrap();
    let (_, position) = read(&mut source, 1).await;
    assert!(decode_position(&position).copy.is_some());
    drop(source);
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, _) = read(&mut source, 29_998 + 30_001).await;
    let (first, resnapshot) = rows.split_at(29_998);
    assert!(first.iter().all(|row| row.table_event().is_none()));
    assert!(resnapshot[0].table_event().is_some());
    assert_eq!(
        resnapshot[1..]
            .iter()
            .map(key)
            .collect::<std::collections::HashSet<_>>()
            .len(),
        30_000
    );
    source.close().await.unwrap();
}
