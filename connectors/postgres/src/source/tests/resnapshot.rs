//! Incremental snapshots of tables under concurrent writes.

use hermod_testkit::wait_for_async;

use super::*;

/// Applies messages up to and including the insert of key `last`.
async fn follow_until(
    source: &mut PostgresCdcSource,
    replica: &mut UpsertReplica,
    last: &str,
) -> Position {
    loop {
        let (rows, position) = read(source, 1).await;
        replica.apply_all(&rows);
        if is_insert_of(&rows[0], last) {
            return position;
        }
    }
}

fn table_oid(fixture: &CdcFixture<'_>) -> u32 {
    fixture.run("SELECT 't'::regclass::oid").parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn resnapshot_replaces_existing_rows() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
         INSERT INTO t SELECT i, 0, repeat(i::text, 1000) FROM generate_series(1, 5000) i",
    );
    let mut source = fixture.open_without_snapshot().await;
    // A row that was deleted from the table without being captured.
    let (mut replica, mut started) = (UpsertReplica::default(), false);
    replica
        .0
        .insert("0".to_owned(), serde_json::json!({"id": 0}));
    source
        .request_snapshot([(table_oid(&fixture), true)].into())
        .unwrap();
    for round in 0..20 {
        fixture.run(&format!(
            "UPDATE t SET n = n + 1 WHERE id % 20 = {round}; DELETE FROM t WHERE id % 200 = {round}; \
             UPDATE t SET id = id + 10000 WHERE id % 190 = {round} AND id < 10000; INSERT INTO t VALUES (20000 + {round}, 1, 'new')"
        ));
        let (rows, position) = read(&mut source, 40).await;
        replica.apply_all(&rows);
        started |= !decode_position(&position).again.is_empty();
    }
    // The table is done once the position no longer lists it.
    let mut done = false;
    while !(started && done) {
        let outcome = timeout(TIMEOUT, source.read(LIMIT))
            .await
            .expect("read timed out")
            .unwrap();
        let ReadOutcome::Batch(batch) = outcome else {
            panic!("CDC ended unexpectedly");
        };
        replica.apply_all(&batch.messages);
        done = decode_position(&batch.position).again.is_empty();
        started |= !done;
    }
    fixture.run("INSERT INTO t VALUES (-1, 0, 'last')");
    follow_until(&mut source, &mut replica, "-1").await;
    source.close().await.unwrap();
    assert_matches_table(&replica, &fixture);
}

#[tokio::test(flavor = "multi_thread")]
async fn added_table_is_snapshotted_even_if_first_run_crashes() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["a"],
        "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY); \
         INSERT INTO t SELECT generate_series(1, 3000)",
    );
    let mut source = fixture.open_without_snapshot().await;
    fixture.run("INSERT INTO a VALUES (0)");
    let (_, position) = read(&mut source, 1).await;
    source.close().await.unwrap();
    fixture.config.tables.push(format!("{}.t", fixture.name));
    // Nothing from this run is stored.
    drop(fixture.open(Some(position.clone())).await.unwrap());
    let mut source = fixture.open(Some(position)).await.unwrap();
    let (rows, position) = read(&mut source, 1500).await;
    assert!(rows.iter().all(|row| row.operation == Operation::Snapshot));
    source.acknowledge(&position).await.unwrap();
    source.close().await.unwrap();
    // The position records the snapshot in progress.
    assert_eq!(decode_position(&position).again.len(), 1);
    let mut replica = UpsertReplica::default();
    replica.apply_all(&rows);
    let mut source = fixture.open(Some(position)).await.unwrap();
    while replica.0.len() < 3000 {
        let (rows, _) = read(&mut source, 1).await;
        replica.apply_all(&rows);
    }
    source.close().await.unwrap();
    assert_matches_table(&replica, &fixture);
}

#[tokio::test(flavor = "multi_thread")]
async fn chunk_whose_last_rows_were_streamed_ends_at_last_emitted_row() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); \
         CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (100); INSERT INTO t SELECT i, 0 FROM generate_series(1, 10) i",
    );
    let mut source = fixture.open_without_snapshot().await;
    let id = fixture.run("SELECT 't'::regclass::oid").parse().unwrap();
    // The chunk query has taken its snapshot and waits for the lock, while the rows change.
    let change = "DO $$ BEGIN LOCK TABLE low IN ACCESS EXCLUSIVE MODE; \
        WHILE NOT EXISTS (SELECT 1 FROM pg_locks WHERE relation = 'low'::regclass AND NOT granted) \
        LOOP PERFORM pg_sleep(0.01); END LOOP; UPDATE t SET n = 1 WHERE id > 6; END $$";
    let (rows, position) = std::thread::scope(|scope| {
        let change_thread = scope.spawn(|| fixture.run(change));
        let lock_count_query = "SELECT count(*) FROM pg_locks WHERE relation = 'low'::regclass AND mode = 'AccessExclusiveLock'";
        while fixture.run(lock_count_query) == "0" {
            assert!(!change_thread.is_finished());
        }
        source.request_snapshot([(id, false)].into()).unwrap();
        let rows = read(&mut source, 10);
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(rows))
    });
    let actual: Vec<_> = rows.iter().map(|row| (row.operation, key(row))).collect();
    let updates = (7..=10).map(|id| (Operation::Update, id.to_string()));
    let snapshot_rows = (1..=6).map(|id| (Operation::Snapshot, id.to_string()));
    assert_eq!(actual, updates.chain(snapshot_rows).collect::<Vec<_>>());
    // The chunk must end on a position: its last row has one, which marks the table as done.
    assert_eq!(rows[9].position.as_ref(), Some(&position));
    assert!(decode_position(&position).again.is_empty());
    source.close().await.unwrap();
}

/// After a rewrite, PostgreSQL shows the table as empty to transactions with an older snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn table_rewritten_during_resnapshot_is_read_in_its_new_state() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 10) i",
    );
    let mut source = fixture.open_without_snapshot().await;
    let id = table_oid(&fixture);
    let rewrite = "DO $$ BEGIN ALTER TABLE t ALTER n TYPE text USING 'n' || n; \
        WHILE NOT EXISTS (SELECT 1 FROM pg_locks WHERE relation = 't'::regclass AND NOT granted) \
        LOOP PERFORM pg_sleep(0.01); END LOOP; END $$";
    std::thread::scope(|scope| {
        let rewrite_thread = scope.spawn(|| fixture.run(rewrite));
        let lock_count_query = format!(
            "SELECT count(*) FROM pg_locks WHERE relation = {id} AND mode = 'AccessExclusiveLock'"
        );
        while fixture.run(&lock_count_query) == "0" {
            assert!(!rewrite_thread.is_finished());
        }
        source.request_snapshot([(id, false)].into()).unwrap();
    });
    let (mut rows, _) = read_until(&mut source, |row| row.key.as_deref() == Some(b"10")).await;
    rows.retain(|row| row.table_event().is_none());
    let actual: Vec<_> = rows.iter().map(payload).collect();
    let expected = (1..=10).map(|id| format!(r#"{{"id":{id},"n":"n{id}"}}"#));
    assert_eq!(actual, expected.collect::<Vec<_>>());
    source.close().await.unwrap();
}

/// An extension's comparison operators are not in `pg_catalog`.
#[tokio::test(flavor = "multi_thread")]
async fn resnapshot_uses_key_order_of_extension_types() {
    let mut fixture = CdcFixture::new(shared(), &["t", "u"], "");
    let name = fixture.name.clone();
    fixture.run(&format!(
        "CREATE EXTENSION citext SCHEMA {name}; CREATE EXTENSION ltree SCHEMA {name}; \
         CREATE TABLE t (id citext PRIMARY KEY); CREATE TABLE u (n int, path ltree, PRIMARY KEY (n, path)); \
         INSERT INTO t SELECT CASE WHEN i % 2 = 0 THEN 'a' ELSE 'B' END || i FROM generate_series(1, 2500) i; \
         INSERT INTO u SELECT i / 900, ('a.' || i)::ltree FROM generate_series(1, 2500) i"
    ));
    let mut source = fixture.open_without_snapshot().await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    source.command(command).await.unwrap();
    let (rows, _) = read(&mut source, 5002).await;
    let keys = |table: &str| {
        let rows = rows
            .iter()
            .filter(|row| &*row.table == table && row.table_event().is_none());
        let mut keys: Vec<_> = rows.map(key).collect();
        keys.sort_unstable();
        keys.dedup();
        keys.len()
    };
    assert_eq!((keys("t"), keys("u")), (2500, 2500));
    assert_eq!(source.report().warning, None);
    source.close().await.unwrap();
    fixture.run("DROP TABLE t, u; DROP EXTENSION citext CASCADE; DROP EXTENSION ltree CASCADE");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_resnapshot_read_is_reported_as_warning() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)",
    );
    let name = fixture.name.clone();
    let mut source = fixture.open_without_snapshot().await;
    // This role can read the publication but not the table.
    fixture.run(&format!(
        "CREATE ROLE {name} LOGIN REPLICATION; GRANT USAGE ON SCHEMA {name} TO {name}"
    ));
    source.close().await.unwrap();
    let url = fixture
        .server
        .url()
        .replace("postgres@", &format!("{name}@"));
    fixture.config.connection_string = Some(hermod_sdk::Secret::new(url));
    let mut source = fixture.open_without_snapshot().await;
    source
        .request_snapshot([(table_oid(&fixture), false)].into())
        .unwrap();
    let warning = wait_for_async("the warning", async || source.report().warning).await;
    assert!(
        warning.contains("permission denied for table t"),
        "{warning}"
    );
    fixture.run(&format!("GRANT SELECT ON t TO {name}"));
    let (rows, _) = read(&mut source, 1).await;
    assert_eq!(
        (rows[0].operation, &*key(&rows[0])),
        (Operation::Snapshot, "1")
    );
    source.close().await.unwrap();
    fixture.run(&format!("DROP OWNED BY {name}; DROP ROLE {name}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with a large snapshot"]
async fn resnapshots_hundreds_of_tables_sequentially() {
    const TABLES: usize = 300;
    let mut fixture = CdcFixture::new(shared(), &["*"], "");
    for first in (1..=TABLES).step_by(100) {
        fixture.run(&format!(
            "DO $$ BEGIN FOR i IN {first}..{first} + 99 LOOP EXECUTE 'CREATE TABLE t' || i || ' (id int PRIMARY KEY)'; \
             EXECUTE 'INSERT INTO t' || i || ' VALUES (' || i || ')'; END LOOP; END $$"
        ));
    }
    let mut source = fixture.open_without_snapshot().await;
    let command = hermod_sdk::SourceCommand::snapshot(Vec::new());
    source.command(command).await.unwrap();
    let (rows, _) = read(&mut source, 101).await;
    let position = rows
        .iter()
        .filter_map(|row| row.position.as_ref())
        .next_back();
    let position = position.unwrap().clone();
    assert!(position.to_bytes().len() < 1000, "{}", position.text());
    drop(source);
    let mut source = fixture.open(Some(position)).await.unwrap();
    let mut keys: std::collections::BTreeSet<_> = rows
        .iter()
        .filter(|row| row.table_event().is_none())
        .map(key)
        .collect();
    while keys.len() < TABLES {
        let (rows, _) = read(&mut source, 1).await;
        keys.extend(
            rows.iter()
                .filter(|row| row.table_event().is_none())
                .map(key),
        );
    }
    source.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_chunk_of_large_rows_is_limited_by_size() {
    let mut fixture = CdcFixture::new(
        shared(),
        &["t"],
        "CREATE TABLE t (id int PRIMARY KEY, large text); \
         INSERT INTO t SELECT i, repeat('x', 1000000) FROM generate_series(1, 50) i",
    );
    let mut source = fixture.open_without_snapshot().await;
    source
        .request_snapshot([(table_oid(&fixture), false)].into())
        .unwrap();
    let (mut keys, mut chunk_ends) = (Vec::new(), Vec::new());
    while keys.len() < 50 {
        let result = timeout(TIMEOUT, source.read(LIMIT)).await;
        let ReadOutcome::Batch(batch) = result.expect("read timed out").unwrap() else {
            panic!("CDC ended unexpectedly");
        };
        keys.extend(batch.messages.iter().map(key));
        let pending = decode_position(&batch.position).again;
        chunk_ends.extend(pending.into_iter().flat_map(|pending| pending.after));
    }
    source.close().await.unwrap();
    let expected: Vec<_> = (1..=50).map(|id| id.to_string()).collect();
    assert_eq!(keys, expected);
    // Without the size limit, the first chunk would hold all rows. 34 rows exceed 32 MiB.
    assert_eq!(&**chunk_ends.first().unwrap(), "34");
}
